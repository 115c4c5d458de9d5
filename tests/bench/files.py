"""100 MB from one node to ten over uplinks of 100 Mbit/s, beside rsync and aria2's BitTorrent; the bytes of an edit; and
the memory that 2 GB cost. Needs root, network namespaces and nftables."""
import contextlib
import filecmp
import hashlib
import os
import pathlib
import shutil
import socket
import subprocess
import sys
import time

import fleet
import processes
import tables
import traffic

SIZE_BYTES, UPLINK_MBIT, PIECE_BYTES, TORRENT_PORT = 100 * 10**6, 100, 256 * 1024, 6881


class ShapedNetwork(traffic.CountedNetwork):
    """Limits the uplink of each host. Segmentation is left to the interface, as with a real one."""

    def __init__(self):
        super().__init__()
        self.run("ip link set lo gso_max_segs 64")
        self.run("tc qdisc add dev lo root handle 1: htb")

    def run(self, line):
        subprocess.run([*self.prefix, *line.split()], check=True)

    def add(self, index):
        address, prefix = super().add(index)
        self.run(f"tc class add dev lo parent 1: classid 1:{index} htb rate {UPLINK_MBIT}mbit burst 256k cburst 256k quantum 65536")
        self.run(f"tc filter add dev lo parent 1: protocol ip u32 match ip src {address} flowid 1:{index}")
        return address, prefix


@contextlib.contextmanager
def running(agents, commands):
    children = [subprocess.Popen([*agents.network.prefix, *map(str, words)], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
                for words in commands]
    try:
        yield children
    finally:
        for child in children:
            child.kill()
            child.wait()


def cost_of(agents, send):
    """Returns the seconds that send() takes, and the kB for each receiver."""
    began, before = time.monotonic(), agents.network.total_bytes()
    send()
    return time.monotonic() - began, (agents.network.total_bytes() - before) / 1000 / (len(agents.nodes) - 1)


def by_katydid(agents, source):
    origin = agents.nodes["n1"]
    return cost_of(agents, lambda: origin.run("exec", *fleet.USER, "--not-node", "n1", "--attach", str(source), "--shell",
                                              f"cmp {source} $KATYDID_FILES/data", timeout=900))


def by_rsync(agents, source):
    origin, *others = agents.nodes.values()
    settings = source.with_name("rsync.conf")
    settings.write_text(f"use chroot = no\nuid = 0\nlog file = /dev/null\n[origin]\npath = {source.parent}\n")

    def send():
        with running(agents, [["rsync", "--address", node.address, f"{origin.address}::origin/data", f"{source}.{node}"]
                              for node in others]) as children:
            assert not any(child.wait() for child in children)

    with running(agents, [["rsync", "--daemon", "--no-detach", "--address", origin.address, "--config", settings]]):
        time.sleep(1)
        return cost_of(agents, send)


def write_torrent(agents, source):
    """The tracker is a static file that lists all hosts."""
    data, url = source.read_bytes(), b"http://127.0.0.1:8000/announce"
    pieces = b"".join(hashlib.sha1(data[at:at + PIECE_BYTES]).digest() for at in range(0, len(data), PIECE_BYTES))
    peers = b"".join(socket.inet_aton(node.address) + TORRENT_PORT.to_bytes(2, "big") for node in agents.nodes.values())
    source.with_name("announce").write_bytes(b"d8:intervali2e5:peers%d:%se" % (len(peers), peers))
    source.with_name("torrent").write_bytes(b"d8:announce%d:%s4:infod6:lengthi%de4:name4:data12:piece lengthi%de6:pieces%d:%see" %
                                            (len(url), url, len(data), PIECE_BYTES, len(pieces), pieces))


def by_aria2(agents, source):
    origin, *others = agents.nodes.values()
    folders = [source.with_name(f"aria2-{node}") for node in others]
    hook = source.with_name("hook")
    hook.write_text('#!/bin/sh\ntouch "$3.done"\n')
    hook.chmod(0o755)
    write_torrent(agents, source)

    def client(node, folder, option):
        return ["aria2c", "--no-conf", "--enable-dht=false", "--disable-ipv6", "--seed-ratio=0", "--file-allocation=none", option,
                f"--interface={node.address}", f"--listen-port={TORRENT_PORT}", "--dir", folder, "-T", source.with_name("torrent")]

    def send():
        with running(agents, [client(node, folder, f"--on-bt-download-complete={hook}") for node, folder in zip(others, folders)]):
            fleet.wait_until(lambda: all((folder / "data.done").exists() for folder in folders), 300, "aria2 is done")

    with running(agents, [[sys.executable, "-m", "http.server", "--directory", source.parent],
                          client(origin, source.parent, "--bt-seed-unverified")]):
        time.sleep(2)
        cost = cost_of(agents, send)
    assert all(filecmp.cmp(source, folder / "data", shallow=False) for folder in folders)
    return cost


def start(agents, count):
    nodes = agents.form(count)
    for node in nodes:
        node.start()
    fleet.wait_until(lambda: all(node.status()["members"]["alive"] == count for node in nodes), 120, "all nodes are online")
    return pathlib.Path(agents.path("data"))


def measure_round(table):
    with tables.Agents(ShapedNetwork) as agents:
        source, data = start(agents, 11), os.urandom(SIZE_BYTES)
        source.write_bytes(data)
        took_s = by_katydid(agents, source)[0]
        table.add("100 MB to ten nodes (bare: one copy)", took_s, SIZE_BYTES * 8e-6 / UPLINK_MBIT, "s", "<= 2")
        table.add("  beside aria2's BitTorrent", took_s, by_aria2(agents, source)[0], "s", "< 1")
        table.add("  beside rsync from the origin", took_s, by_rsync(agents, source)[0], "s", "<= 0.2")
        source.write_bytes(data[:SIZE_BYTES // 2] + os.urandom(1000) + data[SIZE_BYTES // 2:])
        table.add("  1,000 bytes inserted, per node, beside rsync", by_katydid(agents, source)[1], by_rsync(agents, source)[1],
                  "kB", "400 kB")


def peak_bytes(agents, source):
    """Returns the most anonymous memory seen in each process while the file is sent."""
    peaks = {}
    with subprocess.Popen(agents.nodes["n1"].command("exec", *fleet.USER, "--node", "n2", "--attach", str(source), "--shell",
                                                     f"cmp {source} $KATYDID_FILES/data"), env=agents.environment) as command:
        while command.poll() is None:
            for pid in processes.descendants_of(os.getpid()):
                with contextlib.suppress(OSError, IndexError):
                    size_kb = int(pathlib.Path(f"/proc/{pid}/status").read_text().split("RssAnon:")[1].split()[0])
                    peaks[pid] = max(peaks.get(pid, 0), size_kb * 1024)
            time.sleep(0.02)
    assert command.returncode == 0
    return peaks


def measure_memory(table, _rounds):
    with tables.Agents() as agents:
        source = start(agents, 2)
        source.write_bytes(b"small")
        before = peak_bytes(agents, source)
        with source.open("wb") as file:
            for _ in range(2000):
                file.write(os.urandom(10**6))
        added = max(size - before.get(pid, 0) for pid, size in peak_bytes(agents, source).items())
        table.add("memory that 2 GB add to any process (bare: the target)", added / 1e6, 16, "MB", "<= 1")


def measure(table, rounds):
    if not (shutil.which("rsync") and shutil.which("aria2c")):
        table.remark("files: not measured, because rsync or aria2 is not installed")
    elif traffic.can_run(table, "files"):
        for _ in range(rounds):
            measure_round(table)
