# serf.py - measures how long Serf agents (Debian's package) take to discover each other, as a baseline for
# test_many.py.
import contextlib
import os
import shutil
import socket
import subprocess
import time

import fleet
import processes

PROGRAM = shutil.which("serf")  # None if Serf is not installed
SECONDS_MAX = 15  # cap on the measurement; if Serf has not converged by then, it takes minutes
GOSSIP_PORT, RPC_PORT = 7946, 7373


def text(word):
    return bytes([0xa0 + len(word)]) + word


def request(command, number):
    """Encodes a Serf RPC request in MessagePack. Running Serf's command line would cost more CPU than its agents."""
    return b"\x82" + text(b"Command") + text(command) + text(b"Seq") + bytes([number])


def count_alive(address):
    try:
        with socket.create_connection((address, RPC_PORT), 10) as rpc:
            rpc.sendall(request(b"handshake", 1) + b"\x81" + text(b"Version") + b"\x01" + request(b"members", 2))
            rpc.shutdown(socket.SHUT_WR)
            return b"".join(iter(lambda: rpc.recv(65536), b"")).count(text(b"Status") + text(b"alive"))
    except OSError:
        return 0


def start(address, seed, gate):
    """Starts a Serf agent that retries joining `seed` at the highest rate that Serf allows."""
    command = [PROGRAM, "agent", f"-node={address}", f"-bind={address}:{GOSSIP_PORT}", f"-rpc-addr={address}:{RPC_PORT}",
               f"-retry-join={seed}:{GOSSIP_PORT}", "-retry-interval=1s", "-log-level=err"]
    return subprocess.Popen(["/bin/sh", "-c", 'read -r _; exec "$@" </dev/null', "sh", *command], stdin=gate,
                            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, preexec_fn=processes.die_with_the_test)


@contextlib.contextmanager
def cluster(addresses):
    """Starts an agent on each address at the same moment, and provides the processes."""
    gate, opener = os.pipe()
    agents = [start(address, addresses[0], gate) for address in addresses]
    os.close(gate)
    os.close(opener)
    try:
        yield agents
    finally:
        for agent in agents:
            agent.kill()
            agent.wait()


def seconds_until_all_meet(addresses, seconds_max):
    begun = time.monotonic()
    fleet.wait_each(addresses, lambda address: time.monotonic() > begun + seconds_max or
                    count_alive(address) == len(addresses), 300, "serf sees all")
    return time.monotonic() - begun


def seconds_to_meet(addresses, seconds_max=SECONDS_MAX):
    with cluster(addresses):
        return seconds_until_all_meet(addresses, seconds_max)


def seconds_to_detect(addresses):
    """Kills one agent of a new cluster. Returns the time until the first survivor declares it failed."""
    with cluster(addresses) as agents:
        seconds_until_all_meet(addresses, SECONDS_MAX)
        time.sleep(2)
        agents[-1].kill()
        killed = time.monotonic()
        while all(count_alive(address) == len(addresses) for address in addresses[:-1]):
            time.sleep(0.02)
        return time.monotonic() - killed
