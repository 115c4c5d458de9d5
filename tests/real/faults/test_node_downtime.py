# test_node_downtime.py - a node that was powered off gets its jobs back and does not repeat runs that other nodes did meanwhile.
import time

import fleet
import history
import fleet_case
import three_nodes

TRIGGERS = {  # job kind -> (options, period in ms)
    "each": (("--every", "2s", "--catch-up", "all:1h", "--busy", "queue"), 2000),  # run all in turn, however late
    "plain": (("--every", "2s"), 2000),  # by default only the last missed due time is caught up
    "cron": (("--cron", "* * * * *", "--zone", "UTC", "--catch-up", "all:1h"), 60000),
}
NEAR_MS = 2000  # outcomes this close to the crash are unknowable


class PoweredOff(three_nodes.ThreeNodeCase):
    def test_rebooted_node_does_not_repeat_runs_of_other_nodes(self):
        owner = self.nodes[2]
        self.jobs, self.marks = {}, {kind: self.mark(kind) for kind in TRIGGERS}
        for kind, (options, _) in TRIGGERS.items():
            self.jobs[kind] = self.add_owned_by(owner, kind, *options, "--shell", self.marks[kind].line)
        for kind in ("each", "plain"):
            self.wait_started(kind, owner, 0)
        off_ms = three_nodes.now_ms()
        owner.kill()
        time.sleep(fleet.count(62, 300))  # the length of the outage is the point of this test
        on_ms = three_nodes.now_ms()
        owner.start()
        for kind in TRIGGERS:
            fleet.wait_until(lambda: self.owner_of(self.jobs[kind]) is owner, 60, f"the node owns {kind} again")
        for kind in ("each", "plain"):
            self.wait_started(kind, owner, on_ms)
        until_ms = three_nodes.now_ms()
        for kind in TRIGGERS:
            self.check_starts(kind, owner, off_ms, on_ms)
            self.check_history(kind, until_ms, off_ms, on_ms)

    def wait_started(self, kind, owner, since_ms):
        """Waits until `owner` has started three due times later than `since_ms`."""
        def dues():
            return [due for due, _, node, _ in self.marks[kind].starts() if node == owner.name and due > since_ms]
        fleet.wait_until(lambda: len(dues()) >= 3, 60, f"{owner.name} starts {kind}")
        if since_ms:
            self.report(f"from the boot to its first own due time of {kind}", round((dues()[0] - since_ms) / 1000, 1), "s")

    def check_starts(self, kind, owner, off_ms, on_ms):
        starts = [start for start in self.marks[kind].starts() if abs(start[0] - off_ms) > NEAR_MS]
        dues = [due for due, _, _, _ in starts]
        twice = [start for start in starts if dues.count(start[0]) > 1]
        self.assertFalse(twice, f"{kind} ran twice")
        again = [start for start in starts if start[2] == owner.name and off_ms < start[0] < on_ms]
        self.assertFalse(again, f"{owner.name} ran {kind} for due times during its outage")
        away = [start for start in starts if off_ms < start[0] < on_ms]
        self.assertTrue(away, f"the others ran {kind} meanwhile")
        self.report(f"due times of {kind} that others ran while it was off", len(away), "none of them twice")

    def check_history(self, kind, until_ms, off_ms, on_ms):
        for node in self.nodes:
            # Wait for the next due time, which can take up to a minute the first time.
            rows = fleet.wait_until(lambda: three_nodes.settled(node, self.jobs[kind], until_ms), 90, f"every due time of {kind} has an outcome")
            history.check_every_due_time_once(rows, TRIGGERS[kind][1])
            history.check_never_early(rows)
            self.marks[kind].check_ran(rows, self.nodes)
            listed = {history.ms_of(row["due"]) for row in node.runs(self.jobs[kind], "--duplicates")}
            self.assertFalse([due for due in listed if abs(due - off_ms) > NEAR_MS], "listed as run twice")
            bad = [row for due, row in history.due_times(rows)
                   if kind != "plain" and row["outcome"] != "ok" and abs(due - off_ms) > NEAR_MS]
            self.assertFalse(bad, f"{node.name}: all of {kind} is caught up")
            after = [row for due, row in history.due_times(rows) if due > on_ms]
            self.assertEqual({row["outcome"] for row in after} - {"ok"}, set(), "moving the job back must miss no run")
        self.report(f"due times of {kind}, each with one outcome", len(history.due_times(rows)),
                    str(history.outcomes(rows)))


if __name__ == "__main__":
    fleet_case.main()
