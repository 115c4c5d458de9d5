# test_check.py - `--check`: a command that decides whether a run, or a new version of a service, is good.
import getpass
import os
import pathlib
import re

import fleet
import fleet_case


class Check(fleet_case.FleetCase):
    def setUp(self):
        self.one = self.fleet.first_node()
        self.folder = pathlib.Path(self.fleet.path("work"))
        self.folder.mkdir()

    def add(self, name, shell, check, *options):
        self.one.add(name, "--directory", str(self.folder), "--shell", shell, "--check", check, *options)

    def begin(self, name, *arguments):
        self.add(name, *arguments)
        self.one.run("run", name)

    def read(self, name):
        path = self.folder / name
        return fleet.wait_until(lambda: path.exists() and path.read_text(), 60, f"{name} is written").strip()

    def expect(self, name, outcome, reason="", log=""):
        row = fleet.wait_until(lambda: self.one.ended(name), 60, f"{name} has ended")[-1]
        self.assertEqual(row["outcome"], outcome, row)
        self.assertIn(reason, row.get("reason") or "")
        logs = self.one.run("logs", row["run"])
        self.assertEqual(logs.stdout + re.sub("(?m)^katydid: .*\n", "", logs.stderr), log)

    def assert_gone(self, name):
        self.assertFalse(os.path.exists(f"/proc/{self.read(name)}"), name)

    def test_a_check_decides_after_the_command(self):
        soon = ("--check-within", "3s")
        self.one.run("secret", "set", "TOKEN", "--node", "one", stdin="hidden value")
        self.begin("bad", "echo done", "echo $A $TOKEN $(nice); cat $FILE >&2; exit 22", *soon, "--env", "A=b", "--nice", "19",
                   "--secret", "TOKEN", "--secret-file", "FILE=TOKEN", "--success-pattern", "done")
        self.begin("pattern", "echo done; exit 3", "false", *soon, "--success-pattern", "done")
        self.begin("hung", "true", "setsid sleep 1000 & echo $! >hung; echo waiting; wait", *soon)
        self.begin("loud", "true", "printf %99999s end; false", *soon)
        self.begin("doomed", "trap '' TERM; sleep 1000 & echo $! >doomed", "! kill -0 $(cat doomed)", "--grace", "1s")
        self.begin("kept", "sleep 1000 & echo $! >kept", "kill $(cat kept)", "--background", "keep")
        self.begin("second", "exit 3", "echo noise; ! mkdir tried", "--success-codes", "3")
        self.begin("broken", "exit 4", "touch never")
        self.begin("slow", "true", "sleep 1000", "--time-limit", "3s")
        self.begin("cancelled", "true", "echo $$ >cancelled; exec sleep 1000", "--check-within", "1h")
        self.read("cancelled")
        self.one.run("cancel", "cancelled")
        self.expect("bad", "failed", "its check did not succeed within 3s (exit 22)", "done\ncheck: b *** 19\ncheck: ***\n")
        self.expect("pattern", "failed", "(exit 1)", "done\n")
        self.expect("hung", "failed", "still running", "check: waiting\n")
        self.expect("loud", "failed", "(exit 1)", f"check: ...{'end':>4096}\n")
        self.expect("doomed", "ok", "sleep")
        self.expect("kept", "ok")
        self.expect("second", "ok")
        self.expect("broken", "failed", "exit 4")
        self.expect("slow", "timeout", "its check had not succeeded yet")
        self.expect("cancelled", "cancelled")
        self.assertEqual([(self.folder / name).exists() for name in ("tried", "never")], [True, False])
        self.assert_gone("hung")
        self.assert_gone("cancelled")

    def test_checks_survive_restarts(self):
        service, patient = ("--restart", "always", "--spread", "all"), ("--check-within", "1h")
        self.add("good", "echo $$ >good; exec sleep 1000", "test -e gate && echo yes >>passed", *service, *patient)
        self.begin("job", "true", "echo $$ >job; test -e gate", *patient)
        self.add("bad", "trap 'echo stopped >&2; exit' TERM; sleep 1000 & wait", "echo 500 | tee bad; exit 22", *service,
                 "--check-within", "4s")
        for name in ("good", "job", "bad"):
            self.read(name)
        self.one.run("restart")
        self.assertFalse(self.one.ended("job"))
        (self.folder / "gate").touch()
        self.read("passed")
        self.expect("job", "ok")
        self.expect("bad", "failed", "(exit 22)", "check: 500\nstopped\n")

    def test_a_passed_check_admits_the_next_node(self):
        nodes = {"one": self.one, "two": self.fleet.join("two", self.one)}

        def edit(name):
            for node in nodes:
                self.read(f"{name}.{node}")
            self.one.run("set", name, "--check", f"echo $KATYDID_NODE >>{name}")
            return nodes[self.read(name)]
        for name in ("resent", "plain"):
            self.add(name, f"echo up >{name}.$KATYDID_NODE; exec sleep 1000", "true", "--restart", "always", "--spread", "all")
        first = edit("resent")
        first.kill_network_process()
        first.wait_ready()
        edit("plain")
        for name in ("resent", "plain"):
            fleet.wait_until(lambda name=name: sorted(self.read(name).split()) == sorted(2 * list(nodes)), 60, f"both have checked {name}")

    def test_a_service_must_keep_passing_its_check(self):
        for name, count, *options in ("trial", 1), ("pause", 2, "--rolling", "1", "--rolling-wait", "2s"):
            self.add(name, "sleep 1000", f"echo >>{name}; test $(wc -l <{name}) -le {count}", "--check-within", "5s", "--restart", "always", *options)
        for name in "trial", "pause":
            self.expect(name, "failed", "its check")

    def test_the_policy_and_the_history_cover_a_check(self):
        (self.folder / "policy").write_text("deny command /bin/sh -c touch*\n")
        self.one.stop()
        self.one.start("--policy", str(self.folder / "policy"))
        for check, said in (("touch /dev/null", "policy"), ("false", "its check")):
            answer = self.one.run("exec", "--node", "one", "--user", getpass.getuser(), "--check", check,
                                  "--check-within", "1s", "--", "true", status=fleet.FAILED)
            self.assertIn(said, answer.stdout + answer.stderr)
        self.assertIn("(check: false)", self.one.run("history").stdout)


if __name__ == "__main__":
    fleet_case.main()
