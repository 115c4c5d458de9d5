# test_clock.py - what `clock` says to a person of a clock, and machines that come up in the future.
import datetime
import os
import struct

import fleet
import story
import trio

HOUR_MS = 3600 * 1000


class Clock(story.Story):
    def setUp(self):
        self.one = self.fleet.first_node()

    def test_it_says_whose_clock_it_is_and_how_right(self):
        said = self.one.run("clock").stdout
        self.assertRegex(said, r"(?m)^node      one$")
        self.assertRegex(said, r"(?m)^trusted   yes$")
        self.assertRegex(said, r"(?m)^others    none could be compared$")
        self.assertEqual(self.one.ask("clock")["node"], "one")

    def test_a_clock_far_from_one_other_is_told_in_words(self):
        two = self.fleet.join("two", self.one, start=False)
        two.environment["KATYDID_CLOCK_OFFSET_MS"] = str(30 * 60 * 1000)
        two.start()
        compared = lambda said: said if "1 other node" in said else None
        said = fleet.wait_until(lambda: compared(two.run("clock").stdout), 60, "it has compared its clock")
        self.assertRegex(said, r"(?m)^others    1 other node; this clock is (29m59s|30m\S*) ahead of the one in the middle$")
        self.assertNotIn("49d", said)
        self.assertRegex(said, r"(?m)^error     (more than a minute|at most .*|not known: .*)$")
        fleet.wait_until(lambda: "1 other node; this clock is " in self.one.run("clock").stdout, 60,
                         "the first one has compared its clock as well")

    def test_trust_says_once_whose_clock_is_meant(self):
        for options, what in (((), "the clock of one is trusted as it is"), (("--undo",), "the clock of one is judged")):
            answer = self.one.run("clock", "trust", *options)
            self.assertIn(what, answer.stdout)
            self.assertEqual(len(answer.stdout.splitlines()), 1)
            self.assertEqual(answer.stderr, "")
        self.assertEqual(self.one.ask("clock", "trust")["node"], "one")


def now():
    return datetime.datetime.now(datetime.timezone.utc).isoformat()


class FalseTimes(story.Story):
    """A machine boots with its clock ahead, and something sets it right while the agent runs."""

    def clocked(self, name, offset_ms):
        node = self.fleet.node(name)
        node.environment["KATYDID_CLOCK_OFFSET_MS"] = self.fleet.path(f"{name}.clock")
        self.set_clock(node, offset_ms)
        return node

    def set_clock(self, node, offset_ms):
        # Agents look at it through their memory: it must never be empty.
        file = os.open(node.environment["KATYDID_CLOCK_OFFSET_MS"], os.O_WRONLY | os.O_CREAT, 0o644)
        os.pwrite(file, struct.pack("=q", offset_ms), 0)
        os.close(file)

    def goes_on(self, node, mark):
        """Jobs run by the right time, are shown so, and can be changed."""
        known = len(mark.starts())
        fleet.wait_until(lambda: len(mark.starts()) >= known + 3, 90, "the job goes on")
        fleet.wait_until(lambda: not node.status()["problems"], 90, "all is well")
        node.run("pause", "tick")
        node.run("resume", "tick")
        node.add("nightly", "--cron", "30 2 * * *", "--zone", "Europe/Berlin", "--", "true")
        rows = node.runs("tick")  # what was due while the clock was false may well have been missed
        self.assertEqual([row for row in rows if row["due"] > now()], [])

    def test_alone(self):
        one = self.clocked("one", 0)
        one.init()
        one.start()
        mark = trio.Mark(self.fleet.path("mark"))
        one.add("tick", "--every", "2s", "--shell", mark.line)
        fleet.wait_until(mark.starts, 60, "the job runs")
        one.stop()
        self.set_clock(one, 2 * HOUR_MS)
        one.start()
        fleet.wait_until(lambda: [due for due, _, _, _ in mark.starts() if due > trio.now_ms() + HOUR_MS], 60,
                         "it runs in the future")
        self.set_clock(one, 0)
        self.goes_on(one, mark)

    def test_a_token_and_a_term_do_not_last_until_then(self):
        one = self.clocked("one", 0)
        self.fleet.environment.update(one.environment)  # people there see the same clock
        one.init()
        self.set_clock(one, 10 * 365 * 24 * HOUR_MS)
        one.start()
        key = self.fleet.path("sam.key")
        token = one.run("invite", "--expires", "1h").stdout
        one.run("key", "grant", "-", "--expires", "in 1d", stdin=one.run("key", "request", "sam", "--out", key).stdout)
        one.run("--operator", key, "add", "tick", "--every", "1s", *fleet.USER, "--", "true")
        self.set_clock(one, 0)

        def problems():
            return one.run("status", status=None).stdout  # its network process begins anew meanwhile

        fleet.wait_until(lambda: "job tick: denied: the signer's key is dated far in the future" in problems(), 90, "it is noticed")
        self.assertIn("operator sam is not valid: it was granted while a clock was far ahead", problems())
        self.assertIn("postdated", one.run("key", "list").stdout)
        self.assertIn("far ahead", one.run("--operator", key, "rm", "tick", status=fleet.FAILED).stderr)
        self.assertIn("void", one.run("invite", "--list").stdout)
        answer = self.fleet.node("two").run("join", "-", "--name", "two", stdin=token, status=fleet.FAILED)
        self.assertIn("made under a clock far ahead", answer.stderr)
        one.run("key", "grant", "sam", "--expires", "in 30d")
        one.run("--operator", key, "add", "tock", "--every", "1s", *fleet.USER, "--", "true")
        fleet.wait_until(lambda: one.ended("tock", "ok"), 60, "what sam signs runs")


if __name__ == "__main__":
    story.main()
