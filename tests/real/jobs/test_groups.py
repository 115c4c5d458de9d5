# test_groups.py - concurrency groups across real agents, verified from timestamps that the commands write.
import os
import re

import fleet
import fleet_case
import three_nodes


class Groups(three_nodes.ThreeNodeCase):
    labels = {"bert": ["site=a"], "cleo": ["site=a"]}

    def line(self, name, work):
        note = f"$(date +%s%N) >> {self.fleet.path('times')}"
        return f"echo {name} 1 {note}; {work}; echo {name} -1 {note}"

    def gate(self, name):
        return f"until [ -e {self.fleet.path(name)} ]; do sleep 0.05; done"

    def open_gate(self, name):
        open(self.fleet.path(name), "w", encoding="ascii").close()

    def noted(self, prefix):
        """Returns (job, 1 for a start or -1 for an end) in chronological order."""
        if not os.path.exists(self.fleet.path("times")):
            return []
        with open(self.fleet.path("times"), encoding="ascii") as file:
            rows = sorted((line.split() for line in file if line.startswith(prefix)), key=lambda row: int(row[2]))
        return [(name, int(step)) for name, step, _ in rows]

    def wait_waiting(self, count, group):
        def waits():
            return self.nodes[0].run("queue").stdout.count(f"group {group}") == count
        fleet.wait_until(waits, 30, f"{count} wait for {group}")

    def check_serialized(self):
        anna, bert, _ = self.nodes
        names = [f"job-{number}" for number in range(5)]
        for number, name in enumerate(names):
            anna.add(name, "--every", "30d", "--node", three_nodes.NAMES[(number + 1) % 3], "--group", "backups",
                     "--priority", str(90 - number), "--shell", self.line(name, "sleep 0.1" if number else self.gate("go")))
        anna.run("run", names[0])
        fleet.wait_until(lambda: self.noted("job"), 30, "the first runs")
        for name in reversed(names[1:]):
            anna.run("run", name)
        self.wait_waiting(4, "backups")
        fleet.wait_until(lambda: "for group backups (1 of 1 held, by job-0)" in anna.run("why", names[1]).stdout, 30,
                         "`why` names the permit holder")
        bert.kill_network_process()  # the run continues and is adopted along with its permit
        bert.wait_ready()
        self.wait_waiting(4, "backups")
        fleet.wait_until(lambda: re.search(r"waiting [\dms.]+ so far for group", anna.run("why", names[1]).stdout), 30,
                         "the wait is long enough to be reported")
        self.open_gate("go")
        fleet.wait_until(lambda: len(anna.ended(None, "ok")) == len(names), 60, "all jobs have run")
        self.assertEqual(self.noted("job"), [(name, step) for name in names for step in (1, -1)])
        self.assertRegex(anna.ended(names[1])[0]["reason"], r"waited \w+ for group backups, behind job-0")

    def one_of_each_site(self):
        anna = self.nodes[0]
        anna.add("update", "--every", "30d", "--spread", "all", "--group", "updates", "--group-per", "site",
                 "--shell", self.line("update", self.gate("on")))
        anna.run("run", "update")
        fleet.wait_until(lambda: len(self.noted("update")) == 2, 30, "one job of site a and the job without a site are running")
        self.wait_waiting(1, "updates")
        self.assertEqual(len(self.noted("update")), 2)
        self.open_gate("on")
        fleet.wait_until(lambda: len(self.noted("update")) == 6, 30, "all jobs have run")

    def test_jobs_of_a_group_keep_its_limit_on_three_nodes(self):
        self.check_serialized()
        self.one_of_each_site()


class GroupOptions(fleet_case.FleetCase):
    def write(self, *groups):
        jobs = "".join(f"  job-{number}: {{every: 1h, shell: 'true', group: {group}}}\n" for number, group in enumerate(groups))
        with open(self.fleet.path("jobs.yaml"), "w", encoding="ascii") as file:
            file.write(f"katydid: 1\njobs:\n{jobs}")
        return self.fleet.path("jobs.yaml")

    def test_zero_limit_is_refused_and_conflicting_limits_are_reported(self):
        node = self.fleet.first_node()
        for options, output in ((["--group", "x", "--group-limit", "0"], "a whole number from 1 to 10000"),
                              (["--group-limit", "2"], "--group"), (["--group", "a b"], "--group")):
            answer = node.run("add", "job", "--every", "1h", *options, "--", "true", status=None)
            self.assertNotEqual(answer.returncode, 0)
            self.assertEqual(len(answer.stderr.splitlines()), 1, answer.stderr)
            self.assertIn(output, answer.stderr)
        self.assertRegex(node.run("check", self.write("{name: x, limit: 0}"), status=None).stderr,
                         r"jobs.yaml:3:\d+: .*a whole number from 1 to 10000")
        self.assertEqual(node.run("check", self.write("x", "{name: x, limit: 1}", "{name: y, limit: 2}")).stderr, "")
        self.assertIn("job-0 allows 1 at a time but job-1 allows 2", node.run("check", self.write("x", "{name: x, limit: 2}")).stderr)
        self.assertIn("different `per`", node.run("check", self.write("x", "{name: x, per: site}")).stderr)

    def test_group_option_round_trips(self):
        node = self.fleet.first_node()
        node.add("plain", "--every", "1h", "--group", "x", "--", "true")
        node.add("whole", "--every", "1h", "--group", "few", "--group-limit", "2", "--group-per", "site", "--", "true")
        self.assertIn("    group: x\n", node.run("show", "plain").stdout)
        self.assertIn("    group: {name: few, limit: 2, per: site}\n", node.run("show", "whole").stdout)


if __name__ == "__main__":
    fleet_case.main()
