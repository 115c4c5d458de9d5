"""A short run of tools/chaos on a busy and a quiet fleet. The evidence is then falsified to show that each rule can fail."""
import copy
import json
import os
import subprocess
import sys
import tempfile
import unittest

import chaos
import chaos_rules
import fleet_case
import needs

FLEETS = {"busy": ["--nodes", "5", "--nat", "1"],
          "quiet": ["--nodes", "7", "--nat", "2", "--faults", "switch_off", "power_cut"],
          "backlog": ["--nodes", "7", "--minutes", "1", "--faults", "site_power_cut"],
          "releases": ["--nodes", "6", "--minutes", "1", "--faults", "owner_dies"]}


def first_execution(evidence, job):
    return next(execution for execution in evidence["executions"] if execution["job"] == job and execution["outcome"])


@needs.namespaces
@needs.program("nft", "curl")
class Chaos(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        with tempfile.TemporaryDirectory() as folder:
            runs = {load: subprocess.Popen([sys.executable, "-B", chaos.__file__, "--minutes", "3", "--seed", "1",
                                            "--keep", folder, "--load", load, *options]) for load, options in FLEETS.items()}
            cls.statuses = {load: run.wait() for load, run in runs.items()}
            with open(os.path.join(folder, "busy", "evidence.json"), encoding="utf-8") as file:
                cls.original = json.load(file)
            with open(os.path.join(folder, "backlog", "evidence.json"), encoding="utf-8") as file:
                cls.original["backlog"] = json.load(file)["backlog"]
            with open(os.path.join(folder, "releases", "evidence.json"), encoding="utf-8") as file:
                cls.original.update((key, value) for key, value in json.load(file).items() if key in ("releases", "surveys"))

    def setUp(self):
        self.evidence = copy.deepcopy(self.original)

    def check_found(self, rule, falsify):
        """Checks that `falsify` adds violations of `rule`. Faults are removed first, so that none can excuse them."""
        self.evidence["faults"] = []
        before = chaos_rules.violations_of(rule, self.evidence)
        falsify()
        self.assertGreater(len(chaos_rules.violations_of(rule, self.evidence)), len(before))

    def repeat_a_run(self):
        first = first_execution(self.evidence, "on-request")
        self.evidence["executions"] = [execution for execution in self.evidence["executions"]
                                       if execution is first or execution["due"] != first["due"]]
        return first, lambda: self.evidence["executions"].append({**first, "run": "0" * 32, "started": first["ended"] + 60})

    def forget(self, job):
        self.evidence["executions"] = [execution for execution in self.evidence["executions"] if execution["job"] != job]

    def test_all_rules_hold(self):
        self.assertEqual(self.statuses, dict.fromkeys(FLEETS, 0))

    def test_a_repeat_is_excused_only_by_a_fault_within_ten_seconds(self):
        first, repeat = self.repeat_a_run()
        repeat()
        self.evidence["executions"] = [execution for execution in self.evidence["executions"] if execution["due"] == first["due"]]
        for delay, count in ((9, 0), (11, 1)):
            self.evidence["faults"] = [{"is_condition": False, "begin": first["ended"] + delay, "end": first["ended"] + 70}]
            self.assertEqual(len(chaos_rules.violations_of(chaos_rules.repeated_runs, self.evidence)), count)

    def test_an_unlisted_duplicate_is_found(self):
        self.check_found(chaos_rules.unlisted_duplicates, self.repeat_a_run()[1])

    def test_a_missed_due_time_is_found(self):
        for job in ("frequent", "pinned", "everywhere", "sharded", "voted-frequent", "voted-sharded"):
            self.check_found(chaos_rules.missed_runs, lambda: self.forget(job))

    def test_a_skip_is_excused_only_if_the_job_was_busy(self):
        due = chaos_rules.due_times(self.evidence, self.evidence["jobs"]["slow"])[1]
        rerun = {**first_execution(self.evidence, "slow"), "due": due - 15, "started": due - 3, "ended": due + 1}
        self.evidence["executions"] = [rerun]
        for row in self.evidence["views"]["n1"]["rows"]["slow"]:
            row["reason_code"] = "busy_running"
        self.check_found(chaos_rules.missed_runs, lambda: rerun.update(ended=due - 1))

    def test_a_lost_request_or_dependent_run_is_found(self):
        for job in ("on-request", "third-step", "voted-event", "voted-step"):
            self.check_found(chaos_rules.lost_requests, lambda: self.forget(job))

    def test_abandoned_repeated_or_overtaken_work_is_found(self):
        task, *_, older, last = self.evidence["backlog"]
        self.check_found(chaos_rules.overtaken_requests, lambda: last.update(starts=[-1]))
        for falsify in task["ends"].clear, last["starts"].clear, lambda: older["starts"].append(0):
            self.check_found(chaos_rules.abandoned_work, falsify)

    def test_false_history_is_found(self):
        view = self.evidence["views"]["n2"]
        self.check_found(chaos_rules.false_history, lambda: view["logs"].update(dict.fromkeys(view["logs"], "")))
        self.check_found(chaos_rules.false_history, view["rows"]["calendar"].clear)
        self.check_found(chaos_rules.false_history, lambda: [row.update(outcome="missed") for row in view["rows"]["slow"]])
        self.check_found(chaos_rules.false_history, lambda: [row.update(run="0" * 32) for row in view["rows"]["on-event"]])

    def test_a_remaining_problem_is_found(self):
        self.check_found(chaos_rules.unhealed, lambda: self.evidence["views"]["n2"]["problems"].append("n3 is offline"))

    def test_a_job_on_the_wrong_worker_is_found(self):
        self.check_found(chaos_rules.wrong_views, lambda: self.evidence["views"]["n2"].update(held=["slow"]))
        self.check_found(chaos_rules.misplaced_runs, lambda: first_execution(self.evidence, "pinned").update(node="n1"))

    def test_growing_memory_is_found(self):
        self.evidence["end"] += chaos_rules.MEMORY_RUN_MIN_S
        self.evidence["memory"] = [{"bytes": 4e6}] * 9
        self.check_found(chaos_rules.memory_growth, lambda: self.evidence["memory"].extend([{"bytes": 5e6}] * 3))

    def add_fault(self, **facts):
        """Adds a fault that lasts for the whole run."""
        self.evidence["faults"].append({"is_condition": False, "begin": 0, "end": 2 * self.evidence["end"], "disabled": [], **facts})

    def test_no_fault_excuses_a_second_start(self):
        self.add_fault()
        first = first_execution(self.evidence, "voted-retried")
        for outcome, attempt, delay, count in (("failed", 2, 1, 0), ("failed", 1, 1, 1), ("failed", 2, -1, 1), ("ok", 2, 1, 1), (None, 2, 1, 1)):
            self.evidence["executions"] = [{**first, "outcome": outcome, "attempt": 1, "started": 0, "ended": 5},
                                           {**first, "attempt": attempt, "started": 5 + delay}]
            self.assertEqual(len(chaos_rules.violations_of(chaos_rules.second_starts, self.evidence)), count)

    def test_a_second_start_of_an_event_under_another_due_time_is_found(self):
        first = first_execution(self.evidence, "voted-event")
        self.check_found(chaos_rules.second_starts, lambda: self.evidence["executions"].append({**first, "due": 1}))

    def test_a_missed_retry_is_found(self):
        self.check_found(chaos_rules.missed_retries, lambda: first_execution(self.evidence, "voted-slow").update(outcome="failed"))

    def test_a_fence_out_of_order_is_found(self):
        for job, change in (("voted-slow", {"fence": 0}), ("voted-calendar", {"fence": 1 << 62}), ("voted-frequent", {"started": 1 << 40})):
            self.check_found(chaos_rules.fences_out_of_order, lambda: first_execution(self.evidence, job).update(change))

    def test_a_wrong_or_missing_file_and_a_faulty_upgrade_are_found(self):
        transfer = self.evidence["transfers"][0]
        self.check_found(chaos_rules.wrong_files, lambda: transfer.update(hash=""))
        self.check_found(chaos_rules.lost_transfers, transfer["seen"].clear)
        self.check_found(chaos_rules.unstopped_upgrades, lambda: self.evidence["upgrades"][0].append("failed"))

    def test_a_bad_version_that_spreads_or_stays_is_found(self):
        self.check_found(chaos_rules.escaped_releases, lambda: chaos_rules.bad_releases(self.evidence)[0].update(allowed=0))
        self.check_found(chaos_rules.wrong_versions, lambda: self.evidence["surveys"][-1]["served"].update(n4=None))

    def test_a_job_that_never_ran_is_found(self):
        self.check_found(chaos_rules.jobs_never_run, lambda: self.forget("voted-request"))

    def test_a_run_is_required_only_with_a_connected_majority(self):
        for disabled, is_required in (([], True), (["n3"], False)):
            self.evidence["faults"] = []
            self.add_fault(sides=[["n2", "n3"], ["n1", "n4", "n5"]], disabled=disabled)
            self.assertEqual(any(run[0] == "voted-slow" for run in chaos_rules.required_runs(self.evidence)), is_required)

    def test_a_minority_must_run_ordinary_jobs_and_no_others(self):
        self.evidence["faults"] = []
        self.add_fault(sides=[["n1"], ["n2", "n3", "n4", "n5"]])
        ordinary, voted = ({**first_execution(self.evidence, job), "node": "n1"} for job in ("frequent", "voted-slow"))
        self.evidence.update(begin=ordinary["due"] - 1, end=ordinary["due"] + 1)
        for executions, count in (([ordinary], 0), ([{**ordinary, "node": "n2"}], 1), ([ordinary, voted], 1)):
            self.evidence["executions"] = executions
            self.assertEqual(len(chaos_rules.violations_of(chaos_rules.minority_errors, self.evidence)), count)


if __name__ == "__main__":
    fleet_case.main()
