# test_release_upgrade.py - a fleet of an earlier release is upgraded to this version, node by node and under load.
#
# Every command appends its start to a witness file, by which the test judges. A hot upgrade excuses nothing. A stop
# or kill may repeat only work that was unfinished on that node, and may cost at-most-once runs if the history says so.
import collections
import json
import pathlib
import subprocess
import time

import fleet
import fleet_case
import history
import processes
import released
import suite

# `work` identifies what must be done once: a due time, an upstream run or a task.
Start = collections.namedtuple("Start", "job work node run pid")
# `unfinished` holds the starts on the node that had no result before it went down.
Outage = collections.namedtuple("Outage", "from_ms until_ms unfinished")

PERIOD_MS, TASK_COUNT = 3000, 6
CLAIM_AHEAD_MS = 12000  # how far ahead a node may have claimed runs when it goes down
SCHEDULES = {"interval": ("--every", "3s"), "cron": ("--cron", "*/3 * * * * *"),
             "on-worker": ("--every", "3s", "--node", "w"), "voted": ("--every", "3s", "--at-most-once")}


def now_ms():
    return round(time.time() * 1000)


class ReleaseUpgrade(fleet_case.FleetCase):
    version = released.PREVIOUS

    def setUp(self):
        self.old = released.binary(self.version)
        self.witness = pathlib.Path(self.fleet.path("witness"))
        self.witness.touch()
        self.outages, self.results, self.edit_count = [], set(), 0
        self.a = self.fleet.node("a")
        for name in "abcw":
            self.fleet.node(name).agent_options = ["--slots", "16"]
        self.fleet.first_node("a", binary=self.old)
        self.b, self.c = (self.fleet.join(name, self.a, binary=self.old) for name in "bc")
        self.w = self.fleet.join("w", self.a, "--worker", binary=self.old)
        self.peers = (self.a, self.b, self.c)
        self.await_members()
        self.a.run("voters", "set", "a", "b", "c")
        self.await_voters()

    # ---- observing ----

    def noted(self, work, then="true"):
        """Returns the options of a command that reports to the witness."""
        return "--shell", (f"echo ${{KATYDID_BATCH:-${{KATYDID_JOB#*/}}}} {work} $KATYDID_NODE $KATYDID_RUN $$ >>{self.witness}; "
                           f"echo output of $KATYDID_RUN; {then}")

    def starts(self, job=None):
        starts = [Start(*line.split()) for line in self.witness.read_text().split("\n")[:-1]]
        return [start for start in starts if job in (None, start.job)]

    def running(self, job):
        return [start for start in self.starts(job) if processes.is_running(int(start.pid))]

    def successes(self, node):
        return {(job, row["run"], row["node"], row["due"], row["ended"]) for job in (*SCHEDULES, "chained", "edited")
                for row in node.runs(job, status=None) if row["outcome"] == "ok"}

    def is_worker_attached(self):
        """Returns True if the worker holds only its own jobs."""
        return True

    def await_members(self):
        nodes = self.fleet.nodes.values()
        wanted = {(node.name, "alive", node.ask("version")["version"]) for node in nodes}
        for node in nodes:
            fleet.wait_until(lambda: wanted == {(row["name"], row["state"], row["version"]) for row in node.ask("members")["items"]},
                             90, f"{node} sees {wanted}")

    def await_voters(self):
        fleet.wait_until(lambda: self.a.ask("voters", status=None)["available"] == 3, 120, "all voters can vote")

    def await_progress(self):
        since = history.text_of(now_ms())
        for job in SCHEDULES:
            fleet.wait_until(lambda: any(start.work > since for start in self.starts(job)), 120, f"{job} runs")
        fleet.wait_until(lambda: len(self.running("service")) == 1, 120, "the service runs once")
        fleet.wait_until(lambda: sorted(start.node for start in self.running("daemon")) == list("abcw"), 120,
                         "the daemon runs once on each node")

    # ---- acting ----

    def add_load(self):
        for job, options in SCHEDULES.items():
            self.a.add(job, *options, "--catch-up", "all", "--busy", "allow", *self.noted("$KATYDID_DUE"))
        self.a.add("chained", "--after", "interval", "--busy", "queue", "--rate", "4000", *self.noted("$KATYDID_UPSTREAM_DUE"))
        self.a.add("edited", "--workers", *self.noted("$EDIT"))
        self.a.add("service", "--restart", "always", *self.noted("$KATYDID_RUN", "exec sleep 3600"))
        self.a.add("daemon", "--restart", "always", "--spread", "all", "--workers", *self.noted("$KATYDID_RUN", "exec sleep 3600"))

    def edit(self, editor, executor):
        self.edit_count += 1
        value = f"edit-{self.edit_count}"
        editor.run("set", "cron", "--env", f"EDIT={value}")
        editor.run("set", "edited", "--env", f"EDIT={value}")
        for node in self.fleet.nodes.values():
            count = 1 if node is self.w and self.is_worker_attached() else 2
            fleet.wait_until(lambda: node.run("export").stdout.count(value) == count, 60, f"{node} has {value}")
        editor.run("run", "edited", "--on", executor.name, "--wait")
        self.assertEqual(self.starts("edited")[-1][:3], ("edited", value, executor.name))

    def replace_hot(self, node):
        services = self.running("service") + self.running("daemon")
        node.binary = None
        self.assertEqual(node.ask("restart")["former_version"], self.version)
        self.assertTrue(processes.may_run(node.runner, fleet.BINARY))  # the versions may be equal
        self.await_progress()
        self.assertEqual(self.running("service") + self.running("daemon"), services)

    def replace_cold(self, node, end, from_ms):
        end()
        finished = {result[1] for result in self.results}
        unfinished = {start for start in self.starts() if start.node == node.name and start.run not in finished}
        node.binary = None
        node.start()
        self.await_voters()
        self.outages.append(Outage(from_ms, now_ms() + CLAIM_AHEAD_MS, unfinished))
        self.await_progress()

    def upgrade(self, node, end=None):
        """Upgrades a node in the middle of an at-most-once run and of a batch. `end` takes it down first."""
        gate, held, batch = pathlib.Path(self.fleet.path(f"gate-{node}")), f"held-{node}", f"batch-{node}"
        hold = f"until [ -e {gate} ]; do sleep 0.5; done"
        self.b.add(held, "--node", node.name, "--at-most-once", *self.noted("once", hold))
        self.b.run("run", held)
        self.b.run("submit", *fleet.USER, "--batch", batch, "--each-line", "-", "--workers", "--demand", "slots=9",
                   *self.noted("$1", hold), stdin="".join(f"{task}\n" for task in range(TASK_COUNT)))
        fleet.wait_until(lambda: self.starts(held) and len(self.starts(batch)) >= 4, 90, "each node runs a task")
        for new in [other for other in self.peers if not other.binary][:1]:
            self.check_pause(new, batch)
        self.results |= self.successes(self.b)
        if end:
            self.replace_cold(node, end, max(history.ms_of(result[3]) for result in self.results if result[0] == "voted"))
        else:
            self.replace_hot(node)
        self.await_members()
        gate.touch()
        self.a.run("wait", batch)
        self.assertEqual({int(start.work) for start in self.starts(batch)}, set(range(TASK_COUNT)))
        rows = fleet.wait_until(lambda: self.a.ended(held), 90, f"{held} has ended")
        self.assertEqual([row["outcome"] for row in rows], ["lost" if end else "ok"])
        self.a.run("rm", held)
        self.edit(self.a, self.c)
        self.edit(self.c, node)
        self.check_no_repeats()

    # ---- judging ----

    def push(self, data, *options):
        command = self.a.command("exec", *fleet.USER, "--workers", *options, "--shell", f"cat >{self.witness}.$KATYDID_NODE")
        answer = subprocess.run(command, input=data, capture_output=True, env=self.fleet.environment, check=False)
        return answer, [self.witness.with_suffix(f".{name}").read_bytes() for name in "abcw"]

    def check_input_on_old_nodes(self):
        for data in b"text", b"\0":
            self.assertEqual(self.push(data)[1], 4 * [data])

    def check_pause(self, new, batch):
        new.run("pause", batch)
        new.run("resume", batch)

    def check_no_repeats(self):
        latest, excused = {}, {start for outage in self.outages for start in outage.unfinished}
        for start in self.starts():
            if earlier := latest.get((start.job, start.work)):
                may_repeat = earlier in excused and earlier.run != start.run and not start.job.startswith(("voted", "held"))
                self.assertTrue(may_repeat, f"{start} repeats {earlier}")
            latest[start.job, start.work] = start

    def find_missing(self, job, until_ms):
        """Returns the due times that lack a start in the witness file or a success in the history."""
        started = {history.ms_of(start.work) for start in self.starts(job)}
        wanted = set(range(min(started), until_ms, PERIOD_MS))
        if job == "chained":
            return wanted - started
        rows = history.due_times(self.a.runs(job, status=None))
        done = started & {due for due, row in rows if row["outcome"] == "ok"}
        given_up = {due for due, row in rows if job == "voted" and row["outcome"] == "lost" and
                    any(outage.from_ms < due < outage.until_ms for outage in self.outages)}
        return wanted - done - given_up

    def await_empty(self, find, what):
        try:
            fleet.wait_until(lambda: not find(), 60, what)
        except AssertionError as error:
            self.fail(f"{error}; found: {find()}")

    def test_node_by_node(self):
        self.add_load()
        self.await_progress()
        self.edit(self.b, self.w)
        self.upgrade(self.a)
        self.check_input_on_old_nodes()
        self.upgrade(self.b, self.b.kill)
        self.upgrade(self.w)
        self.upgrade(self.c, self.c.stop)
        until_ms = now_ms()
        for job in (*SCHEDULES, "chained"):
            self.await_empty(lambda: self.find_missing(job, until_ms), f"{job} has run for every due time")
        for node in self.peers:
            self.await_empty(lambda: self.results - self.successes(node), f"{node} lists every earlier result")
            for job in SCHEDULES:
                run = self.starts(job)[0].run
                self.assertIn(f"output of {run}", node.run("logs", run).stdout)
        for node in self.fleet.nodes.values():
            self.await_empty(lambda: node.status()["findings"], f"the status of {node} is clean")
        self.check_no_repeats()
        self.report("starts", len(self.starts()))


