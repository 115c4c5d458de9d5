# test_takeover.py - when a job's owner dies, another node takes over and every due time is reported exactly once.
import os
import time

import fleet
import history
import fleet_case
import three_nodes

GOAL_S = 15


class Takeover(three_nodes.ThreeNodeCase):
    def test_predicted_successor_takes_over(self):
        watched = self.start_jobs()
        owner = self.owner_of("tick")
        others = self.others(owner)
        successor = self.fleet.node(others[0].ask("owner", "tick", "--without", owner.name)["owner"])
        self.assertIn(successor, others)
        self.let_run(owner)
        killed_ms = self.kill(owner)
        first = self.wait_first_start(watched, owner, killed_ms)
        self.assertEqual(first[2], successor.name, "the predicted successor")
        self.check_logs(owner, others)
        self.check_due_times(others[0], watched, killed_ms)
        self.check_return(owner, successor, watched)

    def start_jobs(self):
        node = self.nodes[0]
        watched = self.mark("tick")
        node.add("tick", "--every", "1s", "--shell", f"echo hello from $KATYDID_NODE; {watched.line}")
        return watched

    def let_run(self, owner):
        """Waits for a few runs, then starts a long run on the owner as well."""
        fleet.wait_until(lambda: len(owner.ended("tick", "ok")) >= 3, 30, "some runs of tick")
        self.talk = self.add_owned_by(owner, "talk", "--every", "30d", "--on-lost", "report",
                                      "--shell", "for i in $(seq 100); do echo line $i; sleep 0.1; done")
        owner.run("run", self.talk)
        fleet.wait_until(lambda: "line 20" in self.others(owner)[0].run("logs", self.talk, status=None).stdout, 30,
                         "its output is read while it runs")

    def kill(self, owner):
        """Kills the owner and moves its directory away. Returns the time of the kill."""
        killed_ms = three_nodes.now_ms()
        owner.kill()
        os.rename(owner.directory, owner.directory + ".away")
        return killed_ms

    def wait_first_start(self, watched, owner, killed_ms):
        def first():
            return [start for start in watched.starts() if start[2] != owner.name]
        start = fleet.wait_until(first, 40, "another node starts the job")[0]
        took_s = (self.started_ms(start) - killed_ms) / 1000
        self.report("kill -9 of an owner to the first start by its successor", took_s, "s", f"<= {GOAL_S}")
        self.assertLessEqual(took_s, GOAL_S * fleet.PATIENCE)
        return start

    def started_ms(self, start):
        def row():
            for node in self.nodes:
                if node.name == start[2]:
                    return [row for row in node.runs("tick", status=None) if row["run"] == start[1] and row["started"]]
        return history.ms_of(fleet.wait_until(row, 20, "the start is in the ledger")[0]["started"])

    def check_logs(self, owner, others):
        """Asserts that the surviving nodes serve the output of the dead node's runs without access to its disk."""
        for node in others:
            last = next(row for row in node.runs("tick", status=None)
                        if row["node"] == owner.name and row["outcome"] == "ok")
            self.assertEqual(node.run("logs", last["run"], status=None).stdout, f"hello from {owner.name}\n")
            fleet.wait_until(lambda: node.runs(self.talk, status=None)[0]["outcome"] == "lost", 30,
                             f"{node.name} reports the outcome of the killed run")
            lines = node.run("logs", self.talk, status=None).stdout.splitlines()
            self.assertEqual(lines[:20], [f"line {i}" for i in range(1, 21)])
            self.assertEqual(lines, [f"line {i}" for i in range(1, len(lines) + 1)])
        self.report("lines of the unfinished run, readable on a survivor", len(lines))

    def check_due_times(self, node, watched, killed_ms):
        rows = three_nodes.wait_settled(node, "tick", among=2)
        count = history.check_every_due_time_once(rows, 1000)
        history.check_never_early(rows)
        self.report("due times, each with one outcome", count, str(history.outcomes(rows)))
        self.assertEqual(node.runs("tick", "--duplicates", status=None), [])
        starts = watched.starts()
        self.assertEqual(len(starts), len({run for _, run, _, _ in starts}), "one run was started twice")
        for due, row in history.due_times(rows):
            ran = [start for start in starts if start[0] == due]
            if row["outcome"] == "ok":
                self.assertTrue(ran, f"{row} did not run")
            # Runs within 1 s of the kill have an unknown outcome and may be repeated.
            if due < killed_ms - 1000 or due > killed_ms + 1000:
                self.assertLessEqual(len(ran), 1, f"{row} ran {len(ran)} times")

    def check_return(self, owner, successor, watched):
        """Restarts the node with its disk and asserts that it gets its job back with no missed or duplicate run."""
        os.rename(owner.directory + ".away", owner.directory)
        came_ms = three_nodes.now_ms()
        owner.start()
        begun = time.monotonic()
        fleet.wait_until(lambda: watched.starts()[-1][2] == owner.name, 60, "the node starts its job again")
        self.report("return of a node to its first start", round(time.monotonic() - begun, 1), "s")
        count = len(watched.starts())
        fleet.wait_until(lambda: len(watched.starts()) > count + 3, 30, "the job keeps running")
        for node in self.nodes:
            rows = three_nodes.wait_settled(node, "tick")
            history.check_every_due_time_once(rows, 1000)
            after = [row for due, row in history.due_times(rows) if due > came_ms]
            self.assertEqual({row["outcome"] for row in after}, {"ok"}, "moving the job back must miss no run")
            self.assertEqual(node.runs("tick", "--duplicates"), [])
        starts = [start for start in watched.starts() if start[0] > came_ms]
        self.assertEqual(len(starts), len({due for due, _, _, _ in starts}), "started twice")
        for node in self.nodes:
            self.assertEqual([row["outcome"] for row in node.runs(self.talk)], ["lost"])


if __name__ == "__main__":
    fleet_case.main()
