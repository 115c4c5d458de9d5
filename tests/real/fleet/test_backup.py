# test_backup.py - backs up a fleet to an encrypted file, destroys its nodes and restores it.
import os
import shutil

import fleet
import history
import fleet_case
import needs


def read(path):
    with open(path, "rb") as file:
        return file.read()


def write(path, content):
    with open(path, "wb") as file:
        file.write(content)
    return path


class Backup(fleet_case.FleetCase):
    def setUp(self):
        self.nas = self.fleet.node("nas")
        self.nas.init("--fleet", "home", "--label", "role=storage")
        self.nas.start()
        self.file, self.new = self.fleet.path("home.katydid"), self.fleet.node("new")
        self.fleet.environment["KATYDID_PASSPHRASE"] = "correct horse"

    def lose(self, *nodes):
        """Destroys the nodes and the keys that were stored on them."""
        for node in nodes:
            node.kill()
        shutil.move(self.fleet.keys, self.fleet.path("lost"))

    def labels(self, node):
        return {member["name"]: member["labels"] for member in node.ask("members", status=None)["items"]}

    @needs.mounts
    def test_lack_of_memory_is_named(self):
        meminfo = write(self.fleet.path("meminfo"), b"MemAvailable: 10000 kB\n")
        self.nas.prefix = self.new.prefix = ["unshare", "-m", "sh", "-c", 'mount --bind "$0" /proc/meminfo; exec "$@"', meminfo]
        self.nas.run("backup", self.file)
        before = read(self.file)
        write(meminfo, b"MemAvailable: 10000 kB\nSReclaimable: 9000 kB\n")
        self.assertIn("not enough memory", self.nas.run("backup", self.file, status=fleet.FAILED).stderr)
        self.assertEqual(read(self.file), before)
        self.lose(self.nas)
        self.assertIn("not enough memory", self.new.run("init", "--from", self.file, status=fleet.FAILED).stderr)
        write(meminfo, b"MemAvailable: 10000 kB\n")
        self.new.run("init", "--from", self.file, "--name", "nas")

    def test_restore_recovers_pauses_labels_and_operators(self):
        pi = self.fleet.join("pi", self.nas, "--label", "site=shed")
        anna, bob = self.nas.operator("anna", "--namespace", "lab"), self.nas.operator("bob")
        self.nas.run("key", "revoke", "bob")
        self.nas.add("lab/probe", "--operator", anna, "--every", "30d", "--node", "pi", "--", "true")
        self.nas.add("tick", "--every", "1s", "--where", "role=storage", "--", "true")
        self.nas.add("once", "--at", "in 1s", "--node", "nas", "--", "true")
        self.nas.add("held", "--every", "1s", "--", "true")
        self.nas.add("gone", "--every", "30d", "--", "true")
        self.nas.run("rm", "gone")
        self.nas.run("pause", "held", "--note", "disk is being replaced")
        fleet.wait_until(lambda: self.nas.ended("once", "ok") and self.nas.ended("tick"), 30, "both have run")
        jobs, keys = self.nas.run("export").stdout, self.nas.ask("key", "list")
        output = self.nas.run("backup", self.file).stderr
        self.assertIn("4 jobs (1 paused), 2 operators, 2 nodes, no history", output)
        self.assertRegex(output, "includes the key of operator .*: anyone")
        self.assertIn("root keys are never backed up", output)
        self.assertEqual(os.stat(self.file).st_mode & 0o777, 0o600)
        self.assertNotIn(b"storage", read(self.file))
        ticks = len(self.nas.ended("tick"))
        fleet.wait_until(lambda: len(self.nas.ended("tick")) > ticks + 1, 30, "a due time of the paused job has passed")
        self.lose(self.nas, pi)

        back = self.new.ask("init", "--from", self.file)
        self.assertEqual((back["node"], back["missing"], back["paused"]), ("nas", ["pi"], 1))
        self.assertEqual(os.listdir(self.fleet.keys), ["operator.key"])
        self.new.start()
        self.assertEqual((self.new.run("export").stdout, self.new.ask("key", "list")), (jobs, keys))
        self.assertIn("disk is being replaced", self.new.run("show", "held").stdout)
        self.assertEqual(self.labels(self.new), {"nas": {"role": "storage"}, "pi": {"site": "shed"}})
        self.assertIn("revoked", self.new.run("resume", "held", "--operator", bob, status=fleet.FAILED).stderr)
        self.new.run("run", "tick", "--wait", status=None)
        rows = fleet.wait_until(lambda: [row for row in self.new.ended("tick") if not row["manual"]], 60, "the job keeps running")
        self.assertGreater(history.due_times(rows)[0][0], history.ms_of(back["made"]), "earlier due times get no outcome")
        self.assertEqual(self.new.runs("once") + self.new.runs("held"), [])

        token = self.new.run("invite", "--replace", "pi").stdout
        second = self.fleet.node("second")
        self.assertEqual(second.ask("join", "-", stdin=token)["labels"], {"site": "shed"})
        second.start()
        self.assertEqual(self.new.ask("run", "lab/probe", "--wait", "--operator", anna)["node"], "pi")

    def test_restore_records_what_was_due_since_the_backup_as_missed(self):
        said = self.nas.run("add", "tick", "--every", "1s", "--catch-up", "all", *fleet.USER, "--", "true").stdout
        self.assertIn("up to 256 missed runs are caught up within 30 days", said)
        self.nas.run("backup", self.file)
        before = len(self.nas.ended("tick", "ok"))
        fleet.wait_until(lambda: len(self.nas.ended("tick", "ok")) > before + 1, 30, "it has run after the backup")
        last = max(history.ms_of(row["due"]) for row in self.nas.ended("tick", "ok"))
        self.lose(self.nas)
        self.new.run("init", "--from", self.file)
        self.new.start()
        ran = fleet.wait_until(lambda: self.new.ended("tick", "ok"), 30, "the job runs again")
        self.assertGreater(min(history.ms_of(row["due"]) for row in ran), last)
        self.assertEqual([row["reason_code"] for row in self.new.ended("tick", "missed")], ["due_before_restore"])

    def test_restore_recovers_history_and_surviving_node_continues(self):
        pi = self.fleet.join("pi", self.nas)
        self.nas.add("talk", "--every", "30d", "--node", "pi", "--shell", "seq 100000; exit 3")
        self.nas.add("mend", "--after", "talk", "--outcome", "not-ok", "--node", "nas", "--", "echo", "mended")
        self.nas.run("run", "talk", "--wait", status=fleet.FAILED)
        fleet.wait_until(lambda: self.nas.ended("mend"), 30, "the downstream job has run")

        def reported(node):
            return [([(row["run"], row["outcome"], row["node"]) for row in node.runs(job, status=None)],
                     node.run("logs", job, status=None).stdout) for job in ("talk", "mend")]
        before = reported(self.nas)
        self.assertTrue(self.nas.ask("backup", self.file, "--history")["complete"])
        self.lose(self.nas)
        pi.stop()
        self.assertIn("their history", self.new.run("init", "--from", self.file).stdout)
        self.new.start()
        self.assertEqual(reported(self.new), before)
        pi.start()
        self.new.run("rejoin", pi.address)
        self.assertEqual(self.new.ask("run", "talk", "--wait", status=fleet.FAILED)["node"], "pi")
        fleet.wait_until(lambda: len(pi.ended("mend")) >= 2, 60, "the new nas runs the jobs of the old one")
        self.assertEqual((len(pi.ended("mend")), self.new.runs("mend", "--duplicates")), (2, []))

    def test_a_silent_worker_holds_up_no_backup(self):
        worker = self.fleet.join("w", self.nas, "--worker", start=False)
        worker.start("--profile", "metered")  # so it is not soon taken for dead
        self.nas.add("talk", "--every", "30d", "--node", "w", "--", "echo", "hello")
        self.nas.run("run", "talk", "--wait")
        worker.freeze()
        self.assertTrue(self.nas.ask("backup", self.file, "--history")["complete"])

    @needs.program("strace")
    def test_backup_syncs_file_and_directory(self):
        self.assertIs(self.nas.renames("backup", self.file)[self.file], True)

    def test_invalid_backup_is_refused_and_leaves_no_files(self):
        def refusal(path, *options):
            output = self.new.run("init", "--from", path, *options, status=fleet.FAILED).stderr
            self.assertEqual((output.count("\n"), os.path.exists(self.new.directory)), (1, False), output)
            return output
        self.assertIn("includes no operator key", self.nas.run("backup", self.file, "--no-key").stderr)
        original, bad = read(self.file), self.fleet.path("bad")
        self.assertIn("must not be empty", self.nas.run("backup", self.file, "--passphrase-file", write(bad, b"\n"),
                                                       status=fleet.FAILED).stderr)
        self.assertEqual(read(self.file), original)
        self.assertIn("is not a backup", self.nas.run("backup", write(bad, b"katydid: 1\n"), status=fleet.FAILED).stderr)
        self.assertEqual(read(bad), b"katydid: 1\n")
        self.nas.run("backup", self.file, "--no-key")
        self.assertIn("wrong passphrase", refusal(self.file, "--passphrase-file", write(bad, b"wrong\n")))
        self.assertIn("not a katydid backup", refusal(write(bad, b"katydid: 1\njobs: {}\n")))
        self.assertIn("truncated", refusal(write(bad, original[:-22])))
        self.assertIn("damaged", refusal(write(bad, original[:300] + bytes([original[300] ^ 1]) + original[301:])))
        self.nas.operator("anna")
        self.assertIn("would undo that", refusal(self.file))  # no later command has seen the entry yet
        self.nas.run("key", "list")
        self.assertIn("would undo that", refusal(self.file))
        self.lose(self.nas)
        self.assertIn("--operator FILE", refusal(self.file))
        back = self.new.ask("init", "--from", self.file, "--name", "other", "--operator", self.fleet.path("lost/operator.key"))
        self.assertEqual((back["node"], back["missing"]), ("other", ["nas"]))


if __name__ == "__main__":
    fleet_case.main()
