"""A network for benchmarks that counts each node's bytes on the wire. Needs root, network namespaces and nftables.

    with tables.Agents(traffic.CountedNetwork) as agents:
        node = agents.first_node()
        agents.network.total_bytes(), agents.network.bytes_of(node.address)"""
import itertools
import json
import os
import shutil
import subprocess

import network

COUNTERS = """
table ip traffic {
    set sent { type ipv4_addr; flags dynamic; counter; }
    set received { type ipv4_addr; flags dynamic; counter; }
    chain count { type filter hook input priority 0; add @sent { ip saddr } add @received { ip daddr }; }
}
"""


def can_run(table, part):
    """Returns True if namespaces and nftables are available. Otherwise adds a remark that `part` was skipped."""
    missing = network.namespaces_missing() or (None if shutil.which("nft") else "no nft command")
    if missing:
        table.remark(f"{part}: skipped, needs network namespaces and nftables: {missing}")
    return not missing


class CountedNetwork:
    """Loopback addresses in a network namespace of their own. Counts include the IP, UDP and TCP headers, and
    packets have at most 1,500 bytes, as on Ethernet. `prefix` runs any other command in the namespace."""

    has_cuts = False
    numbers = itertools.count()

    def __init__(self):
        network.remove_stale_namespaces()
        self.name = f"katydid-{os.getpid()}-counted-{next(self.numbers)}"
        self.prefix = ["nsenter", f"--net=/run/netns/{self.name}"]
        network.ip("netns", "add", self.name)
        network.ip("-n", self.name, "link", "set", "lo", "up", "mtu", "1500", "gso_max_segs", "1")
        subprocess.run([*self.prefix, "nft", "-f", "-"], input=COUNTERS, text=True, check=True)

    def add(self, index):
        """Returns (address, command prefix) for the host with this index, counted from 1."""
        return f"127.1.{index // 250}.{index % 250 + 1}", self.prefix

    def _bytes_by_address(self, direction):
        listing = json.loads(subprocess.check_output([*self.prefix, "nft", "-j", "list", "set", "ip", "traffic", direction]))
        elements = [item["elem"] for item in listing["nftables"][-1]["set"].get("elem", [])]
        return {element["val"]: element["counter"]["bytes"] for element in elements}

    def total_bytes(self):
        """Returns the bytes that all hosts together have sent."""
        return sum(self._bytes_by_address("sent").values())

    def bytes_of(self, address):
        """Returns the bytes that one host has sent and received."""
        return sum(self._bytes_by_address(direction).get(address, 0) for direction in ("sent", "received"))

    def close(self):
        network.delete(self.name)
