# test_addresses.py - node addresses change while agents run, as with a new DHCP lease, a tunnel or a renumbered
# network.
import time

import fleet
import network
import fleet_case
import three_nodes


def places(node):
    """Returns {member name: address} as seen by `node`."""
    return {member["name"]: member["address"].rpartition(":")[0]
            for member in node.ask("members")["items"] if member["state"] == "alive"}


class AddressCase(fleet_case.FleetCase):
    network_kind = network.Namespaces

    def machine(self, name):
        node = self.fleet.node(name)
        node.listen = "0.0.0.0"
        return node

    def join(self, name, through, *options, **agent):
        node = self.machine(name)
        node.run("join", "-", "--name", name, *options, stdin=through.run("invite").stdout)
        node.start(**agent)
        return node

    def found(self, nodes, wanted, seconds):
        """Waits until all nodes know each other's current addresses. Returns the time taken in seconds."""
        begun = time.monotonic()
        fleet.wait_until(lambda: all(places(node) == wanted for node in nodes), seconds, f"all nodes are reachable at {wanted}")
        return time.monotonic() - begun


class Leases(AddressCase):
    def test_fleet_survives_address_changes(self):
        one = self.machine("one")
        one.init()
        one.start()
        nodes = [one, self.join("two", one), self.join("three", one)]
        self.found(nodes, {node.name: node.address for node in nodes}, 30)
        mark = three_nodes.Mark(self.fleet.path("mark"))
        one.add("tick", "--every", "1s", "--shell", mark.line)
        fleet.wait_until(mark.starts, 60, "the job runs")
        for index in (2, 3):
            self.fleet.network.readdress(index, f"192.0.2.{index + 40}/24")
        took = self.found(nodes, {"one": "192.0.2.1", "two": "192.0.2.42", "three": "192.0.2.43"}, 30)
        self.report("two of three machines at new addresses, known to all", round(took, 1), "s", "2 s")
        for index in (1, 2, 3):
            self.fleet.network.readdress(index, f"198.51.100.{index}/24")
        took = self.found(nodes, {node.name: f"198.51.100.{node.index}" for node in nodes}, 60)
        self.report("a whole network renumbered, all found", round(took, 1), "s")
        dues = [due for due, _, _, _ in mark.starts()]
        if took < 2:  # after a longer outage, nodes are declared dead and each partition runs the job
            self.assertEqual(len(dues), len(set(dues)), "no due time ran twice")
        for index in (1, 2, 3):
            self.fleet.network.readdress(index, f"2001:db8:1::{index}/64")
        # A node that listens only on IPv4 must not advertise addresses that it does not listen on.
        self.assertEqual({line for node in nodes for line in node.status()["listen"]},
                         {f"198.51.100.{index}:5289" for index in (1, 2, 3)})
        for index in (1, 2, 3):
            self.fleet.network.readdress(index, f"198.51.100.{index}/24")
        self.found(nodes, {node.name: f"198.51.100.{node.index}" for node in nodes}, 60)


class LostPeers(AddressCase):
    def test_operator_supplies_address_of_lost_peers(self):
        one = self.machine("one")
        one.init()
        one.start("--no-beacon")
        two = self.machine("two")
        two.run("join", "-", "--name", "two", stdin=one.run("invite").stdout)
        two.start("--no-beacon")
        self.found([one, two], {"one": one.address, "two": two.address}, 30)
        for index in (1, 2):
            self.fleet.network.readdress(index, f"198.51.100.{index}/24")
        fleet.wait_until(lambda: places(two) == {"two": "198.51.100.2"}, 60, "the nodes have lost contact")
        answer = two.run("rejoin", "198.51.100.9", status=fleet.FAILED)
        self.assertIn("no node of this fleet answers at 198.51.100.9:5289", answer.stderr)
        self.assertIn("node one answers at 198.51.100.1:5289", two.run("rejoin", "198.51.100.1").stdout)
        self.found([one, two], {"one": "198.51.100.1", "two": "198.51.100.2"}, 30)


