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

FLEETS = {"busy": ["--nodes", "5", "--nat", "1"],
          "quiet": ["--nodes", "7", "--nat", "2", "--faults", "switch_off", "power_cut"]}


def first_execution(evidence, job):
    return next(execution for execution in evidence["executions"] if execution["job"] == job and execution["outcome"])


class Chaos(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        with tempfile.TemporaryDirectory() as folder:
            runs = {load: subprocess.Popen([sys.executable, "-B", chaos.__file__, "--minutes", "3", "--seed", "1",
                                            "--keep", folder, "--load", load, *options]) for load, options in FLEETS.items()}
            cls.statuses = {load: run.wait() for load, run in runs.items()}
            if set(cls.statuses.values()) == {fleet_case.SKIPPED}:
                raise unittest.SkipTest("needs root, network namespaces and nftables")
            with open(os.path.join(folder, "busy", "evidence.json"), encoding="utf-8") as file:
                cls.original = json.load(file)

    def setUp(self):
        self.evidence = copy.deepcopy(self.original)

    def check_found(self, rule, falsify):
        """Checks that `falsify` adds violations of `rule`. Faults are removed first, so that none can excuse them."""
        self.evidence["faults"] = []
        before = list(rule(self.evidence))
        falsify()
        self.assertGreater(len(list(rule(self.evidence))), len(before))

    def repeat_a_run(self):
        first = first_execution(self.evidence, "on-request")
        self.evidence["executions"] = [execution for execution in self.evidence["executions"]
                                       if execution is first or execution["due"] != first["due"]]
        return first, lambda: self.evidence["executions"].append({**first, "run": "0" * 32, "started": first["ended"] + 60})

    def forget(self, job):
        self.evidence["executions"] = [execution for execution in self.evidence["executions"] if execution["job"] != job]

    def test_all_rules_hold(self):
        self.assertEqual(self.statuses, {"busy": 0, "quiet": 0})

    def test_a_repeat_is_excused_only_by_a_fault_within_ten_seconds(self):
        first, repeat = self.repeat_a_run()
        repeat()
        self.evidence["executions"] = [execution for execution in self.evidence["executions"] if execution["due"] == first["due"]]
        for delay, count in ((9, 0), (11, 1)):
            self.evidence["faults"] = [{"is_condition": False, "begin": first["ended"] + delay, "end": first["ended"] + 70}]
            self.assertEqual(len(list(chaos_rules.repeated_runs(self.evidence))), count)

    def test_an_unlisted_duplicate_is_found(self):
        self.check_found(chaos_rules.unlisted_duplicates, self.repeat_a_run()[1])

    def test_a_missed_due_time_is_found(self):
        for job in ("frequent", "pinned", "everywhere", "sharded"):
            self.check_found(chaos_rules.missed_runs, lambda: self.forget(job))

    def test_a_lost_request_or_dependent_run_is_found(self):
        for job in ("on-request", "third-step"):
            self.check_found(chaos_rules.lost_requests, lambda: self.forget(job))

    def test_false_history_is_found(self):
        view = self.evidence["views"]["n2"]
        self.check_found(chaos_rules.false_history, lambda: view["logs"].update(dict.fromkeys(view["logs"], "")))
        self.check_found(chaos_rules.false_history, view["rows"]["calendar"].clear)
        self.check_found(chaos_rules.false_history, lambda: [row.update(outcome="missed") for row in view["rows"]["slow"]])
        self.check_found(chaos_rules.false_history, lambda: [row.update(run="0" * 32) for row in view["rows"]["on-event"]])

    def test_a_remaining_problem_is_found(self):
        self.check_found(chaos_rules.unhealed, lambda: self.evidence["views"]["n2"]["problems"].append("n3 is offline"))

    def test_growing_memory_is_found(self):
        self.evidence["end"] += chaos_rules.MEMORY_RUN_MIN_S
        self.evidence["memory"] = [{"bytes": 4e6}] * 9
        self.check_found(chaos_rules.memory_growth, lambda: self.evidence["memory"].extend([{"bytes": 5e6}] * 3))


if __name__ == "__main__":
    fleet_case.main()
