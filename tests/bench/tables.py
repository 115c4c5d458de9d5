"""Benchmarks large job tables and large idle fleets on real agents: command latency, and cost per job and per node."""
import json
import os
import resource
import time

import control
import fleet
import network

FILE_JOB_COUNT = 20000  # job files have a size limit
IDLE_NODE_COUNT = 60
IDLE_SECONDS = 60
REST_SECONDS = 22  # an agent releases memory 5 s and 20 s after its last write


class Agents:
    """Context manager that provides a fleet for one benchmark."""

    def __init__(self, network_kind=network.Loopback, binary=None):
        self.network_kind, self.binary = network_kind, binary

    def __enter__(self):
        self.fleet = fleet.Fleet("bench", self.network_kind)
        self.fleet.binary = self.binary
        return self.fleet

    def __exit__(self, kind, *_):
        self.fleet.close(failed=kind is not None)


def write_files(agents, count, first_command="true"):
    """Writes job files whose jobs are not due during the measurement. Returns the paths."""
    paths = []
    for first in range(0, count, FILE_JOB_COUNT):
        paths.append(agents.path(f"jobs-{first}.yaml"))
        with open(paths[-1], "w", encoding="ascii") as file:
            file.write("katydid: 1\njobs:\n")
            for number in range(first, min(count, first + FILE_JOB_COUNT)):
                file.write(f"  job-{number}: {{every: 3000d, run: [{'true' if number else first_command}]}}\n")
    return paths


def seconds_of(action):
    begun = time.monotonic()
    action()
    return time.monotonic() - begun


def restart(node, count):
    node.start(wait=False)
    while control.count(node, "jobs") != count:
        time.sleep(0.005)


def memory_of(pids):
    """Returns the total (RSS, PSS) of the processes, in MB."""
    sums = {"Rss": 0, "Pss": 0}
    for pid in pids:
        with open(f"/proc/{pid}/smaps_rollup", encoding="ascii") as file:
            for line in file:
                name, _, value = line.partition(":")
                if name in sums:
                    sums[name] += int(value.split()[0])
    return sums["Rss"] / 1024, sums["Pss"] / 1024


def measure_table(table, count, goals):
    agents = fleet.Fleet("tables")
    try:
        node = agents.first_node()
        empty_mb = memory_of([node.network_process()])[1]
        for what, command, goal in (("apply", "true", goals[0]), ("apply with one of them edited", "date", goals[1])):
            paths = write_files(agents, count, command)
            table.add(f"{count:,} jobs: {what}", seconds_of(lambda: node.run("apply", *paths, *fleet.USER)), None, "s", goal)
            time.sleep(1 + count / 50000)  # wait for the takeovers and for their epochs to be stored
        table.add(f"{count:,} jobs: jobs", seconds_of(lambda: node.run("jobs")), None, "s", goals[2])
        node.stop()
        table.add(f"{count:,} jobs: restart", seconds_of(lambda: restart(node, count)), None, "s", goals[3])
        if goals[4]:
            time.sleep(REST_SECONDS)
            full_mb = memory_of([node.network_process()])[1]
            table.add(f"{count:,} jobs: memory of one", (full_mb - empty_mb) * 2 ** 20 / count, None, "B", goals[4])
    finally:
        agents.close()


def measure(table, rounds):
    for _ in range(rounds):
        measure_table(table, 10000, ("<= 0.8 s", "<= 0.1 s", "<= 0.2 s", "<= 0.3 s", ""))
    measure_table(table, 100000, ("<= 6 s", "", "", "", "<= 600 B"))


def cost_of_idle_jobs(count):
    """Returns an agent's idle CPU in ms per second, the CPU of `status` in ms, and the agent's PSS in MB."""
    with Agents() as agents:
        node = agents.first_node()
        node.run("apply", *write_files(agents, count), *fleet.USER)
        time.sleep(REST_SECONDS)
        pids = (node.runner, node.network_process())

        def cpu_ms():
            return 1000 * (sum(map(running_seconds_of, pids)) + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]))

        begun_ms = cpu_ms()
        time.sleep(IDLE_SECONDS)
        rested_ms = cpu_ms()
        node.run("status")
        return (rested_ms - begun_ms) / IDLE_SECONDS, cpu_ms() - rested_ms, memory_of(pids)[1]


