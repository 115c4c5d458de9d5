# mixed.py - tests one real fleet whose nodes differ in byte order, word size, C library and library versions.
import sys

import shell

sys.path.insert(0, str(shell.ROOT / "tests/real/lib"))
import fleet
import three_nodes

JOB_COUNT = 30
TIMEOUT_S = 120  # emulators are slow


def start(machines, place, binary, first):
    node = machines.node(place.name)
    node.command = lambda *words: [*place.prefix, str(binary), "--dir", node.directory, *words]
    if first:
        node.run("join", "-", "--name", node.name, stdin=first.run("invite").stdout)
    else:
        node.init()
    node.start()
    return node


def owners_on(node):
    return {job["name"]: job["owner"] for job in node.ask("jobs", status=None)}


def wait_agreed(nodes):
    """Waits until all nodes agree on a live owner for every job, and returns the owners."""
    def agreed():
        views = [owners_on(node) for node in nodes]
        is_complete = len(views[0]) >= JOB_COUNT and set(views[0].values()) <= {node.name for node in nodes}
        return is_complete and all(view == views[0] for view in views) and views[0]
    return fleet.wait_until(agreed, TIMEOUT_S, "all nodes agree on the owners")


def check_runs(nodes):
    """Checks that a job signed on one node runs on the next, and that a third node can read the result."""
    for index, signer in enumerate(nodes):
        runner, reader = nodes[(index + 1) % len(nodes)], nodes[(index + 2) % len(nodes)]
        name = f"for-{runner.name}"
        signer.add(name, "--every", "5s", "--node", runner.name, "--shell", "echo $KATYDID_NODE; seq 3000")
        rows = fleet.wait_until(lambda: [row for row in reader.ended(name) if row["outcome"] not in ("missed", "skipped")],
                                TIMEOUT_S, f"{reader} knows of a run of {name}")
        assert rows[0]["outcome"] == "ok", rows
        assert reader.run("logs", rows[0]["run"]).stdout.split() == [runner.name, *map(str, range(1, 3001))], name
        signer.run("rm", name)


def check_takeover(nodes, owners):
    dead = next(node for node in nodes if node.name == owners["job-0"])
    living = [node for node in nodes if node is not dead]
    dead.kill_runner()
    wait_agreed(living)
    assert living[0].ask("run", "job-0", "--wait")["outcome"] == "ok"


def check(binaries):
    """Runs the mixed-fleet checks. `binaries` is a list of at least two (platform, program) pairs."""
    machines, nodes, succeeded = fleet.Fleet("mixed"), [], False
    try:
        for place, binary in binaries:
            nodes.append(start(machines, place, binary, nodes[-1] if nodes else None))
        for node in nodes:
            fleet.wait_until(lambda: three_nodes.alive_count(node) == len(nodes), TIMEOUT_S, f"{node} sees all")
        jobs = "".join(f"  job-{number}: {{cron: '{number} 3 29 2 *', zone: Europe/Berlin, run: ['true']}}\n"
                       for number in range(JOB_COUNT))
        nodes[0].run("apply", "-", *fleet.USER, stdin=f"katydid: 1\njobs:\n{jobs}")
        wait_agreed(nodes)
        check_runs(nodes)
        check_takeover(nodes, wait_agreed(nodes))
        succeeded = True
    except AssertionError as error:
        raise shell.Failure(str(error)) from None
    finally:
        faults = machines.close(not succeeded)
    if faults:
        raise shell.Failure("\n".join(faults))
