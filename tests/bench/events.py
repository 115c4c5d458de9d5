"""10,000 events for one trivial job on three nodes, by webhook and by stream, beside Debian's `webhook`, which stores
nothing."""
import json
import pathlib
import shutil
import subprocess
import time

import fleet
import tables
import webhook

COUNT = 10000


def rate_of(agents, send):
    """Returns the runs per second, once each event has run exactly once."""
    witness, expected = pathlib.Path(agents.path("witness")), [str(number) for number in range(COUNT)]
    witness.touch()
    began, size = time.time(), len("\n".join(expected))
    send()
    fleet.wait_until(lambda: witness.stat().st_size > size, 600, "all events run")
    assert sorted(witness.read_text().split(), key=int) == expected
    return COUNT / (witness.stat().st_mtime - began)


def command(agents):
    return f"echo $KATYDID_EVENT_DATA >> {agents.path('witness')}"


def bare(agents):
    hooks, address = pathlib.Path(agents.path("hooks.json")), agents.node("bare").address
    hooks.write_text(json.dumps([{
        "id": "job", "execute-command": "/bin/sh", "include-command-output-in-response": True,
        "pass-arguments-to-command": [{"source": "string", "name": word} for word in ("-c", command(agents))],
        "pass-environment-to-command": [{"source": "header", "name": "Idempotency-Key", "envname": "KATYDID_EVENT_DATA"}]}]))
    with subprocess.Popen(["webhook", "-ip", address, "-hooks", hooks]) as server:
        try:
            fleet.wait_until(lambda: any(webhook.post_numbers(f"http://{address}:9000/", [0])), 30, "webhook listens")
            return rate_of(agents, lambda: webhook.post_numbers(f"http://{address}:9000/hooks/job", range(COUNT)))
        finally:
            server.terminate()


def start_three(agents):
    first = agents.first_node()
    for name in ("two", "three"):
        agents.join(name, first)
    return first


def by_webhook(agents):
    node = start_three(agents)
    node.add("job", "--concurrency", "8", "--shell", command(agents))
    url = node.run("hook", "add", "job").stdout.strip()
    time.sleep(4)
    return rate_of(agents, lambda: webhook.post_numbers(url, range(COUNT)))


def by_stream(agents):
    node, go = start_three(agents), pathlib.Path(agents.path("go"))
    node.add("job", "--node", node.name, "--concurrency", "8", "--shell", command(agents),
             "--stream", f"until [ -e {go} ]; do sleep 0.05; done; seq 0 {COUNT - 1}; sleep 600")
    time.sleep(4)
    return rate_of(agents, go.touch)


def measure(table, rounds):
    if not shutil.which("webhook"):
        table.remark("events: not measured, because webhook is not installed")
        return
    for _ in range(rounds):
        rates = []
        for each in (by_webhook, bare, by_stream):
            with tables.Agents() as agents:
                rates.append(each(agents))
        table.add(f"{COUNT:,} events by webhook, beside Debian's webhook", rates[0], rates[1], "/s", ">= 0.33")
        table.add("  by stream", rates[2], rates[1], "/s", ">= 0.33")
