"""The benchmarks of tools/bench. Compares each measurement of katydid with a minimal baseline program ("bare").

  bench.py [--rounds N] [--soak-minutes N] [PART]...
  The header of tools/bench lists the parts. KATYDID_BUILD selects another build folder than build/release, and
  KATYDID_BINARY another program than the one in it.

Each round measures katydid and the baseline back to back, so that both see the same background load. The table
shows both medians, and the median of the per-round ratios. No result causes a failure."""
import argparse
import collections
import datetime
import functools
import json
import os
import statistics
import subprocess
import sys
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BUILD = os.path.abspath(os.environ.get("KATYDID_BUILD", os.path.join(ROOT, "build", "release")))
os.environ.setdefault("KATYDID_BINARY", os.path.join(BUILD, "katydid"))
sys.path.insert(0, os.path.join(ROOT, "tests", "real", "lib"))

import ad_hoc  # noqa: E402
import at_most_once  # noqa: E402
import attach  # noqa: E402
import batches  # noqa: E402
import budgets  # noqa: E402
import any_node  # noqa: E402
import bulk_output  # noqa: E402
import copies  # noqa: E402
import devices  # noqa: E402
import events  # noqa: E402
import files  # noqa: E402
import failover  # noqa: E402
import false_failovers  # noqa: E402
import flash  # noqa: E402
import fleet  # noqa: E402 (it reads KATYDID_BINARY)
import history  # noqa: E402
import membership  # noqa: E402
import metered  # noqa: E402
import packing  # noqa: E402
import processes  # noqa: E402
import queries  # noqa: E402
import regression  # noqa: E402
import rollouts  # noqa: E402
import serf  # noqa: E402
import scale  # noqa: E402
import serving  # noqa: E402
import sets  # noqa: E402
import starts  # noqa: E402
import tables  # noqa: E402
import transfer  # noqa: E402
import workers  # noqa: E402

RUN_COUNT = 1000
TRUE = "/bin/true"


def program(name, *arguments):
    path = os.path.join(BUILD, "tests", "bench", f"bench_{name}")
    return json.loads(subprocess.run([path, *map(str, arguments)], check=True, capture_output=True, text=True).stdout)


def percentile(values, part):
    return sorted(values)[min(len(values) - 1, int(len(values) * part))]


class Table:
    """Collects (katydid, baseline) measurements by quantity, in insertion order."""

    def __init__(self):
        self.rows, self.remarks = {}, []

    def add(self, quantity, ours, bare=None, unit="", goal=""):
        row = self.rows.setdefault(quantity, {"pairs": [], "unit": unit, "goal": goal})
        row["pairs"].append((ours, bare))

    def remark(self, text):
        if text not in self.remarks:
            self.remarks.append(text)

    def text_of(self, quantity, row):
        ours = statistics.median(pair[0] for pair in row["pairs"])
        bares = [pair[1] for pair in row["pairs"] if pair[1] is not None]
        ratios = [pair[0] / pair[1] for pair in row["pairs"] if pair[1]]
        ratio = f"{statistics.median(ratios):.2f} ({min(ratios):.2f}-{max(ratios):.2f})" if ratios else "-"
        bare = figure(statistics.median(bares), row["unit"]) if bares else "-"
        return quantity, figure(ours, row["unit"]), bare, ratio, row["goal"]

    def print(self):
        rows = [("QUANTITY", "KATYDID", "BARE", "RATIO", "GOAL")]
        rows += [self.text_of(quantity, row) for quantity, row in self.rows.items()]
        widths = [max(len(row[i]) for row in rows) for i in range(5)]
        print()
        for row in rows:
            print("  ".join(text.ljust(width) for text, width in zip(row, widths)).rstrip())
        print()
        for text in self.remarks:
            print(text)


def figure(value, unit):
    text = f"{value:,.0f}" if value >= 100 else f"{value:.3g}"
    return f"{text} {unit}".strip()


# ---- process spawning with output capture ----

def measure_runs(table, rounds):
    for _ in range(rounds):
        ours, bare = program("runs", "katydid", RUN_COUNT), program("runs", "bare", RUN_COUNT)
        table.add("captured runs, 16 in flight", ours["runs_per_second"], bare["runs_per_second"], "/s", ">= 0.92")
        table.add("  CPU of one", ours["cpu_us"], bare["cpu_us"], "us", "")


# ---- timer latency of the event loop ----

