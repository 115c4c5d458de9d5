"""Measures the bytes that reach the block device per run and node, the file system's journal included. Each node has
its own ext4 on a loop device, which needs root.

The floor is one synced write of a run's 600 bytes into an existing file. It is measured back to back, and also at the
pace of the runs, because ext4 journals the file's new modification time within seconds of any write.

The fleets are young, and their databases commit less than once in a round. The last rows therefore drive the store
alone, without pauses, through many commits and checkpoints. These cost more as the indexes grow."""
import concurrent.futures
import contextlib
import json
import os
import subprocess
import tempfile
import time

import fleet
import tables

NODE_COUNT = 3
SETTLE_SECONDS = 65
WINDOW_SECONDS = 180
POLL_SECONDS = 10
STORE_RUN_COUNT = 5500  # about one partition of the indexes


class Disk:
    def __init__(self, path, stack):
        self.path, image = path, path + ".img"
        os.mkdir(path)
        subprocess.run(["mkfs.ext4", "-q", "-b", "4096", "-E", "lazy_itable_init=0,lazy_journal_init=0", "-N", "4096", image, "4G"],
                       check=True, capture_output=True)
        subprocess.run(["mount", "-o", "loop,noatime", image, path], check=True)
        stack.callback(subprocess.run, ["umount", "--lazy", path], check=False)

    def written_kb(self):
        device = os.stat(self.path).st_dev
        with open(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat", encoding="ascii") as file:
            return int(file.read().split()[6]) * 512 / 1000

    def floor_kb(self, count, pause_seconds):
        with open(os.path.join(self.path, "floor"), "wb", buffering=0) as file:
            file.write(bytes(1 << 20))
            subprocess.run(["sync", "--file-system", self.path], check=True)
            before = self.written_kb()
            for number in range(count):
                os.pwrite(file.fileno(), os.urandom(600), number * 600)
                os.fdatasync(file)
                time.sleep(pause_seconds)
            return (self.written_kb() - before) / count


class PacedFleet:
    """Three nodes that all store one run every `gap_seconds`."""

    def __init__(self, gap_seconds, stack, binary=None):
        agents = stack.enter_context(tables.Agents(binary=binary))
        self.gap_seconds, self.run_count = gap_seconds, WINDOW_SECONDS // gap_seconds
        self.spare, *self.disks = [Disk(agents.path(f"disk{i}"), stack) for i in range(NODE_COUNT + 1)]
        for i, disk in enumerate(self.disks):
            agents.node(f"n{i}").directory = os.path.join(disk.path, "node")
        self.first = agents.first_node("n0")
        for i in range(1, NODE_COUNT):
            agents.join(f"n{i}", self.first)
        jobs = {f"job{second}": {"cron": f"{second} * * * * *", "run": ["echo", "the sensor reads 20 degrees"]}
                for second in range(0, 60, gap_seconds)}
        self.first.run("apply", "-", *fleet.USER, stdin=json.dumps({"katydid": 1, "jobs": jobs}))

    def cost_kb(self):
        """Returns the cost of a run on one node, while someone polls `status`."""
        before, end = sum(disk.written_kb() for disk in self.disks), time.monotonic() + WINDOW_SECONDS
        while time.monotonic() < end:
            self.first.run("status", status=None)
            time.sleep(max(0, min(POLL_SECONDS, end - time.monotonic())))
        written_kb = sum(disk.written_kb() for disk in self.disks) - before
        assert len(self.first.ended(None, "ok")) >= self.run_count, "the jobs did not run"
        return written_kb / NODE_COUNT / self.run_count


def store_cost_kb(disk, stored_count):
    """Returns what the store alone writes per run when it has `stored_count` runs already, and prunes as many as it adds."""
    def write(*numbers):
        program = os.path.join(os.path.dirname(fleet.BINARY), "tests", "bench", "bench_wear")
        subprocess.run([program, ".", *map(str, numbers)], cwd=folder, check=True)
        subprocess.run(["sync", "--file-system", folder], check=True)
        return disk.written_kb()
    with tempfile.TemporaryDirectory(dir=disk.path) as folder:
        before = write(0, stored_count, 100)
        return (write(stored_count, STORE_RUN_COUNT, 1) - before) / STORE_RUN_COUNT


def can_run(table):
    """Returns True if loop devices are available. Otherwise adds a remark."""
    is_possible = os.geteuid() == 0 and os.path.exists("/dev/loop-control")
    if not is_possible:
        table.remark("flash: skipped, because it needs root and loop devices")
    return is_possible


def measure(table, rounds):
    if not can_run(table):
        return
    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(4) as pool:
        fleets = [PacedFleet(gap_seconds, stack) for gap_seconds in (3, 60)]
        time.sleep(SETTLE_SECONDS)
        for _ in range(rounds):
            floor_kb = fleets[0].spare.floor_kb(200, 0)
            tasks = [(paced, pool.submit(paced.cost_kb), pool.submit(paced.spare.floor_kb, paced.run_count, paced.gap_seconds))
                     for paced in fleets]
            for paced, cost, paced_floor in tasks:
                name = f"disk writes per run and node, {paced.gap_seconds} s apart"
                table.add(f"{name} (bare: back to back)", cost.result(), floor_kb, "kB", "<= 4")
                table.add(f"{name} (bare: same pace)", cost.result(), paced_floor.result(), "kB", "<= 4")
        for stored_count in (0, 20000, 100000):
            table.add(f"disk writes per run of a store with {stored_count} runs (bare: back to back)",
                      store_cost_kb(fleets[0].spare, stored_count), floor_kb, "kB", "<= 4")
