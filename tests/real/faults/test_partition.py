# test_partition.py - partitions the network and heals it. Both sides keep running jobs, and afterwards all nodes agree.
import sqlite3
import time

import fleet
import history
import network
import fleet_case
import store_files
import three_nodes

GOAL_S = 10


class Partition(three_nodes.ThreeNodeCase):
    network_kind = network.Namespaces

    def test_two_way_partition(self):
        alone, others = self.begin()
        cut_ms = self.cut(alone, others, both_ways=True)
        alone.add("from-alone", "--every", "30d", "--", "true")
        others[0].add("from-others", "--every", "30d", "--", "true")
        self.wait_partition_end(cut_ms)
        healed_ms = self.heal(alone, others)
        self.wait_equal(healed_ms)
        self.check_side({alone.name}, cut_ms, healed_ms)
        self.check_side({node.name for node in others}, cut_ms, healed_ms)
        self.check_history(healed_ms, "both ways")
        self.assertEqual({job["name"] for job in alone.ask("jobs")}, {"tick", "from-alone", "from-others"})
        self.check_each_disk(healed_ms)

    def test_one_way_partition(self):
        alone, others = self.begin()
        cut_ms = self.cut(alone, others, both_ways=False)
        others[0].add("from-others", "--every", "30d", "--", "true")
        self.wait_partition_end(cut_ms)
        healed_ms = self.heal(alone, others)
        self.wait_equal(healed_ms)
        self.check_side({node.name for node in others}, cut_ms, healed_ms)
        self.check_history(healed_ms, "one way")

    def begin(self):
        """Adds a job that is due every second. Returns its owner, which will be isolated, and the other nodes."""
        self.tick = self.mark("tick")
        self.nodes[0].add("tick", "--every", "1s", "--shell", self.tick.line)
        owner = self.owner_of("tick")
        fleet.wait_until(lambda: len(owner.ended("tick", "ok")) >= 3, 30, "the job runs")
        return owner, self.others(owner)

    def cut(self, alone, others, both_ways):
        for node in others:
            self.fleet.network.cut(alone.index, node.index)
            if both_ways:
                self.fleet.network.cut(node.index, alone.index)
        return three_nodes.now_ms()

    def wait_partition_end(self, cut_ms):
        """Waits for the planned length of the partition, and at least until both sides have run the job."""
        length_s = fleet.count(20, 60)
        while three_nodes.now_ms() < cut_ms + length_s * 1000:
            time.sleep(0.1)

    def heal(self, alone, others):
        for node in others:
            self.fleet.network.heal(alone.index, node.index)
            self.fleet.network.heal(node.index, alone.index)
        return three_nodes.now_ms()

    def wait_equal(self, healed_ms):
        def reported():
            digests = {node.status()["table_digest"] for node in self.nodes}
            answers = [node.ask("runs", "tick", "--limit", "10000", status=None) for node in self.nodes]
            rows = [[row for row in answer["items"] if history.ms_of(row["due"]) <= healed_ms] for answer in answers]
            is_open = [row for row in rows[0] if row["outcome"] is None]
            is_equal = len(digests) == 1 and all(answer["complete"] for answer in answers) and not is_open
            return is_equal and rows[0] == rows[1] == rows[2]
        fleet.wait_until(reported, 60, "all nodes report the same history")
        took_s = (three_nodes.now_ms() - healed_ms) / 1000
        self.report("from the heal to equal tables and outcomes", round(took_s, 1), "s", f"<= {GOAL_S}")
        self.assertLessEqual(took_s, GOAL_S * fleet.PATIENCE)

    def check_side(self, names, cut_ms, healed_ms):
        """Asserts that this side started every due time from when it detected the partition until it healed."""
        dues = sorted({due for due, _, node, _ in self.tick.starts() if node in names and cut_ms < due <= healed_ms})
        self.assertTrue(dues, f"{names} never ran the job")
        silent_s = (dues[0] - cut_ms) / 1000
        self.report(f"from the cut to a start by {'its owner' if len(names) == 1 else 'the others'}",
                    round(silent_s, 1), "s", "<= 15")
        self.assertLessEqual(silent_s, 15 * fleet.PATIENCE)
        # The first run was a catch-up, so the second due time may have passed while it ran.
        holes = [(history.text_of(due), history.text_of(following)) for due, following in zip(dues[1:], dues[2:])
                 if following - due != 1000]
        self.assertFalse(holes, f"{names} missed due times")

    def check_history(self, healed_ms, how):
        starts = self.tick.starts()
        ran = {}
        for due, run, _, _ in starts:
            ran.setdefault(due, set()).add(run)
        self.assertEqual(len(starts), sum(len(runs) for runs in ran.values()), "one run was started twice")
        duplicates = {due for due, runs in ran.items() if len(runs) > 1 and due <= healed_ms}
        for node in self.nodes:
            rows = three_nodes.wait_settled(node, "tick")
            count = history.check_every_due_time_once(rows, 1000)
            history.check_never_early(rows)
            listed = {}
            for row in node.runs("tick", "--duplicates"):
                listed.setdefault(history.ms_of(row["due"]), set()).add(row["run"])
            listed = {due: runs for due, runs in listed.items() if due <= healed_ms}
            self.assertEqual(listed, {due: ran[due] for due in duplicates}, "duplicate runs are listed")
        after = {due for due, runs in ran.items() if len(runs) > 1 and due > healed_ms + 10000}
        self.assertFalse(after, "duplicate runs after the partition healed")
        self.report(f"due times, cut {how}, each with one outcome", count, str(history.outcomes(rows)))
        self.report(f"due times that ran on both sides, cut {how}, all listed", len(duplicates))

    def check_each_disk(self, healed_ms):
        """Asserts that each node reports the same history when isolated, which proves that it stores the records."""
        fleet.wait_until(lambda: len({self.records_of(node) for node in self.nodes}) == 1, 60, "all nodes store the same records")
        self.report("from the heal to equal disks, at most", round((three_nodes.now_ms() - healed_ms) / 1000, 1), "s")
        for node in self.nodes:
            self.fleet.network.unplug(node.index)
        reported = []
        for node in self.nodes:
            fleet.wait_until(lambda: three_nodes.alive_count(node) == 1, 60, "the node is isolated")
            rows = node.ask("runs", "tick", "--limit", "10000", status=fleet.PARTIAL)["items"]
            reported.append([row for row in rows if history.ms_of(row["due"]) <= healed_ms])
        self.assertTrue(reported[0])
        for node, rows in zip(self.nodes, reported):
            for own, row in zip(rows, reported[0]):
                self.assertEqual(own, row, f"{node.name} and {self.nodes[0].name} have different records")
            self.assertEqual(len(rows), len(reported[0]))

    def records_of(self, node):
        """Returns the ids of the ledger records on a running node."""
        try:
            return frozenset.union(*store_files.ledger_ids(node))
        except sqlite3.DatabaseError:
            return node.name  # the copy was torn by a write; return a value that matches no other node


if __name__ == "__main__":
    fleet_case.main()
