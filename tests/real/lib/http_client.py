# http_client.py - HTTP client for the API served by an agent or by `katydid web`.
import collections
import datetime
import fcntl
import http.client
import json
import os
import re
import socket
import subprocess
import termios
import urllib.parse

import fleet
import processes

PATIENCE_S = 60 * fleet.PATIENCE
Answer = collections.namedtuple("Answer", "status headers body")


class Served:
    def __init__(self, address, token, process=None):
        self.address, self.token, self.process = address, token, process
        self.host, _, port = address.rpartition(":")
        self.port, self.url = int(port), f"http://{address}"
        self.link = f"{self.url}/#token={token}"

    def connect(self):
        return socket.create_connection((self.host, self.port), PATIENCE_S)

    def open(self, path, body=None, headers=None, **parameters):
        """Sends a request and returns the unread response. Headers whose value is None are omitted."""
        lines = {"Authorization": f"Bearer {self.token}", **(headers or {})}
        words = {name: json.dumps(value) if isinstance(value, bool) else value for name, value in parameters.items()}
        connection = http.client.HTTPConnection(self.host, self.port, timeout=PATIENCE_S)
        connection.request("GET" if body is None else "POST", path + ("?" + urllib.parse.urlencode(words, True) if words else ""),
                           json.dumps(body) if isinstance(body, dict) else body,
                           {name: value for name, value in lines.items() if value is not None} | {"Connection": "close"})
        return connection.getresponse()

    def fetch(self, path, body=None, headers=None, **parameters):
        with self.open(path, body, headers, **parameters) as response:
            return Answer(response.status, response.headers, response.read())

    def ask(self, path, body=None, status=200, **parameters):
        answer = self.fetch(path, body, **parameters)
        assert answer.status == status, f"{path} {parameters}: {answer.status} instead of {status}\n{answer.body[:500]}"
        return json.loads(answer.body)

    def parts(self, path, name, **parameters):
        return [reply[name] for reply in self.ask(path, **parameters)["replies"] if name in reply]

    def close(self):
        self.process.terminate()
        self.process.communicate(timeout=PATIENCE_S)
        assert self.process.returncode == 0, f"katydid web: exit {self.process.returncode}"


def ms(text):
    """Converts an RFC 3339 time of the API to Unix milliseconds."""
    return round(datetime.datetime.fromisoformat(text).timestamp() * 1000)


def events(response):
    """Yields (name, data) for each server-sent event as it arrives."""
    name = None
    for line in response:
        if line.startswith(b"event: "):
            name = line[7:].strip().decode()
        elif line.startswith(b"data: "):
            yield name, json.loads(line[6:])


def by_agent(node, *options):
    """Starts the node's agent with HTTP on a free port."""
    node.start("--http", "0", *options)
    return Served(re.findall(r"serving http://(\S+);", node.log_text())[-1], node.run("web", "--token").stdout.strip())


def by_web(node, *options, terminal=None):
    """Starts `katydid web` for a running agent; the caller must close the result. `terminal` is the descriptor of
    its controlling terminal."""
    def prepare():
        processes.die_with_the_test()
        if terminal is not None:
            os.setsid()
            fcntl.ioctl(terminal, termios.TIOCSCTTY, 0)

    process = subprocess.Popen(node.command("web", "--json", *options), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                               stderr=terminal, env=node.fleet.environment, text=True, preexec_fn=prepare)
    text = ""
    while not text.rstrip().endswith("}"):
        line = process.stdout.readline()
        assert line, "katydid web has ended"
        text += line
    output = json.loads(text)
    return Served(output["address"], output["token"], process)
