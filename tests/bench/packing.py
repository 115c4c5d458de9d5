"""Reading and hashing an attached folder of 20,000 small files, beside tar and b2sum."""
import os
import pathlib
import subprocess

import fleet
import tables


def measure(table, rounds):
    with tables.Agents() as agents:
        node, top = agents.first_node(), pathlib.Path(agents.path("tree"))
        for number in range(20000):
            path = top / str(number // 100) / str(number)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(os.urandom(1000))
        for _ in range(rounds):
            table.add("pack 20,000 files (bare: tar and b2sum)",
                      tables.seconds_of(lambda: node.run("exec", *fleet.USER, "--dry-run", "--attach", str(top), "--", "true")),
                      tables.seconds_of(lambda: subprocess.check_output("tar c . | b2sum", shell=True, cwd=top)), "s", "<= 1.5")
