# test_spread.py - job placement: on every node (even when partitioned), by label, by name, and when no node matches.
import time

import fleet
import history
import network
import fleet_case
import three_nodes


class EveryNode(three_nodes.ThreeNodeCase):
    network_kind = network.Namespaces
    labels = {"bert": ["role=gateway"], "cleo": ["role=gateway"]}

    def test_every_node_job_runs_during_partition(self):
        self.each, self.gates = self.mark("each"), self.mark("gates")
        self.nodes[0].add("each", "--every", "1s", "--spread", "all", "--shell", self.each.line)
        self.nodes[0].add("gates", "--every", "1s", "--spread", "all", "--where", "role=gateway",
                          "--shell", self.gates.line)
        fleet.wait_until(lambda: len({node for _, _, node, _ in self.each.starts()}) == 3, 30, "the job runs on every node")
        away = self.fleet.node("bert")
        cut_ms = three_nodes.now_ms()
        self.fleet.network.unplug(away.index)
        for node in self.nodes:
            fleet.wait_until(lambda: three_nodes.alive_count(node) < 3, 30, "the partition is detected")
        time.sleep(fleet.count(5, 30))
        # The isolated node's runs must be reported as unknown, because no other node can know them.
        answer = self.nodes[0].ask("runs", "each", "--limit", "30", status=fleet.PARTIAL)
        self.assertEqual((answer["complete"], answer["unreachable"]), (False, ["bert"]))
        self.assertFalse([row for row in history.of_nodes(answer["items"]) if row["node"] == "bert" and row["outcome"] and
                          history.ms_of(row["due"]) > cut_ms + 1000], "another node recorded an outcome for the isolated node")
        self.fleet.network.plug(away.index)
        healed_ms = three_nodes.now_ms()
        for node in self.nodes:
            fleet.wait_until(lambda: three_nodes.alive_count(node) == 3, 30, "the network is restored")
        self.check("each", self.each, {"anna", "bert", "cleo"}, cut_ms, healed_ms)
        self.check("gates", self.gates, {"bert", "cleo"}, cut_ms, healed_ms)
        self.check_replicated(away, healed_ms)

    def check(self, job, mark, names, cut_ms, healed_ms):
        starts = mark.starts()
        self.assertEqual({node for _, _, node, _ in starts}, names)
        self.assertEqual(len(starts), len({(due, node) for due, _, node, _ in starts}), "started twice")
        for name in names:
            dues = sorted(due for due, _, node, _ in starts if node == name and cut_ms < due < healed_ms)
            self.assertTrue(dues and dues[-1] - dues[0] == (len(dues) - 1) * 1000, f"{name} missed due times of {job}")
        for node in self.nodes:
            rows = history.of_nodes(three_nodes.wait_settled(node, job))
            for name in names:
                own = [row for row in rows if name in (row["node"], row["owner"])]
                count = history.check_every_due_time_once(own, 1000)
                during = [row for row in own if cut_ms < history.ms_of(row["due"]) < healed_ms]
                self.assertEqual({row["outcome"] for row in during}, {"ok"}, f"{name}, as reported by {node.name}")
        self.report(f"due times of {job} on each of {len(names)} nodes, one cut off for a while", count)

    def check_replicated(self, away, healed_ms):
        """Asserts that the isolated node's history was replicated: the others report it when the node is offline
        again."""
        def own_rows(node, status):
            rows = history.of_nodes(node.runs("each", status=status))
            return [row for row in rows if row["node"] == away.name and history.ms_of(row["due"]) <= healed_ms]

        # Replication follows the heal after a while, and until then the node answers for itself.
        fleet.wait_until(lambda: all(row["outcome"] and row["copies"] > 1 for row in own_rows(away, None)), 60, "its results have a second copy")
        self.fleet.network.unplug(away.index)
        for node in self.others(away):
            own = own_rows(node, fleet.PARTIAL)
            history.check_every_due_time_once(own, 1000)
            self.assertFalse([row for row in own if not row["outcome"]])


