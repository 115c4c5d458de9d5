# test_snakemake.py - runs the workflow of docs/guides/snakemake.md on three nodes.
import pathlib

import fleet
import fleet_case
import needs
from guide import follow


@needs.program("snakemake")
class Snakemake(fleet_case.FleetCase):
    def test_recipe(self):
        nodes = self.fleet.form(3)
        for node in nodes:
            node.start("--slots", "1")
        fleet.wait_each(nodes, lambda node: node.status()["members"]["alive"] == 3, 60, "all nodes are alive")
        self.fleet.environment["CI"] = "true"  # Snakemake then polls every second
        nodes[0].run("default-user", fleet.LOGIN)
        follow("docs/guides/snakemake.md", nodes[0])
        self.assertEqual(pathlib.Path(self.fleet.path("scratch/squares.txt")).read_text(encoding="ascii").split(), ["1", "4", "9"])
        tasks = nodes[0].ask("batches", "flow")["tasks"]
        self.assertCountEqual([task["outcome"] for task in tasks], 4 * ["ok"] + ["failed"])
        fleet.report(self, "nodes that ran a task", len({task["node"] for task in tasks}))


if __name__ == "__main__":
    fleet_case.main()
