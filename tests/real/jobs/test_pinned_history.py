# test_pinned_history.py - a key with limits cannot fill the disk with history that pruning must spare.
import pathlib
import time

import fleet
import fleet_case
import store_files

LARGE = "printf v=%03900d 1 >$KATYDID_OUTPUT"  # a result of 4 KB


class PinnedHistory(fleet_case.FleetCase):
    def start(self, size):
        self.node = self.fleet.node("one")
        self.node.init()
        self.node.start("--store-size", size)
        self.guest = ("--operator", self.node.operator("guest", "--namespace", "lab", *fleet.USER))
        self.shop = ("--operator", self.node.operator("shop", "--namespace", "lab", "--namespace", "shop", *fleet.USER))

    def shrink(self):
        self.node.stop()
        self.node.start("--store-size", "256K")

    def status(self):
        return " ".join(self.node.run("status", status=None).stdout.split())

    def expect(self, owner):
        fleet.wait_until(lambda: f"{owner} has used up its share of the disk" in self.status(), 240, f"`status` names {owner}")

    def check_is_suspended(self, job):
        self.expect(f"job {job}")
        fleet.wait_until(lambda: "used up its share" in self.node.run("why", job, status=None).stdout, 180, "its due times are skipped")

    def check_shop_goes_on(self):
        self.check_shop_works()
        self.assertNotIn("key shop", self.status())

    def check_shop_works(self):
        self.node.run("add", "shop/backup", *self.shop, *fleet.USER, "--every", "1s", "--event", "shop/go", "--", "true")
        fleet.wait_until(lambda: self.node.ended("shop/backup", "ok"), 60, "a due time runs")
        self.node.run("run", "shop/backup", "--wait", *self.shop)
        self.node.run("emit", "shop/go", *self.shop)

    def check_upstream_results_make_way(self, key):
        self.node.run("add", "lab/up", *self.guest, *fleet.USER, "--", "true")
        self.node.run("add", "shop/x", *key, *fleet.USER, "--every", "1s", "--after", "lab/up", "--rate", "1", "--busy", "allow", "--shell", LARGE)
        for _ in range(3):
            self.node.run("run", "lab/up", "--wait", *self.guest)
        fleet.wait_until(lambda: "its share of the disk" in self.node.run("runs", "shop/x", "--failed").stdout, 120, "they are missed")
        fleet.wait_until(lambda: not self.node.run("run", "shop/x", "--wait", *key, status=None).returncode, 60, "the job goes on")

    def test_upstream_results_that_hold_the_history_of_another_key(self):
        self.start("256K")
        self.check_upstream_results_make_way(self.shop)

    def test_upstream_results_that_hold_the_history_of_the_owner(self):
        self.start("256K")
        self.check_upstream_results_make_way(())

    def fill_with_awaited_results(self, key):
        """Each run of lab/up leaves 16 KB that an unfinished run of lab/down needs."""
        self.node.run("add", "lab/up", *self.guest, *fleet.USER, "--every", "1s", "--shards", "4", "--shell", LARGE)
        self.node.run("add", "lab/down", *key, *fleet.USER, "--after", "lab/up", "--retry", "1", "--retry-delay", "1h", "--busy", "allow", "--max-parallel", "64", "--", "false")
        fleet.wait_until(lambda: store_files.query(self.node, "SELECT 1 FROM hold WHERE length(records) >= 20 * 32"), 300, "the store holds 20 runs")
        self.node.run("pause", "lab/up")
        self.shrink()

    def test_upstream_results_are_charged_to_the_job_that_awaits_them(self):
        self.start("16M")
        self.fill_with_awaited_results(self.guest)
        self.expect("job lab/down")
        self.check_shop_goes_on()

    def test_upstream_results_that_the_owner_awaits_are_charged_to_their_job(self):
        self.start("16M")
        self.fill_with_awaited_results(())
        self.expect("job lab/up")
        self.assertNotIn("job lab/down has used up", self.status())

    def test_events_of_another_key_refuse_no_request(self):
        self.start("16M")
        self.node.run("add", "shop/x", *self.shop, *fleet.USER, "--event", "lab/go", "--rate", "600", "--shell", LARGE)
        for _ in range(70):
            self.node.run("emit", "lab/go", *self.guest)
        fleet.wait_until(lambda: len(self.node.ended("shop/x")) == 70, 60, "no run waits")
        self.shrink()
        self.expect("job shop/x")
        self.node.run("run", "shop/x", "--wait", *self.shop)

    def test_a_run_that_has_ended_holds_nothing(self):
        self.start("256K")
        self.node.run("add", "shop/a", *self.shop, *fleet.USER, "--every", "1s", "--shards", "4", "--shell", LARGE)
        for number in range(8):  # so that the timer does not return to the first
            self.node.add(f"shop/idle{number}", "--", "true")
        for _ in range(70):  # the store's holds are written once a minute
            self.assertNotIn("job shop/a has used up", self.status())
            time.sleep(1)

    def test_the_retry_that_holds_the_history_still_runs(self):
        self.start("256K")
        once, retried = self.fleet.path("once"), pathlib.Path(self.fleet.path("retried"))
        command = f"[ $KATYDID_ATTEMPT = 1 ] || touch {retried}; {LARGE}; ! mkdir {once}"
        self.node.run("add", "lab/x", *self.guest, *fleet.USER, "--every", "1s", "--shards", "2", "--busy", "allow", "--max-parallel", "3", "--retry", "1", "--retry-delay", "130s", "--shell", command)
        self.check_is_suspended("lab/x")
        fleet.wait_until(retried.exists, 180, "the retry runs")

    def test_status_reports_a_history_far_beyond_the_limit(self):
        self.start("16M")
        self.node.add("own", "--shell", LARGE)
        for _ in range(150):
            self.node.run("run", "own", "--wait")
        self.assertNotIn("more than `agent --store-size`", self.status())
        self.shrink()
        fleet.wait_until(lambda: "more than `agent --store-size`" in self.status(), 60, "`status` reports it")

    def test_history_of_retries(self):
        self.start("256K")
        self.node.run("add", "lab/x", *self.guest, *fleet.USER, "--every", "1s", "--retry", "60", "--retry-delay", "1s", "--busy", "allow", "--", "false")
        self.check_is_suspended("lab/x")
        self.node.run("set", "lab/x", *self.guest, "--", "true")
        fleet.wait_until(lambda: self.node.ended("lab/x", "ok"), 180, "it runs again once no retry waits")

    def test_far_beyond_the_ceiling_the_namespace_is_held_back_and_no_other(self):
        self.start("16M")
        self.node.run("add", "lab/x", *self.shop, *fleet.USER, "--retry", "1", "--retry-delay", "1h", "--busy", "allow", "--shell", f"{LARGE}; ! mkdir {self.fleet.path('once')}")
        self.node.run("run", "lab/x")
        fleet.wait_until(lambda: "retry" in self.node.run("why", "lab/x", status=None).stdout, 60, "the first run awaits its retry")
        for _ in range(150):
            self.node.run("run", "lab/x", "--wait")
        self.shrink()
        self.node.run("add", "lab/z", *self.shop, *fleet.USER, "--every", "1s", "--", "true")
        self.check_is_suspended("lab/z")
        self.check_shop_goes_on()

    def check_requests_are_charged_to_their_signer(self, job):
        for _ in range(300):
            if (last := self.node.run("run", job, "--wait", *self.guest, status=None)).returncode:
                break
        self.assertIn("its share of the disk", last.stderr)
        self.expect("key guest")
        self.check_shop_goes_on()

    def test_requests_for_the_job_of_another_key(self):
        self.start("512K")
        self.node.run("add", "lab/x", *self.shop, *fleet.USER, "--shell", LARGE)
        self.check_requests_are_charged_to_their_signer("lab/x")
        self.node.run("run", "lab/x", "--wait", *self.shop)

    def test_requests_for_the_owners_exec(self):
        self.start("512K")
        self.node.run("exec", "--namespace", "lab", "-n", *fleet.USER, "--shell", LARGE)
        self.check_requests_are_charged_to_their_signer(self.node.runs()[0]["job"])

    def test_a_burst_of_requests_ends_at_the_ceiling(self):
        self.start("512K")
        gate = self.fleet.path("gate")
        self.node.add("lab/x", "--shell", f"until [ -e {gate} ]; do sleep 0.1; done; sleep 0.02; {LARGE}")
        for _ in range(250):
            self.node.run("run", "lab/x", *self.guest)
        pathlib.Path(gate).touch()
        fleet.wait_until(lambda: "key guest has used up" in self.node.run("runs", "lab/x", "--failed").stdout, 120, "the rest is missed")

    def test_whoever_removes_a_job_is_not_charged_for_it(self):
        self.start("16M")
        self.node.run("add", "lab/x", *self.guest, *fleet.USER, "--event", "lab/go", "--rate", "600", "--shell", LARGE)
        for _ in range(70):
            self.node.run("emit", "lab/go")
        fleet.wait_until(lambda: len(self.node.ended("lab/x")) == 70, 60, "no run waits")
        self.node.run("rm", "lab/x", *self.shop)
        self.shrink()
        self.expect("key guest")
        self.check_shop_goes_on()

    def test_a_removed_job_holds_back_no_other_namespace(self):
        self.start("16M")
        self.node.run("add", "lab/x", *self.shop, *fleet.USER, "--event", "lab/go", "--rate", "600", "--shell", LARGE)
        for _ in range(70):
            self.node.run("emit", "lab/go", *self.guest)
        fleet.wait_until(lambda: len(self.node.ended("lab/x")) == 70, 60, "no run waits")
        self.node.run("rm", "lab/x", *self.guest)
        self.shrink()
        self.expect("key shop")
        self.check_shop_works()


if __name__ == "__main__":
    fleet_case.main()
