"""Measures `katydid exec` on 20 agents, beside Ansible's ad hoc command and parallel-ssh on 20 local sshd.

The baselines get their fast settings: 20 connections at once, Ed25519 keys, Curve25519 and no PAM. Ansible also has
pipelining and keeps its connections open between commands. parallel-ssh is measured with and without that."""
import contextlib
import os
import pwd
import shutil
import socket
import subprocess
import time

import fleet
import processes
import queries
import tables

NODE_COUNT = 20
SSH_PORT = 5222
NOBODY = 65534
UNPACKED = f"{fleet.ROOT}/build/unpacked/usr"
SSHD = shutil.which("sshd", path=f"{os.environ.get('PATH', '')}:{UNPACKED}/sbin")
# Newer servers consist of several programs, and look for the others in /usr/lib.
SSHD_PARTS = {"SshdSessionPath": "sshd-session", "SshdAuthPath": "sshd-auth"}


def is_listening(address):
    with socket.socket() as probe:
        return probe.connect_ex((address, SSH_PORT)) == 0


def start_sshd(address, key, stack):
    """Starts a server that accepts only `key`. Root's server needs the account and directory that the package creates,
    so it gets a mount namespace with both."""
    options = {"ListenAddress": f"{address}:{SSH_PORT}", "HostKey": key, "AuthorizedKeysFile": f"{key}.pub", "PidFile": "none",
               "StrictModes": "no", "AuthenticationMethods": "publickey", "LogLevel": "FATAL",
               "SetEnv": f"HOME={os.path.dirname(key)}"}  # keeps the user's shell startup files out of the measurement
    parts = {name: f"{UNPACKED}/lib/openssh/{part}" for name, part in SSHD_PARTS.items()}
    options.update({name: path for name, path in parts.items() if os.path.exists(path)})
    command = [SSHD, "-D", "-e", "-f", "/dev/null", *(f"-o{name} {value}" for name, value in options.items())]
    if os.getuid() == 0:
        script = (f'{{ cat /etc/passwd; echo sshd:x:{NOBODY}:{NOBODY}::/:/bin/false; }} >"$0" && mount --bind "$0" /etc/passwd && '
                  'mount -t tmpfs none /run && mkdir -m 755 /run/sshd && exec "$@"')
        command = ["unshare", "--mount", "sh", "-c", script, f"{key}.{address}", *command]
    server = stack.enter_context(subprocess.Popen(command, preexec_fn=processes.die_with_the_test))
    stack.callback(server.terminate)
    fleet.wait_until(lambda: is_listening(address), 30, f"sshd listens on {address}")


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
