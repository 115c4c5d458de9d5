# test_chaos_excuses.py - each excuse of the chaos checker is counted, and without its cause the violation is reported.
import contextlib
import io
import unittest

import chaos
import chaos_rules as rules
import fleet_case
import history
from chaos_excuses import Excuse

DUE = 1000
PERIODIC = {"period_s": 100, "anchor": 0}
VOTED = {"is_at_most_once": True, "added": DUE}
SIDES = [["a"], ["b", "c"]]


def run(**facts):
    return {"job": "job", "due": DUE, "shard": "-", "token": "-", "node": "a", "run": "first", "attempt": 1, "fence": 1,
            "started": DUE, "ended": DUE + 1, "outcome": "ok", **facts}


def fault(**facts):
    return {"kind": "partition", "is_condition": False, "begin": DUE - 100, "end": DUE + 100, "disabled": [], **facts}


def evidence(job=(), **facts):
    """Returns a run with one due time of one job, which the history calls skipped."""
    row = {"due": history.text_of(DUE * 1000), "outcome": "skipped", "reason_code": "busy_running", "reason": "", "tasks": []}
    view = {"rows": {"job": [row]}, "duplicates": [], "logs": {}, "problems": [], "incomplete": []}
    return {"nodes": list("abc"), "voters": list("abc"), "begin": DUE - 10, "end": DUE + 10, "jobs": {"job": dict(job)},
            "views": {"a": view}, "faults": [], "executions": [], "requests": [], "transfers": [], "upgrades": [], "memory": [],
            "backlog": [], "releases": [], "surveys": [], **facts}


def faulty(**facts):
    return {"faults": [fault(**facts)]}


TWICE = evidence(executions=[run(), run(run="second", node="b")])
MISPLACED = evidence({"pinned_to": "b"}, executions=[run()], **faulty())
# excuse: (rule, evidence with one violation, the change that excuses it)
EXAMPLES = {
    Excuse.DUPLICATE_FAULT: (rules.repeated_runs, TWICE, faulty()),
    Excuse.MISSED_UNSETTLED: (rules.missed_runs, evidence(PERIODIC, **faulty()), faulty(begin=DUE)),
    Excuse.MISSED_DISABLED: (rules.missed_runs, evidence({**PERIODIC, "pinned_to": "b"}, **faulty(disabled=["c"])), faulty(disabled=["b"])),
    Excuse.MISSED_NO_MAJORITY: (rules.missed_runs, evidence(PERIODIC | VOTED, **faulty(disabled=["b"])), faulty(disabled=["b", "c"])),
    Excuse.MISSED_BUSY: (rules.missed_runs, evidence(PERIODIC), {"executions": [run(due=DUE - 100, started=DUE - 1)]}),
    Excuse.REQUEST_FAULT: (rules.lost_requests, evidence(VOTED, requests=[{"job": "job", "token": "x", "at": DUE}]), faulty()),
    Excuse.DEPENDENT_FAULT: (rules.lost_requests, evidence({**VOTED, "upstream": "up"}, executions=[run(job="up")]), faulty()),
    Excuse.RETRY_FAULT: (rules.missed_retries, evidence(VOTED, executions=[run(outcome="failed")]), faulty()),
    Excuse.OVERTAKEN_FAULT: (rules.fences_out_of_order, evidence(VOTED, executions=[run(started=DUE + 5), run(due=DUE + 1, fence=2)]), faulty()),
    Excuse.UNLISTED_RESTORED: (rules.unlisted_duplicates, TWICE | faulty(restored="c"), faulty(restored="a")),
    Excuse.HISTORY_RESTORED: (rules.false_history, evidence(PERIODIC, executions=[run()], **faulty(restored="c")), faulty(restored="a")),
    Excuse.COPIES_STALL: (rules.wrong_copies, evidence(censuses=[{"at": DUE, "copies": {"job": []}}], **faulty()), faulty(kind="machine_stall")),
    Excuse.MISPLACED_UNSETTLED: (rules.misplaced_runs, MISPLACED, faulty(begin=DUE)),
    Excuse.MISPLACED_SECOND_FAULT: (rules.misplaced_runs, MISPLACED, {"faults": [fault(), fault()]}),
    Excuse.MINORITY_MISSED_UNSETTLED: (rules.minority_errors, evidence({**PERIODIC, "needs_no_peer": True}, **faulty(sides=SIDES)),
                                       faulty(sides=SIDES, begin=DUE)),
    Excuse.MINORITY_VOTED_UNSETTLED: (rules.minority_errors, evidence(VOTED, executions=[run()], **faulty(sides=SIDES)),
                                      faulty(sides=SIDES, begin=DUE)),
    Excuse.MEMORY_SHORT_RUN: (rules.memory_growth, evidence(begin=0, memory=[{"bytes": size} for size in (1, 1, 2)]), {"begin": DUE}),
    Excuse.TRANSFER_DISABLED: (rules.lost_transfers, evidence(transfers=[{"at": DUE, "hash": "x", "seen": [["a", "x"], ["b", "x"]]}]),
                               faulty(begin=DUE, disabled=["c"])),
    Excuse.UPGRADE_FAULT: (rules.unstopped_upgrades, evidence(upgrades=[["offline"]]), {"upgrades": [["failed"], ["offline"]]}),
}


class Excuses(unittest.TestCase):
    def test_each_excuse_replaces_one_violation(self):
        for excuse in Excuse:
            with self.subTest(excuse.name):
                rule, guilty, change = EXAMPLES[excuse]
                self.assertEqual((len(rules.violations_of(rule, guilty)), rules.excuses(guilty)[excuse]), (1, 0))
                self.assertEqual((rules.violations_of(rule, guilty | change), rules.excuses(guilty | change)[excuse]), ([], 1))

    def test_a_fault_without_a_violation_counts_nothing(self):
        self.assertEqual(rules.excuses(evidence(PERIODIC | VOTED, executions=[run()], **faulty(begin=DUE))), {})

    def test_the_report_prints_the_counts(self):
        with contextlib.redirect_stdout(io.StringIO()) as output:
            self.assertTrue(chaos.report("title", evidence({**PERIODIC, "tasks": 3}, **faulty(begin=DUE))))
        self.assertIn(f" 3 excused: {Excuse.MISSED_UNSETTLED.value}\n", output.getvalue())
        self.assertIn(f" 0 excused: {Excuse.DUPLICATE_FAULT.value}\n", output.getvalue())


if __name__ == "__main__":
    fleet_case.main()
