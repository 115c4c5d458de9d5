# test_hostile.py - a job's owner dies while a malicious member attacks and outsiders hold connections open. Jobs must
# keep running, and no process on an honest node may exit or grow.
import os
import socket
import sqlite3
import subprocess
import threading
import time

import fleet
import history
import network
import processes
import fleet_case
import needs
import three_nodes

STRANGERS = 90  # idle connections held open to each node
SECRET = "correct horse battery staple"


class Strangers(threading.Thread):
    """Repeatedly connects to each node from a non-member address and sends nothing."""

    def __init__(self, source, addresses):
        super().__init__(daemon=True)
        self.source, self.addresses, self.is_over, self.count = source, addresses, False, 0

    def run(self):
        held = {address: [] for address in self.addresses}
        while not self.is_over:
            for address, sockets in held.items():
                if len(sockets) >= STRANGERS:
                    sockets.pop(0).close()
                try:
                    sockets.append(socket.create_connection((address, network.PORT), 1, (self.source, 0)))
                    self.count += 1
                except OSError:  # the node is dead or at its connection limit
                    pass
            time.sleep(0.01)
        for sockets in held.values():
            for connection in sockets:
                connection.close()


@needs.attacker
class Hostile(three_nodes.ThreeNodeCase):
    def setUp(self):
        self.fleet.environment["SECRET_OF_ROOT"] = SECRET
        super().setUp()
        self.rogue = self.fleet.join("rogue", self.nodes[0])
        for node in self.nodes:
            fleet.wait_until(lambda node=node: three_nodes.alive_count(node) == len(self.nodes) + 1, 30,
                             f"{node.name} sees the rogue")
        fleet.wait_until(lambda: self.rogue.status()["up_ms"] > 6000, 30, "the malicious node is eligible to own jobs")

    def test_jobs_keep_running_under_attack(self):
        seconds = fleet.count(20, 600)
        watched, owner = self.mark("tick"), self.nodes[0]
        line = f"echo $KATYDID_DUE $(date +%s%3N) >> {self.fleet.path('times')}; {watched.line}"
        # The malicious node must not own this job
        self.job = self.add_owned_by(owner, "tick", "--every", "1s", "--shell", line)
        self.rogue.stop()  # from now on the attack tool uses this node's keys
        for node in self.nodes:
            fleet.wait_until(lambda node=node: three_nodes.alive_count(node) == len(self.nodes), 30, f"{node.name} sees the rogue as offline")
        fleet.wait_until(lambda: len(watched.starts()) >= 3, 60, "the job has run a few times")
        pids = {node: node.network_process() for node in self.nodes}
        for pid in pids.values() if needs.root.is_met() else ():  # the sandbox hides this file from other users
            with open(f"/proc/{pid}/environ", encoding="utf-8") as environment:
                self.assertNotIn(SECRET, environment.read(), "the network process must not inherit secrets")
        before = {node: processes.resident_bytes_of(pid) for node, pid in pids.items()}
        strangers = Strangers(f"{self.fleet.network.prefix}.200", [node.address for node in self.nodes])
        strangers.start()
        attackers = [subprocess.Popen([fleet.ATTACKER, "pester", self.rogue.directory, f"{node.address}:{network.PORT}", str(seconds),
                                   f"main/{self.job}"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
                 for node in self.nodes]
        begun_ms = three_nodes.now_ms()
        for attacker in attackers:
            output = attacker.communicate()[0].strip()
            self.report("links of a member that says anything", output)
        due_count = (three_nodes.now_ms() - begun_ms) // 1000
        started = {due for due, _, _, _ in watched.starts() if due >= begun_ms}
        self.report("starts of a 1 s job meanwhile", f"{len(started)} of {due_count}")
        self.report_lateness(begun_ms)
        for node, pid in pids.items():
            self.assertEqual(node.find_network_process(), pid, f"{node.name}'s network process survives")
            growth = processes.resident_bytes_of(pid) / before[node]
            self.report(f"memory of {node.name} afterwards", growth, "x", "<= 2")
            if fleet.count(0, 1):  # only in full-size runs, since sanitizers retain freed memory
                self.assertLessEqual(growth, 2)
        self.assertGreater(len(started), due_count // 2, "the job ran meanwhile")
        owner.kill()
        self.report("takeover with idle connections on every port", self.wait_for_starts(watched, 1), "s", "<= 15")
        strangers.is_over = True
        strangers.join()
        self.report("silent connections made", strangers.count)
        self.expel_rogue(self.others(owner))

    def report_lateness(self, since_ms):
        """Reports start delays from timestamps that the commands wrote, because the history contains forged records."""
        with open(self.fleet.path("times"), encoding="ascii") as file:
            times = [(history.ms_of(due), int(started)) for due, started in map(str.split, file)]
        late_ms = sorted(started - due for due, started in times if due >= since_ms)
        self.report("late, p50 / p99 / most", " / ".join(str(late_ms[(len(late_ms) - 1) * p // 100]) for p in (50, 99, 100)), "ms")

    def wait_for_starts(self, watched, count):
        """Waits until nodes other than the first owner have started `count` new due times. Returns the seconds
        taken."""
        now_ms, begun = three_nodes.now_ms(), time.monotonic()
        def has_started():
            return len([due for due, _, node, _ in watched.starts() if due > now_ms and node != self.nodes[0].name]) >= count
        fleet.wait_until(has_started, 60, f"{count} runs on other nodes")
        return time.monotonic() - begun

    def expel_rogue(self, nodes):
        """Expels the malicious node and asserts that no membership, ownership, forged record or problem remains of
        it."""
        rogue = {item["name"]: item["id"] for item in nodes[0].ask("members")["items"]}["rogue"]
        watched = self.mark("tick")
        nodes[0].run("expel", "rogue", "--purge")
        for node in nodes:
            fleet.wait_until(lambda node=node: "rogue" not in {item["name"] for item in node.ask("members")["items"]}, 30,
                             f"{node.name} knows of no rogue")
            self.assertEqual([job["name"] for job in node.ask("jobs")], [self.job])
            self.assertFalse([problem for problem in node.status()["problems"] if "rogue" in problem or self.job in problem])
        self.assertIn(self.owner_of(self.job, nodes), nodes)
        self.wait_for_starts(watched, 5)
        rows = nodes[0].runs(self.job, status=None)
        self.assertTrue(rows)
        self.assertEqual([row for row in rows if row["node"] == "rogue" or row["reason"] == "a lie"], [])
        for node in nodes:
            node.stop()
            self.assertEqual(stored_about(node, rogue), [f"member/{rogue}"], "only its address stays, in case a thief has purged it")


def stored_about(node, other):
    """Returns what the stopped `node` stores about `other`: membership, job ownership and run records."""
    database = sqlite3.connect(os.path.join(node.directory, "net", "katydid.db"))
    try:
        return [key for key, value in database.execute("SELECT key, value FROM meta UNION ALL "
                                                       "SELECT 'ledger', substr(envelope, 3, 16) FROM ledger")
                if other in key or bytes.fromhex(other) in value]
    finally:
        database.close()


if __name__ == "__main__":
    fleet_case.main()
