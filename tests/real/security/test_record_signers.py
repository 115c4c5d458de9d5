# test_record_signers.py - a node on which a job may not run has no say on it. Each test also sends the same record
# from a node on which the job may run, to show that the forgery is well formed.
import os
import subprocess
import time

import fleet
import fleet_case
import needs
import network

NOT_STOLEN = ("--not-node", "stolen")


def now_ms():
    return int(time.time() * 1000)


@needs.attacker
class RecordSigners(fleet_case.FleetCase):
    def setUp(self):
        self.prod = self.fleet.first_node("prod")
        self.spare = self.fleet.join("spare", self.prod)
        self.stolen = self.fleet.join("stolen", self.prod)
        for node in (self.spare, self.stolen):  # from now on the attack tool uses their keys
            fleet.wait_until(lambda node=node: any(member["name"] == node.name and member["state"] == "alive"
                                                   for member in self.prod.ask("members")["items"]), 30, f"{node} is online")
            node.stop()

    def add(self, name, *options):
        self.prod.add(name, *options, *NOT_STOLEN, "--shell", f"echo $KATYDID_DUE >> {self.fleet.path(name)}")

    def count(self, name):
        if not os.path.exists(self.fleet.path(name)):
            return 0
        with open(self.fleet.path(name), encoding="utf-8") as file:
            return len(file.readlines())

    def runs(self, job):
        """The answer is marked as incomplete, because two nodes are offline."""
        return self.prod.runs(job, status=None)

    def ended(self, job, outcome=None):
        return [row for row in self.runs(job) if row["outcome"] and outcome in (None, row["outcome"])]

    def forge(self, signer, what, job, due_ms):
        """Returns once `prod` has processed the record."""
        path = self.fleet.path("record")
        for arguments in (("sign-run", path, signer.directory, what, f"main/{job}", str(due_ms)),
                          ("push", signer.directory, f"{self.prod.address}:{network.PORT}", path)):
            subprocess.run([fleet.ATTACKER, *arguments], capture_output=True, timeout=120, check=True)

    def add_chain(self, *options):
        self.add("build", "--at", "in 9h")
        self.add("deploy", "--after", "build", *options)
        self.prod.run("run", "build", "--wait")
        fleet.wait_until(lambda: self.ended("deploy"), 30, "deploy follows a true run")

    def test_member_starts_downstream(self):
        self.add_chain()
        self.forge(self.stolen, "ok", "build", now_ms())
        fleet.wait_until(lambda: "katydid expel stolen" in self.prod.run("status", status=None).stdout, 30,
                         "status names the signer")
        self.assertEqual((self.count("deploy"), len(self.ended("build"))), (1, 1))
        self.forge(self.spare, "ok", "build", now_ms())
        fleet.wait_until(lambda: self.count("deploy") == 2, 30, "deploy follows a node that may run build")

    def test_member_uses_up_downstream(self):
        self.add_chain("--rate", "3")
        for _ in range(6):
            self.forge(self.stolen, "ok", "build", now_ms())
        self.assertEqual(len(self.runs("deploy")), 1)
        self.prod.run("run", "build", "--wait")
        fleet.wait_until(lambda: len(self.ended("deploy", "ok")) == 2, 30, "deploy follows the true run")
        self.forge(self.spare, "ok", "build", now_ms())
        fleet.wait_until(lambda: self.count("deploy") == 3, 30, "the rate allowed one more run")

    def test_member_ends_due_times(self):
        gate = self.fleet.path("gate")  # the due time waits for the only slot of its group
        group = ("--group", "one", "--group-limit", "1")
        self.prod.add("holder", "--at", "in 9h", *group, *NOT_STOLEN, "--shell",
                      f"echo >> {self.fleet.path('holder')}; until [ -e {gate} ]; do sleep 0.1; done")
        self.prod.run("run", "holder")
        fleet.wait_until(lambda: self.count("holder"), 30, "the group is full")
        due_s = int(time.time()) + 2 + int(fleet.PATIENCE)
        for name in ("attacked", "control"):
            self.add(name, "--at", time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(due_s)), *group)
        fleet.wait_until(lambda: time.time() > due_s + 0.5, 30, "both jobs are due")
        self.forge(self.stolen, "ok", "attacked", int(due_s) * 1000)
        self.forge(self.spare, "ok", "control", int(due_s) * 1000)
        fleet.wait_until(lambda: self.ended("control", "ok"), 30, "the selected node's result counts")
        self.assertFalse(self.ended("attacked"))
        with open(gate, "w", encoding="utf-8"):
            pass
        fleet.wait_until(lambda: self.count("attacked"), 30, "the due time runs")

    def test_member_pauses_job(self):
        self.add("tick", "--every", "1s", "--pause-after", "3")
        fleet.wait_until(lambda: self.count("tick") >= 2, 30, "the job runs")
        self.forge(self.stolen, "self-paused", "tick", now_ms() // 1000 * 1000)
        before = self.count("tick")
        fleet.wait_until(lambda: self.count("tick") >= before + 3, 30, "the job goes on")
        self.forge(self.spare, "self-paused", "tick", now_ms() // 1000 * 1000)
        fleet.wait_until(lambda: "katydid resume tick" in self.prod.run("status", status=None).stdout, 30,
                         "the selected node's record pauses the job")


if __name__ == "__main__":
    fleet_case.main()
