# test_partition_history.py - both sides of a partition keep working, and afterwards all nodes report the same history.
import fleet
import history
import network
import fleet_case
import three_nodes


class PartitionCase(three_nodes.ThreeNodeCase):
    """Three nodes, one of which is temporarily unreachable, and a job that is due every second."""

    def setUp(self):
        super().setUp()
        self.anna, self.bert, self.cleo = self.nodes

    def add_tick(self):
        """Adds the job and returns its owner after the first run."""
        self.anna.add("tick", "--every", "1s", "--", "true")
        owner = self.owner_of("tick")
        self.wait_for_run(owner)
        return owner

    def successor(self, owner):
        """Returns the node that will own the job if `owner` dies."""
        return self.fleet.nodes[self.others(owner)[0].ask("owner", "tick", "--without", owner.name)["owner"]]

    def wait_for_run(self, by, asked=None, since_ms=0):
        """Waits until the node `asked` reports a run by the node `by` that was due after `since_ms`."""
        def ran():
            return [due for due, row in history.due_times((asked or by).runs("tick", status=None))
                    if row["node"] == by.name and row["outcome"] == "ok" and due > since_ms]
        fleet.wait_until(ran, 60, f"{by.name} runs the job")

    def wait_long(self, since_ms, seconds):
        fleet.wait_until(lambda: three_nodes.now_ms() - since_ms > seconds * 1000, seconds + 60, "enough time has passed")

    def wait_together(self):
        for node in self.nodes:
            fleet.wait_until(lambda: alive(node) == set(three_nodes.NAMES), 60, f"{node.name} sees all nodes again")

    def wait_equal(self, seconds):
        """Waits until all nodes have the same job table."""
        fleet.wait_until(lambda: len({node.status()["table_digest"] for node in self.nodes}) == 1, seconds,
                         "tables are equal")


def alive(node):
    return {member["name"] for member in node.ask("members")["items"] if member["state"] == "alive"}


class Partitions(PartitionCase):
    network_kind = network.Namespaces

    def separate(self, isolated, ways=("out", "in")):
        for other in self.others(isolated):
            if "out" in ways:
                self.fleet.network.cut(isolated.index, other.index)
            if "in" in ways:
                self.fleet.network.cut(other.index, isolated.index)

    def heal(self, isolated):
        for other in self.others(isolated):
            self.fleet.network.heal(isolated.index, other.index)
            self.fleet.network.heal(other.index, isolated.index)

    def reported(self, node, until_ms):
        return [(due, row["outcome"]) for due, row in history.due_times(node.runs("tick")) if due <= until_ms]

    def cut_and_heal(self, ways):
        owner = self.add_tick()
        seconds = fleet.count(20, 60)
        successor = self.successor(owner)
        cut_ms = three_nodes.now_ms()
        self.separate(owner, ways)
        self.wait_for_run(successor, since_ms=cut_ms)
        self.wait_long(cut_ms, seconds)
        healed_ms = three_nodes.now_ms()
        self.heal(owner)
        self.wait_together()
        self.wait_equal(10)
        three_nodes.wait_settled(owner, "tick", 60)
        fleet.wait_until(lambda: self.reported(owner, healed_ms) == self.reported(successor, healed_ms), 30,
                         "both sides report the same outcomes")
        rows = [row for row in owner.runs("tick") if history.ms_of(row["due"]) <= healed_ms]
        history.check_every_due_time_once(rows, 1000)
        return owner, cut_ms

    def test_both_sides_run_the_job_and_duplicates_are_listed(self):
        owner, cut_ms = self.cut_and_heal(("out", "in"))
        doubles = owner.runs("tick", "--duplicates")
        self.assertTrue(doubles, "duplicate runs are not reported")
        self.assertFalse([row for row in doubles if history.ms_of(row["due"]) < cut_ms - 2000])
        self.report("due times that ran on both sides of a cut", len({row["due"] for row in doubles}), "", "listed")

    def test_one_way_partition_behaves_the_same(self):
        self.cut_and_heal(("out",))

    def test_pause_beats_concurrent_resume(self):
        node, isolated = self.anna, self.cleo
        node.add("job", "--every", "1h", "--", "true")
        node.run("pause", "job")
        self.wait_equal(30)
        self.separate(isolated)
        fleet.wait_until(lambda: "cleo" not in alive(node), 60, "the partition is detected")
        node.run("resume", "job")
        isolated.run("pause", "job", "--note", "meanwhile")
        self.assertFalse(node.ask("show", "job")["paused"])
        self.heal(isolated)
        self.wait_together()
        self.wait_equal(30)
        for each in self.nodes:
            self.assertTrue(each.ask("show", "job")["paused"], each.name)

    def test_a_delete_beats_an_edit(self):
        node, isolated = self.anna, self.cleo
        node.add("job", "--every", "1h", "--", "true")
        self.wait_equal(30)
        self.separate(isolated)
        fleet.wait_until(lambda: "cleo" not in alive(node), 60, "the partition is detected")
        node.run("rm", "job")
        edited = "katydid: 1\njobs:\n  job: {every: 2h, run: ['true']}\n"
        isolated.run("apply", "-", "--accept", "all", *fleet.USER, stdin=edited)
        self.heal(isolated)
        self.wait_together()
        self.wait_equal(30)
        for each in self.nodes:
            self.assertEqual(each.ask("jobs"), [], each.name)


class StoppedNode(PartitionCase):
    def test_stopped_node_takes_over_its_jobs_again(self):
        owner = self.add_tick()
        watcher, successor = self.others(owner)[0], self.successor(owner)
        seconds = fleet.count(12, 30)
        stopped_ms = three_nodes.now_ms()
        owner.freeze()
        self.wait_for_run(successor, watcher, stopped_ms)
        self.wait_long(stopped_ms, seconds)
        owner.thaw()
        self.wait_for_run(owner, since_ms=three_nodes.now_ms())
        rows = three_nodes.wait_settled(watcher, "tick", 60)
        history.check_every_due_time_once(rows, 1000)
        history.check_never_early(rows)
        self.assertEqual(watcher.runs("tick", "--duplicates"), [])
        self.report("a node stopped and continued", seconds, f"s: {history.outcomes(rows)}", "nothing doubled")


if __name__ == "__main__":
    fleet_case.main()
