# test_redo_log.py - what is only in the store's redo log survives a kill, an upgrade, a backup and a copy of the disk.
import itertools
import sqlite3
import subprocess

import fleet
import fleet_case
import store_files


class RedoLog(fleet_case.FleetCase):
    def setUp(self):
        self.node, self.numbers, self.jobs = self.fleet.first_node(), itertools.count(), []

    def write_uncommitted(self):
        """Adds and runs jobs until a run is in the redo log but not in the database."""
        def is_uncommitted():
            self.jobs.append(f"job{next(self.numbers)}")
            self.node.add(self.jobs[-1], "--every", "3000d", "--", "echo", self.jobs[-1])
            self.node.run("run", self.jobs[-1], "--wait")
            try:
                return store_files.ledger_ids(self.node)[1]
            except sqlite3.DatabaseError:
                return False
        fleet.wait_until(is_uncommitted, 60, "a record is only in the redo log")

    def check_complete(self, node):
        for job in self.jobs:
            self.assertEqual([row["outcome"] for row in node.runs(job)], ["ok"])
            self.assertEqual(node.run("logs", job).stdout, job + "\n")

    def test_kill_and_hot_upgrade(self):
        for disturb in (self.node.kill, self.node.kill_network_process, lambda: self.node.run("restart")):
            self.write_uncommitted()
            before = self.node.network_process()
            disturb()
            if not self.node.is_running():
                self.node.start()
            fleet.wait_until(lambda: self.node.network_process() != before, 30, "a new network process runs")
            self.node.wait_ready()
            self.check_complete(self.node)

    def test_backup(self):
        self.fleet.environment["KATYDID_PASSPHRASE"] = "correct horse"
        self.write_uncommitted()
        self.node.run("backup", self.fleet.path("backup"), "--history")
        self.node.kill()
        restored = self.fleet.node("restored")
        restored.run("init", "--from", self.fleet.path("backup"))
        restored.start()
        self.check_complete(restored)

    def test_copy_of_a_running_node(self):
        self.write_uncommitted()
        generation, copy = self.node.status()["generation"], self.fleet.node("copy")
        self.node.freeze()
        subprocess.run(["cp", "-a", self.node.directory, copy.directory], check=True)
        self.node.thaw()
        copy.start()
        self.check_complete(copy)
        self.assertGreater(copy.status()["generation"], generation, "peers tell a clone from its original by this")


if __name__ == "__main__":
    fleet_case.main()
