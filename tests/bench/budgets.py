"""Reports the two budgets of the static amd64 binary: its size, and the anonymous memory of an idle agent."""
import os
import subprocess
import time

import fleet
import tables

PACKAGED = os.path.join(fleet.ROOT, "build", "package", "out", "katydid-amd64")
SETTLE_SECONDS = tables.REST_SECONDS + 60  # until the once-a-minute tasks have run
SAMPLE_SECONDS = 60


def anonymous_bytes_of(pid):
    """Returns the process's share of anonymous memory, so that pages shared since the fork count once."""
    with open(f"/proc/{pid}/smaps_rollup", encoding="ascii") as file:
        return next(1024 * int(line.split()[1]) for line in file if line.startswith("Pss_Anon:"))


def peak_idle_bytes(agents, binary=PACKAGED):
    """Measures one of three agents, which owns jobs that are not due."""
    first = agents.first_node()
    agents.join("two", first)
    node = agents.join("idle", first, binary=binary)
    for name in ("idle", "one", "two"):
        first.add(f"on-{name}", "--cron", "0 3 29 2 *", "--node", name, "--", "true")
    first.add("anywhere", "--every", "300d", "--", "true")
    first.run("run", "on-idle", "--wait")  # what a run leaves behind counts too
    time.sleep(SETTLE_SECONDS)
    pids, peak = node.own_processes(), 0
    for _ in range(SAMPLE_SECONDS):
        peak = max(peak, sum(map(anonymous_bytes_of, pids)))
        time.sleep(1)
    return peak


def measure(table, _rounds):
    if not os.path.exists(PACKAGED):
        subprocess.run([os.path.join(fleet.ROOT, "tools", "package"), "amd64"], check=True)
    table.remark(f"the static binary is from {time.ctime(os.path.getmtime(PACKAGED))}; tools/package rebuilds it")
    table.add("static amd64 binary", os.path.getsize(PACKAGED) / 1e6, None, "MB", "<= 4.5 MB")
    if os.uname().machine != "x86_64":
        table.remark("the idle memory of the static amd64 binary cannot be measured on this architecture")
        return
    with tables.Agents() as agents:
        table.add("  anonymous memory of an idle agent, both processes", peak_idle_bytes(agents) / 1e6, None, "MB",
                  "<= 1.5 MB")
