# chaos.py - the program behind tools/chaos: real agents in network namespaces, random faults, and an outside witness.
"""Runs real agents under random faults, and compares what ran with what should have run and with what they recorded.

A busy fleet has jobs that are due every few seconds. A quiet fleet has only daily, one-time, manual, event and
dependent jobs, and is left alone between faults until its links have closed. Both have ordinary and at-most-once jobs.
A fleet with services has two workers, and must run exactly one copy of each service 15 s after each heal.
A fleet with workers has three peers, runs its jobs and services on the other nodes, and changes their labels.
A fleet with a backlog has the same layout. Batches and webhook requests wait there while whole sites lose power.
A fleet with releases has it too. Each fault meets the rollouts of a good and a bad version of an HTTP service.
Without --load, one fleet of each kind runs, side by side. Needs root.
Exits with 0 if all rules held, 1 if not, and 77 if it cannot run here.
"""
import argparse
import concurrent.futures
import functools
import json
import os
import random
import signal
import subprocess
import sys
import threading
import time

import chaos_faults
import chaos_rules
import history
import needs
import processes
import released
from chaos_backlog import Backlog
from chaos_excuses import Excuse
from chaos_network import FilteredNetwork
from chaos_releases import Releases
from chaos_transfers import Transfers
from chaos_workload import Workload, read_witness
from fleet import DONE, PATIENCE, Fleet, wait_until

FAULT_SECONDS = {"busy": [2, 6, 12, 25, 25, 40], "quiet": [20, 30, 45], "services": [6, 15, 15, 30], "workers": [6, 15, 30, 30],
                 "backlog": [8, 25, 25, 40], "releases": [2, 12, 25, 40]}
# Links close after 60 idle seconds.
PAUSE_SECONDS = {"busy": [2, 8, 20, 30], "quiet": [15, 70, 70, 130], "services": [1, 5, 50], "workers": [1, 10], "backlog": [1],
                 "releases": [1]}
DEFAULT_FLEETS = [["--load", "busy", "--nodes", "5", "--nat", "1"], ["--load", "quiet", "--nodes", "10", "--nat", "3"],
                  ["--load", "services", "--nodes", "7"], ["--load", "workers", "--nodes", "7", "--nat", "4"],
                  ["--load", "backlog", "--nodes", "7", "--nat", "2"], ["--load", "releases", "--nodes", "7", "--nat", "2"]]
UNMIXED_LOADS = ("backlog", "releases")  # older versions give such work up, and run no checks
REQUEST_INTERVAL_MIN_S = 65  # events start a job at most 60 times an hour
STALL_S = 1
LOG_SAMPLE_COUNT = 20


