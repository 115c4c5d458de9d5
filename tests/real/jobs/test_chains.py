# test_chains.py - joins as the command line chooses and explains them, `retry`, `run --chain` and `graph`.
import os
import pathlib
import time

import fleet
import fleet_case
import three_nodes


def job_file(*jobs):
    return "katydid: 1\njobs:\n" + "".join(f"  {name}: {{{keys}, shell: 'true'}}\n" for name, keys in jobs)


def outcomes(answer):
    return {step["job"]: step["outcome"] for step in answer["chain"]}


class OneNode(fleet_case.FleetCase):
    def setUp(self):
        self.node = self.fleet.first_node()
        self.mended = self.fleet.path("mended")

    def mend(self):
        with open(self.mended, "w"):
            pass

    def windows(self):
        return {edge["job"]: edge["window"] for edge in self.node.ask("graph")["dependencies"]}

    def test_set_and_rm_name_a_waiting_join(self):
        self.node.run("apply", *fleet.USER, "-", stdin=job_file(
            ("a", "cron: '0 0 1 1 *'"), ("b", "cron: '5 0 1 1 *'"), ("join", "after: {jobs: [a, b]}")))
        self.assertNotIn("waiting", self.node.run("set", "join", "--timeout", "1m").stderr)
        self.node.run("run", "a", "--wait")
        self.assertEqual(self.node.ask("why", "join")["waiting_for"], ["b"])
        self.assertIn("join keeps waiting for b", self.node.run("set", "join", "--timeout", "2m").stderr)
        changed = self.node.run("set", "join", "--after", "a", "--after", "b", "--outcome", "any")
        self.assertRegex(changed.stderr, r"join was waiting for b;[^`]*missed")
        self.assertRegex(self.node.run("rm", "join").stderr, r"join was waiting for b;[^`]*cancelled")

    def test_a_join_that_is_added_and_taken_back_misses_no_finished_chain_run(self):
        self.node.run("apply", *fleet.USER, "-", stdin=job_file(
            ("dump", "cron: '0 0 1 1 *'"), ("x", "after: dump"), ("y", "after: dump"), ("publish", "after: x")))
        self.node.run("run", "dump", "--chain")
        self.node.run("set", "publish", "--after", "x", "--after", "y")
        time.sleep(2)  # the join reads the earlier results
        self.node.run("revert", "publish")
        time.sleep(2)
        self.assertEqual([run["outcome"] for run in self.node.ended("publish")], ["ok"])

    def test_set_and_rm_name_a_pending_retry_of_a_task(self):
        self.node.run("add", "flaky", *fleet.USER, "--cron", "0 0 1 1 *", "--spread", "all", "--retries", "2",
                      "--retry-delay", "1h", "--", "false")
        self.node.run("run", "flaky")
        fleet.wait_until(lambda: self.node.ended("flaky", "failed"), 20, "flaky failed")
        self.assertIn("flaky has a pending retry", self.node.run("set", "flaky", "--timeout", "1m").stderr)
        self.assertIn("flaky had a pending retry", self.node.run("rm", "flaky").stderr)

    def test_backfill_is_found_page_by_page(self):
        self.node.run("apply", *fleet.USER, "-", stdin=job_file(("a", "daily: '12:00', zone: UTC")))
        period = ("--from", "2020-01-01T00:00:00Z", "--until", "2020-10-27T00:00:00Z")
        self.assertEqual(self.node.ask("run", "a", *period)["count"], 300)
        fleet.wait_until(lambda: len(self.node.ended("a", "ok")) == 300, 240, "all days have run")
        self.assertEqual(self.node.ask("run", "a", *period[:3], "2020-10-29T00:00:00Z", "--missing")["count"], 2)

    def test_a_retried_due_time_is_not_missing(self):
        fixed = self.fleet.path("fixed")
        period = ("--from", "2020-01-01T00:00:00Z", "--until", "2020-01-02T00:00:00Z", "--missing")
        for name, options in (("single", ()), ("each", ("--spread", "all"))):
            self.node.add(name, "--daily", "12:00", "--timezone", "UTC", *options, "--", "test", "-e", fixed)
            self.node.run("run", name, *period, "--wait", status=1)
        open(fixed, "w").close()
        for name in ("single", "each"):
            self.node.run("retry", name, "--wait")
        self.assertIn("nothing is missing", self.node.run("run", "single", *period).stderr)
        self.assertEqual(self.node.ask("run", "each", *period)["count"], 0)

    def test_default_key_follows_the_upstream_jobs(self):
        text = job_file(("mixed", "after: {jobs: [prune, early]}"),
                        ("late", "daily: '00:15', zone: Europe/Berlin"), ("early", "daily: '23:30', zone: Europe/Berlin"),
                        ("often", "every: 1h"), ("rare", "every: 5h"), ("hashed", "cron: 'H H * * 0', zone: UTC"),
                        ("step", "after: early"), ("prune", "after: {jobs: [late, step]}"),
                        ("ship", "after: {jobs: [early, step]}"), ("both", "after: {jobs: [often, rare]}"),
                        ("weekly", "after: {jobs: [often, hashed]}"))
        self.assertEqual(sum("once per window" in job["when"][0] for job in self.node.ask("check", "-", stdin=text)["items"]), 4)
        self.node.run("apply", *fleet.USER, "-", stdin=text)
        windows = self.windows()
        self.assertEqual([windows[name] for name in ("prune", "mixed", "ship", "weekly")],
                         ["30 23 * * *", "30 23 * * *", None, "H H * * 0 of main/hashed"])
        self.assertTrue(windows["both"].startswith("5h from "))
        for again in (text, self.node.run("export").stdout):
            self.assertEqual(self.node.ask("apply", *fleet.USER, "-", stdin=again)["changed"], [])
        self.node.run("set", "rare", "--every", "7h")
        self.node.run("set", "both", "--timeout", "1h")
        self.assertEqual(self.windows(), windows)
        self.node.run("set", "both", "--after", "often", "--after", "late")
        self.assertEqual(self.windows()["both"], "15 0 * * *")

    def test_join_that_can_never_fire_is_refused(self):
        for a, b, keys in (("event: x", "event: y", ""), ("daily: '02:00'", "daily: '14:00'", ", window: 1h"),
                           ("event: x", "after: a", ", outcome: not-ok")):
            text = job_file(("a", a), ("b", b), ("join", f"after: {{jobs: [a, b]{keys}}}"))
            for command in (["check"], ["apply", *fleet.USER]):
                self.assertIn("join would never run", self.node.run(*command, "-", stdin=text, status=fleet.FAILED).stderr)
        self.node.run("check", "-", stdin=job_file(("a", "event: x"), ("b", "event: x"), ("join", "after: {jobs: [a, b]}"),
                                                   ("other", "after: {jobs: [a, elsewhere]}")))

    def test_why_and_chain_say_what_a_join_waits_for(self):
        self.node.add("a", "--every", "30d", "--", "true")
        self.node.add("b", "--every", "29d", "--", "true")
        self.node.add("join", "--after", "a", "--after", "b", "--", "true")
        self.assertEqual(outcomes(self.node.ask("run", "a", "--chain")), {"join": None})
        self.assertEqual(self.node.ask("why", "join")["waiting_for"], ["b"])
        self.assertIn("chain run of its own", self.node.run("run", "b", "--chain").stdout)
        fleet.wait_until(lambda: self.node.ended("join", "ok"), 20, "the join has run")
        self.node.run("run", "b", "--chain")
        self.assertIn("already run", self.node.run("why", "join").stdout)
        self.assertIn("join depends on b", self.node.run("rm", "b").stderr)
        self.assertEqual([job["name"] for job in self.node.ask("graph", "a")["items"] if job["missing"]], ["b"])
        self.assertIn('"a" -> "join"', self.node.run("graph", "--dot").stdout)

    def test_input_from_a_job_with_several_tasks_gets_a_warning(self):
        for name, options, is_warned in (("one", (), False), ("all", ("--spread", "all"), True), ("cut", ("--shards", "2"), True)):
            self.node.add(name, "--every", "30d", *options, "--", "true")
            answer = self.node.run("add", f"use-{name}", "--after", name, "--input", f"V={name}.v", *fleet.USER, "--", "true")
            self.assertEqual("can get no value for V" in answer.stderr, is_warned, answer.stderr)

    def test_a_step_that_a_pinned_worker_cannot_start_gets_a_warning(self):
        self.fleet.join("till", self.node, "--worker")
        for name, pin in (("peer", self.node.name), ("worker", "till")):
            self.node.add(name, "--spread", "all", "--workers", "--node", pin, "--", "true")
            answer = self.node.run("add", f"after-{name}", "--after", name, *fleet.USER, "--", "true")
            self.assertEqual("will not start" in answer.stderr, name == "worker", answer.stderr)

    def test_every_step_of_a_backfill_gets_its_date(self):
        dates = pathlib.Path(self.fleet.path("dates"))
        dates.touch()
        for name, options, check in (
                ("a", "--daily 02:00 --zone UTC", "true"),
                ("b", "--after a --shards 2", "true"),
                ("c", "--after b --spread all --retries 1 --retry-delay 1s", "test $KATYDID_ATTEMPT = 2"),
                ("d", "--after a --after c", f"test -e {self.mended}"),
                ("e", "--after d", "true")):
            self.node.add(name, *options.split(), "--shell", f"echo {name} $KATYDID_ROOT_DUE >> {dates}; {check}")
        self.node.run("run", "a", "--from", "2025-06-01T00:00Z", "--until", "2025-06-02T00:00Z")
        fleet.wait_until(lambda: self.node.ended("d", "failed"), 60, "d to fail")
        self.mend()
        self.node.run("retry", "d", "--chain")
        self.assertEqual([line[:18] for line in dates.read_text().splitlines()],
                         [f"{name} 2025-06-01T02:00" for name in "abbccdde"])

    def test_due_times_are_also_given_in_seconds(self):
        self.node.add("date", "--shell", '[ "$KATYDID_DUE_UNIX $KATYDID_ROOT_DUE_UNIX" = '
                      '"$(date -d $KATYDID_DUE +%s) $(date -d $KATYDID_ROOT_DUE +%s)" ]')
        self.node.run("run", "date", "--wait")

    def test_retry_continues_a_diamond_with_the_old_inputs(self):
        self.node.add("build", "--every", "30d", "--shell", 'echo "id=$KATYDID_RUN" >> "$KATYDID_OUTPUT"')
        self.node.add("test", "--after", "build", "--input", "ID=build.id", "--shell",
                      f"echo $ID $KATYDID_UPSTREAM_JOB $KATYDID_UPSTREAM_RUNS $KATYDID_DUE; test -e {self.mended}")
        self.node.add("ship", "--after", "build", "--after", "test", "--", "true")
        first = self.node.ask("run", "build", "--wait", "--chain", status=fleet.FAILED)
        self.assertEqual(outcomes(first), {"test": "failed", "ship": None})
        failed = first["chain"][0]["run"]
        self.assertIn(f"output: id={first['run']}", self.node.run("why", "build").stdout)
        self.assertIn(f"input from build.id: ID={first['run']}", self.node.run("why", "test").stdout)
        self.node.run("run", "build", "--chain", status=fleet.FAILED)  # a later chain must not be mixed in
        self.node.run("retry", failed, "--wait", status=fleet.FAILED)
        self.mend()
        second = self.node.ask("retry", failed, "--chain")
        self.assertEqual(outcomes(second), {"ship": "ok"})
        self.assertEqual(self.node.run("logs", second["run"]).stdout, self.node.run("logs", failed).stdout)
        why = self.node.ask("why", "test", self.node.ended("test", "ok")[0]["due"])
        given = self.node.run("logs", failed).stdout.split()[0]
        self.assertEqual([(item["name"], item["value"], item["from"]) for item in why["inputs"]],
                         [("ID", given, "build.id")])
        self.assertEqual([row["manual_retry"] for row in self.node.runs("test") if row["run"] in (failed, second["run"])].count(True), 1)
        self.assertTrue(why["manual_retry"])
        self.assertIn("succeeded", self.node.run("retry", second["run"], status=fleet.FAILED).stderr)

    def test_rounds_are_one_run_which_succeeds_once(self):
        for name, options in (("one", ()), ("cut", ("--shards", "2")), ("each", ("--spread", "all"))):
            mended = self.fleet.path(f"{name}.mended")
            self.node.add(name, *options, "--", "test", "-e", mended)
            for outcome in ("ok", "not-ok", "any"):
                self.node.add(f"{name}-{outcome}", "--after", name, "--outcome", outcome, "--", "true")
            first = self.node.ask("run", name, "--chain", status=fleet.FAILED)["run"]
            self.node.run("retry", name, "--chain", status=fleet.FAILED)
            os.mknod(mended)
            self.assertEqual(outcomes(self.node.ask("retry", first, "--chain")), {f"{name}-ok": "ok", f"{name}-any": "ok"})
            self.assertEqual([(row["outcome"], row["round"]) for row in self.node.ask("runs", name)["items"]], [("ok", 3)])
            self.assertEqual(self.node.ask("runs", name, "--failed")["items"], [])
            self.assertIn("succeeded", self.node.run("retry", first, status=fleet.FAILED).stderr)
            self.assertEqual([len(self.node.ended(f"{name}-{outcome}")) for outcome in ("ok", "not-ok", "any")], [1, 2, 3])

    def test_handler_is_repeated_with_the_round_that_failed(self):
        self.node.add("up", "--", "test", "-e", self.mended)
        self.node.add("page", "--after", "up", "--outcome", "not-ok", "--shell", "echo $KATYDID_UPSTREAM_RUNS; false")
        failed = self.node.ask("run", "up", "--chain", status=fleet.FAILED)["run"]
        self.mend()
        self.node.run("retry", "up", "--wait")
        for _ in range(2):
            again = self.node.ask("retry", "page", "--wait", status=fleet.FAILED)["run"]
            self.assertEqual(self.node.run("logs", again).stdout.split(), [failed])

    def test_retry_has_the_old_event_data_and_arguments(self):
        self.node.add("deploy", "--event", "push", "--shell",
                      f'echo "$1 $KATYDID_EVENT $KATYDID_EVENT_FROM $KATYDID_EVENT_DATA $KATYDID_DUE"; test -e {self.mended}')
        self.node.run("emit", "push", "--data", "v 42", "--expires", "4s")
        expired = time.monotonic() + 4
        by_event = fleet.wait_until(lambda: self.node.ended("deploy", "failed"), 20, "deploy failed")[0]["run"]
        self.mend()
        fleet.wait_until(lambda: time.monotonic() > expired, 20, "the event has expired")
        self.node.stop()  # a restarted agent loads no expired event
        self.node.start()
        again = self.node.ask("retry", by_event, "--wait")["run"]
        self.assertEqual(self.node.run("logs", again).stdout, self.node.run("logs", by_event).stdout)
        os.remove(self.mended)
        self.node.run("run", "deploy", "--wait", "--", "word", status=fleet.FAILED)
        self.mend()
        self.assertIn("word", self.node.run("logs", self.node.ask("retry", "deploy", "--wait")["run"]).stdout)

    def test_retry_has_the_old_member_change(self):
        self.node.add("greet", "--member", "join", "--node", self.node.name, "--shell",
                      f"echo $KATYDID_MEMBER $KATYDID_MEMBER_CHANGE; test -e {self.mended}")
        self.fleet.join("two", self.node)
        failed = fleet.wait_until(lambda: self.node.ended("greet", "failed"), 30, "greet failed")[0]["run"]
        self.assertEqual(self.node.run("logs", self.node.ask("retry", failed, "--wait", status=fleet.FAILED)["run"]).stdout, "two join\n")
        listed = self.node.run("runs", "greet").stdout
        self.assertEqual((listed.count("(round 2)"), listed.count("(manual)")), (1, 0))
        self.assertEqual(self.node.run("why", "greet").stdout.count("retry requested by"), 1)
        self.node.run("set", "greet", "--member", "dead")
        self.assertIn("no trigger for the member change", self.node.run("retry", failed, status=fleet.FAILED).stderr)

    def test_retry_of_a_skipped_run_has_its_event_or_arguments(self):
        for name, spread in (("deploy", ()), ("each", ("--spread", "all"))):
            self.node.add(name, "--event", name, *spread, "--busy", "skip", "--shell",
                          'echo "$1$KATYDID_EVENT_DATA"; test "$1" != hold || sleep 60')
            for start in (("emit", name, "--data", "word"), ("run", name, "--", "word")):
                count = len(self.node.ended(name, "skipped")), len(self.node.ended(name, "cancelled"))
                self.node.run("run", name, "--", "hold")
                fleet.wait_until(lambda: self.node.ask("show", name)["running"], 20, "the first run has started")
                self.node.run(*start)
                fleet.wait_until(lambda: len(self.node.ended(name, "skipped")) > count[0], 20, "the second is skipped")
                self.node.run("cancel", name)
                fleet.wait_until(lambda: len(self.node.ended(name, "cancelled")) > count[1], 20, "the first has ended")
                self.node.run("retry", name, *(("--on", self.node.name) if spread else ()), "--wait")
                self.assertIn("word", self.node.run("logs", name).stdout)

    def test_retry_of_a_throttled_event_starts_no_run_without_it(self):
        self.node.add("deploy", "--event", "push", "--throttle", "1h", "--", "true")
        self.node.run("emit", "push", "--data", "first")
        fleet.wait_until(lambda: self.node.ended("deploy", "ok"), 20, "the first event has run")
        self.node.run("emit", "push", "--data", "second")
        fleet.wait_until(lambda: self.node.ended("deploy", "skipped"), 20, "the second is dropped")
        refusal = self.node.run("retry", "deploy", "--accept", "all", status=fleet.FAILED)
        self.assertIn("`katydid run deploy --data DATA`", " ".join(refusal.stderr.split()))

    def test_retry_runs_a_join_that_was_given_up(self):
        self.node.stop()
        self.node.start("--store-size", "2M")  # of which 65 of these results take more than a join's share
        self.node.add("a", "--event", "go", "--rate", "100", "--shell",
                      'echo "v=$(head -c 2400 /dev/urandom | base64 -w0)" >$KATYDID_OUTPUT')
        gate = self.fleet.path("gate")
        self.node.add("b", "--after", "a", "--rate", "100", "--shell", f"while test -e {gate}; do sleep 0.1; done; test -e {self.mended}")
        self.node.add("join", "--after", "a", "--after", "b", "--shell", 'echo "$KATYDID_UPSTREAM_RUNS"')
        for _ in range(64):
            self.node.run("emit", "go", "--wait", status=None)
        fleet.wait_until(lambda: len(self.node.ended("join")) == 64, 60, "no chain has reached the join")
        os.mkdir(gate)  # so that the row of the chain that is given up stays the join's last
        self.node.run("emit", "go", "--wait", status=None)
        missed = fleet.wait_until(lambda: self.node.ended("join", "missed"), 30, "the oldest chain is given up")
        self.assertEqual([row["reason_code"] for row in missed], ["join_given_up"])
        self.assertIn("upstream runs", self.node.run("retry", "join", status=fleet.FAILED).stderr)
        os.rmdir(gate)
        fleet.wait_until(lambda: len(self.node.ended("b", "failed")) == 65, 60, "b has failed each time")
        self.mend()
        a, b = (min(self.node.ended(job), key=lambda row: row["started"])["run"] for job in "ab")
        b = self.node.ask("retry", b, "--wait")["run"]
        again = fleet.wait_until(lambda: self.node.ended("join", "ok"), 20, "the retry has continued the chain")[0]["run"]
        self.assertEqual(self.node.run("logs", again).stdout.split(), [a, b])

    def test_retry_has_the_old_files_and_continues_their_chain(self):
        folder = self.fleet.path("in")
        os.mkdir(folder, 0o755)
        self.node.add("ingest", "--file", folder, "--quiet-for", "100ms", "--node", self.node.name, "--shell",
                      f'echo "$KATYDID_FILE $KATYDID_FILE_CHANGE $KATYDID_DUE"; test -e {self.mended}')
        self.node.add("index", "--after", "ingest", "--", "true")
        for count, name in enumerate(("it's $a", "later"), 1):
            os.mknod(os.path.join(folder, name))
            fleet.wait_until(lambda: len(self.node.ended("ingest", "failed")) == count, 20, "ingest failed")
        failed = min(self.node.ended("ingest", "failed"), key=lambda row: row["started"])["run"]
        self.node.run("set", "ingest", "--quiet-for", "200ms")
        self.node.stop()
        self.node.start()
        self.node.run("retry", failed, "--wait", status=fleet.FAILED)
        self.mend()
        again = self.node.ask("retry", failed, "--chain")
        self.assertEqual(outcomes(again), {"index": "ok"})
        self.assertIn("it's $a", self.node.run("logs", failed).stdout)
        self.assertEqual(self.node.run("logs", again["run"]).stdout, self.node.run("logs", failed).stdout)
        self.node.run("set", "ingest", "--file", self.fleet.path("elsewhere"))
        self.assertEqual(self.node.ask("retry", "ingest", "--wait", status=fleet.FAILED)["reason_code"], "files_not_kept")
        self.assertIn("round 2 was denied", self.node.run("runs", "ingest", "--failed").stdout)


