# test_outbound_only.py - nodes behind a real firewall or NAT join, run jobs and answer queries.
import chaos_network
import fleet
import fleet_case
import needs


def paths(node):
    return {member["name"]: (member["path"], member["via"]) for member in node.ask("members")["items"]}


@needs.program("nft")
class OutboundOnly(fleet_case.FleetCase):
    network_kind = chaos_network.FilteredNetwork

    def wait_for_paths(self, node, **wanted):
        fleet.wait_until(lambda: wanted.items() <= paths(node).items(), 90, f"{node.name} shows {wanted}")

    def assert_healthy(self, node, shown):
        fleet.wait_until(lambda: node.run("status", status=None).returncode == 0, 60, f"{node.name} has no problem")
        doctor = node.run("doctor", status=None).stdout
        self.assertIn(shown, " ".join(doctor.split()))
        self.assertNotIn("firewall", doctor)

    def test_two_nodes_behind_nat_with_the_same_private_address(self):
        hub = self.fleet.first_node("hub")
        self.fleet.network.behind_nat = {hub.index + 1, hub.index + 2}
        left, right = self.fleet.join("left", hub), self.fleet.join("right", hub)
        self.assertEqual(left.address, right.address)
        self.wait_for_paths(hub, hub=("direct", None), left=("outbound_only", None), right=("outbound_only", None))
        hub.add("dump", "--every", "1000h", "--node", "left", "--", "true")
        hub.add("upload", "--after", "dump", "--node", "right", "--shell", "seq 100000")
        hub.run("run", "dump")
        fleet.wait_until(lambda: right.ended("upload", "ok"), 60, "upload follows dump")
        fleet.wait_until(lambda: left.run("logs", "upload", status=None).stdout.endswith("\n100000\n"), 60, "left has the log")
        self.wait_for_paths(left, hub=("direct", None), right=("relayed", "hub"))
        self.assertRegex(left.run("members").stdout, r"right .* via hub")
        self.assert_healthy(left, "right via hub")

    def test_a_node_behind_a_firewall_dials_back_after_a_restart(self):
        one = self.fleet.first_node()
        two = self.fleet.join("two", one)
        self.wait_for_paths(one, two=("direct", None))
        remove_firewall = self.fleet.network.firewall(two.index)
        one.stop()
        one.start()
        one.add("pump", "--every", "1s", "--node", "one", "--", "true")
        fleet.wait_until(lambda: one.ended("pump", "ok"), 60, "the job runs")
        self.wait_for_paths(two, two=("outbound_only", None))
        self.wait_for_paths(one, two=("outbound_only", None))
        self.assert_healthy(one, "two outbound only")
        self.assertIn("a firewall or NAT", two.run("invite").stderr)
        self.assertNotIn("a firewall or NAT", one.run("invite").stderr)
        remove_firewall()
        self.wait_for_paths(two, two=("direct", None))


if __name__ == "__main__":
    fleet_case.main()
