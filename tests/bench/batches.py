"""Trivial tasks by `submit` and `wait` on one node, beside GNU parallel with a job log and task-spooler, with the same
number of slots; and very many of them, beside a scheduled job."""
import os
import shutil
import statistics
import struct
import subprocess
import time

import fleet
import processes
import released
import tables

TASK_COUNT = 2000
ENDURANCE_BATCH_COUNT = 10000
LINES = "".join(f"{number}\n" for number in range(TASK_COUNT))


def run_batch(node, name):
    node.run("submit", "--batch", name, "--each-line", "-", *fleet.USER, "--", "/bin/true", stdin=LINES)
    assert node.ask("wait", name)["tasks_ok"] == TASK_COUNT


def run_parallel(log, slots):
    subprocess.run(["parallel", "--jobs", slots, "--joblog", log, "/bin/true"], input=LINES, text=True, check=True,
                   env={**os.environ, "PARALLEL_SHELL": "/bin/sh"})  # faster than with bash
    with open(log, encoding="ascii") as file:
        assert len(file.readlines()) == TASK_COUNT + 1


def run_spooler(folder, slots):
    """task-spooler takes one task per call. It keeps each task's output in a file, and its queue only in memory."""
    os.mkdir(folder)
    environment = {**os.environ, "TMPDIR": folder, "TS_SOCKET": f"{folder}/socket", "TS_SLOTS": slots,
                   "TS_MAXFINISHED": str(TASK_COUNT)}

    def run(*words, stdin=""):
        return subprocess.run(words, input=stdin, stdout=subprocess.PIPE, text=True, check=True, env=environment).stdout

    try:
        run("sh", "-c", "xargs -n 1 tsp /bin/true >/dev/null && tsp -w", stdin=LINES)
        fleet.wait_until(lambda: run("tsp", "-l").count(" finished ") == TASK_COUNT, 60, "all tasks have ended")
    finally:
        run("tsp", "-K")


def measure(table, rounds):
    if not shutil.which("parallel") or not shutil.which("tsp"):
        table.remark("submit: not measured, because GNU parallel or task-spooler is not installed")
        return
    for slots in (str(os.cpu_count()), str(4 * os.cpu_count())):  # the defaults of parallel and of katydid
        with tables.Agents() as agents:
            node = agents.node("one")
            node.init()
            node.start("--slots", slots)
            node.run("submit", "--wait", *fleet.USER, "--", "/bin/true")  # the agent has finished starting
            for number in range(rounds):
                ours = tables.seconds_of(lambda: run_batch(node, f"round-{number}"))
                time.sleep(1)  # the agent's last writes must not slow the baseline
                theirs = tables.seconds_of(lambda: run_parallel(agents.path("joblog"), slots))
                table.add(f"{TASK_COUNT} tasks on {slots} slots, beside GNU parallel", ours, theirs, "s", "<= 1.0")
                theirs = tables.seconds_of(lambda: run_spooler(agents.path(f"spool-{number}"), slots))
                table.add(f"{TASK_COUNT} tasks on {slots} slots, beside task-spooler", ours, theirs, "s")


def cost_of(binary, count):
    """Returns the wall time and the agent's CPU time per task in ms, for one `submit --wait` on a new node."""
    with tables.Agents(binary=binary) as agents:
        node = agents.first_node()
        node.run("submit", "--wait", *fleet.USER, "--", "/bin/true")
        before = sum(map(processes.cpu_seconds_of, node.own_processes()))
        seconds = tables.seconds_of(lambda: node.run("submit", "--wait", "--each-line", "-", *fleet.USER, "--", "/bin/true",
                                                     stdin="x\n" * count, timeout=3600))
        return 1000 * seconds / count, 1000 * (sum(map(processes.cpu_seconds_of, node.own_processes())) - before) / count


def measure_size(table, rounds, against):
    """Compares a small batch with the same in another version, and once with the largest."""
    baseline, small = released.resolve(against, is_optimized=True), []
    for _ in range(rounds):
        small.append(cost_of(fleet.BINARY, TASK_COUNT))
        for what, ours, theirs in zip(("time", "CPU"), small[-1], cost_of(baseline, TASK_COUNT)):
            table.add(f"{what} per task of 2,000, beside the baseline", ours, theirs, "ms", "<= 1.0")
    for what, large, costs in zip(("time", "CPU"), cost_of(fleet.BINARY, 100000), zip(*small)):
        table.add(f"{what} per task of 100,000, beside 2,000", large, statistics.median(costs), "ms", "<= 1.2")


def read_marks(path):
    """Returns the (due time, delay) of each start that bench_mark recorded, in ms."""
    with open(path, "a+b") as file:
        file.seek(0)
        return [(due // 1000, (start - due) / 1000) for due, start in struct.iter_unpack("qq", file.read())]


def await_marks(path):
    count = len(read_marks(path))
    fleet.wait_until(lambda: len(read_marks(path)) >= count + 3, 120, "the scheduled job runs")


def measure_endurance(table, _rounds, build, task_count):
    """Runs `task_count` tasks on one node, once, while a job is due every second. Prints the cost of each batch."""
    with tables.Agents() as agents:
        node, path = agents.first_node(), agents.path("marks")
        node.add("beat", "--every", "1s", "--", os.path.join(build, "tests", "bench", "bench_mark"), path)
        await_marks(path)
        pids, ok_count, costs_ms = (node.runner, node.network_process()), 0, []
        for first in range(0, task_count, ENDURANCE_BATCH_COUNT):
            count, seen = min(ENDURANCE_BATCH_COUNT, task_count - first), len(read_marks(path))
            before = sum(map(processes.cpu_seconds_of, pids))
            node.run("submit", "--batch", f"b{first}", "--each-line", "-", *fleet.USER, "--", "/bin/true",
                     stdin="x\n" * count)
            ok_count += node.ask("wait", f"b{first}", status=None, timeout=3600)["tasks_ok"]
            costs_ms.append(1000 * (sum(map(processes.cpu_seconds_of, pids)) - before) / count)
            delays = [delay for _, delay in read_marks(path)[seen - 1:]]
            runner_mb, network_mb = (processes.private_bytes_of(pid) / 1e6 for pid in pids)
            print(f"{ok_count} of {first + count} tasks ok: {costs_ms[-1]:.2f} ms of CPU each; delay p50 "
                  f"{statistics.median(delays):.0f} ms, max {max(delays):.0f} ms; runner {runner_mb:.1f} MB, "
                  f"network process {network_mb:.1f} MB", flush=True)
        await_marks(path)
        dues, delays = map(sorted, zip(*read_marks(path)))
        table.add(f"of {task_count} tasks, not ok", task_count - ok_count, goal="0")
        table.add("  agent's CPU per task, last batch beside first", costs_ms[-1], costs_ms[0], "ms")
        due_count = (dues[-1] - dues[0]) // 1000 + 1
        table.add(f"  of {due_count} due times, not started", due_count - len(set(dues)), goal="0")
        table.add("  started twice", len(dues) - len(set(dues)), goal="0")
        for percent in (50, 99, 100):
            table.add(f"  start delay p{percent}", delays[(len(delays) - 1) * percent // 100], unit="ms")
        node.stop()
        table.add("  from a restart to three more starts",
                  tables.seconds_of(lambda: (node.start(), await_marks(path))), unit="s")
