# test_waiting.py - commands that wait also end if nodes, or their own agent, report no changes.
import pathlib
import subprocess
import threading

import control
import fleet
import fleet_case
import released


class Waiting(fleet_case.FleetCase):
    def test_every_wait_ends_in_a_mixed_fleet(self):
        new = self.fleet.node("new")
        new.init(*released.ANY_VERSION)
        new.start()
        old = self.fleet.join("old", new, binary=released.binary(released.PREVIOUS))
        fleet.wait_until(lambda: all(node.status()["members"]["alive"] == 2 for node in (new, old)), 60, "both are online")
        new.add("first", "--event", "go", "--node", "old", "--", "sleep", "0.1")
        new.add("second", "--after", "first", "--node", "old", "--", "sleep", "0.1")
        old.binary = new.binary  # from here on, the new command talks to the old agent
        for node in (new, old):
            gate = pathlib.Path(self.fleet.path(f"gate-{node.name}"))
            script = f"sleep 0.5; echo early; until [ -e {gate} ]; do sleep 0.1; done; echo late"
            with subprocess.Popen(node.command("exec", *fleet.USER, "--node", "old", "--timeout", "1m", "--shell", script),
                                  env=self.fleet.environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as process:
                early = process.stdout.readline()
                gate.touch()
                self.assertEqual((early, process.stdout.read(), process.wait()), (b"early\n", b"late\n", 0))
            if node is new:
                self.assertIn("second: ok", node.run("run", "first", "--wait", "--chain").stdout)
            else:  # the agent tallies a chain run, so an old one is refused before anything is requested
                refused = node.run("run", "first", "--wait", "--chain", status=fleet.FAILED)
                self.assertEqual(refused.stdout, "")
                self.assertIn("upgrade it", refused.stderr)
            self.assertIn("first: ok", node.run("emit", "go", "--wait").stdout)
            node.run("submit", *fleet.USER, "--wait", "--shell", "sleep 0.1; false", status=1)

    def test_status_reports_problems_without_counts_that_take_long(self):
        node, ended = self.fleet.node("one"), threading.Event()
        node.init()
        node.start()
        node.add("tape", "--", "false")
        node.run("run", "tape", "--wait", status=fleet.FAILED)

        def delay(request):
            if request[1] == control.COUNTS and ended.wait(8):
                return iter(())  # the command is gone
            return None

        with control.proxy(node, delay):
            shown = node.run("status", status=fleet.FAILED).stdout
            ended.set()
        self.assertRegex(shown, r"(?s)! job tape.*last 24h +not counted within 3 s")


if __name__ == "__main__":
    fleet_case.main()
