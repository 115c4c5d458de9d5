"""Compares katydid with robfig/cron (peer/main.go) on every-second jobs: sustained rate, start delay and CPU per
run.

Both start the same command, which records its due time and start time (bench_mark.c); a missing record means a
missed run. CPU time covers only the scheduler, not the commands. Without Go, only katydid is measured. The
sustained rate is also compared with clustered Quartz (quartz.py)."""
import collections
import contextlib
import json
import os
import shutil
import struct
import subprocess
import time

import fleet
import history
import processes
import quartz
import tables

PEER = os.path.join(os.path.dirname(os.path.abspath(__file__)), "peer")
SETTLE_SECONDS = 4
SECONDS = 8
ANCHOR_MS = 1700000000000
SECRET_JOB_COUNT = 100
RATES = (200, 400, 600, 800, 1000, 1250, 1500, 2000)

Result = collections.namedtuple("Result", "rate missing late_us cpu_us")


def cpu_seconds(pids):
    """Returns the user and system CPU time of the processes, excluding their children."""
    ticks = 0
    for pid in pids:
        with open(f"/proc/{pid}/stat", encoding="ascii") as file:
            ticks += sum(map(int, file.read().rpartition(")")[2].split()[11:13]))
    return ticks / os.sysconf("SC_CLK_TCK")


def read_marks(path, begin_us, end_us):
    """Returns the sorted start delays of the runs that were due in the given range."""
    with open(path, "rb") as file:
        marks = struct.iter_unpack("=qq", file.read())
        return sorted(began - due for due, began in marks if begin_us <= due < end_us)


def observe(find_pids, path, count):
    """Measures `count` every-second jobs once they have reached a steady state."""
    time.sleep(SETTLE_SECONDS)
    begin = int(time.time()) + 1
    time.sleep(begin - time.time())
    used = cpu_seconds(find_pids())
    time.sleep(begin + SECONDS - time.time())
    used = cpu_seconds(find_pids()) - used
    time.sleep(1.5)
    late_us = read_marks(path, begin * 1000000, (begin + SECONDS) * 1000000)
    return Result(len(late_us) / SECONDS, count * SECONDS - len(late_us), late_us, used * 1e6 / max(1, len(late_us)))


def run_ours(mark, count, gap_ms=0, binary=None, user=None):
    agents = fleet.Fleet("starts")
    try:
        node, path = agents.first_node(binary=binary), agents.path("marks")
        mark = shutil.copy(mark, agents.path("mark"))  # another user may not be able to enter the build folder
        os.mknod(path)
        os.chmod(path, 0o666)
        jobs = {f"tick-{i}": {"every": {"period": "1s", "anchor": history.text_of(ANCHOR_MS + i * gap_ms)},
                              "run": [mark, path]} for i in range(count)}
        node.run("apply", "-", *(["--user", user] if user else fleet.USER), stdin=json.dumps({"katydid": 1, "jobs": jobs}))
        return observe(node.own_processes, path, count)
    finally:
        agents.close()


def run_peer(peer, mark, count, *options):
    path = f"{peer}.marks"
    process = subprocess.Popen([peer, str(count), *options, mark, path], preexec_fn=processes.die_with_the_test)
    try:
        return observe(lambda: [process.pid], path, count)
    finally:
        process.kill()
        process.wait()
        os.remove(path)


def build_peer(table, build):
    """Builds the Go baseline and returns its path. Adds a remark and returns None if it cannot be built."""
    go, peer = shutil.which("go", path=os.environ.get("PATH", "") + ":/usr/local/go/bin"), os.path.join(build, "peer")
    if not go:
        table.remark("robfig/cron was not measured: there is no `go` here")
        return None
    made = subprocess.run([go, "build", "-o", peer, "."], cwd=PEER, capture_output=True, text=True, check=False)
    if made.returncode != 0:
        table.remark(f"robfig/cron was not measured, the build failed: {made.stderr.strip()[-200:]}")
        return None
    table.remark("the baseline for every-second jobs is robfig/cron")
    return peer


def highest_rate(run, rates=RATES):
    """Returns the highest rate reached before the first rate at which a run was missed."""
    held = 0
    for count in rates:
        if run(count).missing:
            break
        held = count
    return held


def highest_rate_of_quartz(table, build, mark):
    """Returns the highest rate that Quartz sustains, or None if it cannot be measured."""
    peer = quartz.build_peer(table, build)
    return peer and highest_rate(lambda count: quartz.run(peer, mark, count, observe), quartz.RATES)


