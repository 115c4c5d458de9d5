# test_urgent_changes.py - `key revoke` and `expel` get through on a node that is in trouble.
import json
import pathlib
import shutil
import subprocess

import fleet
import fleet_case
import needs


class UrgentChanges(fleet_case.FleetCase):
    def setUp(self):
        self.one = self.fleet.first_node()
        self.two = self.fleet.join("two", self.one, start=False)
        self.fleet.join("stolen", self.one, start=False)
        self.key = self.one.operator("guest")

    def apply(self, jobs):
        self.one.run("--operator", self.key, "apply", "-", stdin=json.dumps(
            {"katydid": 1, "defaults": {"node": "one", **({"user": "root"} if fleet.USER else {})}, "jobs": jobs}))

    def check(self):
        self.one.run("key", "revoke", "guest")
        self.one.run("expel", "stolen")
        self.two.start()
        fleet.wait_until(lambda: "already revoked" in self.two.run("key", "revoke", "guest", "--root", "none", status=None).stderr,
                         60, "the other node has the revocation")
        fleet.wait_until(lambda: "stolen" not in self.two.run("members").stdout, 60, "the other node has the expulsion")

    @needs.hooks
    def test_untrusted_clock(self):
        self.one.stop()
        self.two.environment["KATYDID_CLOCK_OFFSET_MS"] = "0"
        self.fleet.environment["KATYDID_CLOCK_OFFSET_MS"] = str(-30 * 365 * 24 * 3600 * 1000)
        self.one.start()
        fleet.wait_until(lambda: not self.one.ask("clock")["trusted"], 60, "the clock is not trusted")
        self.one.run("key", "grant", "guest", "--namespace", "lab", status=fleet.FAILED)
        self.check()

    @needs.mounts
    def test_full_disk_under_the_keys(self):
        copy = shutil.copytree(self.fleet.keys, self.fleet.path("copy"))
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", self.fleet.keys], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", self.fleet.keys], check=False)
        shutil.copytree(copy, self.fleet.keys, dirs_exist_ok=True)
        self.assertRaises(OSError, pathlib.Path(self.fleet.keys, "filler").write_bytes, bytes(1 << 20))
        self.check()

    @needs.hooks
    def test_many_crashing_jobs(self):
        self.apply({f"bad{number}": {"every": "1h", "shell": "true"} for number in range(4)})
        self.one.stop()
        point = pathlib.Path(self.one.directory, "net", "crash-point")
        point.write_text("compile * abort")
        point.chmod(0o644)
        self.one.start(wait=False)
        self.one.network_process()
        self.check()
        self.assertEqual(self.one.log_text().count("restarting in 100 ms"), 8)


if __name__ == "__main__":
    fleet_case.main()
