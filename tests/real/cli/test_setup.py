# test_setup.py - what a new user tries first: folders of job files, defaults, and the short forms of commands.
import pathlib

import fleet
import fleet_case

HEAD = "katydid: 1\njobs:\n"


class Setup(fleet_case.FleetCase):
    def write_job(self, folder, job):
        path = pathlib.Path(self.fleet.path(folder), job.replace("/", "-") + ".yaml")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"{HEAD}  {job}: {{run: [date], user: nobody}}\n")
        return path

    def test_prune_deletes_only_the_jobs_of_its_folder(self):
        node = self.fleet.first_node()
        kept, last, moved = (self.write_job("a/jobs", job) for job in ("kept", "lab/last", "moved"))
        ours, theirs = str(kept.parent), str(self.write_job("b/jobs", "lab/theirs").parent)
        (kept.parent / "README.md").write_text("no job file")
        self.assertIn("3 jobs", node.run("check", ours).stdout)
        node.run("apply", str(last))
        self.assertEqual(node.ask("apply", ours + "/")["changed"], ["lab/last"])
        node.run("apply", ours, "--prune", "--dry-run", "--exit-code")
        node.run("apply", ours, theirs, status=fleet.USAGE)
        self.assertEqual(node.ask("apply", str(kept), "--prune", "--yes")["pruned"], [])
        node.add("by-hand", "--", "true")
        node.run("set", "lab/last", "--note", "edited")
        moved.rename(pathlib.Path(theirs, "moved.yml"))
        self.assertIn("--source", node.run("apply", theirs).stderr)
        last.unlink()
        node.run("apply", ours, "--prune", "--dry-run", "--exit-code", status=6)
        self.assertEqual(node.ask("apply", ours, "--prune", "--yes")["pruned"], ["lab/last"])
        node.run("apply", str(kept), "--source", "repository")
        kept.unlink()
        self.assertEqual(node.ask("apply", ours, "--source", "repository", "--prune", "--yes")["pruned"], ["kept"])


if __name__ == "__main__":
    fleet_case.main()
