"""Measures what a worker pays for other nodes' work, and how fast a fleet of workers starts and runs a command. Needs root."""
import concurrent.futures
import os
import pathlib
import time

import control
import failover
import fleet
import processes
import tables
import traffic

PEER_COUNT = 3
MEASURED_SECONDS = 65
IDLE_SECONDS = 4
SETTLE_SECONDS = 10
SILENT_SECONDS = 60
SILENT_WORKER_COUNT = 10


def start_peers(agents):
    first = agents.first_node("n0")
    failover.wait_all_alive([first] + [agents.join(f"n{number}", first) for number in range(1, PEER_COUNT)])
    return first


def enrol(agents, peer, count):
    """Returns this many new workers, which are not started."""
    token = peer.run("invite", "--worker", "--uses", str(count)).stdout
    nodes = [agents.node(f"n{len(agents.nodes)}") for _ in range(count)]
    for node in nodes:
        node.run("join", "-", "--name", node.name, stdin=token)
    return nodes


def cost_of_worker(worker_count, job_count, event_count):
    """Returns the private memory and the traffic, in bytes, of a new worker with one job beside all this."""
    with tables.Agents(traffic.CountedNetwork) as agents:
        peer = start_peers(agents)
        peer.add("listener", "--event", "go", "--rate", "4000", "--", "true")
        for path in tables.write_files(agents, job_count):
            peer.run("apply", path, *fleet.USER)
        worker = enrol(agents, peer, worker_count + 1)[-1]
        end = time.monotonic() + MEASURED_SECONDS
        worker.start()
        peer.add("own", "--node", worker.name, "--", "true")
        for _ in range(event_count):
            peer.run("emit", "go", "--data", os.urandom(500).hex())
        time.sleep(max(0, end - time.monotonic()))
        peer.run("run", "own", "--wait")
        return sum(map(processes.private_bytes_of, (worker.runner, worker.network_process()))), agents.network.bytes_of(worker.address)


def measure_cost(table, _rounds):
    if traffic.can_run(table, "worker"):
        busy, empty = cost_of_worker(500, 10000, 200), cost_of_worker(0, 0, 0)
        table.add("memory of a worker in a busy fleet (bare: in an empty one)", busy[0] / 1e6, empty[0] / 1e6, "MB", "<= 1.5")
        table.add("  its traffic in the first minute", busy[1] / 1e3, empty[1] / 1e3, "kB", "<= 3")


def cpu_seconds_of(agents):
    return sum(processes.cpu_seconds_of(pid) for node in agents.nodes.values() if node.is_running()
               for pid in (node.runner, node.network_process()))


def start_and_exec(agents, nodes, askers):
    """Starts `nodes` at once, and gives an `exec` on each of `askers` when its fleet is online. Returns the seconds until it
    has run everywhere, and the agents' CPU seconds."""
    witness = pathlib.Path(agents.path("witness"))

    def ask(node):
        fleet.wait_until(lambda: control.count(node, "members") * len(askers) == len(agents.nodes), 300, "all are online")
        node.run("exec", "--workers", *fleet.USER, "--shell", f"echo $KATYDID_NODE >>{witness}", status=None)

    spent_s, begun = cpu_seconds_of(agents), fleet.start_together(nodes)
    with concurrent.futures.ThreadPoolExecutor(32) as pool:
        list(pool.map(ask, askers))
    fleet.wait_until(lambda: set(witness.read_text().split()) == set(agents.nodes), 300, "all have run the command")
    return time.monotonic() - begun, cpu_seconds_of(agents) - spent_s


