# test_local_users.py - the machine's policy holds against operators, and the runner and `import` against local users.
import contextlib
import ctypes
import errno
import fcntl
import os
import pathlib
import platform
import pwd
import shutil
import signal
import socket
import struct
import subprocess
import time

import control
import fleet
import fleet_case
import needs
import processes

NEVER = ("--every", "3000d")
BACKGROUND_MARK = 1801548921  # with this RLIMIT_LOCKS, a process could outlive its run in 1.0.0


class Case(fleet_case.FleetCase):

    def write(self, name, text, mode=0o644):
        path = self.fleet.path(name)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        os.chmod(path, mode)
        return path


class Policy(Case):

    def start(self, policy):
        node = self.fleet.node("one")
        node.init()
        node.start("--policy", self.write("policy", policy))
        return node

    def test_policy_command(self):
        script = self.write("jobs/backup", "#!/bin/sh\n", 0o755)
        folder = os.path.dirname(script)
        node = self.start(f"allow command {folder}/*\nallow command /bin/sh -c {folder}/*\ndeny command *\nallow env LEVEL\n")
        for name, code, *words in (
                ("plain", None, "--env", "LEVEL=1", "--", script, "--full"),
                ("shell", None, "--shell", f"{script} --full"),
                ("dots", "policy_denied", "--", folder + "/.." * folder.count("/") + "/bin/true"),
                ("second", "policy_denied", "--shell", f"{script}; true"),
                ("variable", "policy_setting_not_allowed", "--env", "BASH_ENV=/dev/null", "--", script)):
            node.add(name, *NEVER, *words)
            node.run("run", name, "--wait", status=None)
            row = node.runs(name)[0]
            self.assertEqual((row["outcome"], row["reason_code"]), ("denied" if code else "ok", code), name)
        node.run("run", "plain", "--env", "PATH=/tmp", "--wait", status=None)
        self.assertEqual(node.runs("plain")[0]["reason_code"], "policy_setting_not_allowed")

    def test_policy_background(self):
        node = self.start("deny background keep\n")
        node.add("marked", *NEVER, "--shell", f"setsid prlimit --locks={BACKGROUND_MARK} sleep 600 > /dev/null 2>&1 & "
                                              "until grep -qx sleep /proc/$!/comm; do :; done; echo $!")
        node.run("run", "marked", "--wait")
        pid = int(node.run("logs", "marked").stdout)
        fleet.wait_until(lambda: not processes.is_running(pid), 30, "the marked process is killed")
        self.assertEqual(node.runs("marked")[0]["reason_code"], "leftover_killed")
        self.write("policy", "# nothing is denied\n")
        node.run("run", "marked", "--wait")
        self.assertEqual(node.runs("marked")[0]["reason_code"], "leftover_killed")
        node.run("set", "marked", "--background", "keep")
        node.run("run", "marked", "--wait")
        pid = int(node.run("logs", "marked").stdout)
        node.run("restart")
        self.assertTrue(processes.is_running(pid))
        self.write("policy", "deny background keep\n")
        fleet.wait_until(lambda: not processes.is_running(pid), 30, "the kept process is killed")


class Kernel(Case):

    @needs.root
    def test_a_job_of_another_user_gets_its_own_keyring(self):
        keyctl, join, session = {"x86_64": 250, "aarch64": 219, "riscv64": 219}.get(platform.machine(), -1), 1, -3
        ring = ctypes.CDLL(None).syscall(keyctl, join, None)
        needs.that(ring > 0, "kernel keyrings")
        node = self.fleet.first_node()
        program = f"import ctypes; print(ctypes.CDLL(None).syscall({keyctl}, 0, {session}, 0))"
        rings = [int(node.run("exec", "--user", user, "--", "/usr/bin/python3", "-c", program).stdout) for user in ("root", "nobody")]
        self.assertEqual([each == ring for each in rings], [True, False])
        describe = f"import ctypes as c; b = c.create_string_buffer(99); c.CDLL(None).syscall({keyctl}, 6, {session}, b, 99); print(b.value)"
        owner = node.run("exec", "--user", "bin", "--", "/usr/bin/python3", "-c", describe).stdout.split(";")[1]
        self.assertEqual(int(owner), pwd.getpwnam("bin").pw_uid, "root's quota would pay for the job's keys")

    def test_the_control_socket_takes_no_descriptors(self):
        """The byte is not read. A thread closes the connection, and with it the descriptor."""
        node = self.fleet.first_node()
        for flags in 0, socket.MSG_OOB:
            reader, writer = os.pipe()
            with contextlib.closing(control.Client(node)) as client, open(reader, "rb") as pipe:
                try:
                    client.socket.sendmsg([b"\0"], [(socket.SOL_SOCKET, socket.SCM_RIGHTS, struct.pack("i", writer))], flags)
                except OSError as error:  # Linux before 5.15 has no out-of-band data on Unix sockets
                    self.assertEqual((flags, error.errno), (socket.MSG_OOB, errno.EOPNOTSUPP))
                    continue
                finally:
                    os.close(writer)
                self.assertEqual(pipe.read(), b"")
                with self.assertRaises(ConnectionError):
                    client.socket.send(b"\0")
        node.run("status")


