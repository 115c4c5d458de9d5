# chaos_releases.py - the releases of tools/chaos. Two HTTP services get good and bad versions in turn, so that each fault
# meets one of either kind. Every server notes its start in a witness, and after each heal every device is asked over HTTP.
import http.client
import itertools
import sys
import time
from pathlib import Path

from delayed_network import inside
from fleet import PATIENCE

SERVER = r"""import os, signal, socket, sys
with open(sys.argv[2], "a") as witness:
    print(NUMBER, os.environ["KATYDID_NODE"], file=witness)
signal.alarm(4 if KIND == "crashing" else 0)
listener = socket.create_server(("127.0.0.1", int(sys.argv[1])))
while True:
    with listener.accept()[0] as client:
        client.recv(4096)
        client.send(b"HTTP/1.0 %d -\r\n\r\n%d" % (500 if KIND == "broken" else 200, NUMBER))
"""
KINDS = ("good", "broken", "good", "crashing")
HEAL_S = 120


class Service:
    def __init__(self, index, devices, canary_count):
        self.name, self.port, self.devices, self.canary_count = f"app-{index}", 8080 + index, devices, canary_count
        self.kinds = itertools.islice(itertools.cycle(KINDS), index, None)
        self.good = None  # number of the newest good release


class Releases:
    def __init__(self, fleet):
        self.fleet, self.services, self.releases, self.surveys = fleet, [], [], []
        self.script, self.witness = Path(fleet.path("server.py")), Path(fleet.path("release-witness"))
        self.witness.touch()

    def _write(self, service, kind):
        """Makes a release, and returns its options. A slow machine must not fail the check of a good one."""
        number = len(self.releases)
        self.script.write_text(f"NUMBER, KIND = {number}, {kind!r}\n{SERVER}")
        self.releases.append({"job": service.name, "kind": kind, "at": time.time(), "allowed": service.canary_count})
        if kind == "good":
            service.good = number
        return "--attach", str(self.script), "--check-within", "60s" if kind == "good" else "8s"

    def start(self, peers, workers):
        """The canary of one service is a peer, and those of the other are workers. The first node, which never dies, is no device."""
        self.services = [Service(0, peers[1:] + workers, 1), Service(1, workers, 2)]
        for service in self.services:
            others = [word for node in peers if node not in service.devices for word in ("--not-node", node.name)]
            peers[0].add(service.name, "--restart", "always", "--workers", *others, *self._write(service, "good"),
                         "--rolling", "3", "--canary", str(service.canary_count),
                         "--check", f"curl -fsS http://127.0.0.1:{service.port}",
                         "--", sys.executable, "-S", self.script.name, str(service.port), str(self.witness))
        self.survey()

    def send(self):
        for service in self.services:
            self.fleet.nodes["n1"].run("set", service.name, *self._write(service, next(service.kinds)))

    def _ask(self, service, node):
        """Returns the number of the release that answers on this node, or None."""
        with inside(node.prefix[-1]):
            connection = http.client.HTTPConnection("127.0.0.1", service.port, timeout=5)
            try:
                connection.request("GET", "/")
                return int(connection.getresponse().read())
            except (OSError, http.client.HTTPException):
                return None
            finally:
                connection.close()

    def _state(self, service):
        return self.fleet.nodes["n1"].ask("show", service.name, status=None)["rollout"]["state"]

    def survey(self):
        """Records what the devices serve once the rollouts have ended and that is the newest good release, or after HEAL_S."""
        deadline = time.time() + HEAL_S * PATIENCE
        for service in self.services:
            while True:
                has_ended = self._state(service) in ("succeeded", "rejected")
                served = {node.name: self._ask(service, node) for node in service.devices}
                if (has_ended and set(served.values()) == {service.good}) or time.time() > deadline:
                    break
                time.sleep(2)
            self.surveys.append({"job": service.name, "at": time.time(), "has_ended": has_ended, "good": service.good, "served": served})

    def replace_rejected(self):
        """`status` rightly reports a rejected version, until the next edit."""
        for service in self.services:
            if self._state(service) == "rejected":
                self.fleet.nodes["n1"].run("set", service.name, *self._write(service, "good"), "--rolling", "100%")
        self.survey()

    def evidence(self):
        starts = [line.split() for line in self.witness.read_text().splitlines()]
        return {"surveys": self.surveys,
                "releases": [{**release, "nodes": sorted({node for seen, node in starts if seen == str(number)})}
                             for number, release in enumerate(self.releases)]}
