# control.py - direct client for an agent's control socket, for tests where the command line is too slow.
#
# Uses the protobuf frames of proto/local/control_fields.h, but only the few fields that the tests need.
import os
import socket
import struct

STATUS, EMIT = 1, 15  # proto/local/control_protocol.h, enum control_request_kind


def varint(number):
    out = bytearray()
    while number > 0x7f:
        out.append(number & 0x7f | 0x80)
        number >>= 7
    return bytes([*out, number])


def field(number, value):
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def fields(message):
    """Decodes a protobuf message into {field number: last value}. Supports varint and bytes fields."""
    found, at = {}, 0

    def number():
        nonlocal at
        value = shift = 0
        while True:
            byte = message[at]
            at += 1
            value |= (byte & 0x7f) << shift
            shift += 7
            if byte < 0x80:
                return value

    while at < len(message):
        tag = number()
        if tag & 7 == 0:
            found[tag >> 3] = number()
        else:
            size = number()
            found[tag >> 3] = message[at:at + size]
            at += size
    return found


class Client:
    def __init__(self, node):
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        try:
            self.socket.connect(os.path.join(node.directory, "control"))
        except OSError:
            self.socket.close()
            raise
        self.input = self.socket.makefile("rb")

    def close(self):
        self.input.close()
        self.socket.close()

    def _read(self, size):
        data = self.input.read(size)
        if len(data) < size:
            raise EOFError("the agent hung up")
        return data

    def replies(self, request):
        """Sends a request and yields the fields of each reply. Field 2 marks the last reply."""
        self.socket.sendall(struct.pack("<I", len(request)) + request)
        while True:
            reply = fields(self._read(struct.unpack("<I", self._read(4))[0]))
            yield reply
            if reply.get(2):
                return

    def ask(self, request):
        """Sends a request and returns the exit status and text of the final reply."""
        *_, last = self.replies(request)
        return last.get(3, 0), last.get(4, b"").decode()

    def emit(self, event, until_ms, data=b""):
        return self.ask(field(1, EMIT) + field(2, event.encode()) + field(4, data) + field(6, until_ms))


def count(node, what):
    """Returns the node's count of live members, jobs or queued runs, or 0 if its agent does not respond."""
    try:
        client = Client(node)
    except OSError:
        return 0
    try:
        # Local query only
        here, number = field(1, STATUS) + field(15, 1), {"members": 10, "jobs": 13, "queued": 17}[what]
        return sum(fields(reply[10]).get(number, 0) for reply in client.replies(here) if 10 in reply)
    except (EOFError, OSError):
        return 0
    finally:
        client.close()