class Chaos:
    """One fleet and the evidence about it. Use as a context manager: leaving it removes the fleet."""

    def __init__(self, load, node_count, nat_count=0, seed=1, profiles=("lan",), old_binary=None):
        self.load, self.node_count, self.rng = load, node_count, random.Random(seed)
        behind_nat = range(node_count - nat_count + 1, node_count + 1)
        self.fleet = Fleet("chaos", functools.partial(FilteredNetwork, behind_nat))
        self.workload = Workload(self.fleet, random.Random(seed))
        self.transfers = Transfers(self.fleet, random.Random(seed))
        self.backlog = Backlog(self.fleet)
        self.releases = Releases(self.fleet)
        self.profiles = {f"n{number + 1}": profiles[number % len(profiles)] for number in range(node_count)}
        self.old_binary = old_binary  # for the nodes with even numbers; the memory rule watches n1
        # 1.0 transfers no files, and no worker attaches beside a peer of that version.
        self.has_1_0 = old_binary and released.version_of(old_binary).startswith("1.0.")
        self.faults, self.memory, self.crashes, self.censuses = [], [], [], []
        self.peer_count = {"services": max(4, node_count - 2), "workers": 3, "backlog": 3, "releases": 3}.get(load, node_count)
        self.first_voters = ["n2", "n3", f"n{self.peer_count}" if self.peer_count > 3 else "n1"]
        self.begin = self.end = None
        self.done = threading.Event()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.done.set()
        self.crashes = self.fleet.close()

    @property
    def nodes(self):
        return list(self.fleet.nodes.values())

    @property
    def peers(self):
        return self.nodes[:self.peer_count]

    def start(self):
        """Creates the fleet and its standing jobs."""
        for name, profile in self.profiles.items():
            self.fleet.node(name).agent_options = ["--profile", profile]
        self.fleet.init_options = released.ANY_VERSION if self.old_binary else ()
        first = self.fleet.first_node("n1")
        for number in range(2, self.node_count + 1):
            role = ["--worker", "--label", "site=field"] if number > self.peer_count else []
            is_old = number % 2 == 0 and (role or self.load != "workers" or not self.has_1_0)
            self.fleet.join(f"n{number}", first, *role, binary=self.old_binary if is_old else None)
        for node in self.peers:
            wait_until(lambda: node.status()["members"]["alive"] == self.node_count, 120, f"{node} sees all nodes")
        first.run("voters", "set", *self.first_voters)
        if self.load == "services":
            self.workload.add_services(self.nodes[:self.node_count - 2])
        elif self.load == "workers":
            self.workload.add_services(self.peers)
            self.workload.add_worker_jobs(first, [node.name for node in self.nodes[self.peer_count:]])
        elif self.load == "releases":
            self.releases.start(self.peers, self.nodes[self.peer_count:])
        elif self.load != "backlog":
            self.workload.add_standing_jobs(self.load == "busy")
        threading.Thread(target=self._watch_machine, daemon=True).start()
        time.sleep(chaos_rules.SETTLE_S)

    def _watch_machine(self):
        """Samples memory, and records as a fault whenever this machine's processor or disk stalls. A stall can look
        like a partition to the agents, and must not fail the run."""
        with open(self.fleet.path("stall-probe"), "wb", buffering=0) as probe:
            while not self.done.is_set():
                begin = time.time()
                time.sleep(0.5)
                probe.write(b".")
                os.fsync(probe.fileno())
                if time.time() > begin + 0.5 + STALL_S:
                    self.faults.append({"kind": "machine_stall", "is_condition": False, "begin": begin,
                                        "end": time.time(), "disabled": list(self.fleet.nodes)})
                if self.begin and not self.end and (not self.memory or begin > self.memory[-1]["at"] + 5):
                    pids = (self.nodes[0].runner, self.nodes[0].find_network_process())
                    self.memory.append({"at": begin, "bytes": sum(map(processes.private_bytes_of, pids))})

    def _inject(self, fault):
        record = {"kind": fault.__name__, "is_condition": fault in chaos_faults.CONDITIONS, "begin": time.time()}
        record["disabled"], undo, *facts = fault(self.fleet, self.rng)
        record.update(*facts)
        return record, undo

    def run_faults(self, seconds, names=tuple(chaos_faults.BY_NAME)):
        """Injects the named faults for this long. Runs are requested before the first fault, and then at times that
        fall both into faults and between them. All faults have ended when this returns."""
        self.begin = time.time()
        deadline, next_request = self.begin + seconds, self.begin

        def wait(length, disabled=()):
            nonlocal next_request
            until = min(time.time() + length, deadline)
            if next_request < until and self.workload.jobs:
                time.sleep(max(0, next_request - time.time()))
                self.workload.request_runs([node for node in self.peers if node.name not in disabled])
                next_request = time.time() + REQUEST_INTERVAL_MIN_S * self.rng.uniform(1, 2.5 if self.load == "quiet" else 1.2)
            time.sleep(max(0, until - time.time()))

        def send_files():
            if self.load in ("busy", "workers") and not self.has_1_0:
                self.transfers.send()

        names = [name for name in names if chaos_faults.suits(chaos_faults.BY_NAME[name], self.load)]
        send_files()
        wait(25)  # the first requested runs end more than 10 s before the first fault
        for faults in chaos_faults.draw(names, self.rng):
            if time.time() >= deadline:
                break
            send_files()
            if self.load == "backlog":
                self.backlog.send()
            if self.load == "releases":
                self.releases.send()
                time.sleep(self.rng.choice([0, 0, 2, 7, 10]))  # before the first stage, within it, or at its end
            time.sleep(self.transfers.rng.uniform(0, 0.5))  # so that some faults hit the transfer
            active = [self._inject(fault) for fault in faults]
            wait(self.rng.choice(FAULT_SECONDS[self.load]), [name for record, _ in active for name in record["disabled"]])
            for record, undo in reversed(active):
                undo()
                self.faults.append({**record, "end": time.time()})
            self.backlog.drain()
            self.releases.survey()
            if self.workload.services:
                time.sleep(chaos_rules.SETTLE_S + max(map(chaos_rules.NOTICE_S.get, self.profiles.values())))
                self.censuses.append({"at": time.time(), "copies": self.workload.find_copies()})
            wait(self.rng.choice(PAUSE_SECONDS[self.load]))
        self.backlog.dismiss_losses()
        self.releases.replace_rejected()
        self.end = time.time()

    def _view(self, node, logged_runs):
        """Returns what one node says about the run, in the format that chaos_rules.py describes."""
        view = {"incomplete": [], "rows": {}, "duplicates": [], "logs": {}, "problems": node.status()["problems"]}
        if node not in self.peers:
            is_attached = self.load != "backlog" and not (self.has_1_0 and any(other.binary for other in (node, *self.peers)))
            return {**view, "held": [job["name"] for job in node.ask("jobs", status=None)]} if is_attached else view
        for job in self.workload.jobs:
            runs, repeats = (node.ask("runs", job, "--limit", "10000", *options, status=None) or {}
                             for options in ([], ["--duplicates"]))
            if runs.get("complete") and repeats.get("complete"):
                is_per_node = self.workload.jobs[job].get("is_per_node")
                view["rows"][job] = history.of_nodes(runs["items"]) if is_per_node else runs["items"]
                view["duplicates"] += [row["run"] for row in repeats["items"]]
            else:
                view["incomplete"].append(job)
        for run in logged_runs:
            answer = node.run("logs", run, status=None)
            if answer.returncode == DONE:  # otherwise `logs` has said that output is missing
                view["logs"][run] = answer.stdout
        return view

    def _collect(self):
        transfers = self.transfers.evidence(self.faults)
        finished = [execution["run"] for execution in read_witness(self.workload.witness)
                    if execution["outcome"] and execution["due"] <= self.end]
        samples = [self.rng.sample(finished, min(len(finished), LOG_SAMPLE_COUNT)) for _ in self.nodes]
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            views = dict(zip(self.fleet.nodes, pool.map(self._view, self.nodes, samples)))
        for job in self.nodes[0].ask("jobs", status=None):
            facts = self.workload.jobs.get(job["name"], {})
            if "period_s" in facts:
                anchor = job["triggers"][0].get("anchor")
                facts["anchor"] = history.ms_of(anchor) / 1000 if anchor else 0
        return {"nodes": list(self.fleet.nodes), "begin": self.begin, "end": self.end, "faults": list(self.faults),
                "executions": read_witness(self.workload.witness), "jobs": self.workload.jobs, "voters": self.first_voters,
                "requests": self.workload.requests, "views": views, "memory": self.memory, "profiles": self.profiles,
                "censuses": self.censuses, "backlog": self.backlog.evidence(), **transfers, **self.releases.evidence()}

    def evidence(self):
        """Lets the fleet heal and returns the evidence. Asks again while there are violations that time can mend."""
        deadline = time.time() + 90 * PATIENCE + max(map(chaos_rules.NOTICE_S.get, self.profiles.values()))
        while True:
            time.sleep(2 * chaos_rules.SETTLE_S)
            evidence = self._collect()
            found = chaos_rules.violations(evidence)
            if time.time() > deadline or not any(found[rule] for rule in chaos_rules.MENDED_BY_TIME):
                return evidence


