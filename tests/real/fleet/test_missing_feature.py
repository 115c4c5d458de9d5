# test_missing_feature.py - `status` and `jobs` report a job that needs a feature which a node's version lacks.
import os
import subprocess

import fleet
import fleet_case
import needs


@needs.attacker
class MissingFeature(fleet_case.FleetCase):
    def add_job(self, node, feature, not_node, key=None):
        """Submits a definition that lists `feature` in `needs`, which no command of this version writes."""
        path, key = self.fleet.path("job.record"), key or os.path.join(self.fleet.keys, "operator.key")
        user = fleet.LOGIN
        number = str(node.status()["authority_number"])
        for arguments in (["sign-needs", path, key, number, "main/job", user, feature, not_node], ["put", node.directory, path]):
            subprocess.run([fleet.ATTACKER, *arguments], env=self.fleet.environment, timeout=120, check=True)

    def expect(self, node, text):
        for command in ("status", "jobs"):
            fleet.wait_until(lambda: text in " ".join(node.run(command, status=None).stdout.split()), 60, f"{command} says: {text}")

    def test_feature_that_this_node_lacks_is_reported(self):
        one = self.fleet.first_node()
        self.add_job(one, "teleport", "absent")
        self.expect(one, "denied: this version does not support teleport")

    def test_job_of_a_later_version_is_not_rewritten(self):
        one = self.fleet.first_node()
        self.add_job(one, "teleport", "absent", one.operator("anna", "--namespace", "main", *fleet.USER))
        file = "katydid: 1\njobs: {job: {shell: date, user: nobody}}\n"
        for command in (["set", "job", "--retry", "1"], ["edit", "job"], ["apply", "-"], ["export"]):
            self.assertIn("uses teleport", one.run(*command, stdin=file, status=fleet.FAILED).stderr)
        self.assertIn("uses teleport", one.run("key", "revoke", "anna", "--adopt").stderr)
        self.assertEqual(one.ask("show", "job")["definition"]["by"], "anna")
        one.run("rm", "job")

    @needs.hooks
    def test_node_that_is_too_old_is_named_on_other_nodes(self):
        """Test builds provide one feature. The older version is a copy of the binary with that name overwritten."""
        with open(fleet.BINARY, "rb") as file:
            binary = file.read()
        with open(self.fleet.path("older"), "wb") as older:
            older.write(binary.replace(b"test-feature\0", b"none-of-them\0"))
        os.chmod(older.name, 0o755)
        one = self.fleet.first_node()
        two = self.fleet.join("two", one, start=False)
        two.command = lambda *arguments: [*two.prefix, self.fleet.path("older"), "--dir", two.directory, *arguments]
        two.start()
        self.add_job(one, "test-feature", "one")
        self.expect(one, "no eligible node")
        self.expect(one, "the job needs test-feature, but two is too old")


if __name__ == "__main__":
    fleet_case.main()
