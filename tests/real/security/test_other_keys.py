# test_other_keys.py - what the jobs of another key can do to the owner's commands.

import control
import fleet
import fleet_case
import suite
import terminal


class OtherKeys(fleet_case.FleetCase):
    def test_emit_does_not_wait_for_a_foreign_listener(self):
        node = self.fleet.first_node()
        node.add("lab/z", "--operator", node.operator("guest", "--namespace", "lab"), "--event", "main/*", "--", "false")
        node.run("emit", "deploy", "--wait", status=1)
        node.add("lab/own", "--event", "main/deploy", "--", "true")
        self.assertIn("lab/z does not count", node.run("emit", "deploy", "--wait").stderr)
        node.run("key", "revoke", "guest")
        self.assertIn("lab/own: ok", node.run("emit", "deploy", "--wait").stdout)

    def test_a_revoked_job_closes_no_cycle(self):
        node = self.fleet.first_node()
        node.add("own", "--", "true")
        node.add("theirs", "--operator", node.operator("bob"), "--after", "own", "--", "true")
        node.run("key", "revoke", "bob")
        node.run("set", "own", "--after", "theirs")
        self.assertIn("would depend on itself", node.run("set", "theirs", "--note", "mine", "--accept", "all", status=fleet.FAILED).stderr)

    def test_an_edit_asks_before_a_command_leaves_its_authors_scope(self):
        node = self.fleet.first_node()
        node.run("add", "job", "--operator", node.operator("guest", "--namespace", "main", "--user", "nobody"), "--user", "nobody", "--", "echo", "marker")
        refusal = node.run("set", "job", "--user", "root", status=fleet.FAILED).stderr
        self.assertRegex(refusal, "(?s)marker.*--accept")
        node.run("set", "job", "--user", "root", "--accept", refusal.split("--accept ")[1].split()[0])

    def test_an_edit_asks_before_a_command_gets_values_of_another_namespace(self):
        node = self.fleet.first_node()
        node.add("deploy", "--param", "TOKEN=none", "--", "true")
        guest = node.operator("guest", "--namespace", "lab")
        for name, *options in ("lab/spy", "--param", "TOKEN=none"), ("lab/plain",):  # the second gets them in its history
            node.add(name, "--operator", guest, "--after", "main/deploy", *options, "--", "echo", "marker")
            self.assertRegex(node.run("set", name, "--note", "x", status=fleet.FAILED).stderr, "(?s)marker.*--accept")

    def test_an_edit_asks_before_a_webhook_leaves_its_authors_labels(self):
        node = self.fleet.first_node()
        node.run("label", "one", "site=lab")
        guest = "--operator", node.operator("guest", "--namespace", "lab", "--label", "site=lab")
        node.add("lab/job", *guest, "--", "true")
        node.run(*guest, "hook", "add", "lab/job")
        node.run("label", "one", "site=vault")
        self.assertIn("--accept", node.run("set", "lab/job", "--note", "x", status=fleet.FAILED).stderr)

    def test_adopting_asks_only_after_the_revocation(self):
        node = self.fleet.first_node()
        node.add("lab/job", "--operator", node.operator("guest", "--namespace", "lab"), "--event", "main/go", "--", "true")
        with terminal.Terminal(node, "key", "revoke", "guest", "--adopt") as command:
            self.assertTrue(command.next_question(), command.shown)
            self.assertIn("revoked", [row["state"] for row in node.ask("key", "list")])
            command.answer(b"n")

    def test_deleted_secrets_are_read_only_by_name(self):
        node, replies = self.fleet.first_node(), []
        node.run("secret", "set", "lab/gone", "--all", stdin="value")
        node.run("secret", "rm", "lab/gone")
        with control.proxy(node, lambda _: None, lambda _, reply: replies.append(reply) or reply):
            node.run("secret", "set", "db", "--all", stdin="value")
        self.assertNotIn(b"gone", b"".join(replies))
        node.run("secret", "set", "lab/gone", "--all", stdin="again")

    def test_an_edit_says_that_a_job_without_its_pin_reaches_all_workers(self):
        node = self.fleet.first_node()
        self.fleet.join("kiosk", node, "--worker")
        node.add("job", "--node", "kiosk", "--", "true")
        self.assertRegex(node.run("export").stdout, "workers: yes # .*all workers")
        self.fleet.environment["VISUAL"] = "sed -i /node:/d"
        self.assertIn("no longer pinned", node.run("edit", "job").stderr)

    @suite.slow
    def test_a_webhook_url_has_no_address_of_a_former_namesake(self):
        one = self.fleet.first_node()
        one.add("job", "--node", "one", "--", "true")
        for number in range(4):  # `members` lists namesakes in the order of their random ids
            gate = self.fleet.node(f"gate{number}")
            gate.run("join", "-", "--name", "gate", stdin=one.run("invite").stdout)
            gate.start()
            if number == 0:
                one.run("hook", "add", "job", "--gateway", "gate")
            self.assertIn(f"//{gate.address}:", one.run("hook", "rotate", "job").stdout)
            for old in (row["id"] for row in one.ask("members")["items"] if row["state"] == "dead"):
                self.assertIn("no longer holds", one.run("hook", "set", "job", "--gateway", old, status=fleet.FAILED).stderr)
            gate.kill()
            fleet.wait_until(lambda: sum(row["state"] != "dead" for row in one.ask("members")["items"]) == 1, 60, "it is offline")

    def test_a_draft_names_its_revoked_author(self):
        node = self.fleet.first_node()
        node.add("old", "--operator", node.operator("bob"), "--", "echo", "marker")
        node.run("key", "revoke", "bob")
        self.fleet.environment["VISUAL"] = "sed -i s/old:/new:/"
        draft = node.run("edit", "old", status=fleet.FAILED).stderr.split("your text is in ")[1].split()[0]
        self.assertRegex(node.run("apply", draft, status=fleet.FAILED).stderr, "(?s)marker.*--accept")

    def test_revert_shows_an_inherited_webhook(self):
        node = self.fleet.first_node()
        node.add("job", "--", "true")
        node.run("set", "job", "--note", "two")
        node.run("hook", "add", "job", "--operator", node.operator("guest", "--namespace", "main"))
        self.assertIn("a URL that guest knows", node.run("revert", "job", "1").stderr)


if __name__ == "__main__":
    fleet_case.main()
