"""Counts the bytes on the wire for a run's output and for a replica's catch-up, against the size of the data itself.
Needs root, network namespaces and nftables."""
import contextlib
import glob
import json
import os
import random
import shutil
import sqlite3
import tempfile
import time
import zlib

import failover
import fleet
import history
import tables
import traffic

LINE_COUNT = 10000  # about 900 kB, which is within the default output limit
JOB_COUNT, RUN_COUNT, PERIOD_SECONDS = 200, 40, 2
SETTLE_SECONDS = 15  # longer than the pause before anti-entropy compares a second time


def start_fleet(agents, count):
    first = agents.first_node("n1")
    nodes = [first] + [agents.join(f"n{number}", first) for number in range(2, count + 1)]
    failover.wait_all_alive(nodes)
    return nodes


def access_log(seed):
    draw = random.Random(seed).randrange
    return "".join(f'10.0.{draw(4)}.{draw(256)} - - [03/Jan/2027:04:{line // 200:02}:{line // 4 % 50:02} +0000] '
                   f'"GET /orders/{draw(100000)} HTTP/1.1" 200 {draw(90000)}\n' for line in range(LINE_COUNT))


def kilobytes_to_read(agents, node, text):
    before = agents.network.total_bytes()
    assert node.run("logs", "report").stdout == text, f"{node} returned other output"
    return (agents.network.total_bytes() - before) / 1000


def measure_output(table, rounds):
    """Of four nodes, three are replicas. The node that pays most for a read is the other one."""
    if not traffic.can_run(table, "output"):
        return
    with tables.Agents(traffic.CountedNetwork) as agents:
        nodes, path = start_fleet(agents, 4), agents.path("text")
        nodes[0].add("report", "--every", "3000d", "--", "cat", path)
        time.sleep(SETTLE_SECONDS)
        for number in range(rounds):
            text = access_log(number)
            with open(path, "w", encoding="ascii") as file:
                file.write(text)
            copy_kb, before = len(zlib.compress(text.encode(), 1)) / 1000, agents.network.total_bytes()
            nodes[0].run("run", "report", "--wait")
            time.sleep(3)
            stored_kb = (agents.network.total_bytes() - before) / 1000
            *_, replica_kb, other_kb = sorted(kilobytes_to_read(agents, node, text) for node in nodes)
            table.add("output stored and read back (bare: gzip -1, two copies)", stored_kb + replica_kb, 2 * copy_kb,
                      "kB", "<= 1.5")
            table.add("output read on a non-replica (bare: gzip -1, one copy)", other_kb, copy_kb, "kB", "<= 1.5")


def run_records(node):
    """Returns {id: size} of the node's history without cursors, or None if the database was copied during a write."""
    with tempfile.TemporaryDirectory() as folder:
        try:
            for path in glob.glob(os.path.join(node.directory, "net", "katydid.db*")):  # the agent locks the original
                shutil.copy(path, folder)
            with contextlib.closing(sqlite3.connect(os.path.join(folder, "katydid.db"))) as database:
                return dict(database.execute("SELECT id, LENGTH(envelope) FROM ledger WHERE kind <> 0x44"))
        except (OSError, sqlite3.DatabaseError):
            return None


def has_records(node, records):
    time.sleep(1)  # each look copies the database
    return records.keys() <= (run_records(node) or {}).keys()


def return_once(table):
    with tables.Agents(traffic.CountedNetwork) as agents:
        first, _, absent = start_fleet(agents, 3)
        start_s = int(time.time()) + SETTLE_SECONDS
        end_s = start_s + RUN_COUNT * PERIOD_SECONDS
        job = {"every": f"{PERIOD_SECONDS}s", "not_before": history.text_of(start_s * 1000),
               "not_after": history.text_of(end_s * 1000), "run": ["echo", "nothing to report"]}
        first.run("apply", "-", *fleet.USER,
                  stdin=json.dumps({"katydid": 1, "jobs": {f"job-{number}": job for number in range(JOB_COUNT)}}))
        fleet.wait_until(lambda: len(absent.ask("jobs", status=None)) == JOB_COUNT, 30, "the jobs have spread")
        absent.kill()
        time.sleep(end_s + SETTLE_SECONDS - time.time())
        missed = fleet.wait_until(lambda: run_records(first), 30, "the database is at rest")
        before = agents.network.total_bytes()
        absent.start()
        fleet.wait_until(lambda: has_records(absent, missed), 600, "the replica has caught up")
        time.sleep(SETTLE_SECONDS)
        table.add(f"catch-up after {JOB_COUNT * RUN_COUNT:,} runs (bare: the records missed)",
                  (agents.network.total_bytes() - before) / 1000, sum(missed.values()) / 1000, "kB", "<= 2.5")


def measure_catch_up(table, rounds):
    """A round takes over two minutes, so there are at most two."""
    if traffic.can_run(table, "catch-up"):
        for _ in range(min(rounds, 2)):
            return_once(table)