def measure_idle_jobs(table, _rounds, count=100000):
    """Compares a node with many jobs that are not due with one that has 100."""
    ours, bare = cost_of_idle_jobs(count), cost_of_idle_jobs(100)
    table.add(f"{count:,} idle jobs against 100: CPU a second", ours[0], bare[0], "ms", "<= 3")
    table.add("  CPU of status", ours[1], bare[1], "ms", "<= 10")
    table.add("  memory of one idle job", (ours[2] - bare[2]) * 2 ** 20 / count, None, "B", "<= 800 B")


def measure_steady(table, _rounds, pass_count=1440, sample_count=20):
    """Compares the cost of a run in a new chain of five jobs with that after a day of one pass a minute."""
    with Agents() as agents:
        first = agents.first_node()
        nodes = [first, agents.join("two", first), agents.join("three", first)]
        marks = agents.path("marks")
        open(marks, "wb").close()
        for i in range(5):
            trigger = ("--after", "step0") if i else ("--event", "go", "--rate", "4000")
            first.add(f"step{i}", *trigger, "--shell", f"echo >> {marks}")
        pids = [pid for node in nodes for pid in (node.runner, node.network_process())]

        def run_passes(count, pause_s=0):
            """Returns the CPU time in ms of one run, and the bytes that it adds to each node."""
            cpu_s, memory_mb = sum(map(running_seconds_of, pids)), memory_of(pids)[1]
            for _ in range(count):
                wanted = os.path.getsize(marks) + 5
                first.run("emit", "go")
                time.sleep(pause_s)
                fleet.wait_until(lambda: os.path.getsize(marks) >= wanted, 60, "the chain has run")
            return ((sum(map(running_seconds_of, pids)) - cpu_s) * 1000 / (5 * count),
                    (memory_of(pids)[1] - memory_mb) * 2 ** 20 / (5 * count * len(nodes)))

        run_passes(5, 1)
        new_ms = run_passes(sample_count, 1)[0]
        run_passes(pass_count // 2)
        held_bytes = run_passes(pass_count // 2)[1]
        table.add(f"a run after {pass_count:,} passes against a new one", run_passes(sample_count, 1)[0], new_ms, "ms", "<= 1.25")
        table.add("  memory that a run holds on a node", held_bytes, None, "B", "<= 100 B")


def add_waiting(agents, node, job_count, per_job, due_s):
    times = [time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(due_s + i // 5)) + f".{i % 5 * 2}00Z" for i in range(per_job)]
    together, paths = 10000 // per_job, []
    for first in range(0, job_count, together):
        jobs = {f"job-{first + i}": {"at": times, "node": "one", "busy": "allow", "run": ["true"]} for i in range(together)}
        paths.append(agents.path(f"jobs-{first}.json"))
        with open(paths[-1], "w", encoding="ascii") as file:
            json.dump({"katydid": 1, "jobs": jobs}, file)
    node.run("apply", *paths, *fleet.USER)


def watch(node, other, is_over):
    """Polls `other` until is_over(), and returns how often it suspected `node`."""
    suspicions = 0
    while not is_over():
        suspicions += control.count(other, "members") != 2
        time.sleep(0.3)
    return suspicions


def measure_waiting(table, count, per_job):
    """Queues `count` runs on one of two nodes, behind a run that holds its only slot, then restarts the other node."""
    agents, what = fleet.Fleet("waiting"), f"{count:,} waiting runs, {per_job} a job"
    try:
        node = agents.node("one")
        node.init()
        node.start("--slots", "1")
        node.add("hog", "--every", "3000d", "--node", "one", "--", "sleep", "3000")
        node.run("run", "hog")
        other = agents.join("two", node)
        due_s = int(time.time()) + 8 + REST_SECONDS + count // per_job // 2500
        add_waiting(agents, node, count // per_job, per_job, due_s)
        time.sleep(max(0, due_s - 3 - time.time()))  # measure before the runs are claimed
        before_mb = memory_of([node.network_process()])[1]
        fleet.wait_until(lambda: control.count(other, "members") == 2, 30, "they see each other")
        suspicions = watch(node, other, lambda: time.time() > due_s + per_job / 5 + count / 5000 + REST_SECONDS)
        table.add(f"{what}: in the queue", control.count(node, "queued"), None, "", "all")
        added_mb = memory_of([node.network_process()])[1] - before_mb
        table.add(f"{what}: memory of one, with its claim", added_mb * 2 ** 20 / count, None, "B", "<= 400 B")
        table.add(f"{what}: polls in which their node was suspected", suspicions, None, "", "0")
        other.kill()
        other.start()
        fleet.wait_until(lambda: control.count(other, "members") == 2, 30, "they see each other")
        begun = time.monotonic()
        suspicions = watch(node, other, lambda: time.monotonic() > begun + (3 if control.count(node, "queued") == count else 120))
        table.add(f"{what}: queued after a takeover when a node returns", control.count(node, "queued"), None, "", "all")
        table.add(f"{what}: takeover time (at least 3 s)", time.monotonic() - begun, None, "s")
        table.add(f"{what}: takeover, polls in which it was suspected", suspicions, None, "", "0")
    finally:
        agents.close()


def cpu_of_burst_us(binary, options):
    """Returns the agent's CPU time per run when 1,000 runs are due at once, excluding the commands themselves."""
    fleet.BINARY, ours = binary, fleet.BINARY
    agents = fleet.Fleet("slots")
    try:
        node = agents.node("one")
        node.init()
        node.start(*options)
        due_s = int(time.time()) + 5
        times = [time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(due_s + 3 * i)) for i in range(4)]
        jobs = {f"job-{i}": {"at": times, "run": ["/bin/true"]} for i in range(1000)}
        node.run("apply", "-", *fleet.USER, stdin=json.dumps({"katydid": 1, "jobs": jobs}))
        pids = (node.runner, node.network_process())
        time.sleep(max(0, due_s + 2.5 - time.time()))  # skip the first burst, which sends the jobs to the runner
        used_s = sum(map(running_seconds_of, pids))
        time.sleep(9)
        return (sum(map(running_seconds_of, pids)) - used_s) * 1e6 / 3000
    finally:
        agents.close()
        fleet.BINARY = ours


def measure_slots(table, rounds):
    """Measures the queue's overhead against KATYDID_WITHOUT_QUEUE, a build without a queue, or else against 1,024
    slots."""
    former = os.environ.get("KATYDID_WITHOUT_QUEUE")
    bare = (former, ()) if former else (fleet.BINARY, ("--slots", "1024"))
    for _ in range(rounds):
        table.add("1,000 at once on 8 slots: CPU of the agent for one", cpu_of_burst_us(fleet.BINARY, ("--slots", "8")),
                  cpu_of_burst_us(*bare), "us", "<= 1.05")


def running_seconds_of(pid):
    """Returns the CPU time of all threads from schedstat, because an idle process uses less than one clock tick."""
    total_ns = 0
    for thread in os.listdir(f"/proc/{pid}/task"):
        with open(f"/proc/{pid}/task/{thread}/schedstat", encoding="ascii") as file:
            total_ns += int(file.read().split()[0])
    return total_ns / 1e9


def measure_idle(table, _rounds):
    agents = fleet.Fleet("idle")
    try:
        first = agents.first_node("n1")
        nodes = [first, *(agents.join(f"n{number}", first) for number in range(2, IDLE_NODE_COUNT + 1))]
        pids = [pid for node in nodes for pid in (node.runner, node.network_process())]
        time.sleep(IDLE_SECONDS)  # wait for each node's last clock-quality update
        used_s = sum(map(running_seconds_of, pids))
        time.sleep(IDLE_SECONDS)
        used_s = sum(map(running_seconds_of, pids)) - used_s
        table.add(f"{len(nodes)} idle agents: CPU of one", 100 * used_s / IDLE_SECONDS / len(nodes), None, "%", "<= 0.02 %")
        table.add(f"{len(nodes)} idle agents: PSS of one, both processes",
                  memory_of(pids)[1] / len(nodes), None, "MB", "<= 1.0 MB")
    finally:
        agents.close()
