# test_bad_rows.py - a record that version 1.1.0 stored without permission disables no command.
import subprocess

import fleet
import fleet_case
import needs
import released


@needs.attacker
class BadRows(fleet_case.FleetCase):
    def test_rows_are_skipped_and_end_with_the_upgrade(self):
        node = self.fleet.first_node(binary=released.binary("1.1.0"))
        key, path = node.operator("guest", "--namespace", "lab", *fleet.USER), self.fleet.path("record")
        node.add("backup", "--", "true")
        number = str(node.status()["authority_number"])
        for job in "lab/odd", "lab/other":
            for arguments in (["sign-needs", path, key, number, job, fleet.LOGIN, "files", "absent"], ["put", node.directory, path]):
                subprocess.run([fleet.ATTACKER, *arguments], env={**self.fleet.environment, "ATTACKER_UPGRADE_FLAG": "1"},
                               timeout=120, check=True)
        self.fleet.environment["KATYDID_PASSPHRASE"] = "correct horse"
        node.run("backup", self.fleet.path("old.katydid"))
        node.binary = fleet.BINARY  # only the command line, so far
        self.assertIn("lab/odd", self.fleet.node("new").run("init", "--from", self.fleet.path("old.katydid")).stderr)
        self.assertIn("lab/odd", node.run("backup", self.fleet.path("new.katydid")).stderr)
        for command in "jobs", "export":
            done = node.run(command, status=fleet.FAILED)
            self.assertIn("backup", done.stdout)
            self.assertIn("lab/odd", done.stderr)
        node.add("next", "--after", "backup", "--", "true")
        for command in "graph", "secret list", "hook list", "key revoke guest --adopt", "rm lab/odd":
            self.assertIn("lab/odd", node.run(*command.split()).stderr)
        self.assertIsNotNone(node.ask("doctor", status=None))
        node.run("show", "lab/odd", status=fleet.NOT_FOUND)
        node.stop()
        node.start()
        self.assertEqual(sorted(job["name"] for job in node.ask("jobs")), ["backup", "next"])


if __name__ == "__main__":
    fleet_case.main()
