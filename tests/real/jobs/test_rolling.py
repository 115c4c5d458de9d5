# test_rolling.py - rolling runs: node order, delays, stopping on failure, resuming, and surviving the owner's death.
import os

import fleet
import history
import fleet_case
import three_nodes

LATER = ("--at", "in 5h")


class Rolling(three_nodes.ThreeNodeCase):
    def test_rollouts(self):
        self.node = self.nodes[0]
        self.check_order_and_wait()
        self.check_stop_and_resume()
        self.check_failure_in_the_last_stage()
        self.check_owner_killed()

    def check_order_and_wait(self):
        self.node.add("roll", *LATER, "--rolling", "2", "--canary", "1", "--rolling-wait", "500ms", "--", "true")
        canary, *batch = self.node.ask("run", "roll", "--wait")["tasks"]
        self.assertEqual(sorted(part["node"] for part in (canary, *batch)), list(three_nodes.NAMES))
        for part in batch:
            self.assertGreaterEqual(history.ms_of(part["started"]) - history.ms_of(canary["ended"]), 500)

    def fanout(self, node, job, outcome):
        return fleet.wait_until(lambda: [row for row in node.runs(job, status=None) if row["outcome"] == outcome], 60,
                                f"{job} is {outcome}")[0]

    def check_stop_and_resume(self):
        mark, mended = self.mark("stops"), self.fleet.path("mended")
        self.node.add("stops", *LATER, "--rolling", "1", "--shell",
                      f"{mark.line}; test -e {mended} || test $(wc -l < {mark.path}) = 1")
        end = self.node.ask("run", "stops", "--wait", status=fleet.FAILED)
        self.assertIn("katydid resume stops", end["reason"])
        self.assertEqual([part["outcome"] for part in end["tasks"]], ["ok", "failed"])
        os.mkdir(mended)
        self.assertEqual(len(mark.starts()), 2)
        self.assertNotIn("retry", self.nodes[1].run("resume", "stops").stderr)
        self.assertEqual([part["attempt"] for part in self.fanout(self.node, "stops", "ok")["tasks"]], [1, 2, 1])
        first, second, again, third = [node for _, _, node, _ in mark.starts()]
        self.assertEqual((second, sorted((first, second, third))), (again, list(three_nodes.NAMES)))

    def check_failure_in_the_last_stage(self):
        self.node.add("last", *LATER, "--rolling", "1", "--shell", f"test $KATYDID_NODE != {three_nodes.NAMES[-1]}")
        self.node.run("run", "last", "--wait", status=fleet.FAILED)
        self.assertIn("`katydid retry last`", self.node.run("resume", "last").stderr)

    def check_owner_killed(self):
        """Nodes run in name order, so the owner has finished and the second node is blocking the rollout.
        The new owner continues under the version that the rollout began with."""
        mark, gate = self.mark("goes"), self.fleet.path("gate")
        owner, second, _ = self.nodes
        job = self.add_owned_by(owner, "goes", *LATER, "--rolling", "1", "--max-failures", "34%", "--shell",
                                f"{mark.line}; until test $KATYDID_NODE = {owner.name} -o -e {gate}; do sleep 0.1; done")
        owner.run("run", job)
        fleet.wait_until(lambda: len(mark.starts()) == 2, 30, "the rollout has started")
        said = owner.run("set", job, "--shell", "false")
        self.assertIn(f"katydid cancel {job}", said.stderr)
        owner.kill()
        os.mkdir(gate)
        self.fanout(second, job, "ok")
        self.assertEqual([node for _, _, node, _ in mark.starts()], list(three_nodes.NAMES))


if __name__ == "__main__":
    fleet_case.main()
