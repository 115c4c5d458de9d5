# test_crontab_machine.py - the crontabs of a machine become its jobs: its name, its zone, its cron, its old lines.
import os
import shutil
import subprocess
import unittest

import fleet
import processes
import story

# /etc and /usr/sbin can be changed, and there are no units and no spools, for those alone who enter.
PRIVATE = """set -e; mount -t tmpfs none "$1"; mount -t tmpfs none /var/spool; [ ! -d /lib/systemd/system ] || mount -t tmpfs none /lib/systemd/system
for top in /etc /usr/sbin; do
    mkdir -p "$1$top/up" "$1$top/work"
    mount -t overlay none -o "lowerdir=$top,upperdir=$1$top/up,workdir=$1$top/work" $top
done
rm -rf /etc/crontab /etc/cron.d /etc/crontabs /etc/environment /etc/default/locale /etc/timezone /usr/sbin/crond
touch /usr/sbin/cron; echo ready; exec sleep 600"""
SPOOL = "/var/spool/cron/crontabs"
BERLIN = "/usr/share/zoneinfo/Europe/Berlin"


class Machine(story.Story):
    def setUp(self):
        os.mkdir(self.fleet.path("private"))
        holder = subprocess.Popen(["unshare", "--mount", "sh", "-c", PRIVATE, "sh", self.fleet.path("private")],
                                  stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, preexec_fn=processes.die_with_the_test)
        self.addCleanup(holder.communicate)
        self.addCleanup(holder.kill)
        if not holder.stdout.readline():
            self.skipTest("needs root and a mount namespace")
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

    def start(self):
        self.node.init()
        self.node.start()

    def test_a_command_finds_what_it_found_under_cron(self):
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
        self.assertRegex(done.stderr, "(?s)-:2: its home /no/such is missing.*sudo works")
        if os.path.isdir("/lib/systemd/system"):
            self.put("/usr/lib/systemd/system/cron.service", "ExecStart=/usr/sbin/cron -f -P $EXTRA_OPTS\n")
            self.assertIn("PATH: /of/the/session", self.imported("-", "--user", "root", stdin="@daily true\n").stdout)

    def test_the_same_line_of_other_machines_and_users_is_another_job(self):
        self.start()
        for node, user in (("one", "root"), ("one", "daemon"), ("two", "root")):
            made = self.imported("-", "--user", user, "--node", node, stdin="@yearly /opt/backup\n")
            said = self.node.run("apply", "-", stdin=made.stdout)
            self.assertIn("1 added, 0 changed", said.stdout)
            self.assertEqual("is no member" in said.stderr, node == "two")

    def test_old_lines_go_off_once_their_jobs_can_run_and_come_back(self):
        self.start()
        text, own = "# nightly\nA=b\n0 3 1 1 *\troot  true a\n0 4 1 1 * root true a\n@yearly root sync\n", "@yearly id\n"
        self.put("/etc/cron.d/x", text)
        self.put(f"{SPOOL}/daemon", own, 0o600)
        os.chown(f"{self.root}{SPOOL}/daemon", 1, 1)
        made = self.imported("--system")
        self.assertRegex(made.stderr, "(?s)users have crontabs too, like daemon.*--disable-old")
        self.assertIn("apply the import first", self.imported("--system", "--disable-old", status=fleet.PARTIAL).stderr)
        self.assertEqual(self.read("/etc/cron.d/x"), text)
        self.node.run("apply", "-", stdin=made.stdout.replace("one.x-sync", "renamed"))
        self.node.run("pause", "one.x-true")
        self.assertIn("x:3 stays with cron", self.imported("--system", "--disable-old", status=fleet.PARTIAL).stderr)
        self.assertEqual(self.read("/etc/cron.d/x"), text.replace("0 4", "#katydid: 0 4").replace("@", "#katydid: @"))
        self.assertEqual(self.imported("--system").stdout, made.stdout)
        self.node.run("apply", "-", stdin=self.imported("--user", "daemon").stdout)
        self.imported("--user", "daemon", "--disable-old")
        status = os.stat(f"{self.root}{SPOOL}/daemon")
        self.assertEqual((self.read(f"{SPOOL}/daemon"), status.st_uid, status.st_mode), ("#katydid: " + own, 1, 0o100600))
        self.node.stop()
        self.assertIn("katydid rm one.daemon.id", self.imported(SPOOL, "--enable-old").stdout)
        self.imported("--system", "--enable-old")
        self.assertEqual((self.read("/etc/cron.d/x"), self.read(f"{SPOOL}/daemon")), (text, own))

    def test_what_cron_never_ran_stays_behind(self):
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
        self.assertRegex(done.stderr, "(?s)read as cronie does.* 5 jobs,")

    def test_the_crontabs_of_busybox_name_no_users(self):
        self.put("/etc/crontabs/root", "0 3 * * * backup $(date +%F)\n", 0o600)
        for turn in (["/etc/crontabs/root"], ["--system"], ["--user", "root"]):
            done = self.imported(*turn)
            self.assertIn("read as busybox", done.stderr)
            self.assertIn('    shell: "backup $(date +%F)"\n    user: root\n', done.stdout)
            self.put("/usr/sbin/busybox", "")
            if os.path.exists(self.root + "/usr/sbin/cron"):
                os.remove(self.root + "/usr/sbin/cron")
                os.symlink("busybox", self.root + "/usr/sbin/crond")

    @unittest.skipUnless(os.path.exists(BERLIN), "needs tzdata")
    def test_the_zone_is_that_of_the_machine_whatever_its_file_is(self):
        def answer(status=fleet.DONE):
            done = self.imported("-", "--user", "root", stdin="0 3 * * * true\n", status=status)
            return done.stdout + done.stderr
        local = self.root + "/etc/localtime"
        if os.path.lexists(local):
            os.remove(local)
        shutil.copy(BERLIN, local)
        self.fleet.environment["TZ"] = "Asia/Tokyo"
        self.assertRegex(answer(), "(?s)zone: Europe/Berlin.*not by your TZ")
        del self.fleet.environment["TZ"]
        subprocess.run([*self.node.prefix, "mount", "-t", "tmpfs", "none", "/usr/share/zoneinfo"], check=True)
        self.assertIn("zone: local", answer())
        self.start()
        self.node.add("often", "--every", "30d", "--", "true")
        self.node.run("apply", "-", stdin=self.imported("-", "--user", "root", stdin="0 3 * * * true\n").stdout)
        self.assertRegex(self.node.run("--json", "next", "one.root.true").stdout, "T0[12]:00:00")
        os.remove(local)
        self.put("/etc/TZ", "CET-1CEST,M3.5.0,M10.5.0/3\n")
        self.assertIn("say with --zone", answer(fleet.FAILED))


if __name__ == "__main__":
    story.main()
