# test_command_line.py - CLI commands against a real agent: job files, edits, keys and output.
import json
import os
import re
import shutil
import time

import fleet
import fleet_case

FIRST = """katydid: 1
defaults: {zone: Europe/Berlin, user: nobody}
jobs:
  nightly: {cron: "30 2 * * *", run: [tar, -cf, /dev/null, /etc/hostname], time_limit: 2h, catch_up: last:12h}
  tick: {every: 1h, shell: "echo \\"$KATYDID_JOB\\"", retry: {times: 2, delay: 1s}}
  lab/probe: {every: 2h, run: [ls, -l], where: {role: gateway}, spread: all}
"""


class CommandLine(fleet_case.FleetCase):
    def setUp(self):
        self.one = self.fleet.first_node()

    def write(self, name, text):
        path = self.fleet.path(name)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        return path

    def apply(self, text, *options, status=fleet.DONE):
        return self.one.ask("apply", self.write("jobs.yaml", text), *options, status=status)

    def edit(self, job, script, status=fleet.DONE):
        """Runs `katydid edit` with a shell script as the editor. The script gets the file name as its argument."""
        editor = self.write("editor", f"#!/bin/sh\nset -e\n{script}\n")
        os.chmod(editor, 0o755)
        self.fleet.environment["EDITOR"] = editor
        return self.one.run("edit", job, status=status)

    # ---- job files ----

    def test_apply_is_idempotent_and_shows_changes(self):
        self.assertEqual(self.apply(FIRST, "--dry-run")["added"], ["nightly", "tick", "lab/probe"])
        self.assertEqual(self.one.ask("jobs"), [])
        self.apply(FIRST)
        self.assertEqual(len(self.apply(FIRST)["unchanged"]), 3)
        changed = FIRST.replace("2h, catch_up", "3h, catch_up")
        shown = self.one.run("apply", self.write("changed.yaml", changed)).stdout
        self.assertIn("-     time_limit: 2h", shown)
        self.assertIn("+     time_limit: 3h", shown)
        self.assertIn("0 added, 1 changed, 2 unchanged, 0 pruned", shown)
        job = self.one.ask("show", "nightly")
        self.assertEqual((job["version"], job["incarnation"]), (2, 1))

    def test_export_round_trips(self):
        self.apply(FIRST)
        exported = self.one.run("export").stdout
        self.assertEqual(re.findall(r"^  (\S+):$", exported, re.MULTILINE), ["lab/probe", "nightly", "tick"])
        self.assertEqual(len(self.apply(exported, "--prune", "--yes")["unchanged"]), 3)
        answer = self.one.run("--json", "apply", "-", stdin=exported)
        self.assertEqual(len(json.loads(answer.stdout)["unchanged"]), 3)

    def test_a_crontab_becomes_jobs_of_this_node_whatever_the_host_is_called(self):
        crontab = self.write("crontab", "0 2 * * * true\n")
        user = [fleet.LOGIN]
        self.one.run("apply", "-", stdin=self.one.run("import", "crontab", crontab, "--user", *user).stdout)
        job, = self.one.ask("jobs")
        self.assertEqual((job["node"], job["owner"]), ("one", "one"))

    def test_status_is_clean_directly_after_apply(self):
        jobs = "".join(f"  each-{i}: {{every: 30d, zone: {zone}, run: ['true']}}\n"
                       f"  calendar-{i}: {{cron: '0 3 1 1 *', zone: {zone}, run: ['true']}}\n"
                       for i, zone in enumerate(("Europe/Berlin", "Asia/Tokyo", "America/Lima", "UTC")))
        user = f"defaults: {{user: {fleet.LOGIN}}}\n" if fleet.USER else ""
        self.one.run("apply", "-", stdin=f"katydid: 1\n{user}jobs:\n{jobs}")
        self.assertEqual([job for job in self.one.ask("jobs") if job.get("problem")], [])
        self.one.run("status")

    def test_prune_deletes_only_in_namespaces_of_the_files_and_asks_first(self):
        self.apply(FIRST)
        only_tick = "katydid: 1\njobs: {tick: {every: 1h, user: nobody, shell: 'true'}}\n"
        self.apply(only_tick, "--prune", status=fleet.FAILED)
        self.assertEqual(len(self.one.ask("jobs")), 3)
        answer = self.apply(only_tick, "--prune", "--yes")
        self.assertEqual((answer["changed"], answer["pruned"]), (["tick"], ["nightly"]))
        self.assertEqual([job["name"] for job in self.one.ask("jobs")], ["lab/probe", "tick"])
        self.assertEqual(self.apply(FIRST)["added"], ["nightly"])

    def test_short_names_mean_the_namespace_of_the_file(self):
        text = ("katydid: 1\nnamespace: lab\ndefaults: {user: nobody}\njobs:\n  a: {event: %s, shell: 'true'}\n"
                "  b: {after: a, input: {N: a.n}, shell: 'true'}\n")
        self.apply(text % "main/go")  # what 1.0 made of `go`
        self.assertIn("lab/a.n", self.one.run("export").stdout)
        self.assertIn("means lab/go", self.one.run("apply", "-", stdin=text % "go", status=fleet.FAILED).stderr)
        self.assertEqual(self.apply(text % "lab/go")["changed"], ["lab/a"])
        self.assertEqual(self.apply(text % "go")["changed"], [])
        self.assertEqual(self.apply(self.one.run("export").stdout)["changed"], [])

    def test_job_renamed_in_file_is_reported_as_duplicate(self):
        jobs = "katydid: 1\njobs:\n  %s: {cron: '0 2 * * *', zone: UTC, shell: 'true'}\n  other: {every: 1h, shell: 'false'}\n"
        user = ["--user", fleet.LOGIN]
        self.assertEqual(self.one.run("apply", "-", *user, stdin=jobs % "backup").stderr, "")
        answer = self.one.run("apply", "-", *user, stdin=jobs % "backup-nas")
        self.assertIn("backup duplicates backup-nas and is not in the files", answer.stderr)
        self.one.run("rm", "backup")
        self.assertEqual(self.one.run("apply", "-", *user, stdin=jobs % "backup-nas").stderr, "")
        for name, trigger, is_duplicate in (("a", "after: other", False), ("b", "after: backup-nas", False), ("c", "after: other", True),
                                            ("d", "event: x", False), ("e", "event: y", False)):
            answer = self.one.run("apply", "-", *user, stdin=f"katydid: 1\njobs: {{{name}: {{{trigger}, shell: date}}}}")
            self.assertEqual("duplicates" in answer.stderr, is_duplicate, name)

    def test_similar_job_warning_is_printed_once(self):
        job = "  %s: {every: 1000d, shell: 'true'}\n"
        user = ["--user", fleet.LOGIN]
        self.one.run("apply", "-", *user, stdin="katydid: 1\njobs:\n" + job % "old")
        answer = self.one.run("apply", "-", *user, stdin="katydid: 1\njobs:\n" + "".join(job % name for name in "abc"))
        self.assertEqual(answer.stderr.count("old duplicates"), 1)

    def test_one_bad_job_stops_the_whole_file(self):
        self.apply(FIRST + '  bad: {cron: "61 * * * *", run: [x]}\n', status=fleet.FAILED)
        self.assertEqual(self.one.ask("jobs"), [])

    def test_due_times_in_a_blackout_are_marked(self):
        added = self.one.run("add", "day", "--cron", "0 12 * * *", "--blackout", "0 8 * * MON-FRI for 10h",
                             "--zone", "UTC", *fleet.USER, "--", "true").stdout
        shown = self.one.run("next", "day", "--count", "7").stdout
        self.assertEqual(shown.count("(blackout until"), 5)
        self.assertNotIn("first outside", shown)
        self.assertIn("(blackout until", added)
        monday = self.one.run("next", "day", "--from", "2055-01-04", "--count", "2").stdout
        self.assertIn("first outside a blackout: Sat 2055-01-09 12:00:00 UTC", monday)
        self.assertEqual(len(self.one.ask("next", "day", "--count", "7")), 7)

    def test_job_that_is_never_due_gets_a_warning(self):
        text = ("katydid: 1\njobs:\n  old: {at: '2020-02-02T02:02Z', user: nobody, shell: a}\n"
                "  over: {every: 1h, not_after: '2020-02-02T02:02Z', user: nobody, shell: a}\n")
        output = self.one.run("apply", self.write("old.yaml", text)).stderr
        self.assertIn("old will never be due: all of its scheduled times have passed", output)
        self.assertIn("over will never be due: the `not_after` time has passed", output)
        output = self.one.run("add", "over2", "--every", "1h", "--not-after", "2020-02-02T02:02Z", *fleet.USER, "--", "true",
                            status=fleet.FAILED).stderr
        self.assertIn("the `--not-after` time has passed", output)

    # ---- add ----

    def added(self, name, *options):
        self.one.add(name, "--every", "1h", "--zone", "UTC", *options, "--", "true")
        return self.one.ask("show", name)["definition"]["yaml"]

    def test_add_accepts_times_in_words(self):
        yaml = self.added("a", "--not-before", "in 12s", "--not-after", "2100-01-01", "--blackout", "tomorrow 22:00 until 06:00",
                          "--blackout", "tomorrow for 2h", "--blackout", "0 8 * * MON-FRI for 10h")
        self.assertRegex(yaml, r'not_before: "?\d{4}-\d\d-\d\dT')
        self.assertRegex(yaml, r'not_after: "?2100-01-01T00:00')
        self.assertRegex(yaml, r"T22:00\S* until \S+T06:00|from: \S+T22:00\S*, until: \S+T06:00")
        self.assertIn("0 8 * * MON-FRI", yaml)

    def test_catch_up_runs_can_be_spread(self):
        self.assertIn("catch_up: {run: all, within: 6h, spread: 10m}",
                      self.added("a", "--catch-up", "all:6h", "--catch-up-spread", "10m"))
        self.assertIn("spread: 10m", self.added("b", "--catch-up-spread", "10m"))

    def test_errors_of_add_name_options(self):
        for options, what in ((("--not-after", "yesterday 12:00", "--not-before", "tomorrow"), "--not-after: this time is before `--not-before`"),
                              (("--not-before", "nonsense"), "--not-before: `nonsense`: "),
                              (("--zone", "local"), "`--zone local` needs `--spread all` or `--node`"),
                              (("--expires", "5m"), "--expires: this limit requires `--at`"),
                              (("--catch-up-spread", "soon"), "--catch-up-spread: `soon`"),
                              (("--blackout", "0 8 * * for 1h"), "--blackout: column 8: too few fields"),
                              (("--stdin", "event"), "`--stdin event` requires an event trigger")):
            output = self.one.run("add", "x", "--every", "5m", *options, *fleet.USER, "--", "true", status=fleet.USAGE).stderr
            self.assertIn(what, output)

    # ---- edit ----

    def test_an_edit_is_the_next_version_and_keeps_the_phase(self):
        self.apply(FIRST)
        before = self.one.ask("show", "tick")
        shown = self.edit("tick", "sed -i 's/times: 2/times: 5/' $1").stdout
        self.assertIn("changed tick (version 2)", shown)
        after = self.one.ask("show", "tick")
        self.assertEqual(after["triggers"], before["triggers"])
        self.assertIn("times: 5", after["definition"]["yaml"])
        self.assertEqual(after["conflicts"], [])
        self.assertIn("unchanged tick", self.edit("tick", "true").stdout)
        self.assertEqual(self.one.ask("show", "tick")["version"], 2)

    def test_concurrent_edit_is_refused_and_saved(self):
        self.apply(FIRST)
        other = self.write("other.yaml", FIRST.replace("times: 2", "times: 3"))
        overtake = " ".join(self.one.command("apply", other))
        answer = self.edit("tick", f"{overtake} >/dev/null\nsed -i 's/times: 2/times: 9/' $1", status=fleet.FAILED)
        self.assertIn("was changed by", answer.stderr)
        kept = answer.stderr.split("your text is in ")[1].split()[0]
        with open(kept, encoding="utf-8") as file:
            self.assertIn("times: 9", file.read())
        self.assertEqual(os.stat(os.path.dirname(kept)).st_mode & 0o777, 0o700)
        shutil.rmtree(os.path.dirname(kept))
        self.assertIn("times: 3", self.one.ask("show", "tick")["definition"]["yaml"])

    def test_an_edit_reads_a_script_from_the_working_directory(self):
        self.one.add("deploy", "--", "true")
        self.write("deploy.sh", "#!/bin/sh\necho marker\n")
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(self.fleet.folder)
        self.edit("deploy", "sed -i 's|run: .*|script: deploy.sh|' $1")
        self.assertIn("echo marker", self.one.run("export").stdout)

    def test_invalid_edit_changes_nothing(self):
        self.apply(FIRST)
        answer = self.edit("tick", "sed -i 's/every/evry/' $1", status=fleet.FAILED)
        self.assertIn("did you mean `every`?", answer.stderr)
        os.unlink(answer.stderr.split(":")[1].strip())
        self.assertEqual(self.one.ask("show", "tick")["version"], 1)

    # ---- reused job names ----

    def test_reused_name_starts_a_new_incarnation(self):
        self.one.add("again", "--every", "1h", "--", "true")
        self.one.run("rm", "again")
        self.one.run("show", "again", status=fleet.NOT_FOUND)
        self.one.add("again", "--every", "1h", "--", "true")
        self.assertEqual(self.one.ask("show", "again")["incarnation"], 3)
        self.one.run("add", "again", "--every", "1h", *fleet.USER, "--", "true", status=fleet.FAILED)

    def test_job_that_no_node_may_run_is_accepted_with_a_warning(self):
        answer = self.one.run("add", "far", "--every", "1h", "--node", "elsewhere", *fleet.USER, "--", "true")
        self.assertIn("no eligible node: elsewhere is not in the fleet", answer.stderr)
        self.assertIn("no eligible node", self.one.ask("show", "far")["problem"])

    # ---- keys ----

    def test_an_operator_signs_within_its_scope_and_not_beyond(self):
        self.apply(FIRST)
        key = self.one.operator("carol", "--namespace", "lab", "--action", "pause")
        self.one.run("--operator", key, "pause", "lab/probe")
        self.one.run("--operator", key, "pause", "tick", status=fleet.FAILED)
        self.one.run("--operator", key, "rm", "lab/probe", status=fleet.FAILED)
        self.assertEqual(self.one.ask("show", "lab/probe")["pauses"][0]["by"], "carol")
        carol = [row for row in self.one.ask("key", "list") if row["name"] == "carol"][0]
        self.assertEqual((carol["namespaces"], carol["actions"], carol["users"]), (["lab"], ["pause"], ["*"]))
        os.chmod(key, 0o640)
        answer = self.one.run("--operator", key, "resume", "lab/probe", status=fleet.FAILED)
        self.assertIn(f"chmod 600 {key}", answer.stderr)

    def test_granting_an_operator_key_requires_the_root_key(self):
        os.rename(os.path.join(self.fleet.keys, "root.key"), self.fleet.path("stick"))
        dora = self.fleet.path("dora.key")
        request = self.one.run("key", "request", "dora", "--out", dora).stdout
        self.one.run("key", "grant", "-", stdin=request, status=fleet.FAILED)
        self.one.run("--operator", dora, "add", "hers", "--every", "1h", *fleet.USER, "--", "true", status=fleet.FAILED)
        self.one.run("key", "grant", "-", "--root", self.fleet.path("stick"), stdin=request)
        self.one.run("--operator", dora, "add", "hers", "--every", "1h", *fleet.USER, "--", "true")

    # ---- inspection ----

    def test_next_matches_the_agents_schedule(self):
        self.apply(FIRST)
        times = self.one.ask("next", "tick", "--count", "3")
        self.assertEqual(len(times), 3)
        self.assertEqual(times[0], self.one.ask("jobs")[2]["next"])
        self.one.run("next", "nothing", status=fleet.NOT_FOUND)
        self.assertEqual(self.one.ask("next", "30 2 * * *", "--zone", "Europe/Berlin", "--from", "2055-03-27T12:00",
                                      "--count", "2"), ["2055-03-28T01:00:00.000Z", "2055-03-29T00:30:00.000Z"])

    def test_a_log_is_followed_to_its_end(self):
        self.one.add("slow", "--every", "1h", "--shell", "for i in 1 2 3; do echo $i; sleep 0.5; done")
        self.one.run("run", "slow")
        fleet.wait_until(lambda: self.one.ask("jobs")[0]["running"], 10, "the job runs")
        started = time.monotonic()
        self.assertEqual(self.one.run("logs", "slow", "--follow").stdout, "1\n2\n3\n")
        self.assertGreater(time.monotonic() - started, 0.3)
        run = self.one.runs("slow")[0]["run"]
        self.assertEqual(self.one.run("logs", run[:6]).stdout, "1\n2\n3\n")
        lines = [json.loads(line) for line in self.one.run("--json", "logs", run).stdout.splitlines()]
        self.assertEqual("".join(line["data"] for line in lines), "1\n2\n3\n")

    def test_run_wait_reports_the_outcome(self):
        self.one.add("good", "--every", "1h", "--", "true")
        self.one.add("bad", "--every", "1h", "--shell", "exit 7")
        self.assertEqual(self.one.ask("run", "good", "--wait")["outcome"], "ok")
        answer = self.one.ask("run", "bad", "--wait", status=fleet.FAILED)
        self.assertEqual((answer["outcome"], answer["exit_code"]), ("failed", 7))
        self.assertEqual([row["job"] for row in self.one.runs(None, "--failed")], ["bad"])
        self.one.run("pause", "good")
        self.one.run("run", "good", status=fleet.FAILED)
        self.one.run("run", "nothing", status=fleet.NOT_FOUND)

    def test_why_distinguishes_due_times_from_other_times(self):
        self.one.add("good", "--every", "1h", "--", "true")
        self.one.run("run", "good", "--wait")
        reported = self.one.ask("why", "good")
        self.assertEqual((reported["outcome"], reported["node"]), ("ok", "one"))
        self.assertTrue(any("started" in line["what"] for line in reported["event_log"]))
        self.assertFalse(self.one.ask("why", "good", "2020-02-02T02:02")["is_due"])
        self.one.run("why", "nothing", status=fleet.NOT_FOUND)

    def test_timed_pause_expires(self):
        self.one.add("beat", "--every", "1s", "--", "true")
        self.assertNotIn("must be greater than 0", self.one.run("pause", "beat", "--for", "5x", status=fleet.USAGE).stderr)
        self.one.run("pause", "beat", "--for", "2s", "--note", "a short one")
        self.assertEqual(self.one.ask("show", "beat")["pauses"][0]["note"], "a short one")
        fleet.wait_until(lambda: not self.one.ask("show", "beat")["paused"], 20, "the pause ends")

    def test_apply_reports_changes_it_did_not_make(self):
        self.apply(FIRST)
        one_less = self.write("less.yaml", FIRST.replace("  tick: {", "  tock: {"))
        answer = self.one.run("apply", one_less, "--prune", status=fleet.FAILED)
        self.assertIn("nothing was done: --yes is missing", answer.stdout)
        self.assertIn("1 job would be deleted", answer.stderr)
        self.assertIn("nothing was done: --dry-run", self.one.run("apply", one_less, "--prune", "--dry-run").stdout)

    def test_due_times_of_one_table_all_show_seconds_or_none_does(self):
        self.one.add("beat", "--every", "1s", "--", "true")
        fleet.wait_until(lambda: len(self.one.runs("beat")) >= 2, 20, "the job has runs that are not on the minute")
        shown = self.one.run("runs", "beat", "--limit", "100").stdout
        self.assertEqual(re.findall(r"^\w+ \d\d:\d\d (?=\W)", shown, re.MULTILINE), [], shown)

    def test_a_warning_names_what_looks_like_a_secret(self):
        answer = self.one.run("add", "s", "--every", "1h", *fleet.USER, "--env", "DB_PASSWORD=x", "--", "true")
        self.assertIn("`katydid secret set DB_PASSWORD`", answer.stderr)

    def test_empty_output_is_distinguished_from_no_run(self):
        self.one.add("still", "--every", "1h", "--", "true")
        self.one.run("run", "still", "--wait")
        answer = self.one.run("logs", "still")
        self.assertEqual((answer.stdout, answer.stderr), ("", "katydid: no output\n"))

    def test_a_key_is_never_written_over_another(self):
        answer = self.one.run("key", "request", "bert", "--out", self.one.operator("anna"), status=fleet.FAILED)
        self.assertIn("never overwritten", answer.stderr)

    def test_status_reports_storage_use(self):
        before = self.one.ask("status")
        self.one.add("good", "--every", "1h", "--", "true")
        after = self.one.ask("status")
        self.assertEqual(after["records"], before["records"] + 1)
        self.assertGreater(after["stored_bytes"], 1 << 20)  # the reserved disk space alone is this large

    # ---- leaving the fleet ----

    def test_leave_removes_the_node_directory(self):
        self.one.run("leave", "--erase")
        self.assertFalse(os.path.exists(self.one.directory))
        self.one.run("jobs", status=fleet.NO_AGENT)


