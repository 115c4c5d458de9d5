# test_queue_command.py - how the command line shows run queues, and which resource demands it refuses.
import datetime
import os
import re
import time

import fleet
import fleet_case

NEVER = ("--cron", "0 0 29 2 *")
QUERY_TIMEOUT_S = 2  # how long the agent waits for another node's reply


class Queues(fleet_case.FleetCase):
    def start(self, *options):
        self.one = self.fleet.node("one")
        self.one.init()
        self.one.start(*options)

    def join(self, *options):
        two = self.fleet.join("two", self.one, "--label", "site=b", start=False)
        two.start(*options)
        member_states = lambda node: [bool(row["capacity"]) and row["state"] for row in node.ask("members")["items"]]
        fleet.wait_each([self.one, two], lambda node: member_states(node) == ["alive"] * 2, 30, "the nodes are connected")
        return two

    def request_run(self, job, *options, node="one"):
        """Requests a run that blocks until release() is called. Returns once the run is queued."""
        gate = self.fleet.path(job)
        self.one.add(job, *NEVER, "--node", node, *options, "--", "sh", "-c", f"until [ -e {gate} ]; do sleep 0.1; done")
        self.one.run("run", job)
        fleet.wait_until(lambda: (run := self.turn(job)) and run["waits_for_code"] != "waits_for_records", 30,
                         f"{job} is in a run queue")

    def release(self, job):
        open(self.fleet.path(job), "w", encoding="utf-8").close()
        return fleet.wait_until(lambda: self.one.ended(job, "ok"), 30, f"{job} has ended")[0]

    def turn(self, job):
        return next((run for node in self.one.ask("queue")["items"] for run in node["runs"] if run["job"] == job), None)

    def test_backlog_is_shown_with_what_it_waits_for(self):
        self.start()
        self.request_run("backup", node="one")
        for _ in range(2):
            self.one.run("run", "backup")
        fleet.wait_until(lambda: self.one.run("queue").stdout.count("the job's earlier runs") == 2, 30, "both wait")
        runs = self.one.ask("queue")["items"][0]["runs"]
        self.assertEqual([run["waits_for_code"] for run in runs], [None, "waits_for_turn", "waits_for_turn"])
        self.release("backup")
        fleet.wait_until(lambda: len(self.one.ended("backup", "ok")) == 3, 30, "three requests give three runs")

    def test_one_run_of_the_backlog_can_be_cancelled(self):
        self.start()
        gate = self.fleet.path("deploy")
        self.one.add("deploy", "--event", "go", "--shell", f"until [ -e {gate} ]; do sleep 0.1; done")
        for _ in range(6):
            self.one.run("emit", "go")
        last = fleet.wait_until(lambda: self.one.ask("queue")["items"][0]["runs"][5:], 30, "all are listed")
        self.one.run("cancel", last[0]["run"])
        fleet.wait_until(lambda: self.one.ended("deploy", "cancelled"), 30, "the run is cancelled")
        self.release("deploy")
        fleet.wait_until(lambda: len(self.one.ended("deploy", "ok")) == 5, 30, "the others run")
        self.assertIsNone(self.turn("deploy"))

    def test_run_queued_on_one_node_is_shown_on_all(self):
        self.start()
        self.join("--slots", "1", "--queue", "fifo")
        self.request_run("backup", "--priority", "80", "--length", "50s", node="two")
        self.request_run("report", "--length", "10s", node="two")
        self.request_run("mail", node="two")

        shown = self.one.run("queue").stdout
        self.assertRegex(shown, r"one: priority\S* \(the fleet's\); slots 0/\d+.*; 0 running, 0 waiting")
        self.assertRegex(shown, r"two: fifo \(its own\); slots 1/1.*; 1 running, 2 waiting")
        self.assertRegex(shown, r"backup +running +80 .* 50s stated")
        self.assertRegex(shown, r"report +waiting +50 .* 10s stated .* backup \(80\)")
        self.assertRegex(shown, r"mail +waiting +50 .* unknown .*~.* report \(50\)")
        self.assertIn("and 2 more", self.one.run("queue", "--limit", "1").stdout)
        (two,) = self.one.ask("queue", "--node", "two", "--limit", "2")["items"]
        self.assertEqual(([run["job"] for run in two["runs"]], two["more"]), (["backup", "report"], 1))
        self.assertEqual((two["capacity"]["slots"], two["used"]["slots"], two["is_own"]), (1, 1, True))

        sentence = r"waiting for .* behind backup, priority 80; expected to start .*, end "
        for command in (["runs"], ["runs", "report"], ["why", "report"], ["jobs"]):
            self.assertRegex(self.one.run(*command).stdout, sentence, command)
        self.assertEqual(self.one.runs("report")[0]["queue"]["behind"], "backup")
        self.assertEqual(self.one.ask("why", "report")["queue"]["state"], "waiting")
        states = {job["name"]: [run["state"] for run in job["queue"]] for job in self.one.ask("jobs")}
        self.assertEqual(states, {"backup": ["running"], "report": ["waiting"], "mail": ["waiting"]})

        self.release("backup")
        row = self.release("report")
        self.assertGreater(row["waited_ms"], 0)
        self.assertIsNone(row["queue"])
        self.assertIsNotNone(row["start_error_ms"])
        self.assertIsNotNone(row["end_error_ms"])
        self.assertRegex(self.one.run("runs", "report", "--long").stdout,
                         r"TOOK +WAITED +FROZEN +CPU +MEMORY +WRITTEN +START-OFF +END-OFF +RUN")

    def test_frozen_time_is_reported_separately_from_run_time(self):
        self.start("--slots", "1", "--queue", "srtf")
        self.request_run("long", "--length", "1h")
        fleet.wait_until(lambda: self.one.runs("long")[0]["started"], 30, "long has begun")
        self.request_run("short", "--length", "1m")
        fleet.wait_until(lambda: self.turn("long")["frozen_ms"] > 500, 30, "long is frozen")
        for command in (["runs"], ["why", "long"], ["jobs"]):
            self.assertRegex(self.one.run(*command).stdout, r"frozen for .*, having run ", command)
        self.release("short")
        row = self.release("long")
        self.assertGreater(row["frozen_ms"], 500)
        whole_ms = unix_ms(row["ended"]) - unix_ms(row["started"])
        self.assertEqual(row["took_ms"], whole_ms - row["frozen_ms"])

    def test_a_node_that_does_not_answer_is_named_and_the_others_are_shown(self):
        self.start("--slots", "1")
        two = self.join()
        self.request_run("first")
        self.request_run("second")
        self.request_run("far", node="two")
        two.freeze()
        begun = time.monotonic()
        self.assertIn("behind first", self.one.run("jobs").stdout)
        self.report("jobs beside a silent node", time.monotonic() - begun, "s", f"about {QUERY_TIMEOUT_S}")
        self.assertIn("behind first", self.one.run("runs", status=fleet.PARTIAL).stdout)
        answer = self.one.ask("queue", status=fleet.PARTIAL)
        self.assertEqual(([node["node"] for node in answer["items"]], answer["unreachable"]), (["one"], ["two"]))
        two.thaw()

    def test_root_key_sets_fleet_wide_discipline(self):
        self.start()
        self.join("--queue", "fifo")
        self.one.run("queue", "--set", "round-robin:2s")
        disciplines = lambda: [node["discipline"] for node in self.one.ask("queue")["items"]]
        fleet.wait_until(lambda: disciplines() == ["round-robin:2s", "fifo"], 30, "the fleet setting applies to nodes without their own")

        for wrong in (["--set", "lottery"], ["--set", "fifo:1s"], ["--set", "sjf", "--node", "one"], ["--root", "x"],
                      ["--limit", "1001"], ["--node", "no name"]):
            self.assertEqual(len(self.one.run("queue", *wrong, status=fleet.USAGE).stderr.splitlines()), 1, wrong)
        self.assertIn("three", self.one.run("queue", "--node", "three", status=fleet.NOT_FOUND).stderr)
        away = self.fleet.path("away.key")
        os.rename(os.path.join(self.fleet.keys, "root.key"), away)
        self.assertIn("no root key", self.one.run("queue", "--set", "sjf", status=fleet.FAILED).stderr)
        self.one.run("queue", "--set", "sjf", "--root", away)
        fleet.wait_until(lambda: disciplines() == ["sjf:5m", "fifo"], 30, "the later setting applies")

    def refusal(self, *options):
        return self.one.run("add", "big", *NEVER, *fleet.USER, *options, "--", "true", status=fleet.FAILED).stderr

    def test_a_demand_that_fits_no_node_is_refused(self):
        self.start("--slots", "2", "--resource", "modem=1")
        two = self.join("--slots", "3", "--resource", "gpu=1")
        capacities = {row["name"]: row["capacity"] for row in self.one.ask("members")["items"]}
        self.assertEqual((capacities["two"]["gpu"], capacities["one"]["slots"]), (1, 2))

        self.assertIn("big: gpu=2 does not fit on any node; the closest match is two with gpu=1;",
                      self.refusal("--demand", "gpu=2"))
        self.assertIn("the closest match is two with slots=3; request less, or start an agent with --slots 4",
                      self.refusal("--demand", "slots=4"))
        self.assertIn("with no tape", self.refusal("--demand", "tape=1"))
        self.assertIn("does not fit on any node;", self.refusal("--demand", "gpu=1", "--demand", "modem=1"))
        self.assertIn("that the job may run on; the closest match is one with no gpu",
                      self.refusal("--demand", "gpu=1", "--node", "one"))
        self.assertIn("match is two with no modem", self.refusal("--demand", "modem=1", "--where", "site=b"))

        two.kill()
        self.one.add("fits", *NEVER, "--demand", "gpu=1", "--", "true")
        jobs = self.one.run("export").stdout
        more = re.sub(r"(gpu\W+)1", r"\g<1>2", jobs)
        self.assertIn("fits: gpu=2 does not fit", self.one.run("apply", "-", stdin=more, status=fleet.FAILED).stderr)
        self.fleet.environment.update(EDITOR="sed -i -E 's/(gpu[^0-9]+)1/\\12/'", TMPDIR=self.fleet.folder)
        self.assertRegex(self.one.run("edit", "fits", status=fleet.FAILED).stderr, r"does not fit.*\n.*your text is in")
        self.assertEqual(self.one.run("export").stdout, jobs)


def unix_ms(text):
    return round(datetime.datetime.fromisoformat(text).timestamp() * 1000)


if __name__ == "__main__":
    fleet_case.main()
