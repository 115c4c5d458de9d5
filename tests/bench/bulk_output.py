"""Measures 100 MB of random output through `katydid exec` on three peers, which all store it, beside ssh, which stores none."""
import contextlib
import filecmp
import os
import subprocess
import time

import fleet
import queries
import tables
from sshd import SSH_PORT, start_sshd

SIZE_BYTES = 100 * 10**6


def seconds_to_print(command, path, environment=None):
    os.sync()
    with open(f"{path}.copy", "wb") as copy:
        begun = time.monotonic()
        subprocess.run([*command, "cat", path], stdin=subprocess.DEVNULL, stdout=copy, env=environment, timeout=300, check=True)
        took_s = time.monotonic() - begun
    assert filecmp.cmp(path, copy.name, shallow=False), command
    return took_s


def measure(table, rounds):
    for _ in range(rounds):
        with tables.Agents() as agents, contextlib.ExitStack() as stack:
            first, key, path = queries.start_nodes(agents, 3), agents.path("ssh-key"), agents.path("data")
            source = list(agents.nodes.values())[1]
            with open(path, "wb") as file:
                file.write(os.urandom(SIZE_BYTES))
            subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
            start_sshd(source.address, key, stack)
            ssh = (f"ssh -q -F /dev/null -i {key} -p {SSH_PORT} -o KexAlgorithms=curve25519-sha256 "
                   f"-o StrictHostKeyChecking=accept-new -o UserKnownHostsFile={key}.hosts {source.address}")
            ssh_s = seconds_to_print(ssh.split(), path)
            command = first.command("exec", *fleet.USER, "--node", source.name, "--output-limit", "256M", "--")
            table.add("100 MB through exec (bare: ssh)", seconds_to_print(command, path, agents.environment), ssh_s, "s", "<= 5")
