# test_revoked_runs.py - a running command ends when its signer's key is revoked or expires, unless its job was adopted.
import os

import fleet
import fleet_case
import processes
import three_nodes

NEVER = ("--every", "3000d", "--time-limit", "none")


class RevokedRuns(fleet_case.FleetCase):

    def setUp(self):
        self.one = self.fleet.first_node()
        self.pids = {}

    def add(self, job, key, *options, prelude=""):
        line = f"{prelude}echo $$ > {self.fleet.path(job)}.new; mv {self.fleet.path(job)}.new {self.fleet.path(job)}; exec sleep 600"
        self.one.run(*key, "add", job, *NEVER, *fleet.USER, *options, "--shell", line)

    def start(self, job, key, *options):
        self.one.run(*key, "run", job, *options)
        fleet.wait_until(lambda: os.path.exists(self.fleet.path(job)), 30, f"{job} runs")
        with open(self.fleet.path(job), encoding="utf-8") as file:
            self.pids[job] = int(file.read())

    def operator(self, name, *scope):
        return ("--operator", self.one.operator(name, *scope))

    def expect_stopped(self, job, code, operator):
        fleet.wait_until(lambda: self.one.ended(job), 30, f"{job} has ended")
        rows = self.one.runs(job)
        self.assertEqual([row["outcome"] for row in rows], ["cancelled"], job)
        self.assertEqual(rows[0]["reason_clauses"][0], {"code": code, "operator": operator})
        self.assertFalse(processes.is_running(self.pids[job]), job)

    def test_revoked_run_goes_on(self):
        thief, carl, own = self.operator("thief"), self.operator("carl"), ()
        self.add("stubborn", thief, "--grace", "1h", "--retry", "3", prelude="trap '' TERM; ")
        self.add("requested", own)
        self.add("expiring", carl)
        self.add("unrelated", own)
        for job, key in ("stubborn", own), ("requested", thief), ("expiring", carl), ("unrelated", own):
            self.start(job, key)
        self.one.run("restart")
        self.one.run("key", "revoke", "thief")
        self.one.run("key", "grant", "carl", "--expires", "in 2s")
        self.expect_stopped("requested", "stopped_key_revoked", "thief")
        self.expect_stopped("expiring", "stopped_key_expired", "carl")
        self.expect_stopped("stubborn", "stopped_key_revoked", "thief")
        self.assertTrue(processes.is_running(self.pids["unrelated"]))

    def test_adoption_covers_only_the_command_that_was_adopted(self):
        bob, anna = self.operator("bob"), self.operator("anna")
        for job, *options in ("adopted",), ("overridden", "--env", "A=1"), ("edited",):
            self.add(job, bob)
            self.start(job, bob, *options)
        self.one.run(*bob, "set", "edited", "--shell", "true")
        self.one.run(*anna, "key", "revoke", "bob", "--adopt")
        self.expect_stopped("overridden", "stopped_key_revoked", "bob")
        self.expect_stopped("edited", "stopped_key_revoked", "bob")
        self.assertEqual(self.one.ended("adopted"), [])
        self.one.run("restart")
        self.assertTrue(processes.is_running(self.pids["adopted"]))
        self.one.run("key", "revoke", "anna")
        self.expect_stopped("adopted", "stopped_key_revoked", "anna")

    def test_offline_node_learns_of_revocation_and_adoption_together(self):
        two, bob = self.fleet.join("two", self.one), self.operator("bob")
        fleet.wait_until(lambda: three_nodes.alive_count(self.one) == 2, 30, "both see each other")
        for job, *options in ("adopted",), ("overridden", "--env", "A=1"):
            self.add(job, bob, "--node", "two")
            self.start(job, bob, *options)
        self.add("edited", bob, "--node", "two")
        self.start("edited", bob)
        self.one.run(*bob, "set", "edited", "--shell", "true")
        two.freeze()
        fleet.wait_until(lambda: three_nodes.alive_count(self.one) == 1, 60, "two is offline")
        self.one.run("key", "revoke", "bob", "--adopt")
        two.thaw()
        for job in "overridden", "edited":
            fleet.wait_until(lambda job=job: not processes.is_running(self.pids[job]), 60, f"{job} is terminated")
        two.run("restart")
        self.assertTrue(processes.is_running(self.pids["adopted"]))


if __name__ == "__main__":
    fleet_case.main()
