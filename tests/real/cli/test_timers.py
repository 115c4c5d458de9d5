# test_timers.py - imports systemd timers, anacrontabs and Kubernetes CronJobs. The jobs must keep their schedule and
# behavior, and unsupported settings must be listed. tools/checks/timers tests more against a running systemd.
import datetime
import os
import pwd
import random
import subprocess
import time

import fleet
import fleet_case
import needs
import timers

ME = pwd.getpwuid(os.geteuid()).pw_name
YEAR = datetime.date.today().year
SHOW = "/usr/bin/printf [%%s]"


class Imports(fleet_case.FleetCase):

    def setUp(self):
        self.node = self.fleet.node("one")
        self.node.init()
        self.fleet.environment["SYSTEMD_UNIT_PATH"] = f"{self.fleet.path('etc')}:{self.fleet.path('lib')}"

    def write(self, name, text):
        return timers.write(self.fleet.folder, name, text)

    def timer(self, name, service, times="OnCalendar=yearly", enabled_as=None):
        path = self.write(f"lib/{name}.timer", f"[Timer]\n{times}\n")
        self.write(f"lib/{name}.service", f"[Service]\nType=oneshot\nUser={ME}\n{service}\n")
        os.makedirs(self.fleet.path("etc/timers.target.wants"), exist_ok=True)
        os.symlink(path, self.fleet.path(f"etc/timers.target.wants/{enabled_as or name}.timer"))

    def output(self, job, status=fleet.DONE):
        self.node.run("run", job, "--wait", status=status)
        return self.node.run("logs", job).stdout.strip()

    def assert_contains(self, text, *parts):
        for part in parts:
            self.assertIn(part, text)


