# test_at_most_once.py - at-most-once jobs on real agents: the guide's examples, every kind of run, and a lost run.
import os
import pathlib
import subprocess

import fleet
import fleet_case
import needs
import voter_case


class AtMostOnce(voter_case.VoterCase):
    def assert_explained(self, job):
        why = self.nas.ask("why", job, status=None)
        self.assertEqual(why["fence"], self.starts(job)[-1].fence, why)
        self.assertGreaterEqual(len(set(why["voters"]) & {"nas", "pi1", "pi2"}), 2, why)
        self.assertIn(str(why["fence"]), self.nas.run("why", job, status=None).stdout)

    @needs.program("sqlite3")
    def test_database_rejects_a_stale_run(self):
        self.assertIn("fencing token", self.follow("Set it up"))
        self.assertIn("stale fencing token", self.follow("Reject a stale run"))
        folder = self.fleet.path("scratch")
        self.nas.run("set", "bill", "--busy", "allow", "--shell", "mkdir hangs && while [ -d hangs ]; do sleep 0.2; done; sh bill.sh")
        fleet.wait_until(lambda: len({node.status()["table_digest"] for node in self.fleet.nodes.values()}) == 1, 30, "all have the edit")
        self.nas.run("run", "bill")
        fleet.wait_until(lambda: os.path.isdir(f"{folder}/hangs"), 60, "the older run hangs")
        self.nas.run("run", "bill", "--wait")
        os.rmdir(f"{folder}/hangs")
        stale, = fleet.wait_until(lambda: self.nas.ended("bill", "failed"), 60, "the older run fails")
        log = self.nas.run("logs", stale["run"])
        self.assertIn("stale fencing token", log.stdout + log.stderr)
        self.assertEqual(subprocess.check_output(["sqlite3", f"{folder}/billing.db", "SELECT count(*) FROM invoices"]), b"2\n")

    def test_every_kind_of_run(self):
        self.join("gate", "--worker")
        self.set_voters()
        patient = ("--catch-up", "all", "--busy", "queue")
        self.add("cron", "--cron", "*/2 * * * * *", "--count", "2", *patient)
        self.add("interval", "--every", "2s", "--count", "2", *patient)
        self.add("one-time", "--at", "in 10s")
        self.add("event", "--event", "go")
        self.add("dependent", "--after", "event")
        self.add("manual", "--event", "never")
        self.add("retries", "--event", "go", "--retry", "2", "--retry-on", "other", then="[ $KATYDID_ATTEMPT = 3 ]")
        self.add("shards", "--event", "go", "--shards", "4", "--retry", "1", then="[ $KATYDID_SHARD$KATYDID_ATTEMPT != 21 ]")
        self.add("join", "--after", "retries", "--after", "shards")
        self.add("worker", "--event", "go", "--node", "gate")
        self.add("rolling", "--event", "go", "--rolling", "1")
        self.nas.run("emit", "go")
        self.nas.run("run", "manual", "--wait")
        counts = {"cron": 2, "interval": 2, "one-time": 1, "event": 1, "dependent": 1, "manual": 1, "retries": 3, "shards": 5,
                  "join": 1, "worker": 1, "rolling": 3}
        for job, count in counts.items():
            self.wait_starts(job, count)
            fleet.wait_until(lambda: {row["outcome"] for row in self.nas.runs(job)} == {"ok"}, 60, f"{job} has succeeded")
        self.assertEqual({job: len(self.starts(job)) for job in counts}, counts)
        self.assertEqual(sorted(start.node for start in self.starts("rolling")), ["nas", "pi1", "pi2"])
        self.assert_once("shards")
        for job in counts.keys() - {"shards", "rolling"}:
            fences = [start.fence for start in sorted(self.starts(job))]
            self.assertEqual(fences, sorted(set(fences)), job)
            self.assert_explained(job)

    def test_lost_run_is_repeated_only_by_the_operator(self):
        self.set_voters()
        self.add_channel()
        done = pathlib.Path(self.fleet.path("done"))
        self.add("pay", "--event", "go", "--not-node", "nas", "--retry", "3", then=f"[ -e {done} ] || exec sleep 600")
        self.nas.run("emit", "go")
        first, = self.wait_starts("pay", 1)
        fleet.wait_until(lambda: len(self.nas.ask("why", "pay")["voters"]) >= 2, 30, "the votes of the running job are logged")
        self.assert_explained("pay")
        victim = self.fleet.node(first.node)
        victim.kill()
        done.touch()
        self.assertRegex(self.wait_alert("pay"), f"lost on {victim} .*katydid retry")
        self.assertEqual(self.nas.ask("why", "pay", status=None)["outcome"], "lost")
        self.assertIn("is unknown $ katydid why", " ".join(self.nas.run("doctor", "pay", status=None).stdout.split()))
        self.assert_explained("pay")
        victim.start()
        self.wait_available(3)
        fleet.wait_until(lambda: victim.status()["up_ms"] > 8000, 30, "the node may own jobs again")
        self.assertEqual([(row["outcome"], row["retrying"]) for row in self.nas.runs("pay")], [("lost", False)])
        self.assertEqual(self.starts("pay"), [first])
        self.assert_explained("pay")
        self.assertEqual(self.nas.runs("pay", "--duplicates"), [])
        self.assertNotIn("may still be running", self.nas.run("retry", "pay", "--wait").stderr)
        _, second = self.starts("pay")
        self.assertEqual(second.due_ms, first.due_ms)
        self.assertGreater(second.fence, first.fence)

    def test_retry_warns_that_an_offline_node_may_still_run_the_job(self):
        self.set_voters()
        self.add("pay", "--event", "go", "--not-node", "nas", then="exec sleep 600")
        self.nas.run("emit", "go")
        first, = self.wait_starts("pay", 1)
        self.fleet.node(first.node).kill()
        self.wait_state(first.node, "offline")
        fleet.wait_until(lambda: self.nas.ask("why", "pay", status=None)["outcome"] == "lost", 90, "the run is lost")
        self.assertIn(f"{first.node} is offline and may still be running pay", self.nas.run("retry", "pay").stderr)
        self.wait_starts("pay", 2)


if __name__ == "__main__":
    fleet_case.main()
