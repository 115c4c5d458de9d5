# test_secret_recipients.py - a restricted key cannot choose the nodes that get another operator's next value.
import os
import re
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

    def test_a_key_without_limits_adds_no_node_unasked(self):
        self.fleet.join("kiosk", self.node, "--worker", start=False)
        anna = "--keys", self.fleet.path("annas"), "--operator", self.node.operator("anna")
        self.node.run("secret", "set", "TOKEN", "--node", "nas", "--node", "kiosk", stdin="first")
        self.node.run("secret", "set", "TOKEN", "--node", "nas", stdin="second")
        self.node.run(*anna, "secret", "set", "TOKEN", "--yes", stdin="the same nodes")
        self.assertEqual(self.node.ask("secret", "set", "TOKEN", stdin="everyday")["nodes"], ["nas"])
        self.node.run(*anna, "secret", "set", "TOKEN", "--node", "nas", "--node", "kiosk", stdin="other nodes")
        self.assertIn("kiosk", self.node.run("secret", "set", "TOKEN", stdin="unasked", status=fleet.FAILED).stderr)
        self.assertCountEqual(self.node.ask("secret", "set", "TOKEN", "--yes", stdin="asked")["nodes"], ["nas", "kiosk"])
        self.node.run("secret", "sync", "TOKEN", "--node", "nas")
        self.node.run(*anna, "secret", "set", "TOKEN", "--node", "nas", "--node", "kiosk", stdin="the removed node")
        self.assertIn("kiosk", self.node.run("secret", "set", "TOKEN", stdin="unasked", status=fleet.FAILED).stderr)

    def test_nor_does_its_deletion(self):
        self.fleet.join("shed", self.node, start=False)
        self.node.run("secret", "set", "TOKEN", "--node", "nas", stdin="first")
        self.node.run("--keys", self.fleet.path("annas"), "--operator", self.node.operator("anna"), "secret", "rm", "TOKEN")
        for keys in self.fleet.keys, self.fleet.path("fresh"):
            refusal = self.node.run("--keys", keys, "--operator", f"{self.fleet.keys}/operator.key", "secret", "set", "TOKEN", stdin="unasked", status=fleet.FAILED)
            self.assertIn("shed", refusal.stderr)

    def test_a_narrower_selection_names_the_nodes_that_it_drops(self):
        self.fleet.join("till", self.node, "--worker")
        self.node.run("secret", "set", "TOKEN", "--all", "--workers", stdin="old value")
        said = " ".join(self.node.run("secret", "set", "TOKEN", "--all", stdin="new value").stderr.split())
        self.assertRegex(said, "no longer sealed to till.*--workers")

    def test_workers_alone_keep_the_selection(self):
        for name, site in ("till", "shop"), ("kiosk", "street"):
            self.fleet.join(name, self.node, "--worker", "--label", f"site={site}", start=False)
        self.node.run("label", self.node.name, "site=shop")
        for name, action in ("A", "set"), ("B", "sync"):
            self.node.run("secret", "set", name, "--where", "site=shop", stdin="old value")
            said = self.node.run("secret", action, name, "--workers", "--yes", stdin="new value").stdout
            self.assertIn("till", said)
            self.assertNotIn("kiosk", said)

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


