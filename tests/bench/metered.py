"""Measures what an idle node costs in each profile, in fleets of three with 20 jobs that are not due. The floor, Serf and
all fleets run at the same time. Needs root, network namespaces and nftables."""
import contextlib
import glob
import subprocess
import sys
import time

import failover
import fleet
import processes
import serf
import tables
import traffic

SETTLE_SECONDS = 160  # the links of the start have closed by then
ROUND_SECONDS = 120  # each monitor of a metered node has one turn
FLEETS = {"metered": ["metered"] * 3, "metered among lan": ["lan", "lan", "metered"], "wan": ["wan"] * 3, "lan": ["lan"] * 3}

# The floor: two hosts that ping each other once a minute, with datagrams of the size of katydid's smallest ping and ack.
FLOOR = """
import socket, sys, time
ends = [socket.socket(type=socket.SOCK_DGRAM) for _ in range(2)]
for end, address in zip(ends, sys.argv[1:]):
    end.bind((address, 0))
while True:
    for prober, target in ends, reversed(ends):
        prober.sendto(bytes(46), target.getsockname())
        target.sendto(bytes(44), target.recvfrom(100)[1])
        prober.recv(100)
    time.sleep(60)
"""


def wakeups_of(pids):
    """Returns how often the threads of these processes have gone to sleep."""
    count = 0
    for path in (path for pid in pids for path in glob.glob(f"/proc/{pid}/task/*/status")):
        with open(path, encoding="ascii") as file:
            count += sum(int(line.split()[1]) for line in file if line.startswith("voluntary_ctxt_switches"))
    return count


def meter(network, address, pids):
    """Returns a function that reads a host's counters: (bytes, wake-ups, time)."""
    return lambda: (network.bytes_of(address), wakeups_of(pids), time.monotonic())


def start_fleet(agents, profiles):
    """Returns the meter of the last node."""
    for number, profile in enumerate(profiles):
        agents.node(f"n{number}").agent_options = ["--profile", profile]
    first = agents.first_node("n0")
    nodes = [first] + [agents.join(f"n{number}", first) for number in range(1, len(profiles))]
    failover.wait_all_alive(nodes)
    first.run("apply", *tables.write_files(agents, 20), *fleet.USER)
    return meter(agents.network, nodes[-1].address, [nodes[-1].runner, nodes[-1].network_process()])


def spawn(network, *command):
    """Starts a process that ends when a fleet is closed, and returns its id."""
    return subprocess.Popen([*network.prefix, *command], stdout=subprocess.DEVNULL, preexec_fn=processes.die_with_the_test).pid


def start_floor(network):
    addresses = [network.add(index)[0] for index in (1, 2)]
    return meter(network, addresses[0], [spawn(network, sys.executable, "-c", FLOOR, *addresses)])


def start_serf(network):
    addresses = [network.add(index)[0] for index in (3, 4, 5)]
    pids = [spawn(network, serf.PROGRAM, "agent", "-profile=wan", f"-node={address}", f"-bind={address}",
                  f"-rpc-addr={address}:{serf.RPC_PORT}", f"-retry-join={addresses[0]}", "-retry-interval=1s")
            for address in addresses]
    return meter(network, addresses[-1], pids[-1:])


def read_round(meters):
    """Waits for one round. Returns the MB a day and the wake-ups a second, each by the name of the meter."""
    before = {name: read() for name, read in meters.items()}
    time.sleep(ROUND_SECONDS)
    daily_mb, wakeups = {}, {}
    for name, read in meters.items():
        size, count, seconds = (now - then for now, then in zip(read(), before[name]))
        daily_mb[name], wakeups[name] = size / seconds * 86400 / 1e6, count / seconds
    return daily_mb, wakeups


def add_round(table, meters):
    daily_mb, wakeups = read_round(meters)
    for name, profiles in FLEETS.items():
        table.add(f"idle traffic a day, {name} (bare: a probe a minute)", daily_mb[name], daily_mb["floor"], "MB",
                  "<= 3" if "metered" in profiles else "")
    table.add("wake-ups a second, metered (bare: a probe a minute)", wakeups["metered"], wakeups["floor"], "", "at most 1 a second")
    if "serf" in meters:
        table.add("idle traffic a day, metered (bare: Serf, WAN profile)", daily_mb["metered"], daily_mb["serf"], "MB", "<= 0.1")
        table.add("wake-ups a second, metered (bare: Serf, WAN profile)", wakeups["metered"], wakeups["serf"])


def measure(table, rounds):
    if not traffic.can_run(table, "metered"):
        return
    with contextlib.ExitStack() as stack:
        network = stack.enter_context(contextlib.closing(traffic.CountedNetwork()))
        meters = {name: start_fleet(stack.enter_context(tables.Agents(traffic.CountedNetwork)), profiles)
                  for name, profiles in FLEETS.items()}
        meters["floor"] = start_floor(network)
        if serf.PROGRAM:
            meters["serf"] = start_serf(network)
        else:
            table.remark("metered: Serf is not installed")
        time.sleep(SETTLE_SECONDS)
        for _ in range(min(rounds, 3)):
            add_round(table, meters)
