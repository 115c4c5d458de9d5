# chaos_backlog.py - the waiting work of tools/chaos: batches and webhook requests that are accepted just before a fault.
# The first commands of each round outlast a failover, so the others wait through it.
import subprocess
import sys
import time
from pathlib import Path

from fleet import PATIENCE, USER

LONG_S = 20
TASK_COUNT, REQUEST_COUNT = 12, 5
FIELD = ["--workers", "--where", "site=field"]
HOOKS = {"on-peers": [], "on-workers": FIELD, "unrepeated": [*FIELD, "--on-lost", "report"]}
POST = "import sys, urllib.request as web; web.build_opener(web.ProxyHandler({})).open(sys.argv[1], sys.argv[2].encode(), 60)"


class Backlog:
    def __init__(self, fleet):
        self.fleet, self.accepted, self.urls = fleet, [], {}
        self.witness = Path(fleet.path("backlog-witness"))
        self.witness.touch()

    def _command(self, variable):
        """The variable holds NUMBER:SECONDS."""
        return f"echo start ${variable} >>{self.witness}; sleep ${{{variable}#*:}} && echo end ${variable} >>{self.witness}"

    def _accept(self, job, seconds):
        self.accepted.append({"job": job, "token": f"{len(self.accepted)}:{seconds}", "is_serial": job in HOOKS,
                              "may_repeat": job != "unrepeated"})
        return self.accepted[-1]["token"]

    def send(self):
        first = self.fleet.nodes["n1"]
        first.run("submit", "--batch", f"batch-{len(self.accepted)}", "--each-line", "-", *USER, *FIELD, "--shell", self._command("1"),
                  stdin="".join(self._accept("batch", LONG_S if i < 4 else 3) + "\n" for i in range(TASK_COUNT)))
        for job, options in HOOKS.items():
            if job not in self.urls:
                first.add(job, "--event", job, *options, "--shell", self._command("KATYDID_EVENT_DATA"))
                self.urls[job] = first.run("hook", "add", job, "--listen", "loopback").stdout.split()[0]
            for i in range(REQUEST_COUNT):
                subprocess.run(["nsenter", "--net", f"--target={first.runner}", sys.executable, "-c", POST, self.urls[job],
                                self._accept(job, 0 if i else LONG_S)], check=True)

    def drain(self):
        """Waits for the work, so that each round meets one fault. The judge reports what is still missing."""
        deadline = time.time() + 6 * LONG_S * PATIENCE
        while time.time() < deadline and not all(item["ends" if item["may_repeat"] else "starts"] for item in self.evidence()):
            time.sleep(1)

    def dismiss_losses(self):
        """`status` rightly reports the requests that a fault has cut off, if they may not be repeated."""
        if self.urls:
            self.fleet.nodes["n1"].run("cancel", "unrepeated", "--dropped")

    def evidence(self):
        lines = self.witness.read_text().splitlines()
        return [{**item, **{f"{mark}s": [at for at, line in enumerate(lines) if line == f"{mark} {item['token']}"]
                            for mark in ("start", "end")}} for item in self.accepted]
