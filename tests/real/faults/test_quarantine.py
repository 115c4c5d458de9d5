# test_quarantine.py - a record on which the network process dies twice is quarantined, and other jobs run.
import os
import pathlib
import signal

import fleet
import fleet_case
import needs


@needs.hooks
class Quarantine(fleet_case.FleetCase):
    def set_point(self, node, text):
        path = pathlib.Path(node.directory, "net", "crash-point")
        path.write_text(text)
        path.chmod(0o644)
        if text.endswith("fault"):  # the crash point traps on purpose
            self.fleet.fault_signals = ()
            self.fleet.environment["ASAN_OPTIONS"] += ":handle_sigill=0:handle_sigtrap=0"

    def restart_with(self, node, point):
        node.stop()
        self.set_point(node, point)
        node.start(wait=False)

    def node_with_job(self, *options):
        one = self.fleet.first_node()
        one.add("bad", "--every", "1h", *options, "--", "true")
        return one

    def status(self, node):
        return " ".join(node.run("status", status=None).stdout.split())

    def expect(self, node, text):
        fleet.wait_until(lambda: text in self.status(node), 120, f"status says: {text}")

    def assert_others_run(self, node):
        node.add("good", "--every", "1s", "--", "true")
        fleet.wait_until(lambda: node.ended("good", "ok"), 60, "another job runs")

    def test_quarantine_outlasts_a_restart_and_ends_with_an_edit(self):
        one = self.node_with_job()
        one.run("pause", "bad")
        self.restart_with(one, "compile main/bad fault")
        self.expect(one, "job bad: quarantined on one")
        self.assert_others_run(one)
        self.restart_with(one, "")
        self.expect(one, "job bad: quarantined on one")
        self.assertEqual(self.status(one).count("quarantined on"), 1)
        one.run("show", "bad")
        one.run("set", "bad", "--retry", "1")
        self.assertNotIn("quarantined", self.status(one))
        one.run("resume", "bad")
        one.run("run", "bad", "--wait")

    def test_job_fails_over(self):
        one = self.fleet.first_node()
        two = self.fleet.join("two", one)
        self.restart_with(one, "launch main/bad abort")
        one.wait_ready()
        two.add("bad", "--every", "1s", "--prefer", "one", "--", "true")
        self.expect(two, "job bad: quarantined on one")
        count = len(two.ended("bad", "ok"))
        fleet.wait_until(lambda: len(two.ended("bad", "ok")) > count, 120, "the job runs on the other node")
        self.assertEqual([node.ask("show", "bad")["owner"] for node in (one, two)], ["two", "two"])
        one.run("rm", "bad")
        self.assertNotIn("quarantined", self.status(one))

    def test_record_that_cannot_be_ingested_is_not_loaded(self):
        one = self.node_with_job()
        self.restart_with(one, "ingest * fault")
        self.expect(one, "of bad is quarantined and not loaded")
        self.set_point(one, "")
        one.add("bad", "--every", "1h", "--", "true")
        self.assertNotIn("quarantined", self.status(one))

    def test_job_that_crashes_in_quarantine_is_not_loaded(self):
        one = self.node_with_job()
        self.restart_with(one, "update main/bad abort")
        self.expect(one, "of bad is quarantined and not loaded")
        self.assert_others_run(one)

    def test_hang_counts_as_a_crash(self):
        one = self.node_with_job()
        self.restart_with(one, "compile main/bad spin")
        log = pathlib.Path(one.directory, "net", "crashes")
        for count in (1, 2):  # sends the watchdog's signal without waiting for it
            fleet.wait_until(lambda: log.read_bytes().count(b"main/bad") >= count, 120, "the hang is noted")
            os.kill(one.network_process(), signal.SIGKILL)
        self.expect(one, "job bad: quarantined on one")

    def test_signals_from_outside_blame_no_record(self):
        one = self.node_with_job()
        self.restart_with(one, "compile main/bad stop")
        killed = []

        def is_stopped():
            pid = one.find_network_process()
            return pid and pid not in killed and ") T " in pathlib.Path(f"/proc/{pid}/stat").read_text()
        for number in (signal.SIGABRT, signal.SIGABRT, signal.SIGKILL, signal.SIGKILL):
            fleet.wait_until(is_stopped, 60, "the process stops while it works on the job")
            killed.append(one.network_process())
            if len(killed) == 4:
                self.set_point(one, "")
            os.kill(killed[-1], number)
            if number != signal.SIGKILL:
                os.kill(killed[-1], signal.SIGCONT)
        one.run("run", "bad", "--wait")


if __name__ == "__main__":
    fleet_case.main()
