# test_fanout.py - fan-out runs (shards, or N nodes): how they are displayed, and what happens when a shard's node dies.
import os

import fleet
import fleet_case
import three_nodes

LATER = ("--at", "in 5h")


class FanOut(three_nodes.ThreeNodeCase):
    def test_shards_and_nodes(self):
        self.node = self.nodes[0]
        self.check_too_many()
        self.check_shards()
        self.check_failing_shard()
        self.check_two_nodes()
        self.check_killed_node()

    def check_too_many(self):
        output = self.node.run("add", "wide", *LATER, "--spread", "4", *fleet.USER, "--", "true", status=fleet.FAILED).stderr
        self.assertRegex(output, r"^katydid: wide: .* 4 nodes, but only 3 nodes match;.*\n$")

    def check_shards(self):
        node, after = self.node, self.mark("after")
        output = node.run("add", "cut", *LATER, "--shards", "5", *fleet.USER, "--shell",
                        "echo $KATYDID_SHARD of $KATYDID_SHARDS").stderr
        self.assertIn("5 shards, but only 3 nodes match; some nodes will run several shards", output)
        node.add("then", "--after", "cut", "--busy", "allow", "--shell", after.line)
        self.wait_equal_tables()
        end = node.ask("run", "cut", "--wait")
        self.assertEqual([(part["shard"], part["outcome"]) for part in end["tasks"]], [(n, "ok") for n in range(5)])
        self.assertGreater(len({part["node"] for part in end["tasks"]}), 1, end)
        for name in ("cut", end["run"][:8]):
            self.assertEqual(self.nodes[1].run("logs", name).stdout, "".join(f"{n} of 5\n" for n in range(5)))
        (fanout,) = self.nodes[2].ask("runs", "cut", "--limit", "1")["items"]
        self.assertEqual((fanout["outcome"], fanout["node"], len(fanout["tasks"])), ("ok", None, 5))
        self.assertEqual(node.runs("cut", "--duplicates"), [])
        table = node.run("runs", "cut").stdout
        self.assertRegex(table, r"\n  shard 3/5 +ok +(anna|bert|cleo) ")
        self.assertLessEqual(max(map(len, table.splitlines())), 80, table)
        fleet.wait_until(lambda: node.ended("then", "ok"), 30, "the downstream job runs")
        self.assertEqual((len(node.runs("then")), len(after.starts())), (1, 1), "runs once, after all shards")

    def check_failing_shard(self):
        self.node.add("odd", *LATER, "--shards", "3", "--retry", "1", "--retry-delay", "100ms",
                      "--shell", "test $KATYDID_SHARD != 1")
        end = self.node.ask("run", "odd", "--wait", status=fleet.FAILED)
        self.assertIn("1 of 3", end["reason"])
        self.assertEqual([(part["outcome"], part["attempt"]) for part in end["tasks"]], [("ok", 1), ("failed", 2), ("ok", 1)])
        (fanout,) = self.node.runs(None, "--failed")
        self.assertEqual([part["task"] for part in fanout["tasks"]], ["shard 2/3"])
        why = self.node.run("why", "odd").stdout
        self.assertRegex(why, r"(?s)^failed: 1 of 3 .*\nshard 1/3 +ok .*\nshard 2/3 +failed .*\nshard 3/3 +ok ")

    def check_two_nodes(self):
        pair = self.mark("pair")
        self.node.add("pair", "--every", "1s", "--spread", "2", "--shell", pair.line)
        rows = fleet.wait_until(lambda: self.node.ended("pair", "ok")[1:], 30, "ran twice")
        for row in rows:
            started = {node for _, run, node, _ in pair.starts() if run in [part["run"] for part in row["tasks"]]}
            self.assertEqual((len(row["tasks"]), len(started)), (2, 2), row)
        self.assertIn("on 2 nodes", self.node.run("run", "pair", "--on", "bert", status=fleet.FAILED).stderr)
        self.node.run("rm", "pair")

    def check_killed_node(self):
        mark, gate = self.mark("slow"), self.fleet.path("gate")
        self.node.add("slow", *LATER, "--shards", "3", "--shell", f"{mark.line}; until test -e {gate}; do sleep 0.1; done")
        owner = self.owner_of("slow")
        owner.run("run", "slow")
        fleet.wait_until(lambda: len(mark.starts()) == 3, 30, "all shards run")
        self.assertIsNone(owner.runs("slow")[0]["outcome"])
        victim = self.fleet.node(next(node for _, _, node, _ in mark.starts() if node != owner.name))
        victim.kill()
        os.mkdir(gate)
        fanout = fleet.wait_until(lambda: [row for row in owner.runs("slow", status=None) if row["outcome"]], 60, "the run ends")[0]
        self.assertEqual(fanout["outcome"], "ok", fanout)
        self.assertNotIn(victim.name, [part["node"] for part in fanout["tasks"]])
        output = owner.run("run", "odd", "--on", victim.name, status=fleet.FAILED).stderr
        self.assertIn("appears to be offline", output)


if __name__ == "__main__":
    fleet_case.main()