class Systemd(Imports):

    @needs.program("systemd-analyze")
    def test_calendar_events_are_due_when_systemd_says(self):
        rng = random.Random(1)
        events = [
            "Fri *-*-13 6:00", "Mon *-05~07/1", "*-*~1,3 7..23:30", "02:30", "*:0/15:10 Asia/Kolkata", "quarterly",
            "Sat..Mon", f"{YEAR + 1}-03,09-01 4:00", f"{YEAR + 1}..{YEAR + 2}-*-* 12:00", f"@{int(time.time()) + 86400}",
            "*:*/5", "2001-01-01"
        ]
        events += [timers.made_up_event(rng) for _ in range(fleet.count(15, 300))]
        self.node.start()
        counts, differences = timers.compare_events(self.node, events, "Europe/Berlin", [int(time.time()) + 3600], 400)
        self.assertEqual(differences, [])
        self.assertGreater(counts["due times"], 4000)
        self.assertGreaterEqual(counts["refused by both"], 2)

    def test_commands_get_the_same_environment_as_under_systemd(self):
        secrets = self.write("secrets", 'WORD="not for all"\n')
        self.timer("words", f'Environment="A=1 2" B=x\nExecStart={SHOW} "a b" c\\sd * \\\n# gone\n $A ${{A}} $$B \\; >')
        self.timer(
            "steps", f"WorkingDirectory=/usr\nUMask=027\nExecStartPre=-/bin/false\nExecStart=pwd ; sh -c umask\n"
            f"EnvironmentFile={secrets}\nExecStart={SHOW} ${{WORD}} *\nExecStart=false\nExecStartPost=echo never\n"
            f"ExecStopPost={SHOW} ${{WORD}} $SERVICE_RESULT")
        self.timer("dump-db@", "Environment=A=file B=file\nExecStart=/bin/false\n[Unit]\nConditionPathExists=/none",
                   enabled_as="dump-db@srv-x")
        self.write("lib/dump-db@.service.d/1.conf", "[Service]\nEnvironment=B=hidden\n")
        self.write("etc/dump-.service.d/1.conf", "[Service]\nEnvironment=A=prefix\n")
        self.write("lib/dump-db@srv-x.service.d/2.conf",
                   f"[Unit]\nConditionUser=\n[Service]\nExecStart=\nExecStart={SHOW} %i %f $A $B\n")
        self.timer("unmet", "ExecStart=/bin/true\n[Unit]\nConditionPathExists=|!/usr\nConditionPathExistsGlob=|/none/*")
        text = self.node.run("import", "systemd", "--direct", status=fleet.DONE if ME == "root" else fleet.PARTIAL).stdout
        self.assertNotIn("not for all", text)
        self.node.start()
        self.node.run("apply", "-", stdin=text)
        self.assertEqual(self.output("one.timer.words"), "[a b][c d][*][1][2][1 2][$B][;][>]")
        self.assertEqual(self.output("one.timer.steps", fleet.FAILED), "/usr\n0027\n[not for all][*][not for all][exit-code]")
        self.assertEqual(self.output("one.timer.dump-db-srv-x"), "[srv-x][/srv/x][prefix][file]")
        self.node.run("run", "one.timer.unmet", "--wait", status=None)
        self.assertEqual([run["outcome"] for run in self.node.runs("one.timer.unmet")], ["skipped"])

    def test_environment_files_are_read_by_the_rules_of_systemd(self):
        self.write("a b/1.env", "A=--keep 7  \r\n; A=no\n#A='\n B = $HOME `id` it's #1\nexport A=no\nexit 1\nF=first\n")
        self.write("a b/2.env", "C='x\n\\y' \"\\$\\n\\\"\"z\nD=one\\\n two\\ \nE=\nF=last")
        self.timer("env", f"EnvironmentFile=-/none\nEnvironmentFile={self.fleet.path('a b')}/*.env\n"
                   f"ExecStart={SHOW} $A ${{A}} ${{B}} ${{C}} ${{D}} ${{E}} ${{F}}")
        self.timer("missing", "EnvironmentFile=/none\nExecStart=true")
        self.node.start()
        self.node.run("apply", "-", stdin=self.node.run("import", "systemd", "--direct", status=None).stdout)
        self.assertEqual(self.output("one.timer.env"),
                         "[--keep][7][--keep 7][$HOME `id` it's #1][x\n\\y$\\n\"z][one two ][][last]")
        self.output("one.timer.missing", fleet.FAILED)

    def test_times_and_limits_become_keys(self):
        self.timer(
            "a", "ExecStart=/a\nNice=7\nIOSchedulingClass=idle\nMemoryMax=64M\nTimeoutStartSec=1h 30min\nKillMode=process\n"
            "SuccessExitStatus=2 TEMPFAIL\n[Unit]\nConditionACPower=true",
            "OnBootSec=15min\nOnUnitInactiveSec=1.5h\nOnCalendar=6,18:00\nRandomizedDelaySec=600\nPersistent=yes")
        answer = self.node.run("import", "systemd", "a")
        self.assert_contains(answer.stdout, 'cron: "0 6,18 * * *"', "boot: {delay: 15m}", "every: {period: 1h30m, from: end}",
                         "jitter: 10m", "catch_up: {run: last, within: 3650d}", "nice: 7", "ionice: idle",
                         "memory_limit: 67108864", "time_limit: 1h30m", "background: keep", "0,2,75", "when: {mains: yes}",
                         "node: one", "directory: /\n")
        self.assertIn("systemctl disable --now a.timer\n", answer.stderr)

    def test_kill_settings_are_carried_over(self):
        for name, settings, keys in (("b", "", ["kill_mode: control-group"]),
                                     ("c", "KillMode=mixed\nKillSignal=SIGINT", ["kill_mode: mixed", "kill_signal: INT"]),
                                     ("d", "KillMode=mixed\nKillSignal=3\nExecStartPre=/b", ["kill_signal: QUIT"])):
            self.timer(name, f"ExecStart=/a\n{settings}")
            lines = self.node.run("import", "systemd", name).stdout.splitlines()
            self.assertEqual([line.strip() for line in lines if " kill_" in line], keys)
        self.timer("a", "ExecStart=/a\nKillMode=none\nKillSignal=SIGPWR")
        answer = self.node.run("import", "systemd", "a", "--direct", status=None)
        self.assertIn("KillMode= KillSignal=", answer.stdout + answer.stderr)

    def test_randomized_offset_becomes_jitter(self):
        for name, settings, jitter in (("a", "6h", "6h"), ("b", "6h\nRandomizedDelaySec=600", "6h10m"), ("c", "5d", "1d")):
            self.timer(name, "ExecStart=/a", f"OnCalendar=weekly\nRandomizedOffsetSec={settings}")
            answer = self.node.run("import", "systemd", name, status=None)
            self.assertIn(f"jitter: {jitter}\n", answer.stdout)
            self.assertEqual("RandomizedOffsetSec" in answer.stdout + answer.stderr, name == "c")

    @needs.hooks
    def test_only_persistent_timers_catch_up_after_downtime(self):
        hour = (time.gmtime().tm_hour + 12) % 24
        self.timer("kept", "ExecStart=true", f"OnCalendar={hour}:00 UTC\nPersistent=true")
        self.timer("gone", "ExecStart=true", f"OnCalendar={hour}:00 UTC")
        self.node.start()
        self.node.run("apply", "-", stdin=self.node.run("import", "systemd").stdout)
        self.node.stop()
        self.fleet.environment["KATYDID_CLOCK_OFFSET_MS"] = str(5 * 24 * 3600 * 1000)
        self.node.start()
        fleet.wait_until(lambda: self.node.ended("one.timer.kept", "ok"), 60, "the last due time is caught up")
        fleet.wait_until(lambda: self.node.runs("one.timer.gone"), 60, "the other job has an outcome")
        self.assertEqual(len(self.node.ended("one.timer.kept", "ok")), 1)
        self.assertEqual({run["outcome"] for run in self.node.runs("one.timer.gone")}, {"missed"})

    def test_sandbox_settings_stay_with_systemd_or_are_listed(self):
        self.timer("boxed", "ExecStart=/a\nProtectSystem=strict\nPrivateTmp=no")
        self.timer("dynamic", "ExecStart=/a\nDynamicUser=yes")
        kept = self.node.run("import", "systemd").stdout
        self.assert_contains(kept, "unit=boxed.service", "unit=dynamic.service", "systemctl start")
        listed = self.node.run("import", "systemd", "--direct", "--diff", status=fleet.PARTIAL).stdout
        self.assert_contains(listed, "-> job one.timer.boxed\n       not carried over: ProtectSystem=\n",
                         "-> not carried over: jobs do not support DynamicUser=")

    def test_inactive_timers_are_not_activated(self):
        self.timer("once", "ExecStart=/a\nRemainAfterExit=yes")
        self.timer("wrong", "ExecStart=/a", "OnCalendar=*:*/5")
        self.timer("open", 'ExecStart=/a "b')
        self.timer("bytes", "ExecStart=/a \\xff")
        self.timer("masked", "ExecStart=/a")
        self.timer("off", "ExecStart=/a")
        os.symlink("/dev/null", self.fleet.path("etc/masked.timer"))
        os.remove(self.fleet.path("etc/timers.target.wants/off.timer"))
        answer = self.node.run("import", "systemd", "--direct", status=fleet.PARTIAL)
        self.assert_contains(answer.stdout, "jobs: {}", "RemainAfterExit=", "not a valid systemd calendar",
                         "a quote is not closed", "not UTF-8")
        self.assertIn("0 jobs, 4 not carried over", answer.stderr)
        self.assertNotIn("systemctl", answer.stderr)
        self.assertIn("is not enabled", self.node.run("import", "systemd", self.fleet.path("lib/off.timer")).stdout)
        self.assertIn("there is no none.timer", self.node.run("import", "systemd", "none", status=fleet.FAILED).stderr)

    def test_installed_timer_wins_over_a_file(self):
        self.timer("daily", "ExecStart=/installed")
        self.write("daily.timer", "[Timer]\nOnCalendar=daily\n")
        self.write("daily.service", "[Service]\nExecStart=/planted\n")
        self.assertIn(b"/installed", subprocess.check_output(
            self.node.command("import", "systemd", "--direct", "daily.timer"), cwd=self.fleet.folder, env=self.fleet.environment))
        self.write("dialy.timer", "[Timer]\nOnCalendar=daily\nUnit=daily.service\n")
        self.assertIn(b"write ./dialy.timer", subprocess.run(
            self.node.command("import", "systemd", "dialy.timer"), cwd=self.fleet.folder, env=self.fleet.environment,
            capture_output=True, check=False).stderr)

    @needs.root
    def test_the_timers_of_a_user_have_the_rights_of_that_user(self):
        os.chmod(self.fleet.folder, 0o755)
        for name, lines in {"fine": "User=", "rises": "User=root", "number": "User=0", "peeks": "User=", "waits": "User=",
                            "two\nlines": "User=", "swells": "User=\nEnvironment=A=" + "a" * 9999 + "\nExecStart=a " + "${A}" * 4000}.items():
            self.timer(name, f"{lines}\nExecStart=+env")
        os.chmod(self.write("secret.conf", "[Service]\nEnvironment=WORD=of-root\n"), 0o600)
        for name in ("peeks", "waits"):
            os.mkdir(self.fleet.path(f"lib/{name}.service.d"))
        os.symlink(self.fleet.path("secret.conf"), self.fleet.path("lib/peeks.service.d/a.conf"))
        os.mkfifo(self.fleet.path("lib/waits.service.d/a.conf"))
        answer = self.node.run("import", "systemd", "--user", "daemon", status=fleet.PARTIAL)
        self.assertNotRegex(answer.stdout, "of-root|user: root")
        self.assert_contains(answer.stdout, "one.daemon.timer.fine:", "cannot switch users", "Permission denied", "not a regular file",
                         "not a valid unit name", "too many arguments")
        self.assert_contains(answer.stderr, "1 job, 6 not carried", "logged in as daemon")
        path = self.write("systemd/user/own.timer", "[Timer]\nOnCalendar=daily\n")
        self.assertIn("would run as root", self.node.run("import", "systemd", path, status=fleet.FAILED).stderr)


