# test_finally.py - `--finally`: a command that follows every attempt, however that ended.
import getpass
import os
import pathlib
import signal

import fleet
import fleet_case
import processes

GATE = "until test -e gate; do sleep 0.2; done"


class Finally(fleet_case.FleetCase):
    def setUp(self):
        self.one = self.fleet.first_node()
        self.folder = pathlib.Path(self.fleet.path("work"))
        self.folder.mkdir()

    def begin(self, name, shell, final, *options, key=()):
        """Starts a job that writes "start", and then its outcome, to the file `name`."""
        path = self.folder / name
        self.one.run(*key, "add", name, "--user", getpass.getuser(), "--directory", str(self.folder), *options,
                     "--shell", f"echo start >>{path}; {shell}", "--finally", f"echo $KATYDID_OUTCOME >>{path}; {final}")
        if "--restart" not in options:
            self.one.run("run", name)

    def expect_words(self, name, words):
        path = self.folder / name
        fleet.wait_until(lambda: path.exists() and path.read_text().split() == words.split(), 60, f"{name} has {words}")

    def expect(self, name, outcome, words, reason=""):
        row = fleet.wait_until(lambda: self.one.ended(name), 60, f"{name} has ended")[-1]
        self.assertEqual(row["outcome"], outcome, row)
        self.assertIn(reason, row.get("reason") or "")
        self.expect_words(name, words)

    def test_it_follows_every_outcome(self):
        self.one.run("secret", "set", "TOKEN", "--node", "one", stdin="hidden value")
        self.begin("good", "true", "sleep 1000 & echo $A $TOKEN $(nice)", "--env", "A=b", "--secret", "TOKEN", "--nice", "19")
        self.begin("retried", "exit 3", "sleep 1; echo end >>retried", "--retry", "1", "--retry-delay", "1s")
        self.begin("slow", "trap '' TERM; sleep 1000", "true", "--timeout", "3s", "--grace", "1s")
        self.begin("bad", "echo done", "exit 7", "--success-pattern", "done")
        self.begin("pattern", "false", "echo done", "--success-pattern", "done")
        self.begin("hung", "true", "sleep 1000", "--finally-within", "3s")
        self.begin("unsupervised", "sleep 1; kill -9 $PPID; sleep 1000", "true")
        self.begin("cancelled", "sleep 1000", "true")
        self.expect_words("cancelled", "start")
        self.one.run("cancel", "cancelled")
        self.expect("good", "ok", "start ok")
        self.assertIn("b *** 19\n", self.one.run("logs", "good").stdout)
        self.expect("retried", "failed", "start failed end start failed end")
        self.expect("slow", "timeout", "start timeout")
        self.expect("bad", "failed", "start ok", "its --finally command failed (exit 7)")
        self.expect("pattern", "failed", "start failed")
        self.expect("hung", "failed", "start ok", "time limit")
        self.expect("unsupervised", "failed", "start failed")
        self.expect("cancelled", "cancelled", "start cancelled")

    def test_a_restart_and_a_stop(self):
        self.begin("before", GATE, "echo said")
        self.begin("during", "true", f"{GATE}; exit 7")
        self.begin("service", "sleep 1000", "sleep 1; echo end >>service", "--restart", "always")
        self.expect_words("before", "start")
        self.expect_words("during", "start ok")
        self.expect_words("service", "start")
        self.one.run("restart")
        self.one.run("rm", "before", "--force")
        (self.folder / "gate").touch()
        self.expect("during", "failed", "start ok", "exit 7")
        self.expect_words("before", "start ok")
        self.one.stop()
        self.expect_words("service", "start lost end")
        self.one.start()
        self.expect_words("service", "start lost end start")

    def test_a_killed_agent(self):
        self.one.run("secret", "set", "TOKEN", "--node", "one", stdin="hidden-value")
        self.begin("again", GATE, "sleep 2; echo $TOKEN >>again", "--secret", "TOKEN")
        self.begin("once", GATE, "exit 7", "--on-lost", "report")
        (self.folder / "word").write_text("attached")
        self.begin("files", GATE, "cat $KATYDID_FILES/word >>files", "--on-lost", "report", "--attach", str(self.folder / "word"))
        for name in "again", "once", "files":
            self.expect_words(name, "start")
        self.one.run("set", "once", "--unset", "finally")
        processes.send(self.one.runner, signal.SIGSTOP)
        for pid in processes.descendants_of(self.one.runner):
            processes.send(pid, signal.SIGKILL)
        self.one.kill()
        self.assertNotIn(b"hidden-value", pathlib.Path(self.one.directory, "runner/journal").read_bytes())
        self.one.start()
        self.expect_words("again", "start lost hidden-value start")
        self.expect("once", "lost", "start lost")
        self.expect("files", "lost", "start lost attached")
        fleet.wait_until(lambda: "main/once: its --finally command failed (exit 7)" in self.one.log_text(), 60, "it is logged")
        fleet.wait_until(lambda: "did not clean up" in self.status(), 60, "status reports it")

    def status(self):
        return " ".join(self.one.run("status", status=None).stdout.split())

    def test_each_failure_after_a_crash_reaches_the_fleet(self):
        nodes = [self.fleet.join("peer", self.one), self.fleet.join("worker", self.one, "--worker")]
        jobs = {"a": ("--node", "peer"), "b": ("--node", "worker"), "c": ("--workers", "--not-node", "one", "--not-node", "peer")}
        for name, place in jobs.items():
            self.begin(name, GATE, "test $KATYDID_OUTCOME = ok || exit 7", *place)
            self.expect_words(name, "start")
        for node in nodes:
            node.kill()
        (self.folder / "gate").touch()
        for node in nodes:
            node.start()
        for name in jobs:
            fleet.wait_until(lambda: "exit 7" in " ".join(self.one.run("why", name, status=None).stdout.split()), 60, f"`why {name}` has the cause")
        for node in [*nodes, self.one]:
            node.run("restart")
        fleet.wait_until(lambda: self.status().count("did not clean up") == 3, 60, "status names each job")
        self.one.run("set", "a", "--note", "cleaned")
        fleet.wait_until(lambda: self.status().count("did not clean up") == 2, 60, "an edit ends the report")

    def test_a_revocation_ends_it(self):
        ann = ("--operator", self.one.operator("ann"))
        self.begin("before", "sleep 1000", "true", key=ann)
        self.begin("during", "true", "echo $$ >pid; exec sleep 1000", "--finally-within", "10m", key=ann)
        self.expect_words("before", "start")
        self.expect_words("during", "start ok")
        self.one.run("key", "revoke", "ann")
        self.expect("before", "cancelled", "start", "--finally")
        self.expect("during", "failed", "start ok", "revoked")
        self.assertFalse(os.path.exists(f"/proc/{int((self.folder / 'pid').read_text())}"))

    def test_it_does_not_carry_a_dead_service_through_its_trial(self):
        self.one.add("app", "--restart", "always", "--shell", "sleep 1000")
        self.one.run("set", "app", "--shell", "sleep 1", "--finally", "mkdir once || exit 0; sleep 13",
                     "--directory", str(self.folder), "--wait", status=fleet.FAILED)

    def test_the_policy_and_the_history_cover_it(self):
        (self.folder / "policy").write_text("deny command /bin/sh -c touch*\n")
        self.one.stop()
        self.one.start("--policy", str(self.folder / "policy"))
        for line, said in (("touch /dev/null", "policy"), ("echo is $KATYDID_OUTCOME", "is failed")):
            answer = self.one.run("exec", "--node", "one", "--user", getpass.getuser(), "--finally", line, "--", "/missing", status=None)
            self.assertIn(said, answer.stdout + answer.stderr)
        self.assertIn("(finally: echo is", self.one.run("history").stdout)


if __name__ == "__main__":
    fleet_case.main()
