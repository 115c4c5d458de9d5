"""Measures that a command about many things costs few round trips, and that a result or an event costs the same beside
many jobs that do not listen for it."""
import functools
import os
import resource
import time

import control
import delayed_network
import fleet
import queries
import tables
import traffic

ROUND_TRIP_MS = 50
LOGIN_MS = 15 * ROUND_TRIP_MS  # what ssh adds to every command from a laptop


def idle_jobs(names, **trigger):
    return {name: {"run": ["true"], **trigger} for name in names}


def laptop_ms(node, *arguments):
    """Returns how long the command takes if each request to the agent costs a round trip."""
    with control.proxy(node, lambda _request: time.sleep(ROUND_TRIP_MS / 1000)):
        began = time.monotonic()
        node.run(*arguments)
        return LOGIN_MS + 1000 * (time.monotonic() - began)


def measure_trips(table, rounds):
    if not traffic.can_run(table, "trips"):
        return
    with tables.Agents(functools.partial(delayed_network.DelayedNetwork, 3, ROUND_TRIP_MS / 2)) as agents:
        first = queries.start_nodes(agents, 3)
        for _ in range(rounds):
            queries.apply(first, idle_jobs(["single", *(f"job{i}" for i in range(200))], cron=queries.NEVER))
            time.sleep(3)
            for command in ("pause", "resume", "rm"):
                table.add(f"{command} of 200 jobs at 50 ms (bare: of one)", laptop_ms(first, command, "job*"),
                          laptop_ms(first, command, "single"), "ms", "<= 2")

        def times_with(count):
            first.run("submit", *fleet.USER, "--batch", f"b{count}", "--each-line", "-", "--shell", "sleep 600", stdin="x\n" * count)
            time.sleep(10)
            return [(command, laptop_ms(node, command)) for command in ("batches", "status")
                    for node in rounds * list(agents.nodes.values())]
        for (command, few_ms), (_, many_ms) in zip(times_with(100), times_with(100000)):
            table.add(f"{command} with 100,000 waiting tasks (bare: 100)", many_ms, few_ms, "ms", "<= 2")


def cpu_ms(node, action):
    """Returns the CPU time that the agent and the command line spend on `action`."""
    def used_s():
        commands = resource.getrusage(resource.RUSAGE_CHILDREN)
        return commands.ru_utime + commands.ru_stime + sum(map(tables.running_seconds_of, pids))
    pids = node.runner, node.network_process()
    before_s = used_s()
    action()
    return 1000 * (used_s() - before_s)


def step_costs(idle_count, rounds, length=100, binary=None):
    with tables.Agents(binary=binary) as agents:
        node, mark = agents.first_node(), agents.path("mark")
        jobs = idle_jobs(["step0", *(f"up{i}" for i in range(idle_count))])
        for i in range(idle_count):
            jobs.update(idle_jobs([f"down{i}"], after=[f"up{i}"]))
        for i in range(1, length):
            jobs[f"step{i}"] = {"after": [f"step{i - 1}"], "run": ["mkdir", mark] if i == length - 1 else ["true"]}
        queries.apply(node, jobs)
        time.sleep(10)

        def run_chain():
            node.run("run", "step0")
            fleet.wait_until(lambda: os.path.exists(mark), 120, "the chain has run")
            os.rmdir(mark)
        return [cpu_ms(node, run_chain) / length for _ in range(rounds)]


def emit_costs(idle_count, rounds, count=10):
    with tables.Agents() as agents:
        node = agents.first_node()
        queries.apply(node, idle_jobs(["listener"], event="go"))
        if idle_count:
            node.run("apply", *tables.write_files(agents, idle_count), *fleet.USER)
        time.sleep(10)
        return [cpu_ms(node, lambda: [node.run("emit", "go") for _ in range(count)]) / count for _ in range(rounds)]


def measure_listeners(table, rounds):
    for what, costs, idle_count in (("a chain's step beside 1,000 idle dependents", step_costs, 1000),
                                    ("emit beside 10,000 jobs", emit_costs, 10000)):
        for beside_ms, alone_ms in zip(costs(idle_count, rounds), costs(0, rounds)):
            table.add(f"CPU of {what}", beside_ms, alone_ms, "ms", "<= 1.5")
