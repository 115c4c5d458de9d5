# test_refused_key_changes.py - a host that refuses and keeps a change of the root key cannot use it to undo later ones.
import contextlib
import os
import shutil

import control
import fleet
import fleet_case
import test_root_keys as root_keys
from security_guide import Desk

ACCEPT = root_keys.ACCEPT


class RefusedChanges(Desk):
    as_thief, grant_thief, head, key_findings, states = (
        getattr(root_keys.RootKeys, name) for name in ("as_thief", "grant_thief", "head", "key_findings", "states"))

    def setUp(self):
        super().setUp()
        self.stolen = shutil.copytree(self.fleet.keys, self.fleet.path("stolen"))
        self.recovery = shutil.move(os.path.join(self.fleet.keys, "spare-root.key"), self.folder)

    def withhold(self, *words):
        """Runs a command whose records the host refuses and keeps. Returns the request that hands in the last."""
        held = []

        def refuse(request):
            if request[1] != control.PUT_RECORDS:
                return None
            held.append(control.field(1, control.PUT_RECORDS) + control.field(4, request[4]))
            refusal = control.field(17, control.field(2, 3) + control.field(3, b"busy"))
            return [control.field(1, 5) + refusal, control.field(1, 1) + control.field(2, 1) + control.field(3, 1)]
        with control.proxy(self.one, refuse):
            self.one.run(*words, status=fleet.FAILED)
        return held[-1]

    def hand_in(self, request):
        with contextlib.closing(control.Client(self.one)) as client:
            client.ask(request)

    def test_a_withheld_rotation_loses_to_the_next(self):
        rotate = "key", "rotate", "root", "--root", self.recovery, "--head", self.head(), *ACCEPT
        held = [self.withhold("--keys", self.fleet.path(f"laptop{number}"), *rotate, "--out", self.fleet.path("new.key")) for number in range(12)]
        self.one.run(*rotate)
        self.one.operator("anna")
        for request in held:  # by their ids alone, one would almost surely win
            self.hand_in(request)
        self.assertIn("anna", self.states())

    def test_so_do_two_in_a_row(self):
        rotate = "key", "rotate", "root", "--root", self.recovery, "--head", self.head(), *ACCEPT
        held = [self.withhold(*rotate) for _ in range(2)]
        self.one.run("--keys", self.stolen, *rotate)
        self.grant_thief(self.one, name="anna")  # with the new key in that directory
        self.hand_in(held[-1])
        self.assertEqual(self.one.ask("--keys", self.stolen, "key", "log")[-1]["state"], "valid")

    def test_a_refused_revocation_blocks_no_rotation(self):
        self.one.operator("bob")
        self.withhold("key", "revoke", "bob")
        self.one.run("key", "rotate", "root", "--root", self.recovery, *ACCEPT)
        self.assertEqual(self.states()["bob"], "ended")

    def test_a_refused_widening_is_not_sent_again(self):
        self.one.operator("bob", "--namespace", "lab")
        self.one.operator("carl")
        self.withhold("key", "grant", "bob", "--namespace", "*")
        self.one.run("key", "revoke", "carl")
        self.assertEqual({row["name"]: row["namespaces"] for row in self.one.ask("key", "list")}["bob"], ["lab"])

    def test_a_refused_change_that_could_win_a_fork_demands_a_rotation(self):
        for name in "bob", "carl", "dave":
            self.one.operator(name)
        first = self.withhold("key", "grant", "dave", "--expires", "30d")
        second = self.withhold("key", "revoke", "carl")
        self.hand_in(first)
        self.one.run("key", "revoke", "carl")
        self.assertIn("rotate", self.one.run("key", "grant", "bob", "--namespace", "lab", status=fleet.FAILED).stderr)
        self.assertEqual(self.key_findings(), ["katydid key rotate root --root FILE"])
        self.one.run("key", "rotate", "root", "--root", self.recovery, *ACCEPT)
        self.one.run("key", "grant", "bob", "--namespace", "lab")
        self.hand_in(second)
        self.assertEqual({row["name"]: row["namespaces"] for row in self.one.ask("key", "list")}["bob"], ["lab"])

    def test_a_refused_rotation_must_be_repeated(self):
        self.one.operator("bob")
        self.one.operator("carl")
        rotate = "key", "rotate", "root", "--root", self.recovery, *ACCEPT
        held = self.withhold(*rotate)
        self.one.run("key", "revoke", "carl", "--force")
        self.assertIn("key rotate", self.one.run("key", "revoke", "bob", status=fleet.FAILED).stderr)
        self.assertEqual(self.key_findings(), ["katydid key rotate root --root FILE"])
        self.one.run(*rotate)
        self.one.run("key", "revoke", "bob")
        self.hand_in(held)
        self.assertEqual([self.states()[name] for name in ("bob", "carl")], ["revoked"] * 2)
        self.assertEqual(self.key_findings(), ["katydid key log"])  # for the void rotation

    def test_a_refused_change_displaces_no_later_one(self):
        self.one.operator("bob")
        self.one.operator("carl")
        held = self.withhold("key", "revoke", "carl")  # among equals, a revocation wins a fork
        self.one.run("key", "grant", "bob", "--namespace", "lab", "--force")
        self.hand_in(held)
        self.assertEqual({row["name"]: row["namespaces"] for row in self.one.ask("key", "list")}["bob"], ["lab"])
        self.assertEqual(self.states()["carl"], "revoked")

    def test_a_withheld_revocation_is_sent_again_and_forks_nothing(self):
        self.one.operator("carl")
        held = self.withhold("key", "revoke", "carl")
        self.one.run("key", "revoke", "karl", status=fleet.NOT_FOUND)
        self.assertEqual(self.states()["carl"], "valid")
        self.one.run("key", "revoke", "carl")
        self.hand_in(held)
        self.assertEqual({row["state"] for row in self.one.ask("key", "log")}, {"valid"})


if __name__ == "__main__":
    fleet_case.main()
