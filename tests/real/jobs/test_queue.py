# test_queue.py - queue disciplines with real processes. Jobs block on gate files, so the order checks do not depend on
# timing. Times are only reported, next to the textbook values.
import datetime
import json
import os
import sys
import time

import fleet
import fleet_case

# Script that works for a given number of seconds, excluding time spent frozen, and records its start and end.
WORK = """
import sys, time
name, left, path = sys.argv[1], float(sys.argv[2]), sys.argv[3]
began = last = time.time()
while left > 0:
    time.sleep(0.002)
    now = time.time()
    left -= now - last if now - last < 0.1 else 0.002
    last = now
open(path, "a").write(f"{name} {began} {last}\\n")
"""
UNIT_S = 0.25

# Maps each discipline to the (arrival, length, priority, end) of each run and the number of preemptions.
TABLES = {
    "fifo": ([(0, 8, 50, 8), (1, 4, 50, 12), (2, 9, 50, 21), (3, 5, 50, 26)], 3),
    "sjf": ([(0, 8, 50, 8), (1, 4, 50, 12), (2, 9, 50, 26), (3, 5, 50, 17)], 3),
    "srtf": ([(0, 8, 50, 17), (1, 4, 50, 5), (2, 9, 50, 26), (3, 5, 50, 10)], 4),
    "priority": ([(0, 10, 60, 16), (0, 1, 90, 1), (0, 2, 40, 18), (0, 1, 20, 19), (0, 5, 80, 6)], 4),
    "weighted": ([(0, 10, 60, 16), (0, 1, 90, 1), (0, 2, 40, 18), (0, 1, 20, 19), (0, 5, 80, 6)], 4),
    "round-robin:1s": ([(0, 13, 50, 26), (1, 3, 50, 7), (2, 10, 50, 25)], 7),
}


def instant(seconds):
    return datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).isoformat(timespec="milliseconds")


