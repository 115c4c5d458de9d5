# test_closed_port.py - an agent's port is open for exactly as long as its runner lives, which peers rely on.
import socket

import fleet
import fleet_case
import network


class ClosedPort(fleet_case.FleetCase):
    def listener(self, node):
        """Returns the inode of the node's listening socket, or None."""
        local = f"{socket.inet_aton(node.address)[::-1].hex().upper()}:{network.PORT:04X}"
        with open("/proc/net/tcp", encoding="ascii") as table:
            return next((row[9] for row in map(str.split, table) if row[1] == local and row[3] == "0A"), None)

    def test_port_outlives_the_network_process_but_not_the_runner(self):
        node = self.fleet.first_node()
        node.add("long", "--every", "1s", "--", "sleep", "600")
        first = fleet.wait_until(lambda: self.listener(node), 30, "the port is open")
        for restart in (node.kill_network_process, lambda: node.run("restart"), node.kill_network_process):
            before = node.network_process()
            restart()
            fleet.wait_until(lambda: node.find_network_process() not in (None, before), 30, "a new network process")
            node.wait_ready()
            fleet.wait_until(lambda: self.listener(node) == first, 30, "the same socket listens")
        self.fleet.join("two", node, start=False)  # the inherited socket accepts connections
        node.kill_runner()
        fleet.wait_until(lambda: not self.listener(node), 30, "the port is closed")


if __name__ == "__main__":
    fleet_case.main()
