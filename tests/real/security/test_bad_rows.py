# test_bad_rows.py - a record that version 1.1.0 stored without permission disables no command.
import re
import subprocess

import fleet
import fleet_case
import needs
import released
import test_history_forgery as forgery


@needs.attacker
class BadRows(fleet_case.FleetCase):
    sign, put, define = (getattr(forgery.Forgery, name) for name in ("sign", "put", "define"))

    def test_records_that_only_1_1_can_read_are_a_gap(self):
        needs.module("nacl").check()
        self.node = old = self.fleet.first_node(binary=released.binary("1.1.0"))
        new = self.fleet.join("new", old, binary=fleet.BINARY)
        self.key_file, self.stamp = old.operator("guest", "--namespace", "main"), 0
        old.add("before", "--", "true")
        for n in range(4):  # more than a page
            self.define(b"odd%d" % n, {9: old.status()["authority_number"], 31: b"hidden command #" + bytes(n + 65 for _ in range(30000)),
                                       1270: forgery.encode({1: b"not a name"})})
        old.add("after", "--", "true")
        old.binary = fleet.BINARY  # only the command line
        self.fleet.environment["KATYDID_PASSPHRASE"] = "correct horse"
        self.assertIn("cannot read", old.run("backup", self.fleet.path("backup")).stderr)
        for node in old, new:
            answer = fleet.wait_until(lambda: (found := node.ask("history"))["gaps"] and found, 60, "the gap is shown")
            self.assertEqual([(gap["by"], gap["what"]) for gap in answer["gaps"]], [("guest", "unreadable records")])
            self.assertEqual([row["subject"] for row in answer["changes"] if row["action"] == "add"], ["after", "before"])
            self.assertIn("the last contains: main odd3", node.run("history").stderr)
            self.assertIn("hidden command", node.run("history").stderr)
            self.assertEqual(answer["old_nodes"], [old.name])
        self.assertEqual(re.findall(r"main (odd\d).*[A-D]{30000}", new.run("history", "--diff").stderr), ["odd3", "odd2", "odd1", "odd0"])
        self.assertFalse(new.ask("backup", self.fleet.path("whole"), "--history")["complete"])
        again = self.fleet.node("again")
        again.run("init", "--from", self.fleet.path("whole"), "--name", "again")
        old.stop()
        new.stop()
        again.start()
        self.assertTrue(again.ask("history")["gaps"])

    def test_a_foreign_step_vetoes_no_variable_while_a_peer_is_old(self):
        old = self.fleet.first_node(binary=released.binary("1.1.0"))
        new = self.fleet.join("new", old, binary=fleet.BINARY)
        new.add("deploy", "--", "true")
        new.add("lab/x", "--operator", guest := new.operator("guest", "--namespace", "lab"), "--after", "main/*y", "--", "true")
        new.run("run", "deploy", "--env", "A=b", "--wait")
        new.run("set", "lab/x", "--operator", guest, "--param", "A=")
        new.run("run", "deploy", "--env", "A=b", "--wait")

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
        summary = node.ask("backup", self.fleet.path("new.katydid"))
        self.assertEqual((summary["complete"], summary["records_left_out"]), (False, 2))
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