def measure_late(table, rounds):
    early = 0
    for _ in range(rounds):
        for rate, seconds in ((100, 2), (1000, 1)):
            ours, bare = program("late", "katydid", rate, seconds), program("late", "bare", rate, seconds)
            table.add(f"late p50, {rate}/s, heap and timer", ours["p50_us"], bare["p50_us"], "us", "<= 2")
            table.add(f"late p99, {rate}/s, heap and timer", ours["p99_us"], bare["p99_us"], "us", "<= 2")
            early += ours["early"]
    table.remark(f"due times fired early by heap and timer: {early} (goal 0)")


# ---- the calendar and the trigger heap ----

def measure_next(table, rounds):
    for _ in range(min(rounds, 3)):
        ours = program("next")
        table.add("next due time, rarest expression and zone", ours["next_us"], None, "us", "<= 50 us")
        table.add("  due times counted in a year, with the last", ours["count_us"], None, "us")
    table.remark(f"of {ours['zones']} zones, slowest to find: {ours['next_of']}")


def measure_heap(table, rounds):
    for _ in range(rounds):
        size = program("heap", "size", 1000000)
        table.add("trigger heap of 1,000,000 jobs, a job", size["bytes_per_job"], None, "B", "<= 64 B")
        table.add("  insert p50", size["insert_ns"], None, "ns", "<= 1,000 ns")
        table.add("  pop p50", size["pop_ns"], None, "ns", "<= 1,000 ns")
        table.add("  pop and reinsert p50", size["replace_ns"], None, "ns")
        ours, bare = program("heap", "katydid", 100000, 2), program("heap", "bare", 100000, 2)
        table.add("  CPU of a due time at 100,000/s", ours["cpu_ns"], bare["cpu_ns"], "ns", "<= 1.5")


# ---- the run queue ----

def measure_queue(table, rounds):
    cases = [(name, 1) for name in ("fifo", "priority", "sjf", "srtf", "round-robin", "weighted")]
    for _ in range(rounds):
        for discipline, demands in cases + [("priority", 16), ("priority", 1000)]:
            what = discipline if demands == 1 else f"{discipline}, {demands:,} demands"
            figures = program("queue", discipline, 100000, demands)
            table.add(f"100,000 waiting, {what}: a run", figures["bytes_per_entry"], None, "B", "<= 400 B")
            for name in ("add", "next", "remove"):
                table.add(f"  {name} p50, {what}", figures[f"{name}_ns"], None, "ns", "<= 2,000 ns")
            table.add(f"  a forecast, {what}", figures["forecast_us"], None, "us")


def measure_waiting(table, _rounds):
    for count in (10000, 100000):
        for per_job in (50, 1):
            tables.measure_waiting(table, count, per_job)


# ---- real agents ----

def job_file(at_ms_by_name):
    jobs = {name: {"at": history.text_of(at_ms), "run": [TRUE]} for name, at_ms in at_ms_by_name.items()}
    return json.dumps({"katydid": 1, "jobs": jobs})


class Burst:
    """The jobs of one round: 1,000 at one instant, a pause, then one second at 100/s and one at 1,000/s."""

    def __init__(self, begin_ms):
        self.begin_ms = begin_ms
        slow_ms, fast_ms = begin_ms + 6000, begin_ms + 7500
        self.dues = {
            "burst": {f"burst-{i}": begin_ms for i in range(RUN_COUNT)},
            "100/s": {f"slow-{i}": slow_ms + 10 * i for i in range(100)},
            "1,000/s": {f"fast-{i}": fast_ms + i for i in range(900)},
        }
        self.slow_ms, self.end_ms = slow_ms, fast_ms + 900
        self.all = {name: due for jobs in self.dues.values() for name, due in jobs.items()}


def now_ms():
    return round(time.time() * 1000)


def sleep_until(ms):
    time.sleep(max(0, ms - now_ms()) / 1000)


def read_rows(node, wanted, deadline_ms):
    """Returns the runs by job once all have ended, or those that have ended by the deadline."""
    while True:
        rows = {row["job"]: row for row in node.runs()
                if row["outcome"] and wanted.get(row["job"]) == history.ms_of(row["due"])}
        if len(rows) == len(wanted) or now_ms() > deadline_ms:
            return rows
        time.sleep(0.3)


def read_burst(node, burst):
    """Returns the runs by job. Reads twice, because `runs` lists only the newest 1,000, including claims made 2 s
    ahead."""
    late = {**burst.dues["100/s"], **burst.dues["1,000/s"]}
    sleep_until(burst.begin_ms + 1500)
    rows = read_rows(node, burst.dues["burst"], burst.slow_ms - 2200)
    sleep_until(burst.end_ms + 500)
    return {**rows, **read_rows(node, late, burst.end_ms + 8000)}