def report(title, evidence):
    """Prints the verdict. Returns True if all rules held."""
    found = chaos_rules.violations(evidence)
    lines = [f"{title}: {chaos_rules.summary(evidence)}"]
    for rule, messages in found.items():
        lines.append(f"  {rule.replace('_', ' ')}: {len(messages) or 'none'}")
        lines += [f"    {message}" for message in messages[:12]]
    counts = chaos_rules.excuses(evidence)
    lines += [f"  {counts[excuse]:6} excused: {excuse.value}" for excuse in Excuse]
    if any(found.values()):
        lines += ["  faults:"] + [f"    {history.text_of(round(fault['begin'] * 1000))} {fault['end'] - fault['begin']:3.0f} s "
                                  f"{fault['kind']} {fault.get('sides') or fault.get('voters') or fault.get('relabelled') or ' '.join(fault['disabled'])}"
                                  for fault in evidence["faults"]]
    print("\n".join(lines), flush=True)
    return not any(found.values())


def parse_options():
    parser = argparse.ArgumentParser(prog="tools/chaos", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=30, help="how long faults are injected (default: 30)")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32), help="selects the faults (default: random)")
    parser.add_argument("--load", choices=list(FAULT_SECONDS), help="run one fleet of this kind")
    parser.add_argument("--nodes", type=int, default=5, choices=range(4, 32), metavar="4..31",
                        help="with --load: the number of nodes (default: 5)")
    parser.add_argument("--nat", type=int, default=0, metavar="N", help="with --load: how many of them are behind NAT")
    parser.add_argument("--profiles", nargs="+", choices=list(chaos_rules.NOTICE_S), default=["lan"], metavar="PROFILE",
                        help="the nodes get these profiles in turn, like: lan lan wan lan metered (default: lan)")
    parser.add_argument("--faults", nargs="+", choices=list(chaos_faults.BY_NAME), default=list(chaos_faults.BY_NAME),
                        metavar="FAULT", help="only these: " + " ".join(chaos_faults.BY_NAME))
    parser.add_argument("--mixed", nargs="?", const=released.PREVIOUS, metavar="VERSION|PROGRAM",
                        help="every second node runs this release, built from the git history, or this program "
                             "(default: %(const)s); with --load workers and 1.0.0, all peers are new")
    parser.add_argument("--keep", metavar="DIR", help="save the evidence, logs and data directories in DIR/LOAD")
    options = parser.parse_args()
    if not 0 <= options.nat <= options.nodes - 2:
        parser.error("--nat must leave at least two nodes that can be dialled")
    if options.minutes < 1:
        parser.error("--minutes must be at least 1")
    return options