@needs.root
class Watchers(Case):

    def test_user_stops_runner(self):
        """Whether a signal arrives before exec is a race. So this checks that the runner starts no watcher itself, and then
        that stopped watchers do not hold up other jobs."""
        node = self.fleet.first_node()
        node.add("other", *NEVER, "--", "true")
        node.run("add", "watch", "--file", self.fleet.path("none"), "--node", "one", "--user", "nobody", "--", "true")

        def watchers():
            return [pid for pid in processes.descendants_of(node.runner)
                    if self.fleet.path("none") in " ".join(processes.command_of(pid))]
        fleet.wait_until(watchers, 30, "the watcher runs")
        watcher = watchers()[0]
        with open(f"/proc/{node.runner}/task/{node.runner}/children", encoding="utf-8") as file:
            self.assertNotIn(str(watcher), file.read().split())
        os.kill(watcher, signal.SIGSTOP)
        node.run("run", "other", "--wait")
        os.kill(watcher, signal.SIGKILL)
        fleet.wait_until(lambda: set(watchers()) - {watcher}, 30, "the watcher is replaced")

    def test_a_watcher_s_files_stay_with_its_user(self):
        node = self.fleet.first_node()
        key = node.operator("guest", "--namespace", "lab", "--user", "nobody")
        folder, seen = self.fleet.path("in"), self.write("seen", "", 0o666)
        self.write("in/private", "")
        watch = "--file", folder, "--file-on", "create", "--file-on", "remove", "--quiet-for", "1ms", "--shell", f"echo $KATYDID_FILE >> {seen}"

        def await_seen(name):
            def is_seen():
                self.write(f"in/{name}{time.monotonic()}", "")
                return name in pathlib.Path(seen).read_text(encoding="utf-8")
            fleet.wait_until(is_seen, 30, f"the job runs for {name}")
        node.run("add", "lab/j", "--node", "one", "--user", "root", *watch)
        await_seen("first")
        node.run("pause", "lab/j")
        node.stop()
        os.unlink(self.fleet.path("in/private"))
        node.start()
        self.write("seen", "", 0o666)
        node.run("set", "lab/j", "--user", "nobody", "--operator", key)
        node.run("resume", "lab/j")
        await_seen("second")
        self.assertNotIn("private", pathlib.Path(seen).read_text(encoding="utf-8"))

        node.run("set", "lab/j", "--user", "root", "--file", self.fleet.path("other"), "--accept", "all")
        fleet.wait_until(lambda: sum("could not be checked" in row["reason"] for row in node.ended("lab/j", "missed")) == 2, 60,
                         "neither user has scanned the other's path")

    def test_busy_folder_hides_others(self):
        node = self.fleet.first_node()
        log = self.write("busy.log", "", 0o666)
        for name in "busy", "calm":
            os.mkdir(self.fleet.path(name))
        node.run("add", "busy", "--file", self.fleet.path("busy"), "--quiet-for", "1ms", "--node", "one", "--user", "nobody",
                 "--shell", f"echo >> {log}")
        node.add("calm", "--file", self.fleet.path("calm"), "--quiet-for", "1ms", "--node", "one", "--", "true")
        for count in range(fleet.count(20, 300)):
            self.write(f"busy/{count}", "")
            fleet.wait_until(lambda count=count: os.path.getsize(log) > count, 30, "the busy job runs for its file")
        self.write("calm/the-one", "")
        fleet.wait_until(lambda: node.ended("calm", "ok"), 30, "the calm job runs for its file")


