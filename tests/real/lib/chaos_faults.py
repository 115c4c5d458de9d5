# chaos_faults.py - the faults of tools/chaos.
#
# Each fault is a function (fleet, rng) -> (names of the nodes that cannot work meanwhile, function that ends the fault).
# A third value, if present, is a dict of further facts for the judge (chaos_rules.py).
# The first node is never stopped or killed, so that its memory can be compared over the whole run.
import os
import signal
import subprocess
import threading
import time

import processes
from chaos_network import both_ways, of_host, one_way
from fleet import remove_folder, wait_until


def shuffled(fleet, rng):
    """Returns the host indexes in random order, except that the hosts behind NAT come last."""
    indexes = [node.index for node in fleet.nodes.values()]
    rng.shuffle(indexes)
    return sorted(indexes, key=lambda index: index in fleet.network.behind_nat)


def victim(fleet, rng):
    return rng.choice(list(fleet.nodes.values())[1:])


def sides(fleet, *groups):
    """Describes a partition into these groups of host indexes."""
    return {"sides": [[node.name for node in fleet.nodes.values() if node.index in group] for group in groups]}


def voters(fleet):
    """Returns the names in the newest voter list. The first node knows it, because all lists are set there."""
    return [voter["name"] for voter in fleet.nodes["n1"].ask("voters", status=None)["items"]]


def cut_power(node):
    for pid in (node.runner, *processes.descendants_of(node.runner)):
        processes.send(pid, signal.SIGKILL)
    node.agent.wait()


# ---- conditions under which all nodes can still talk, directly or through one relay ----

def firewall(fleet, rng):
    return [], fleet.network.firewall(shuffled(fleet, rng)[0])


def star(fleet, rng):
    spokes = shuffled(fleet, rng)[1:]
    return [], fleet.network.drop(one_way(spokes, spokes))


def missing_link(fleet, rng):
    hosts = shuffled(fleet, rng)
    return [], fleet.network.drop(both_ways(hosts[1:2], hosts[2:3]))


def one_way_link(fleet, rng):
    hosts = shuffled(fleet, rng)
    return [], fleet.network.drop(one_way(hosts[1:2], hosts[2:3]))


def two_halves(fleet, rng):
    others = shuffled(fleet, rng)[1:]
    return [], fleet.network.drop(both_ways(others[::2], others[1::2]))


def no_udp(fleet, _rng):
    return [], fleet.network.drop(["ip protocol udp"])


def loss(fleet, rng):
    return [], fleet.network.drop([f"numgen random mod 100 < {rng.choice([10, 20])}"])


# ---- partitions ----