def late_ms(result, percent):
    return result.late_us[len(result.late_us) * percent // 100] / 1000 if result.late_us else float("inf")


def measure(table, rounds, build):
    mark = os.path.join(build, "tests", "bench", "bench_mark")
    peer = build_peer(table, build)
    runs = [lambda count: run_ours(mark, count)] + ([lambda count: run_peer(peer, mark, count)] if peer else [])

    def pair(value_of):
        return [value_of(run) for run in runs] + [None] * (2 - len(runs))

    for _ in range(rounds):
        many, few = pair(lambda run: run(1000)), pair(lambda run: run(200))
        for name, results, value_of, unit, goal in (
                ("1,000 every-second jobs: runs", many, lambda result: result.rate, "/s", "1,000 /s"),
                ("1,000 every-second jobs: CPU of a run", many, lambda result: result.cpu_us, "us", "<= 1.1"),
                ("200 every-second jobs: late p50", few, lambda result: late_ms(result, 50), "ms", "<= 0.25"),
                ("200 every-second jobs: late p99", few, lambda result: late_ms(result, 99), "ms", "<= 0.25"),
                ("200 every-second jobs: CPU of a run", few, lambda result: result.cpu_us, "us", "")):
            table.add(name, *(result and value_of(result) for result in results), unit, goal)
    ours, bare = pair(highest_rate)
    table.add("every-second jobs, none missed", ours, bare, "", ">= 1.2")
    table.add("  beside clustered Quartz on PostgreSQL", ours, highest_rate_of_quartz(table, build, mark), "", ">= 10")


def burst_rate(result, count):
    """Returns the starts per second within a burst of `count` runs, from the time by which 90% had started."""
    return 0.9 * count * 1000 / late_ms(result, 90)


def measure_spawn(table, rounds, build):
    """Compares start delay and start rate with a loop that only calls posix_spawn (bench_spawn.c)."""
    mark, bare = (os.path.join(build, "tests", "bench", name) for name in ("bench_mark", "bench_spawn"))
    for _ in range(rounds):
        paced = run_ours(mark, 200, gap_ms=5), run_peer(bare, mark, 200, "5")
        table.add("200 starts a second, evenly spaced: late p50", *(late_ms(result, 50) for result in paced), "ms", "<= 1.2")
        table.add("  late p99", *(late_ms(result, 99) for result in paced), "ms")
        bursts = run_ours(mark, 500), run_peer(bare, mark, 500, "0")
        table.add("start rate in bursts of 500", *(burst_rate(result, 500) for result in bursts), "/s", ">= 0.78")


def cpu_us_of(node):
    """Returns the CPU time of the agent's processes from their CPU clocks, which are finer than /proc."""
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in node.own_processes()) * 1e6


def start_with_secret(agents, key, mark):
    """Starts a single-node fleet. Unless `key` is None, each of its jobs gets a secret through that key of the job
    file."""
    node = agents.first_node()
    node.run("secret", "set", "TOKEN", "--node", node.name, stdin=os.urandom(20).hex())
    job = {"every": "1s", "run": [mark, agents.path("marks")], **({key: ["TOKEN"]} if key else {})}
    jobs = {f"tick-{i}": job for i in range(SECRET_JOB_COUNT)}
    node.run("apply", "-", *fleet.USER, stdin=json.dumps({"katydid": 1, "jobs": jobs}))
    return node


def measure_secrets(table, rounds, build):
    """Compares jobs that have a secret with the same jobs without one. The agents run at the same time, so that
    they see the same background load."""
    mark = os.path.join(build, "tests", "bench", "bench_mark")
    with contextlib.ExitStack() as stack:
        nodes = [start_with_secret(stack.enter_context(tables.Agents()), key, mark)
                 for key in (None, "secrets", "secret_files")]
        time.sleep(SETTLE_SECONDS)
        for _ in range(rounds):
            begin = int(time.time()) + 2
            time.sleep(begin - 0.1 - time.time())  # just before a burst of starts
            before = [cpu_us_of(node) for node in nodes]
            time.sleep(begin + SECONDS - 0.1 - time.time())
            used = [cpu_us_of(node) - earlier for node, earlier in zip(nodes, before)]
            counts = [len(read_marks(node.fleet.path("marks"), begin * 1000000, (begin + SECONDS) * 1000000)) for node in nodes]
            plain, variable, file = (us / max(1, count) for us, count in zip(used, counts))
            table.add("CPU of a run with a secret variable", variable, plain, "us", "<= 1.3")
            table.add("CPU of a run with a secret file", file, plain, "us", "<= 1.3")
    table.remark(f"the baseline for runs with a secret is the same {SECRET_JOB_COUNT} every-second jobs without one")
