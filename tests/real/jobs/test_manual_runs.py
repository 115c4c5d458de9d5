# test_manual_runs.py - manual runs and events: which nodes they reach, and what happens when no node can run them.
import fleet
import fleet_case


class RunRequests(fleet_case.FleetCase):
    def test_backfill_announces_a_run_for_each_trigger_that_is_due(self):
        one = self.fleet.first_node()
        one.add("job", "--cron", "0 3 * * *", "--cron", "0 3,15 * * *", "--timezone", "UTC", "--", "true")
        answer = one.run("run", "job", "--from", "2026-01-01T00:00:00Z", "--until", "2026-01-02T00:00:00Z", "--wait")
        self.assertIn(f"requested {len(one.ended('job', 'ok'))} runs", answer.stdout)

    def test_manual_run_targets_the_nodes_present_when_requested(self):
        one = self.fleet.first_node()
        one.add("each", "--at", "in 5h", "--spread", "all", "--", "true")
        one.run("run", "each")
        fleet.wait_until(lambda: one.ended("each", "ok"), 20, "the online node runs the job")
        two = self.fleet.join("two", one)
        two.add("later", "--at", "in 5h", "--node", "two", "--", "true")
        two.run("run", "later", "--wait")
        self.assertEqual([row["node"] for row in two.runs("each") if row["started"]], ["one"])

        two.stop()
        fleet.wait_until(lambda: one.status()["members"]["alive"] == 1, 30, "two is offline")
        answer = one.run("run", "later", "--wait", "--within", "2s", status=fleet.FAILED)
        self.assertIn("blocked", answer.stdout)
        self.assertIn("no eligible node", answer.stdout)
        row = one.runs("later", status=fleet.PARTIAL)[0]
        self.assertEqual((row["outcome"], row["started"]), ("blocked", None))

        one.add("days", "--daily", "03:00", "--node", "two", "--", "true")
        one.run("run", "days", "--from", "4d", "--within", "2s", status=None)
        fleet.wait_until(lambda: any(row["outcome"] == "blocked" for row in one.runs("days", status=None)), 60, "the backfill expires")
        self.assertIn("katydid run days --from", one.run("retry", "days", status=fleet.FAILED).stderr)

    def test_an_event_for_a_job_that_no_node_can_run_has_an_outcome(self):
        one = self.fleet.first_node()
        two = self.fleet.join("two", one)
        fleet.wait_until(lambda: one.status()["members"]["alive"] == 2, 30, "two is online")
        one.add("nowhere", "--event", "deploy", "--where", "site=none", "--", "true")
        one.add("away", "--event", "deploy", "--node", "two", "--", "true")
        two.stop()
        # Until it is declared dead, node two may be the replica responsible for recording the outcome.
        fleet.wait_until(lambda: one.status()["members"]["dead"] == 1, 30, "two is dead")
        rows = lambda job: one.runs(job, status=None)
        for job in ("nowhere", "away"):
            fleet.wait_until(lambda job=job: f"job {job}: no eligible node" in " ".join(one.status()["problems"]), 30, "the job is suspended")
        one.run("emit", "deploy", "--expires", "5s")
        for job in ("nowhere", "away"):
            row, = fleet.wait_until(lambda job=job: rows(job), 30, f"the event has an outcome for {job}")
            self.assertEqual(row["outcome"], "blocked")
            self.assertIn("no eligible node", row["reason"])

    def test_run_of_deleted_job_can_be_cancelled(self):
        one = self.fleet.first_node()
        one.add("long", "--at", "in 5h", "--", "sleep", "600")
        one.run("run", "long")
        fleet.wait_until(lambda: [row for row in one.runs("long") if row["started"]], 20, "the job runs")
        run = one.runs("long")[0]["run"]
        one.run("cancel", run[:2], status=fleet.NOT_FOUND)  # more likely a mistyped name than an id
        one.run("rm", "long")
        one.run("cancel", run)
        fleet.wait_until(lambda: one.ended("main/long", "cancelled"), 20, "the run is cancelled")


if __name__ == "__main__":
    fleet_case.main()
