"""Compares failover under hard conditions with failover under easy ones. Both fleets run at the same time and are
measured in turn. Needs root, network namespaces and nftables."""
import json
import os
import time

import chaos
import chaos_network
import fleet
import history
import tables
import traffic

NODE_COUNT = 5
JOB_COUNT = 40  # enough that the outbound-only node is a replica of some job of the killed node
IDLE_SECONDS = 80  # links close after 60 idle seconds, and the firewall forgets UDP flows after 30
KILL_AHEAD_SECONDS = 2.3  # an owner claims a run 2 s ahead, which would open its links
DRAIN_SECONDS = 12


def in_turn(number, first, second):
    """Alternates the order from round to round."""
    return (second, first) if number % 2 else (first, second)


def wait_all_alive(nodes):
    for node in nodes:
        fleet.wait_until(lambda: node.status()["members"]["alive"] == len(nodes), 120, f"{node} sees all nodes")


class BusyFleet:
    """Measures failover: three nodes run a few jobs every second, and the node that owns the most is killed."""

    def __init__(self, agents):
        self.first = agents.first_node("anna")
        self.nodes = {"anna": self.first}
        for name in ("bert", "cleo"):
            self.nodes[name] = agents.join(name, self.first)
        for i in range(6):
            self.first.add(f"tick-{i}", "--every", "1s", "--", "/bin/true")

    def states(self, node):
        return {row["name"]: row["state"] for row in node.ask("members")["items"]}

    def owned(self):
        """Returns the owner of each job, once all nodes are alive and agree."""
        views = [({row["name"]: row["owner"] for row in node.ask("jobs")}, set(self.states(node).values()))
                 for node in self.nodes.values()]
        owners, states = views[0]
        agreed = all(view == views[0] for view in views) and states == {"alive"} and len(owners) == 6
        return owners if agreed and all(owners.values()) else None

    def runs_everywhere(self, owners):
        """Checks that each job last ran on its owner. After a takeover, the old owner still runs what it had
        claimed."""
        newest = {}
        for row in self.first.runs()[:100]:
            if row["outcome"] == "ok":
                newest.setdefault(row["job"], row["node"])
        return newest == owners

    def kill(self, is_silent=False):
        """Kills an owner, or freezes it. Returns the ms until a successor first starts a run, and until a survivor
        detects the failure."""
        owners = fleet.wait_until(self.owned, 40, "all three nodes are alive and agree")
        fleet.wait_until(lambda: self.runs_everywhere(owners), 40, "every owner runs what it owns")
        names = sorted(self.nodes)
        victim = max(names, key=lambda name: sum(owner == name for owner in owners.values()))
        jobs = {job for job, owner in owners.items() if owner == victim}
        survivors = [self.nodes[name] for name in names if name != victim]
        killed_ms = round(time.time() * 1000)
        self.nodes[victim].freeze() if is_silent else self.nodes[victim].kill()
        known_ms = self.wait_known(survivors, victim)
        start_ms = fleet.wait_until(lambda: self.first_start(survivors[0], victim, jobs, killed_ms), 30,
                                    "a successor starts a run")
        if is_silent:
            self.nodes[victim].kill()
        self.nodes[victim].start()
        return start_ms - killed_ms, known_ms - killed_ms

    def wait_known(self, survivors, victim):
        deadline = time.monotonic() + 30
        while time.monotonic() < deadline:
            for node in survivors:
                if self.states(node)[victim] == "dead":
                    return round(time.time() * 1000)
            time.sleep(0.01)
        raise AssertionError(f"nobody noticed: {self.states(survivors[0])}")

    def first_start(self, node, victim, jobs, killed_ms):
        started = [history.ms_of(row["started"]) for row in node.runs(None, status=None)
                   if row["job"] in jobs and row["node"] != victim and row["started"]]
        return min((ms for ms in started if ms > killed_ms), default=None)


