"""Trivial tasks by `submit` and `wait` on one node, beside GNU parallel with a job log and the same number of slots."""
import os
import shutil
import subprocess
import time

import fleet
import tables

TASK_COUNT = 2000
LINES = "".join(f"{number}\n" for number in range(TASK_COUNT))


def run_batch(node, name):
    node.run("submit", "--batch", name, "--each-line", "-", *fleet.USER, "--", "/bin/true", stdin=LINES)
    assert node.ask("wait", name)["tasks_ok"] == TASK_COUNT


def run_parallel(log, slots):
    subprocess.run(["parallel", "--jobs", slots, "--joblog", log, "/bin/true"], input=LINES, text=True, check=True,
                   env={**os.environ, "PARALLEL_SHELL": "/bin/sh"})  # faster than with bash
    with open(log, encoding="ascii") as file:
        assert len(file.readlines()) == TASK_COUNT + 1


def measure(table, rounds):
    if not shutil.which("parallel"):
        table.remark("submit: not measured, because GNU parallel is not installed")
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
