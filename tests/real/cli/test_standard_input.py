# test_standard_input.py - input that is piped or redirected to katydid reaches the command, or nothing runs.
import os
import pathlib
import random
import shlex
import subprocess

import fleet
import fleet_case

BINARY = bytes(range(256)) + random.Random(1).randbytes(30 * 1024 - 256)
TEXT = " new: \u00e4\r\n\x1b\t\n\n".encode()


class StandardInput(fleet_case.FleetCase):
    def setUp(self):
        self.a = self.fleet.first_node("a")
        self.folder = pathlib.Path(self.fleet.path("files"))
        self.folder.mkdir()
        self.folder.chmod(0o777)
        (self.folder / "text").write_bytes(TEXT)
        (self.folder / "binary").write_bytes(BINARY)
        (self.folder / "script").write_text("#!/bin/sh\ncat >out\n")
        self.out = self.folder / "out"
        self.options = [*fleet.USER, "--directory", str(self.folder)]

    def check(self, line, content, status=0, said=""):
        """Runs a shell line in which K is katydid and OPT the usual options. The file `out` must then have `content`."""
        self.out.write_bytes(b"old")
        self.out.chmod(0o666)
        line = line.replace("K ", shlex.join(self.a.command()) + " ").replace("OPT", shlex.join(self.options))
        answer = subprocess.run(["sh", "-c", line], cwd=self.folder, env=self.fleet.environment, stdin=subprocess.DEVNULL,
                                capture_output=True, text=True, errors="replace", check=False)
        self.assertEqual((answer.returncode, self.out.read_bytes()), (status, content), f"{line}\n{answer.stderr}")
        self.assertIn(said, answer.stderr)

    def start_with_open_pipe(self, *options):
        process = subprocess.Popen(self.a.command("exec", *self.options, *options), env=self.fleet.environment,
                                   stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        return self.enterContext(process)

    def test_exec(self):
        patient = self.start_with_open_pipe("--stdin", "-", "--", "tee", "patient")
        silent, stalled = (self.start_with_open_pipe("--", "touch", "never") for _ in range(2))
        os.write(stalled.stdin.fileno(), b"the first half")
        self.assertEqual(self.start_with_open_pipe("-n", "--", "cat").wait(), 0)
        self.check("K exec OPT -- tee out <text", TEXT)
        self.check("cat binary | K exec OPT --script script", BINARY)
        self.check("(sleep 0.5; cat text; sleep 0.5; cat binary) | K exec OPT --shell 'cat >out'", TEXT + BINARY)
        self.check("printf event | K exec OPT --stdin - -- tee out", b"event")
        self.check("K exec OPT --retries 1 --retry-delay 1s --shell 'cat >>out; [ $KATYDID_ATTEMPT = 2 ]' <binary", b"old" + 2 * BINARY)
        if os.geteuid() == 0:
            self.check("K exec --user nobody --directory $PWD --shell 'cat /dev/stdin >out' <binary", BINARY)
        for unread in ("-n -- tee out <text", "--script - <script", "-- tee out <&-", "-- tee out 0>/dev/null"):
            self.check(f"K exec OPT {unread}", b"")
        self.check("seq 2 >list; while read n; do K exec OPT --shell \"echo $n >>out\"; done <list", b"old1\n2\n")
        self.check("seq 2 >list; while read n; do K exec OPT -- tee -a out; done <list", b"old", said="left to the calling script")
        self.check("seq 2 >list; { read n; sh -c 'exec 3<&0 </dev/null; (exec \"$@\" <&3); :' sh K exec OPT -- tee -a out; } <list", b"old",
                   said="left to the calling script")
        self.check("seq 2 >list; { read n; K exec OPT --stdin - -- tee out; } <list", b"2\n")
        self.check("seq 2 | while read n; do K exec OPT -- tee out; done", b"2\n", said="add -n")
        for large in ("yes", "head -c 31700 /dev/zero"):
            self.check(f"{large} | K exec OPT -- tee out", b"old", 1, "31 KiB")
        self.check("K exec OPT -- tee out </", b"old", 1, "cannot read")
        self.check("K exec OPT --script - --stdin - <script", b"old", 2, "both")
        for process in (silent, stalled):
            self.assertIn(b"add -n", process.stderr.read())
            self.assertEqual(process.wait(), 1)
        self.assertFalse((self.folder / "never").exists())
        patient.communicate(TEXT)
        self.assertEqual((self.folder / "patient").read_bytes(), TEXT)

    def test_rollout_reaches_an_offline_worker(self):
        self.fleet.join("b", self.a, "--worker")
        fleet.wait_until(lambda: self.a.status()["members"]["alive"] == 2, 60, "b is online")
        self.check("K exec OPT --node b -- tee out <binary", BINARY)
        self.fleet.node("b").stop()
        fleet.wait_until(lambda: self.a.status()["members"]["dead"], 60, "b is offline")
        self.check("K exec OPT --workers --rolling 1 --within 1h --shell 'cat >>out' <binary", b"old" + BINARY, 5)
        self.fleet.node("b").start()
        fleet.wait_until(lambda: self.out.read_bytes() == b"old" + 2 * BINARY, 90, "b has got the input")

    def test_other_commands(self):
        for line in ("K submit OPT -- tee out <text", "timeout 600 K submit OPT -- tee out <text",
                     "cat text | K submit OPT -- tee out", "K add job OPT --at now -- tee out <text"):
            self.check(line, b"old", 2, "--stdin -")
        self.assertEqual((self.a.ask("jobs"), self.a.ask("batches")["items"]), ([], []))
        self.check("seq 2 >list; K submit OPT --wait --each-line list --stdin - --shell 'cat >$1' <binary; cat 1 2 >out", 2 * BINARY)
        self.check("K add job OPT --stdin - -- tee out <binary", b"old", 2, "UTF-8")
        self.check("K add job OPT --stdin - -- tee out <text && K run job --wait <binary", TEXT, said="not passed")
        self.check("printf event | K set job --stdin - && K run job --wait", b"event")
        for line in ("K set job --retries 1 <text", "K add other OPT --every 1d -- true <text"):
            self.check(line, b"old", said="not read")
        self.check("K emit news <text", b"old", said="not read")


if __name__ == "__main__":
    fleet_case.main()