def run_default_fleets(seed, is_mixed):
    """Runs each default fleet in a process of its own, which cleans up when it is terminated."""
    children = [subprocess.Popen([sys.executable, "-B", *sys.argv, "--seed", str(seed), *fleet], start_new_session=True)
                for fleet in DEFAULT_FLEETS if not (is_mixed and fleet[1] in UNMIXED_LOADS)]
    try:
        return int(any([child.wait() for child in children]))
    finally:
        for child in children:
            child.terminate()
            child.wait()


def main():
    options = parse_options()
    for need in needs.namespaces, needs.program("nft", "curl"):
        if not need.is_met():
            print(f"skipped: chaos: {need.reason}")
            return 77
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    old_binary = options.mixed and released.resolve(options.mixed)
    if not options.load:
        return run_default_fleets(options.seed, options.mixed)
    with Chaos(options.load, options.nodes, options.nat, options.seed, options.profiles, old_binary) as chaos:
        chaos.start()
        chaos.run_faults(options.minutes * 60, options.faults)
        evidence = chaos.evidence()
        if options.keep:
            with open(chaos.fleet.path("evidence.json"), "w", encoding="utf-8") as file:
                json.dump(evidence, file)
            os.makedirs(options.keep, exist_ok=True)
            subprocess.run(["cp", "-aT", chaos.fleet.folder, os.path.join(options.keep, options.load)], check=False)
    mixture = f" mixed with {options.mixed}" if options.mixed else ""
    has_held = report(f"{options.load} fleet{mixture}, seed {options.seed}", evidence)
    print("".join(f"  crash: {line}\n" for line in chaos.crashes), end="")
    return 0 if has_held and not chaos.crashes else 1


if __name__ == "__main__":
    sys.exit(main())
