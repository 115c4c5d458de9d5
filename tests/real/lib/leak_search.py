# leak_search.py - collects the bytes of files, processes and packets, and searches them for a value.
import base64
import contextlib
import ctypes
import os
import re
import shutil
import socket
import sqlite3
import tempfile
import threading

ZSTD_MAGIC = b"\x28\xb5\x2f\xfd"
FRAME_SIZE_MAX = 4 << 20
MAPPING_SIZE_MAX = 128 << 20  # larger mappings are the shadow memory of a sanitizer
ETH_P_IP = 0x0800


def forms_of(value):
    """Returns the value as it is, in hex, and in base64 at each of the three offsets that it may have in a longer text."""
    forms = [value, value.hex().encode(), value.hex().upper().encode()]
    for encode in (base64.b64encode, base64.urlsafe_b64encode):
        forms += [encode(bytes(offset) + value)[4:-4] for offset in range(3)]
    return forms


def decompressed(content):
    """Yields the content of each Zstandard frame within `content`. Output records are compressed."""
    zstd, out = ctypes.CDLL("libzstd.so.1"), None
    zstd.ZSTD_findFrameCompressedSize.restype = zstd.ZSTD_decompress.restype = ctypes.c_ssize_t  # errors are negative
    for match in re.finditer(re.escape(ZSTD_MAGIC), content):
        rest, out = content[match.start():match.start() + FRAME_SIZE_MAX], out or ctypes.create_string_buffer(FRAME_SIZE_MAX)
        size = zstd.ZSTD_findFrameCompressedSize(rest, ctypes.c_size_t(len(rest)))
        if size > 0:
            size = zstd.ZSTD_decompress(out, ctypes.c_size_t(FRAME_SIZE_MAX), rest, ctypes.c_size_t(size))
        if size > 0:
            yield ctypes.string_at(out, size)


def expanded(pieces):
    """Returns the pieces, followed by whatever is compressed within them."""
    return [*pieces, *(inner for piece in pieces for inner in decompressed(piece))]


def contains(pieces, value):
    return any(form in piece for form in forms_of(value) for piece in pieces)


def read(path):
    with open(path, "rb") as file:
        return file.read()


def database_cells(path):
    """Returns all blobs and texts of an SQLite database. The file itself splits long ones between pages."""
    with tempfile.TemporaryDirectory() as folder:
        for ending in ("", "-wal"):
            if os.path.exists(path + ending):
                shutil.copy(path + ending, f"{folder}/copy{ending}")
        with contextlib.closing(sqlite3.connect(f"{folder}/copy")) as database:
            database.text_factory = bytes
            tables = [name.decode() for name, in database.execute("SELECT name FROM sqlite_master WHERE type = 'table'")]
            return [cell for table in tables for row in database.execute(f'SELECT * FROM "{table}"')
                    for cell in row if isinstance(cell, bytes)]


def files_below(directory):
    """Returns the contents of all files below the directory of a stopped agent."""
    pieces = []
    for folder, _, names in os.walk(directory):
        for path in filter(os.path.isfile, (os.path.join(folder, name) for name in names)):
            pieces.append(read(path))
            if pieces[-1].startswith(b"SQLite format 3\0"):
                pieces += database_cells(path)
    return expanded(pieces)


def memory_of(pid):
    """Returns the writable mappings of a process. These include its stacks, environment and freed heap memory."""
    pieces = []
    with open(f"/proc/{pid}/mem", "rb", buffering=0) as memory:
        for begin, end in re.findall(rb"^(\w+)-(\w+) rw", read(f"/proc/{pid}/maps"), re.M):
            size = int(end, 16) - int(begin, 16)
            if size <= MAPPING_SIZE_MAX:
                with contextlib.suppress(OSError):  # unmapped meanwhile
                    pieces.append(os.pread(memory.fileno(), size, int(begin, 16)))
    return pieces


class Capture:
    """Records the packets to and from one network.Loopback subnet. Needs CAP_NET_RAW."""

    def __init__(self, prefix):
        self.subnet, self.packets, self.is_open = socket.inet_aton(f"{prefix}.0")[:3], [], True
        self.socket = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ETH_P_IP))
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16 << 20)
        self.socket.bind(("lo", ETH_P_IP))
        self.socket.settimeout(0.1)
        self.thread = threading.Thread(target=self._record, daemon=True)
        self.thread.start()

    def _record(self):
        while self.is_open:
            with contextlib.suppress(TimeoutError):
                packet = self.socket.recv(1 << 17)
                if self.subnet in (packet[12:15], packet[16:19]):
                    self.packets.append(packet)

    def count(self, protocol):
        return sum(packet[9] == protocol for packet in self.packets)

    def close(self):
        self.is_open = False
        self.thread.join()
        self.socket.close()
