# test_port.py - a port chosen by the kernel is kept when the network process or the agent restarts.
import re

import fleet
import fleet_case


def ports_of(node):
    """Returns the listening port of each network process that the node has started, in order."""
    return re.findall(r"listening on [0-9.]+:(\d+)", node.log_text())


class Port(fleet_case.FleetCase):
    def test_port_is_kept_across_restarts(self):
        node = self.fleet.node("one")
        node.init()
        node.start(port=0)
        first, = ports_of(node)
        for count in (2, 3):
            node.kill_network_process()
            fleet.wait_until(lambda: len(ports_of(node)) == count, 30, "a new network process is listening")
            node.wait_ready()
        node.stop()
        node.start(port=0)
        self.assertEqual(ports_of(node), [first] * 4)
        member, = node.ask("members")["items"]
        self.assertIn(f":{first}", str(member))


if __name__ == "__main__":
    fleet_case.main()
