# network.py - test networks: a private loopback subnet, or network namespaces joined by a bridge.
#
# Loopback: each test reserves its own 127.P.Q.0/24 with a file lock, so many tests can run in parallel.
# Namespaces: each host is a network namespace whose Ethernet interface is attached to a bridge in one more namespace.
# The real host's networks are not touched. A partition sends frames to an unused address, so programs see packet loss
# but no errors.
import errno
import fcntl
import functools
import os
import shutil
import subprocess
import tempfile

PORT = 5289
NOBODY = "02:00:00:00:ff:fe"


class Loopback:
    """A 127.P.Q.0/24 subnet that is reserved until close()."""

    has_cuts = False

    def __init__(self):
        folder = os.path.join(tempfile.gettempdir(), "katydid-networks")
        if not os.path.isdir(folder):
            os.makedirs(folder, exist_ok=True)
            os.chmod(folder, 0o1777)
        for number in range(64 * 256):
            index = (os.getpid() + number) % (64 * 256)
            self.prefix = f"127.{64 + index // 256}.{index % 256}"
            try:
                self.lock = os.open(os.path.join(folder, self.prefix), os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o666)
            except PermissionError:  # the lock file belongs to another user
                continue
            try:
                fcntl.flock(self.lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                return
            except BlockingIOError:
                os.close(self.lock)
        raise RuntimeError("no free 127.P.Q.0/24")

    def add(self, index):
        """Returns (address, command prefix) for the host with this index, counted from 1."""
        return f"{self.prefix}.{index}", []

    def close(self):
        os.close(self.lock)


def ip(*arguments):
    subprocess.run(["ip", *arguments], check=True, capture_output=True, text=True)


@functools.cache
def namespaces_missing():
    """Returns the reason why network namespaces cannot be created here, or None if they can."""
    if os.geteuid() != 0:
        return "not root"
    if not shutil.which("ip"):
        return "no ip command"
    name = f"katydid-{os.getpid()}-try"
    try:
        ip("netns", "add", name)
        ip("-n", name, "link", "add", "name", "switch", "type", "bridge")
        return None
    except subprocess.CalledProcessError as error:
        return error.stderr.strip()
    finally:
        subprocess.run(["ip", "netns", "del", name], check=False, capture_output=True)


class Namespaces:
    """A bridge with any number of hosts, on 192.0.2.0/24 and 2001:db8::/64."""

    has_cuts = True

    def __init__(self):
        remove_stale_namespaces()
        self.base = next(base for base in (f"katydid-{os.getpid()}-{i}" for i in range(1000))
                         if not os.path.exists(f"/run/netns/{base}"))
        self.made = []
        self._make(self.base)
        ip("-n", self.base, "link", "add", "name", "switch", "type", "bridge")
        ip("-n", self.base, "link", "set", "switch", "up")

    def _make(self, name):
        ip("netns", "add", name)
        self.made.append(name)
        ip("-n", name, "link", "set", "lo", "up")

    def name_of(self, index):
        return f"{self.base}-{index}"

    def address_of(self, index):
        return f"192.0.2.{index}"

    def hosts(self, index):
        """Returns the path of the host's /etc/hosts file, which may be rewritten at any time."""
        return f"/etc/netns/{self.name_of(index)}/hosts"

    def add(self, index):
        name = self.name_of(index)
        self._make(name)
        os.makedirs(f"/etc/netns/{name}", exist_ok=True)  # `ip netns exec` mounts these files over /etc
        shutil.copy("/etc/hosts", self.hosts(index))
        ip("-n", self.base, "link", "add", f"port{index}", "type", "veth", "peer", "name", "eth0", "netns", name)
        ip("-n", self.base, "link", "set", f"port{index}", "master", "switch", "up")
        ip("-n", name, "address", "add", f"192.0.2.{index}/24", "dev", "eth0")
        ip("-n", name, "address", "add", f"2001:db8::{index:x}/64", "dev", "eth0", "nodad")
        ip("-n", name, "link", "set", "eth0", "up")
        return self.address_of(index), ["ip", "netns", "exec", name]

    def cut(self, sender, receiver):
        """Drops all traffic from `sender` to `receiver`. The opposite direction is unaffected."""
        for address in (self.address_of(receiver), f"2001:db8::{receiver:x}"):
            ip("-n", self.name_of(sender), "neigh", "replace", address, "lladdr", NOBODY, "dev", "eth0",
               "nud", "permanent")

    def heal(self, sender, receiver):
        for address in (self.address_of(receiver), f"2001:db8::{receiver:x}"):
            try:
                ip("-n", self.name_of(sender), "neigh", "del", address, "dev", "eth0")
            except subprocess.CalledProcessError as error:
                if os.strerror(errno.ENOENT) not in error.stderr:
                    raise

    def block_datagrams(self, sender, receiver):
        """Drops UDP from `sender` to `receiver` by routing it to an unused address. TCP is unaffected."""
        self._block(sender, receiver, "udp")

    def block_streams(self, sender, receiver):
        """Drops TCP from `sender` to `receiver`. UDP is unaffected."""
        self._block(sender, receiver, "tcp")

    def _block(self, sender, receiver, protocol):
        name = self.name_of(sender)
        ip("-n", name, "neigh", "replace", "192.0.2.254", "lladdr", NOBODY, "dev", "eth0", "nud", "permanent")
        ip("-n", name, "route", "replace", "default", "via", "192.0.2.254", "dev", "eth0", "table", "100")
        ip("-n", name, "rule", "add", "to", self.address_of(receiver), "ipproto", protocol, "lookup", "100")

    def readdress(self, index, *addresses):
        """Replaces the host's addresses with the given ones, such as "198.51.100.7/24"."""
        name = self.name_of(index)
        ip("-n", name, "address", "flush", "dev", "eth0", "scope", "global")
        for address in addresses:
            ip("-n", name, "address", "add", address, "dev", "eth0", *(["nodad"] if ":" in address else []))

    def narrow(self, index, size=576):
        """Silently drops packets larger than `size` to and from the host (an MTU black hole)."""
        ip("-n", self.base, "link", "set", f"port{index}", "mtu", str(size))

    def unplug(self, index):
        ip("-n", self.base, "link", "set", f"port{index}", "down")

    def plug(self, index):
        ip("-n", self.base, "link", "set", f"port{index}", "up")

    def close(self):
        for name in reversed(self.made):
            delete(name)


def delete(name):
    subprocess.run(["ip", "netns", "del", name], check=False, capture_output=True)
    shutil.rmtree(f"/etc/netns/{name}", ignore_errors=True)


def remove_stale_namespaces():
    """Removes network namespaces left by killed tests."""
    if not os.path.isdir("/run/netns"):
        return
    for name in os.listdir("/run/netns"):
        parts = name.split("-")
        if parts[0] == "katydid" and len(parts) > 1 and parts[1].isdigit() and not os.path.exists(f"/proc/{parts[1]}"):
            delete(name)
