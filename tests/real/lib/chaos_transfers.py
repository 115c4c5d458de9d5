# chaos_transfers.py - the file transfers and the faulty upgrades of tools/chaos. They run beside the faults, from the
# first node. Each command writes the hash of the attached file, as it sees it, to a witness.
import hashlib
import json
import signal
import subprocess
import time
from pathlib import Path

from faulty_program import EXITS
import chaos_rules
import history
from fleet import USER

SIZE_BYTES = 2_500_000  # several pieces
ARCHITECTURES = ("amd64", "arm64", "armhf", "riscv64")


class Transfers:
    def __init__(self, fleet, rng):
        self.fleet, self.rng = fleet, rng
        self.folder = Path(fleet.path("transfers"))
        self.folder.mkdir()
        self.witness = self.folder / "witness"
        self.witness.touch()
        for name in ARCHITECTURES:
            (self.folder / f"katydid-{name}").write_bytes(EXITS)
        self.data, self.sent, self.commands, self.upgrading, self.upgrades = rng.randbytes(SIZE_BYTES), [], [], [], []

    def _start(self, *arguments):
        return subprocess.Popen(self.fleet.nodes["n1"].command("--json", *arguments), env=self.fleet.environment,
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)

    def send(self):
        """Sends a file to all nodes. It shares half of its bytes with the one before. An upgrade follows every fourth."""
        number = len(self.sent)
        self.data = self.data[SIZE_BYTES // 2:] + self.rng.randbytes(SIZE_BYTES // 2)
        path = self.folder / str(number)
        path.write_bytes(self.data)
        self.sent.append({"at": time.time(), "hash": hashlib.sha256(self.data).hexdigest()})
        self.commands.append(self._start("exec", *USER, "--workers", "--within", "1h", "--attach", path, "--shell",
                                         f'sum=$(sha256sum <"$KATYDID_FILES/{number}") && echo {number} $KATYDID_NODE $sum >>{self.witness}'))
        if number % 4 == 0:
            self.upgrading.append(self._start("upgrade", self.folder))

    def _dismiss_killed(self, faults):
        """`status` rightly reports a command that a fault has killed. Dismisses those, and no other failure."""
        node = self.fleet.nodes["n1"]
        for sent, command in zip(self.sent, self.commands):
            if "name" not in sent and command.poll() is not None:
                sent["name"] = json.loads(command.stdout.read() or "{}").get("name")
            killed = {(name, "lost") for name in chaos_rules.disabled_during(sent, faults)}
            if killed and sent.get("name"):
                tasks = history.of_nodes((node.ask("runs", sent["name"], status=None) or {"items": []})["items"])
                if {(task["node"], task["outcome"]) for task in tasks if task["outcome"] != "ok"} <= killed and tasks:
                    node.run("cancel", sent["name"])

    def evidence(self, faults):
        """Cancels the upgrades, as an operator would, and returns what chaos_rules.py describes."""
        self._dismiss_killed(faults)
        while self.upgrading:
            command = self.upgrading.pop(0)
            command.send_signal(signal.SIGINT)
            answer = json.loads(command.communicate(timeout=120)[0] or "{}")
            self.upgrades.append([row["state"] for row in answer.get("nodes", [])])
            if "name" in answer:
                self.fleet.nodes["n1"].run("cancel", answer["name"], status=None)
        lines = [line.split() for line in self.witness.read_text().splitlines()]
        return {"upgrades": self.upgrades,
                "transfers": [{**sent, "seen": [line[1:3] for line in lines if line[0] == str(number)]}
                              for number, sent in enumerate(self.sent)]}
