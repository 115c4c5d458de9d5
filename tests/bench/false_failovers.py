"""Counts how often a job leaves an owner that has not died, in this build and in an earlier one. Both fleets run at
the same time and get the same faults. Needs root, network namespaces and nftables."""
import contextlib
import itertools
import pathlib
import time

import chaos_network
import failover
import fleet
import released
import tables
import traffic

NODE_COUNT = 5
FAULT_SECONDS = 60
STALL_SECONDS = (1, 2, 2.5, 3, 4)  # around the time after which a silent node is declared dead
REST_SECONDS = 10


class WatchedFleet:
    """Each node is preferred by one job, which notes every second where it runs."""

    def __init__(self, agents):
        self.network, first = agents.network, agents.first_node("n1")
        self.nodes = [first] + [agents.join(f"n{number}", first) for number in range(2, NODE_COUNT + 1)]
        self.paths = {node.name: pathlib.Path(agents.path(f"ran-{node.name}")) for node in self.nodes}
        for name, path in self.paths.items():
            path.touch()
            first.add(f"on-{name}", "--every", "1s", "--prefer", name, "--shell", f"echo $KATYDID_DUE $KATYDID_NODE >> {path}")

    def ran_elsewhere(self, name):
        """Returns for each due time of that node's job whether another node ran it."""
        runs = sorted(line.split() for line in self.paths[name].read_text().splitlines())
        return [any(node != name for _, node in group) for _, group in itertools.groupby(runs, lambda run: run[0])]

    def failover_count(self):
        """Returns the number of failovers so far, once every job is back on its node."""
        failover.wait_all_alive(self.nodes)
        fleet.wait_until(lambda: all(self.ran_elsewhere(name)[-5:] == [False] * 5 for name in self.paths), 180,
                         "every job runs on the node that it prefers")
        return sum(is_away for name in self.paths for is_away, _ in itertools.groupby(self.ran_elsewhere(name)))


def lose_packets(fleets, percent):
    heals = [one.network.drop([f"numgen random mod 100 < {percent}"]) for one in fleets]
    time.sleep(FAULT_SECONDS)
    for heal in heals:
        heal()


def stall(fleets):
    for seconds, *nodes in zip(STALL_SECONDS, *(one.nodes for one in fleets)):
        for node in nodes:
            node.freeze()
        time.sleep(seconds)
        for node in nodes:
            node.thaw()
        time.sleep(REST_SECONDS)


def restart_each(fleets, restart):
    for nodes in zip(*(one.nodes for one in fleets)):
        for node in nodes:
            restart(node)
        time.sleep(REST_SECONDS)


FAULTS = {"20% loss": lambda fleets: lose_packets(fleets, 20), "40% loss": lambda fleets: lose_packets(fleets, 40),
          "stalls of 1 to 4 s": stall,
          "restarts of the network process": lambda fleets: restart_each(fleets, lambda node: node.kill_network_process()),
          "hot upgrades": lambda fleets: restart_each(fleets, lambda node: node.run("restart"))}


def measure(table, rounds, against):
    if not traffic.can_run(table, "false-failovers"):
        return
    with contextlib.ExitStack() as stack:
        fleets = [WatchedFleet(stack.enter_context(tables.Agents(chaos_network.FilteredNetwork, binary)))
                  for binary in (fleet.BINARY, released.resolve(against, is_optimized=True))]
        for name, inject in FAULTS.items():
            before = [one.failover_count() for one in fleets]
            for _ in range(rounds):
                inject(fleets)
            table.add(f"false failovers in all rounds, {name}",
                      *(one.failover_count() - count for one, count in zip(fleets, before)), "", "<= 1.0")
