"""Measures the downtime of a service that gets a new attachment over a slow link, and how a rollout's time grows with the fleet."""
import os
import pathlib
import subprocess
import time

import control
import fleet
import network
import tables
import traffic
import workers

LARGE_BYTES, TINY_BYTES = 8 * 10**6, 100
FEW, MANY = 8, 100
# Notes when it has started, and when it is told to stop.
SERVICE = 'note() { echo $EPOCHREALTIME >>"$0"; }; trap "note; exit" TERM; note; sleep infinity & wait'


def measure_downtime(table, rounds):
    if not traffic.can_run(table, "downtime"):
        return
    with tables.Agents(network.Namespaces) as agents:
        peer = agents.first_node()
        device = agents.join("device", peer, "--worker")
        for node in peer, device:
            subprocess.run([*node.prefix, *"tc qdisc add dev eth0 root tbf rate 2mbit burst 3000 latency 400ms".split()], check=True)
        data, witness = pathlib.Path(agents.path("data")), pathlib.Path(agents.path("witness"))
        data.touch()
        peer.add("app", "--restart", "always", "--node", device.name, "--attach", str(data), "--wait", "--", "bash", "-c", SERVICE, str(witness))

        def update(size):
            """Returns the downtime in ms, and the seconds from the edit to the new start."""
            data.write_bytes(os.urandom(size))
            witness.write_text("")
            begun = time.time()
            peer.run("set", "app", "--attach", str(data), "--wait", timeout=300)
            stopped, started = map(float, witness.read_text().split())
            return 1000 * (started - stopped), started - begun

        for _ in range(rounds):
            large, tiny = update(LARGE_BYTES), update(TINY_BYTES)
            table.add("downtime for 8 MB at 2 Mbit/s (bare: for 100 bytes)", large[0], tiny[0], "ms", "<= 1.5")
            table.add("  from the edit to the new start", large[1], tiny[1], "s")


def time_rollouts(worker_count, rounds):
    """Yields the seconds of each `set --wait`, and the agents' CPU seconds."""
    with tables.Agents() as agents:
        peer, witness = workers.start_peers(agents), pathlib.Path(agents.path("witness"))
        no_peers = [word for name in agents.nodes for word in ("--not-node", name)]
        devices = workers.enrol(agents, peer, worker_count)
        fleet.start_together(devices)
        fleet.wait_until(lambda: control.count(peer, "members") == len(agents.nodes), 300, "all are online")
        peer.add("app", "--restart", "always", "--workers", *no_peers, "--rolling", "100%", "--check", "true", "--wait",
                 "--shell", f"echo $KATYDID_NODE >>{witness}; exec sleep infinity")
        for number in range(rounds):
            witness.write_text("")
            spent_s, begun = workers.cpu_seconds_of(agents), time.monotonic()
            peer.run("set", "app", "--rolling", "25%", "--env", f"RELEASE={number}", "--wait", timeout=600)
            assert sorted(witness.read_text().split()) == sorted(node.name for node in devices), "each worker must restart once"
            yield time.monotonic() - begun, workers.cpu_seconds_of(agents) - spent_s


def measure_stages(table, rounds):
    for few, many in zip(list(time_rollouts(FEW, rounds)), list(time_rollouts(MANY, rounds))):
        table.add(f"--rolling 25% on {MANY} workers (bare: on {FEW})", many[0], few[0], "s", "<= 2")
        table.add("  CPU time of all agents meanwhile", many[1], few[1], "s")
