# test_keys.py - runs the recovery procedures of docs/guides/security.md verbatim: lost or stolen keys, tokens and nodes.
import os
import re

import fleet
import fleet_case
import three_nodes
from security_guide import Desk, procedures

HELLO = ["--every", "1s", *fleet.USER, "--", "true"]


class Procedures(Desk):
    """Two nodes. All operators run their commands on the first node, each with their own keys."""

    def wait_outcome(self, job, outcome):
        fleet.wait_until(lambda: self.one.runs(job) and self.one.runs(job)[0]["outcome"] == outcome, 30,
                         f"{job} is {outcome}")

    def test_operator_is_added_and_removed(self):
        bobs = self.fleet.path("bobs-keys")
        request, grant = procedures()["Add an operator"]
        self.type(request, bobs)
        self.type(grant)
        key = os.path.join(bobs, "operator.key")
        self.one.run("--operator", key, "add", "report", *HELLO)
        self.one.run("--operator", key, "add", "old", *HELLO)
        self.one.run("--operator", key, "rm", "old")
        self.wait_outcome("report", "ok")
        output = self.run_procedure("An operator leaves")
        self.assertIn("report", output[0])
        self.assertEqual(self.states()["bob"], "revoked")
        self.wait_outcome("report", "ok")
        self.one.run("--operator", key, "rm", "report", status=fleet.FAILED)
        self.assertEqual([job["name"] for job in self.one.ask("jobs")], ["report"])  # deleted jobs stay deleted

    def test_jobs_signed_by_stolen_key_stop_until_reviewed(self):
        key = self.one.operator("bob")
        self.one.run("--operator", key, "add", "report", *HELLO)
        self.wait_outcome("report", "ok")
        commands = procedures()["An operator's key was stolen"]
        self.assertLessEqual(len(commands), 4)
        self.assertIn("report", self.type(commands[0]))
        self.wait_outcome("report", "denied")
        self.assertIn("--adopt", self.one.ask("show", "report")["problem"])
        for command in commands[1:]:
            self.type(command.replace("JOB", "report").replace("--adopt", "--adopt --accept all"))
        self.wait_outcome("report", "ok")

    def test_leaked_token_is_revoked(self):
        token = self.one.run("invite", "--label", "site=berlin").stdout
        self.assertEqual([row["labels"] for row in self.one.ask("invite", "--list")], ["site=berlin"])
        for command in procedures()["An invite token leaked"][:2]:
            self.type(command)
        self.assertEqual(self.one.ask("invite", "--list"), [])
        answer = self.fleet.node("two").run("join", "-", "--name", "two", stdin=token, status=fleet.FAILED)
        self.assertIn("was revoked", answer.stderr)
        self.fleet.join("two", self.one)  # a new token still works

    def test_one_token_is_revoked_and_the_others_stay(self):
        bob = "--operator", self.one.operator("bob", "--action", "invite")
        leaked, pasted, used, kept = (self.one.ask("invite", "--uses", uses) for uses in "2112")
        bobs, bobs_kept = (self.one.ask(*bob, "invite") for _ in range(2))
        self.fleet.node("two").run("join", "-", "--name", "two", stdin=used["token"])
        for wrong in ("--revoke", ""), ("--revoke", kept["token"]), (kept["id"],), ("--list", kept["id"]):
            self.one.run("invite", *wrong, status=fleet.USAGE)
        self.one.run("invite", "--revoke", "-", status=fleet.FAILED)
        self.one.run(*bob, "invite", "--revoke", kept["id"], status=fleet.FAILED)
        self.one.run(*bob, "invite", "--revoke", bobs["id"])
        self.one.run("invite", "--revoke", "-", stdin=pasted["token"])
        for token in leaked, used:
            self.one.run("invite", "--revoke", token["id"])
            self.one.run("invite", "--revoke", token["id"], status=fleet.NOT_FOUND)
        self.assertEqual({row["id"] for row in self.one.ask("invite", "--list")}, {kept["id"], bobs_kept["id"]})
        self.one.run("label", "two", "still=member")
        for token, status in (leaked, fleet.FAILED), (kept, fleet.DONE):
            self.fleet.node("three").run("join", "-", "--name", "three", stdin=token["token"], status=status)

    def test_stolen_node_is_expelled_and_its_token_revoked(self):
        thief = self.fleet.join("gw-1", self.one)
        fleet.wait_until(lambda: three_nodes.alive_count(self.one) == 2, 30, "both see each other")
        token = thief.run("invite").stdout
        fleet.wait_until(lambda: self.one.ask("invite", "--list"), 30, "the invite is known")
        self.run_procedure("A node was stolen")
        self.assertEqual(self.one.ask("invite", "--list"), [])
        self.assertNotIn("alive", [row["state"] for row in self.one.ask("members")["items"] if row["name"] == "gw-1"])
        self.fleet.node("two").run("join", "-", "--name", "two", stdin=token, status=None)
        self.assertNotIn("two", [row["name"] for row in self.one.ask("members")["items"]])

    def test_dead_node_is_replaced(self):
        old = self.fleet.join("gw-1", self.one, "--label", "site=berlin")
        self.one.add("pinned", "--every", "1s", "--node", "gw-1", "--", "true")
        self.wait_outcome("pinned", "ok")
        old.kill()
        invite, join = procedures()["A node died"]
        self.type(invite)
        new = self.fleet.node("new")
        new.run(*join.split()[1:-1], os.path.join(self.folder, "token"))
        new.start()
        three_nodes.wait_for_run(new, "pinned")
        members = {row["name"]: (row["state"], row["labels"]) for row in self.one.ask("members")["items"]}
        self.assertEqual(members["gw-1"], ("alive", {"site": "berlin"}))
        old.start()  # start the replaced node from its old disk
        fleet.wait_until(lambda: "was expelled" in " ".join(old.status()["problems"]), 30, "the node is expelled")

    def test_lost_operator_key_is_replaced(self):
        self.one.add("report", "--every", "1s", "--", "true")
        mine = self.one.ask("key", "list")[0]["name"]
        keys = self.fleet.path("new-machine")
        for command in procedures()["Your operator key is lost"]:
            asks = "request" in command.split()
            root = f" --root {os.path.join(self.fleet.keys, 'root.key')}" if "revoke" in command.split() else ""
            self.type(command.replace("OLD", mine) + root, keys if asks or root else None)
        self.assertEqual(self.states(), {mine: "revoked", "anna": "valid"})
        self.wait_outcome("report", "ok")
        root = os.path.join(self.fleet.keys, "root.key")
        self.assertIn("no operator is left", self.one.run("key", "revoke", "anna", "--root", root).stderr)

    def test_key_expiry_also_applies_to_what_it_signed(self):
        key = self.one.operator("carl", "--expires", "never")
        self.one.run("--operator", key, "add", "report", *HELLO)
        self.wait_outcome("report", "ok")
        self.one.run("key", "grant", "carl", "--expires", "in 2s")
        self.wait_outcome("report", "denied")
        self.assertEqual(self.states()["carl"], "ended")
        self.one.run("--operator", key, "rm", "report", status=fleet.FAILED)
        self.one.run("key", "grant", "carl", "--expires", "never")
        self.wait_outcome("report", "ok")

    def test_expired_key_is_reported_until_closed(self):
        def named():
            return [line for line in self.one.status()["problems"] if "operator carl has expired" in line]
        self.one.operator("carl", "--expires", "never")
        self.one.run("key", "grant", "carl", "--expires", "in 2s")
        fleet.wait_until(named, 30, "the key has expired")
        self.type(re.search("`(.*?)`", named()[0]).group(1))
        self.assertEqual((self.states()["carl"], named()), ("revoked", []))


if __name__ == "__main__":
    fleet_case.main()
