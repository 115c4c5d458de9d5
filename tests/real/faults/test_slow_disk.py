# test_slow_disk.py - the order of the runner's system calls around a start, and starts on a slow or failing disk.
#
# strace watches the running agent, and delays or fails the syncs of its journal.
import os
import re
import subprocess

import fleet
import fleet_case
import needs
import three_nodes

NEVER = ("--cron", "0 0 29 2 *")


def trace(case, node, *options):
    """Attaches strace to the node's runner and its future children. Returns the process and the path of its output."""
    path, pid = case.fleet.path("trace"), node.runner
    tracer = subprocess.Popen(["strace", "-fqqy", "-o", path, "-p", str(pid), *options], stderr=subprocess.DEVNULL)
    case.addCleanup(tracer.wait)
    case.addCleanup(tracer.terminate)

    def is_attached():
        needs.that(tracer.poll() is None, "permission to trace processes")
        return all(f"TracerPid:\t{tracer.pid}\n" in read(f"/proc/{pid}/task/{task}/status") for task in os.listdir(f"/proc/{pid}/task"))
    fleet.wait_until(is_attached, 30, "strace is attached")
    return tracer, path


def tamper_with_syncs(case, node, how):
    journal = os.path.join(node.directory, "runner", "journal")
    return trace(case, node, "-P", journal, "-e", "trace=fdatasync", "-e", f"inject=fdatasync:{how}")


def read(path):
    try:
        with open(path, encoding="utf-8", errors="replace") as file:
            return file.read()
    except FileNotFoundError:
        return ""


@needs.program("strace")
class OneNode(fleet_case.FleetCase):
    def setUp(self):
        self.node = self.fleet.first_node()
        self.mark = three_nodes.Mark(self.fleet.path("mark"))

    def test_start_is_synced_before_the_exec(self):
        tracer, path = trace(self, self.node, "-e", "trace=pwrite64,fdatasync,execve", "-e", "inject=fdatasync:delay_enter=300ms")
        self.node.add("once", "--at", "in 2s", "--", "/bin/true", "the-job")
        fleet.wait_until(lambda: self.node.ended("once", "ok"), 60, "the job runs")
        tracer.terminate()
        tracer.wait()
        before = read(path).partition('"the-job"')[0]
        written = re.search(r"^(\d+) +pwrite64\(\d+<[^>]*/journal>", before, re.M)
        self.assertTrue(written, before)
        synced = re.search(r"^(\d+) +fdatasync\(\d+<[^>]*/journal>(\) += 0|(.*\n)+\1 +<\.\.\. fdatasync resumed>\) += 0)", before[written.end():], re.M)
        self.assertTrue(synced, before)
        self.assertNotEqual(synced[1], written[1], "the runner's loop does not wait for the disk")

    def test_frequent_job_does_not_wait_for_the_disk(self):
        self.node.add("tick", "--every", "1s", "--shell", self.mark.line)
        fleet.wait_until(lambda: len(self.mark.starts()) > 1, 60, "the job runs")
        tamper_with_syncs(self, self.node, "delay_enter=20s")
        count = len(self.mark.starts())
        fleet.wait_until(lambda: len(self.mark.starts()) > count + 3, 120, "the job keeps running")
        self.assertNotIn("was suspended", self.node.log_text())

    def test_run_that_waits_for_the_disk_can_be_cancelled(self):
        self.node.add("job", *NEVER, "--shell", self.mark.line)
        _, path = tamper_with_syncs(self, self.node, "delay_enter=600s")
        self.node.run("run", "job")
        fleet.wait_until(lambda: "fdatasync" in read(path), 30, "the sync begins")
        self.node.run("cancel", "job")
        row = fleet.wait_until(lambda: self.node.ended("job"), 30, "the run ends")[0]
        self.assertEqual((row["outcome"], row["started"], self.mark.starts()), ("cancelled", None, []))

    def test_command_is_not_executed_if_the_sync_fails(self):
        self.node.add("job", *NEVER, "--on-lost", "report", "--shell", self.mark.line)
        tamper_with_syncs(self, self.node, "error=EIO")
        self.node.run("run", "job")
        row = fleet.wait_until(lambda: self.node.ended("job"), 30, "the run ends")[0]
        self.assertEqual((row["outcome"], row["reason_code"], self.mark.starts()), ("lost", "journal_error", []))


@needs.program("strace")
class ThreeNodes(three_nodes.ThreeNodeCase):
    def test_slow_start_is_recorded_although_the_job_moves(self):
        anna, bert, _ = self.nodes
        mark = self.mark("mark")
        anna.add("charge", *NEVER, "--prefer", "anna", "--shell", mark.line)
        fleet.wait_until(lambda: self.owner_of("charge") is anna, 60, "anna owns the job")
        _, path = tamper_with_syncs(self, anna, "delay_enter=5s")
        bert.run("run", "charge")
        fleet.wait_until(lambda: "fdatasync" in read(path), 30, "the sync begins")
        anna.run("drain", "--now")
        fleet.wait_until(lambda: [start for start in mark.starts() if start[2] == "anna"], 60, "anna starts the command")
        rows = fleet.wait_until(lambda: bert.ended("charge", "ok"), 60, "the run ends")
        self.assertEqual([(row["node"], row["attempt"]) for row in rows], [("anna", 1)])
        self.assertEqual(len(mark.starts()), 1)

    def test_orderly_stop_is_reported_before_the_node_goes(self):
        anna, bert, _ = self.nodes
        mark = self.mark("mark")
        anna.add("long", *NEVER, "--prefer", "anna", "--shell", f'{mark.line}; [ "$KATYDID_ATTEMPT" != 1 ] || sleep 600')
        fleet.wait_until(lambda: self.owner_of("long") is anna, 60, "anna owns the job")
        anna.run("run", "long")
        fleet.wait_until(mark.starts, 30, "the job starts")
        anna.stop()

        def listed():
            rows = bert.runs("long", "--duplicates", status=None)
            return rows if len(rows) == 2 and rows[1]["outcome"] == "ok" else None
        first = fleet.wait_until(listed, 90, "the rerun is listed")[0]
        self.assertEqual((first["node"], first["outcome"], first["reason_code"]), ("anna", "lost", "agent_stopped"))


if __name__ == "__main__":
    fleet_case.main()
