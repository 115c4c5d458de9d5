# test_reasons.py - a real agent reports the same reason codes, metric labels and self-pauses whatever the wording.
import re

import fleet
import http_client
import fleet_case
import needs

JOBS = {
    "crash": ("--every", "30d", "--shell", "kill -SEGV $$"),
    "absent": ("--every", "30d", "--", "/no/such/command"),
    "pattern": ("--every", "30d", "--failure-pattern", "oops", "--shell", "echo oops"),
    "slow": ("--every", "30d", "--time-limit", "200ms", "--", "sleep", "600"),
}
CODES = {"crash": "signal", "absent": "exec_not_found", "pattern": "failure_pattern_found", "slow": "time_limit"}
LABELS = {("failed", "signal"), ("failed", "exit"), ("failed", "pattern"), ("timeout", "time_limit"),
          ("skipped", "paused_itself"), ("missed", "wait_limit")}


def counted_labels(http):
    samples = re.findall(r'katydid_outcomes_total\{[^}]*outcome="(\w+)",reason="(\w+)"\} (\d+)', http.fetch("/metrics").body.decode())
    return {(outcome, reason) for outcome, reason, count in samples if int(count)}


class Reasons(fleet_case.FleetCase):
    def check_codes(self):
        """Returns the text of the self-pause."""
        node = self.fleet.node("one")
        node.init()
        http = http_client.by_agent(node, "--slots", "1")
        for name, options in JOBS.items():
            node.add(name, *options)
        self.assertEqual({name: node.ask("run", name, "--wait", status=None)["reason_code"] for name in JOBS}, CODES)
        node.add("breaker", "--every", "1s", "--pause-after", "2", "--", "false")
        fleet.wait_until(lambda: node.ask("show", "breaker")["problem_code"] == "self_paused", 60, "the job pauses itself")
        node.add("hog", "--every", "30d", "--", "sleep", "600")
        node.add("eager", "--every", "30d", "--wait-limit", "1s", "--", "true")
        node.run("run", "hog")
        fleet.wait_until(lambda: node.status()["running"] == 1, 30, "the only slot is taken")
        self.assertEqual(node.ask("run", "eager", "--wait", status=None)["reason_code"], "wait_limit_queue")
        problem = node.ask("show", "breaker")["problem"]
        node.run("resume", "breaker")  # writes the skip record
        fleet.wait_until(lambda: counted_labels(http) >= LABELS, 30, "every label is counted")
        node.run("cancel", "hog")
        return problem

    def test_codes_and_labels(self):
        self.assertIn("paused itself", self.check_codes())

    @needs.hooks
    def test_codes_and_labels_with_scrambled_wording(self):
        self.fleet.environment["KATYDID_SCRAMBLE"] = "1"
        self.assertNotIn("paused", self.check_codes())


if __name__ == "__main__":
    fleet_case.main()
