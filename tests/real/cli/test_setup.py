# test_setup.py - what a new user tries first: folders of job files, defaults, and the short forms of commands.
import os
import pathlib
import pwd

import fleet
import fleet_case
import http_client
import needs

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
        self.assertIn("--source", node.run("apply", theirs, status=fleet.FAILED).stderr)
        self.assertEqual(node.ask("apply", theirs, "--take-over")["changed"], ["moved"])
        last.unlink()
        node.run("apply", ours, "--prune", "--dry-run", "--exit-code", status=6)
        self.assertEqual(node.ask("apply", ours, "--prune", "--yes")["pruned"], ["lab/last"])
        node.run("apply", str(kept), "--source", "repository", status=fleet.FAILED)
        node.run("apply", str(kept), "--source", "repository", "--take-over")
        kept.unlink()
        self.assertEqual(node.ask("apply", ours, "--source", "repository", "--prune", "--yes")["pruned"], ["kept"])

    def test_a_file_in_a_subfolder_is_neither_applied_nor_pruned(self):
        node = self.fleet.first_node()
        moved, gone = self.write_job("jobs", "lab/moved"), self.write_job("jobs", "gone")
        top, deep = moved.parent, self.write_job("jobs/a/b", "fetched").parent
        prune = ("--source", "ours", "--prune", "--yes")
        (deep / "ci.yml").write_text("jobs: {gone: {}}")
        (deep / "chart.yaml").write_text("{{ if")
        (deep / "loop").symlink_to(top)
        os.mkfifo(deep / "pipe.yaml")
        self.write_job("jobs/tmp", "gone").parent.chmod(0o1777)
        self.assertIn("fetched.yaml", node.run("check", str(top)).stderr)
        self.assertEqual(node.ask("apply", str(top), *prune)["added"], ["gone", "lab/moved"])
        os.renames(gone, top / ".old/gone.yaml")
        moved.unlink()
        moved = self.write_job("jobs/db", "moved")
        for text in HEAD + "  [", "namespace: lab\n" + moved.read_text():
            moved.write_text(text)
            self.assertIn(f"moved to {moved}", node.run("apply", str(top), *prune, status=fleet.FAILED).stderr)
        self.assertEqual(node.ask("apply", str(top), str(moved.parent), *prune)["pruned"], ["gone"])

    def test_aliases_are_expanded_within_bounds(self):
        node = self.fleet.first_node()
        node.run("apply", "-", stdin="x-a: &a {user: nobody, note: a, run: &run [date]}\nx-b: &b {note: b, nice: 3}\n" + HEAD +
                 "  one: &one {<<: [*a, *b], nice: 5}\n  two: {<<: *one, note: two, run: *run}\n")
        node.run("apply", "-", "--dry-run", "--exit-code", stdin=HEAD + "  one: {user: nobody, note: a, run: [date], nice: 5}\n"
                 "  two: {user: nobody, note: two, run: [date], nice: 5}\n")
        for first, width, words in (("x", 100, "values"), ("x" * 10000, 100, "bytes"), ("x", 1, "levels deep")):
            text = f"x-0: &a0 {first}\n" + "".join(f"x-{i + 1}: &a{i + 1} [{f'*a{i}, ' * width}]\n" for i in range(50))
            self.assertIn(words, node.run("check", "-", stdin=text + HEAD, status=fleet.FAILED).stderr)

    @needs.program("curl")
    def test_default_user(self):
        node = self.fleet.node("one")
        node.init("--default-user", "daemon")
        url = http_client.by_agent(node).url
        self.fleet.environment["no_proxy"] = "*"

        def apply(job, *options, **more):
            node.run("apply", "-", *options, stdin=f"{HEAD}  {job}: {{run: [date]}}\n", **more)

        remote = ("--url", url, "--operator", node.operator("ci", "--namespace", "main"))
        node.run("add", "added", "--", "true")
        node.run("add", "named", "--user", "bin", "--", "true")
        apply("remote", *remote)
        apply("remote", "--dry-run", "--exit-code")
        apply("scoped", "--operator", node.operator("lab", "--namespace", "main", "--user", "nobody"))
        apply("refused", "--operator", node.operator("two", "--namespace", "main", "--user", "bin", "--user", "sys"), status=fleet.FAILED)
        web = http_client.by_web(node)
        self.addCleanup(web.close)
        self.assertEqual(web.ask("/person/me")["default_user"], "daemon")
        me = pwd.getpwuid(os.geteuid()).pw_name
        node.run("default-user", me)
        self.assertEqual(node.run("exec", "--", "whoami").stdout.strip(), me)
        for job, user in {"added": "daemon", "named": "bin", "remote": "daemon", "scoped": "nobody"}.items():
            self.assertIn(f"user: {user}\n", node.run("show", job).stdout)
        node.run("default-user", "--unset")
        self.assertEqual(node.ask("default-user"), {"user": None})
        apply("refused", *remote, status=fleet.FAILED)

    def test_healthz_needs_no_token_and_ignores_jobs(self):
        node = self.fleet.node("one")
        node.init()
        stranger = http_client.Served(http_client.by_agent(node).address, "")
        node.add("broken", "--", "false")
        node.run("run", "broken", "--wait", status=fleet.FAILED)
        answer = stranger.fetch("/healthz", local="false")
        self.assertEqual((answer.status, answer.body), (200, b"ok\n"))
        self.assertEqual(stranger.fetch("/metrics").status, 401)
        self.assertEqual(stranger.ask("/openapi.json")["paths"]["/healthz"]["get"]["security"], [])

    def test_backfill_waits_for_all_its_runs(self):
        node = self.fleet.first_node()
        node.add("etl", "--daily", "02:00", "--shell", f"! mkdir {self.fleet.path('failed-once')}")
        period = ("run", "etl", "--from", "2020-01-01", "--until", "2020-01-04", "--wait")
        self.assertIn("2 of 3", node.run(*period, status=fleet.FAILED).stderr)
        self.assertEqual(node.ask(*period, "--missing")["count"], 1)
        node.run("run", "etl", "--from", "2d", "--wait")

    def test_run_warns_of_missing_data_and_unused_arguments(self):
        node = self.fleet.first_node()
        node.add("deploy", "--event", "deploy", "--shell", "echo $KATYDID_EVENT_DATA")
        node.add("plain", "--event", "deploy", "--shell", "echo $1")
        self.assertIn("--data", node.run("run", "deploy").stderr)
        self.assertNotIn("--data", node.run("run", "deploy", "--data", "").stderr)
        self.assertIn("runs unchanged", node.run("run", "deploy", "--", "uname").stderr)
        self.assertNotRegex(node.run("run", "plain", "--", "x").stderr, "--data|unchanged")

    def test_selecting_nodes_and_jobs(self):
        node = self.fleet.first_node("nas")
        for name in ("dev01", "dev02"):
            self.fleet.join(name, node, start=False)
        node.add("a", "--where", "role=device", "--", "true")
        node.add("b", "--", "true")
        self.assertIn("a may now run on 2", node.run("label", "dev0*", "role=device", "absent-").stderr)
        node.run("label", "x*", "a=b", status=fleet.NOT_FOUND)
        for where, names in (("role=device", {"dev01", "dev02"}), ("role!=device", {"nas"})):
            self.assertEqual({item["name"] for item in node.ask("members", "--where", where)["items"]}, names)
        self.assertEqual(node.ask("apply", "-", stdin=node.run("export", "b").stdout)["unchanged"], ["b"])
        node.run("export", "c", status=fleet.NOT_FOUND)

    def test_python_script_shows_its_output_at_once(self):
        node, script = self.fleet.first_node(), pathlib.Path(self.fleet.path("train.py"))
        script.write_text("import signal\nprint('epoch 1')\nsignal.pause()\n")
        node.run("submit", "--batch", "train", "--script", str(script), *fleet.USER)
        fleet.wait_until(lambda: "epoch 1" in node.run("logs", "train:1", status=None).stdout, 60, "the output arrives")
        node.run("cancel", "train")


if __name__ == "__main__":
    fleet_case.main()
