# test_network.py - tests the test network itself: a partition drops packets in one direction, raises no error, and
# heals.
import socket
import subprocess
import sys

import fleet
import network
import processes
import fleet_case

# Script that echoes datagrams until it is killed.
ECHO = """
import socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.bind((sys.argv[1], 5289))
while True:
    data, peer = s.recvfrom(100)
    print(data.decode(), flush=True)
    s.sendto(data, peer)
"""

# Script that sends one datagram and reports whether a reply came. Exits with status 2 on a system error.
ASK = """
import socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.settimeout(float(sys.argv[3]))
try:
    s.sendto(sys.argv[2].encode(), (sys.argv[1], 5289))
    s.recv(100)
except TimeoutError:
    sys.exit(1)
except OSError as error:
    print(error)
    sys.exit(2)
"""


class Switch(fleet_case.FleetCase):
    network_kind = network.Namespaces

    def setUp(self):
        self.one, self.two = self.fleet.node("one"), self.fleet.node("two")
        self.echo = subprocess.Popen([*self.two.prefix, sys.executable, "-c", ECHO, self.two.address],
                                     stdout=subprocess.PIPE, text=True, preexec_fn=processes.die_with_the_test)
        fleet.wait_until(lambda: self.ask("hello", 1) == 0, 10, "the echo server responds")

    def received(self):
        self.echo.kill()
        return self.echo.communicate()[0].split()

    def ask(self, text, seconds):
        return subprocess.run([*self.one.prefix, sys.executable, "-c", ASK, self.two.address, text, str(seconds)],
                              check=False).returncode

    def test_partition_drops_packets_silently_and_heals(self):
        self.fleet.network.cut(1, 2)
        self.assertEqual(self.ask("lost", 0.3), 1)
        self.fleet.network.heal(1, 2)
        self.assertEqual(self.ask("found", 5), 0)
        self.fleet.network.cut(2, 1)  # the request arrives but the reply is dropped
        self.assertEqual(self.ask("unanswered", 0.3), 1)
        self.fleet.network.heal(2, 1)
        self.fleet.network.unplug(2)
        self.assertEqual(self.ask("unplugged", 0.3), 1)
        self.fleet.network.plug(2)
        fleet.wait_until(lambda: self.ask("plugged", 1) == 0, 10, "the network is restored")
        received = self.received()
        self.assertIn("found", received)
        self.assertIn("unanswered", received)
        self.assertNotIn("lost", received)
        self.assertNotIn("unplugged", received)


class Subnets(fleet_case.FleetCase):
    def test_two_fleets_never_share_addresses(self):
        other = network.Loopback()
        self.addCleanup(other.close)
        self.assertNotEqual(other.prefix, self.fleet.network.prefix)
        with socket.socket() as listener:
            listener.bind((other.add(1)[0], network.PORT))


if __name__ == "__main__":
    fleet_case.main()