@needs.root
class Import(Case):
    SOURCES = {
        "crontab": "0 3 * * * backup made-up\n",
        "anacron": "1 5 daily backup made-up\n",
        "kubernetes": "kind: CronJob\nmetadata: {name: a}\nspec:\n  schedule: 0 3 * * *\n  jobTemplate: {spec: {template: "
                      "{spec: {containers: [{name: a, command: [backup, made-up]}]}}}}\n",
    }

    def give_away(self, *names):
        nobody = pwd.getpwnam("nobody")
        for name in names:
            os.lchown(self.fleet.path(name), nobody.pw_uid, nobody.pw_gid)

    def imported(self, *words):
        answer = self.fleet.node("one").run("import", *words, "--zone", "UTC", status=None)
        return answer.stdout + answer.stderr

    def test_import_of_users_files(self):
        path = self.fleet.path
        os.mkdir(path("home"))
        self.give_away("home")
        for kind, text in self.SOURCES.items():
            private = self.write(f"private/{kind}", text, 0o600)
            os.symlink(private, path(f"home/{kind}"))
            os.link(private, path(f"home/{kind}-hard"))
            os.symlink(private, path(f"{kind}-link"))
            os.symlink(f"home/{kind}", path(f"{kind}-link-of-root"))
            self.give_away(f"home/{kind}", f"{kind}-link")
            indirect = [path(name) for name in (f"home/{kind}", f"home/{kind}-hard", f"{kind}-link", f"{kind}-link-of-root")]
            self.assertIn("made-up", self.imported(kind, private, "--user", "nobody"))
            for source in indirect:
                self.assertNotIn("made-up", self.imported(kind, source, "--user", "nobody"), source)
            os.chmod(private, 0o644)
            for source in indirect:
                self.assertIn("made-up", self.imported(kind, source, "--user", "nobody"), source)

    def test_import_follows_no_link_into_roots_working_directory(self):
        self.write("closed/open/crontab", self.SOURCES["crontab"], 0o644)
        os.chmod(self.fleet.path("closed"), 0o700)
        os.symlink("/proc/self/cwd/crontab", self.fleet.path("link"))
        self.give_away("link")
        self.enterContext(contextlib.chdir(self.fleet.path("closed/open")))
        needs.that(tuple(map(int, platform.release().split(".")[:2])) >= (5, 6), "Linux 5.6")
        self.assertNotIn("made-up", self.imported("crontab", self.fleet.path("link"), "--user", "nobody"))

    def test_import_reads_a_users_file_through_a_descriptor(self):
        source = self.write("home/crontab", self.SOURCES["crontab"], 0o644)
        self.give_away("home")
        with open(source, encoding="utf-8") as file:
            self.assertIn("made-up", self.imported("crontab", f"/proc/{os.getpid()}/fd/{file.fileno()}", "--user", "nobody"))

    def test_disabling_follows_no_link_to_a_file_of_root(self):
        node, text = self.fleet.first_node("importer"), "30 2 * * * /usr/local/bin/backup\n"
        target, link = self.write("etc/crontab", text, 0o644), self.fleet.path("crontab")
        os.symlink(target, link)
        self.give_away("crontab")
        command = "import", "crontab", link, "--user", "nobody", "--dialect", "supercronic", "--zone", "UTC"
        node.run("apply", "-", stdin=node.run(*command).stdout)
        self.assertIn("does not own", node.run(*command, "--disable-old", status=fleet.FAILED).stderr)
        self.assertEqual(pathlib.Path(target).read_text(), text)

    def test_users_files_do_not_become_jobs_of_root_unasked(self):
        self.write("units/x.timer", "[Timer]\nOnCalendar=daily\n")
        self.write("units/x.service", "[Service]\nExecStart=/bin/true\n")
        self.write("cron.d/x", "0 3 * * * root true\n")
        units, cron_d = self.fleet.path("units"), self.fleet.path("cron.d")
        self.assertIn("user: root", self.imported("systemd", units))
        self.assertIn("user: root", self.imported("crontab", cron_d))
        self.give_away("units/x.service", "cron.d")
        self.assertNotIn("user: root", self.imported("systemd", units))
        self.assertNotIn("user: root", self.imported("crontab", cron_d))
        self.assertIn("user: nobody", self.imported("systemd", units, "--user", "nobody"))
        self.assertIn("user: root", self.imported("crontab", cron_d, "--user-field"))

    def test_a_users_link_to_a_crontab_of_the_system_is_refused(self):
        self.write("etc/cron.daily/job", "#!/bin/sh\n", 0o755)
        os.symlink("etc/cron.daily", self.fleet.path("link"))
        self.assertIn("cron.daily/job", self.imported("crontab", self.fleet.path("link"), "--user", "daemon"))
        self.give_away("link")
        self.assertNotIn("cron.daily/job", self.imported("crontab", self.fleet.path("link"), "--user", "daemon"))

    def imported_by_daemon(self, *words):
        os.chmod(self.fleet.folder, 0o755)
        if not os.path.exists(program := self.fleet.path("katydid")):
            shutil.copy(fleet.BINARY, program)
        return subprocess.run([program, "--dir", self.fleet.path("none"), "import", *words, "--zone", "UTC", "--node", "one"], user="daemon",
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, cwd="/", env={}).stdout

    def test_a_third_users_drop_in_is_refused(self):
        timer = self.write("shared/x.timer", "[Timer]\nOnCalendar=daily\n")
        self.write("shared/x.service", "[Service]\nExecStart=/bin/true\n")
        os.chmod(self.fleet.path("shared"), 0o1777)
        self.assertIn("user: root", self.imported_by_daemon("systemd", timer))
        self.write("shared/service.d/x.conf", "[Service]\nExecStartPre=/bin/made-up\n")
        self.give_away("shared/service.d")
        for output in self.imported_by_daemon("systemd", timer), self.imported("systemd", timer, "--user", "daemon"):
            self.assertNotIn("made-up", output)
            self.assertIn("another user controls", output)

    def test_an_operator_who_is_not_root_trusts_no_other_user_either(self):
        self.write("home/cron.d/x", "0 3 * * * root true\n")
        private, plain = (self.write(name, self.SOURCES["crontab"], mode) for name, mode in (("private", 0o600), ("home/plain", 0o644)))
        shutil.chown(private, "daemon")
        os.symlink(private, link := self.fleet.path("home/link"))
        self.give_away("home")
        self.assertIn("--user-field", self.imported_by_daemon("crontab", self.fleet.path("home/cron.d")))
        for path in private, plain, link:
            self.assertEqual("made-up" in self.imported_by_daemon("crontab", path, "--user", "nobody"), path != link, path)


