# test_pinned_history.py - a key with limits cannot fill the disk with history that pruning must spare.
import fleet
import fleet_case

LARGE = "printf v=%03900d 1 >$KATYDID_OUTPUT"  # a result of 4 KB


class PinnedHistory(fleet_case.FleetCase):
    def start(self, size):
        self.node = self.fleet.node("one")
        self.node.init()
        self.node.start("--store-size", size)
        self.guest = ("--operator", self.node.operator("guest", "--namespace", "lab", *fleet.USER))

    def expect(self, job):
        def status():
            return " ".join(self.node.run("status", status=None).stdout.split())
        fleet.wait_until(lambda: f"job {job} has used up its share of the disk" in status(), 180, f"`status` names {job}")

    def check_is_suspended(self, job):
        self.expect(job)
        fleet.wait_until(lambda: "used up its share" in self.node.run("why", job, status=None).stdout, 180, "its due times are skipped")
        self.node.add("own", "--", "true")
        self.node.run("run", "own", "--wait")

    def test_history_after_a_waiting_run(self):
        self.start("256K")
        self.node.run("add", "lab/x", *self.guest, *fleet.USER, "--every", "1s", "--event", "lab/go", "--rate", "1", "--busy", "allow", "--shards", "4", "--shell", LARGE)
        for _ in range(6):
            self.node.run("emit", "lab/go", *self.guest)
        self.check_is_suspended("lab/x")

    def test_history_of_retries(self):
        self.start("256K")
        self.node.run("add", "lab/x", *self.guest, *fleet.USER, "--every", "1s", "--retry", "60", "--retry-delay", "1s", "--busy", "allow", "--", "false")
        self.check_is_suspended("lab/x")

    def test_far_beyond_the_ceiling_no_other_job_of_the_key_adds_to_it(self):
        self.start("4M")
        self.node.run("add", "lab/x", *self.guest, *fleet.USER, "--shell", LARGE)
        for _ in range(150):
            self.node.run("run", "lab/x", "--wait", *self.guest)
        self.node.stop()
        self.node.start("--store-size", "256K")
        self.node.run("add", "lab/next", *self.guest, *fleet.USER, "--every", "1s", "--", "true")
        self.check_is_suspended("lab/next")

    def test_requests_for_the_job_of_another_key(self):
        self.start("512K")
        self.node.add("lab/x", "--shell", LARGE)
        for _ in range(300):
            if (last := self.node.run("run", "lab/x", "--wait", *self.guest, status=None)).returncode:
                break
        self.assertIn("its share of the disk", last.stderr)
        self.expect("lab/x")
        self.node.run("run", "lab/x", "--wait")


if __name__ == "__main__":
    fleet_case.main()
