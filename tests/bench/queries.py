"""Measures what queries cost: `status`, `run --wait`, and `runs JOB` in a large fleet. Needs root, network namespaces
and nftables, except for `wait` and `history`."""
import json
import math
import os
import re
import resource
import sqlite3
import subprocess
import time

import fleet
import history
import starts
import tables
import traffic

NEVER = "0 0 1 1 *"
EXECUTED_COUNT_MAX = 20000  # a longer history consists of copies
STATUS_NODE_COUNT = 10
STATUS_JOB_COUNT = 200
STATUS_SECONDS = 210  # with a run every 10 s, each node stores some 1,300 runs
SETTLE_SECONDS = 35  # for 30 s after a node has joined, queries about a job go to that node too


def start_nodes(agents, count):
    first = agents.first_node("n1")
    for number in range(2, count + 1):
        agents.join(f"n{number}", first)
    fleet.wait_until(lambda: first.status()["members"]["alive"] == count, 300, "all are alive")
    return first


def apply(node, jobs):
    node.run("apply", "-", *fleet.USER, stdin=json.dumps({"katydid": 1, "jobs": jobs}))


def cost_of(meter, node, *arguments):
    """Runs a command. Returns by how much `meter()` rose meanwhile, and the completed process."""
    before = meter()
    answer = node.run(*arguments, status=None)
    return meter() - before, answer


def measure_status(table, rounds):
    if not traffic.can_run(table, "status"):
        return
    with tables.Agents(traffic.CountedNetwork) as agents:
        first, witness = start_nodes(agents, STATUS_NODE_COUNT), agents.path("runs")
        end_ms = round(1000 * (time.time() + STATUS_SECONDS))
        apply(first, {f"job-{i}": {"every": {"period": "10s", "anchor": history.text_of(10**12 + 50 * i)},
                                   "not_after": history.text_of(end_ms), "run": ["sh", "-c", f"echo >>{witness}"]}
                      for i in range(STATUS_JOB_COUNT)})
        time.sleep(STATUS_SECONDS + 15)
        with open(witness, encoding="ascii") as file:
            run_count = len(file.read())
        first.run("jobs", status=None)  # opens the links
        for _ in range(rounds):
            jobs_bytes, _ = cost_of(agents.network.total_bytes, first, "jobs")
            status_bytes, answer = cost_of(agents.network.total_bytes, first, "status")
            counted = re.search(r"last 24h +(\d+) ok", answer.stdout)
            table.add("status on 10 nodes (bare: jobs)", status_bytes, jobs_bytes, "B", "<= 3")
            table.add("  runs counted (bare: runs witnessed)", int(counted[1]) if counted else 0, run_count, "", "= 1")


def measure_wait(table, rounds):
    with tables.Agents() as agents:
        first = start_nodes(agents, 3)
        apply(first, {name: {"cron": NEVER, "node": name, "run": ["true"]} for name in ("n1", "n2")})
        time.sleep(10)
        for _ in range(5 * rounds):
            took_ms = {}
            for name in ("n1", "n2"):
                time.sleep(0.3)
                seconds, answer = cost_of(time.monotonic, first, "run", name, "--wait")
                answer.check_returncode()
                took_ms[name] = 1000 * seconds
            table.add("run --wait, job on another node (bare: on this node)", took_ms["n2"], took_ms["n1"], "ms", "<= 3")


def scan_ms(path, run_count):
    """Returns the CPU time in which plain SQLite groups a table of so many runs, once for each of three nodes."""
    database = sqlite3.connect(path)
    database.execute("CREATE TABLE run (job, node, outcome, late)")
    database.executemany("INSERT INTO run VALUES (?, ?, 'ok', ?)",
                         ((f"job-{i % STATUS_JOB_COUNT}", f"n{i % 3}", i) for i in range(run_count)))
    begun = time.process_time()
    for _ in range(3):
        database.execute("SELECT COUNT(*), MAX(late) FROM run GROUP BY job, node, outcome").fetchall()
    spent = time.process_time() - begun
    database.close()
    os.remove(path)
    return 1000 * spent