class Keys(fleet_case.FleetCase):
    def test_sealed_keys_open_with_their_passphrase_only(self):
        one = self.fleet.node("one")
        self.fleet.environment["KATYDID_PASSPHRASE"] = "correct horse"
        one.init("--passphrase")
        one.start()
        one.add("good", "--every", "1h", "--", "true")
        self.fleet.environment["KATYDID_PASSPHRASE"] = "battery staple"
        one.run("pause", "good", status=fleet.FAILED)
        one.run("show", "good")

    def test_init_makes_private_files_and_only_once(self):
        one = self.fleet.node("one")
        one.init("--label", "role=storage", "--fleet", "home")
        for path, mode in ((self.fleet.keys, 0o700), (os.path.join(self.fleet.keys, "root.key"), 0o600),
                           (os.path.join(self.fleet.keys, "operator.key"), 0o600),
                           (os.path.join(one.directory, "net"), 0o700), (os.path.join(one.directory, "runner"), 0o700)):
            self.assertEqual(os.stat(path).st_mode & 0o777, mode, path)
        one.run("init", status=fleet.FAILED)
        two = self.fleet.node("two")
        two.run("init", status=fleet.FAILED)  # the key directory is shared, and its keys must not be overwritten
        one.start()
        self.assertEqual(one.ask("status", status=None)["fleet_name"], "home")
        self.assertEqual(one.ask("members")["items"][0]["labels"], {"role": "storage"})


if __name__ == "__main__":
    fleet_case.main()
