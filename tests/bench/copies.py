"""`cp` of a tree beside rsync, and of a large file beside scp. Those two are followed by a sync, because `cp` includes one.
Needs root, network namespaces and sshd."""
import contextlib
import functools
import os
import pathlib
import random
import shutil
import subprocess

import delayed_network
import fleet
import network
import queries
import sshd
import tables
import traffic
import transfer

FILE_COUNT, NEAR_MB, FAR_MB, ROUND_TRIP_MS = 20000, 500, 100, 80


class Site:
    """Three peers and an ssh server on the second. Commands run on the first; with --url, that is the laptop."""

    def __init__(self, stack, network_kind):
        agents = stack.enter_context(tables.Agents(network_kind))
        self.first, second = queries.start_nodes(agents, 3), agents.nodes["n2"]
        self.here, self.url = pathlib.Path(agents.path("scratch")), f"ssh://n2{second.directory}"
        self.here.mkdir()
        path = f"{self.here}:{os.path.dirname(fleet.BINARY)}:{os.environ['PATH']}"
        self.environment = {**agents.environment, "PATH": path, "U": " ".join(fleet.USER)}
        (self.here / ".bashrc").write_text(f"PATH={path}\n")
        (self.here / "ssh").write_text(f'#!/bin/sh\nexec {shutil.which("ssh")} -F none -i {self.here}/key -p {sshd.SSH_PORT} -q '
                                       f'-oHostName={second.address} -oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null "$@"\n')
        self.seconds_of("chmod +x ssh; ssh-keygen -q -t ed25519 -N '' -f key")
        with delayed_network.inside(second.prefix[-1]):
            subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
            sshd.start_sshd(second.address, f"{self.here}/key", stack)

    def seconds_of(self, line):
        os.sync()
        return tables.seconds_of(lambda: subprocess.run([*self.first.prefix, "sh", "-ec", line], cwd=self.here, check=True,
                                                        env={**self.environment, "KATYDID_DIR": self.first.directory},
                                                        stdout=subprocess.DEVNULL))

    def compare(self, table, what, ours, theirs):
        table.add(what, self.seconds_of(f"katydid {ours} $U"), self.seconds_of(f"{theirs}; sync -f theirs"), "s", "<= 2")
        self.seconds_of("diff -rq data ours; diff -rq data theirs")


def can_run(table, part):
    if sshd.SSHD and shutil.which("rsync"):
        return traffic.can_run(table, part)
    table.remark(f"{part}: not measured, because sshd or rsync is not installed")
    return False


def measure_tree(table, rounds):
    for _ in range(rounds if can_run(table, "copy-tree") else 0):
        with contextlib.ExitStack() as stack:
            site, draw, text = Site(stack, network.Namespaces), random.Random(1).randrange, transfer.access_log(1)
            for number in range(FILE_COUNT):
                path, at = site.here / f"data/{number // 400}/{number // 20}/{number}", draw(len(text) - 8000)
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_text(text[at:at + draw(200, 8000)])
            commands = "cp data/. n2:$PWD/ours/", "rsync -rlpz --checksum data/ n2:$PWD/theirs/"
            site.compare(table, f"cp of {FILE_COUNT:,} new files (bare: rsync --checksum)", *commands)
            site.seconds_of("for f in data/0/1/20 ours/0/2/40 theirs/0/2/40; do echo changed 1<>$f; done")
            site.compare(table, "  again, when two of them differ", *commands)


def copy_file(table, site, size_mb, what, words=("cp", "data n2:$PWD/")):
    command, operands = words
    site.seconds_of(f"rm -f ours theirs; head -c {size_mb}MB /dev/urandom >data")
    site.compare(table, f"cp of {size_mb} MB {what} (bare: scp)", f"{command} {operands}ours", f"scp -O -S ./ssh {operands}theirs")


def measure_file(table, rounds):
    for _ in range(rounds if can_run(table, "copy-file") else 0):
        with contextlib.ExitStack() as stack:
            copy_file(table, Site(stack, network.Namespaces), NEAR_MB, "on a LAN")
        with contextlib.ExitStack() as stack:
            site = Site(stack, functools.partial(delayed_network.DelayedNetwork, 3, ROUND_TRIP_MS / 2))
            copy_file(table, site, FAR_MB, f"between nodes at {ROUND_TRIP_MS} ms")
            copy_file(table, site, FAR_MB, f"from a laptop at {ROUND_TRIP_MS} ms", (f"cp --url {site.url}", "data n2:$PWD/"))
            copy_file(table, site, FAR_MB, f"to a laptop at {ROUND_TRIP_MS} ms", (f"cp --url {site.url}", "n2:$PWD/data ./"))
