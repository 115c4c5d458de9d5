# test_crontab_machine.py - imports a host's crontabs as jobs: node name, time zone, cron variant and disabling the old
# lines.
import concurrent.futures
import json
import os
import re
import shutil
import subprocess

import fleet
import processes
import fleet_case
import needs

# Sets up a private mount namespace with writable /etc and /usr/sbin, and with no systemd units or cron spools.
PRIVATE = """set -e; mount -t tmpfs none "$1"; mount -t tmpfs none /var/spool; [ ! -d /lib/systemd/system ] || mount -t tmpfs none /lib/systemd/system
for top in /etc /usr/sbin; do
    mkdir -p "$1$top/up" "$1$top/work"
    mount -t overlay none -o "lowerdir=$top,upperdir=$1$top/up,workdir=$1$top/work" $top
done
rm -rf /etc/crontab /etc/cron.d /etc/crontabs /etc/environment /etc/default/locale /etc/timezone /usr/sbin/crond
touch /usr/sbin/cron; echo ready; exec sleep 600"""
SPOOL = "/var/spool/cron/crontabs"
BERLIN = "/usr/share/zoneinfo/Europe/Berlin"


class Machine(fleet_case.FleetCase):
    def setUp(self):
        os.mkdir(self.fleet.path("private"))
        holder = subprocess.Popen(["unshare", "--mount", "sh", "-c", PRIVATE, "sh", self.fleet.path("private")],
                                  stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, preexec_fn=processes.die_with_the_test)
        self.addCleanup(holder.communicate)
        self.addCleanup(holder.kill)
        needs.that(holder.stdout.readline(), "root with mount namespaces")
        self.root = os.path.join("/proc", str(holder.pid), "root")
        self.node = self.fleet.node("one")
        self.node.prefix = [*self.node.prefix, "nsenter", f"--mount=/proc/{holder.pid}/ns/mnt"]

    def put(self, path, text, mode=0o644):
        os.makedirs(self.root + os.path.dirname(path), exist_ok=True)
        with open(self.root + path, "w", encoding="utf-8") as file:
            file.write(text)
        os.chmod(self.root + path, mode)

    def read(self, path):
        with open(self.root + path, encoding="utf-8") as file:
            return file.read()

    def imported(self, *options, **how):
        return self.node.run("import", "crontab", *options, **how)

    def add_users(self, *names):
        self.put("/etc/passwd", self.read("/etc/passwd") + "".join(
            f"{name}:x:{60100 + i}:100::/nonexistent:/bin/sh\n" for i, name in enumerate(names)))

    def start(self):
        self.node.init()
        self.node.start()

    def test_arguments_tell_the_lines_of_one_program_apart(self):
        def convert(*commands):
            text = self.imported("-", "--user", "root", stdin="".join(f"0 3 1 1 * {command}\n" for command in commands)).stdout
            return text, re.findall(r"^  one\.root\.(\S+):$", text, re.M)

        self.start()
        self.node.run("apply", "-", stdin=convert("manage.py run old")[0])
        text, names = convert("python3 manage.py run mail:send", "manage.py run old", "lock.sh -n /a.lock '/bin/index x=1'",
                              "lock.sh -n /b.lock /bin/db2", "curl -u ann:word https://host/topic a1b2c3 > log", "curl other")
        self.assertEqual(names, ["manage.py--mail-send", "manage.py", "lock.sh--index", "lock.sh--db2", "curl", "curl--other"])
        self.node.run("apply", "-", stdin=text)
        self.assertEqual(convert("curl other")[1], ["curl--other"])

    def test_a_forgotten_user_field_is_pointed_out(self):
        self.add_users("ann", "date")
        for word, is_user in ("root", True), ("ann", True), ("date", False), ("unknown", False):
            self.assertEqual("--user-field" in self.imported("-", "--user", "root", stdin=f"@daily {word}\tx\n").stderr, is_user)

    @needs.file("/lib/systemd")
    def test_systemd_cron_is_pointed_out(self):
        subprocess.run([*self.node.prefix, "mount", "-t", "tmpfs", "none", "/lib/systemd"], check=True)
        self.put("/etc/crontab", "@weekly root true\n")
        self.assertNotIn("systemd-cron", self.imported("--system").stderr)
        self.put("/lib/systemd/system-generators/systemd-crontab-generator", "")
        self.assertIn("systemd-cron", self.imported("--system").stderr)

    def test_command_gets_the_same_environment_as_under_cron(self):
        self.start()
        self.put("/etc/environment", 'export PROXY="a b"\nPATH=/of/the/session\n')
        self.put("/etc/security/limits.d/files.conf", "# more\nroot - nofile 4096\n")
        text = ('HOME=/usr\nSHELL=/bin/bash\nMAILTO=ops@example.org\n'
                '@yearly echo "$PWD|$HOME|$SHELL|$MAILTO|$PATH|$LANG|$PROXY|${BASH:+bash}"\n')
        done = self.imported("-", "--user", "root", stdin=text)
        self.assertRegex(done.stderr, "(?s)limits in /etc/security.*not mailed")
        self.node.run("apply", "-", stdin=done.stdout)
        self.node.run("run", "one.root.echo", "--wait")
        self.assertEqual(self.node.run("logs", "one.root.echo").stdout,
                         "/usr|/usr|/bin/bash|ops@example.org|/usr/bin:/bin|C|a b|bash\n")
        done = self.imported("-", "--user", "daemon", stdin="HOME=/no/such\n@daily sudo -n true\n")
        self.assertRegex(done.stderr, "(?s)-:2: home directory /no/such is missing.*sudo in these jobs")
        if os.path.isdir("/lib/systemd/system"):
            self.put("/usr/lib/systemd/system/cron.service", "ExecStart=/usr/sbin/cron -f -P $EXTRA_OPTS\n")
            self.assertIn("PATH: /of/the/session", self.imported("-", "--user", "root", stdin="@daily true\n").stdout)

    def test_the_same_line_of_other_machines_and_users_is_another_job(self):
        self.start()
        for node, user in (("one", "root"), ("one", "daemon"), ("two", "root")):
            made = self.imported("-", "--user", user, "--node", node, stdin="@yearly /opt/backup\n")
            output = self.node.run("apply", "-", stdin=made.stdout)
            self.assertIn("1 added, 0 changed", output.stdout)
            self.assertEqual("is not in the fleet" in output.stderr, node == "two")

    def test_old_lines_are_disabled_once_jobs_can_run_and_can_be_restored(self):
        self.start()
        text, own = "# nightly\nA=b\n0 3 1 1 *\troot  true a\n0 4 1 1 * root true a\n@yearly root sync\n", "@yearly id\n"
        self.put("/etc/cron.d/x", text)
        self.put(f"{SPOOL}/daemon", own, 0o600)
        os.chown(f"{self.root}{SPOOL}/daemon", 1, 1)
        made = self.imported("--system")
        self.assertRegex(made.stderr, "(?s)some users also have crontabs, such as daemon.*--disable-old")
        self.assertIn("apply the import first", self.imported("--system", "--disable-old", status=fleet.PARTIAL).stderr)
        self.assertEqual(self.read("/etc/cron.d/x"), text)
        self.node.run("apply", "-", stdin=made.stdout.replace("one.x-sync", "renamed"))
        self.node.run("pause", "one.x-true")
        self.assertIn("x:3 stays with cron", self.imported("--system", "--disable-old", status=fleet.PARTIAL).stderr)
        self.assertEqual(self.read("/etc/cron.d/x"), text.replace("0 4", "#katydid: 0 4").replace("@", "#katydid: @"))
        self.assertEqual(self.imported("--system").stdout, made.stdout)
        self.node.run("apply", "-", stdin=(jobs := self.imported("--user", "daemon").stdout))
        guest = "--operator", self.node.operator("guest", "--namespace", "lab")
        self.node.run("apply", "-", *guest, stdin=jobs.replace("  one.daemon.id:", "  lab/twin:"))
        self.node.run("pause", "lab/twin", *guest)  # a restricted key has no veto
        self.imported("--user", "daemon", "--disable-old")
        status = os.stat(f"{self.root}{SPOOL}/daemon")
        self.assertEqual((self.read(f"{SPOOL}/daemon"), status.st_uid, status.st_mode), ("#katydid: " + own, 1, 0o100600))
        self.node.stop()
        self.assertIn("katydid rm one.daemon.id", self.imported(SPOOL, "--enable-old").stdout)
        self.imported("--system", "--enable-old")
        self.assertEqual((self.read("/etc/cron.d/x"), self.read(f"{SPOOL}/daemon")), (text, own))

    def test_any_system_user_can_run_a_job(self):
        users = ("_aide", "Debian-x", "first.last", "host$")
        self.add_users(*users)
        self.start()
        self.put("/etc/crontab", "".join(f"@yearly {user} echo $(id -un) {i}\n" for i, user in enumerate(users)))
        text = self.imported("--system").stdout
        self.node.run("apply", "-", stdin=text)
        for user, job in zip(users, re.findall(r"(?m)^  (one\.\S+):", text), strict=True):
            self.node.run("run", job, "--wait")
            self.assertEqual(self.node.run("logs", job).stdout.split()[0], user)
        self.node.run("apply", "-", stdin=self.imported("-", "--user", "host$", stdin="@yearly id\n").stdout)
        self.node.run("run", "one.host-.id", "--wait", "--env", "A=1")

    def test_a_start_waits_for_a_name_service_that_is_slow(self):
        self.start()
        for user in ("root", "daemon"):
            self.node.run("add", user, "--every", "3000d", "--user", user, "--", "true")
        self.node.run("run", "root", "--wait")
        self.put("/etc/group.kept", self.read("/etc/group"))
        os.remove(self.root + "/etc/group")
        os.mkfifo(self.root + "/etc/group")
        self.node.run("run", "daemon")
        self.node.run("run", "root", "--wait")  # by now the runner's user lookup has timed out
        os.link(self.root + "/etc/group", self.root + "/etc/pipe")
        os.rename(self.root + "/etc/group.kept", self.root + "/etc/group")
        self.addCleanup(os.close, os.open(self.root + "/etc/pipe", os.O_RDWR))
        fleet.wait_until(lambda: self.node.ended("daemon"), 60, "the job has run")
        self.assertEqual([run["outcome"] for run in self.node.runs("daemon")], ["ok"])

    def test_a_user_gets_neither_the_rights_nor_the_jobs_of_another(self):
        self.add_users("eve", "eve.smith")
        self.put(f"{SPOOL}/eve", "@daily root smith.backup\n@daily smith.backup\n", 0o600)
        self.put("/var/spool/copy/eve", "@daily root id\n", 0o600)
        for folder in (f"{SPOOL}/.", "/var/spool/copy"):
            self.assertIn("whose files", self.imported(folder, status=fleet.USAGE).stderr)
        self.assertIn("specify their user with --user", self.node.run("import", "anacron", f"{SPOOL}/eve", status=fleet.USAGE).stderr)
        self.assertIn("one.eve.smith.backup:", self.imported(SPOOL, "--node", "one").stdout)
        self.assertIn("one.eve-smith.backup:",
                      self.imported("-", "--user", "eve.smith", "--node", "one", stdin="@daily backup\n").stdout)
        many = self.imported("-", "--user", "eve", stdin="@reboot a\n" * 105, status=fleet.PARTIAL)
        self.assertIn("101 jobs, 4 not carried", many.stderr)

    def test_programs_of_one_name_in_two_folders_are_two_jobs(self):
        for folder in ("/etc/cron.daily", "/etc/cron.weekly"):
            shutil.rmtree(self.root + folder, ignore_errors=True)
            self.put(f"{folder}/man-db", "#!/bin/sh\n", 0o755)
            text = self.imported(os.path.relpath(folder, "/"), "--node", "one").stdout
            self.assertIn(f"one.root.{folder[10:]}.man-db:\n", text)
            self.assertIn(f"shell: {folder}/man-db\n", text)

    def test_only_the_imported_line_is_disabled(self):
        self.start()
        for name in "ab":
            self.put(f"/etc/cron.d/{name}", f"SITE={name}\n0 3 1 1 * root renew\n")
        self.node.run("apply", "-", stdin=self.imported("/etc/cron.d/a").stdout)
        self.imported("/etc/cron.d/b", "--disable-old", status=fleet.PARTIAL)
        self.put("/etc/cron.d/a", "SITE=a\n0 9 1 1 * root renew\n0 3 1 1 * root renew\n")
        os.setxattr(self.root + "/etc/cron.d/a", "trusted.label", b"cron")
        self.imported("/etc/cron.d/a", "--disable-old", status=fleet.PARTIAL)
        self.assertEqual(self.read("/etc/cron.d/a"), "SITE=a\n0 9 1 1 * root renew\n#katydid: 0 3 1 1 * root renew\n")
        self.assertEqual(os.getxattr(self.root + "/etc/cron.d/a", "trusted.label"), b"cron")
        self.assertEqual(sorted(os.listdir(self.root + "/etc/cron.d")), ["a", "b"])

    def test_only_the_imported_crontab_file_is_modified(self):
        self.start()
        copy, line = ("/var/spool/tab", "--user", "daemon"), "@yearly id\n"
        self.put(copy[0], line)
        made = self.imported(*copy)
        self.assertIn("import crontab --user daemon --disable-old", made.stderr)
        self.node.run("apply", "-", stdin=made.stdout)
        self.assertIn("cron does not read", self.imported(*copy, "--disable-old", status=fleet.USAGE).stderr)
        # A FIFO blocks the reader while the file's owner replaces it with a symlink.
        os.remove(self.root + copy[0])
        os.mkfifo(self.root + copy[0])
        self.put("/etc/precious", "of root\n")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            done = pool.submit(self.imported, *copy, "--dialect", "supercronic", "--disable-old", status=fleet.FAILED)
            with open(self.root + copy[0], "w", encoding="utf-8") as pipe:
                os.remove(self.root + copy[0])
                os.symlink("/etc/precious", self.root + copy[0])
                pipe.write(line)
        self.assertEqual(self.read("/etc/precious"), "of root\n")
        self.assertIn("changed during the import", done.result().stderr)
        large = "#katydid: @yearly root id\n" + ("#" * 999 + "\n") * 1100
        self.put("/etc/crontab", large)
        self.assertIn("are unchanged", self.imported("/etc/crontab", "--enable-old").stderr)
        self.assertEqual(len(self.read("/etc/crontab")), len(large))

    def test_entries_that_cron_ignores_are_not_imported(self):
        good = "@daily root true\n"
        files = {"bad": good + "61 * * * * root x\n", "stranger": good + "@daily no-such-user x\n", "unended": good + good[:-1],
                 "a.b": good, "open": good, "fine": good}
        for name, text in files.items():
            self.put(f"/etc/cron.d/{name}", text, 0o666 if name == "open" else 0o644)
        done = self.imported("--system", status=fleet.PARTIAL)
        self.assertIn(" 1 job,", done.stderr)
        self.assertEqual(done.stderr.count("ignores the whole file"), 3)
        os.rename(self.root + "/usr/sbin/cron", self.root + "/usr/sbin/crond")
        done = self.imported("--system", status=fleet.PARTIAL)
        self.assertRegex(done.stderr, "(?s)parsed with the rules of cronie.* 5 jobs,")

    def test_crontab_of_a_removed_user_is_not_imported(self):
        self.add_users("gone", "linked")
        self.put("/etc/shadow", "gone:*:19000:0:99999:7::1:\n", 0o600)
        self.put(f"{SPOOL}/gone", "@daily true\n", 0o600)
        os.symlink("gone", f"{self.root}{SPOOL}/linked")
        self.assertRegex(self.imported(SPOOL, "--diff", status=fleet.PARTIAL).stdout, "(?s)gone has expired.*not follow symbolic links")

    def test_busybox_crontabs_have_no_user_field(self):
        self.put("/etc/crontabs/root", "0 3 * * * backup $(date +%F)\n", 0o600)
        for turn in (["/etc/crontabs/root"], ["--system"], ["--user", "root"]):
            done = self.imported(*turn)
            self.assertIn("parsed with the rules of busybox", done.stderr)
            self.assertIn('    shell: "backup $(date +%F)"\n    user: root\n', done.stdout)
            self.put("/usr/sbin/busybox", "")
            if os.path.exists(self.root + "/usr/sbin/cron"):
                os.remove(self.root + "/usr/sbin/cron")
                os.symlink("busybox", self.root + "/usr/sbin/crond")

    @needs.file(BERLIN)
    def test_host_time_zone_is_detected_from_any_kind_of_file(self):
        def answer(status=fleet.DONE):
            done = self.imported("-", "--user", "root", stdin="0 3 * * * true\n", status=status)
            return done.stdout + done.stderr
        local = self.root + "/etc/localtime"
        if os.path.lexists(local):
            os.remove(local)
        shutil.copy(BERLIN, local)
        self.fleet.environment["TZ"] = "Asia/Tokyo"
        self.assertRegex(answer(), "(?s)zone: Europe/Berlin.*not your TZ")
        del self.fleet.environment["TZ"]
        subprocess.run([*self.node.prefix, "mount", "-t", "tmpfs", "none", "/usr/share/zoneinfo"], check=True)
        self.assertIn("zone: local", answer())
        self.start()
        self.node.add("often", "--every", "30d", "--", "true")
        self.node.run("apply", "-", stdin=self.imported("-", "--user", "root", stdin="0 3 * * * true\n").stdout)
        self.assertRegex(self.node.run("--json", "next", "one.root.true").stdout, "T0[12]:00:00")
        os.remove(local)
        self.put("/etc/TZ", "CET-1CEST,M3.5.0,M10.5.0/3\n")
        self.node.run("apply", "-", stdin=self.imported("-", "--user", "root", stdin="0 3 1 1,7 * id\n").stdout)
        due = json.loads(self.node.run("--json", "next", "one.root.id", "--count", "2").stdout)
        self.assertEqual(sorted(text[5:16] for text in due), ["01-01T02:00", "07-01T01:00"])
        self.node.run("add", "soon", "--cron", "* * * * * *", "--user", "root", "--", "true")
        fleet.wait_until(lambda: self.node.ended("soon", "ok"), 60, "the runner knows the rule too")
        self.assertIn('zone: "TZ=CET-1CEST,M3.5.0,M10.5.0/3"', self.node.run("export").stdout.split("  soon:")[1])
        self.put("/etc/TZ", "CET-1CEST\n")
        self.assertIn("time zone with --zone", answer(fleet.FAILED))


if __name__ == "__main__":
    fleet_case.main()