def record_burst(table, burst, rows, bare):
    started = {name: history.ms_of(row["started"]) for name, row in rows.items() if row["started"]}
    early = sum(started[name] < due for name, due in burst.all.items() if name in started)
    if early:
        table.remark(f"{early} runs of a round started early (goal 0)")
    for what, dues in burst.dues.items():
        outcomes = collections.Counter(rows[name]["outcome"] if name in rows else "not seen in time" for name in dues)
        if outcomes["ok"] < len(dues):
            table.remark(f"{what}: of {len(dues)} runs in a round: " +
                         ", ".join(f"{count} {outcome}" for outcome, count in sorted(outcomes.items())))
    names = [name for name in burst.dues["burst"] if name in started]
    last_start = max(started[name] for name in names) - burst.begin_ms
    last_end = max(history.ms_of(rows[name]["ended"]) for name in names) - burst.begin_ms
    table.add("durable captured runs, 1,000 at once, agent", len(names) * 1000 / last_end,
              bare["durable"]["runs_per_second"], "/s", ">= 0.85")
    table.add("  last start after due", last_start, RUN_COUNT * 1000 / bare["bare"]["runs_per_second"], "ms", "<= 1.3")
    for rate in ("100/s", "1,000/s"):
        late = [started[name] - due for name, due in burst.dues[rate].items() if name in started]
        for name, part in (("p50", 0.5), ("p99", 0.99)):
            paced = bare[rate][f"{name}_us"] / 1000
            # The ledger has millisecond resolution, so a baseline below 1 ms cannot be compared.
            table.add(f"start late {name}, {rate}, agent", percentile(late, part), paced if paced >= 1 else None, "ms")


def measure_burst(table, rounds):
    with tables.Agents() as agents:
        node = agents.first_node()
        for number in range(rounds):
            bare = {"durable": program("runs", "durable", RUN_COUNT, agents.path(f"bare-{number}.db")),
                    "bare": program("runs", "bare", RUN_COUNT),
                    "100/s": program("late", "spawn", 100, 1), "1,000/s": program("late", "spawn", 1000, 1)}
            begun = time.monotonic()
            burst = Burst(now_ms() + 7000)
            node.run("apply", "-", *fleet.USER, stdin=job_file(burst.all))
            table.add("2,000 jobs signed and stored by one apply", time.monotonic() - begun, None, "s")
            record_burst(table, burst, read_burst(node, burst), bare)


def measure_starts(table, rounds):
    starts.measure(table, min(rounds, 3), BUILD)


def measure_spawn(table, rounds):
    starts.measure_spawn(table, rounds, BUILD)


def measure_secrets(table, rounds):
    starts.measure_secrets(table, rounds, BUILD)


# ---- memory ----

def start_idle(path):
    command = [os.path.join(BUILD, "tests", "bench", "bench_idle"), path]
    process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                               preexec_fn=processes.die_with_the_test)
    process.stdout.readline()
    return process


def record_memory(table, node, idle, what, rounds):
    for _ in range(rounds):
        time.sleep(0.3)
        bare = tables.memory_of([idle.pid])
        for (name, part) in (("both processes", (node.runner, node.network_process())),
                             ("network process", (node.network_process(),)), ("runner", (node.runner,))):
            ours = tables.memory_of(part)
            table.add(f"RSS idle, {what}, {name}", ours[0], bare[0], "MB", "<= 3" if name[0] == "b" else "")
            table.add(f"PSS idle, {what}, {name}", ours[1], bare[1], "MB", "<= 3" if name[0] == "b" else "")


def measure_memory(table, rounds):
    with tables.Agents() as agents:
        node, idle = agents.first_node(), start_idle(agents.path("idle.db"))
        time.sleep(tables.REST_SECONDS)
        record_memory(table, node, idle, "no jobs", rounds)
        node.run("apply", *tables.write_files(agents, 1000), *fleet.USER)
        time.sleep(tables.REST_SECONDS)
        record_memory(table, node, idle, "1,000 jobs", rounds)
        idle.stdin.close()
        idle.wait(10)


# ---- failover after kill -9 of an owner ----

def measure_successor(table, rounds):
    with tables.Agents() as agents:
        succession = failover.BusyFleet(agents)
        for _ in range(rounds):
            start_ms, known_ms = succession.kill()
            table.add("kill -9 of an owner to first start by another", start_ms, known_ms, "ms",
                      "bare (failure detection) + 50 ms")
            if serf.PROGRAM:
                serf_s = serf.seconds_to_detect([node.address for node in succession.nodes.values()])
                table.add("  beside Serf's failure detection", start_ms, 1000 * serf_s, "ms", "<= 0.55")


