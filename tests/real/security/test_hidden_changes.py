# test_hidden_changes.py - neither a dishonest agent nor padding hides from the user what a signature or backup holds.
import os
import pathlib

import fleet
import fleet_case
import terminal
import test_sign_gate as gate


class Hidden(fleet_case.FleetCase):
    setUp, refused, hide, answer = gate.Gate.setUp, gate.Gate.refused, gate.Gate.hide, gate.Gate.answer

    def warnings_of_backup(self):
        self.fleet.environment["KATYDID_PASSPHRASE"] = "correct horse"
        return " ".join(self.node.run("backup", self.fleet.path("backup")).stderr.split())

    def test_a_hidden_narrowing(self):
        self.node.add("bobs", "--operator", self.node.operator("bob", "--namespace", "main"), "--", "echo", "planted")
        self.node.operator("carl")
        self.hide("key grant bob --namespace lab")
        self.refused("planted", "set", "bobs", "--note", "x")
        self.assertIn("`key grant` for bob", self.node.run("doctor", status=fleet.FAILED).stdout)
        self.assertIn("change of key bob", self.warnings_of_backup())
        os.remove(os.path.join(self.fleet.keys, "last-entries"))  # or the revocation would send it again
        self.node.run("key", "revoke", "carl")  # it moves the log past the missing entry
        self.assertIn("older one", self.node.run("key", "grant", "bob", "--expires", "90d", status=fleet.FAILED).stderr)
        self.assertEqual(self.answer(b"y", "key", "grant", "bob", "--namespace", "main", "--namespace", "lab"), 0)
        self.node.run("set", "bobs", "--note", "x")
        self.assertNotIn("warning", self.warnings_of_backup())

    def test_a_grant_that_you_have_voided_is_not_hidden(self):
        self.node.operator("bob", "--namespace", "main")
        head = self.node.ask("key", "log")[-1]["id"]
        self.node.run("key", "grant", "bob", "--namespace", "lab")
        self.node.run("key", "rotate", "root", "--head", head, "--accept", "all")
        self.assertNotIn("warning", self.warnings_of_backup())

    def test_printing_can_be_repeated(self):
        for _ in range(2):
            self.node.run("apply", "-", "--print-records", stdin=self.node.run("export").stdout.replace("first", "second"))
        self.assertNotIn("warning", self.warnings_of_backup())

    def test_a_backup_names_each_kind_of_hidden_change(self):
        self.node.operator("bob")
        self.fleet.join("two", self.node, start=False)
        self.node.run("secret", "set", "pw", "--all", stdin="old")
        self.assertNotIn("warning", self.warnings_of_backup())
        self.hide("secret set pw --all", "label two a=b", "key revoke bob --force")
        self.assertRegex(self.warnings_of_backup(), "change of key bob .*change of node two .*change of secret pw ")

    def test_the_trail_on_a_peer_that_was_cut_off(self):
        one, guest = self.node, ("--operator", self.node.operator("guest"))
        two = self.fleet.join("two", one)
        one.stop()
        two.run(*guest, "exec", *fleet.USER, "--node", "two", "-n", "--", "echo", "trail", status=None)
        two.stop()
        one.start()
        one.run("key", "revoke", "guest", "--force", status=None)
        fleet.wait_until(lambda: "peer two is offline" in (one.ask("history")["doubt"] or ""), 90, "history names the peer")
        two.start()
        path = pathlib.Path(one.directory, "net")  # `history` would fetch it
        fleet.wait_until(lambda: any(b"trail" in file.read_bytes() for file in path.glob("katydid.db*")), 60, "the entry is copied")

    def last_lines(self, *command):
        """Returns the end of what the command prints to a terminal, up to its question."""
        with terminal.Terminal(self.node, *command) as running:
            running.next_question()
        return " ".join(running.shown.decode().splitlines()[-5:])

    def test_padding_hides_no_warning(self):
        bob = "--operator", self.node.operator("bob")
        for name, count in ("long", 100), ("huge", 5000):
            self.node.add(name, *bob, "--shell", "planted" + "\n" * count + "decoy")
        self.node.run("key", "revoke", "bob")
        self.assertRegex(self.last_lines("set", "long", "--note", "x"), r"1\d\d lines .*bob may no longer .*\[y/N\] $")
        self.assertRegex(self.last_lines("set", "huge", "--note", "x"), "less.*bob may no longer .*--accept")


if __name__ == "__main__":
    fleet_case.main()