@suite.nightly
class FirstReleaseUpgrade(ReleaseUpgrade):
    """1.0.0 lacks attached workers, binary input and paused batches."""

    version = "1.0.0"

    def is_worker_attached(self):
        return not any(node.binary for node in self.fleet.nodes.values())

    def check_input_on_old_nodes(self):
        self.assertEqual(self.push(b"text")[1], 4 * [b"text"])
        answer, files = self.push(b"\0")
        self.assertEqual((answer.returncode, sorted(answer.stderr.split()[-3:]), files), (1, [b"b", b"c", b"w"], 4 * [b"text"]))
        answer, files = self.push(b"\0", "--rolling", "1", *(f"--not-node={name}" for name in "bcw"))
        self.assertEqual((answer.returncode, files), (0, [b"\0", *3 * [b"text"]]))

    def check_pause(self, new, batch):
        self.assertIn("older version", new.run("pause", batch, status=fleet.FAILED).stderr)


class SmallFleets(fleet_case.FleetCase):
    version = released.PREVIOUS

    def setUp(self):
        self.old = released.binary(self.version)
        self.witness = pathlib.Path(self.fleet.path("witness"))

    def check_single_node(self, replace):
        """Without a peer to copy from, only the data directory can supply the jobs and their history."""
        node = self.fleet.first_node(binary=self.old)
        command = ("--shell", f"echo $KATYDID_RUN | tee -a {self.witness}")
        node.add("job", "--at", "now", "--event", "ping", "--busy", "queue", *command)
        node.run("run", "job", "--wait")
        node.run("emit", "ping", "--wait")
        node.run("submit", *fleet.USER, "--batch", "batch", "--wait", *command)
        fleet.wait_until(lambda: len(node.ended("job", "ok")) == 3, 60, "each cause has run")
        node.add("last", "--", "true")  # its acknowledgement follows a sync of the results
        runs, jobs = self.witness.read_text().split(), node.run("export").stdout
        replace(node)
        node.run("run", "job", "--wait")
        node.run("wait", "batch")
        self.assertEqual(node.run("export").stdout, jobs)
        self.assertEqual([node.run("logs", run).stdout.strip() for run in runs], runs)
        self.assertEqual([row["outcome"] for row in node.runs("job")], 4 * ["ok"])
        self.assertEqual(self.witness.read_text().split()[:-1], runs)
        self.assertEqual(node.status()["findings"], [])

    def test_single_node_hot(self):
        def replace(node):
            node.binary = None
            node.run("restart")
        self.check_single_node(replace)

    def test_single_node_killed(self):
        def replace(node):
            node.kill()
            node.binary = None
            node.start()
        self.check_single_node(replace)


