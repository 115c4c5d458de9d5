# test_remote_dispatch.py - runs that execute on a node other than the owner: manual runs, retries, and when the owner is
# busy.
import os

import fleet
import fleet_case
import three_nodes

LATER = ("--at", "in 5h")


class RemoteDispatch(three_nodes.ThreeNodeCase):
    agent_options = ("--slots", "1")

    def test_runs_are_dispatched_to_other_nodes(self):
        self.check_manual_run()
        self.check_retried()
        self.check_busy_owner()

    def check_manual_run(self):
        self.nodes[0].add("where", *LATER, "--shell", "echo $KATYDID_NODE")
        owner = self.owner_of("where")
        for node in [owner, *self.others(owner)]:
            end = self.nodes[0].ask("run", "where", "--on", node.name, "--wait")
            self.assertEqual(owner.run("logs", end["run"]).stdout, f"{node.name}\n")
        self.assertEqual(len(owner.runs("where")), 3)
        self.assertIn(f"ok, on {node.name}, dispatched by {owner.name}", owner.run("why", "where").stdout)

    def check_retried(self):
        mark = self.mark("tries")
        self.nodes[0].add("tries", *LATER, "--retry", "2", "--retry-delay", "100ms", "--retry-on", "other",
                          "--shell", f"{mark.line}; echo $KATYDID_NODE; test $KATYDID_ATTEMPT = 3")
        self.nodes[0].run("run", "tries", "--wait")
        self.assertEqual(sorted(node for _, _, node, _ in mark.starts()), list(three_nodes.NAMES))
        self.nodes[0].add("shards", *LATER, "--shards", "2", "--retry", "1", "--retry-delay", "100ms", "--retry-on", "other",
                          "--shell", f"echo $KATYDID_NODE | tee -a {self.fleet.path('shards')}; test $KATYDID_ATTEMPT = 2")
        self.nodes[0].run("run", "shards", "--wait")
        with open(self.fleet.path("shards"), encoding="ascii") as file:
            for job, names in ("tries", three_nodes.NAMES), ("shards", set(file.read().split())):
                for name in names:
                    self.assertEqual(set(self.nodes[0].run("logs", job, "--node", name).stdout.split()), {name})

    def check_busy_owner(self):
        owner, hog, gate = self.owner_of("where"), self.mark("hog"), self.fleet.path("gate")
        owner.add("hog", *LATER, "--node", owner.name, "--length", "1h", "--shell",
                  f"{hog.line}; until test -e {gate}; do sleep 0.1; done")
        owner.run("run", "hog")
        fleet.wait_until(hog.starts, 30, "its only slot is taken")
        end = owner.ask("run", "where", "--wait")
        os.mkdir(gate)
        self.assertNotEqual(end["node"], owner.name)
        self.assertEqual([(row["owner"], row["node"]) for row in owner.runs("where")[:1]], [(owner.name, end["node"])])
        self.assertEqual((len(owner.runs("where")), owner.runs("where", "--duplicates")), (4, []))
        self.assertIn(f"dispatched attempt 1 to {end['node']}", owner.run("why", "where").stdout)


if __name__ == "__main__":
    fleet_case.main()
