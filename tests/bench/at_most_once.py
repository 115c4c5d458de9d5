"""Measures what the at-most-once guarantee costs, on three nodes that are all voters. Needs root.

Every-second jobs with and without the guarantee take turns in the first part of each second. In the rest of the second,
this program measures a round trip, a synced write and a start under etcd's lock on the same hosts, so that all figures
see the same background load. On direct links, processing dominates. On delayed links, round trips can be counted.

An ordinary start waits for one synced write of the runner's journal. Only intervals of up to 2 s can skip it, so these jobs
have `busy: allow`, which makes them wait like a daily job. A third kind, which does skip it, gets a row of its own."""
import collections
import functools
import itertools
import json
import os
import socket
import statistics
import struct
import subprocess
import time

import delayed_network
import etcd
import failover
import fleet
import history
import network
import starts
import tables
import traffic

NODE_COUNT = 3
JOB_COUNT = 12  # a multiple of the number of kinds
FAILOVER_PAIR_COUNT = 12  # enough that some node owns jobs of both kinds
JOBS_END_MS = 600  # all jobs are due before this point in each second
SAMPLE_COUNT = 24
KILL_COUNT = 3
DELAY_MS = 5
KINDS = {"voted": {"guarantee": "at-most-once", "busy": "allow"}, "ordinary": {"busy": "allow"}, "unsynced": {}}
FAILOVER_KINDS = ("voted", "ordinary")


def read_starts(path):
    """Returns the start times in Unix seconds that bench_mark has recorded."""
    with open(path, "rb") as file:
        return [started_us / 1e6 for _, started_us in struct.iter_unpack("=qq", file.read())]


def sleep_until_jobs_end():
    time.sleep((JOBS_END_MS / 1000 - time.time()) % 1)


def start_voters(agents):
    first = agents.first_node("n1")
    nodes = [first] + [agents.join(f"n{number}", first) for number in range(2, NODE_COUNT + 1)]
    failover.wait_all_alive(nodes)
    first.run("voters", "set", *map(str, nodes))
    return nodes


def add_jobs(node, mark, offsets_ms):
    """Adds an every-second job for each (kind, offset), and waits until all have run. Returns {kind: job names}."""
    jobs, names = {}, collections.defaultdict(list)
    for number, (kind, offset_ms) in enumerate(offsets_ms):
        name = f"{kind}-{number}"
        names[kind].append(name)
        jobs[name] = {"every": {"period": "1s", "anchor": history.text_of(starts.ANCHOR_MS + offset_ms)},
                      "run": [mark, node.fleet.path(name)], **KINDS[kind]}
    node.run("apply", "-", *fleet.USER, stdin=json.dumps({"katydid": 1, "jobs": jobs}))
    fleet.wait_until(lambda: all(os.path.exists(node.fleet.path(name)) for name in jobs), 90, "every job has run")
    return names


# ---- start delay ----

def open_echo(client, server):
    """Returns a TCP connection from one node's host to a `cat` on another's."""
    name_of = client.fleet.network.name_of
    with delayed_network.inside(name_of(server.index)):
        listener = socket.create_server((server.address, 0))
    with delayed_network.inside(name_of(client.index)):
        connection = socket.create_connection(listener.getsockname())
    with listener, listener.accept()[0] as accepted:
        subprocess.Popen(["cat"], stdin=accepted, stdout=accepted)
    return connection


def duration_ms(action):
    begun = time.monotonic()
    action()
    return 1000 * (time.monotonic() - begun)


def sample_baselines(nodes, members, mark):
    """Samples each baseline once a second. Returns {name: median in ms}. Etcd's members, leader included, take turns."""
    samples, path = collections.defaultdict(list), nodes[0].fleet.path
    with open_echo(*nodes[:2]) as echo, open(path("synced"), "wb", buffering=0) as file:
        for number in range(SAMPLE_COUNT):
            sleep_until_jobs_end()
            samples["round trip"].append(duration_ms(lambda: (echo.send(bytes(200)), echo.recv(200))))
            samples["synced write"].append(duration_ms(lambda: (file.write(bytes(4096)), os.fdatasync(file.fileno()))))
            bare_vote = subprocess.check_output([os.path.join(os.path.dirname(mark), "bench_vote"), path("")])
            samples["vote"].append(json.loads(bare_vote)["vote_ms"])
            for run in (etcd.Member.run_connected, etcd.Member.run_with_etcdctl) if members else ():
                time.sleep(0.03)
                begun = time.time()
                run(members[number % NODE_COUNT], [mark, path("locked")])
                samples[run.__name__].append(1000 * (read_starts(path("locked"))[-1] - begun))
    return {name: statistics.median(values) for name, values in samples.items()}


