# test_node_records.py - a restricted key or a stolen node key must not relabel, rename, expel or plant a node.
import os
import subprocess

import fleet
import fleet_case
import needs
import network
import three_nodes

LAB = ("--namespace", "lab", "--label", "site=lab", "--action", "define", "--action", "invite")


@needs.attacker
class NodeRecords(fleet_case.FleetCase):
    """Each forgery is refused, and the same record takes effect when a legitimate key signs it."""

    def setUp(self):
        self.first = self.fleet.first_node("first")
        self.admin = os.path.join(self.fleet.keys, "operator.key")
        self.record = self.fleet.path("record")

    def attack(self, *arguments, status=fleet.DONE):
        answer = subprocess.run([fleet.ATTACKER, *arguments], capture_output=True, text=True, timeout=120, check=False,
                                env=self.fleet.environment)
        self.assertEqual(answer.returncode, status, f"{arguments}: {answer.stdout}{answer.stderr}")
        return answer.stdout + answer.stderr

    def restricted_key(self):
        """Returns the key file of an operator for site=lab, and the number of its grant."""
        key = self.first.operator("bob", *LAB)
        return key, self.first.ask("key", "grant", "bob")["number"]

    def members(self, node=None):
        return {row["name"]: row["labels"] for row in (node or self.first).ask("members")["items"]}

    def problems(self, node=None):
        return " ".join((node or self.first).status()["problems"])

    def only_admin_may(self, key, number, node, *change):
        before = self.members()
        self.attack("sign-node", self.record, key, str(number), node.directory, *change)
        self.assertIn("permissions do not allow", self.attack("put", self.first.directory, self.record, status=fleet.FAILED))
        self.assertEqual(self.members(), before)
        self.assertNotIn("expelled", self.problems())
        self.attack("sign-node", self.record, self.admin, str(number), node.directory, *change)
        self.attack("put", self.first.directory, self.record)

    def plant(self, inviter, token, name, proved_by):
        self.attack("sign-admission", self.record, inviter.directory, token.strip(), name, proved_by)
        self.attack("push", inviter.directory, f"{self.first.address}:{network.PORT}", self.record)

    def test_founder_is_relabelled(self):
        key, number = self.restricted_key()
        self.assertIn("is restricted", self.first.run("--operator", key, "label", "first", "site=lab", status=fleet.FAILED).stderr)
        self.only_admin_may(key, number, self.first, "first", "lab")
        self.assertEqual(self.members(), {"first": {"site": "lab"}})

    def test_founder_is_expelled(self):
        self.only_admin_may(*self.restricted_key(), self.first, "first", "lab", "expel")
        fleet.wait_until(lambda: "was expelled" in self.problems(), 30, "the node is expelled")

    def test_moved_machine_is_taken_back(self):
        moved = self.fleet.join("moved", self.first, "--label", "site=lab", start=False)
        self.first.run("label", "moved", "site=prod")
        self.only_admin_may(*self.restricted_key(), moved, "moved", "lab")
        self.assertEqual(self.members()["moved"], {"site": "lab"})

    def replace_runner_key(self, key, node):
        self.attack("sign-node", self.record, key, str(self.first.ask("key", "grant", "bob")["number"]), node.directory, node.name, "lab")
        self.attack("put", self.first.directory, self.record)

    def test_replaced_runner_key_gets_no_copy_until_label_restores_it(self):
        key, nodes = self.first.operator("bob"), [self.first, self.fleet.join("second", self.first)]
        for node in nodes:
            self.replace_runner_key(key, node)
        self.first.run("key", "revoke", "bob")
        for node in nodes:
            copy = ["cp", self.record, f"{node.name}:{self.fleet.path('copy')}", *fleet.USER]
            self.assertIn("chosen its runner key", self.first.run(*copy, status=fleet.FAILED).stderr)
            self.assertIn("restoring the runner key", self.first.run("label", node.name, "a=b").stderr)
            self.first.run(*copy)

    def test_label_refuses_if_the_original_runner_key_is_unknown(self):
        [founder] = [row["subject"] for row in self.first.ask("history")["changes"] if row["action"] == "key grant"]
        key = self.first.operator("bob")
        self.replace_runner_key(self.admin, self.first)
        self.first.run("key", "revoke", founder, "--operator", key)
        self.assertIn("katydid expel first", self.first.run("label", "first", "a=b", "--operator", key, status=fleet.FAILED).stderr)

    def test_narrowed_key_relabels(self):
        key = self.first.operator("bob")
        number = self.first.ask("key", "grant", "bob")["number"]
        prod = self.fleet.join("prod", self.first, "--operator", key, start=False)
        self.first.run("--operator", key, "label", "prod", "site=prod")
        self.first.run("--operator", key, "add", "old", "--every", "30d", *fleet.USER, "--", "true")
        self.first.run("key", "grant", "bob", *LAB)
        self.first.run("key", "grant", "bob", "--expires", "in 30d")
        self.first.stop()
        self.first.start()
        self.assertEqual(self.members()["prod"], {"site": "prod"})  # what the key signed before stays
        self.assertEqual([job["name"] for job in self.first.ask("jobs")], ["old"])
        self.attack("sign", self.record, key, "own", str(number), "main/backdated", "root", "true")
        self.assertIn("permissions do not allow", self.attack("put", self.first.directory, self.record, status=fleet.FAILED))
        self.only_admin_may(key, number, prod, "prod", "lab")
        self.assertEqual(self.members()["prod"], {"site": "lab"})

    def test_scoped_key_takes_a_name(self):
        key, number = self.restricted_key()
        self.first.add("tick", "--every", "1s", "--node", "first", "--", "true")
        lab = self.fleet.join("lab", self.first, "--operator", key, "--label", "site=lab")
        fleet.wait_until(lambda: three_nodes.alive_count(self.first) == 2, 30, "both see each other")
        self.assertIn("is restricted", self.first.run("--operator", key, "invite", "--replace", "lab", status=fleet.FAILED).stderr)
        token = lab.run("invite", "--operator", key, "--label", "site=lab").stdout
        fleet.wait_until(lambda: self.first.ask("invite", "--list"), 30, "the invite is known")
        self.plant(lab, token, "first", "token")
        fleet.wait_until(lambda: "invited by a restricted key" in self.problems(), 30, "the name is contested")
        count = len(self.first.ended("tick", "ok"))
        fleet.wait_until(lambda: len(self.first.ended("tick", "ok")) > count + 1, 30, "the pinned job still runs")
        self.only_admin_may(key, number, lab, "renamed", "lab")
        self.assertIn("renamed", self.members())

    def test_inviter_unseats(self):
        stolen = self.fleet.join("stolen", self.first)
        token = stolen.run("invite", "--label", "site=prod").stdout
        prod = self.fleet.node("prod")
        prod.run("join", "-", "--name", "prod", stdin=token)
        prod.start()
        fleet.wait_until(lambda: three_nodes.alive_count(self.first) == 3, 30, "all see each other")
        self.plant(stolen, token, "planted", "node")
        self.assertEqual(set(self.members()), {"first", "stolen", "prod"})
        self.plant(stolen, token, "second", "token")  # with the token, too, it unseats nobody
        fleet.wait_until(lambda: "for one use of an invite" in self.problems(), 30, "the second admission is reported")
        notices = self.first.run("secret", "set", "password", "--all", "--yes", stdin="a long value").stderr
        self.assertEqual([name for name in sorted(self.members()) if f"{name} is left out: another" in notices], ["prod", "second"])
        self.first.run("expel", "stolen")
        self.first.run("expel", "second")
        self.assertNotIn("for one use of an invite", self.problems())
        self.first.add("tick", "--every", "1s", "--node", "prod", "--", "true")
        three_nodes.wait_for_run(prod, "tick")
        self.assertEqual(set(self.members()), {"first", "prod"})

    def test_revoked_token_plants_no_node(self):
        key, _ = self.restricted_key()
        stolen = self.fleet.join("stolen", self.first)
        token = self.first.run("invite").stdout
        self.assertIn("and no others", self.first.run("--operator", key, "invite", "--label", "site=lab", "--label", "role=db",
                                                      status=fleet.FAILED).stderr)
        self.first.run("--operator", key, "invite", "--label", "site=lab")
        self.assertEqual([row["by"] for row in self.first.ask("--operator", key, "invite", "--revoke")], ["bob"])
        self.fleet.node("prod").run("join", "-", "--name", "prod", stdin=token)  # bob did not revoke this token

        def put_admission(name, status):
            self.attack("sign-admission", self.record, self.first.directory, token.strip(), name, "token")
            return self.attack("put", self.first.directory, self.record, status=status)

        put_admission("before", fleet.DONE)
        self.first.run("expel", "before")
        self.assertEqual(self.first.ask("invite", "--revoke"), [])  # no token is open, but the used ones are closed
        self.assertIn("token was revoked", put_admission("after", fleet.FAILED))
        self.first.stop()
        self.first.start()
        self.assertIn("token was revoked", put_admission("after", fleet.FAILED))
        self.assertEqual(set(self.members()), {"first", "stolen", "prod"})
        self.assertNotIn("is not a member", self.problems(stolen))

    def test_node_without_a_valid_admission_says_so(self):
        two = self.fleet.join("two", self.first)
        self.attack("sign-node", self.record, self.admin, "1", self.first.directory, "first", "lab", "expel")
        self.attack("put", two.directory, self.record)  # the expulsion lists no admission
        fleet.wait_until(lambda: "is not a member" in self.problems(two), 30, "the node reports it")


if __name__ == "__main__":
    fleet_case.main()
