# chaos_network.py - a test network whose switch can drop traffic, with host firewalls and NAT routers (nftables).
import subprocess

import network

# Connection tracking forgets idle flows after these times. Consumer routers and mobile networks use similar values.
UDP_TIMEOUT_S = 30
TCP_TIMEOUT_S = 120

FIREWALL = """table inet host {
    chain input { type filter hook input priority 0; iifname "eth0" meta l4proto { tcp, udp } ct state != established drop; }
}"""
ROUTER = """table ip router {
    chain translate { type nat hook postrouting priority 100; oifname "eth0" masquerade; }
    chain input { type filter hook input priority 0; iifname "eth0" drop; }
}"""


def one_way(senders, receivers):
    """Returns the switch rules that match traffic from any of `senders` to any of `receivers` (host indexes)."""
    return [f'iifname "port{a}" oifname "port{b}"' for a in senders for b in receivers if a != b]


def both_ways(left, right):
    return one_way(left, right) + one_way(right, left)


def of_host(index, match):
    """Returns the switch rules that match traffic to or from one host, restricted by the nftables expression `match`."""
    return [f'{direction} "port{index}" {match}' for direction in ("iifname", "oifname")]


class FilteredNetwork(network.Namespaces):
    """Hosts on one switch. Those whose index is in `behind_nat` have a router each, and all the same private address."""

    def __init__(self, behind_nat=()):
        super().__init__()
        self.behind_nat = set(behind_nat)
        self.rules = []

    def add(self, index):
        address, prefix = super().add(index)
        edge = self.name_of(index)
        # A default route that leads nowhere, so that packets to private addresses vanish without an error.
        network.ip("-n", edge, "neigh", "add", "192.0.2.254", "lladdr", network.NOBODY, "dev", "eth0")
        network.ip("-n", edge, "route", "add", "default", "via", "192.0.2.254")
        return self._add_behind_router(index) if index in self.behind_nat else (address, prefix)

    def _add_behind_router(self, index):
        router, host = self.name_of(index), f"{self.name_of(index)}-lan"
        self._make(host)
        network.ip("-n", router, "link", "add", "lan", "up", "type", "veth", "peer", "name", "eth0", "netns", host)
        network.ip("-n", router, "address", "add", "10.0.0.1/24", "dev", "lan")
        network.ip("-n", host, "address", "add", "10.0.0.2/24", "dev", "eth0")
        network.ip("-n", host, "link", "set", "eth0", "up")
        network.ip("-n", host, "route", "add", "default", "via", "10.0.0.1")
        self._load(router, ROUTER)
        self._track_briefly(router)
        self._set(router, "ipv4/ip_forward", 1)
        return "10.0.0.2", ["ip", "netns", "exec", host]

    def _load(self, namespace, ruleset):
        subprocess.run(["ip", "netns", "exec", namespace, "nft", "-f", "-"], input=f"flush ruleset\n{ruleset}\n",
                       text=True, check=True)

    def _set(self, namespace, name, value):
        subprocess.run(["ip", "netns", "exec", namespace, "tee", f"/proc/sys/net/{name}"], input=str(value), text=True,
                       stdout=subprocess.DEVNULL, check=True)

    def _track_briefly(self, namespace):
        for name, seconds in (("udp_timeout", UDP_TIMEOUT_S), ("udp_timeout_stream", UDP_TIMEOUT_S),
                              ("tcp_timeout_established", TCP_TIMEOUT_S)):
            self._set(namespace, f"netfilter/nf_conntrack_{name}", seconds)

    def _load_switch(self):
        drops = "".join(f"meta protocol ip {rule} drop\n" for rule in self.rules)
        self._load(self.base, f"table bridge switch {{ chain forward {{ type filter hook forward priority 0;\n{drops}}}\n}}")

    def drop(self, rules):
        """Makes the switch drop what `rules` match. Returns a function that removes these rules again."""
        def undo():
            for rule in rules:
                self.rules.remove(rule)
            self._load_switch()
        self.rules += rules
        self._load_switch()
        return undo

    def firewall(self, index):
        """Lets the host receive only replies to its own traffic. Returns a function that removes the firewall."""
        assert index not in self.behind_nat
        self._load(self.name_of(index), FIREWALL)
        self._track_briefly(self.name_of(index))
        return lambda: self._load(self.name_of(index), "")