class Outcome(three_nodes.ThreeNodeCase):
    def test_every_command_reports_the_run_on_all_nodes(self):
        anna, _, cleo = self.nodes
        anna.add("check", "--at", "in 5h", "--spread", "all", "--shell", 'echo on $KATYDID_NODE; test $KATYDID_NODE != "$1"')
        anna.add("merge", "--after", "check", "--node", "anna", "--", "true")
        anna.add("pack", "--after", "check", "--spread", "all", "--", "true")
        self.assertIn("failed: 1 of 3 nodes failed", anna.run("run", "check", "--wait", "--", "bert", status=fleet.FAILED).stdout)
        why = anna.ask("why", "check")
        self.assertEqual((why["outcome"], {task["node"]: task["outcome"] for task in why["tasks"]}),
                         ("failed", {"anna": "ok", "bert": "failed", "cleo": "ok"}))
        self.assertEqual(anna.run("logs", "check").stdout, "on bert\n")
        self.assertEqual(anna.run("logs", "check", "--node", "cleo").stdout, "on cleo\n")
        anna.run("logs", "check", "--node", "nobody", status=fleet.NOT_FOUND)

        anna.run("run", "check", "--wait", "--", "nobody")
        self.assertEqual(anna.run("logs", "check", "--failed").stdout, "on bert\n")
        self.assertEqual([[task["outcome"] for task in row["tasks"]] for row in anna.runs("check", "--node", "bert")],
                         [["ok"], ["failed"]])
        fleet.wait_until(lambda: anna.ended("merge", "ok"), 20, "the job on one node follows the whole run")
        fleet.wait_until(lambda: [row["tasks_ok"] for row in anna.runs("pack")] == [3, 2], 20, "each node follows its own task")
        self.assertEqual(len([row for row in anna.runs("merge") if row["run"]]), 1)

        cleo.stop()
        self.assertIn("missed: 2 ok, 1 offline", anna.run("run", "check", "--wait", "--", "nobody", status=fleet.FAILED).stdout)
        fleet.wait_until(lambda: "2 ok, 1 offline" in anna.run("jobs", status=None).stdout, 20, "`jobs` counts the nodes")


class Placement(three_nodes.ThreeNodeCase):
    labels = {"bert": ["role=gateway"], "cleo": ["role=gateway"]}

    def test_placement_by_label_by_name_and_without_match(self):
        node = self.nodes[0]
        gate, mine, boat = self.mark("gate"), self.mark("mine"), self.mark("boat")
        for number in range(6):
            node.add(f"gate-{number}", "--every", "1s", "--where", "role=gateway", "--shell", gate.line)
        node.add("mine", "--every", "1s", "--node", "anna", "--shell", mine.line)
        node.add("boat", "--every", "1s", "--where", "role=boat", "--shell", boat.line)
        fleet.wait_until(lambda: len(gate.starts()) > 12 and len(mine.starts()) > 2, 30, "the jobs run")
        self.assertLessEqual({name for _, _, name, _ in gate.starts()}, {"bert", "cleo"})
        self.assertEqual({name for _, _, name, _ in mine.starts()}, {"anna"})
        self.check_nowhere(boat)
        self.check_waits_for_its_node(mine)

    def check_nowhere(self, boat):
        """Asserts that a job that matches no node does not run and that every node explains why."""
        self.assertEqual(boat.starts(), [])
        for node in self.nodes:
            job = next(job for job in node.ask("jobs") if job["name"] == "boat")
            self.assertIn("no eligible node", job["problem"])
            self.assertTrue([line for line in node.status()["problems"] if "boat" in line], node.status()["problems"])
            self.assertIn("no eligible node", node.ask("why", "boat")["reason"])

    def check_waits_for_its_node(self, mine):
        """Kills the only eligible node. The others must report that and not run the job, which resumes when the node
        returns."""
        only = self.fleet.node("anna")
        only.kill()
        killed_ms = three_nodes.now_ms()
        for node in self.others(only):
            fleet.wait_until(lambda: "no eligible node" in (next(
                job for job in node.ask("jobs") if job["name"] == "mine")["problem"] or ""), 30, "the reason is reported")
        only.start()
        fleet.wait_until(lambda: mine.starts()[-1][0] > killed_ms, 30, "the job keeps running")
        self.assertEqual({name for _, _, name, _ in mine.starts()}, {"anna"})
        for node in self.nodes:
            history.check_every_due_time_once(three_nodes.wait_settled(node, "mine"), 1000)


if __name__ == "__main__":
    fleet_case.main()
