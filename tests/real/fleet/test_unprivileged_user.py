# test_unprivileged_user.py - access by an unprivileged user to an agent that runs as root (`agent --group`).
import contextlib
import grp
import os
import pathlib
import shutil
import struct
import subprocess

import control
import fleet
import network
import fleet_case
import needs

NOBODY = 65534


@needs.root
class GroupAccess(fleet_case.FleetCase):
    def colleague(self, *arguments, status=fleet.DONE, groups=(NOBODY,), stdin=""):
        answer = subprocess.run(
            [f"/proc/self/fd/{self.program}", "--dir", self.one.directory, *arguments], pass_fds=[self.program],
            user=NOBODY, group=NOBODY - 1, extra_groups=groups, input=stdin, capture_output=True, text=True, check=False,
            env={**self.fleet.environment, "KATYDID_KEYS": self.fleet.path("anna/keys")}, timeout=120 * fleet.PATIENCE)
        self.assertEqual(answer.returncode, status, f"{arguments}: {answer.stderr}")
        return answer.stdout + answer.stderr

    def setUp(self):
        self.program = os.open(fleet.BINARY, os.O_PATH)  # other users may lack access to the binary's directory
        self.addCleanup(os.close, self.program)
        os.mkdir(self.fleet.path("anna"))
        shutil.chown(self.fleet.path("anna"), NOBODY)
        self.one = self.fleet.node("one")

    def connect_as(self, user):
        os.setegid(NOBODY)
        os.seteuid(user)
        try:
            return self.enterContext(contextlib.closing(control.Client(self.one)))
        finally:
            os.seteuid(0)
            os.setegid(0)

    def test_group_member_cannot_lock_out_another(self):
        self.one.init()
        self.one.start("--group", grp.getgrgid(NOBODY).gr_name)
        for _ in range(64):
            self.connect_as(NOBODY - 2)
        self.colleague("jobs")

    def test_group_member_with_unread_replies_is_reported(self):
        self.one.init()
        self.one.start("--group", grp.getgrgid(NOBODY).gr_name)
        self.one.add("large", "--every", "30d", *(f"--env=V{n}={3000 * 'x'}" for n in range(8)), "--", "true")
        request = control.field(1, control.JOBS) + 64 * control.field(14, b"main/large")  # for 1.5 MB
        for _ in range(30):
            self.connect_as(NOBODY).socket.sendall(struct.pack("<I", len(request)) + request)
        finding, = fleet.wait_until(lambda: self.one.status()["findings"], 30, "status reports it")
        self.assertEqual(finding["text_clauses"], [{"code": "finding_guest_dropped", "uid": NOBODY}])
        self.assertEqual(self.one.log_text().count(f"uid {NOBODY}"), 1)

    def test_group_member_cannot_reserve_the_file_store(self):
        self.one.init()
        self.one.start("--group", grp.getgrgid(NOBODY).gr_name, "--files-size", "4M")
        guest = self.connect_as(NOBODY)
        reserve = control.field(1, control.CONTENT) + control.field(2, b"main/x") + control.field(801, bytes(range(32)))
        self.assertEqual(guest.ask(reserve + control.field(802, 4_000_000)), (0, ""))
        pathlib.Path(self.fleet.path("data")).write_bytes(os.urandom(1_000_000))
        self.one.run("cp", self.fleet.path("data"), "one:" + self.fleet.path("copy"), *fleet.USER)

    def test_group_member_can_read_and_act_within_key_scope(self):
        one, add = self.one, ("--every", "1w", "--user", "nobody", "--directory", "/", "--", "echo", "mine")
        one.init()
        self.assertIn("groupadd no-such", one.run("agent", "--group", "no-such", status=fleet.USAGE).stderr)
        one.start("--group", grp.getgrgid(NOBODY).gr_name)
        one.add("backup", "--every", "1w", "--", "true")
        self.assertIn("--group", self.colleague("jobs", groups=(), status=fleet.NO_AGENT))
        self.assertIn("backup", self.colleague("jobs"))
        self.assertIn("key request", self.colleague("add", "lab/a", *add, status=fleet.FAILED))

        request = self.colleague("key", "request", "anna").splitlines()[0]
        one.run("key", "grant", "-", "--namespace", "lab", "--user", "nobody", stdin=request)
        self.colleague("add", "lab/a", *add)
        self.assertIn("mine", self.colleague("run", "lab/a", "--wait") + self.colleague("logs", "lab/a"))
        self.colleague("rm", "backup", status=fleet.FAILED)
        self.colleague("add", "lab/b", "--after", "lab/a", "--user", "nobody", "--directory", "/", "--", "false")
        self.colleague("run", "lab/a", "--chain", status=fleet.FAILED)
        self.assertIn("retrying lab/b", self.colleague("retry", "lab/b", "--wait", status=fleet.FAILED))
        self.colleague("rm", "lab/b")
        data = pathlib.Path(self.fleet.path("anna/data"))
        data.write_bytes(os.urandom(6_000_000))
        for _ in range(2):
            self.colleague("add", "lab/c", "--user", "nobody", "--attach", str(data), "--", "wc", "-c", "data")
            self.assertIn("6000000", self.colleague("run", "lab/c", "--wait") + self.colleague("logs", "lab/c"))
            self.colleague("rm", "lab/c")

        one.run("restart")
        passphrase = self.fleet.path("anna/passphrase")
        with open(passphrase, "w", encoding="utf-8") as file:
            file.write("a long enough one\n")
        for command in (("drain",), ("clock", "trust"), ("emit", "deploy", "--as-node"), ("rejoin", "127.0.0.1:1"),
                        ("backup", self.fleet.path("anna/copy"), "--passphrase-file", passphrase)):
            self.assertIn("needs the node's key", self.colleague(*command, status=fleet.FAILED))
        self.assertIn("restricted", self.colleague("drain", "one", status=fleet.FAILED))
        key = shutil.copy(f"{self.fleet.keys}/operator.key", self.fleet.path("anna/unrestricted"))
        shutil.chown(key, NOBODY)
        for undo in (), ("--undo",):
            self.colleague("drain", "one", *undo, "--operator", key)
            self.assertEqual(one.status()["drained"], not undo)
        for command in ("leave", "restart"):
            self.assertIn("run this as", self.colleague(command, status=fleet.FAILED))
        self.assertIn("no problems", one.run("status").stdout)

        listen = "--listen", f"{one.listen}:{network.PORT}"
        one.run("restart", "--", *listen)
        self.assertIn("--group", self.colleague("jobs", status=fleet.NO_AGENT))
        self.assertFalse(os.path.exists(os.path.join(one.directory, "pin")))
        one.run("restart", "--", *listen, "--group", grp.getgrgid(NOBODY).gr_name)
        self.assertIn("backup", self.colleague("jobs"))


if __name__ == "__main__":
    fleet_case.main()