PARTS = {"runs": measure_runs, "late": measure_late, "next": measure_next,
         "heap": measure_heap, "queue": measure_queue, "waiting": measure_waiting,
         "slots": tables.measure_slots, "spawn": measure_spawn, "converge": membership.measure_convergence,
         "status": queries.measure_status, "wait": queries.measure_wait, "fleet": queries.measure_fleet,
         "history": queries.measure_history, "worker": workers.measure_cost, "mass-start": workers.measure_start,
         "copy-tree": copies.measure_tree, "copy-file": copies.measure_file,
         "events": events.measure, "files": files.measure, "pack": packing.measure, "file-memory": files.measure_memory,
         "attach": attach.measure, "downtime": rollouts.measure_downtime, "rolling": rollouts.measure_stages,
         "flash": flash.measure, "exec": ad_hoc.measure, "submit": batches.measure, "endurance": batches.measure_endurance,
         "batch": batches.measure_size, "mass-exec": workers.measure_exec, "silent-exec": workers.measure_silence,
         "burst": measure_burst, "starts": measure_starts, "secrets": measure_secrets,
         "memory": measure_memory, "table": tables.measure, "idle": tables.measure_idle, "jobs": tables.measure_idle_jobs,
         "steady": tables.measure_steady, "trips": sets.measure_trips, "listeners": sets.measure_listeners,
         "output": transfer.measure_output, "bulk-output": bulk_output.measure, "any": any_node.measure, "catch-up": transfer.measure_catch_up,
         "successor": measure_successor, "http": serving.measure,
         "metered": metered.measure, "scale": scale.measure, "budgets": budgets.measure,
         "devices": devices.measure, "thousand": scale.measure_thousand,
         "at-most-once": functools.partial(at_most_once.measure, build=BUILD),
         "outbound": failover.measure_outbound, "drain": failover.measure_drain, "regression": regression.measure,
         "step": regression.measure_step,
         "kill": regression.measure_kill, "delay": regression.measure_delay, "false-failovers": false_failovers.measure}


def main():
    parser = argparse.ArgumentParser(description="compares katydid with minimal baseline programs")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--soak-minutes", type=float, default=25, help="for drain: how long faults are injected first")
    parser.add_argument("--nodes", type=int, default=300, help="for fleet, mass-start and mass-exec: the number of agents")
    parser.add_argument("--tasks", type=int, default=500000, help="for endurance: the number of tasks")
    parser.add_argument("--runs", type=int, default=20000, help="for history: the number of runs")
    parser.add_argument("--against", default="1.0.0", metavar="VERSION|PROGRAM", help="for regression and batch: the baseline")
    parser.add_argument("--only", choices=["timings", "counts"], help="for regression: only timings need a quiet machine")
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"one of: {' '.join(PARTS)} (default all)")
    options = parser.parse_args()
    unknown = set(options.parts) - set(PARTS)
    if unknown:
        parser.error(f"no such part: {' '.join(sorted(unknown))}")
    table, begun = Table(), time.monotonic()
    parts = {**PARTS, "drain": functools.partial(PARTS["drain"], soak_minutes=options.soak_minutes)}
    parts["regression"] = functools.partial(PARTS["regression"], build=BUILD, against=options.against, only=options.only)
    parts["kill"] = functools.partial(PARTS["kill"], against=options.against)
    parts["step"] = functools.partial(PARTS["step"], against=options.against)
    parts["delay"] = functools.partial(PARTS["delay"], build=BUILD, against=options.against)
    parts["false-failovers"] = functools.partial(PARTS["false-failovers"], against=options.against)
    parts["batch"] = functools.partial(PARTS["batch"], against=options.against)
    parts["fleet"] = functools.partial(PARTS["fleet"], node_count=options.nodes)
    parts["mass-start"] = functools.partial(PARTS["mass-start"], node_count=options.nodes)
    parts["mass-exec"] = functools.partial(PARTS["mass-exec"], node_count=options.nodes)
    parts["history"] = functools.partial(PARTS["history"], run_count=options.runs, build=BUILD)
    parts["endurance"] = functools.partial(PARTS["endurance"], build=BUILD, task_count=options.tasks)
    for name in options.parts or parts:
        print(f"== {name} (load {os.getloadavg()[0]:.1f})", flush=True)
        parts[name](table, options.rounds)
    table.print()
    print(f"{options.rounds} rounds, {time.monotonic() - begun:.0f} s, {os.cpu_count()} cores, "
          f"load at the end {os.getloadavg()[0]:.1f}, {datetime.date.today()}")


main()
