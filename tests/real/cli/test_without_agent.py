# test_without_agent.py - commands that work without an agent: next, check and import.
import json
import os
import subprocess
import tempfile
import time
import unittest

import fleet
import fleet_case

JOBS = """katydid: 1
defaults: {zone: Europe/Berlin, user: ops}
jobs:
  early: {cron: "30 2 * * *", shell: a}
  twice: {cron: "30 2 * * *", overlap: twice, gap: skip, shell: a}
  last-friday: {cron: "0 18 * * FRIL", shell: b}
  office: {every: 15m, blackout: "0 8 * * MON-FRI for 10h", jitter: 30s, count: 12, shell: c}
  later: {after: {jobs: [early, last-friday], outcome: any}, event: {name: "usb/*", quiet_for: 10s}, shell: d}
"""
CROWD = "katydid: 1\njobs:\n" + "".join(f"  j{i}: {{cron: \"0 3 * * *\", user: ops, shell: a}}\n" for i in range(7))
CRONTAB = """# nightly
MAILTO=ops@example.org
0 3 * * * tar cf /backup/srv.tar /srv
61 * * * * broken
"""


class Offline(unittest.TestCase):
    def setUp(self):
        self.folder = tempfile.TemporaryDirectory()
        self.addCleanup(self.folder.cleanup)

    def write(self, name, text):
        path = os.path.join(self.folder.name, name)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        return path

    def run_cli(self, *arguments, status=0, stdin=None):
        done = subprocess.run([fleet.BINARY, "--dir", self.folder.name, *arguments], input=stdin, text=True,
                              capture_output=True, check=False, timeout=60)
        self.assertEqual(done.returncode, status, done.stderr)
        return done

    def test_check_explains_each_trigger_in_words(self):
        output = self.run_cli("check", self.write("jobs.yaml", JOBS)).stdout
        for line in ("at 02:30 every day, Europe/Berlin", "on the last Friday of the month", "every 15 minutes",
                     "when early and last-friday have all ended, once per window; a window starts at 18:00 on the last Friday",
                     "emits the event usb/*, after a quiet period of 10 seconds",
                     "only the first 12 due times", "skipped for 10 hours from 08:00 on weekdays",
                     "5 jobs, all fine"):
            self.assertIn(line, output)

    def test_check_reports_dst_changes_in_the_coming_year(self):
        items = json.loads(self.run_cli("--json", "check", self.write("jobs.yaml", JOBS)).stdout)["items"]
        effects = {item["job"]: [change["effect"] for change in item["clock_changes"]] for item in items}
        self.assertCountEqual(effects["early"], ["runs in the skipped interval start right after the jump (gap: run-after)",
                                                    "runs in the repeated interval happen only once (overlap: once)"])
        self.assertCountEqual(effects["twice"], ["runs in the skipped interval are dropped (gap: skip)",
                                                    "runs in the repeated interval happen twice (overlap: twice)"])
        self.assertEqual(set(effects["last-friday"]), {"no due time is affected"})
        self.assertEqual(len(items[0]["next"]), 5)

    def test_check_warns_about_many_simultaneous_jobs(self):
        path = self.write("crowd.yaml", CROWD)
        output = self.run_cli("check", path).stdout
        self.assertIn("7 jobs are due at the same time", output)
        self.assertIn("spread them", output)
        self.assertNotIn("clash", self.run_cli("check", path, "--clash", "7").stdout)
        spread = self.write("spread.yaml", CROWD.replace("0 3 * * *", "H H * * *"))
        self.assertNotIn("clash", self.run_cli("check", spread).stdout)

    def test_run_count_starts_now(self):
        items = json.loads(self.run_cli("--json", "check", self.write("jobs.yaml", JOBS)).stdout)["items"]
        self.assertEqual([len(item["next"]) for item in items if item["job"] == "office"], [5])

    def test_check_marks_blackouts_and_jobs_that_are_never_due(self):
        begins = (time.gmtime().tm_hour - 1) % 24  # began an hour ago, so it covers all upcoming due times
        path = self.write("jobs.yaml", f"""katydid: 1
defaults: {{zone: UTC, user: ops}}
jobs:
  mostly: {{cron: "0 * * * *", blackout: "0 {begins} * * * for 23h", shell: a}}
  always: {{cron: "0 12 * * *", blackout: "0 8 * * * for 10h", shell: a}}
  joined: {{cron: "0 12 * * *", blackout: "0 * * * * for 2h", shell: a}}
  passed: {{at: "2020-02-02T02:02", shell: a}}
  bounded: {{cron: "0 12 * * *", not_after: "2020-02-02T02:02", shell: a}}
  waits: {{at: "2020-02-02T02:02", event: usb, shell: a}}
""")
        output = self.run_cli("check", path).stdout
        self.assertIn("(blackout until ", output)
        self.assertRegex(output, rf"first outside a blackout: \S+ \S+ {(begins + 23) % 24:02}:00:00 UTC")
        self.assertRegex(output, r"never: every due time is in a blackout \(checked until 2\d{3}-")
        self.assertIn("(blackout until at least ", output)  # consecutive hourly blackouts overlap
        self.assertIn("next    never: all of its scheduled times have passed", output)
        self.assertIn("next    never: the `not_after` time has passed", output)
        items = {item["job"]: item for item in json.loads(self.run_cli("--json", "check", path).stdout)["items"]}
        self.assertEqual({job: item["never"] for job, item in items.items() if not item["never"]},
                         {"mostly": None, "waits": None})
        self.assertEqual(items["always"]["in_blackout"], items["always"]["next"])

    def test_time_in_dst_gap_is_reported(self):
        path = self.write("jobs.yaml", """katydid: 1
defaults: {zone: Europe/Berlin, user: ops}
jobs:
  gap: {at: "2099-03-29T02:30", shell: a}
  twice: {cron: "0 3 * * *", not_before: "2099-10-25T02:30", shell: a}
  plain: {at: "2099-03-29T02:30+01:00", shell: a}
""")
        output = self.run_cli("check", path).stderr
        self.assertIn(f"{path}:4:14: 02:30 does not exist (the clock jumps 02:00 -> 03:00); using the time right after the jump",
                      output)
        self.assertRegex(output, r":5:\d+: 02:30 occurs twice .*: this is the first")
        self.assertEqual(output.count("02:30"), 2)

    def test_check_locates_errors(self):
        path = self.write("bad.yaml", JOBS.replace("FRIL", "FRIQ"))
        self.assertIn("bad.yaml:6:", self.run_cli("check", path, status=1).stderr)

    def test_next_explains_dst_and_end_of_schedule(self):
        berlin = ("30 2 * * *", "--zone", "Europe/Berlin", "--count", "2")
        self.assertIn("moved from 02:30 by the jump 02:00 -> 03:00",
                      self.run_cli("next", *berlin, "--from", "2027-03-28").stdout)
        self.assertIn("02:30 occurs twice (the clock goes back 03:00 -> 02:00): this is the first",
                      self.run_cli("next", *berlin, "--from", "2027-10-31").stdout)
        self.assertIn("no further due times", self.run_cli("next", "0 0 * * *", "--from", "2489-12-30").stdout)
        self.assertNotRegex(self.run_cli("next", *berlin).stdout, "never again|no further due times")
        self.assertIn("derived from the job's name", self.run_cli("next", "H 3 * * *").stderr)
        self.assertNotIn("derived from the job's name", self.run_cli("next", "0 3 * * THU").stderr)

    def test_next_warns_if_a_star_makes_both_day_fields_necessary(self):
        for expression in ("0 0 */5 * 1", "0 0 13 * */2"):
            self.assertIn("must match", self.run_cli("next", expression).stderr)
        for expression in ("0 0 1-31/5 * 1", "0 0 */5 * +1", "0 0 */5 * *", "0 0 * * FRI#L"):
            self.assertEqual(self.run_cli("next", expression).stderr, "")

    def test_interval_ignores_dst(self):
        output = self.run_cli("check", self.write("jobs.yaml", "katydid: 1\njobs:\n  a: {every: 1h, zone: Europe/Berlin, "
                                               "user: ops, shell: a}\n")).stdout
        self.assertNotIn("clock", output)

    def test_import_reports_missing_input(self):
        self.assertIn("No such file", self.run_cli("import", "crontab", "/nonexistent", status=1).stderr)

    def test_next_knows_the_shorthands(self):
        lines = json.loads(self.run_cli("--json", "next", "@every 5m", "--count", "3").stdout)
        self.assertEqual(len(lines), 3)
        self.assertIn("runs when a machine boots", self.run_cli("next", "@reboot", status=2).stderr)
        self.assertIn("column", self.run_cli("next", "0 0 30 2 *", status=2).stderr)

    def test_an_imported_crontab_is_a_job_file(self):
        done = self.run_cli("import", "crontab", "--user", "root", self.write("tab", CRONTAB), status=5)
        self.assertIn("1 job, 1 setting, 1 not carried over", done.stderr)
        self.assertIn("1 job, all fine", self.run_cli("check", "-", stdin=done.stdout).stdout)
        shown = self.run_cli("import", "crontab", "--user", "root", self.write("tab", CRONTAB), "--node", "here", "--diff",
                            status=5).stdout
        self.assertIn("0 3 * * * tar cf /backup/srv.tar /srv\n    -> job here.root.tar", shown)
        self.assertIn("61 * * * * broken\n    -> not carried over: column 1", shown)
        self.assertIn("# nightly", done.stdout)

    def imported(self, text, status=5, *options):
        done = self.run_cli("import", "crontab", "--user", "root", "--node", "here", self.write("tab", text), "--diff",
                           "--dialect", "cronie", *options, status=status)
        return done.stdout

    def test_import_lists_each_setting_that_has_no_effect(self):
        settings = {"USER=ann": "both cron and katydid", "A-B=c": "letters, digits", "KATYDID_JOB=x": "reserved for katydid"}
        output = self.imported("\n".join(settings) + "\nCRON_TZ=Mars/Olympus\n0 3 * * * true\nCRON_TZ=UTC\n0 4 * * * true\n")
        for setting, why in settings.items():
            self.assertRegex(output, rf"{setting}\n    -> not carried over: .*{why}")
        self.assertIn("0 3 * * * true\n    -> not carried over: CRON_TZ=Mars/Olympus", output)
        self.assertIn("0 4 * * * true\n    -> not carried over: the command would run without the variable", output)
        output = self.imported("USER=ann\nCRON_TZ=Mars/Olympus\n0 3 * * * true\nCRON_TZ=UTC\n0 4 * * * true\n")
        self.assertIn("0 4 * * * true\n    -> job here.root.true", output)
        many = "\n".join(f"V{i}=1" for i in range(300)) + "\n0 3 * * * true\n"
        self.assertIn("0 3 * * * true\n    -> not carried over: too many environment variables", self.imported(many))

    def test_import_truncates_overlong_text(self):
        output = self.imported("0 3 * * * true\n61 * * * * " + "ä" * 500000 + "\n")
        self.assertLess(len(output), 2000)
        self.assertRegex(output, r"ä\.\.\. \(10000\d\d bytes\)\n    -> not carried over: column 1")

    def test_import_explains_how_script_directories_are_converted(self):
        parts = os.path.join(self.folder.name, "parts.daily")
        os.mkdir(parts)
        for name in ("b-one", "a_two", "ignored.sh"):
            with open(os.path.join(parts, name), "w", encoding="utf-8") as file:
                file.write("#!/bin/sh\n")
            os.chmod(os.path.join(parts, name), 0o755)
        line = f"25 6 * * * test -x /usr/sbin/anacron || {{ cd / && run-parts --report {parts}; }}"
        path = self.write("tab", line + "\n")
        output = self.run_cli("import", "crontab", "--user", "root", path, "--diff").stdout
        self.assertIn(".root.parts.daily\n", output)
        self.assertIn(f"runs all programs in {parts}, now a_two, b-one; `katydid import crontab {parts}` creates a job for each",
                      output)
        made = self.run_cli("import", "crontab", "--user", "root", path).stdout
        self.assertIn(f"# one job runs all programs in {parts}, now a_two, b-one", made)
        self.run_cli("check", "-", stdin=made)
        each = self.run_cli("import", "crontab", "--user", "root", parts, status=5)
        self.assertIn(".root.daily.a_two:\n", each.stdout)
        self.assertIn("3 lines: 2 jobs, 1 not carried over", each.stderr)


if __name__ == "__main__":
    fleet_case.main()
