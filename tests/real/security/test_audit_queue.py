# test_audit_queue.py - what a key hands to a worker reaches `history`, whatever happens to the key or its job.
import contextlib
import os
import time

import control
import fleet
import fleet_case
import needs
import store_files
import test_history_forgery as forgery


class AuditQueue(fleet_case.FleetCase):
    sign = forgery.Forgery.sign

    def start(self, *options):
        self.peer = self.fleet.node("peer")
        self.peer.init()
        self.peer.start(*options)
        self.key_file, self.stamp = self.peer.operator("guest", "--namespace", "main", *fleet.USER), 0
        self.guest = "--operator", self.key_file
        self.worker = self.fleet.join("w", self.peer, "--worker")
        self.peer.add("job", *self.guest, "--node", "w", "--event", "go", "--keep-runs", "1", "--", "true")
        fleet.wait_until(lambda: self.worker.run("show", "job", status=None).returncode == 0, 60, "the worker has the job")
        self.number = self.peer.status()["authority_number"]

    def actions(self, node=None):
        return [row["action"] for row in reversed((node or self.peer).ask("history", "--by", "guest", "--since", "1d")["changes"])]

    def emit_large(self):
        """Returns the replies to an event of 4 kB that starts nothing."""
        needs.module("nacl").check()
        record, _ = self.sign(forgery.EVENT, {1: b"main", 2: b"filler", 3: os.urandom(16), 5: int(time.time() + 600) * 1000,
                                              6: bytes(4000), 7: self.number}, 4)
        with contextlib.closing(control.Client(self.worker)) as client:
            return b"".join(client.messages(forgery.encode({1: control.PUT_RECORDS, forgery.RECORDS_FIELD: record})))

    def is_refused(self):
        return "key guest has used up" in self.worker.run("status", status=None).stdout

    def test_commands_are_listed_although_their_key_and_job_are_gone(self):
        self.start()
        self.peer.stop()
        for command in ("emit", "go"), ("run", "job"), ("pause", "job"), ("resume", "job"), ("rm", "job"):
            self.worker.run(*self.guest, *command, status=None)
        self.assertIn("leave --force", self.worker.run("leave", status=fleet.FAILED).stderr)
        self.worker.kill()
        self.peer.start()
        self.peer.run(*self.guest, "rm", "job")
        self.peer.run("key", "revoke", "guest")
        self.worker.start()
        fleet.wait_until(lambda: self.actions() == ["add", "rm", "emit", "run", "pause", "resume", "rm"], 60, "all are listed")
        self.assertEqual([row["after_revocation"] for row in self.peer.ask("history", "job")["changes"]], [True] * 4 + [False] * 2)
        self.assertIn("run (after revocation)", self.peer.run("history").stdout)
        new = self.fleet.join("new", self.peer)
        fleet.wait_until(lambda: "run (after revocation)" in new.run("history").stdout, 60, "a new peer marks it too")
        self.assertEqual(self.peer.log_text().count(" emitted main/go "), 1)
        fleet.wait_until(lambda: not store_files.query(self.worker, "SELECT 1 FROM meta WHERE key LIKE 'audit-queue/%'"), 60,
                         "the worker has deleted its copies")

    def test_a_backfill_and_the_resume_of_another_key_work_and_are_listed(self):
        self.start()
        self.peer.add("daily", *self.guest, "--node", "w", "--cron", "0 3 * * *", "--timezone", "UTC", "--", "true")
        self.peer.run("pause", "daily")
        fleet.wait_until(lambda: "paused" in self.worker.run("jobs").stdout, 60, "the worker has the pause")
        self.peer.stop()
        self.worker.run(*self.guest, "resume", "daily")
        self.worker.run(*self.guest, "run", "daily", "--from", "2020-01-01", "--until", "2020-01-03", status=None)
        fleet.wait_until(lambda: len(self.worker.ended("daily", "ok")) >= 2, 60, "the backfill has run")
        self.peer.start()
        fleet.wait_until(lambda: {"resume", "run"} <= set(self.actions()), 60, "both are listed")

    def test_a_retry_that_names_files_needs_a_peer(self):
        self.start()
        self.peer.add("make", "--node", "w", "--collect", "out", "--", "touch", "out")
        self.peer.add("use", "--node", "w", "--after", "make", "--upstream-files", "--", "false")
        self.peer.run("run", "make", "--wait")
        fleet.wait_until(lambda: self.worker.ended("use", "failed"), 60, "the step has failed")
        self.assertIn("only from a peer", " ".join(self.worker.run("retry", "use", "--accept", "all", status=fleet.FAILED).stderr.split()))

    def test_the_commands_of_a_void_grant_are_reported_as_missing(self):
        self.start()
        self.assertEqual(self.peer.run("history").stderr, "")
        self.peer.stop()
        self.worker.run(*self.guest, "run", "job", status=None)
        self.worker.stop()
        self.peer.start()
        self.peer.run("key", "rotate", "root", "--head", self.peer.ask("key", "log")[-2]["id"])
        self.worker.start()
        fleet.wait_until(lambda: "will lack 1 command" in self.worker.log_text(), 60, "the worker's log says so")
        self.assertIn("only in that worker's log", self.peer.run("history").stderr)

    def test_a_worker_without_a_peer_refuses_what_it_cannot_keep(self):
        self.start()
        self.peer.stop()
        count = 0
        while b"has used up" not in self.emit_large():
            count += 1
            self.assertLess(count, 300)
        self.assertTrue(self.is_refused())
        self.worker.run(*self.guest, "run", "job", status=None)
        fleet.wait_until(lambda: self.worker.ended("job", "ok"), 60, "events have a share of their own")
        self.peer.start()
        fleet.wait_until(lambda: not self.is_refused(), 60, "the queue has drained")
        fleet.wait_until(lambda: self.actions().count("emit") == count, 60, "every event is listed")

    def test_a_worker_refuses_a_key_whose_share_of_the_history_is_full(self):
        self.start("--store-size", "4M")
        count = 0
        while b"has used up" not in (replies := self.emit_large()):
            count += 1
            self.assertLess(count, 370, "the peer drops entries from 375 on")
            if count % 100 == 0 or count > 260 and count % 20 == 0:
                fleet.wait_until(lambda: self.actions().count("emit") == count, 60, "the peer keeps up")
        self.assertIn(b"history of changes", replies)
        fleet.wait_until(lambda: self.actions().count("emit") == count, 60, "every event is listed")
        self.assertEqual(self.peer.ask("history")["gaps"], [])
        self.peer.stop()
        self.peer.start("--store-size", "20M")
        fleet.wait_until(lambda: not self.is_refused(), 60, "the worker takes the key's events again")

    def test_a_worker_that_becomes_the_only_peer_logs_its_queue(self):
        self.start()
        self.peer.run("role", "w", "peer")
        fleet.wait_until(lambda: not self.worker.is_worker(), 60, "it is a peer")
        self.peer.stop()
        self.worker.stop()
        record, _ = self.sign(forgery.PAUSE, {1: b"main", 2: b"job", 3: 1, 7: self.number}, 4)
        store_files.execute(self.worker, f"INSERT INTO meta VALUES ('audit-queue/1', x'{record.hex()}')")
        self.worker.start()
        fleet.wait_until(lambda: self.actions(self.worker) == ["add", "pause"], 60, "the pause is listed")


if __name__ == "__main__":
    fleet_case.main()
