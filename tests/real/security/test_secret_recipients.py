# test_secret_recipients.py - a restricted key cannot choose the nodes that get another operator's next value.
import os
import subprocess

import fleet
import fleet_case
import needs
import network


@needs.attacker
class Recipients(fleet_case.FleetCase):
    def setUp(self):
        self.node = self.fleet.first_node("nas")
        self.bob = self.node.operator("bob", "--namespace", "lab", "--label", "site=lab")

    def plant(self):
        """Stores a record by bob that is sealed to the administrator and to a worker."""
        kiosk = self.fleet.join("kiosk", self.node, "--worker", start=False)
        path, number = self.fleet.path("secret.record"), str(self.node.status()["authority_number"])
        reader = os.path.join(self.fleet.keys, "operator.key")
        for arguments in (["sign-secret", path, self.bob, number, reader, kiosk.directory], ["put", self.node.directory, path]):
            subprocess.run([fleet.ATTACKER, *arguments], env=self.fleet.environment, timeout=120, check=True)
        self.assertEqual(self.node.ask("secret", "list")["items"][0]["nodes"], ["kiosk"])

    def assert_needs_choice(self):
        refusal = self.node.run("secret", "set", "lab/TOKEN", stdin="new value", status=fleet.FAILED).stderr
        self.assertIn("--node, --where or --all", " ".join(refusal.split()))
        self.assertEqual(self.node.ask("secret", "set", "lab/TOKEN", "--node", "nas", stdin="new value")["nodes"], ["nas"])

    def test_adoption_does_not_endorse_a_selection(self):
        self.plant()
        notices = self.node.run("key", "revoke", "bob", "--adopt").stderr
        self.assert_needs_choice()
        self.assertIn("lab/TOKEN is not adopted", notices)

    def test_sync_does_not_endorse_a_selection(self):
        self.plant()
        errors = self.node.run("secret", "sync", "--yes", status=None).stderr
        self.assert_needs_choice()
        self.assertIn("only with the key that set it", errors)

    def test_crafted_record_does_not_widen_a_selection(self):
        node, bench, path = self.node, self.fleet.join("bench", self.node, start=False), self.fleet.path("record")
        node.run("secret", "set", "lab/TOKEN", "--node", "nas", stdin="value")
        for words in (("sign-secret", path, self.bob, str(node.status()["authority_number"]), self.bob, bench.directory),
                      ("push", bench.directory, f"{node.address}:{network.PORT}", path)):
            subprocess.run([fleet.ATTACKER, *words], env={**self.fleet.environment, "ATTACKER_LAST_INCARNATION": "1"}, timeout=120, check=True)
        self.assertEqual(node.ask("key", "revoke", "bob", "--accept", "all")["rotate"], ["lab/TOKEN"])
        self.assertEqual(node.ask("secret", "set", "lab/TOKEN", stdin="new")["nodes"], ["nas"])

    def test_deletion_does_not_widen_a_selection(self):
        self.fleet.join("bench", self.node, "--label", "site=lab", start=False)
        self.node.run("secret", "set", "lab/TOKEN", "--node", "nas", stdin="value")
        self.node.run("--operator", self.bob, "secret", "rm", "lab/TOKEN")
        self.assert_needs_choice()
        self.node.run("secret", "rm", "lab/TOKEN")  # the control: after your own deletion, the default applies
        self.assertEqual(sorted(self.node.ask("secret", "set", "lab/TOKEN", stdin="value")["nodes"]), ["bench", "nas"])


if __name__ == "__main__":
    fleet_case.main()
