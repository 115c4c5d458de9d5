# test_fair_shares.py - whoever fills a shared table is refused and named, and the others go on.
import concurrent.futures
import contextlib
import os
import pathlib
import select
import signal
import socket
import struct
import time
import urllib.parse

import control
import fleet
import fleet_case
import needs
import processes
from webhook import post


class Shares(fleet_case.FleetCase):
    def start(self, *options):
        self.node = self.fleet.node("one")
        self.node.init()
        self.node.start(*options)
        self.guest = ("--operator", self.node.operator("guest", "--namespace", "lab", *fleet.USER))

    def status(self):
        return " ".join(self.node.run("status", status=None).stdout.split())

    def expect(self, owner, table):
        fleet.wait_until(lambda: f"{owner} has used up its share of {table}" in self.status(), 60, f"`status` names {owner}")

    def apply(self, jobs):
        text = "katydid: 1\njobs:\n" + "".join(f"  lab/j{i}: {{{job}, run: ['true']}}\n" for i, job in enumerate(jobs))
        self.node.run("apply", "-", *self.guest, *fleet.USER, stdin=text)

    def test_runs_of_requests_have_a_share_of_the_disk(self):
        self.start("--store-size", "512K")
        self.node.add("audit", "--", "true")
        self.node.run("add", "lab/x", *self.guest, *fleet.USER, "--shell", "printf v=%03900d 1 >$KATYDID_OUTPUT")
        count = 0
        while not (last := self.node.run("run", "lab/x", "--wait", *self.guest, status=None)).returncode:
            count += 1
        self.assertIn("the disk for waiting runs", last.stderr)
        self.assertGreater(count, 25)  # a quarter of the store
        self.expect("key guest", "the disk for waiting runs")
        self.node.run("cancel", "lab/x", *self.guest)
        self.node.run("run", "audit", "--wait")

    def test_events_erase_no_history(self):
        self.start("--store-size", "256K")
        self.node.add("audit", "--", "true")
        self.node.run("run", "audit", "--wait")
        jobs = [f"note: x, env: {{A: x{os.urandom(10000).hex()}}}" for _ in range(20)]
        for count in range(3, 22, 3):  # one key's share of the history of changes holds three of these
            self.guest = ("--operator", self.node.operator(f"guest{count}", "--namespace", "lab", *fleet.USER))
            self.apply(jobs[:count])
        flooded, = self.node.run("hook", "add", "lab/j0", *self.guest).stdout.split()
        calm, = self.node.run("hook", "add", "audit").stdout.split()
        self.node.run("pause", "lab/j0")  # a request takes space only until its run has ended
        answers = [post(flooded, "x" * 4096) for _ in range(30)]
        self.assertEqual([answers[0], answers[-1]], [(202, "accepted"), (429, "too_many_events")])
        self.expect("webhook lab/j0", "the disk")
        self.assertEqual(len(self.node.ended("audit", "ok")), 1)
        self.assertEqual(post(calm, "x"), (202, "accepted"))
        self.node.run("rm", "lab/j0")
        self.assertNotIn("its share", self.status())

    def test_backfills(self):
        self.start()
        since = "--from", time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - 900 * 86400))
        self.node.add("lab/a", "--daily", "12:00", "--", "sleep", "600")
        for _ in range(2):
            self.node.run("run", "lab/a", *since, *self.guest)
        self.assertIn("share of waiting manual and backfill", self.node.run("run", "lab/a", *since, *self.guest, status=fleet.FAILED).stderr)
        self.node.run("run", "lab/a", *since)
        fleet.wait_until(lambda: len(self.node.runs("lab/a")) > 2600, 60, "the owner's backfill is claimed")
        self.node.add("lab/b", "--daily", "12:00", "--where", "no=node", "--", "true")  # no due time is claimed
        with concurrent.futures.ThreadPoolExecutor(18) as pool:  # each waits 2 s for its claims
            answers = list(pool.map(lambda _: self.node.run("run", "lab/b", *since, *self.guest, status=None), range(36)))
        self.assertEqual(sum("the job table" in answer.stderr for answer in answers), 1)  # 37 fit into a day

    def test_triggers(self):
        self.start()
        node, guest = self.node, (*self.guest, *fleet.USER)
        self.apply(["after: main/x*"] * 31)
        self.assertIn("--triggers", node.run("add", "lab/more", *guest, "--after", "main/x*", "--", "true", status=fleet.FAILED).stderr)
        node.run("add", "lab/wide", *guest, "--daily", "03:00", "--shards", "256", "--", "true")
        node.run("rm", "lab/wide")
        node.run("key", "grant", "guest", "--triggers", "1024")
        node.run("add", "lab/more", *guest, "--after", "main/x*", "--", "true")
        node.run("key", "grant", "guest", "--triggers", "1000")
        node.run("set", "lab/more", *self.guest, "--note", "an edit that adds nothing")
        node.run("add", "lab/last", *guest, "--", "true", status=fleet.FAILED)
        node.run("rm", "lab/more", *self.guest)
        node.run("add", "lab/last", *guest, "--", "true")

    def test_the_search_for_earlier_steps_has_a_budget(self):
        self.start()
        self.guest = ("--operator", self.node.operator("wide", "--namespace", "lab", "--triggers", "10000", *fleet.USER))
        idle = "".join(f"  lab/{'a' * 58}{i}: {{run: [echo, a{i}]}}\n" for i in range(450))
        self.node.run("apply", "-", "--source", "idle", *self.guest, *fleet.USER, stdin="katydid: 1\njobs:\n" + idle)
        patterns = ", ".join(f"'lab/*{'a' * 28}{last}'" for last in "bcdefghijklmnopq")
        self.apply([f"after: {{jobs: [{patterns}], wait: any}}"] * 4 + ["after: {jobs: [lab/j0, lab/j1, lab/j2, lab/j3], wait: any}", "after: lab/j4"])
        answer = self.node.run("run", "lab/j4", "--chain", status=fleet.FAILED)
        self.assertIn("are followed", " ".join((answer.stdout + answer.stderr).split()))

    def test_alert_channels_count_as_many_triggers(self):
        self.start()
        self.apply(["alert: {on: [jobs]}"] * 5)
        self.assertIn("--triggers", self.node.run("add", "lab/more", *self.guest, *fleet.USER, "--", "true", status=fleet.FAILED).stderr)

    def test_so_do_the_event_patterns_of_workers(self):
        self.start()
        self.apply(["event: 'lab/go*', workers: yes"] * 31)
        self.assertIn("--triggers", self.node.run("add", "lab/more", "--event", "lab/go*", "--workers", *self.guest, *fleet.USER, "--", "true",
                                                  status=fleet.FAILED).stderr)

    def test_a_worker_brings_no_flood_of_triggers(self):
        self.start()
        peer = self.node
        worker = self.fleet.join("box", peer)  # as a worker it would refuse the edit
        self.apply(["node: box"])
        fleet.wait_until(lambda: "lab/j0" in worker.run("jobs").stdout, 30, "the worker knows the job")
        peer.stop()
        worker.run("set", "lab/j0", *self.guest, "--node", peer.name, "--after", "lab/e4*")
        worker.stop()
        peer.start()
        peer.run("role", "box", "worker")
        peer.run("key", "grant", "guest", "--triggers", "1")
        worker.start()
        fleet.wait_until(lambda: "on worker box wait there, because key guest" in self.status(), 60, "`status` names the worker")
        self.assertNotIn("compromised", self.status())
        self.assertNotIn("lab/e4", peer.run("export", "lab/j0").stdout)
        peer.run("key", "grant", "guest", "--triggers", "32")
        fleet.wait_until(lambda: "lab/e4" in peer.run("export", "lab/j0").stdout, 120, "the edit arrives")

    def test_pace(self):
        self.start()
        node = self.node
        self.apply(["event: lab/go"] * 60)
        node.add("own", "--event", "lab/go", "--", "true")
        node.run("key", "grant", "guest", "--triggers", "1")
        node.run("emit", "lab/go", *self.guest)
        self.assertIn("runs per second", node.run("emit", "lab/go", *self.guest, status=fleet.FAILED).stderr)
        self.expect("key guest", "runs per second")
        fleet.wait_until(lambda: node.ended("own", "ok"), 30, "another key's job runs")
        self.assertFalse(node.ended("lab/j0", "ok"))
        node.run("key", "grant", "guest", "--triggers", "1000")
        fleet.wait_until(lambda: node.ended("lab/j0", "ok"), 30, "the waiting run starts")

    def test_a_follower_of_another_namespace_leaves_the_pace_to_its_key(self):
        self.start()
        node = self.node
        self.apply(["event: main/go"] * 4)
        node.run("key", "grant", "guest", "--triggers", "2")
        for _ in range(20):
            node.run("emit", "go")
            node.run("emit", "lab/unrelated", *self.guest)
        fleet.wait_until(lambda: any(node.ended(f"lab/j{i}", "ok") for i in range(4)), 30, "a follower runs")

    def test_the_preparation_of_a_release_counts_towards_the_pace(self):
        self.start()
        self.node.run("key", "grant", "guest", "--triggers", "4")
        self.node.run("add", "lab/app", *self.guest, *fleet.USER, "--ensure", "--rolling", "1", "--when", "command=false",
                      *(f"--env=V{i}={'x' * 1000}" for i in range(25)), "--", "true")
        self.expect("key guest", "runs per second")

    def test_so_does_the_review_of_a_large_service(self):
        self.start()
        self.node.run("key", "grant", "guest", "--triggers", "4")
        self.node.run("add", "lab/app", *self.guest, *fleet.USER, "--restart", "always", "--where", "no=where",
                      *(f"--env=V{i}={'x' * 1000}" for i in range(25)), "--", "true")
        self.expect("key guest", "runs per second")

    def test_conditions_that_stay_false_have_a_pace_of_their_own(self):
        self.start()
        self.node.run("key", "grant", "guest", "--triggers", "4")
        self.apply(["when: {link: absent0}, wait_limit: 1h, spread: shards 16", "note: calm"])
        self.node.run("run", "lab/j0")
        time.sleep(4)  # for which the shards themselves count
        self.expect("key guest", "runs per second")
        self.node.run("run", "lab/j1", "--wait")

    def test_a_job_among_the_alert_channels_takes_a_slot(self):
        self.start("--slots", "2")
        key = self.node.operator("alerts", "--namespace", "notify", *fleet.USER)
        self.node.add("notify/many", "--operator", key, "--shards", "2", "--", "sleep", "600")
        self.node.run("run", "notify/many")
        fleet.wait_until(lambda: "'is_slot_reserved': True" in str(self.node.ask("queue")), 30, "the second shard waits")

    def test_a_run_moves_past_the_long_queue_of_a_key(self):
        self.start("--slots", "1")
        two = self.fleet.join("two", self.node)
        fleet.wait_until(lambda: self.node.status()["members"]["alive"] == 2, 30, "both are online")
        self.node.add("lab/many", *self.guest, "--node", "one", "--shards", "80", "--", "sleep", "600")
        self.node.run("run", "lab/many")
        for job in map("own{}".format, range(6)):  # each node owns some
            self.node.add(job, "--", "true")
            two.run("run", job, "--wait")

    def test_a_step_after_a_webhook_leaves_a_slot(self):
        self.start("--slots", "3")
        self.node.add("hooked", "--", "true")
        self.node.add("build", "--after", "hooked", "--busy", "allow", "--", "sleep", "600")
        self.check_a_slot_is_left()

    def test_so_does_a_job_after_a_pattern(self):
        self.start("--slots", "3")
        self.node.add("hooked", "--", "true")
        self.node.add("other/build", "--after", "main/*", "--busy", "allow", "--", "sleep", "600")
        self.check_a_slot_is_left()

    def test_so_do_the_tasks_after_a_webhook(self):
        self.start("--slots", "3")
        self.node.add("hooked", "--", "true")
        self.node.add("build", "--after", "hooked", "--spread", "shards 8", "--", "sleep", "600")
        self.check_a_slot_is_left()

    def test_so_do_several_steps_together(self):
        self.start("--slots", "3")
        self.node.add("hooked", "--", "true")
        for name in "abc":
            self.node.add(name, "--after", "hooked", "--", "sleep", "600")
        self.check_a_slot_is_left()

    def test_so_does_a_step_after_two_webhooks(self):
        self.start("--slots", "3")
        self.node.add("first", "--", "true")
        self.node.run("hook", "add", "first")
        self.node.add("hooked", "--busy", "allow", "--shell", f"! mkdir {self.fleet.path('once')} && sleep 600; true")
        for name in "ab":
            self.node.add(name, "--after", "first", "--after", "hooked", "--wait", "any", "--", "sleep", "600")
        self.node.add("own", "--", "true")
        url, = self.node.run("hook", "add", "hooked").stdout.split()
        post(url, "a")
        fleet.wait_until(lambda: all(self.node.ask("runs", name)["items"] for name in "ab"), 30, "the steps have begun")
        post(url, "b")
        fleet.wait_until(lambda: "leaves one" in " ".join(self.node.run("queue").stdout.split()), 30, "a request waits")
        self.node.run("run", "own", "--wait")

    def test_a_webhook_leaves_a_slot(self):
        self.start("--slots", "3")
        self.node.add("hooked", "--busy", "allow", "--", "sleep", "600")
        self.check_a_slot_is_left()

    def test_so_do_the_events_and_requests_of_a_key(self):
        self.start("--slots", "3")
        self.node.add("lab/build", "--event", "lab/push", "--busy", "allow", "--", "sleep", "600")
        for _ in range(2):
            self.node.run("emit", "lab/push", *self.guest)
            self.node.run("run", "lab/build", *self.guest)
        self.check_own_job_runs()

    def test_a_key_that_holds_its_slots_holds_no_group_of_the_jobs_that_it_starts(self):
        self.start("--slots", "3")
        self.node.add("deploy", "--event", "lab/built", "--group", "disk", "--", "true")
        self.node.add("lab/hog", *self.guest, "--restart", "always", "--demand", "slots=2", "--", "sleep", "600")
        fleet.wait_until(lambda: self.node.status()["running"], 30, "the service runs")
        self.node.run("emit", "lab/built", *self.guest)
        fleet.wait_until(lambda: self.node.ended("deploy", "ok"), 30, "the job has freed its group")

    def test_the_runs_of_a_removed_job_count_after_a_restart(self):
        self.start("--slots", "3")
        self.node.add("lab/old", *self.guest, "--shards", "2", "--grace", "10m", "--shell", "trap '' TERM; sleep 600")
        self.node.run("run", "lab/old")
        fleet.wait_until(lambda: self.node.status()["running"] == 2, 30, "the key has its slots")
        self.node.run("rm", "lab/old")
        self.node.run("restart")
        self.node.wait_ready()
        self.node.add("lab/new", *self.guest, "--", "sleep", "600")
        self.node.run("run", "lab/new")
        try:
            fleet.wait_until(lambda: "'is_slot_reserved': True" in str(self.node.ask("queue")), 30, "its next run waits")
        finally:
            self.node.kill()

    def test_a_key_holds_up_a_stop_for_90_seconds_in_all(self):
        systemd, mark = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)), self.fleet.path("mark")
        systemd.bind(self.fleet.environment.setdefault("NOTIFY_SOCKET", self.fleet.path("notify")))
        systemd.settimeout(60)
        self.start()
        self.node.add("lab/slow", *self.guest, "--grace", "1h", "--finally", "true", "--finally-within", "10m", "--shell", f"touch {mark}; sleep 600")
        self.node.run("run", "lab/slow")
        fleet.wait_until(lambda: os.path.exists(mark), 30, "the run has started")
        os.kill(self.node.runner, signal.SIGTERM)
        while not (message := systemd.recv(999)).startswith(b"EXTEND_TIMEOUT_USEC="):
            pass
        self.assertEqual(int(message.split(b"=")[1]), (90 + 30) * 10**6)

    def test_a_listing_searches_a_keys_blackouts_only_briefly(self):
        self.start()
        month = time.gmtime().tm_mon
        for job, key in ("own", ()), ("lab/job", self.guest):  # each hour of this month and the next is a blackout
            self.node.add(job, *key, "--cron", "30 * * * *", "--zone", "UTC", "--blackout", f"0 * * {month},{month % 12 + 1} * for 1h", "--", "true")
        fleet.wait_until(lambda: self.node.ask("show", "own")["next"], 30, "the owner's job has a next run")
        self.assertIsNone(self.node.ask("show", "lab/job")["next"])

    def submit(self, batch, *options, count=1, command="sleep 600"):
        self.node.run("submit", "--batch", batch, *fleet.USER, *options, "--each-line", "-", "--shell", command, stdin="x\n" * count)

    def check_own_batch_runs(self, *options):
        fleet.wait_until(lambda: any(node["runs"] for node in self.node.ask("queue")["items"]), 30, "the key's tasks are claimed")
        for batch in "own", "later":  # by then, the node has reported its free slots
            self.submit(batch, *options, command="true")
            self.node.run("wait", batch, timeout=30)

    def test_tasks_beyond_a_keys_quota_take_no_room_on_another_node(self):
        self.start()
        self.node.run("key", "grant", "guest", "--namespace", "lab", *fleet.USER, "--slots", "1")
        self.fleet.join("box", self.node, "--worker", "--label", "pool=x", start=False).start("--slots", "4")
        pool = "--workers", "--where", "pool=x"
        self.submit("lab/many", *self.guest, *pool, count=9)
        self.check_own_batch_runs(*pool)

    def test_a_keys_batches_hide_no_other_batch(self):
        self.start("--slots", "3")
        for i in range(40):
            self.submit(f"lab/b{i}", *self.guest, "--demand", f"memory={10000 + i}K")
        self.check_own_batch_runs()

    def test_a_key_unites_no_webhooks(self):
        self.start("--slots", "3")
        self.node.add("hooked", "--busy", "allow", "--", "sleep", "600")
        self.node.add("deploy", "--", "true")
        self.node.add("lab/both", *self.guest, "--after", "main/hooked", "--after", "main/deploy", "--wait", "any", "--", "true")
        url, = self.node.run("hook", "add", "deploy").stdout.split()
        self.check_a_slot_is_left()
        post(url, "x")
        fleet.wait_until(lambda: self.node.ended("deploy", "ok"), 30, "the other webhook gets the free slot")

    def test_a_further_grant_lifts_no_limit(self):
        self.start("--slots", "4")
        self.node.operator("other", "--namespace", "shop")
        self.node.add("lab/hog", *self.guest, "--shards", "3", "--", "sleep", "600")
        self.node.run("run", "lab/hog")
        fleet.wait_until(lambda: self.node.status()["running"] == 2, 30, "the key has its slots")
        self.node.operator("third", "--namespace", "mill")
        self.node.add("own", "--", "true")
        self.node.run("run", "own", "--wait")
        self.assertIn("'key_slots': 2", str(self.node.ask("queue")))

    def test_a_key_leaves_a_slot_to_other_keys_with_limits(self):
        self.start("--slots", "4")
        other = "--operator", self.node.operator("other", "--namespace", "shop", *fleet.USER)
        self.node.add("lab/hog", *self.guest, "--restart", "always", "--demand", "slots=3", "--", "sleep", "600")
        fleet.wait_until(lambda: self.node.status()["running"], 30, "the service runs")
        self.node.add("shop/report", *other, "--", "true")
        self.node.run("run", "shop/report")
        fleet.wait_until(lambda: self.node.ended("shop/report", "ok"), 30, "the other key's job runs")

    def test_so_does_a_key_that_may_only_trigger(self):
        self.start("--slots", "3")
        self.node.add("wide", "--shards", "8", "--", "sleep", "600")
        self.node.run("run", "wide", "--operator", self.node.operator("button", "--action", "trigger"))
        self.check_own_job_runs()

    def test_so_does_the_list_of_a_worker(self):
        self.start("--slots", "3")
        self.fleet.join("kiosk", self.node, "--worker")
        self.node.add("list", "--node", "kiosk", "--shell", "printf 'L<<E\\na\\nb\\nc\\nE\\n' > $KATYDID_OUTPUT")
        self.node.add("work", "--after", "list", "--each", "list.L", "--", "sleep", "600")
        self.node.run("run", "list")
        self.check_own_job_runs()

    def test_a_changed_command_counts_for_its_key(self):
        self.start("--slots", "3")
        self.node.add("lab/report", "--", "sleep", "0")
        self.node.add("lab/own", *self.guest, "--demand", "slots=2", "--", "sleep", "600")
        self.node.run("run", "lab/own")
        fleet.wait_until(lambda: self.node.status()["running"], 30, "the key has its slots")
        self.node.run("run", "lab/report", *self.guest, "--", "600")
        fleet.wait_until(lambda: "'is_slot_reserved': True" in str(self.node.ask("queue")), 30, "the override waits")

    def test_so_does_a_later_step_with_its_variables(self):
        self.start("--slots", "2")
        self.node.add("lab/a", "--", "true")
        self.node.add("lab/b", "--after", "lab/a", "--busy", "allow", "--shell", f"touch {self.fleet.path('begun')}; sleep $PAUSE")
        self.node.run("run", "lab/a", *self.guest, "--env", "PAUSE=600")
        fleet.wait_until(lambda: os.path.exists(self.fleet.path("begun")), 30, "the step runs")
        self.node.run("run", "lab/a", *self.guest, "--env", "PAUSE=600")
        fleet.wait_until(lambda: "'is_slot_reserved': True" in str(self.node.ask("queue")), 30, "the key has no more slots")

    def check_own_job_gets_a_turn(self, *busy, jobs):
        self.start("--slots", "2")
        node, gate = self.node, self.fleet.path("gate")
        os.mkfifo(gate)
        turns = self.enterContext(open(gate, "r+b", buffering=0))
        for name in jobs:
            node.add(name, "--event", "go", *busy, "--shell", f"head -c 1 {gate}")
        node.add("own", "--", "true")
        for _ in range(8):
            node.run("emit", "go")
        fleet.wait_until(lambda: node.status()["running"] == 2, 30, "the slots are full")
        node.run("run", "own")
        fleet.wait_until(lambda: "own" in node.run("queue").stdout, 30, "the job waits")
        turns.write(b"x" * (len(jobs) + 1))
        fleet.wait_until(lambda: node.ended("own", "ok"), 30, "the job has had its turn")

    def test_overlapping_runs_take_turns_with_other_jobs(self):
        self.check_own_job_gets_a_turn("--busy", "allow", jobs="a")

    def test_so_do_the_backlogs_of_several_jobs(self):
        self.check_own_job_gets_a_turn(jobs="abc")

    def check_a_slot_is_left(self):
        url, = self.node.run("hook", "add", "hooked").stdout.split()
        for body in "abcd":
            post(url, body)
        self.check_own_job_runs()

    def check_own_job_runs(self):
        self.node.add("own", "--", "true")
        fleet.wait_until(lambda: "leaves one" in " ".join(self.node.run("queue").stdout.split()), 30, "a request waits")
        self.node.run("run", "own", "--wait")

    def test_so_does_the_search_for_a_node(self):
        self.start()
        for name in "ab":
            self.fleet.join(name, self.node, "--worker")
        fleet.wait_until(lambda: all(row["accepts_work"] for row in self.node.ask("members")["items"]), 60, "there is a choice")
        for job in (f"lab/app{i}" for i in range(6)):  # one alone searches about once a second, which the pace allows
            self.node.run("add", job, *self.guest, *fleet.USER, "--workers", "--not-node", self.node.name, "--shards", "2",
                          "--when", "command=false", "--wait-limit", "1h", "--", "true")
            self.node.run("run", job)
            fleet.wait_until(lambda: any(row["tasks"] for row in self.node.runs(job)), 30, "the run is split")
        time.sleep(1.1)  # its tasks count towards the pace until the next second
        self.node.run("key", "grant", "guest", "--triggers", "1")
        self.expect("key guest", "runs per second")

    def test_a_foreign_job_with_the_same_source_stops_no_prune(self):
        self.start()
        text = "katydid: 1\njobs:\n  %s:\n    shell: 'true'\n"
        self.node.run("apply", "-", *fleet.USER, "--source", "repo", stdin=text % "main/x")
        result = self.node.run("apply", "-", *fleet.USER, *self.guest, "--source", "repo", "--prune", "--yes", stdin=text % "lab/y")
        self.assertIn("x is not pruned", result.stderr)
        result = self.node.run("apply", "-", *fleet.USER, "--source", "repo", "--prune", stdin=text % "main/x")
        self.assertIn("lab/y is not pruned", result.stderr)

    def test_waiting_tasks(self):
        self.start()
        node = self.node
        node.run("key", "grant", "guest", "--slots", "1")
        for name, shards, seconds in ("wide", "48", "999"), ("next", "2", "0"), ("dropped", "2", "0"):
            node.run("add", f"lab/{name}", *self.guest, *fleet.USER, "--shards", shards, "--", "sleep", seconds)
        node.run("run", "lab/wide")
        fleet.wait_until(lambda: control.count(node, "queued"), 30, "its tasks wait")
        time.sleep(1.1)  # they count towards the pace until the next second
        node.run("key", "grant", "guest", "--triggers", "3")
        self.expect("key guest", "waiting runs")
        for name in "next", "dropped":
            node.run("run", f"lab/{name}")
        node.run("cancel", "lab/dropped")
        fleet.wait_until(lambda: node.ended("lab/dropped", "cancelled"), 30, "a run without tasks is cancelled")
        self.assertLessEqual(control.count(node, "queued"), 48)
        node.run("cancel", "lab/wide")
        node.run("key", "grant", "guest", "--triggers", "1000")
        fleet.wait_until(lambda: node.ended("lab/next", "ok"), 30, "the waiting run gets its tasks")

    def test_a_job_with_many_waiting_tasks_splits_no_further_run(self):
        self.start("--slots", "2")
        node = self.node
        node.add("wide", "--busy", "allow", "--shards", "200", "--", "sleep", "999")
        for _ in range(4):
            node.run("run", "wide")
        fleet.wait_until(lambda: control.count(node, "queued") >= 398, 30, "two runs are split")
        time.sleep(1.1)  # a round of housekeeping
        self.assertEqual(control.count(node, "queued"), 398)

    def test_a_follower_does_not_wait_for_the_tasks_of_another_job(self):
        self.start("--slots", "8")
        node = self.node
        node.run("key", "grant", "guest", "--triggers", "10")
        node.add("lab/long", *self.guest, "--shards", "24", "--shell", f"! mkdir {self.fleet.path('first')} || sleep 999")
        node.add("lab/next", *self.guest, "--event", "main/go", "--shards", "2", "--", "true")
        node.run("run", "lab/long")
        time.sleep(2.1)  # the census counts its tasks
        node.run("emit", "go")
        fleet.wait_until(lambda: node.ended("lab/next", "ok"), 20, "the follower runs")

    def test_disk_of_waiting_runs(self):
        self.start("--store-size", "256K")  # 16 KiB hold about 35 rows
        node = self.node
        node.add("own", "--event", "lab/go", "--rate", "1", "--", "true")
        self.apply(["event: lab/go, rate: 1"] * 8)
        for _ in range(7):
            node.run("emit", "lab/go")
        self.expect("job lab/j0", "the disk for waiting runs")
        self.assertIn("waiting runs", node.run("emit", "lab/go", *self.guest, status=fleet.FAILED).stderr)
        self.assertFalse(node.ended(None, "missed"))
        for _ in range(7):
            node.run("emit", "lab/go")
        fleet.wait_until(lambda: node.ended(None, "missed"), 30, "the oldest runs make way")
        self.assertNotIn("may get no record", node.log_text())
        node.run("key", "grant", "guest", "--triggers", "1")  # too slow to record them all
        fleet.wait_until(lambda: node.run("emit", "lab/go") and "may get no record" in node.log_text(), 60, "the ceiling is reached")
        self.assertFalse(node.ended("own", "missed"))
        node.run("rm", "lab/*")
        self.assertNotIn("waiting runs", self.status())

    def check_only_the_listener_is_held_back(self):
        self.expect("job lab/j0", "the disk")
        self.assertNotIn("key guest has used up its share of the disk", self.status())
        self.node.run("emit", "lab/calm", *self.guest)
        fleet.wait_until(lambda: self.node.ended("lab/j1", "ok"), 60, "the key's other job runs")

    def test_waiting_runs_that_others_cause(self):
        self.start("--store-size", "256K")
        self.apply(["event: main/go, rate: 1", "event: lab/calm"])
        for _ in range(50):
            self.node.run("emit", "go")
        self.check_only_the_listener_is_held_back()

    def test_finished_runs_that_others_cause(self):
        self.start("--store-size", "4M")
        self.apply(["event: main/go, rate: 600", "event: lab/calm"] + ["event: main/go, rate: 600"] * 4)
        for count in range(1, 31):
            self.node.run("emit", "go", "--data", os.urandom(1900).hex())
            fleet.wait_until(lambda: len(self.node.ended(None)) == 5 * count, 60, "no run waits")
        self.node.stop()
        self.node.start("--store-size", "512K")
        self.check_only_the_listener_is_held_back()

    def test_disk_of_finished_runs(self):
        self.start("--store-size", "1M")
        node, other = self.node, ("--operator", self.node.operator("other", "--namespace", "lab", *fleet.USER))
        self.apply(["event: lab/go, rate: 600"] * 10)
        for count in range(1, 41):
            if node.run("emit", "lab/go", "--data", os.urandom(1900).hex(), *self.guest, status=None).returncode:
                break
            fleet.wait_until(lambda: len(node.ended(None)) == 10 * count, 60, "no run waits")
        node.run("rm", "lab/*", *self.guest)
        node.stop()
        node.start("--store-size", "512K")
        self.expect("key guest", "the disk")
        self.assertIn("cannot be pruned", node.run("emit", "lab/go", *self.guest, status=fleet.FAILED).stderr)
        node.add("lab/calm", "--event", "lab/calm", *other, "--", "true")
        node.run("emit", "lab/calm", *other)
        fleet.wait_until(lambda: node.ended("lab/calm", "ok"), 60, "the other key's job runs")

    def test_wildcards(self):
        self.start()
        self.node.run("key", "grant", "guest", "--triggers", "20000")
        triggers = [f"--after=lab/*{'x' * 49}{i}" for i in range(10, 26)]  # 20 such jobs are a share
        for i in range(21):
            done = self.node.run("add", f"lab/j{i}", *self.guest, *fleet.USER, *triggers, "--wait=any", "--", "true", status=int(i == 20))
        self.assertIn("wildcards", done.stderr)
        self.expect("key guest", "the job table")
        self.node.run("rm", "lab/j0", *self.guest)
        self.apply(["note: x"])

    def test_ports(self):
        self.start()
        self.apply(["note: x"] * 9)
        urls = [self.node.run("hook", "add", f"lab/j{i}", "--port", str(6000 + i), *self.guest, status=None).stdout.strip()
                for i in reversed(range(9))]
        self.expect("key guest", "webhook ports")
        self.node.add("own", "--", "true")
        for url in urls[0], self.node.run("hook", "add", "own").stdout.strip():
            self.assertEqual(post(url)[0], 202)
        own = urllib.parse.urlsplit(url)
        slow = [self.enterContext(socket.create_connection((own.hostname, own.port))) for _ in range(60)]
        for connection in slow:
            connection.send(b"P")
        self.assertEqual(post(url)[0], 202)
        self.assertFalse(select.select(slow, [], [], 0)[0], "a connection to the owner's port had to give way")
        self.node.run("rm", "lab/j1")
        fleet.wait_until(lambda: post(urls[-1])[0] == 202, 30, "the refused port opens")
        self.assertIn("loses its webhook", self.node.run("key", "revoke", "guest", "--adopt").stderr)
        fleet.wait_until(lambda: not post(urls[0])[0], 30, "the port closes")

    def test_condition_commands(self):
        self.start("--slots", "100")
        self.apply(["event: lab/go, when: {command: exec sleep 999}, wait_limit: 1h"] * 70)
        self.node.run("emit", "lab/go")
        self.expect("key guest", "condition commands")
        self.node.add("own", "--when", "command=true", "--", "true")
        self.node.run("run", "own", "--wait")

    def test_processes_that_runs_leave_behind(self):
        self.start("--slots", "2")
        keep = "--background", "keep", "--shell", "sleep 999 >/dev/null 2>&1 &"
        self.node.add("lab/many", *self.guest, "--shards", "70", *keep)
        self.node.run("run", "lab/many", "--wait", status=fleet.FAILED)
        self.assertIn("key guest has used up its share of runs that have left", " ".join(self.node.run("why", "lab/many").stdout.split()))
        self.node.add("own", *keep)
        self.node.run("run", "own", "--wait")

    def test_alerts(self):
        self.start()
        alerts, send = self.fleet.path("alerts"), pathlib.Path(self.fleet.path("send"))
        send.write_text(f'#!/bin/sh\necho "$1" >> {alerts}\n')
        send.chmod(0o755)
        self.node.run("notify", "add", "phone", f"exec:{send}")
        self.apply(["event: lab/go, success_codes: 1"] * 70)
        self.node.run("emit", "lab/go")
        fleet.wait_until(lambda: "key guest has used up its share of alerts" in str(self.node.ask("show", "notify/phone")), 60,
                         "the channel has a problem")
        self.node.add("backup", "--", "false")
        self.node.run("run", "backup")
        fleet.wait_until(lambda: os.path.exists(alerts) and "backup" in pathlib.Path(alerts).read_text(), 60, "the owner's alert has come")

    def test_streams_and_watchers(self):
        self.start()
        os.mkdir(folder := self.fleet.path("inbox"))
        self.apply(["node: one, stream: exec sleep 999", f"node: one, file: {folder}/never"] * 65)
        self.expect("key guest", "streams")
        self.expect("key guest", "file watchers")
        self.node.add("lines", "--node", "one", "--stream", f"echo x; while touch {folder}/$(date +%s); do sleep 1; done", "--", "true")
        self.node.add("files", "--node", "one", "--file", folder, "--", "true")
        for job in "lines", "files":
            fleet.wait_until(lambda job=job: self.node.ended(job, "ok"), 60, f"{job} runs")

    def test_watched_files(self):
        self.start()
        big, inbox = (pathlib.Path(self.fleet.path(name)) for name in ("big", "inbox"))
        big.mkdir()
        inbox.mkdir()
        self.node.add("lab/own", *self.guest, "--node", "one", "--file", str(inbox), "--file-on", "create", "--", "true")
        self.node.add("files", "--node", "one", "--file", str(inbox), "--", "true")
        for number in range(8000):
            (big / f"{number:0250}").touch()
        self.apply([f"node: one, file: {{path: {big}, on: remove}}"] * 16)
        self.expect("key guest", "watched files")
        self.assertLess(sum(log.stat().st_size for log in pathlib.Path(self.node.directory).glob("runner/watch*")), 17 << 20)
        (inbox / "late").touch()
        fleet.wait_until(lambda: self.node.ended("files", "ok"), 60, "root's job runs")
        self.node.run("rm", *(f"lab/j{i}" for i in range(16)))
        fleet.wait_until(lambda: self.node.ended("lab/own", "ok"), 60, "the file that has waited starts a run")
        fleet.wait_until(lambda: "its share" not in self.status(), 30, "the share is free")

    @needs.root
    def test_time_for_file_changes(self):
        self.start()
        os.mkdir(folder := self.fleet.path("inbox"))
        self.apply([f"node: one, file: {folder}"])
        watcher, = fleet.wait_until(lambda: [pid for pid in processes.descendants_of(self.node.runner)
                                             if processes.command_of(pid)[1:2] == ["watch-process"]], 30, "the watcher runs")
        names = b"".join(struct.pack("<BQB", 0, 1, 6) + b"%06d" % number for number in range(250))
        report = struct.pack("=IiI4080s", 2, 0, len(names), names)  # struct watch_report
        pipe = os.open(f"/proc/{watcher}/fd/1", os.O_WRONLY | os.O_NONBLOCK)
        self.addCleanup(os.close, pipe)

        def flood():
            until = time.monotonic() + 3
            while time.monotonic() < until:
                if select.select([], [pipe], [], 0.1)[1]:
                    with contextlib.suppress(BlockingIOError):  # the watcher writes too, and may have filled the pipe
                        os.write(pipe, report)
            return "key guest has used up its share of time for file changes" in self.status()
        began, spent = time.monotonic(), processes.cpu_seconds_of(self.node.runner)
        fleet.wait_until(flood, 60, "`status` names the key")
        self.assertLess(processes.cpu_seconds_of(self.node.runner) - spent, (time.monotonic() - began) / 3)

    def test_serial_chain_of_another_namespace(self):
        self.start()
        self.node.add("own", "--serial-chain", "--", "true")
        self.node.add("lab/hold", *self.guest, "--after", "main/own", "--", "sleep", "999")
        for count in 1, 2:
            self.node.run("run", "own")
            fleet.wait_until(lambda: len(self.node.ended("own", "ok")) == count, 30, "the job runs")
        self.node.run("run", "own", "--chain")

    def test_steps_without_nodes_count_towards_the_pace(self):
        self.start()
        self.node.add("lab/a", "--", "true")
        layers = ["lab/a"] + [f"lab/j{3 * n}, lab/j{3 * n + 1}, lab/j{3 * n + 2}" for n in range(7)]  # 3 x the records of the one before
        self.apply([f"after: {{jobs: [{jobs}], wait: any, outcome: any}}, spread: all, where: {{no: where}}" for jobs in layers for _ in range(3)])
        self.node.run("key", "grant", "guest", "--triggers", "70")

        def is_named_after_a_run():  # `status` names the key only while it is ahead of its pace, which a slow machine can miss
            self.node.run("run", "lab/a", "--wait")
            return "key guest has used up its share of runs per second" in self.status()
        fleet.wait_until(is_named_after_a_run, 60, "`status` names key guest")

    def test_undecided_steps(self):
        self.start()
        node = self.node
        node.add("a", "--", "false")
        node.add("b", "--after", "a", "--", "true")
        node.add("join", "--after", "a", "--after", "b", "--", "true")
        node.add("unlock", "--after", "join", "--outcome", "any", "--", "true")
        node.add("lab/a", "--", "false")
        # Each of the last jobs needs a query with a large answer for each run.
        self.apply(["after: lab/a"] * 100 + ["after: {jobs: ['lab/j??', lab/a], wait: any}"] +
                   ["after: {jobs: [lab/a, lab/j100], wait: any}"] * 300)
        for _ in range(8):
            node.run("run", "lab/a", "--wait", status=fleet.FAILED)
        node.run("run", "a")
        fleet.wait_until(lambda: node.ended("unlock", "ok"), 30, "another key's clean-up runs")
        node.run("key", "grant", "guest", "--triggers", "20")
        self.expect("key guest", "waiting runs")


if __name__ == "__main__":
    fleet_case.main()