def median_delay_ms(paths, begin_us):
    return statistics.median(late_us for path in paths for late_us in starts.read_marks(path, begin_us, time.time() * 1e6)) / 1000


def measure_start_delay(table, rounds, mark, links, network_kind):
    with tables.Agents(network_kind) as agents:
        nodes = start_voters(agents)
        members = etcd.start(nodes) if etcd.SERVER and etcd.CLIENT else []
        names = add_jobs(nodes[0], mark, zip(itertools.cycle(KINDS), range(0, JOBS_END_MS, JOBS_END_MS // JOB_COUNT)))
        time.sleep(starts.SETTLE_SECONDS)
        for _ in range(rounds):
            begin_us = time.time() * 1e6
            bare = sample_baselines(nodes, members, mark)
            voted, ordinary, unsynced = (median_delay_ms(map(agents.path, names[kind]), begin_us) for kind in KINDS)
            table.add(f"{links}: at-most-once start delay p50 (bare: ordinary job)", voted, ordinary, "ms")
            table.add(f"  {links}: added delay (bare: 2 round trips + 2 synced writes)", voted - ordinary,
                      2 * (bare["round trip"] + bare["synced write"]), "ms", "<= 1")
            if network_kind is network.Namespaces:
                table.add(f"  {links}: added delay (bare: a minimal vote, on one shared disk)", voted - ordinary, bare["vote"], "ms")
            for name in ("round trip", "synced write"):
                table.add(f"  {links}: added delay (bare: 1 {name})", voted - ordinary, bare[name], "ms")
            table.add(f"  {links}: start delay (bare: ordinary job that skips its sync)", voted, unsynced, "ms")
            table.add(f"  {links}: start delay (bare: etcd lock, connected client)", voted, bare.get("run_connected"), "ms")
            table.add(f"  {links}: start delay (bare: etcdctl lock)", voted, bare.get("run_with_etcdctl"), "ms")


# ---- failover ----

def kill_owner(nodes, names):
    """Kills a node that owns jobs of both kinds. Returns for each kind the median ms until those jobs start again."""
    owners = {job["name"]: job["owner"] for job in nodes[0].ask("jobs")}
    owned = {node: [[name for name in names[kind] if owners[name] == node.name] for kind in FAILOVER_KINDS] for node in nodes}
    victim = max(nodes, key=lambda node: min(map(len, owned[node])))
    sleep_until_jobs_end()
    killed = time.time()
    victim.kill()
    gone = time.time()

    def next_start(name):
        return fleet.wait_until(lambda: [at for at in read_starts(victim.fleet.path(name)) if at > gone], 60,
                                f"{name} starts on another node")[0]
    took_ms = [1000 * (statistics.median(map(next_start, jobs)) - killed) for jobs in owned[victim]]
    victim.start()
    return took_ms


def measure_failover(table, rounds, mark):
    with tables.Agents(network.Namespaces) as agents:
        nodes = start_voters(agents)
        # All jobs have the same due times, so that neither kind is favoured by the moment of the kill.
        names = add_jobs(nodes[0], mark, [(kind, 0) for kind in FAILOVER_KINDS] * FAILOVER_PAIR_COUNT)
        for _ in range(rounds * KILL_COUNT):
            failover.wait_all_alive(nodes)
            time.sleep(20)  # a node that has just started does not take its jobs yet
            table.add("kill -9 of the owner to the next at-most-once start (bare: ordinary job)", *kill_owner(nodes, names),
                      "ms", "<= 1.2")


def measure(table, rounds, build):
    if not traffic.can_run(table, "at-most-once"):
        return
    if not (etcd.SERVER and etcd.CLIENT):
        table.remark("at-most-once: etcd was not measured; run `tools/install-packages measure`")
    mark = os.path.join(build, "tests", "bench", "bench_mark")
    measure_start_delay(table, rounds, mark, "direct links", network.Namespaces)
    if os.path.exists(delayed_network.TUN):
        measure_start_delay(table, rounds, mark, f"{DELAY_MS} ms links",
                            functools.partial(delayed_network.DelayedNetwork, NODE_COUNT, DELAY_MS))
    else:
        table.remark(f"at-most-once: delayed links were skipped, they need {delayed_network.TUN}")
    measure_failover(table, rounds, mark)