class RevokedKey(fleet_case.FleetCase):
    def setUp(self):
        self.hub = self.fleet.first_node("hub")
        self.anna = self.hub.operator("anna")

    def set_secret(self, name, *selection):
        """Returns the nodes that can read the value afterwards, and the notices."""
        notices = self.hub.run("secret", "set", name, *selection, stdin="value", status=None).stderr
        nodes = [item["nodes"] for item in self.hub.ask("secret", "list")["items"] if item["name"].endswith(name)]
        return sorted(sum(nodes, [])), " ".join(notices.split())

    def revoke(self):
        return " ".join(self.hub.run("key", "revoke", "anna").stderr.split())

    def test_its_labels_and_promotions_add_no_recipient(self):
        self.fleet.join("kiosk", self.hub, "--worker")
        self.hub.run("label", "hub", "role=db")
        self.hub.run("--operator", self.anna, "label", "kiosk", "role=db")
        self.hub.run("--operator", self.anna, "role", "kiosk", "peer")
        self.assertIn("made the worker kiosk a peer", self.revoke())
        self.assertIn("(joined as the worker kiosk)", " ".join(self.hub.run("history", "--by", "anna").stdout.split()))
        nodes, notices = self.set_secret("PW", "--where", "role=db")
        self.assertEqual(nodes, ["hub"])
        self.assertIn("a revoked key gave it", notices)
        self.hub.run("label", "*", "checked=yes")
        self.hub.run("label", "*", "checked=yes")  # which changes nothing
        self.hub.run("label", "kiosk", "checked=yes")
        self.hub.run("drain", "kiosk")
        self.hub.run("drain", "kiosk", "--undo")
        self.assertEqual(self.set_secret("STILL", "--where", "role=db")[0], ["hub"])
        self.assertIn("a revoked key gave it", " ".join(self.hub.run("cp", __file__, ":" + self.fleet.path("copy"), "--where", "role=db", *fleet.USER, status=None).stderr.split()))
        self.hub.run("role", "kiosk", "peer")
        self.assertEqual(self.set_secret("NEXT", "--where", "role=db")[0], ["hub", "kiosk"])

    def test_its_labels_select_no_node_for_a_command(self):
        self.fleet.join("kiosk", self.hub)
        self.fleet.join("sign", self.hub)
        for name in ("kiosk", "sign"):
            self.hub.run("label", name, "public=yes")
        self.hub.run("--operator", self.anna, "label", "kiosk", "role=db", "public-")
        self.revoke()
        for where in ("role=db", "public!=yes"):
            self.assertIn("a revoked key gave it", " ".join(self.hub.run("exec", "--where", where, *fleet.USER, "--", "true", status=1).stderr.split()))
        self.hub.run("exec", "--where", "public!=yes", "--not-node", "kiosk", *fleet.USER, "--", "true")
        self.hub.run("exec", *fleet.USER, "--", "true")
        self.assertIn("kiosk is selected", self.hub.run("submit", "--where", "role=db", *fleet.USER, "--", "true", status=1).stderr)
        self.assertIn("kiosk is selected", self.hub.run("add", "job", "--where", "role=db", *fleet.USER, "--", "true").stderr)
        self.assertIn("labels or role of kiosk", " ".join(self.hub.run("doctor", status=None).stdout.split()))
        self.hub.run("role", "kiosk", "peer")
        self.assertNotIn("revoked key", " ".join(self.hub.run("doctor", status=None).stdout.split()))
        for where in ("role=db", "public!=yes"):
            self.hub.run("exec", "--where", where, *fleet.USER, "--", "true")

    def test_its_replacement_of_a_node_gets_no_secret_or_file(self):
        self.fleet.join("nas", self.hub, start=False)
        other = self.fleet.node("other")
        other.run("join", "-", stdin=self.hub.run("--operator", self.anna, "invite", "--replace", "nas").stdout)
        other.start()
        self.set_secret("OLD", "--node", "nas")
        self.assertIn("given the name nas to another node", self.revoke())
        self.assertIn("secret OLD is unchanged", self.set_secret("OLD")[1])
        self.assertEqual(self.set_secret("PW", "--node", "nas", "--node", "hub")[0], ["hub"])
        copy = ("cp", __file__, "nas:" + self.fleet.path("copy"), *fleet.USER)
        accept = re.search(r"`katydid (role .*)`", " ".join(self.hub.run(*copy, status=fleet.FAILED).stderr.split()))
        self.hub.run(*accept[1].split())
        self.hub.run(*copy)

    def plant(self, node, name, site):
        record, number = self.fleet.path("record"), str(self.hub.status()["authority_number"])
        for arguments in (["sign-node", record, self.anna, number, node.directory, name, site], ["put", self.hub.directory, record]):
            subprocess.run([fleet.ATTACKER, *arguments], env=self.fleet.environment, timeout=120, check=True)

    @needs.attacker
    def test_its_renaming_is_named(self):
        self.plant(self.fleet.join("kiosk", self.hub, start=False), "nas", "lab")
        self.assertIn("from kiosk to nas", self.revoke())

    def test_its_nodes_neither_get_nor_lose_a_rotated_secret_unasked(self):
        self.fleet.node("db").run("join", "-", "--name", "db", stdin=self.hub.run("--operator", self.anna, "invite").stdout)
        self.hub.run("--operator", self.anna, "secret", "set", "PW", "--all", stdin="value")
        self.revoke()
        self.assertIn("secret PW is unchanged", self.set_secret("PW", "--all")[1])
        self.assertEqual(self.set_secret("PW", "--all", "--yes")[0], ["db", "hub"])
        self.assertIn("secret PW is unchanged", self.set_secret("PW")[1])  # it may have been chosen during the theft
        self.assertEqual(self.set_secret("NEW", "--all")[0], ["hub"])
        self.assertIn("a revoked key gave", " ".join(self.hub.run("cp", __file__, "d*:" + self.fleet.path("copy"), *fleet.USER, status=1).stderr.split()))
        self.hub.run("submit", *fleet.USER, "--", "true")  # which sends nothing private
        self.assertIn("db is selected", self.hub.run("exec", "--node", "db", "--attach", __file__, *fleet.USER, "--", "true", status=1).stderr)
        self.hub.run("role", "*", "peer")
        self.hub.run("secret", "set", "PW", stdin="next")

    def test_the_changes_of_an_expired_key_add_no_recipient(self):
        self.fleet.join("kiosk", self.hub, start=False)
        self.hub.run("--operator", self.anna, "label", "kiosk", "role=db")
        self.hub.run("label", "hub", "role=db")
        self.hub.run("key", "grant", "anna", "--expires", "in 2s")
        fleet.wait_until(lambda: "ended" in self.hub.run("key", "list").stdout, 60, "the key expires")
        nodes, notices = self.set_secret("PW", "--where", "role=db")
        self.assertEqual(nodes, ["hub"])
        self.assertIn("revoke or renew", notices)

    def test_its_labels_are_accepted_in_one_command_and_inherited_only_then(self):
        self.fleet.join("kiosk", self.hub, start=False)
        self.hub.run("--operator", self.anna, "label", "*", "role=db")
        self.assertIn("labelled 2 nodes", self.revoke())
        self.assertIn("would inherit", " ".join(self.hub.run("invite", "--replace", "kiosk", status=fleet.FAILED).stderr.split()))
        self.hub.run("role", "*", "peer")
        self.hub.run("invite", "--replace", "kiosk")
        self.assertEqual(self.set_secret("PW", "--where", "role=db")[0], ["hub", "kiosk"])

    @needs.attacker
    def test_its_node_gets_nothing_under_the_name_of_one_that_it_renamed(self):
        nas = self.fleet.join("nas", self.hub, start=False)
        self.plant(nas, "old", "lab")
        self.fleet.node("evil").run("join", "-", "--name", "nas", stdin=self.hub.run("--operator", self.anna, "invite").stdout)
        self.assertIn("given the name nas to another node", self.revoke())
        self.assertEqual(self.set_secret("PW", "--node", "nas")[0], [])

    def test_its_labels_do_not_stop_a_sync(self):
        self.hub.run("--operator", self.anna, "label", "hub", "role=db")
        self.set_secret("PW", "--where", "role=db")
        self.revoke()
        self.hub.run("secret", "sync")

    def test_its_labels_are_not_accepted_before_the_revocation(self):
        self.hub.run("--operator", self.anna, "label", "hub", "role=db")
        self.hub.run("role", "hub", "peer")
        self.revoke()
        self.assertEqual(self.set_secret("PW", "--where", "role=db")[0], [])
        self.assertIn("(not the node's newest record)", " ".join(self.hub.run("history", "--by", "anna").stdout.split()))

    @needs.attacker
    def test_what_its_crafted_record_hides_is_named(self):
        kiosk = self.fleet.join("kiosk", self.hub, start=False)
        self.plant(kiosk, "nas", "lab")
        self.plant(kiosk, "kiosk", "last")
        self.assertIn("from kiosk to nas", self.revoke())

    def test_its_new_node_gets_no_rotated_value_unasked(self):
        self.set_secret("PW", "--all")
        self.fleet.join("own", self.hub, start=False)
        self.fleet.node("late").run("join", "-", "--name", "late", stdin=self.hub.run("--operator", self.anna, "invite").stdout)
        self.revoke()
        self.assertIn("a revoked key invited it", " ".join(self.hub.run("secret", "sync", status=fleet.FAILED).stderr.split()))
        self.assertEqual(self.set_secret("PW", "--all")[0], ["hub", "own"])
        self.assertEqual(self.set_secret("PW", "--all", "--yes")[0], ["hub", "late", "own"])


if __name__ == "__main__":
    fleet_case.main()
