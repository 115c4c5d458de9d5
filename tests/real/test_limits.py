# test_limits.py - a machine that allows few open files: more runs at once than it can hold wait for each other.
import fleet
import story

OPEN_FILES = 256
JOBS = 45  # of which 32 fit


class FewFiles(story.Story):
    def test_runs_wait_and_the_network_process_can_be_started_again(self):
        node = self.fleet.node("one")
        node.prefix = [*node.prefix, "prlimit", f"--nofile={OPEN_FILES}:{OPEN_FILES}"]
        node.init()
        node.start("--slots", "1024")
        names = [f"job{number}" for number in range(JOBS)]
        for name in names:
            node.add(name, "--every", "30d", "--", "sleep", "4")
        for name in names:
            node.run("run", name)
        before = node.network_process()
        node.kill_network_process()
        fleet.wait_until(lambda: node.find_network_process() not in (None, before), 30, "there is another one")
        rows = fleet.wait_until(lambda: len(node.ended(None)) == JOBS and node.ended(None), 120, "all have run")
        self.assertEqual({row["outcome"] for row in rows}, {"ok"})


if __name__ == "__main__":
    story.main()