def measure_start(table, rounds, node_count):
    for _ in range(min(rounds, 3) if traffic.can_run(table, "mass-start") else 0):
        with tables.Agents(traffic.CountedNetwork) as agents:
            nodes = [agents.node(f"n{number}") for number in range(node_count)]
            for node in nodes:
                node.prefix = [*node.prefix, "env", f"KATYDID_KEYS={node.directory}.keys"]
                node.init()
            lone = start_and_exec(agents, nodes, nodes)
        with tables.Agents(traffic.CountedNetwork) as agents:
            peer = start_peers(agents)
            nodes = enrol(agents, peer, node_count - PEER_COUNT)
            before = agents.network.total_bytes()
            ours = start_and_exec(agents, nodes, [peer])
            table.add(f"{len(nodes)} workers start and run an exec (bare: lone agents)", ours[0], lone[0], "s", "<= 3")
            table.add("  CPU time of all agents", ours[1], lone[1], "s", "<= 3")
            table.add("  traffic of all agents", (agents.network.total_bytes() - before) / 1e6, None, "MB")


def idle_rate(agents):
    """Returns the traffic of all agents in kB/s."""
    before = agents.network.total_bytes()
    time.sleep(IDLE_SECONDS)
    return (agents.network.total_bytes() - before) / 1e3 / IDLE_SECONDS


def time_exec(agents, peer):
    """Returns the seconds, the agents' CPU seconds and the megabytes of one `exec` on all nodes."""
    sent, spent_s, begun = agents.network.total_bytes(), cpu_seconds_of(agents), time.monotonic()
    rows = peer.ask("exec", "--workers", *fleet.USER, "--", "uname")["nodes"]
    seconds = time.monotonic() - begun
    assert [row["stdout"] for row in rows] == ["Linux\n"] * len(agents.nodes), "an output is missing"
    return seconds, cpu_seconds_of(agents) - spent_s, (agents.network.total_bytes() - sent) / 1e6


def measure_exec(table, rounds, node_count):
    if not traffic.can_run(table, "mass-exec"):
        return
    with tables.Agents(traffic.CountedNetwork) as agents:
        peer, costs = start_peers(agents), []
        for count in (node_count // 2, node_count):
            fleet.start_together(enrol(agents, peer, count - len(agents.nodes)))
            fleet.wait_until(lambda: control.count(peer, "members") == len(agents.nodes), 300, "all are online")
            time.sleep(SETTLE_SECONDS)
            before = idle_rate(agents)
            time_exec(agents, peer)  # the first one opens the links
            costs.append([time_exec(agents, peer) for _ in range(rounds)])
        for half, whole in zip(*costs):
            table.add(f"repeated exec on {node_count} nodes (bare: on half of them)", whole[0], half[0], "s", "<= 2.5")
            table.add("  CPU time of all agents for it", whole[1], half[1], "s")
            table.add("  its traffic", whole[2], half[2], "MB")
        time.sleep(SETTLE_SECONDS)
        table.add("  idle traffic afterwards (bare: before)", idle_rate(agents), before, "kB/s", "<= 5")


def measure_silence(table, rounds):
    if not traffic.can_run(table, "silent-exec"):
        return
    with tables.Agents(traffic.CountedNetwork) as agents:
        peer, command = start_peers(agents), ("--workers", "--", "sleep", str(SILENT_SECONDS))
        for worker in enrol(agents, peer, SILENT_WORKER_COUNT):
            worker.start("--profile", "metered")
        fleet.wait_until(lambda: control.count(peer, "members") == len(agents.nodes), 300, "all are online")
        time_exec(agents, peer)  # opens the links
        peer.add("silent", "--spread", "all", *command)
        time.sleep(SETTLE_SECONDS)

        def kilobytes_of(*words):
            before, end = agents.network.total_bytes(), time.monotonic() + SILENT_SECONDS + IDLE_SECONDS
            peer.run(*words)
            time.sleep(max(0, end - time.monotonic()))
            return (agents.network.total_bytes() - before) / 1e3

        for _ in range(min(rounds, 3)):
            table.add(f"a silent minute of exec on {len(agents.nodes)} nodes (bare: as a job)",
                      kilobytes_of("exec", *fleet.USER, *command), kilobytes_of("run", "silent"), "kB", "<= 2")