class HostNames(AddressCase):
    def test_host_name_is_resolved_again_after_address_change(self):
        # Both nodes know the first one only by host name, like a home server with dynamic DNS.
        hosts = self.fleet.network.hosts(1), self.fleet.network.hosts(2)
        one, two = self.machine("one"), self.machine("two")
        self.name(hosts, "192.0.2.1")
        one.init()
        one.start("--no-beacon", "--advertise", "home.example")
        two.run("join", "-", "--name", "two", stdin=one.run("invite").stdout)
        two.start("--no-beacon", "--seed", "home.example")
        self.found([one, two], {"one": one.address, "two": two.address}, 30)
        self.assertEqual(one.status()["listen"], ["192.0.2.1:5289"])
        before = [node.network_process() for node in (one, two)]
        for index in (1, 2):
            self.fleet.network.readdress(index, f"198.51.100.{index}/24")
        self.name(hosts, "198.51.100.1")
        self.found([one, two], {"one": "198.51.100.1", "two": "198.51.100.2"}, 120)
        self.assertEqual(one.status()["listen"], ["198.51.100.1:5289"])
        self.assertEqual([node.network_process() for node in (one, two)], before, "no restart")

    def name(self, hosts, address):
        for path in hosts:
            with open(path, "w", encoding="utf-8") as file:
                file.write(f"{address} home.example\n")

    def test_an_agent_starts_without_a_name_server(self):
        one = self.machine("one")
        hosts = self.fleet.network.hosts(1)
        one.init()
        one.start("--advertise", "home.example")
        self.assertEqual(one.status()["listen"], ["192.0.2.1:5289"])
        self.assertIn("--advertise home.example:", one.log_text())
        self.name([hosts], "203.0.113.9")
        fleet.wait_until(lambda: one.status()["listen"] == ["203.0.113.9:5289"], 60, "the host name is known")


class Ipv6Only(AddressCase):
    def test_machines_without_ipv4_find_each_other(self):
        one, two = self.machine("one"), self.machine("two")
        for node in (one, two):
            node.listen = "[::]"
            self.fleet.network.readdress(node.index, f"2001:db8:1::{node.index}/64")
        one.init()
        one.start()
        two.run("join", "-", "--name", "two", stdin=one.run("invite").stdout)
        two.start()
        self.found([one, two], {node.name: f"[2001:db8:1::{node.index}]" for node in (one, two)}, 30)
        for node in (one, two):
            self.fleet.network.readdress(node.index, f"2001:db8:2::{node.index}/64")
        took = self.found([one, two], {node.name: f"[2001:db8:2::{node.index}]" for node in (one, two)}, 60)
        self.report("an IPv6 network renumbered, all found", round(took, 1), "s")


class LateNetwork(AddressCase):
    def test_agent_starts_before_the_network_is_up(self):
        one = self.machine("one")
        one.init()
        self.fleet.network.readdress(1)
        one.start()
        invited = one.run("invite")
        self.assertIn("--at ADDRESS", invited.stderr)
        self.fleet.network.readdress(1, "192.0.2.77/24")
        fleet.wait_until(lambda: one.status()["listen"] == ["192.0.2.77:5289"], 30, "the agent has detected the network")
        two = self.machine("two")
        refused = two.run("join", "-", "--name", "two", stdin=invited.stdout, status=fleet.FAILED)
        self.assertIn("--at ADDRESS", refused.stderr)
        two.run("join", "-", "--name", "two", "--at", "192.0.2.77", stdin=invited.stdout)
        two.start()
        self.found([one, two], {"one": "192.0.2.77", "two": two.address}, 30)


class Ports(AddressCase):
    def test_restricted_key_cannot_take_a_webhooks_port(self):
        one = self.machine("one")
        one.init()
        one.start()
        guest = ("--operator", one.operator("guest", "--namespace", "lab", *fleet.USER))
        one.add("own", "--", "true")
        one.run("hook", "add", "own", "--listen", "network")
        one.add("lab/first", *guest, "--", "true")
        one.run("hook", "add", "lab/first", "--listen", "loopback", *guest, status=None)
        one.stop()
        one.start()
        refused = fleet.wait_until(lambda: [text for text in one.status()["problems"] if "cannot listen" in text], 30,
                                   "one of the two has no port")
        self.assertEqual(["lab/first" in text for text in refused], [True])


class SmallMtu(AddressCase):
    def test_fleet_works_across_an_mtu_black_hole(self):
        one = self.machine("one")
        one.init()
        self.fleet.network.narrow(1)
        one.start()
        two = self.join("two", one)
        self.found([one, two], {"one": one.address, "two": two.address}, 60)
        for number in range(12):  # enough data to exceed one small packet
            one.add(f"job-{number}", "--every", "1h", "--note", "n" * 300, "--", "true")
        fleet.wait_until(lambda: one.status()["table_digest"] == two.status()["table_digest"], 60, "all jobs are replicated")
        self.assertEqual(set(places(one)), {"one", "two"})


if __name__ == "__main__":
    fleet_case.main()
