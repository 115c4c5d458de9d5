# test_inherited_runs.py - commands that an earlier release started stay masked and end properly after hot upgrades.
import os
import pathlib
import signal

import fleet
import fleet_case
import leak_search
import processes
import released
import suite

NEVER = ("--every", "3000d")
USERS = {"own": fleet.USER, "other": ("--user", "nobody") if os.geteuid() == 0 else ()}


class InheritedRuns(fleet_case.FleetCase):
    version = released.PREVIOUS

    def test_runs_a_service_and_a_stream(self):
        node = self.fleet.first_node(binary=released.binary(self.version))
        gate, late, done, begun = (pathlib.Path(self.fleet.path(name)) for name in ("gate", "late", "done", "begun"))
        wait = f"until [ -e {gate} ]; do sleep 0.1; done"
        halves = f"printf '<correct-'; {wait}; echo \"horse> $TOKEN\""

        def output(job):
            return node.run("logs", job, "--raw", status=None).stdout

        node.run("secret", "set", "TOKEN", stdin="correct-horse")
        for job, user in USERS.items():
            node.run("add", job, *NEVER, *user, "--secret", "TOKEN", "--shell", f"{halves}; exit 3")
        node.add("kept", *NEVER, "--background", "keep", "--shell",
                 f"(until [ -e {late} ]; do sleep 0.1; done; seq 100000 && touch {done}) & echo one; {wait}; echo two")
        node.add("service", "--restart", "always", "--shell", "setsid sleep 1000 & echo $!; wait")
        node.add("stream", "--node", "one", "--secret", "TOKEN", "--stream",
                 f"echo >> {begun}; ({halves}) >&2; echo line; sleep 1000", "--", "true")
        for job in *USERS, "kept":
            node.run("run", job)
        fleet.wait_each([*USERS, "kept", "service"], output, 30, "the run has begun")
        fleet.wait_until(begun.exists, 30, "the stream has begun")
        daemon = int(output("service"))
        node.binary = None
        for _ in range(2):
            node.run("restart")
            node.wait_ready()
        gate.touch()
        fleet.wait_each([*USERS, "kept", "stream"], node.ended, 30, "the run has ended")
        for job in USERS:
            self.assertEqual((output(job), node.ended(job)[0]["reason"]), ("<***> ***\n", "exit 3"))
        self.assertEqual((output("kept"), begun.stat().st_size), ("one\ntwo\n", 1))
        self.assertIn("<***> ***\n", node.log_text())
        late.touch()
        fleet.wait_until(done.exists, 30, "the background process has written everything")
        self.assertTrue(processes.is_running(daemon))
        processes.send(node.runner, signal.SIGUSR1)
        self.assertEqual(node.agent.wait(30 * fleet.PATIENCE), 0)
        self.assertFalse(processes.is_running(daemon))

    def test_nothing_outlives_a_killed_agent(self):
        node = self.fleet.first_node(binary=released.binary(self.version))
        command = "setsid sleep 1000 & env -i sleep 1000 & wait"
        node.add("service", "--restart", "always", "--shell", command)
        node.add("stream", "--node", "one", "--stream", command, "--", "true")  # it never gets a cgroup
        fleet.wait_until(lambda: [*map(processes.name_of, processes.descendants_of(node.runner))].count("sleep") == 4, 30, "both run")
        node.binary = None
        for _ in range(2):
            node.run("restart")
            node.wait_ready()
        node.kill_runner()  # waits for all descendants

    def test_the_waiting_lines_of_a_stream(self):
        node = self.fleet.first_node(binary=released.binary(self.version))
        gate, seen = (pathlib.Path(self.fleet.path(name)) for name in ("gate", "seen"))
        wait = f"until [ -e {gate} ]; do sleep 0.1; done"
        node.run("secret", "set", "WORD", stdin="correct-horse")
        node.add("job", "--node", "one", "--secret", "WORD", "--shell", f'echo "$KATYDID_EVENT_DATA" >> {seen}; {wait}',
                 "--stream", f"seq 3; echo $WORD; printf 4; {wait}; echo 4; echo $WORD; echo end; sleep 999")
        fleet.wait_until(seen.exists, 30, "the first line runs")
        node.binary = None
        for _ in range(2):
            node.run("restart")
            node.wait_ready()
        gate.touch()
        fleet.wait_until(lambda: "end" in seen.read_text(), 60, "the last line has run")
        self.assertEqual(seen.read_text().split(), ["1", "2", "3", "correct-horse", "44", "correct-horse", "end"])
        self.assertFalse(any(b"correct-horse" in data for data in leak_search.files_below(f"{node.directory}/net")))
        self.assertEqual([(row["outcome"], row["reason"]) for row in node.ended("job") if row["outcome"] not in ("ok", "skipped")], [])


@suite.nightly
class FromFirstRelease(InheritedRuns):
    version = "1.0.0"


if __name__ == "__main__":
    fleet_case.main()
