"""Large tables of jobs and large fleets at rest, on real agents: what a command takes, what a job and a node cost."""
import json
import os
import time

import control
import fleet

FILE_JOB_COUNT = 20000  # a file has a bound
IDLE_NODE_COUNT = 60
IDLE_SECONDS = 60
REST_SECONDS = 22  # an agent gives memory back 5 s, and again 20 s, after the last thing it wrote


class Agents:
    """A fleet for one part of the bench."""

    def __enter__(self):
        self.fleet = fleet.Fleet("bench")
        return self.fleet

    def __exit__(self, kind, *_):
        self.fleet.close(failed=kind is not None)


def write_files(agents, count, first_command="true"):
    """Jobs that are not due while they are measured. Returns the paths."""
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
    """(RSS, PSS) of the processes together, in MB."""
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
            time.sleep(1 + count / 50000)  # they are taken, and their epochs stored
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
    """How often `other` was seen to doubt `node`."""
    doubts = 0
    while not is_over():
        doubts += control.count(other, "members") != 2
        time.sleep(0.3)
    return doubts


def measure_waiting(table, count, per_job):
    """So many runs wait on one of two nodes, behind one that takes its only slot; then the other begins anew."""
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
        time.sleep(max(0, due_s - 3 - time.time()))  # they are not claimed yet
        before_mb = memory_of([node.network_process()])[1]
        fleet.wait_until(lambda: control.count(other, "members") == 2, 30, "they see each other")
        doubts = watch(node, other, lambda: time.time() > due_s + per_job / 5 + count / 5000 + REST_SECONDS)
        table.add(f"{what}: in the queue", control.count(node, "queued"), None, "", "all")
        added_mb = memory_of([node.network_process()])[1] - before_mb
        table.add(f"{what}: memory of one, with its claim", added_mb * 2 ** 20 / count, None, "B", "<= 400 B")
        table.add(f"{what}: looks at which their node was suspected", doubts, None, "", "0")
        other.kill()
        other.start()
        fleet.wait_until(lambda: control.count(other, "members") == 2, 30, "they see each other")
        begun = time.monotonic()
        doubts = watch(node, other, lambda: time.monotonic() > begun + (3 if control.count(node, "queued") == count else 120))
        table.add(f"{what}: taken anew as a node came back, in the queue", control.count(node, "queued"), None, "", "all")
        table.add(f"{what}: taken anew, 3 s or more", time.monotonic() - begun, None, "s")
        table.add(f"{what}: taken anew, looks at which it was suspected", doubts, None, "", "0")
    finally:
        agents.close()


def cpu_of_burst_us(binary, options):
    """Of one of 1,000 runs that are due at once: in both processes of the agent, without the command's own."""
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
        time.sleep(max(0, due_s + 2.5 - time.time()))  # the first of them shows the runner its jobs
        used_s = sum(map(running_seconds_of, pids))
        time.sleep(9)
        return (sum(map(running_seconds_of, pids)) - used_s) * 1e6 / 3000
    finally:
        agents.close()
        fleet.BINARY = ours


def measure_slots(table, rounds):
    """Beside KATYDID_WITHOUT_QUEUE, a build from before there was one; else beside this one with room for all."""
    former = os.environ.get("KATYDID_WITHOUT_QUEUE")
    bare = (former, ()) if former else (fleet.BINARY, ("--slots", "1024"))
    for _ in range(rounds):
        table.add("1,000 at once on 8 slots: CPU of the agent for one", cpu_of_burst_us(fleet.BINARY, ("--slots", "8")),
                  cpu_of_burst_us(*bare), "us", "<= 1.05")


def running_seconds_of(pid):
    """Of all threads, in the scheduler's own count: an idle process does not reach a tick."""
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
        time.sleep(IDLE_SECONDS)  # each says once more how right its clock is
        used_s = sum(map(running_seconds_of, pids))
        time.sleep(IDLE_SECONDS)
        used_s = sum(map(running_seconds_of, pids)) - used_s
        table.add(f"{len(nodes)} idle agents: CPU of one", 100 * used_s / IDLE_SECONDS / len(nodes), None, "%", "<= 0.02 %")
        table.add(f"{len(nodes)} idle agents: PSS of one, both processes",
                  memory_of(pids)[1] / len(nodes), None, "MB", "<= 1.0 MB")
    finally:
        agents.close()
