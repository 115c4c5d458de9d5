# test_selection.py - jobs without a trigger, `--at now`, job patterns and `logs --grep`.
import json

import control
import fleet
import fleet_case


class Selection(fleet_case.FleetCase):
    def setUp(self):
        super().setUp()
        self.one = self.fleet.first_node("one")

    def apply(self, *names):
        self.one.run("apply", "-", *fleet.USER, stdin=json.dumps({"katydid": 1, "jobs": {name: {"run": ["true"]} for name in names}}))

    def names(self, *arguments):
        return [item["name"] for item in self.one.ask(*arguments)]

    def test_job_without_a_trigger(self):
        one = self.one
        self.assertIn("no trigger", one.run("add", "first", *fleet.USER, "--", "true").stdout)
        one.add("left", "--after", "first", "--", "true")
        one.add("both", "--after", "first", "--after", "left", "--", "true")
        for command in (["status"], ["doctor", "first"], ["show", "first"], ["graph", "--dot"], ["owner", "first"]):
            one.run(*command)
        self.assertEqual(one.ask("runs", "first")["items"], [])
        one.run("run", "first", "--wait", "--chain")
        self.assertEqual([one.ask("why", job)["outcome"] for job in ("first", "both")], ["ok", "ok"])
        self.assertIn("no trigger", one.run("check", "-", stdin=one.run("export").stdout).stdout)
        self.assertIn("no trigger any more", one.run("set", "both", "--unset", "after").stderr)

    def test_at_now_runs_once_for_each_command(self):
        self.one.add("once", "--at", "now", "--catch-up", "none", "--", "true")
        fleet.wait_until(lambda: len(self.one.ended("once", "ok")) == 1, 30, "the job has run")
        self.one.run("set", "once", "--note", "this edit starts nothing")
        self.one.run("set", "once", "--at", "now")
        fleet.wait_until(lambda: len(self.one.ended("once", "ok")) == 2, 30, "the job has run again")
        self.assertEqual(len(self.one.ask("runs", "once")["items"]), 2)

    def test_retention_options(self):
        self.one.add("brief", "--keep-runs", "3", "--keep-for", "2d", "--", "true")
        for options, kept in ((("--keep-runs", "5"), "{for: 2d, runs: 5}"), (("--unset", "keep-for"), "{runs: 5}")):
            self.one.run("set", "brief", *options)
            self.assertIn(f"keep: {kept}", self.one.run("export").stdout)

    def test_patterns(self):
        self.apply("a1", "a2", "b", "lab/a3")
        self.one.run("notify", "add", "phone", "http://127.0.0.1:9/", "--no-test")
        self.assertEqual(self.names("jobs", "*"), ["a1", "a2", "b"])
        self.assertEqual(self.names("jobs", "*/a?"), ["lab/a3", "a1", "a2"])
        for job in ("a1", "a2", "a1", "a2", "b", "b", "b"):
            self.one.run("run", job, "--wait")
        self.assertEqual([row["job"] for row in self.one.ask("runs", "a*", "--limit", "3")["items"]], ["a2", "a1", "a2"])
        for command in (["jobs"], ["runs"], ["rm", "b"], ["pause", "b"]):
            self.assertIn("no job matches `c*`", self.one.run(*command, "c*", status=fleet.NOT_FOUND).stderr)
        self.assertEqual(self.names("pause", "a*", "a1"), ["a1", "a2"])
        self.assertEqual(self.names("resume", "*"), ["a1", "a2"])
        self.assertEqual(self.names("rm", "*/*"), ["lab/a3", "a1", "a2", "b"])
        self.assertEqual(self.names("jobs"), ["notify/phone"])

    def test_emit_reads_only_the_listeners(self):
        self.apply("idle")
        for job, event in (("named", "go"), ("any", "g*"), ("other", "stop"), ("gone", "go")):
            self.one.add(job, "--event", event, "--", "true")
        self.assertIn("no job listens", self.one.run("emit", "nothing").stderr)
        self.one.run("rm", "gone")
        requests = []
        with control.proxy(self.one, requests.append):
            self.assertNotIn("no job listens", self.one.run("emit", "go").stderr)
        agent = control.Client(self.one)
        self.addCleanup(agent.close)
        *jobs, _end = agent.messages(b"".join(control.field(*item) for item in requests[-1].items()))
        self.assertEqual(len(jobs), 2)

    def test_changing_200_jobs_takes_few_requests(self):
        jobs = [f"old/j{number}" for number in range(200)]
        self.apply(*jobs[1:])
        self.one.add(jobs[0], "--at", "now", "--", "sleep", "600")
        fleet.wait_until(lambda: self.one.status()["running"], 30, "one job runs")
        for command in (["pause", "old/*"], ["resume", *jobs], ["rm", "old/*"]):
            requests = []
            with control.proxy(self.one, requests.append):
                answer = self.one.run("--json", *command)
            self.assertEqual(len(json.loads(answer.stdout)), 200)
            self.assertLess(len(requests), 15)
        self.assertIn("old/j0 is still running", answer.stderr)
        self.assertEqual(self.names("jobs"), [])

    def test_grep(self):
        self.one.add("talk", "--shell", r"printf err; echo noise >&2; sleep 0.2; printf 'or 1\nfine\n\0error 2'")
        self.one.add("split", "--shards", "2", "--shell", "echo noise; echo error")
        for job in ("talk", "split"):
            self.one.run("run", job, "--wait")
        self.assertEqual(self.one.run("logs", "talk", "--raw", "--grep", "error [12]$").stdout, "error 1\n\0error 2\n")
        self.assertEqual(self.one.run("logs", "split", "--grep", "^err").stdout, "shard 1/2: error\nshard 2/2: error\n")
        self.assertEqual(self.one.run("logs", "talk", "--grep", "absent", status=fleet.FAILED).stdout, "")
        self.assertIn("not a valid pattern", self.one.run("logs", "talk", "--grep", "(", status=fleet.USAGE).stderr)


if __name__ == "__main__":
    fleet_case.main()
