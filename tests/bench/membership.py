"""Compares membership with Serf, whose agents use its LAN profile."""
import time

import control
import fleet
import serf
import tables

NODE_COUNT = 200
SERF_SECONDS_MAX = 120


def measure_convergence(table, rounds):
    """Starts all agents of a new fleet at one moment, and measures the time until each sees all others."""
    if not serf.PROGRAM:
        table.remark("converge: skipped, needs serf")
        return
    for _ in range(min(rounds, 3)):
        with tables.Agents() as agents:
            nodes = agents.form(NODE_COUNT)
            begun = fleet.start_together(nodes)
            fleet.wait_each(nodes, lambda node: control.count(node, "members") == NODE_COUNT, 300, "all see all")
            ours_s = time.monotonic() - begun
            for node in nodes:
                node.kill()
            serf_s = serf.seconds_to_meet([node.address for node in nodes], SERF_SECONDS_MAX)
        table.add(f"{NODE_COUNT} agents at once see each other (bare: Serf)", ours_s, serf_s, "s", "<= 0.38")
        if serf_s >= SERF_SECONDS_MAX:
            table.remark(f"Serf was stopped after {SERF_SECONDS_MAX} s in a round, so the true ratio is lower")