ANACRONTAB = """\
# a comment
WORD = a "b"
MAILTO=ops@example.org
1\t5\tday\techo "[$WORD]" $PWD 100% \\
   done
START_HOURS_RANGE=3-22
RANDOM_DELAY=45
7 25 week true
@monthly 45 month true
10 0 ten true
1 broken
"""

CRONJOBS = """\
kind: Service
spec: &anchor {}
---
kind: List
items:
- kind: CronJob
  metadata: {name: report, namespace: shop}
  spec:
    schedule: "0 3 */2 * 1"
    timeZone: Asia/Tokyo
    concurrencyPolicy: Forbid
    startingDeadlineSeconds: 300
    jobTemplate:
      spec:
        backoffLimit: 2
        template:
          spec:
            volumes: [{name: data}]
            containers:
            - image: busybox
              command: [printf, "[%s]"]
              args: ["$(B)", "$$(B)", "$(NONE)"]
              env: [{name: A, value: a}, {name: B, value: "$(A) b"}]
              resources: {limits: {cpu: 500m}}
---
{"kind": "CronJob", "spec": {"schedule": "@daily",
 "jobTemplate": {"spec": {"template": {"spec": {"containers": [{"name": "x"}]}}}}}}
---
kind: CronJob
spec: {suspend: true}
"""