class ThreeNodes(three_nodes.ThreeNodeCase):
    def test_retry_repeats_only_the_failed_tasks(self):
        node, mended, seen = self.nodes[0], self.fleet.path("mended"), self.fleet.path("seen")
        kinds = {"shards": (("--shards", "3"), "$KATYDID_SHARD", "1"), "all": (("--spread", "all"), "$KATYDID_NODE", "bert")}
        for name, (options, task, bad) in kinds.items():
            node.add(name, "--every", "30d", *options, "--shell",
                     f"echo {name}-{task} >> {seen}; test {task} != {bad} -o -e {mended}")
            node.add(f"after-{name}", "--after", name, "--", "true")
        for name in kinds:
            self.owner_of(f"after-{name}")
            node.run("run", name, "--wait", status=fleet.FAILED)
        os.rename(seen, mended)
        for name in kinds:
            self.assertEqual(outcomes(self.nodes[2].ask("retry", name, "--chain")), {f"after-{name}": "ok"})
        with open(seen) as tasks:
            self.assertEqual(tasks.read().split(), ["shards-1", "all-bert"])

    def test_retry_starts_the_next_job_only_when_every_node_has_succeeded(self):
        node, seen = self.nodes[0], pathlib.Path(self.fleet.path("retried"))
        first, *others = (other.name for other in self.nodes)
        node.add("part", "--every", "30d", "--spread", "all", "--shell", f"test $KATYDID_CAUSE = retry && echo $KATYDID_NODE >> {seen}")
        node.add("own", "--after", "part", "--spread", "all", "--", "true")
        node.add("whole", "--after", "part", "--", "true")
        for other in self.nodes:
            fleet.wait_until(lambda: any(job["name"] == "whole" for job in other.ask("jobs")), 20, "the job has arrived")
        node.run("run", "part", "--wait", status=fleet.FAILED)
        run = node.ask("runs", "part")["items"][0]["tasks"][0]["run"]
        runs = lambda job: [run["outcome"] for run in node.ask("runs", job)["items"]]
        self.assertEqual(node.ask("retry", run, "--on", first, "--chain", status=fleet.FAILED)["chain_outcome"], "failed")
        self.assertEqual((runs("part"), runs("whole")), (["failed"], ["skipped"]))
        self.assertNotIn("left out", node.run("retry", run, "--wait").stderr)
        fleet.wait_until(lambda: (runs("whole"), runs("own")) == (["ok"], ["ok"]), 20, "each job has run once")
        self.assertCountEqual(seen.read_text().split(), [first, *others])

    def test_retry_completes_the_runs_of_jobs_on_every_node(self):
        node, each = self.nodes[0], ("--spread", "all")
        node.add("up", "--every", "30d", *each, "--shell", "test $KATYDID_NODE != bert -o $KATYDID_CAUSE = retry")
        node.add("down", "--after", "up", *each, "--", "true")
        node.add("both", "--after", "up", "--after", "down", *each, "--", "true")
        node.add("last", "--after", "down", "--", "true")
        for other in self.nodes:
            fleet.wait_until(lambda: any(job["name"] == "last" for job in other.ask("jobs")), 20, "the job has arrived")
        node.run("run", "up", "--wait", status=fleet.FAILED)
        runs = lambda job: [run["outcome"] for run in node.ask("runs", job)["items"]]
        fleet.wait_until(lambda: runs("down") == runs("both") == ["skipped"], 20, "the other nodes have finished")
        self.assertEqual(outcomes(node.ask("retry", "up", "--chain")), {"down": "ok", "both": "ok", "last": "ok"})
        self.assertEqual([runs(job) for job in ("down", "both", "last")], [["ok"]] * 3)
        self.assertEqual(node.ask("runs", "up", "--failed")["items"], [])
        self.assertIn("succeeded", node.run("retry", "up", status=fleet.FAILED).stderr)

    def test_chain_on_other_nodes_finishes_after_a_retry_and_a_run_on_one_node(self):
        node, each = self.nodes[0], ("--spread", "all")
        left_out = next(other.name for other in self.nodes if other.name != "bert")
        node.add("some", "--every", "30d", *each, "--not-node", left_out,
                 "--shell", "test $KATYDID_NODE != bert -o $KATYDID_CAUSE = retry")
        node.add("each", "--after", "some", *each, "--", "true")
        node.add("end", "--after", "each", "--", "true")
        for other in self.nodes:
            fleet.wait_until(lambda: any(job["name"] == "end" for job in other.ask("jobs")), 20, "the job has arrived")
        node.run("run", "some", "--wait", status=fleet.FAILED)
        runs = lambda job: [run["outcome"] for run in node.ask("runs", job)["items"]]
        fleet.wait_until(lambda: runs("each") == ["skipped"], 20, "every node has run or skipped its task")
        node.run("retry", "some", "--wait")
        fleet.wait_until(lambda: runs("each") == runs("end") == ["ok"], 20, "the original run is complete")
        third = next(other.name for other in self.nodes if other.name not in ("bert", left_out))
        self.assertEqual(outcomes(node.ask("run", "some", "--on", third, "--wait", "--chain")), {"each": "ok", "end": "ok"})

    def test_run_that_spans_a_moved_dependency_is_shown_and_retried_whole(self):
        node, each = self.nodes[0], ("--spread", "all")
        node.add("cut", "--every", "30d", *each, "--shell", "test $KATYDID_NODE != bert -o $KATYDID_CAUSE = retry")
        node.add("fold", "--cron", "0 0 29 2 *", "--after", "cut", *each, "--", "true")
        node.add("glue", "--after", "fold", *each, "--shell", "test $KATYDID_CAUSE = retry")
        node.add("post", "--after", "glue", "--", "true")
        for other in self.nodes:
            fleet.wait_until(lambda: any(job["name"] == "post" for job in other.ask("jobs")), 20, "the job has arrived")
        node.run("run", "cut", "--wait", status=fleet.FAILED)
        tasks = lambda: sorted(task["outcome"] or "" for task in node.ask("why", "glue").get("tasks") or [])
        fleet.wait_until(lambda: tasks() == ["failed", "failed", "skipped"], 20, "the others have passed `fold`")
        node.run("set", "fold", "--unset", "cron")
        for other in self.nodes:
            fleet.wait_until(lambda: other.ask("show", "fold")["version"] == 2, 20, "the edit has arrived")
        node.run("retry", "cut", "--wait")
        fleet.wait_until(lambda: tasks() == ["failed"] * 3, 20, "bert's task has joined the run")
        self.assertEqual(outcomes(node.ask("retry", "glue", "--wait", "--chain")), {"post": "ok"})

    def test_retry_on_several_nodes_avoids_those_that_succeeded(self):
        node, seen = self.nodes[0], self.fleet.path("spread")
        names = sorted(other.name for other in self.nodes)
        for bad in names:
            node.add(f"each-{bad}", "--every", "30d", "--spread", "3", "--shell",
                     f"echo $KATYDID_NODE >> {seen}; test $KATYDID_NODE != {bad} -o $KATYDID_CAUSE = retry")
            self.owner_of(f"each-{bad}")
            node.run("run", f"each-{bad}", "--wait", status=fleet.FAILED)
            os.remove(seen)
            node.run("retry", f"each-{bad}", "--wait")
            with open(seen) as tasks:
                self.assertEqual(tasks.read().split(), [bad])

    def test_retry_on_every_node_has_the_inputs_of_that_node(self):
        node, seen = self.nodes[0], self.fleet.path("inputs")
        good, *bad = (other.name for other in self.nodes)
        node.add("snap", "--every", "30d", "--spread", "all", "--shell", 'echo "at=$KATYDID_NODE" >> "$KATYDID_OUTPUT"')
        node.add("copy", "--after", "snap", "--spread", "all", "--input", "AT=snap.at", "--shell",
                 f"test $KATYDID_NODE = {good} || {{ test $KATYDID_CAUSE = retry && echo $KATYDID_NODE=$AT >> {seen}; }}")
        for other in self.nodes:
            fleet.wait_until(lambda: any(job["name"] == "copy" for job in other.ask("jobs")), 20, "the job has arrived")
        node.run("run", "snap", "--wait")
        ended = lambda: [task for task in node.ask("why", "copy")["tasks"] if task["outcome"]]
        fleet.wait_until(lambda: len(ended()) == 3, 20, "all tasks have ended")
        why = node.ask("why", "copy")
        self.assertEqual({item["node"]: item["value"] for item in why["inputs"]}, {name: name for name in (good, *bad)})
        self.assertEqual([run["outcome"] for run in node.ask("retry", why["tasks"][0]["run"], "--chain")["runs"]], ["ok", "ok"])
        with open(seen) as tasks:
            self.assertCountEqual(tasks.read().split(), [f"{name}={name}" for name in bad])


if __name__ == "__main__":
    fleet_case.main()