@suite.nightly
class SmallFleetsOfFirstRelease(SmallFleets):
    version = "1.0.0"

    def test_an_old_agent_refuses_new_requests_at_once(self):
        node = self.fleet.first_node(binary=self.old)
        node.binary = None
        for command in ("history",), ("add", "job", *fleet.USER, "--attach", __file__, "--", "true"):
            self.assertRegex(node.run(*command, status=fleet.FAILED).stderr, "version 1.0.0 .* upgrade it")

    def test_no_command_uses_a_selection_that_an_old_agent_ignored(self):
        node = self.fleet.first_node(binary=self.old)
        node.run("submit", *fleet.USER, "--batch", "batch", "--each-line", "-", "--wait", "--shell", "echo task $1; exit $1",
                 stdin="0\n1\n2\n", status=None)
        node.binary = None
        for command in ("wait", "batch:1"), ("logs", "batch:1"), ("retry", "batch:2", "--failed"):
            with self.subTest(command):
                answer = node.run(*command, status=fleet.FAILED)
                self.assertRegex(answer.stderr, "version 1.0.0 .* upgrade it")
                self.assertEqual(answer.stdout, "")
        node.run("timeline", "--since", "1h")  # a search that the agent has not cut off
        node.run("restart")
        node.run("wait", "batch:1")

    @released.may_join
    def test_unseen_old_node_does_not_run_without_input(self):
        new = self.fleet.first_node("new")
        old = self.fleet.join("old", new, binary=self.old, start=False)
        answer = new.run("--json", "exec", *fleet.USER, "--within", "1h", "--shell", f"cat >{self.witness}.$KATYDID_NODE",
                         stdin="\0", status=fleet.PARTIAL)
        self.assertRegex(answer.stderr, "old .* binary-stdin")
        old.start()
        fleet.wait_until(lambda: old.ended(json.loads(answer.stdout)["name"]), 60, "old has caught up")
        old.run("exec", *fleet.USER, "--node", "old", "--", "true")
        self.assertEqual(self.witness.with_suffix(".new").read_text(), "\0")
        self.assertFalse(self.witness.with_suffix(".old").exists())
        old.binary = None
        old.run("restart")
        copy = self.witness.with_suffix(".old")
        fleet.wait_until(lambda: copy.exists() and copy.read_text() == "\0", 60, "the upgraded node gets the input")


if __name__ == "__main__":
    fleet_case.main()