def lengthen_history(nodes, copy_count, span_s, build):
    """Adds earlier copies of all runs, which were due within `span_s` of each other."""
    for node in nodes:
        node.stop()
    subprocess.run([os.path.join(build, "tests", "bench", "bench_history"), str(copy_count), str(1000 * math.ceil(span_s)),
                    *(os.path.join(node.directory, "net") for node in nodes)], check=True)
    for node in nodes:
        node.start("--store-size", "10G", wait=False)  # the default holds about 300,000 runs
    for node in nodes:
        fleet.wait_until(lambda: node.run("members", status=None).returncode == fleet.DONE, 600, f"{node} has loaded its history")
    time.sleep(SETTLE_SECONDS)


def measure_history(table, rounds, run_count, build):
    factor = math.ceil(run_count / EXECUTED_COUNT_MAX)
    with tables.Agents() as agents:
        first, witness = agents.first_node("n1"), agents.path("runs")
        nodes = [first, agents.join("n2", first), agents.join("n3", first)]

        def cpu_ms():
            return sum(map(starts.cpu_us_of, nodes)) / 1000 + 1000 * sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])

        begun = time.time()
        apply(first, {f"job-{i}": {"every": "1s", "run": ["sh", "-c", f"echo output; echo >>{witness}"]}
                      for i in range(STATUS_JOB_COUNT)})
        fleet.wait_until(lambda: os.path.exists(witness) and os.path.getsize(witness) >= run_count / factor,
                         60 + run_count / 20, "the runs are made")
        first.run("pause", "job-*")
        span_s = time.time() - begun
        time.sleep(SETTLE_SECONDS)
        if factor > 1:
            lengthen_history(nodes, factor - 1, span_s, build)
        made_count = factor * os.path.getsize(witness)
        drawn = first.ask("timeline", "--since", "1d", status=None, timeout=600)["items"]
        table.add("runs that timeline --since draws (bare: that ran)", sum(span["what"] == "ran" for span in drawn), made_count, "", "1")
        for _ in range(rounds):
            bare_ms = scan_ms(agents.path("bare.db"), made_count)
            for command in ("status", "doctor", "runs --node n2", "runs --duplicates", "timeline"):
                spent_ms, answer = cost_of(cpu_ms, first, *command.split())
                table.add(f"{command} on {run_count} runs, CPU (bare: SQLite scans)", spent_ms, bare_ms, "ms", "<= 10")
                table.add(f"  exit status of {command}", answer.returncode, None, "", "0")


def ask_fleet(node_count, rounds):
    """Returns, for each round, the asking node's bytes for `runs JOB` and the number of incomplete answers."""
    with tables.Agents(traffic.CountedNetwork) as agents:
        first, results = start_nodes(agents, node_count), []
        apply(first, {"one": {"cron": NEVER, "run": ["echo", "here"]}})
        time.sleep(SETTLE_SECONDS)
        first.run("run", "one", "--wait")
        for _ in range(rounds):
            time.sleep(1)
            size, answer = cost_of(lambda: agents.network.bytes_of(first.address), first, "runs", "one")
            answers = [answer] + [first.run(command, status=None) for command in ("jobs", "status", "runs", "queue")]
            results.append((size, sum(answer.returncode != 0 for answer in answers)))
        return results


def measure_fleet(table, rounds, node_count):
    if not traffic.can_run(table, "fleet"):
        return
    for (size, incomplete), (floor, _) in zip(ask_fleet(node_count, rounds), ask_fleet(3, rounds)):
        table.add(f"runs JOB on {node_count} nodes (bare: on 3)", size, floor, "B", "<= 3")
        table.add("  incomplete answers to five commands", incomplete, None, "", "0")