class Others(Imports):

    def test_an_anacrontab_becomes_jobs_that_catch_up(self):
        answer = self.node.run("import", "anacron", self.write("anacrontab", ANACRONTAB), "--user", ME, status=fleet.PARTIAL)
        self.assert_contains(answer.stdout, 'cron: "35 7 * * *"', 'cron: "26 3 * * SUN"', 'cron: "46 3 1 * *"', "period: 10d",
                         "jitter: 45m", "within: 3650d", "group: one.anacron",
                         "anacrontab:11: 1 broken\n  # not carried over")
        self.assert_contains(answer.stderr, "4 jobs, 2 not carried over", "comment out these lines")
        self.node.start()
        # The host may be on battery power
        self.node.run("apply", "-", stdin=answer.stdout.replace("when: {mains: yes}", ""))
        self.assertEqual(self.output("one.anacron.day" if ME == "root" else f"one.{ME}.anacron.day"), '[ a "b"] / 100% done')

    def test_cronjob_command_is_imported(self):
        answer = self.node.run("import", "kubernetes", "-", "--user", ME, stdin=CRONJOBS, status=fleet.PARTIAL)
        self.assert_contains(answer.stdout, 'cron: "0 3 1,3,5,7,9,11,13,15,17,19,21,23,25,27,29,31 * 1"', "zone: Asia/Tokyo", "busy: skip", "within: 5m",
                         "cpu_limit: 0.5", "retry: {times: 2, delay: 10s, growth: 2}", "the image busybox",
                         "line 18: volumes", "neither `command` nor `image`", "it is suspended")
        self.assert_contains(answer.stderr, "1 job, 4 not carried over", "kubectl -n shop patch cronjob report")
        self.node.start()
        self.node.run("apply", "-", stdin=answer.stdout)
        self.assertEqual(self.output("one.shop.cronjob.report"), "[a b][$(B)][$(NONE)]")
        bare = CRONJOBS.replace('command: [printf, "[%s]"]', "")
        self.assert_contains(self.node.run("import", "kubernetes", "-", "--user", ME, stdin=bare, status=fleet.PARTIAL).stdout,
                             "--env A=a", "--cpus 0.5 -- docker.io/busybox", "rm -f katydid-$KATYDID_RUN")
        doubling = CRONJOBS.replace("{name: B,", '{name: A, value: "$(A)$(A)"}, ' * 60 + "{name: B,")
        self.assertIn("not a valid job",
                      self.node.run("import", "kubernetes", "-", "--user", ME, stdin=doubling, status=fleet.PARTIAL).stdout)

    def test_a_secret_of_the_cluster_becomes_a_secret(self):
        source = "valueFrom: {secretKeyRef: {name: db, key: url}}"
        command = ("import", "kubernetes", "-", "--user", ME)
        answer = self.node.run(*command, stdin=CRONJOBS.replace("{name: B,", f"{{name: DB, {source}}}, {{name: B,"), status=fleet.PARTIAL)
        self.assert_contains(answer.stdout + answer.stderr, "DB: shop.db.url", "katydid secret set shop.db.url")
        answer = self.node.run(*command, stdin=CRONJOBS.replace("value: a", source), status=fleet.PARTIAL)
        self.assert_contains(answer.stdout, "jobs: {}", "$(A) stands for a secret")

    def test_a_line_that_percent_cuts_in_two_is_flagged(self):
        for command, status in (("tar cf $(date +%F)", fleet.PARTIAL), ('echo "$(date "+%F")"', fleet.PARTIAL),
                                ("echo `date +%F`", fleet.PARTIAL), ("mail -s \"it's (\" root%text", fleet.DONE)):
            self.node.run("import", "crontab", "-", "--user", ME, "--dialect", "debian", stdin=f"@daily {command}\n", status=status)

    def test_importing_again_keeps_names(self):
        def names(*lines):
            table = "".join(f"0 {line[0]} 1 1 * echo {line[1]}\n" for line in lines)
            jobs = self.node.run("import", "crontab", "-", "--user", ME, stdin=table).stdout
            self.node.run("apply", "-", stdin=jobs)
            return [line for line in jobs.splitlines() if line.startswith("  one.")]
        self.node.start()
        a, b, c = names("1a", "2b", "3c")
        self.assertEqual(names("2b", "3c"), [b, c])
        self.assertEqual(names("1d", "1a", "2e", "4c")[1:], [a, b, c])  # a new line, a new command and a new time

    def test_a_job_that_would_lack_a_variable_is_refused(self):
        self.timer("state", "StateDirectory=a\nExecStart=sh -c 'rm -r $$STATE_DIRECTORY/tmp'")
        self.timer("reserved", "Environment=KATYDID_A=1\nExecStart=true")
        sources = [
            (["kubernetes", "-", "--user", ME], CRONJOBS.replace("value: a", "valueFrom: {secretKeyRef: {name: s}}"),
             "line 23: the variable A"),
            (["kubernetes", "-", "--user", ME], CRONJOBS.replace("env:", "envFrom:"), "`envFrom`"),
            (["systemd", "--direct", "state"], "", "the variable STATE_DIRECTORY"),
            (["systemd", "--direct", "reserved"], "", "Environment=KATYDID_A=1"),
            (["crontab", "-", "--user", ME], "KATYDID_A=1\n@daily true\n", "without the variable KATYDID_A"),
            (["anacron", self.write("anacrontab", "KATYDID_A=1\n1 5 day true\n"), "--user", ME], "",
             "without the variable KATYDID_A"),
        ]
        for arguments, text, reason in sources:
            self.assert_contains(self.node.run("import", *arguments, stdin=text, status=fleet.PARTIAL).stdout, "jobs: {}", reason)

    def test_a_copy_of_a_crontab_without_a_final_newline_gets_a_warning(self):
        for ending, is_ignored in ("", True), ("\nA=b", True), ("\n", False), ("\n# end", False), ("\n ", False):
            path = self.write("copy", f"0 3 * * * {ME} true{ending}")
            answer = self.node.run("import", "crontab", path, "--user-field", "--dialect", "debian")
            self.assertEqual("ignores the whole file" in answer.stderr, is_ignored, ending)


if __name__ == "__main__":
    fleet_case.main()
