# test_usability.py - command-line usability: `set`, `daily`, typo suggestions, 80-column output and the sample job files.
import fcntl
import os
import pty
import re
import struct
import subprocess
import termios
import textwrap

import fleet
import fleet_case

SAMPLE = os.path.join(fleet.ROOT, "tools", "examples", "home.yaml")


def on_terminal(node, *arguments):
    """Runs a command on an 80-column pseudo-terminal and returns its output lines."""
    ours, theirs = pty.openpty()
    fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("4H", 24, 80, 0, 0))
    with subprocess.Popen(node.command(*arguments), stdout=theirs, stderr=subprocess.DEVNULL, env=node.fleet.environment):
        os.close(theirs)
        shown = b""
        try:
            while part := os.read(ours, 65536):
                shown += part
        except OSError:  # a pty raises EIO when the other end is closed
            pass
    os.close(ours)
    return re.sub(r"\x1b\[\d+m", "", shown.decode()).splitlines()


class Usability(fleet_case.FleetCase):
    def script(self, name, text, mode=0o755):
        with open(self.fleet.path(name), "w", encoding="utf-8", newline="") as file:
            file.write(text)
        os.chmod(self.fleet.path(name), mode)
        return self.fleet.path(name)

    def test_set_changes_what_is_named_and_nothing_else(self):
        one = self.fleet.first_node()
        self.fleet.environment["TZ"] = "Asia/Tokyo"

        def after(*options):
            one.run("set", "job", *options)
            return [line.strip() for line in one.run("export").stdout.splitlines()[3:] if "user:" not in line]

        one.add("job", "--every", "5 minutes", "--env", "A=1", "--group", "disk", "--retry", "2", "--", "true")
        triggers = one.ask("show", "job")["triggers"]
        self.assertEqual(after("--env", "B=2", "--group-limit", "3", "--retry-delay", "1min", "--time-limit", "3h"),
                         ["every: 5m", "zone: UTC", 'run: ["true"]', "env:", 'A: "1"', 'B: "2"', "time_limit: 3h",
                          "group: {name: disk, limit: 3}", "retry: {times: 2, delay: 1m}"])
        self.assertEqual(one.ask("show", "job")["triggers"], triggers)  # including their anchor time
        self.assertEqual(after("--daily", "2:30", "--weekly", "Monday-fri 18:00:30", "--shell", "date", "--unset", "env.A",
                               "--unset", "time-limit", "--unset", "group", "--unset", "retry-delay"),
                         ['cron: ["30 2 * * *", "30 0 18 * * mon-fri"]', "zone: Asia/Tokyo", "shell: date", "env:", 'B: "2"',
                          "retry: {times: 2}"])
        self.fleet.environment["TZ"] = "UTC"
        self.assertEqual(after("--at", "2090-01-01T09:00")[:2], ['at: ["2090-01-01T00:00:00.000Z"]', "zone: Asia/Tokyo"])
        self.assertEqual(one.ask("set", "job", "--retry", "2"), {"name": "job", "version": 4, "changed": False})
        for options, status, output in ((("--at", "2020-01-01"), fleet.FAILED, "never be due"),
                                      (("--unset", "tiem-limit"), fleet.USAGE, "did you mean time-limit?"),
                                      (("--weekly", "02:30"), fleet.USAGE, "--weekly: `02:30`: expected days and a time"),
                                      (("--daily", "25:00"), fleet.USAGE, "--daily: `25:00`: expected a time of day"),
                                      ((), fleet.USAGE, "specify what to change")):
            self.assertIn(output, one.run("set", "job", *options, status=status).stderr)
        self.assertEqual(one.ask("show", "job")["version"], 4)

    def test_unset_reaches_every_trigger_that_the_option_refines(self):
        one = self.fleet.first_node()
        one.add("job", "--event", "go", "--stream", "sleep 1000", "--node", "one", "--throttle", "1m", "--", "true")
        self.assertEqual(one.run("export").stdout.count("throttle"), 2)
        one.run("set", "job", "--unset", "throttle")
        self.assertNotIn("throttle", one.run("export").stdout)

    def test_aliases_define_the_same_job_as_their_options(self):
        one = self.fleet.first_node()
        one.add("first", "--daily", "02:30", "--", "true")
        one.add("second", "--depends-on", "first", "--timeout", "1h", "--timezone", "Asia/Tokyo", "--retries", "2",
                "--concurrency", "3", "--", "true")
        self.assertFalse(one.ask("set", "second", "--after", "first", "--time-limit", "1h", "--zone", "Asia/Tokyo",
                                 "--retry", "2", "--max-parallel", "3")["changed"])
        self.assertIn("time_limit: 1h", one.run("export").stdout)
        one.run("set", "second", "--unset", "timeout")
        self.assertNotIn("time_limit", one.run("export").stdout)

    def test_job_file_takes_the_names_of_options(self):
        one = self.fleet.first_node()
        given = {"daily": "02:30", "timeout": "5m", "retries": "2", "timezone": "Europe/Berlin", "depends-on": "other",
                 "concurrency": "3", "dst-gap": "skip", "dst-overlap": "twice", "shell": "date"}
        one.add("job", *(f"--{name}={value}" for name, value in given.items()))
        keys = ", ".join(f"{name.replace('-', '_')}: '{value}'" for name, value in given.items() if name != "retries")
        one.run("apply", "-", *fleet.USER, stdin=f"katydid: 1\ndefaults: {{time_limit: 1m, retries: 2}}\njobs:\n  job: {{{keys}}}")
        self.assertEqual(one.ask("show", "job")["version"], 1)
        self.assertFalse(one.ask("set", "job", "--gap", "skip", "--overlap", "twice")["changed"])

    def test_internal_names_are_not_shown(self):
        one = self.fleet.first_node()
        one.add("job", "--every", "1h", "--", "true")
        one.run("exec", *fleet.USER, "--", "true")
        for command in (("set", "job", "--every", "2h"), ("show", "job"), ("runs",), ("timeline",)):
            self.assertNotRegex(one.run(*command).stdout, r"anchor|incarnation|\.tmp")
        self.assertNotIn("every", one.run("set", "job", "--jitter", "1m").stdout)

    def test_hints_name_one_off_jobs_briefly(self):
        one = self.fleet.first_node()
        name = one.ask("exec", *fleet.USER, "--shell", "echo said; false", status=fleet.FAILED)["name"]
        short = name.rpartition(".")[0]
        self.assertEqual(one.run("logs", f"main/{short}").stdout, "said\n")
        for command in ("run", "why", "show", "owner", "cancel"):
            self.assertRegex(one.run(command, short).stdout, rf"{short}\b(?!\.)")
        self.assertEqual(one.ask("show", short)["name"], name)
        one.add(short, "--", "true")
        self.assertEqual(one.ask("show", short)["name"], short)

    def test_partition_note_comes_once(self):
        one = self.fleet.first_node()
        self.fleet.join("two", one)
        said = [one.run("add", name, *fleet.USER, "--", "true").stdout for name in ("first", "second")]
        self.assertEqual(["partition" in text for text in said], [True, False])

    def test_typo_gets_a_suggestion(self):
        one = self.fleet.node("nas")
        os.mkdir(one.directory, 0o755)
        self.assertIn("katydid init or katydid join", one.run("agent", status=None).stderr)
        one.init("--label", "role=storage")
        one.start()
        one.add("backup", "--daily", "02:30", "--", "true")
        add = ("add", "--every", "1h", *fleet.USER)
        for typed, meant in ((("why", "bakcup"), "there is no job bakcup; did you mean backup?"),
                             (("cancel", "bakcup"), "did you mean backup?"),
                             (("label", "nass", "a=b"), "did you mean nas?"),
                             (("queue", "--node", "nass"), "did you mean nas?"),
                             (("key", "revoke", fleet.LOGIN[:-1] + "_"), f"did you mean {fleet.LOGIN}?"),
                             (("help", "ps"), "did you mean `runs`?"),
                             (("next", "@daily", "--zone", "berlin"), "did you mean Europe/Berlin?"),
                             ((*add, "x", "--timout", "1h"), "did you mean `--timeout`?"),
                             (("help", "dependences"), "did you mean `dependencies`?"),
                             (("help", "exitcodes"), "did you mean `exit-codes`?"),
                             ((*add, "x", "rsync", "-a"), "if it belongs to `rsync`, put -- before that"),
                             ((*add, "x", "--cron", "daily", "--", "true"), "did you mean @daily?"),
                             ((*add, "a", "--after", "bakcup", "--", "true"), "did you mean backup?"),
                             ((*add, "b", "--node", "nsa", "--", "true"), "nsa is not in the fleet; did you mean nas?"),
                             ((*add, "c", "--where", "role=storrage", "--", "true"), "did you mean role=storage?"),
                             (("label", "nas", "role=storrage"), "c may run there now"),
                             (("label", "nas", "role-"), "c may no longer run there"),
                             (("stop",), "`pause` pauses a job")):
            self.assertIn(meant, one.run(*typed, status=None).stderr)
        self.assertIn("unknown key `schedule`; did you mean `cron`?",
                      one.run("check", "-", stdin="katydid: 1\njobs: {a: {schedule: x}}", status=fleet.FAILED).stderr)

    def test_unstartable_command_is_reported_before_it_is_due(self):
        one = self.fleet.first_node()
        user = fleet.LOGIN
        crlf, bare = self.script("crlf", "#!/bin/sh\r\n"), self.script("bare", "date\n")
        cases = {"crlf": (f"run: [{crlf}]", "Windows line endings"),
                 "crlf-by-shell": (f"shell: {crlf} >/dev/null", "Windows line endings"),
                 "bare": (f"run: [{bare}]", "has no shebang line"),
                 "python": (f"run: [{self.script('py', '#!/usr/bin/env python9')}]", "python9, which is not installed on one"),
                 "mode": (f"run: [{self.script('mode', '#!/bin/sh', 0o644)}]", "chmod +x"),
                 "line": ("run: [rsync -a /a /b]", 'use --shell "rsync -a /a /b"'),
                 "missing": ("run: [no-such-program]", "there is no command no-such-program on one"),
                 "stranger": ("run: [date], user: nobody2", "there is no user nobody2 on one"),
                 "bare-by-shell": (f"shell: {bare}", None),
                 "elsewhere": ("run: [no-such-program], user: nobody2, node: far", None),
                 "well": ("run: [date]", None)}
        jobs = "".join(f"  {name}: {{every: 1w, {keys}}}\n" for name, (keys, _) in cases.items())
        output = one.run("apply", "-", "--user", user, stdin=f"katydid: 1\njobs:\n{jobs}").stderr
        notes = dict(line.split(": ", 2)[1:] for line in output.splitlines() if "far is not in the fleet" not in line)
        self.assertEqual(set(notes), {name for name, (_, note) in cases.items() if note})
        for name, note in notes.items():
            self.assertIn(cases[name][1], note)
        self.assertIn("script has no shebang line", one.run("run", "bare", "--wait", status=fleet.FAILED).stdout)
        self.assertRegex(one.run("run", "crlf-by-shell", "--wait", status=fleet.FAILED).stdout, "exit 127: .* Windows line endings")
        added = one.run("add", "once", "--at", "02:30", "--user", user, "--", crlf)
        self.assertRegex(added.stdout, r"\nonce .*\nlate .* within 1 hour .*\nnote  to run it every day: katydid set once --daily 02:30\n$")
        self.assertIn("Windows line endings", added.stderr)
        renamed = one.run("apply", "-", "--user", user, stdin="katydid: 1\njobs: {fine: {every: 1w, run: [date]}}")
        self.assertIn("well duplicates fine and is not in the files", renamed.stderr)

    def test_script_that_the_shell_cannot_run_is_named(self):
        one = self.fleet.first_node()
        with open(self.script("odd", ""), "wb") as file:
            file.write(b"#!/no/\xff\n")
        for name, line, reason in (
                ("odd", self.fleet.path("odd"), r"^exit 127: .*odd needs the interpreter /no/\?, .* installed on one$"),
                ("bare", self.script("bare", "print('python')\n"), "^exit 2: .*bare on one has no shebang line"),
                ("own", self.script("own", "exit 3\n"), "^exit 3$"),
                ("mended", self.fleet.path("odd") + " || true", None)):
            one.add(name, "--every", "1w", "--shell", line)
            run = one.ask("run", name, "--wait", status=fleet.FAILED if reason else fleet.DONE)
            self.assertRegex(run["reason"] or "", reason or "^$")

    def test_times_use_the_local_time_zone(self):
        one = self.fleet.first_node()
        self.fleet.environment["TZ"] = "Asia/Tokyo"
        self.assertIn(" JST ", one.run("add", "tick", "--every", "1w", *fleet.USER, "--", "true").stdout)
        one.add("then", "--after", "soon", "--", "true")
        one.add("soon", "--at", "in 1s", "--catch-up", "last", "--", "true")
        fleet.wait_until(lambda: one.ended("then"), 60, "the downstream job ran")
        for command in ("runs", "why"):
            shown = one.run(command, "then").stdout
            self.assertIn("(Tokyo)", shown)
            self.assertRegex(shown, r"after soon ok, due \w\w\w \d\d:\d\d")
            self.assertNotRegex(shown, r"\dT\d")

    def test_a_failure_is_not_tried_again_by_a_later_retry(self):
        one = self.fleet.first_node()
        one.add("job", "--every", "1w", "--shell", f"echo $KATYDID_ATTEMPT >> {self.fleet.path('attempts')}; false")
        one.run("run", "job", "--wait", status=fleet.FAILED)
        one.run("set", "job", "--retry", "1")
        one.run("set", "job", "--note", "and not by the next change")
        one.run("run", "job", "--wait", status=fleet.FAILED)
        with open(self.fleet.path("attempts"), encoding="utf-8") as attempts:
            self.assertEqual(attempts.read().split(), ["1", "1", "2"])

    def test_other_nodes_can_be_selected_and_inspected(self):
        one = self.fleet.first_node()
        two = self.fleet.join("two", one)
        fleet.wait_until(lambda: one.status()["members"]["alive"] == 2, 30, "the nodes are connected")
        crlf, mark = self.script("crlf", "#!/bin/sh\r\n"), self.fleet.path("mark")
        one.add("job", "--every", "1w", "--not-node", "one", "--", self.script("marks", f"#!/bin/sh\ntouch {mark}\n"))
        self.assertEqual(one.ask("owner", "job")["owner"], "two")
        self.assertIn("excludes this node", one.run("run", "job", "--on", "one", status=fleet.FAILED).stderr)
        self.assertIn("` excludes", one.run("set", "job", "--prefer", "one", status=fleet.USAGE).stderr)
        self.assertIn("did you mean two?", one.run("set", "job", "--unset", "not-node", "--prefer", "tow").stderr)
        one.run("set", "job", "--prefer", "two", "--not-node", "far", "--not-node", "off")
        self.assertIn("two first, not far, not off", one.run("check", "-", stdin=one.run("export").stdout).stdout)
        self.assertFalse(os.path.exists(mark))
        one.run("set", "job", "--node", "two", "--unset", "prefer", "--unset", "not-node")

        def noted(note, *options):
            """Retry, because the command does not wait for slow nodes."""
            def is_noted():
                self.changes += 1
                return note in one.run("set", "job", "--note", str(self.changes), *options).stderr
            fleet.wait_until(is_noted, 60, note)

        self.changes = 0
        noted("crlf on two has Windows line endings", "--", crlf)
        noted("on two: directory: No such file or directory: /no/such", "--directory", "/no/such", "--", "true")
        if os.geteuid() == 0:
            noted("there is no user nobody2 on two", "--user", "nobody2", "--directory", "/")
            noted("the job's user may not run", "--user", "nobody", "--", os.path.join(two.directory, "runner", "guess"))

    def test_add_warns_if_both_day_fields_must_match(self):
        one = self.fleet.first_node("one")
        self.assertIn("must match", one.run("add", "job", "--cron", "0 0 */5 * 1", *fleet.USER, "--", "true").stderr)
        self.assertNotIn("must match", one.run("set", "job", "--cron", "0 0 1-31/5 * 1").stderr)

    def test_screens_fit_and_show_problems_first(self):
        one = self.fleet.first_node()
        two = self.fleet.join("a-second", one)
        fleet.wait_until(lambda: one.status()["members"]["alive"] == 2, 30, "the nodes are connected")
        one.add("a-job-whose-name-is-as-long-as-some-from-a-crontab", "--cron", "1,2,3,4,5,6,7,8,9 0 1 1 *", "--", "true")
        one.add("each", "--every", "1w", "--spread", "all", "--shell", '[ "$KATYDID_NODE" = one ] || { sleep 1; false; }')
        one.add("sensor", "--every", "1w", "--node", two.name, "--", "true")
        one.add("tape", "--every", "1w", "--node", "one", "--shell", "echo first; echo no tape >&2; echo; exit 12")
        self.assertIn("2 nodes; 4 jobs; no problems", one.run("status").stdout)
        each = one.ask("run", "each", "--wait", status=fleet.FAILED)
        self.assertEqual([(part["node"], part["outcome"]) for part in each["tasks"]], [("a-second", "failed"), ("one", "ok")])
        one.run("rm", "each")
        one.run("run", "sensor", "--wait")
        for _ in range(2):
            one.run("run", "tape", "--wait", status=fleet.FAILED)

        def shown(pattern, *command):
            """Retry, because details that need extra queries are omitted when replies are slow."""
            def matches():
                lines = on_terminal(one, *command)
                self.assertEqual([line for line in lines if len(line) > 80], [])
                return re.search(pattern, "\n".join(lines)) and lines
            return fleet.wait_until(matches, 30, f"{command} shows {pattern}")

        shown(r"NEXT\ntape +every 1w +one +failed .*, exit 12 +in 7d\n(.*\n)+sensor .* ok ", "jobs")
        shown(r"! job tape: failed .* on one, 2 times in a row: exit 12;\s+`katydid logs tape`\n +> no tape\n\n"
              r"  last 24h +1 ok, 3 failed\n  next ", "status")
        self.assertNotIn("replicas", "".join(shown(r"^failed: exit 12, .*\n  > no tape\n", "why", "tape")))
        shown(r"failed: exit 12; log: .*\n.*replicas", "why", "tape", "--all")
        shown(r"\(manual\)", "runs")
        one.add("wide", "--cron", "1,7,9,20 2,5,9 1,15,L 1,4,9 *", "--zone", "Europe/Berlin", "--shell", "echo word; " * 20)
        shown(r"shell: .*\n {8}\S", "show", "wide")
        shown(r"  when    .*\n {10}\S(.*\n)+  clock   ", "check", self.script("jobs.yaml", one.run("export").stdout))
        two.kill()
        shown(r"\na-second +dead .*\s+(offline since|not seen since).*\none ", "members")
        one.run("runs", "tape")  # the dead node holds only replicas of this job's runs
        one.run("runs", "sensor", status=fleet.PARTIAL)
        one.run("set", "sensor", "--node", "one")
        one.run("runs", "sensor", status=fleet.PARTIAL)
        one.run("set", "sensor", "--node", two.name)
        shown(r"\nsensor .* \? .*\n  no eligible node: a-second is offline", "jobs")

    def test_help_leads_with_what_is_common(self):
        one = self.fleet.node("one")
        for name, common, rare in (((), "add", "voters"), (("add",), "--cron", "--ionice"), (("set",), "--unset", "--ionice"),
                                   (("exec",), "--attach", "--ionice"), (("submit",), "--each-line", "--nice")):
            brief = one.run("help", *name).stdout
            terms = re.findall(r"^  (\S+)", brief, re.MULTILINE)
            self.assertIn(common, terms)
            self.assertNotIn(rare, terms)
            self.assertLessEqual(len(terms), 20)
            self.assertIn("--all", brief)
            self.assertEqual(one.run(*name, "--help").stdout, brief)
            self.assertIn(rare, one.run("help", *name, "--all").stdout.split())

    def test_help_fits_and_its_job_files_are_valid(self):
        one = self.fleet.node("one")
        overview = one.run("help", "--all").stdout
        pages = {name: one.run("help", name, "--all").stdout for name in re.findall(r"^  ([a-z][a-z-]+) ", overview, re.MULTILINE)}
        self.assertEqual([line for page in (overview, *pages.values()) for line in page.splitlines() if len(line) > 80], [])
        self.assertLessEqual({"dependencies", "exit-codes", "job-file", "triggers", "queues", "alerts", "environment"}, set(pages))
        self.assertRegex(pages["add"], r"\nFailures and retries\n  --retry N ")
        self.assertRegex(pages["job-file"], r"\n  keep\.runs ")
        sample = textwrap.dedent(re.search(r"^  katydid: 1\n(.+\n)+", pages["job-file"], re.MULTILINE)[0])
        self.assertIn("02:30", one.run("check", "-", stdin=sample).stdout)
        self.assertIn("certificates", one.run("check", SAMPLE).stdout)


if __name__ == "__main__":
    fleet_case.main()
