"""Measures a batch with a large attachment, up to the end of `fetch`. Every 50th task changes an attached file.

The baseline hashes, stores and unpacks the same files once, and xargs gives each task an overlay mount."""
import os
import pathlib
import subprocess
import time

import fleet
import tables

TASK_COUNT, FILE_COUNT, MODEL_BYTES = 500, 10000, 200 * 10**6
TASK = "set -e; test ! -e out; test ! -s state; echo $1 >out; [ $(($1 % 50)) != 0 ] || echo used >state"
BASELINE = f"""set -e; mkdir lower upper work view
tar -cC app . | tee archive | b2sum; sync archive; tar -xf archive -C lower
seq {TASK_COUNT} | xargs -P8 -n1 unshare -m sh -ec 'mkdir upper/$0 work/$0
    mount -t overlay -o volatile,lowerdir=lower,upperdir=upper/$0,workdir=work/$0 none view; cd view; exec sh task $0'
sync -f upper"""


def write_project(app):
    for number in range(FILE_COUNT):
        folder = app / str(number // 20)
        folder.mkdir(parents=True, exist_ok=True)
        (folder / str(number)).write_text(os.urandom(2000).hex())
    (app / "model").write_bytes(os.urandom(MODEL_BYTES))
    (app / "state").touch()
    (app / "task").write_text(TASK)
    os.sync()


def measure(table, rounds):
    for _ in range(rounds):
        with tables.Agents() as agents:
            node = agents.node("one")
            node.init()
            node.start("--slots", "8")
            write_project(pathlib.Path(agents.path("app")))
            begun = time.monotonic()
            subprocess.run(BASELINE, shell=True, cwd=agents.folder, capture_output=True, check=True)
            between = time.monotonic()
            node.run("submit", *fleet.USER, "--batch", "b", "--each-line", "-", "--attach", agents.path("app/."), "--collect", "out",
                     "--wait", "--", "sh", "task", stdin="".join(f"{number + 1}\n" for number in range(TASK_COUNT)), timeout=600)
            node.run("fetch", "b", agents.path("results"))
            table.add("500 tasks with 240 MB attached (bare: overlays)", time.monotonic() - between, between - begun, "s", "<= 2")
