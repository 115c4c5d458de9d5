"""Measures a trivial command through `katydid exec --any` on three peers, interleaved with a new ssh connection."""
import contextlib
import statistics
import subprocess
import time

import fleet
import queries
import tables
from sshd import SSH_PORT, start_sshd


def milliseconds(command, environment):
    begun = time.monotonic()
    subprocess.run([*command, "true"], stdin=subprocess.DEVNULL, env=environment, check=True)
    return 1000 * (time.monotonic() - begun)


def measure(table, rounds):
    with tables.Agents() as agents, contextlib.ExitStack() as stack:
        first, key = queries.start_nodes(agents, 3), agents.path("ssh-key")
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
        start_sshd(first.address, key, stack)
        ssh = (f"ssh -q -F /dev/null -i {key} -p {SSH_PORT} -o KexAlgorithms=curve25519-sha256 "
               f"-o StrictHostKeyChecking=accept-new -o UserKnownHostsFile={key}.hosts {first.address}").split()
        commands = first.command("exec", "--any", *fleet.USER, "--"), ssh
        time.sleep(5)  # a node that has just started ignores dispatches
        for _ in range(rounds):
            times = [[milliseconds(command, agents.environment) for command in commands] for _ in range(30)]
            table.add("exec --any, mean of 30 (bare: ssh)", *map(statistics.mean, zip(*times)), "ms", "<= 0.25")