class Queue(fleet_case.FleetCase):
    def begin(self, discipline, *options):
        node = self.fleet.node("one")
        node.init()
        node.start("--slots", "1", "--queue", discipline, *options)
        return node

    def gated(self, node, name, *options):
        """Starts a run that blocks until open_gate() is called."""
        line = f"touch {self.fleet.path(name)}.began; until [ -e {self.fleet.path(name)}.gate ]; do sleep 0.05; done"
        node.add(name, "--every", "30d", *options, "--shell", line)
        node.run("run", name)
        fleet.wait_until(lambda: os.path.exists(self.fleet.path(f"{name}.began")), 30, f"{name} runs")

    def open_gate(self, name):
        open(self.fleet.path(f"{name}.gate"), "w", encoding="ascii").close()

    def order_of(self, node, jobs):
        """Queues `jobs` one by one while the only slot is occupied, and returns the order in which they run."""
        self.gated(node, "gate", "--preemptible", "no")
        for number, (name, options) in enumerate(jobs.items(), 1):
            node.add(name, "--every", "30d", *options, "--shell", f"echo {name} >> {self.fleet.path('order')}")
            node.run("run", name)
            fleet.wait_until(lambda: node.status()["queued"] == number, 30, f"{name} waits")
        self.open_gate("gate")
        fleet.wait_until(lambda: len(node.ended(None, "ok")) == len(jobs) + 1, 60, "all jobs have run")
        with open(self.fleet.path("order"), encoding="ascii") as file:
            return "".join(file.read().split())

    JOBS = {"a": ["--priority", "10", "--length", "2h"],
            "b": ["--priority", "90", "--length", "3h", "--demand", "gpu=4"],
            "c": ["--priority", "60", "--length", "1h"]}

    def test_fifo(self):
        self.assertEqual(self.order_of(self.begin("fifo", "--resource", "gpu=4"), self.JOBS), "abc")

    def test_priority(self):
        self.assertEqual(self.order_of(self.begin("priority", "--resource", "gpu=4"), self.JOBS), "bca")

    def test_sjf(self):
        self.assertEqual(self.order_of(self.begin("sjf", "--resource", "gpu=4"), self.JOBS), "cab")

    def test_weighted(self):
        self.assertEqual(self.order_of(self.begin("weighted", "--resource", "gpu=4"), self.JOBS), "cba")

    def test_srtf_freezes_the_longer_run(self):
        node = self.begin("srtf")
        self.gated(node, "long", "--length", "1h")
        self.gated(node, "short", "--length", "10m")
        time.sleep(0.5)
        self.open_gate("long")
        time.sleep(1)
        self.assertEqual(node.ended("long"), [])  # the run is frozen, so it cannot see its gate open
        self.open_gate("short")
        row = fleet.wait_until(lambda: node.ended("long", "ok"), 30, "the run resumed")[0]
        self.assertIn("frozen for", row["reason"])

    def test_round_robin_lets_the_second_end_before_the_first(self):
        node = self.begin("round-robin:100ms")
        self.gated(node, "first")
        self.gated(node, "second")
        self.open_gate("second")
        fleet.wait_until(lambda: node.ended("second", "ok"), 30, "the run got its time slices")
        self.open_gate("first")
        fleet.wait_until(lambda: node.ended("first", "ok"), 30, "the other run got its time slices")

    def test_unsupported_queue_options_are_refused(self):
        node = self.fleet.node("one")
        node.init()
        for option, value, words in (("--queue", "lottery", "use fifo"), ("--queue", "fifo:1s", "only round-robin"),
                                     ("--queue", "round-robin:1ms", "10ms to 1h"), ("--slots", "0", "1 to 1024"),
                                     ("--resource", "gpu=1000000000000", "1 to 10000000"), ("--resource", "gpu", "like gpu=1")):
            output = node.run("agent", option, value, status=fleet.USAGE).stderr
            self.assertIn(words, output)
        for option, value, words in (("--priority", "101", "100"), ("--demand", "gpu=0", "from 1 to"),
                                     ("--demand", "cpu=1000000000000", "cores"), ("--max-parallel", "0", "1 to 64"),
                                     ("--wait-limit", "2d", "at most 23h")):
            output = node.run("add", "x", "--every", "1h", option, value, *fleet.USER, "--", "true", status=fleet.USAGE).stderr
            self.assertIn(words, output)
            self.assertEqual(len(output.strip().splitlines()), 1)

    def start_own_fleet(self, discipline):
        """Starts a fleet of one node with one slot. Returns the node and the options that select its keys."""
        node = self.fleet.node(discipline.partition(":")[0])
        keys = ("--keys", self.fleet.path(f"{node.name}.keys"))
        node.run(*keys, "init", "--name", node.name)
        node.start("--slots", "1", "--queue", discipline)
        return node, keys

    def start_table(self, node, keys, runs, begin_s):
        """Applies one textbook example. Returns the node and the file in which the runs record their times."""
        path = self.fleet.path(f"{node.name}.times")
        jobs = {f"p{number}": {"at": instant(begin_s + arrival * UNIT_S), "length": f"{round(length * UNIT_S * 1000)}ms",
                               "priority": priority,
                               "run": [sys.executable, "-IS", "-c", WORK, str(number), str(length * UNIT_S), path]}
                for number, (arrival, length, priority, _) in enumerate(runs)}
        node.run(*keys, "apply", "-", *fleet.USER, stdin=json.dumps({"katydid": 1, "jobs": jobs}))
        return node, path

    def test_textbook_scheduling_examples(self):
        setup_began_s = time.time()
        fleets = {name: self.start_own_fleet(name) for name in TABLES}
        # A job that is applied after its time never runs, so allow more time on a machine that was slow to start nodes.
        begin_s = int(time.time() + 4 + 2 * (time.time() - setup_began_s))
        started = {name: self.start_table(*fleets[name], runs, begin_s + number * 0.1)
                   for number, (name, (runs, _)) in enumerate(TABLES.items())}
        time.sleep(max(0, begin_s + 28 * UNIT_S - time.time()))
        for number, (name, (runs, switches)) in enumerate(TABLES.items()):
            node, path = started[name]
            fleet.wait_until(lambda: len(node.ended(None, "ok")) == len(runs), 60, f"all have run under {name}")
            with open(path, encoding="ascii") as file:
                ends = {int(line.split()[0]): float(line.split()[2]) - begin_s - number * 0.1 for line in file}
            worst = max(abs(ends[index] - end * UNIT_S) / (0.05 * (end - arrival) * UNIT_S + 0.01 * switches)
                        for index, (arrival, _, _, end) in enumerate(runs))
            self.report(f"{name}: worst error of a turnaround time, over 5 % and 10 ms a switch", worst, "", "<= 1")


if __name__ == "__main__":
    fleet_case.main()
