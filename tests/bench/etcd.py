"""An etcd cluster (Debian's package, default settings) on the hosts of a fleet, as the baseline for at-most-once starts."""
import base64
import http.client
import json
import os
import shutil
import subprocess

import delayed_network
import fleet
import processes

SEARCH_PATH = f"{os.environ.get('PATH', '')}:{fleet.ROOT}/build/unpacked/usr/bin"
SERVER, CLIENT = (shutil.which(name, path=SEARCH_PATH) for name in ("etcd", "etcdctl"))
CLIENT_PORT, PEER_PORT = 2379, 2380


class Member:
    """The etcd server on one node's host, and a client of it on the same host. Closing the fleet ends the server."""

    def __init__(self, node, nodes):
        self.namespace, self.lease = node.fleet.network.name_of(node.index), None
        self.url, peer_url = (f"http://{node.address}:{port}" for port in (CLIENT_PORT, PEER_PORT))
        self.connection = http.client.HTTPConnection(node.address, CLIENT_PORT, timeout=30)
        self.server = subprocess.Popen(
            [*node.prefix, SERVER, "--name", node.name, "--data-dir", node.fleet.path(f"etcd-{node}"),
             "--listen-client-urls", self.url, "--advertise-client-urls", self.url,
             "--listen-peer-urls", peer_url, "--initial-advertise-peer-urls", peer_url,
             "--initial-cluster", ",".join(f"{other}=http://{other.address}:{PEER_PORT}" for other in nodes)],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, env=node.fleet.environment,
            preexec_fn=processes.die_with_the_test)

    def _call(self, path, **request):
        self.connection.request("POST", f"/v3/{path}", json.dumps(request))
        return json.load(self.connection.getresponse())

    def connect(self):
        """Opens the connection and gets a lease. Returns None if the cluster is not ready yet."""
        try:
            with delayed_network.inside(self.namespace):
                self.lease = self._call("lease/grant", TTL=86400).get("ID")
        except OSError:
            self.connection.close()
        return self.lease

    def run_connected(self, command):
        """Runs the command under a lock, as a daemon would: the connection (to the JSON gateway) and the lease exist."""
        key = self._call("lock/lock", name=base64.b64encode(b"job").decode(), lease=self.lease)["key"]
        os.waitpid(os.posix_spawn(command[0], command, {}), 0)
        self._call("lock/unlock", key=key)

    def run_with_etcdctl(self, command):
        """Runs the command under a lock, as a crontab line would."""
        with delayed_network.inside(self.namespace):
            subprocess.run([CLIENT, "--endpoints", self.url, "lock", "job", *command], env={}, check=True, timeout=60)


def start(nodes):
    """Returns one connected Member for each node."""
    members = [Member(node, nodes) for node in nodes]
    for member in members:
        fleet.wait_until(member.connect, 60, "etcd has a leader")
    return members