def partition(fleet, rng):
    hosts = rng.sample(shuffled(fleet, rng), len(fleet.nodes))
    size = rng.randint(1, len(hosts) // 2)
    return [], fleet.network.drop(both_ways(hosts[:size], hosts[size:])), sides(fleet, hosts[:size], hosts[size:])


def switch_off(fleet, _rng):
    return [], fleet.network.drop([""]), {"sides": [[name] for name in fleet.nodes]}


def deaf(fleet, rng):
    node = victim(fleet, rng)
    others = [name for name in fleet.nodes if name != node.name]
    return [], fleet.network.drop([f'oifname "port{node.index}"']), {"sides": [[node.name], others]}


def no_tcp(fleet, rng):
    node = victim(fleet, rng)
    return [node.name], fleet.network.drop(of_host(node.index, "ip protocol tcp"))


# ---- process faults ----

def power_cut(fleet, rng):
    """Kills the agent and its jobs. The page cache survives; the simulator covers the loss of unsynced writes."""
    node = victim(fleet, rng)
    cut_power(node)
    return [node.name], node.start


def reboot(fleet, rng):
    node = victim(fleet, rng)
    node.stop()
    return [node.name], node.start


def network_process_crash(fleet, rng):
    node = victim(fleet, rng)
    node.kill_network_process()
    return [], node.wait_ready


def freeze(fleet, rng):
    node = victim(fleet, rng)
    node.freeze()
    return [node.name], node.thaw


def starve(fleet, rng):
    """Lets a node run for 0.1 s in each 2.5 s, like a machine that is thrashing."""
    node, done = victim(fleet, rng), threading.Event()

    def cycle():
        while not done.wait(0.1):
            node.freeze()
            done.wait(2.4)
            node.thaw()
    thread = threading.Thread(target=cycle, daemon=True)
    thread.start()
    return [node.name], lambda: (done.set(), thread.join())


def drain(fleet, rng):
    node = victim(fleet, rng)
    node.run("drain", "--now", status=None)
    return [node.name], lambda: wait_until(lambda: node.run("drain", "--undo", status=None).returncode == 0, 60,
                                           f"{node.name} is no longer drained")


def restored_voter(fleet, rng):
    """Takes an image of a voter's disk. The voter works on until the fault ends, and then restarts from that image."""
    node, image = fleet.nodes[rng.choice(sorted(set(voters(fleet)) - {"n1"}))], fleet.path("image")
    node.freeze()
    subprocess.run(["cp", "-a", node.directory, image], check=True)
    node.thaw()

    def restore():
        cut_power(node)
        remove_folder(node.directory)
        os.rename(image, node.directory)
        node.start()
    return [node.name], restore, {"restored": node.name}


def new_voters(fleet, rng):
    """Changes the voter list. During a partition, the command may be refused, or take effect only after the heal."""
    count = rng.choice([3, 3, 5]) if len(fleet.nodes) >= 5 else 3
    fleet.nodes["n1"].run("voters", "set", *rng.sample(list(fleet.nodes), count), status=None)
    return [], lambda: None, {"voters": voters(fleet)}


# ---- faults for a fleet with workers ----

def of_role(fleet, role):
    return sorted(row["name"] for row in fleet.nodes["n1"].ask("members")["items"] if row["role"] == role)


def relabel(fleet, rng):
    """Takes from half of the workers the label that selects them."""
    workers = of_role(fleet, "worker")
    names = rng.sample(workers, len(workers) // 2)

    def label(site):
        for name in names:
            fleet.nodes["n1"].run("label", name, f"site={site}")
    label("depot")
    return [], lambda: label("field"), {"relabelled": names}


def peers_die(fleet, _rng):
    """Leaves only the first peer, to which all workers must move."""
    names = of_role(fleet, "peer")[1:]
    for name in names:
        cut_power(fleet.nodes[name])
    return names, lambda: [fleet.nodes[name].start() for name in names]


def owner_dies(fleet, rng):
    """Cuts the power of a job's first replica, which decides its rollout. If that is always the first node, another peer dies."""
    first = fleet.nodes["n1"]
    owners = {first.ask("owner", job["name"], status=None)["replicas"][0] for job in first.ask("jobs", status=None)}
    peers = of_role(fleet, "peer")[1:]
    return cut_site(fleet, rng, [rng.choice([name for name in peers if name in owners] or peers)], [0])


def cut_site(fleet, rng, names, gaps_s):
    """Cuts the power of these nodes, one of `gaps_s` apart. They return in another order, some seconds apart.
    Their ports are silent meanwhile, because a closed port would announce each death at once."""
    plugs = {}
    for name in rng.sample(names, len(names)):
        plugs[name] = fleet.network.drop(of_host(fleet.nodes[name].index, ""))
        cut_power(fleet.nodes[name])
        time.sleep(rng.choice(gaps_s))

    def restore():
        for name in rng.sample(names, len(names)):
            plugs[name]()
            fleet.nodes[name].start()
            time.sleep(rng.choice([0, 2, 8]))
    return names, restore


def site_power_cut(fleet, rng):
    return cut_site(fleet, rng, of_role(fleet, "worker"), [0])


def batteries_run_out(fleet, rng):
    """All nodes but the first lose power, and some last longer on a battery."""
    return cut_site(fleet, rng, list(fleet.nodes)[1:], [0, 0, 12])


SITE_FAULTS = [site_power_cut, batteries_run_out]
WORKER_FAULTS = [relabel, peers_die]
CONDITIONS = [firewall, star, missing_link, one_way_link, two_halves, no_udp, loss]
PARTITIONS = [partition, switch_off, deaf, no_tcp]
PROCESS_FAULTS = [power_cut, reboot, network_process_crash, freeze, starve, drain, restored_voter, new_voters, owner_dies,
                  *WORKER_FAULTS, *SITE_FAULTS]
BY_NAME = {fault.__name__: fault for fault in CONDITIONS + PARTITIONS + PROCESS_FAULTS}


def suits(fault, load):
    if load == "backlog":
        return fault in (*SITE_FAULTS, power_cut, reboot, peers_die)
    if load == "releases":
        return fault in (partition, switch_off, deaf, power_cut, reboot, network_process_crash, owner_dies, peers_die, site_power_cut)
    return fault not in (*SITE_FAULTS, owner_dies) and (load == "workers" or fault not in WORKER_FAULTS)


def draw(names, rng):
    """Yields lists of simultaneous faults for ever: at most one of the network and one of a process. Every fault in
    `names` comes first in one list before any of them does so again."""
    faults = [BY_NAME[name] for name in names]
    while True:
        for first in rng.sample(faults, len(faults)):
            others = [fault for fault in faults if (fault in PROCESS_FAULTS) != (first in PROCESS_FAULTS)]
            yield [first, rng.choice(others)] if others and rng.random() < 0.35 else [first]
