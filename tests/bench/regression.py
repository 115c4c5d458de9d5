"""Compares this build with an earlier one, which takes the column of the baseline. Timings alternate between the two.
Bytes and wake-ups are counted in fleets that run at the same time, which needs root."""
import concurrent.futures
import contextlib
import os
import statistics
import time

import budgets
import failover
import flash
import fleet
import metered
import released
import sets
import starts
import tables
import traffic

AT_MOST, AT_LEAST = "<= 1.1", ">= 0.91"
KILL_COUNT = 3  # per round, because the time to detect a death depends on the phase of the probes
COUNTED_ROUNDS_MAX = 2  # these rounds take minutes, and vary little


def alternate(number, pair, measure_one):
    """Returns the result for each of the pair. Which is measured first depends on `number`."""
    return failover.in_turn(number, *map(measure_one, failover.in_turn(number, *pair)))


def compare_delay(table, rounds, binaries, mark):
    for number in range(rounds):
        for user in ("root", "nobody") if os.geteuid() == 0 else (None,):
            paced = alternate(number, binaries, lambda binary: starts.run_ours(mark, 200, 5, binary, user))
            name = f"as {user or 'this user'}"
            table.add(f"start delay p50 {name}, 200 a second", *(starts.late_ms(result, 50) for result in paced), "ms", AT_MOST)
            table.add(f"  p99 {name}", *(starts.late_ms(result, 99) for result in paced), "ms")
            table.add(f"  CPU of a run {name}", *(result.cpu_us for result in paced), "us")
            if any(result.missing for result in paced):
                table.remark("regression: runs were missed, so the start delay is unreliable; is the machine busy?")


def measure_delay(table, rounds, build, against):
    binaries = (fleet.BINARY, released.resolve(against, is_optimized=True))
    compare_delay(table, rounds, binaries, os.path.join(build, "tests", "bench", "bench_mark"))


def compare_starts(table, rounds, binaries, mark):
    compare_delay(table, rounds, binaries, mark)
    for number in range(rounds):
        bursts = alternate(number, binaries, lambda binary: starts.run_ours(mark, 500, binary=binary))
        table.add("start rate, bursts of 500", *(starts.burst_rate(result, 500) for result in bursts), "/s", AT_LEAST)
        if any(result.missing for result in bursts):
            table.remark("regression: runs were missed, so the start rate is unreliable; is the machine busy?")


def compare_step(table, rounds, binaries):
    for number in range(rounds):
        costs_ms = alternate(number, binaries, lambda binary: statistics.median(sets.step_costs(0, 5, binary=binary)))
        table.add("CPU of a chain's step", *costs_ms, "ms", AT_MOST)


def measure_step(table, rounds, against):
    compare_step(table, rounds, (fleet.BINARY, released.resolve(against, is_optimized=True)))


def compare_failover(table, rounds, binaries):
    with contextlib.ExitStack() as stack:
        fleets = [failover.BusyFleet(stack.enter_context(tables.Agents(binary=binary))) for binary in binaries]
        for number in range(rounds):
            for name, is_silent, goal in (("kill -9", False, "<= 0.5"), ("a silent death", True, AT_MOST)):
                took_ms = [alternate(number + kill, fleets, lambda busy: busy.kill(is_silent)[0])
                           for kill in range(KILL_COUNT)]
                table.add(f"failover after {name}", *map(statistics.mean, zip(*took_ms)), "ms", goal)


def measure_kill(table, rounds, against):
    compare_failover(table, rounds, (fleet.BINARY, released.resolve(against, is_optimized=True)))


def compare_flash(table, rounds, binaries):
    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(4) as pool:
        pairs = {gap: [flash.PacedFleet(gap, stack, binary) for binary in binaries] for gap in (3, 60)}
        time.sleep(flash.SETTLE_SECONDS)
        for _ in range(rounds):
            costs = {gap: pool.map(flash.PacedFleet.cost_kb, pair) for gap, pair in pairs.items()}
            for gap, pair in costs.items():
                table.add(f"flash writes per run and node, {gap} s apart", *pair, "kB", AT_MOST)


def compare_idle(table, rounds, binaries):
    names = ("metered", "metered among lan", "lan")
    with contextlib.ExitStack() as stack:
        meters = {(name, side): metered.start_fleet(stack.enter_context(tables.Agents(traffic.CountedNetwork, binary)),
                                                    metered.FLEETS[name])
                  for name in names for side, binary in enumerate(binaries)}
        time.sleep(metered.SETTLE_SECONDS)
        for _ in range(rounds):
            daily_mb, wakeups = metered.read_round(meters)
            for name in names:
                table.add(f"idle traffic a day, {name}", daily_mb[name, 0], daily_mb[name, 1], "MB", AT_MOST)
                table.add(f"idle wake-ups a second, {name}", wakeups[name, 0], wakeups[name, 1], "", AT_MOST)


def compare_memory(table, rounds, binaries):
    for _ in range(rounds):
        with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(2) as pool:
            fleets = [stack.enter_context(tables.Agents(binary=binary)) for binary in binaries]
            table.add("anonymous memory of an idle node", *(size / 1e3 for size in pool.map(budgets.peak_idle_bytes, fleets, binaries)), "kB", "<= 1")


def measure(table, rounds, build, against, only):
    binaries = (fleet.BINARY, released.resolve(against, is_optimized=True))
    table.remark(f"regression: the baseline is {against}")
    if only != "counts":
        compare_starts(table, rounds, binaries, os.path.join(build, "tests", "bench", "bench_mark"))
        compare_step(table, rounds, binaries)
        compare_failover(table, rounds, binaries)
    if only == "timings":
        return
    compare_memory(table, min(rounds, COUNTED_ROUNDS_MAX), binaries)
    if flash.can_run(table):
        compare_flash(table, min(rounds, COUNTED_ROUNDS_MAX), binaries)
    if traffic.can_run(table, "regression of traffic and wake-ups"):
        compare_idle(table, min(rounds, COUNTED_ROUNDS_MAX), binaries)
