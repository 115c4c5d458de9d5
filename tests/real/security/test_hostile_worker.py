# test_hostile_worker.py - a worker in a stranger's hands changes nothing about a job that does not run on it, and
# reads none of its history. The attack lasts a few seconds, or five minutes with KATYDID_FULL=1.
import os
import subprocess
import time

import fleet
import fleet_case
import needs
import network
import suite


@needs.attacker
class HostileWorker(fleet_case.FleetCase):
    def setUp(self):
        self.prod = self.fleet.first_node("prod")
        self.spare = self.fleet.join("spare", self.prod)
        self.kiosk = self.fleet.join("kiosk", self.prod, "--worker")
        self.target = f"{self.prod.address}:{network.PORT}"
        for node in (self.spare, self.kiosk):
            fleet.wait_until(lambda node=node: any(member["name"] == node.name and member["state"] == "alive"
                                                   for member in self.prod.ask("members")["items"]), 30, f"{node} is online")

    def attack(self, *arguments, timeout=120):
        return subprocess.run([fleet.ATTACKER, *arguments], capture_output=True, text=True, timeout=timeout, check=True).stdout

    def forge_success(self, signer, job):
        path = self.fleet.path("record")
        self.attack("sign-run", path, signer.directory, "ok", f"main/{job}", str(int(time.time() * 1000)))
        self.attack("push", signer.directory, self.target, path)

    def ended(self, job):
        return [row for row in self.prod.runs(job, status=None) if row["outcome"]]

    def accuses_kiosk(self):
        return "may be compromised, run `katydid expel kiosk`" in " ".join(self.prod.run("status", status=None).stdout.split())

    def test_other_jobs_are_untouched(self):
        seconds = fleet.count(4, 300)
        self.prod.add("own", "--at", "in 9h", "--node", "kiosk", "--shell", "echo from the kiosk")
        self.prod.run("run", "own", "--wait")
        fleet.wait_until(lambda: self.ended("own"), 30, "the worker's result arrives")
        self.assertFalse(self.accuses_kiosk(), "an honest worker is not reported")
        for node in (self.spare, self.kiosk):  # from now on the attack tool uses their keys
            node.stop()
        self.prod.add("tick", "--every", "1s", "--busy", "queue", "--shell", "echo private")
        self.prod.add("build", "--at", "in 9h", "--shell", "true")
        self.prod.add("deploy", "--after", "build", "--shell", "true")
        fleet.wait_until(lambda: any(row["outcome"] == "ok" for row in self.ended("tick")), 60, "the job runs")
        begun = {row["due"] for row in self.prod.runs("tick", status=None)}

        self.attack("pester", self.kiosk.directory, self.target, str(seconds), "main/tick", timeout=seconds + 120)
        self.forge_success(self.kiosk, "build")
        fleet.wait_until(self.accuses_kiosk, 30, "status names the worker")
        rows = [row for row in self.prod.runs("tick", status=None) if row["outcome"] and row["due"] not in begun]
        self.assertEqual({(row["outcome"], row["node"]) for row in rows}, {("ok", "prod")})
        self.assertEqual((self.ended("build"), self.ended("deploy")), ([], []))
        self.assertEqual(self.attack("snoop", self.kiosk.directory, self.target, "main/tick").strip(), "0")

        # The same requests have their effect with a peer's key.
        self.assertNotEqual(self.attack("snoop", self.spare.directory, self.target, "main/tick").strip(), "0")
        self.forge_success(self.spare, "build")
        fleet.wait_until(lambda: self.ended("deploy"), 30, "deploy follows a peer's result")

    @suite.nightly
    def test_status_names_a_node_whose_records_exceed_its_quota(self):
        self.prod.add("build", "--at", "in 9h", "--shell", "true")
        self.spare.stop()
        minute_ms = (int(time.time()) // 60 - 1) * 60000
        paths = [self.fleet.path(f"record{i}") for i in range(1040)]
        for i, path in enumerate(paths):
            self.attack("sign-run", path, self.spare.directory, "ok", "main/build", str(minute_ms + i))
        is_named = lambda: "finding_flood" in self.prod.run("status", "--json", status=None).stdout
        for i in range(0, len(paths), 8):
            self.assertFalse(i == 1000 and is_named())
            self.attack("push", self.spare.directory, self.target, *paths[i:i + 8])
        fleet.wait_until(is_named, 30, "status names the node")
        self.prod.run("expel", "spare")
        self.assertFalse(is_named())

    def test_claiming_an_old_version_vetoes_no_option(self):
        member = lambda: next(row for row in self.prod.ask("members")["items"] if row["name"] == "kiosk")
        version, self.kiosk.binary = member()["version"].encode(), self.fleet.path("liar")
        with open(fleet.BINARY, "rb") as honest, open(self.kiosk.binary, "wb") as liar:
            liar.write(honest.read().replace(version + b"\0", b"1.0.0\0").replace(b"sealed-files\0", b"sealed-filez\0"))
        os.chmod(self.kiosk.binary, 0o755)
        self.kiosk.stop()
        self.kiosk.start()
        fleet.wait_until(lambda: member()["version"] == "1.0.0", 60, "the claim arrives")
        self.prod.operator("guest", "--namespace", "lab", "--triggers", "10")
        copy = self.fleet.path("copy")
        sender = subprocess.Popen(self.prod.command("cp", *fleet.USER, "--workers", "--not-node", "spare", __file__, f":{copy}"),
                                  env=self.fleet.environment, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
        self.addCleanup(sender.wait)
        self.addCleanup(sender.kill)
        fleet.wait_until(lambda: sender.poll() is not None or os.path.exists(copy), 60, "the copy ends")
        self.assertTrue(os.path.exists(copy))


if __name__ == "__main__":
    fleet_case.main()
