# control.py - direct client for an agent's control socket, for tests where the command line is too slow.
#
# Uses the protobuf frames of proto/local/control_fields.h, but only the few fields that the tests need.
import contextlib
import os
import socket
import socketserver
import struct
import threading

STATUS, PUT_RECORDS, JOBS, RUNS, EMIT, SIGNED, COUNTS, CONTENT = 1, 4, 5, 7, 15, 16, 26, 29  # proto/local/control_protocol.h, enum control_request_kind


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
    def __init__(self, node, name="control"):
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        try:
            self.socket.connect(os.path.join(node.directory, name))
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

    def messages(self, request):
        """Sends a request and yields each encoded reply. Field 2 marks the last reply."""
        self.socket.sendall(struct.pack("<I", len(request)) + request)
        while True:
            message = self._read(struct.unpack("<I", self._read(4))[0])
            yield message
            if fields(message).get(2):
                return

    def replies(self, request):
        return map(fields, self.messages(request))

    def ask(self, request):
        """Sends a request and returns the exit status and text of the final reply."""
        *_, last = self.replies(request)
        return last.get(3, 0), last.get(4, b"").decode()

    def emit(self, event, until_ms, data=b""):
        return self.ask(field(1, EMIT) + field(2, event.encode()) + field(4, data) + field(6, until_ms))


def failing(node, kind, text):
    """Puts a proxy in front of the node's control socket that answers all requests of one kind with an error."""
    error = field(1, 1) + field(2, 1) + field(3, 1) + field(4, text.encode())
    return proxy(node, lambda request: [error] if request[1] == kind else None)


@contextlib.contextmanager
def proxy(node, intercept, change=lambda request, reply: reply):
    """Shows the fields of each control request to `intercept`, which returns the replies, or None to ask the agent.

    Each encoded reply then passes through `change`."""
    class Proxy(socketserver.StreamRequestHandler):
        def handle(self):
            with contextlib.closing(Client(node, "real")) as agent:
                while head := self.rfile.read(4):
                    request = self.rfile.read(struct.unpack("<I", head)[0])
                    for message in intercept(fields(request)) or agent.messages(request):
                        message = change(fields(request), message)
                        self.wfile.write(struct.pack("<I", len(message)) + message)

    path, real = (os.path.join(node.directory, name) for name in ("control", "real"))
    os.rename(path, real)
    with socketserver.ThreadingUnixStreamServer(path, Proxy) as server:
        threading.Thread(target=server.serve_forever, args=[0.02]).start()
        try:
            yield
        finally:
            server.shutdown()
            os.rename(real, path)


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