class QuietFleet:
    """Five idle nodes, the second of which is killed in each round. A firewall may make the last outbound-only."""

    def __init__(self, agents, has_firewall):
        self.agents, first = agents, agents.first_node("n1")
        self.nodes = [first] + [agents.join(f"n{number}", first) for number in range(2, NODE_COUNT + 1)]
        self.victim, self.stamps, self.due = self.nodes[1], [], None
        if has_firewall:
            agents.network.firewall(self.nodes[-1].index)

    def prepare(self, number, due):
        """Adds jobs that are due at Unix time `due`, and notes which of them the victim owns."""
        names = [f"round-{number}-{i}" for i in range(JOB_COUNT)]
        jobs = {name: {"at": history.text_of(round(due * 1000)), "run": ["touch", self.agents.path(name)]} for name in names}
        self.nodes[0].run("apply", "-", *fleet.USER, stdin=json.dumps({"katydid": 1, "jobs": jobs}))
        self.due = due
        self.stamps = fleet.wait_until(
            lambda: [self.agents.path(job["name"]) for job in self.nodes[0].ask("jobs", status=None)
                     if job["name"] in names and job["owner"] == self.victim.name], 10, "the victim owns a job")

    def fail_over(self):
        """Kills the victim just before its jobs are due. Returns the ms until the last of them has run elsewhere."""
        time.sleep(max(0, self.due - KILL_AHEAD_SECONDS - time.time()))
        killed = time.time()
        self.victim.kill()
        fleet.wait_until(lambda: all(map(os.path.exists, self.stamps)), 120, "the victim's jobs run on other nodes")
        return 1000 * (max(map(os.path.getmtime, self.stamps)) - killed)


def measure_outbound(table, rounds):
    if not traffic.can_run(table, "outbound"):
        return
    with tables.Agents(chaos_network.FilteredNetwork) as one, tables.Agents(chaos_network.FilteredNetwork) as other:
        outbound, direct = QuietFleet(one, has_firewall=True), QuietFleet(other, has_firewall=False)
        for number in range(rounds):
            order = in_turn(number, outbound, direct)
            for quiet in order:
                wait_all_alive(quiet.nodes)
            time.sleep(15)  # a node that has just started does not take its jobs yet
            for position, quiet in enumerate(order):
                quiet.prepare(number, int(time.time()) + IDLE_SECONDS + 20 * position)
            took_ms = {quiet: quiet.fail_over() for quiet in order}
            table.add("failover, outbound-only replica (bare: direct links)", took_ms[outbound], took_ms[direct], "ms", "<= 1.5")
            for quiet in order:
                quiet.victim.start()


def cpu_of_drain_ms(nodes, victim):
    """Returns the CPU time of all network processes while `victim` is drained and then takes its jobs back."""
    pids = [node.network_process() for node in nodes]
    before = sum(map(tables.running_seconds_of, pids))
    for option in ("--now", "--undo"):
        victim.run("drain", option)
        time.sleep(DRAIN_SECONDS)
    return 1000 * (sum(map(tables.running_seconds_of, pids)) - before)


def measure_drain(table, rounds, soak_minutes):
    if not traffic.can_run(table, "drain"):
        return
    with chaos.Chaos("busy", NODE_COUNT) as soaked, chaos.Chaos("busy", NODE_COUNT) as young:
        soaked.start()
        soaked.run_faults(soak_minutes * 60)
        wait_all_alive(soaked.nodes)
        young.start()
        time.sleep(30)  # lets the soaked fleet finish the repairs after its last fault
        for number in range(rounds):
            cpu_ms = {busy: cpu_of_drain_ms(busy.nodes, busy.nodes[number % NODE_COUNT])
                      for busy in in_turn(number, soaked, young)}
            table.add(f"CPU of a drain after {soak_minutes:g} min of faults (bare: young fleet)", cpu_ms[soaked],
                      cpu_ms[young], "ms", "<= 2")
