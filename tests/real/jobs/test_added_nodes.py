# test_added_nodes.py - a node that an edit or a label adds to a `--spread all` job owes no task of an earlier run.
import pathlib

import fleet
import fleet_case
import suite
import webhook

EVERYWHERE = "--spread", "all", "--workers"


class AddedNodes(fleet_case.FleetCase):
    def setUp(self):
        self.one = self.fleet.first_node()
        self.two = self.fleet.join("two", self.one, "--label", "site=b")
        self.worker = self.fleet.join("w", self.one, "--worker", "--label", "site=b")
        self.one.run("label", "one", "site=a")
        self.one.add("first", "--node", "one", "--", "true")

    def await_drop(self):
        fleet.wait_until(lambda: "finding_requests_dropped" in self.one.job_findings(), 30, "status names the drop")

    def await_no_problem(self):
        fleet.wait_until(lambda: self.one.run("status", status=None).returncode == 0, 30, "status has no problem")

    def test_an_edit_repeats_no_earlier_cause(self):
        log = pathlib.Path(self.fleet.path("starts"))
        log.touch()
        jobs = {"after": ("--after", "first"), "event": ("--event", "go"), "manual": ()}
        for name, trigger in jobs.items():
            self.one.add(name, *trigger, *EVERYWHERE, "--where", "site=a", "--shell", f"echo {name} $KATYDID_NODE >>{log}")

        def fire(*nodes):
            for command in ("run", "first"), ("emit", "go"), ("run", "manual"):
                self.one.run(*command)
            wanted = sorted(f"{name} {node}" for name in jobs for node in nodes)
            fleet.wait_until(lambda: len(log.read_text().splitlines()) >= len(wanted), 60, "the tasks start")
            self.assertEqual(sorted(log.read_text().splitlines()), wanted)

        fire("one")
        for name in jobs:
            self.one.run("set", name, "--where", "site=b")
        fleet.wait_until(lambda: len(self.worker.ask("jobs")) == len(jobs), 60, "the worker has the jobs")
        self.one.stop()
        self.one.start()  # the upstream job's owner then offers its results again
        fire("one", "two", "w")
        for name in jobs:  # a job's runs start in order, so none is still to come
            self.one.run("run", name, "--wait")
        self.assertEqual(len(log.read_text().splitlines()), 5 * len(jobs))

    def test_an_offline_node_that_stays_selected_runs_its_task(self):
        self.worker.stop()
        self.one.add("step", "--after", "first", *EVERYWHERE, "--where", "site=b", "--", "true")
        self.one.add("manual", *EVERYWHERE, "--where", "site=b", "--", "true")
        self.one.run("run", "manual")
        self.one.run("run", "first", "--wait", status=None)
        for name in "step", "manual":
            for edit in ("--where", "site=typo"), ("--where", "site=b", "--not-node", "one"):
                self.one.run("set", name, *edit)
        self.worker.start()
        for name in "step", "manual":
            fleet.wait_until(lambda: self.worker.ended(name, "ok"), 60, f"the worker has run {name}")

    def test_a_node_that_is_added_again_repeats_nothing(self):
        log = pathlib.Path(self.fleet.path("starts"))
        self.one.add("job", *EVERYWHERE, "--shell", f"echo $KATYDID_NODE >>{log}")
        self.one.run("run", "job", "--wait")
        self.one.run("set", "job", "--where", "site=a")
        fleet.wait_until(lambda: not self.worker.ask("jobs"), 60, "the worker drops the job")
        self.one.run("run", "job", "--wait")
        self.one.run("set", "job", "--unset", "where")
        for number in range(9):  # more than the versions that a definition lists
            self.one.run("set", "job", "--note", f"edit {number}")
        self.two.stop()
        self.two.start()
        self.one.run("run", "job", "--wait")
        self.assertEqual(sorted(log.read_text().split()), 3 * ["one"] + 2 * ["two"] + 2 * ["w"])

    def test_a_step_that_matches_no_node_is_missed_and_can_be_retried(self):
        self.one.add("step", "--after", "first", *EVERYWHERE, "--where", "site=typo", "--", "true")
        self.one.add("last", "--after", "step", "--", "true")
        self.assertIn("no eligible node", self.one.run("run", "step", status=fleet.FAILED).stderr)
        self.assertIn("step: missed: no eligible node", self.one.run("run", "first", "--chain", status=fleet.FAILED).stdout)
        self.one.run("set", "step", "--where", "site=b")
        self.await_drop()
        self.assertIn("no node has site=typo", self.one.run("doctor", "step", status=fleet.FAILED).stdout)
        self.one.run("retry", "first", "--chain")
        self.assertEqual(len(self.one.ended("last", "ok")), 1)
        self.await_no_problem()

    @suite.slow
    def test_an_event_that_matches_no_node_is_missed_and_can_be_retried(self):
        self.one.add("job", "--event", "go", *EVERYWHERE, "--where", "site=typo", "--", "true")
        self.one.run("emit", "go", "--expires", "2s")
        fleet.wait_until(lambda: self.one.ended("job", "missed"), 180, "the event is recorded")
        self.one.run("set", "job", "--where", "site=b")
        self.await_drop()
        self.one.run("retry", "job", "--wait")
        self.await_no_problem()

    @suite.slow
    def test_a_step_that_is_moved_off_its_offline_node_is_missed(self):
        self.one.add("step", "--after", "first", "--spread", "all", "--node", "two", "--", "true")
        self.one.add("event", "--event", "go", "--spread", "all", "--node", "two", "--", "true")
        self.two.stop()
        self.one.run("run", "first", "--wait", status=None)
        self.one.run("set", "step", "--node", "one")
        self.one.run("emit", "go", "--expires", "5s")
        self.one.run("set", "event", "--node", "w")
        self.two.start()
        for name in "step", "event":
            fleet.wait_until(lambda: self.one.ended(name, "missed"), 120, f"{name} is recorded")

    def post(self, job):
        self.assertEqual(webhook.post(self.one.run("hook", "add", job).stdout.strip(), "order 7")[0], 202)

    def test_a_webhook_request_that_matches_no_node_is_missed_and_can_be_retried(self):
        self.one.add("job", *EVERYWHERE, "--where", "site=typo", "--", "true")
        self.post("job")
        fleet.wait_until(lambda: self.one.ended("job", "missed"), 60, "the request is recorded")
        self.one.run("set", "job", "--where", "site=b")
        self.assertIn("order 7", self.one.run("retry", "job", "--wait").stdout)
        self.await_no_problem()

    @suite.slow
    def test_a_label_that_leaves_its_offline_node_ends_what_waited_for_it(self):
        self.one.run("label", "w", "tier=x")
        self.one.add("step", "--after", "first", *EVERYWHERE, "--where", "tier=x", "--", "true")
        self.one.add("hooked", *EVERYWHERE, "--where", "tier=x", "--", "true")
        self.two.stop()  # so that the node that gets the label is also the first replica
        self.worker.stop()
        fleet.wait_until(lambda: [node["name"] for node in self.one.ask("members", status=None)["items"] if node["state"] == "alive"] == ["one"], 90, "both are offline")
        self.one.run("run", "first", "--wait", status=None)
        self.post("hooked")
        self.one.run("label", "one", "tier=x")
        self.one.run("label", "w", "tier-")
        self.two.start()
        self.worker.start()
        for name in "step", "hooked":
            rows = fleet.wait_until(lambda: self.one.ended(name, "missed"), 120, f"{name} is recorded")
            self.assertEqual([row["reason_code"] for row in rows], ["nodes_replaced"])

    def test_a_worker_that_becomes_a_peer_repeats_no_earlier_run(self):
        log = pathlib.Path(self.fleet.path("starts"))
        self.one.add("job", "--spread", "all", "--where", "site=b", "--shell", f"echo $KATYDID_NODE >>{log}")
        self.one.run("run", "job", "--wait")
        self.one.run("role", "w", "peer")
        fleet.wait_until(lambda: len(self.worker.ask("jobs")) == 2, 60, "the new peer has the jobs")
        self.one.run("run", "job", "--wait")
        self.assertEqual(sorted(log.read_text().split()), ["two", "two", "w"])

    def test_a_retry_on_a_removed_node_is_refused(self):
        self.one.add("job", "--spread", "all", "--node", "two", "--", "false")
        self.one.run("run", "job", "--wait", status=fleet.FAILED)
        self.one.run("set", "job", "--node", "one")
        self.assertIn("no longer selects two", self.one.run("retry", "job", status=fleet.FAILED).stderr)

    def test_a_scheduled_chain_reports_its_step_without_nodes_unless_that_is_paused(self):
        self.one.add("nightly", "--", "true")
        for name in "step", "paused":
            self.one.add(name, "--after", "nightly", *EVERYWHERE, "--where", "site=typo", "--", "true")
        self.one.run("pause", "paused")
        self.one.run("set", "nightly", "--every", "2s", "--count", "1")
        for name, outcome in ("step", "missed"), ("paused", "skipped"):
            fleet.wait_until(lambda: self.one.ended(name, outcome), 60, f"{name} is recorded")
            self.one.run("set", name, "--where", "site=b")
        self.await_drop()
        self.one.run("retry", "step", "--wait")
        self.await_no_problem()

    def test_a_purge_does_not_turn_a_finished_step_into_a_missed_one(self):
        self.one.add("step", "--after", "first", *EVERYWHERE, "--node", "w", "--", "true")
        self.one.run("run", "first", "--chain")
        self.worker.stop()
        self.one.run("expel", "w", "--purge")
        self.one.run("run", "first", "--chain", status=fleet.FAILED)
        self.assertEqual(len(self.one.ended("step", "missed")), 1)

    def test_a_move_misses_no_run_that_the_former_node_did_not_owe(self):
        self.one.add("each", "--spread", "all", "--", "true")
        self.one.add("last", "--after", "each", "--node", "one", "--", "true")
        steps = [f"step{number}" for number in range(8)]  # so that each peer is the first replica of some
        for step in steps:
            self.one.add(step, "--after", "each", "--spread", "all", "--node", "two", "--", "true")
        self.one.run("run", "each", "--on", "one")
        fleet.wait_until(lambda: self.one.ended("last", "ok"), 60, "the run has its summary")
        for step in steps:
            self.one.run("set", step, "--node", "typo")
        self.one.run("run", "each", "--chain", status=fleet.FAILED)
        self.assertEqual(len(self.one.ended(None, "missed")), len(steps))

    def test_a_node_that_is_added_between_the_inputs_of_a_join_runs_it(self):
        gate = pathlib.Path(self.fleet.path("gate"))
        self.one.add("slow", "--after", "first", "--shell", f"until [ -e {gate} ]; do sleep 0.1; done")
        for name, label in ("edited", "site=a"), ("labelled", "tier=x"):
            self.one.add(name, "--after", "first", "--after", "slow", "--spread", "all", "--where", label, "--", "true")
        self.one.run("label", "one", "tier=x")
        self.one.run("run", "first", "--wait")
        self.one.run("set", "edited", "--unset", "where")
        self.one.run("label", "two", "tier=x")
        gate.touch()
        for name in "edited", "labelled":
            fleet.wait_until(lambda: [row for row in self.one.ended(name, "ok") if len(row.get("tasks", ())) == 2], 60, f"{name} has run on both")


if __name__ == "__main__":
    fleet_case.main()
