"""Measures `katydid exec` on 20 agents, beside Ansible's ad hoc command and parallel-ssh on 20 local sshd.

The baselines get their fast settings: 20 connections at once, Ed25519 keys, Curve25519 and no PAM. Ansible also has
pipelining and keeps its connections open between commands. parallel-ssh is measured with and without that."""
import contextlib
import os
import pwd
import subprocess
import time

import fleet
import queries
import tables
from sshd import SSH_PORT, SSHD, start_sshd

NODE_COUNT = 20


def prepare_baselines(agents, stack):
    """Starts the servers. Returns each baseline's command, the text that it prints per successful node, and the goal."""
    key, hosts = agents.path("ssh-key"), [node.address for node in agents.nodes.values()]
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
    fresh = (f"-F /dev/null -i {key} -p {SSH_PORT} -l {pwd.getpwuid(os.getuid()).pw_name} -o KexAlgorithms=curve25519-sha256 "
             f"-o StrictHostKeyChecking=accept-new -o UserKnownHostsFile={key}.hosts")
    kept = f"{fresh} -o ControlMaster=auto -o ControlPersist=120 -o ControlPath={agents.path('%h')}"
    for host in hosts:
        start_sshd(host, key, stack)
        stack.callback(subprocess.run, ["ssh", *kept.split(), "-O", "exit", host], capture_output=True, check=False)
    ansible = ["env", "LC_ALL=C.UTF-8", f"HOME={agents.folder}", "ANSIBLE_PIPELINING=1", f"ANSIBLE_SSH_ARGS={kept}",
               "ANSIBLE_PYTHON_INTERPRETER=/usr/bin/python3", "ansible", "all", "-i", ",".join(hosts), "-f", str(NODE_COUNT)]
    pssh = ["parallel-ssh", "-i", "-H", " ".join(hosts), "-x"]
    return {"Ansible": ([*ansible, "-a", "true"], "rc=0", "<= 0.2"),
            "parallel-ssh": ([*pssh, fresh, "true"], "[SUCCESS]", "<= 1"),
            "parallel-ssh, connections kept open": ([*pssh, kept, "true"], "[SUCCESS]", "")}


def time_ms(command, text):
    """Returns how long the command takes, after a pause in which the previous one's background work ends."""
    time.sleep(1)
    begun = time.monotonic()
    answer = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300, check=False)
    took_ms = 1000 * (time.monotonic() - begun)
    assert answer.returncode == 0 and answer.stdout.count(text) == NODE_COUNT, answer
    return took_ms


def measure(table, rounds):
    with tables.Agents() as agents, contextlib.ExitStack() as stack:
        first = queries.start_nodes(agents, NODE_COUNT)
        baselines = prepare_baselines(agents, stack)
        for command, text, _ in baselines.values():  # warms the caches and opens the connections
            time_ms(command, text)

        def exec_ms(*command):
            time.sleep(1)
            seconds, answer = queries.cost_of(time.monotonic, first, "exec", *fleet.USER, "--", *command)
            assert answer.stdout.endswith(f"{NODE_COUNT} ok\n"), answer
            return 1000 * seconds

        for _ in range(rounds):
            for name, (command, text, goal) in baselines.items():
                table.add(f"exec -- true on 20 nodes (bare: {name})", exec_ms("true"), time_ms(command, text), "ms", goal)
            table.add("exec -- uname on 20 nodes", exec_ms("uname"), None, "ms")
