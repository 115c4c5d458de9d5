# test_chain_runs.py - `runs --chain`, `cancel`, `retry`, backfills, `why` and `status` treat a chain run as a whole.
import os
import pathlib
import subprocess

import fleet
import fleet_case
import released
import suite

DAYS = ("--from", "2025-06-01T00:00:00Z", "--until", "2025-06-04T00:00:00Z")
DIAMOND = {"first": "daily: '02:00', not_after: '2026-01-01T00:00'", "left": "after: {job: first}",
           "right": "after: {job: first}, spread: shards 2", "merge": "after: {jobs: [left, right]}",
           "sweep": "after: {job: merge, outcome: any}"}


class ChainRuns(fleet_case.FleetCase):
    def setUp(self):
        self.node = self.fleet.first_node()

    def define(self, **jobs):
        """Each job logs its inputs, sleeps if NAME.slow exists, and fails if NAME.bad, NAME.NODE or NAME.DAY does."""
        script = ("echo $KATYDID_UPSTREAM_JOB $KATYDID_UPSTREAM_OUTCOME $KATYDID_UPSTREAM_RUNS $X >> @; "
                  "[ ! -e @.slow ] || exec sleep 100; [ ! -e @.bad -a ! -e @.$KATYDID_NODE -a ! -e @.${KATYDID_ROOT_DUE%T*} ]")
        self.node.run("apply", *fleet.USER, "-", stdin="katydid: 1\njobs:\n" + "".join(
            f"  {name}: {{{keys}, shell: '{script.replace('@', self.fleet.path(name))}'}}\n" for name, keys in jobs.items()))

    def toggle(self, *names):
        for path in map(self.fleet.path, names):
            if os.path.exists(path):
                os.remove(path)
            else:
                pathlib.Path(path).touch()

    def log(self, name):
        path = pathlib.Path(self.fleet.path(name))
        return path.read_text().splitlines() if path.exists() else []

    def starts(self):
        return "".join(str(len(self.log(name))) for name in DIAMOND)

    def chains(self, name="first", *options):
        return self.node.ask("runs", name, "--chain", *options)["items"]

    def await_outcomes(self, *outcomes):
        fleet.wait_until(lambda: tuple(chain["outcome"] for chain in self.chains()) == outcomes, 20, f"the chain runs are {outcomes}")

    def test_failure_is_shown_and_continued(self):
        self.define(**DIAMOND)
        self.toggle("left.bad", "right.bad", "sweep.bad")
        self.assertIn("chain run", self.node.run("run", "first", "--wait").stderr)
        self.await_outcomes("failed")
        chain = self.chains()[0]["run"][:8]
        self.assertRegex(self.node.run("runs", "first", "--chain").stdout, chain + " +failed +ok +failed +failed +- +failed")
        for command in (("status",), ("why", "first"), ("why", "merge"), ("runs", chain, "--chain")):
            self.assertIn(f"`katydid retry {chain}`", self.node.run(*command, status=None).stdout)
        self.assertRegex(self.node.run("graph").stdout, r"(?s)left.*- right.*- merge.*- sweep")
        self.node.run("retry", "sweep", "--wait", status=fleet.FAILED)
        self.assertEqual(self.log("sweep"), ["main/merge skipped -"] * 2)
        self.toggle("left.bad", "right.bad")
        self.assertEqual(self.node.ask("retry", "merge", "--wait", status=fleet.FAILED)["retried"], ["left", "right"])
        self.toggle("sweep.bad")
        self.assertEqual(self.node.ask("retry", chain, "--chain")["retried"], ["sweep"])
        self.assertEqual(self.starts(), "12414")
        self.assertEqual(*self.log("sweep")[2:])
        self.assertEqual(self.chains("first", "--failed"), [])

    def test_steps_with_another_number_of_shards_stay_in_their_chain_run(self):
        self.define(**DIAMOND)
        for job in "right", "merge":
            self.toggle(f"{job}.bad")
            self.node.run("run", "first", "--chain", status=fleet.FAILED)
            self.toggle(f"{job}.bad")
            self.node.run("set", job, "--shards", "3")
            chain = self.chains()[0]["run"][:8]
            self.assertIn(f"chain run {chain} of first", self.node.run("why", job).stdout)
            self.node.run("retry", chain, "--chain")
            self.assertEqual(self.chains("first", "--failed"), [])

    def test_retry_with_fewer_shards_passes_on_no_old_files(self):
        self.node.add("split", "--shards", "3", "--attach", __file__, "--collect", "part", "--shell", "echo >part; [ $KATYDID_SHARD$KATYDID_SHARDS != 13 ]")
        self.node.add("sum", "--after", "split", "--upstream-files", "--shell", "cat $KATYDID_UPSTREAM_FILES/split/*/part | wc -l")
        self.node.run("run", "split", "--chain", status=fleet.FAILED)
        self.node.run("set", "split", "--shards", "2")
        self.node.run("retry", "split", "--chain")
        self.assertEqual(self.node.run("logs", "sum").stdout, "2\n")

    def test_retry_that_cannot_work_is_refused_with_what_does(self):
        worker = self.fleet.join("w", self.node, "--worker", "--label", "site=a")
        self.node.run("label", "one", "site=a")
        self.define(first="where: {site: a}, node: one", each="after: {job: first}, spread: all, workers: true, where: {site: a}")
        self.toggle("each.w")
        self.node.run("run", "first", "--chain", status=fleet.FAILED)
        self.assertIn("retry it on a peer", worker.run("retry", "each", status=fleet.FAILED).stderr)
        key = "--operator", self.node.operator("lab", "--namespace", "main", "--label", "site=b")
        self.assertIn("none of the nodes of each", self.node.run(*key, "retry", "each", status=fleet.FAILED).stderr)
        self.node.run("label", "w", "site=c")
        self.assertIn("`katydid retry first --again`", self.node.run("retry", "each", status=fleet.FAILED).stderr)
        self.node.run("retry", "first", "--again", "--chain")

    def test_removing_the_node_that_failed_does_not_hide_the_stopped_chain(self):
        self.fleet.join("two", self.node, "--label", "site=a")
        self.node.run("label", "one", "site=a")
        self.define(first="node: one", each="after: {job: first}, spread: all, where: {site: a}", last="after: {job: each}")
        for removal in ("label", "two", "site=b"), ("expel", "two"):
            self.node.run("label", "two", "site=a")
            self.toggle("each.two")
            self.node.run("run", "first", "--chain", status=fleet.FAILED)
            self.toggle("each.two")
            self.node.run(*removal)
            fleet.wait_until(lambda: "a node was removed" in " ".join(self.node.run("status", status=None).stdout.split()), 20, "status says so")
            self.node.run("retry", "first", "--again", "--chain")
            fleet.wait_until(lambda: "a node was removed" not in " ".join(self.node.run("status", status=None).stdout.split()), 20, "that ends")

    def test_again_repeats_all_tasks_and_survives_a_failure(self):
        self.define(**DIAMOND)
        chain = self.node.ask("run", "first", "--chain", "--env", "X=7")["chain_run"]
        self.assertIn("--again", self.node.run("retry", "right", status=fleet.FAILED).stderr)
        self.toggle("right.bad")
        self.node.run("retry", "right", "--again", "--chain", status=fleet.FAILED)
        self.toggle("right.bad")
        self.node.run("retry", chain, "--chain")
        self.assertEqual((self.starts(), len(set(self.log("right")))), ("11623", 1))
        self.assertEqual(self.node.ask("retry", chain, "--again", "--chain")["chain_run"], chain)
        self.assertEqual((self.starts(), self.log("first")), ("22834", ["7", "7"]))

    def test_a_run_that_again_has_replaced_is_not_retried(self):
        self.define(**DIAMOND)
        self.toggle("left.bad")
        self.node.run("run", "first", "--chain", status=fleet.FAILED)
        failed = self.node.runs("left")[0]["run"]
        self.toggle("left.bad")
        self.node.run("retry", self.chains()[0]["run"], "--again", "--chain")
        self.assertIn("outdated inputs", self.node.run("retry", failed, status=fleet.FAILED).stderr)

    def test_missing_repeats_no_day_of_another_schedule(self):
        self.define(first=DIAMOND["first"])
        self.node.run("run", "first", *DAYS, "--wait")
        self.define(first=DIAMOND["first"].replace("02:00", "03:00"))
        self.assertIn("another schedule", self.node.run("run", "first", *DAYS, "--missing", status=fleet.FAILED).stderr)

    def test_step_added_later_on_every_node(self):
        self.define(first=DIAMOND["first"], left=DIAMOND["left"])
        self.toggle("first.bad", "late.bad")
        chain = self.node.ask("run", "first", "--chain", status=fleet.FAILED)["chain_run"]
        self.define(late="after: {job: left}, spread: all")
        self.toggle("first.bad")
        self.node.run("retry", "left", "--chain", status=fleet.FAILED)
        self.assertEqual(self.chains(chain)[0]["run"], chain)
        self.toggle("late.bad")
        self.node.run("retry", chain, "--chain")
        self.node.run("retry", "late", "--again", "--chain")
        self.assertEqual(self.log("late"), self.log("late")[:1] * 3)

    def test_unreached_tasks_follow_the_retry_before_them(self):
        two = self.fleet.join("two", self.node)
        self.define(first="node: one", left="after: {job: first}, spread: all", late="after: {job: left}, spread: all")
        fleet.wait_until(lambda: not any(two.run("show", job, status=None).returncode for job in ("left", "late")), 20, "two has the jobs")
        for faults, retried, starts in (["left.two"], ["left"], 2), (["left.two", "late.one"], ["left", "late"], 2 + 3):
            self.toggle(*faults)
            self.node.run("run", "first", "--chain", status=fleet.FAILED)
            self.toggle(*faults)
            self.assertEqual(self.node.ask("retry", "first", "--chain")["retried"], retried)
            self.assertEqual(len(self.log("late")), starts)

    def test_pending_retry_does_not_end_a_step(self):
        self.node.add("first", "--", "true")
        self.node.add("next", "--after", "first", "--retry", "1", "--retry-delay", "1s", "--shell", "[ $KATYDID_ATTEMPT = 2 ]")
        self.node.run("run", "first", "--wait", "--chain")
        self.assertEqual([row["attempt"] for row in self.node.ended("next", "ok")], [2])

    def test_cancel_spares_the_clean_up_and_other_chain_runs(self):
        self.define(first=DIAMOND["first"], left=DIAMOND["left"], sweep="after: {job: left, outcome: any}")
        self.toggle("left.slow")
        chains = [self.node.ask("run", "first", "--wait")["run"] for _ in range(4)]
        answer = self.node.ask("cancel", chains[0])["chain_runs"]
        self.assertEqual(answer, [{"run": chains[0], "cancelled": ["left"], "clean_up": ["sweep"], "not_cancelled": []}])
        self.await_outcomes(None, None, None, "cancelled")
        step = fleet.wait_until(lambda: self.chains(chains[1])[0]["steps"][1]["run"], 20, "the next step starts")
        self.node.run("cancel", step, "--chain", "--job", "first", status=fleet.FAILED)
        self.node.run("cancel", step, "--chain")
        self.node.run("cancel", "first")
        self.await_outcomes(*["cancelled"] * 4)
        self.assertEqual(len(self.log("sweep")), 4)
        self.assertIn("its step in the chain run", self.node.run("history", "left").stdout)
        self.toggle("left.slow")
        self.node.run("retry", chains[3], "--chain")

    def test_id_outlasts_a_failed_attempt(self):
        self.node.add("first", "--retry", "1", "--shell", "[ $KATYDID_ATTEMPT = 2 ]")
        self.node.add("next", "--after", "first", "--", "sleep", "100")
        self.node.run("run", "first", "--wait")
        chain = self.chains()[0]["run"]
        for command in (("runs", chain, "--chain"), ("cancel", chain)):
            self.assertEqual(self.node.run(*command).stderr, "")
        self.await_outcomes("cancelled")
        self.node.run("set", "next", "--", "true")
        self.node.run("retry", chain, "--chain")

    def test_cancel_names_a_step_beyond_the_key(self):
        self.node.add("first", "--", "true")
        self.node.add("other/next", "--after", "main/first", "--", "sleep", "100")
        key = self.node.operator("ann", "--namespace", "main", "--user", fleet.LOGIN)
        self.node.run("run", "first", "--wait")
        answer = self.node.ask("cancel", "first", "--operator", key, status=fleet.PARTIAL)
        self.assertEqual(answer["chain_runs"][0]["not_cancelled"], ["other/next"])
        self.node.run("cancel", "other/next")

    @suite.slow
    @released.may_join
    def test_cancel_reaches_a_step_on_an_old_node(self):
        self.fleet.join("old", self.node, binary=released.binary("1.1.0"))
        self.define(first="node: one", left="after: {job: first}, node: old")
        self.toggle("left.slow")
        chain = self.node.ask("run", "first", "--wait")["run"]
        fleet.wait_until(lambda: self.log("left") and self.chains()[0]["steps"][1]["run"], 30, "the step runs")
        self.assertIn("node old is older", self.node.run("cancel", chain).stderr)
        self.await_outcomes("cancelled")

    def test_backfill_continues_the_day_that_failed(self):
        self.define(**DIAMOND)
        self.toggle("left.2025-06-02")
        self.assertRegex(self.node.run("run", "first", *DAYS, "--wait", status=fleet.FAILED).stderr, "2025-06-02.*step left")
        self.assertIn("left", self.node.run("status", status=fleet.FAILED).stdout)
        self.toggle("left.2025-06-02")
        answer = self.node.ask("run", "first", *DAYS, "--missing", "--chain")
        self.assertEqual([day["retried"] for day in answer["incomplete"]], [["left"]])
        self.assertEqual(self.starts(), "34634")
        self.node.run("status")
        self.assertIn("nothing is missing", self.node.run("run", "first", *DAYS, "--missing").stderr)

    def test_serial_chain_refuses_a_retry_beside_another_chain_run(self):
        self.define(first="serial_chain: yes", left=DIAMOND["left"])
        good = self.node.ask("run", "first", "--chain")
        self.toggle("left.bad")
        bad = self.node.ask("run", "first", "--chain", status=fleet.FAILED)
        self.toggle("left.bad", "left.slow")
        other = self.node.ask("run", "first", "--wait")["run"][:8]
        for form in ([bad["chain_run"]], [bad["chain"][0]["run"]], [good["chain"][0]["run"], "--again"]):
            self.assertIn(f"`katydid cancel {other}`", self.node.run("retry", *form, status=fleet.FAILED).stderr)
        self.node.run("cancel", other)
        self.await_outcomes("cancelled", "failed", "ok")
        self.toggle("left.slow")
        self.node.run("retry", bad["chain_run"], "--chain")

    def test_serial_backfill_continues_one_day_at_a_time(self):
        self.define(first=DIAMOND["first"], left=DIAMOND["left"])
        self.node.add("last", "--after", "left", "--shell", "sleep 0.2; echo end >> " + self.fleet.path("left"))
        self.toggle("left.bad")
        self.node.run("run", "first", *DAYS[:3], "2025-06-03T00:00:00Z", "--wait", status=fleet.FAILED)
        self.toggle("left.bad", "left")
        self.node.run("set", "first", "--serial-chain")
        answer = self.node.run("run", "first", *DAYS, "--missing", "--wait", "--env", "X=7")
        self.assertEqual([line.split()[0] for line in self.log("left")], ["main/first", "end"] * 3)
        self.assertIn("waiting for chain run", answer.stderr)

    def test_clean_up_waits_for_the_slowest_node_of_a_retry(self):
        self.fleet.join("two", self.node)
        log, fixed = self.fleet.path("order"), self.fleet.path("fixed")
        self.node.add("first", "--spread", "all", "--shell", f"test -e {fixed} && (test $KATYDID_NODE = one || sleep 1.5)")
        self.node.add("next", "--after", "first", "--spread", "all", "--shell", f"echo next >> {log}")
        self.node.add("sweep", "--after", "next", "--outcome", "any", "--shell", f"echo sweep >> {log}")
        self.node.run("run", "first", "--chain", status=fleet.FAILED)
        self.toggle("fixed")
        self.node.run("retry", "first", "--chain")
        self.assertEqual(self.log("order"), ["sweep", "next", "next", "sweep"])

    @suite.slow
    def test_exit_code_follows_a_first_step_that_a_late_task_repairs(self):
        two = self.fleet.join("two", self.node)
        self.define(first="spread: all", left="after: {job: first}, node: one")
        two.stop()
        with subprocess.Popen(self.node.command("run", "first", "--chain"), stdout=subprocess.PIPE, text=True,
                              env=self.fleet.environment) as command:
            self.assertIn("first: missed", command.stdout.readline())
            two.start()
            self.assertIn("first: ok, took", command.communicate(timeout=60)[0])
        self.assertEqual(command.returncode, fleet.DONE)

    def test_wait_that_loses_its_agent_does_not_advise_a_second_run(self):
        self.toggle("first.slow")
        self.define(first="node: one")
        with subprocess.Popen(self.node.command("run", "first", "--wait"), stderr=subprocess.PIPE, text=True,
                              env=self.fleet.environment) as command:
            fleet.wait_until(lambda: self.log("first"), 20, "the job runs")
            self.node.kill()
            said = command.communicate(timeout=60)[1]
        self.assertIn("katydid history", said)
        self.assertNotIn("repeat", said)

    def test_clean_up_follows_a_cancel_between_two_attempts(self):
        self.define(first="node: one", left="after: {job: first}, spread: all", sweep="after: {job: left, outcome: any}")
        self.node.run("set", "first", "--retries", "2", "--retry-delay", "1h")
        self.toggle("first.bad")
        self.node.run("run", "first")
        fleet.wait_until(lambda: any(run.get("exit_code") == 1 for run in self.node.ask("runs", "first")["items"]), 10, "the retry waits")
        self.node.run("cancel", "first")
        fleet.wait_until(lambda: self.log("sweep"), 20, "the clean-up has run")

    @suite.slow
    def test_run_that_is_dropped_beside_another_starts_no_clean_up(self):
        self.toggle("first.slow")
        self.define(first="node: one", sweep="after: {job: first, outcome: any}", alarm="after: {job: first, outcome: not-ok}")
        self.node.run("run", "first")
        fleet.wait_until(lambda: self.log("first"), 20, "the first step runs")
        self.node.run("pause", "first")
        self.node.run("set", "first", "--every", "1s")
        fleet.wait_until(lambda: self.log("alarm"), 90, "the skipped due time is reported, after a minute")
        self.assertEqual(self.node.runs("sweep"), [])
        self.node.run("cancel", "first")
        fleet.wait_until(lambda: self.log("sweep"), 20, "the clean-up has run")

    def test_steps_that_leave_during_a_run(self):
        gate = self.fleet.path("gate")
        self.node.add("first", "--", "true")
        self.node.add("left", "--after", "first", "--shell", f"touch {gate}; while test -e {gate}; do sleep 0.1; done")
        self.define(right="after: {job: left}", merge="after: {job: right}", sweep=DIAMOND["sweep"])
        for edit, outcome in (("rm", "right"), "cancelled"), (("set", "merge", "--after", "first"), "missed"):
            chain = self.node.ask("run", "first", "--wait")["run"]
            fleet.wait_until(lambda: os.path.exists(gate), 20, "the second step runs")
            self.node.run(*edit)
            os.remove(gate)
            self.assertEqual(fleet.wait_until(lambda: self.chains(chain)[0]["outcome"], 20, "the chain run ends"), outcome)
            self.assertEqual(self.starts(), "00001")
            self.toggle("sweep")
            if outcome == "cancelled":
                self.node.run("set", "merge", "--after", "left")
        self.assertIn("merge", self.node.run("status", status=fleet.FAILED).stdout)
        self.node.run("retry", chain, "--chain")
        self.assertEqual(self.starts(), "00011")

    def test_edits_beside_a_waiting_clean_up(self):
        self.toggle("left.slow")
        self.define(first="node: one", left=DIAMOND["right"], sweep="after: {job: left, outcome: any}")
        self.node.run("run", "first")
        fleet.wait_until(lambda: self.log("left"), 20, "the step runs")
        for edit in ("rm", "left"), ("set", "sweep", "--after", "first", "--outcome", "any"):
            self.assertIn("--force", self.node.run(*edit, status=fleet.FAILED).stderr)
        self.define(right=DIAMOND["left"], sweep="after: {jobs: [left, right], outcome: any}")
        self.node.stop()
        self.node.start()
        self.node.run("cancel", "first")
        fleet.wait_until(lambda: self.log("sweep"), 30, "the clean-up has run")

    def test_cancel_names_the_steps_behind_a_removed_one(self):
        self.toggle("left.slow")
        self.define(first="node: one", left=DIAMOND["left"], right="after: {job: left}")
        self.node.run("run", "first")
        fleet.wait_until(lambda: self.log("left"), 20, "the step runs")
        self.node.run("rm", "left")
        self.assertEqual(self.node.ask("cancel", "first", status=fleet.PARTIAL)["chain_runs"][0]["not_cancelled"], ["left", "right"])
        self.node.run("cancel", "left")

    @suite.slow
    @released.may_join
    def test_upgrade_starts_no_clean_up_for_an_earlier_failure(self):
        old = self.fleet.join("old", self.node, binary=released.binary("1.1.0"))
        self.define(first="node: old", left=DIAMOND["left"] + ", node: old", sweep="after: {job: left, outcome: any}, node: old")
        self.toggle("first.bad")
        self.node.run("run", "first", "--wait", status=fleet.FAILED)
        old.stop()
        old.binary = self.node.binary
        old.start()
        old.run("run", "first", "--chain", status=fleet.FAILED)
        self.assertEqual(len(self.log("sweep")), 1)

    def test_serial_chain_is_refused_where_it_cannot_hold(self):
        self.node.add("first", "--serial-chain", "--", "true")
        self.assertIn("serial_chain: yes", self.node.run("export").stdout)
        self.fleet.join("device", self.node, "--worker", start=False)
        for option in ("--spread=all", "--max-parallel=2", "--busy=allow", "--busy=replace", "--restart=always", "--after=other", "--node=device"):
            answer = self.node.run("set", "first", option, status=None)
            self.assertTrue(answer.returncode and "serial" in answer.stderr, answer)
        self.node.run("set", "first", "--unset", "serial-chain", "--spread=all")


if __name__ == "__main__":
    fleet_case.main()
