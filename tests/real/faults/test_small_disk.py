# test_small_disk.py - a node works for good on a file system of 1 MiB, and keeps to the limits in its options.
import json
import os
import subprocess
import time

import fleet
import fleet_case
import needs


@needs.mounts
class SmallDisk(fleet_case.FleetCase):
    def node_on_disk(self, size):
        self.disk = self.fleet.path("disk")
        os.mkdir(self.disk)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size},mode=755", "tmpfs", self.disk], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", self.disk], check=False)
        node = self.fleet.node("router")
        node.directory = os.path.join(self.disk, "node")
        return node

    def test_thousands_of_runs_and_a_full_disk(self):
        node, marks = self.node_on_disk("1m"), self.fleet.path("marks")
        node.init()
        node.start()
        jobs = {f"job{i}": {"every": "1s", "shell": f"echo $$; echo >>{marks}"} for i in range(40)}
        node.run("apply", "-", *fleet.USER, stdin=json.dumps({"katydid": 1, "jobs": jobs}))
        fleet.wait_until(lambda: os.path.exists(marks) and os.path.getsize(marks) > fleet.count(3000, 20000), 900,
                         "thousands of runs")
        self.assertNotIn("disk is full", node.log_text())
        self.assertIn("reached its size limit", node.log_text())
        self.assertIn("deletes its oldest output and history", node.run("status", status=None).stdout)
        self.assertIn("--store-size", node.run("runs", "job0", "--limit", "10000", status=None).stderr)

        filler = os.path.join(self.disk, "filler")

        def status_if_full():  # at first the node makes enough space by shrinking its own files
            subprocess.run(f"cat /dev/zero >>{filler}", shell=True, check=False, capture_output=True)
            status = node.status()
            return status["storage"] == "full" and status
        status = fleet.wait_until(status_if_full, 60, "the node notices the full disk")
        self.assertIn("needs 192 KiB free", " ".join(status["problems"]))
        os.remove(filler)
        fleet.wait_until(lambda: node.status()["storage"] == "ok", 60, "the node recovers by itself")
        count = os.path.getsize(marks)
        fleet.wait_until(lambda: os.path.getsize(marks) > count + 100, 120, "jobs run again")
        node.kill()
        node.start()
        self.assertTrue(node.status()["history_dropped"])
        self.assertEqual(node.status()["storage"], "ok")

    def test_stalls_do_not_fill_the_disk_for_good(self):
        """After each stall the node claims its due times again, which is a burst of records that it cannot delete yet."""
        node, marks = self.node_on_disk("1m"), self.fleet.path("marks")
        node.init()
        node.start()
        jobs = {f"job{i}": {"every": "1s", "shell": f"echo $$; echo >>{marks}"} for i in range(65)}
        node.run("apply", "-", *fleet.USER, stdin=json.dumps({"katydid": 1, "jobs": jobs}))

        def await_runs(count):
            count += os.path.getsize(marks) if os.path.exists(marks) else 0
            fleet.wait_until(lambda: os.path.exists(marks) and os.path.getsize(marks) > count, 120, "the jobs run")
        await_runs(300)
        for _ in range(12):
            node.freeze()
            time.sleep(1.8)
            node.thaw()
            time.sleep(0.2)
        await_runs(2500)  # enough for the replay guard to reach its full size
        fleet.wait_until(lambda: node.status()["storage"] == "ok", 60, "the disk has space")

    def test_init_names_the_space_that_it_needs(self):
        self.assertIn("at least 1 MiB", self.node_on_disk("32k").run("init", status=fleet.FAILED).stderr)

    def test_options(self):
        node = self.fleet.node("one")
        node.init()
        for wrong in (("--store-size", "100K"), ("--store-size", "much"), ("--keep-for", "5m"), ("--keep-runs", "0")):
            self.assertIn(" ".join(wrong), node.run("agent", *wrong, status=fleet.USAGE).stderr)
        node.start("--store-size", "256K", "--keep-for", "2d", "--keep-runs", "50")
        status = node.status()
        self.assertEqual([status[key] for key in ("storage_max_bytes", "keep_for_ms", "keep_runs", "history_dropped")],
                         [256 << 10, 2 * 86400000, 50, None])
        node.add("loud", "--every", "3000d", "--", "head", "-c", "600000", "/dev/urandom")
        node.run("run", "loud")
        fleet.wait_until(lambda: node.status()["history_dropped"], 60, "output is dropped at the limit")

    def test_retention_limit_applies_to_one_node_only(self):
        large = self.fleet.first_node("large")
        small = self.fleet.join("small", large, start=False)
        small.start("--keep-runs", "4")
        large.add("first", "--every", "3000d", "--node", "large", "--", "true")  # a manual run is kept with its request
        large.add("job", "--after", "first", "--node", "large", "--", "echo", "done")
        for count in range(1, 13):
            large.run("run", "first", "--wait")
            fleet.wait_until(lambda: len(large.runs("job")) == count, 60, "the job has run")
        fleet.wait_until(lambda: "--keep-runs" in small.run("runs", "job").stderr, 150, "the history is pruned")
        small.stop()
        small.start("--keep-runs", "4")  # the other replica offers its history again
        large.run("run", "job", "--wait")
        fleet.wait_until(lambda: len(small.runs("job", status=None)) == 13, 60, "the fleet still has every run")
        large.stop()
        fleet.wait_until(lambda: 4 <= len(small.runs("job", status=None)) <= 6, 150, "the node keeps only a few")


if __name__ == "__main__":
    fleet_case.main()
