# test_worker_views.py - a worker holds only its own work, and follows changes of its labels and its version.
import contextlib
import pathlib
import re
import sqlite3

import fleet
import fleet_case
import leak_search
import needs
import processes
import released
import suite

MARKER = re.compile(rb"hidden[-_][a-z]+[-_]x", re.I)
QUERIES = ("status", "doctor", "members", "voters", "key list", "secret list", "hook list", "notify", "export", "jobs", "graph",
           "batches", "runs", "runs */*", "runs --failed", "queue", "timeline")
JOB_QUERIES = ("show", "runs", "logs", "why", "owner")


def markers_in(pieces):
    found = {marker.decode().lower()[7:-2] for piece in pieces if piece.strip(b"\0") for marker in MARKER.findall(piece)}
    # Overlapping copies in reused memory spell names that this file never planted.
    return found & set(re.findall("[a-z]+", leak_search.read(__file__).decode().lower()))


class WorkerViews(fleet_case.FleetCase):
    def await_members(self, peer):
        fleet.wait_until(lambda: peer.status()["members"]["alive"] == len(self.fleet.nodes), 60, "all nodes are online")

    def await_jobs(self, node, *names):
        fleet.wait_until(lambda: {job["name"] for job in node.ask("jobs", status=None)} == set(names), 90, f"{node} holds {names}")

    def search_memory(self, node):
        try:
            return markers_in(leak_search.memory_of(node.runner) + leak_search.memory_of(node.network_process()))
        except PermissionError:
            return needs.skip("CAP_SYS_PTRACE")

    def search_files(self, node, markers):
        while True:
            with contextlib.suppress(FileNotFoundError, sqlite3.DatabaseError):  # the agent is writing
                return markers_in(leak_search.files_below(node.directory)) & set(markers)

    def await_erased(self, node, *markers):
        for marker in markers:
            fleet.wait_until(lambda: not self.search_files(node, {marker}), 150, f"{node} has erased the {marker}")

    def plant_before_join(self, peer):
        script = pathlib.Path(self.fleet.path("script"))
        script.write_text("#!/bin/sh\n# hidden-script-x\nprintf hidden-%s-x output; exit 1\n", encoding="ascii")
        peer.run("notify", "add", "hidden-channel-x", "exec:/bin/echo", "--no-test")
        peer.run("secret", "set", "HIDDEN_SECRET_X", "--all", "--workers", stdin="a long password")
        peer.add("hidden-job-x", "--event", "fail", "--script", str(script), "--secret", "HIDDEN_SECRET_X")
        peer.add("hidden-listener-x", "--event", "hidden-event-x", "--where", "site=other", "--workers", "--", "true")
        peer.run("emit", "hidden-event-x", "--data", "hidden-early-x", "--wait")

    def plant_elsewhere(self, peer, other):
        peer.run("secret", "sync", "--yes")
        peer.run("emit", "hidden-event-x", "--data", "hidden-data-x", "--wait")
        other.run("emit", "hidden-report-x", "--as-node")
        peer.run("emit", "fail", "--wait", status=fleet.FAILED)
        fleet.wait_until(lambda: peer.ended("notify/hidden-channel-x", "ok"), 60, "the alert is sent")
        peer.run("pause", "hidden-job-x")
        peer.run("rm", "hidden-listener-x")
        for name, *nodes in (("peers",), ("pinned", "--node", other.name), ("named", "--node", other.name, "--node", peer.name),
                             ("excluded", "--workers", "--not-node", "spy"), ("selected", "--workers", "--where", "site=other")):
            peer.run("exec", *fleet.USER, *nodes, "--", "echo", f"hidden-{name}-x")
        peer.run("submit", *fleet.USER, "--batch", "hidden-batch-x", "--workers", "--where", "site=other", "--wait",
                 "--each-line", "-", "--", "echo", stdin="hidden-task-x\n")

    def plant_beside_own_jobs(self, peer, other):
        # The signed result of `up` must reach the spy. It names the job and the event that started it.
        peer.add("up", "--event", "cause", "--node", peer.name, "--", "echo", "hidden-upstream-x")
        peer.add("hidden-sibling-x", "--event", "cause", "--node", peer.name, "--", "true")
        peer.add("own", "--after", "up", "--node", "spy", "--group", "g", "--", "echo", "hidden-control-x")
        peer.add("hidden-downstream-x", "--after", "own", "--", "true")
        gate = pathlib.Path(self.fleet.path("gate"))
        peer.add("hidden-holder-x", "--at", "now", "--group", "g", "--shell", f"touch {gate}; while [ -e {gate} ]; do sleep 0.2; done")
        fleet.wait_until(gate.exists, 60, "the group is full")
        peer.run("emit", "cause", "--data", "hidden-payload-x", "--wait")
        fleet.wait_until(lambda: "own" in peer.run("queue", status=None).stdout.split(), 60, "the spy waits for a permit")
        self.assertEqual(peer.run("why", "up", "--data").stdout, "hidden-payload-x")
        peer.add("shared", "--workers", "--spread", "all", "--shell", "echo $VALUE")
        peer.run("run", "shared", "--on", other.name, "--env", "VALUE=hidden-override-x", "--wait")
        peer.add("moved", "--node", "spy", "--", "true")
        peer.run("run", "moved", "--wait")
        peer.run("set", "moved", "--node", other.name, "--", "echo", "hidden-edit-x")
        peer.run("run", "moved", "--wait")
        gate.unlink()
        fleet.wait_until(lambda: peer.ended("hidden-downstream-x", "ok"), 60, "the chain has passed through the spy")

    def test_nothing_of_other_nodes_work_reaches_a_worker(self):
        peer = self.fleet.first_node("peer")
        other = self.fleet.join("hidden-node-x", peer, "--worker", "--label", "site=other", "--label", "hidden-label-x=1")
        self.await_members(peer)
        self.plant_before_join(peer)
        spy = self.fleet.join("spy", peer, "--worker", start=False)
        self.assertEqual(markers_in(leak_search.files_below(spy.directory)), set())
        spy.start()
        self.await_members(peer)
        found = self.search_memory(spy)
        for plant in (self.plant_elsewhere, self.plant_beside_own_jobs):
            plant(peer, other)
            found |= self.search_memory(spy)
        for node, jobs in ((peer, ("hidden-job-x", "hidden-listener-x")), (spy, ("own", "up", "shared", "moved"))):
            for words in (*QUERIES, *(f"{query} {job}" for query in JOB_QUERIES for job in jobs)):
                answer = node.run(*words.split(), status=None)
                self.assertNotIn(answer.returncode, (fleet.USAGE, fleet.NO_AGENT), words)
                found |= markers_in([(answer.stdout + answer.stderr).encode()] if node is spy else [])
            found |= self.search_memory(spy)
        self.assertIn("control", self.search_memory(spy))
        for node in (spy, peer):
            node.stop()
        self.assertEqual((found, markers_in(leak_search.files_below(spy.directory))), ({"control"}, {"control"}))
        self.assertLessEqual(markers_in([leak_search.read(__file__)]) | {"output", "peers", "pinned", "named", "excluded", "selected"},
                             markers_in(leak_search.files_below(peer.directory)))

    def test_a_join_by_window_brings_no_failure_to_its_worker(self):
        peer = self.fleet.first_node("peer")
        spy = self.fleet.join("spy", peer, "--worker")
        peer.add("a", "--node", "peer", "--daily", "01:00", "--shell", 'echo "v=hidden-data-x" >>$KATYDID_OUTPUT; exit 1')
        peer.add("b", "--node", "peer", "--daily", "02:00", "--shell", 'echo "v=hidden-control-x" >>$KATYDID_OUTPUT')
        peer.add("join", "--node", "spy", "--after", "a", "--after", "b", "--window", "00:00", "--", "true")
        fleet.wait_until(lambda: spy.run("show", "join", status=None).returncode == 0, 60, "the worker has the job")
        peer.run("run", "a", "--wait", status=None)
        peer.run("run", "b", "--wait")
        self.assertEqual(fleet.wait_until(lambda: markers_in(leak_search.files_below(spy.directory)), 60, "a result has arrived"), {"control"})

    def test_withdrawn_records_are_erased(self):
        peer = self.fleet.first_node("peer")
        worker, former = self.fleet.join("w", peer, "--worker", "--label", "site=a"), self.fleet.join("former", peer)
        self.await_members(peer)
        kept = [f"kept{number}" for number in range(8)]
        for number, name in enumerate(kept):  # the records share pages, and some need several
            peer.add(name, "--node", "w", "--", "echo", "hidden-control-x")
            peer.add(f"labelled{number}", "--workers", "--where", "site=a", "--", "echo", 2 ** number * "hidden-script-x")
        peer.add("moved", "--node", "w", "--", "echo", "hidden-edit-x")
        peer.run("emit", "unheard", "--data", "hidden-data-x", status=None)  # the history of a run would keep its data
        fleet.wait_until(lambda: self.search_files(former, {"data"}), 60, "the event is stored")
        for node in (worker, former):
            self.await_jobs(node, "moved", *kept, *(f"labelled{number}" for number in range(8)))
        peer.run("label", "w", "site=b")
        peer.run("set", "moved", "--node", "peer")
        peer.run("role", "former", "worker")
        fleet.wait_until(former.is_worker, 60, "the node knows its role")
        former.run("role", "former", "worker", "--erase")
        self.await_erased(worker, "script", "edit")
        self.await_erased(former, "script", "edit", "data", "control")
        worker.kill_network_process()
        peer.run("run", "kept0", "--wait")
        self.assertIsNone(worker.status()["storage_repaired"])

    def test_labels_stop_and_restart_services_and_watchers(self):
        peer = self.fleet.first_node("peer")
        worker = self.fleet.join("w", peer, "--worker", "--label", "site=a")
        inbox, witness = pathlib.Path(self.fleet.path("inbox")), pathlib.Path(self.fleet.path("witness"))
        inbox.mkdir()
        witness.touch()
        where, note = ("--workers", "--where", "site=a"), f"echo ${{KATYDID_JOB#*/}} >>{witness}"
        peer.add("service", *where, "--restart", "always", "--shell", f"{note}; exec sleep 3600")
        peer.add("daemon", *where, "--spread", "all", "--restart", "always", "--shell", f"{note}; exec sleep 3600")
        peer.add("stream", *where, "--spread", "all", "--stream", "echo line; exec sleep 3600", "--shell", note)
        peer.add("watch", *where, "--spread", "all", "--file", str(inbox), "--shell", note)
        jobs = ["daemon", "service", "stream", "watch"]

        def activity():
            """Returns the number of long-running commands, and whether the inbox is watched."""
            pids = [worker.runner, *processes.descendants_of(worker.runner)]
            return ([processes.name_of(pid) for pid in pids].count("sleep"),
                    any(f" ino:{inbox.stat().st_ino:x} " in text for pid in pids for text in processes.notes_on_open_files_of(pid)))

        for count in (1, 2, 3):
            fleet.wait_until(lambda: activity() == (3, True), 90, f"all have started {count} times")
            (inbox / str(count)).write_text("new", encoding="ascii")
            fleet.wait_until(lambda: sorted(witness.read_text().split()) == sorted(count * jobs), 60, f"each job has run {count} times")
            peer.run("label", "w", "site=b")
            fleet.wait_until(lambda: activity() == (0, False), 60, "all have stopped")
            if count == 2:  # the first time, the label returns before the jobs are deleted
                self.await_jobs(worker)
            peer.run("label", "w", "site=a")
        fleet.wait_until(lambda: not peer.status()["problems"], 60, "the status is clean")

    @suite.nightly
    @released.may_join
    def test_old_worker_works_and_sheds_other_jobs_when_upgraded(self):
        peer = self.fleet.first_node("peer")
        old = self.fleet.join("old", peer, "--worker", binary=released.binary("1.0.0"))
        new = self.fleet.join("new", peer, "--worker")
        self.await_members(peer)
        peer.run("invite", "--view-only", status=fleet.FAILED)
        peer.add("private", "--event", "go", "--", "echo", *8 * [200 * "hidden-script-x"])
        peer.run("emit", "go", "--data", "hidden-data-x", "--wait")
        peer.add("first", "--node", "new", "--", "true")
        peer.add("second", "--after", "first", "--node", "old", "--", "true")
        peer.add("third", "--after", "second", "--node", "new", "--", "true")

        def run_chain(count):
            peer.run("run", "first", "--wait")
            fleet.wait_until(lambda: len(peer.ended("third", "ok")) == count, 60, "the chain has passed through both workers")
            peer.run("exec", *fleet.USER, "--workers", "--", "true")

        self.await_jobs(old, "private", "first", "second", "third")
        run_chain(1)
        self.assertEqual({row["name"] for row in new.ask("members")["items"]}, {"peer", "new"})
        self.assertEqual((self.search_memory(old), self.search_memory(new)), ({"script", "data"}, set()))
        self.assertIn("worker old still sees", peer.run("doctor", status=None).stdout)
        self.assertNotRegex(" ".join(new.run("doctor", status=None).stdout.split()), "only their own jobs|version on all nodes")
        for status, *command in (1, "role", "new", "peer"), (4, "role", "other", "peer"), (1, "backup", self.fleet.path("backup")):
            self.assertIn(" a peer", new.run(*command, status=status).stderr)
        old.run("set", "second", "--note", "signed by 1.0")
        self.await_jobs(new, "first", "second", "third")
        self.assertIn("katydid edit second", peer.run("doctor", status=None).stdout)
        run_chain(2)
        peer.run("set", "second", "--note", "signed again")
        self.assertNotIn("katydid edit", peer.run("doctor", status=None).stdout)
        old.binary = None
        old.run("restart")
        self.await_jobs(old, "second")
        self.await_jobs(new, "first", "third")
        run_chain(3)
        self.assertEqual(peer.status()["problems"], [])
        self.await_erased(old, "script")
        old.stop()
        self.fleet.join("late", peer, binary=released.binary("1.0.0"))
        fleet.wait_until(lambda: "finding_old_peer" in str(peer.status()), 60, "the old peer is reported")

    @released.may_join
    def test_service_has_one_copy_when_old_or_new_worker_returns(self):
        self.check_one_copy(released.binary(released.PREVIOUS), newest_wins=False)

    @suite.nightly
    @released.may_join
    def test_service_has_one_copy_when_a_worker_of_1_0_returns(self):
        self.check_one_copy(released.binary("1.0.0"), newest_wins=True)

    def check_one_copy(self, old_binary, newest_wins):
        peer = self.fleet.first_node("peer")
        workers = [self.fleet.join("old", peer, "--worker", binary=old_binary), self.fleet.join("new", peer, "--worker")]
        self.await_members(peer)
        peer.add("service", "--workers", "--not-node", "peer", "--restart", "always", "--", "sleep", "3600")

        def hosts():
            return [node for node in workers if "sleep" in map(processes.name_of, processes.descendants_of(node.runner))]

        for _ in workers:
            host = fleet.wait_until(hosts, 60, "the service runs")[0]
            host.freeze()
            fleet.wait_until(lambda: len(hosts()) == 2, 90, "the service has failed over")
            host.thaw()
            if newest_wins:
                fleet.wait_until(lambda: host not in hosts(), 60, f"the copy on {host} has ended")
            else:
                fleet.wait_until(lambda: hosts() == [host], 60, f"only the copy on {host} is left")
                host.stop()  # so that the other worker is frozen next
                fleet.wait_until(hosts, 90, "the service has moved")
                host.start()
                self.await_members(peer)


if __name__ == "__main__":
    fleet_case.main()
