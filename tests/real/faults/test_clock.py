# test_clock.py - output of `katydid clock`, and nodes that boot with their clock set in the future.
import datetime
import os
import struct

import fleet
import fleet_case
import needs
import three_nodes

HOUR_MS = 3600 * 1000


class Clock(fleet_case.FleetCase):
    def setUp(self):
        self.one = self.fleet.first_node()

    def test_clock_shows_node_and_accuracy(self):
        output = self.one.run("clock").stdout
        self.assertRegex(output, r"(?m)^node      one$")
        self.assertRegex(output, r"(?m)^trusted   yes$")
        self.assertRegex(output, r"(?m)^others    none could be compared$")
        self.assertEqual(self.one.ask("clock")["node"], "one")

    @needs.hooks
    def test_large_offset_from_one_peer_is_explained(self):
        two = self.fleet.join("two", self.one, start=False)
        two.environment["KATYDID_CLOCK_OFFSET_MS"] = str(30 * 60 * 1000)
        two.start()
        compared = lambda output: output if "1 other node" in output else None
        output = fleet.wait_until(lambda: compared(two.run("clock").stdout), 60, "the node has compared its clock")
        self.assertRegex(output, r"(?m)^others    1 other node; this clock is (29m59s|30m\S*) ahead of the median$")
        self.assertNotIn("49d", output)
        self.assertRegex(output, r"(?m)^error     (more than a minute|at most .*|unknown: .*)$")
        fleet.wait_until(lambda: "1 other node; this clock is " in self.one.run("clock").stdout, 60,
                         "the first one has compared its clock as well")

    def test_clock_trust_names_the_node_once(self):
        for options, what in (((), "the clock of one is now trusted"), (("--undo",), "apply to the clock of one")):
            answer = self.one.run("clock", "trust", *options)
            self.assertIn(what, answer.stdout)
            self.assertEqual(len(answer.stdout.splitlines()), 1)
            self.assertEqual(answer.stderr, "")
        self.assertEqual(self.one.ask("clock", "trust")["node"], "one")


def now():
    return datetime.datetime.now(datetime.timezone.utc).isoformat()


@needs.hooks
class ClockJumps(fleet_case.FleetCase):
    """A node boots with its clock ahead, and the clock is corrected while the agent runs."""

    def clocked(self, name, offset_ms):
        node = self.fleet.node(name)
        node.environment["KATYDID_CLOCK_OFFSET_MS"] = self.fleet.path(f"{name}.clock")
        self.set_clock(node, offset_ms)
        return node

    def set_clock(self, node, offset_ms):
        # Updates the clock offset file in place. Agents map the file into memory, so it must never be empty.
        file = os.open(node.environment["KATYDID_CLOCK_OFFSET_MS"], os.O_WRONLY | os.O_CREAT, 0o644)
        os.pwrite(file, struct.pack("=q", offset_ms), 0)
        os.close(file)

    def check_recovered(self, node, mark):
        """Asserts that jobs run and are displayed by the corrected time, and can still be edited."""
        known = len(mark.starts())
        fleet.wait_until(lambda: len(mark.starts()) >= known + 3, 90, "the job keeps running")
        fleet.wait_until(lambda: not node.status()["problems"], 90, "no problems are reported")
        node.run("pause", "tick")
        node.run("resume", "tick")
        node.add("nightly", "--cron", "30 2 * * *", "--zone", "Europe/Berlin", "--", "true")
        rows = node.runs("tick")  # due times during the clock jump may have been missed
        self.assertEqual([row for row in rows if row["due"] > now()], [])

    def test_single_node_recovers_from_clock_jump(self):
        one = self.clocked("one", 0)
        one.init()
        one.start()
        mark = three_nodes.Mark(self.fleet.path("mark"))
        one.add("tick", "--every", "2s", "--shell", mark.line)
        fleet.wait_until(mark.starts, 60, "the job runs")
        one.stop()
        self.set_clock(one, 2 * HOUR_MS)
        one.start()
        fleet.wait_until(lambda: [due for due, _, _, _ in mark.starts() if due > three_nodes.now_ms() + HOUR_MS], 60,
                         "the job runs with the wrong clock")
        self.set_clock(one, 0)
        self.check_recovered(one, mark)

    def test_interval_job_continues_after_boot_in_the_past(self):
        one = self.clocked("one", HOUR_MS // 3)  # so that the clock never falls behind the build time
        self.fleet.environment.update(one.environment)
        one.init()
        one.start()
        mark = three_nodes.Mark(self.fleet.path("mark"))
        one.add("tick", "--every", "1s", "--shell", mark.line)
        fleet.wait_until(mark.starts, 60, "the job runs")
        one.stop()
        self.set_clock(one, 0)
        known = len(mark.starts())
        one.start()
        fleet.wait_until(lambda: len(mark.starts()) >= known + 4, 60, "the job runs with the clock behind")
        self.assertIn("finding_clock_went_back", str(one.status()).lower())
        self.set_clock(one, HOUR_MS // 3)
        known = len(mark.starts())
        fleet.wait_until(lambda: len(mark.starts()) >= known + 3, 60, "the job runs with the corrected clock")
        fleet.wait_until(lambda: not one.status()["problems"], 90, "no problems are reported")

    def test_token_and_key_expiry_are_not_extended_by_clock_jump(self):
        one = self.clocked("one", 0)
        self.fleet.environment.update(one.environment)  # commands on this node see the same wrong clock
        one.init()
        self.set_clock(one, 10 * 365 * 24 * HOUR_MS)
        one.start()
        key = self.fleet.path("sam.key")
        token = one.run("invite", "--expires", "1h").stdout
        one.run("key", "grant", "-", "--expires", "in 1d", stdin=one.run("key", "request", "sam", "--out", key).stdout)
        one.run("--operator", key, "add", "tick", "--every", "1s", *fleet.USER, "--", "true")
        self.set_clock(one, 0)

        def problems():
            return one.run("status", status=None).stdout  # the network process may be restarting

        fleet.wait_until(lambda: "job tick: denied: the signer's key is dated far in the future" in problems(), 90, "the clock jump is detected")
        self.assertIn("operator sam is not valid: it was granted while a clock was far ahead", problems())
        self.assertIn("postdated", one.run("key", "list").stdout)
        self.assertIn("far in the future", one.run("--operator", key, "rm", "tick", status=fleet.FAILED).stderr)
        self.assertIn("void", one.run("invite", "--list").stdout)
        answer = self.fleet.node("two").run("join", "-", "--name", "two", stdin=token, status=fleet.FAILED)
        self.assertIn("dated too far in the future", answer.stderr)
        one.run("key", "grant", "sam", "--expires", "in 30d")
        one.run("--operator", key, "add", "tock", "--every", "1s", *fleet.USER, "--", "true")
        fleet.wait_until(lambda: one.ended("tock", "ok"), 60, "a job signed by sam runs")


if __name__ == "__main__":
    fleet_case.main()