@needs.root
class DataDirectory(Case):

    def test_root_makes_no_node_that_another_user_can_replace(self):
        node, path = self.fleet.node("one"), self.fleet.path
        for name in "owned", "open", "target":
            os.mkdir(path(name), 0o700)
        os.symlink("target", path("link"))
        os.chmod(path("open"), 0o777)
        for name in "owned", "link":
            os.lchown(path(name), 65534, 65534)
        for name in "owned/node", "open/node", "link":
            node.directory = path(name)
            self.assertIn("another user can replace", node.run("init", status=fleet.FAILED).stderr)
        self.assertEqual([os.listdir(path(name)) for name in ("owned", "open", "target")], [[], [], []])

    def test_nor_below_a_folder_with_an_acl(self):
        node, parent = self.fleet.node("one"), self.fleet.path("parent")
        os.mkdir(parent, 0o755)
        entries = (1, 7, -1), (2, 7, 65534), (4, 5, -1), (16, 7, -1), (32, 5, -1)  # as from `setfacl -m u:nobody:rwx`
        os.setxattr(parent, "system.posix_acl_access", struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries))
        node.directory = os.path.join(parent, "node")
        self.assertIn("another user can replace", node.run("init", status=fleet.FAILED).stderr)

    def test_the_agent_takes_no_token_or_guest_from_another_users_pipe(self):
        node = self.fleet.node("one")
        os.makedirs(os.path.join(node.directory, "runner"))
        for name in "enrolment", "guest":
            os.mkfifo(os.path.join(node.directory, "runner", name))
        os.chown(node.directory, 65534, 65534)
        self.assertIn("owned by uid 65534", node.run("agent", status=fleet.FAILED, timeout=20).stderr)

    def test_another_user_chooses_no_key_and_no_key_directory(self):
        node, key = self.fleet.first_node(), os.path.join(self.fleet.keys, "operator.key")
        os.mkdir(home := self.fleet.path("home"))
        os.symlink(key, link := os.path.join(home, "ci.key"))
        for path in home, link:
            os.lchown(path, 65534, 65534)
        for options in ("--operator", link), ("--operator", key, "--keys", home):
            self.assertIn("another user", node.run(*options, "add", "job", *fleet.USER, "--", "true", status=fleet.FAILED).stderr)
        self.assertEqual(os.listdir(home), ["ci.key"])

    def test_a_lock_on_a_readable_key_directory_holds_nothing_up(self):
        node = self.fleet.first_node()
        node.operator("bob")
        with contextlib.ExitStack() as stack:
            for folder in self.fleet.keys, node.directory:  # whoever can read a folder can lock it
                stack.callback(os.close, held := os.open(folder, os.O_RDONLY))
                fcntl.flock(held, fcntl.LOCK_SH)
            node.run("key", "revoke", "bob", timeout=50)
            self.assertNotIn("not finishing", node.run("submit", "--batch", "b", *fleet.USER, "--", "true").stderr)

    def test_a_new_identity_erases_nothing_behind_a_planted_link(self):
        one, two = self.fleet.first_node(), self.fleet.node("two")
        two.run("join", "-", "--name", "two", stdin=one.run("invite").stdout.split()[-1])
        tool = self.write("usr/bin/tool", "")
        os.symlink(self.fleet.path("usr"), two.directory + ".former")
        os.lchown(two.directory + ".former", 65534, 65534)
        two.run("join", "-", "--name", "three", "--new-identity", stdin=one.run("invite").stdout.split()[-1])
        self.assertTrue(os.path.exists(tool))


if __name__ == "__main__":
    fleet_case.main()
