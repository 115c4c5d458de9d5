# test_foreign_results.py - a restricted key's jobs cannot hold up a job that follows all failures of the fleet.
import pathlib

import fleet
import fleet_case

FAILURE_COUNT = 12


class ForeignResults(fleet_case.FleetCase):
    def handle(self, *jobs):
        """Lets the jobs fail while their handler is busy. Returns the order in which it then gets them."""
        one = self.fleet.first_node()
        guest = ("--operator", one.operator("guest", "--namespace", "lab", *fleet.USER))
        gate, handled = pathlib.Path(self.fleet.path("gate")), pathlib.Path(self.fleet.path("handled"))
        one.add("on-failure", "--after", "*", "--outcome", "not-ok", "--shell",
                f"until [ -e {gate} ]; do sleep 0.1; done; echo $KATYDID_UPSTREAM_JOB >>{handled}")
        one.add("backup", "--", "false")
        one.run(*guest, "add", "lab/noisy", *fleet.USER, "--", "false")
        for job in jobs:
            one.run("run", job, "--wait", status=fleet.FAILED)
        gate.touch()
        fleet.wait_until(lambda: handled.exists() and len(handled.read_text().split()) == len(jobs), 60, "all are handled")
        return handled.read_text().split()

    def test_the_owners_failure_passes_those_of_a_restricted_key(self):
        handled = self.handle(*["lab/noisy"] * FAILURE_COUNT, "backup")
        self.assertLess(handled.index("main/backup"), FAILURE_COUNT // 2)

    def test_the_owners_results_do_not_starve_those_of_a_restricted_key(self):
        handled = self.handle(*["backup"] * 3, "lab/noisy", *["backup"] * FAILURE_COUNT)
        self.assertLess(handled.index("lab/noisy"), FAILURE_COUNT // 2)

    def test_results_that_wait_for_the_owners_job_have_a_share_of_the_disk(self):
        one = self.fleet.node("one")
        one.init()
        one.start("--store-size", "1M")
        guest = ("--operator", one.operator("guest", "--namespace", "lab", *fleet.USER))
        one.add("on-failure", "--after", "*", "--outcome", "not-ok", "--event", "go", "--", "sleep", "999")
        one.run(*guest, "apply", *fleet.USER, "-", stdin="katydid: 1\nnamespace: lab\njobs:\n" + "".join(
            f"  f{number}: {{every: 1s, run: ['false']}}\n" for number in range(30)))
        fleet.wait_until(lambda: one.ended("on-failure", "missed"), 60, "the oldest are given up")
        self.assertRegex(" ".join(one.status()["problems"]), "on-failure.*waiting runs")
        one.run("emit", "go")  # the owner has exceeded nothing


if __name__ == "__main__":
    fleet_case.main()
