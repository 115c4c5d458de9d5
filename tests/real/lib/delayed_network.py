# delayed_network.py - a test network with latency, for kernels without netem.
#
# Each host is a network namespace with a TUN device. One process per host holds back the packets that the host sends,
# and then writes them to the device of their destination. Needs root.
import collections
import contextlib
import ctypes
import fcntl
import os
import select
import struct
import time

import network
import processes

TUN = "/dev/net/tun"
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
DESTINATION_HOST_OFFSET = 19  # the last byte of the destination address in an IPv4 header


@contextlib.contextmanager
def inside(namespace):
    """Moves the calling thread into a network namespace. Sockets and devices that it opens there stay there."""
    def enter(file):
        if ctypes.CDLL(None, use_errno=True).setns(file.fileno(), 0) != 0:
            raise OSError(ctypes.get_errno(), f"cannot enter {file.name}")
    with open("/proc/thread-self/ns/net", "rb") as home, open(f"/run/netns/{namespace}", "rb") as target:
        enter(target)
        try:
            yield
        finally:
            enter(home)


def forward(source, devices, delay_s):
    processes.die_with_the_test()
    held = collections.deque()
    while True:
        if select.select([source], [], [], max(0, held[0][0] - time.monotonic()) if held else None)[0]:
            held.append((time.monotonic() + delay_s, os.read(source, 65536)))
        while held and held[0][0] <= time.monotonic():
            packet = held.popleft()[1]
            if packet[0] >> 4 == 4 and packet[DESTINATION_HOST_OFFSET] in devices:
                os.write(devices[packet[DESTINATION_HOST_OFFSET]], packet)


class DelayedNetwork(network.Namespaces):
    """`host_count` IPv4 hosts whose packets take `delay_ms` in each direction."""

    has_cuts = False

    def __init__(self, host_count, delay_ms):
        super().__init__()
        self.devices = {index: self._make_host(index) for index in range(1, host_count + 1)}
        for device in self.devices.values():
            if os.fork() == 0:
                try:
                    forward(device, self.devices, delay_ms / 1000)
                finally:
                    os._exit(1)

    def _make_host(self, index):
        name = self.name_of(index)
        self._make(name)
        with inside(name):
            device = os.open(TUN, os.O_RDWR)
            fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"eth0", IFF_TUN | IFF_NO_PI))
        network.ip("-n", name, "address", "add", f"{self.address_of(index)}/24", "dev", "eth0")
        network.ip("-n", name, "link", "set", "eth0", "up")
        return device

    def add(self, index):
        return self.address_of(index), ["ip", "netns", "exec", self.name_of(index)]

    def close(self):
        """Fleet.close() has killed the forwarders, like all other descendants."""
        for device in self.devices.values():
            os.close(device)
        super().close()
