# serving.py - measures how HTTP load delays jobs: 500 open streams and wrk at full speed, against an unloaded agent.
import re
import selectors
import subprocess
import threading
import time

import history
import http_client
import tables

STREAM_COUNT, JOB_COUNT, SECONDS = 500, 20, 15
PATHS = ("/v1/status", "/v1/runs?limit=100", "/metrics", "/")


class Listeners(threading.Thread):
    """Context manager that keeps event streams open and reads them in a thread."""

    def __init__(self, http):
        super().__init__()
        self.selector, self.is_running, self.event_count = selectors.DefaultSelector(), True, 0
        for _ in range(STREAM_COUNT):
            connection = http.connect()
            connection.sendall(f"GET /v1/events HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {http.token}\r\n\r\n".encode())
            self.selector.register(connection, selectors.EVENT_READ)

    def run(self):
        while self.is_running:
            for key, _ in self.selector.select(0.1):
                self.event_count += key.fileobj.recv(1 << 16).count(b"event: run")
            time.sleep(0.1)  # throttle, so that this reader does not become the load

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.is_running = False
        self.join()
        for key in list(self.selector.get_map().values()):
            key.fileobj.close()


def late_ms(node, action):
    """Runs `action`. Returns the p50 and p99 start delay of the runs due meanwhile, and the action's result."""
    since_ms, result, until_ms = time.time() * 1000, action(), time.time() * 1000
    rows = [row for row in node.runs() if row["started"] and since_ms <= history.ms_of(row["due"]) <= until_ms]
    values = sorted(history.ms_of(row["started"]) - history.ms_of(row["due"]) for row in rows)
    return values[len(values) // 2], values[len(values) * 99 // 100], result


def wrk(node, http, path):
    """Runs wrk. Returns the requests per second, and the agent's PSS just before the end."""
    with subprocess.Popen(["wrk", "-t1", "-c50", f"-d{SECONDS}s", "-H", f"Authorization: Bearer {http.token}", http.url + path],
                          stdout=subprocess.PIPE, text=True) as process:
        time.sleep(SECONDS - 1)
        size_mb = tables.memory_of((node.runner, node.network_process()))[1]
        output = process.stdout.read()
    assert "Non-2xx" not in output and "Socket errors" not in output, output
    return float(re.search(r"Requests/sec:\s+(\S+)", output)[1]), size_mb


def measure(table, rounds):
    with tables.Agents() as agents:
        node = agents.node("one")
        node.init()
        http = http_client.by_agent(node)
        for number in range(JOB_COUNT):
            node.add(f"tick-{number}", "--every", "1s", "--", "/bin/true")
        time.sleep(5)
        alone_mb = tables.memory_of((node.runner, node.network_process()))[1]
        for path in PATHS * min(rounds, 2):
            alone = late_ms(node, lambda: time.sleep(SECONDS))
            with Listeners(http) as listeners:
                p50, p99, (rate, size_mb) = late_ms(node, lambda path=path: wrk(node, http, path))
            table.add(f"{STREAM_COUNT} streams, wrk on {path}: late p99", p99, alone[1], "ms", "bare + 2 ms")
            table.add(f"  late p50, {path}", p50, alone[0], "ms")
            table.add(f"  requests, {path}", rate, None, "/s")
            table.add(f"  events of runs that a stream got, {path}", listeners.event_count / STREAM_COUNT / SECONDS, None, "/s")
            table.add(f"  PSS, {path}", size_mb, alone_mb, "MB", "bare + 6 MB")
