# test_other_keys.py - what the jobs of another key can do to the owner's commands.
import fleet_case


class OtherKeys(fleet_case.FleetCase):
    def test_emit_does_not_wait_for_a_foreign_listener(self):
        node = self.fleet.first_node()
        node.add("lab/z", "--operator", node.operator("guest", "--namespace", "lab"), "--event", "main/*", "--", "false")
        node.run("emit", "deploy", "--wait", status=1)
        node.add("lab/own", "--event", "main/deploy", "--", "true")
        self.assertIn("lab/z does not count", node.run("emit", "deploy", "--wait").stderr)
        node.run("key", "revoke", "guest")
        self.assertIn("lab/own: ok", node.run("emit", "deploy", "--wait").stdout)

    def test_revert_shows_an_inherited_webhook(self):
        node = self.fleet.first_node()
        node.add("job", "--", "true")
        node.run("set", "job", "--note", "two")
        node.run("hook", "add", "job", "--operator", node.operator("guest", "--namespace", "main"))
        self.assertIn("a URL that guest knows", node.run("revert", "job", "1").stderr)


if __name__ == "__main__":
    fleet_case.main()
