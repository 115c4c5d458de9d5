# test_backup.py - a fleet is sealed into a file, its machines are lost, and it comes back.
import os
import shutil

import fleet
import history
import story


def read(path):
    with open(path, "rb") as file:
        return file.read()


def write(path, content):
    with open(path, "wb") as file:
        file.write(content)
    return path


class Backup(story.Story):
    def setUp(self):
        self.nas = self.fleet.node("nas")
        self.nas.init("--fleet", "home", "--label", "role=storage")
        self.nas.start()
        self.file, self.new = self.fleet.path("home.katydid"), self.fleet.node("new")
        self.fleet.environment["KATYDID_PASSPHRASE"] = "correct horse"

    def lose(self, *nodes):
        """The machines, and the keys that lay on them."""
        for node in nodes:
            node.kill()
        shutil.move(self.fleet.keys, self.fleet.path("lost"))

    def labels(self, node):
        return {member["name"]: member["labels"] for member in node.ask("members", status=None)["items"]}

    def test_all_is_lost_and_comes_back_with_pauses_labels_and_people(self):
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
        said = self.nas.run("backup", self.file).stderr
        self.assertIn("4 jobs (1 paused), 2 operators, 2 machines, no history", said)
        self.assertRegex(said, "the key of operator .* is in it")
        self.assertIn("root keys are never in it", said)
        self.assertEqual(os.stat(self.file).st_mode & 0o777, 0o600)
        self.assertNotIn(b"storage", read(self.file))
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
        rows = fleet.wait_until(lambda: [row for row in self.new.ended("tick") if not row["by_order"]], 60, "it goes on")
        self.assertGreater(history.due_times(rows)[0][0], history.ms_of(back["made"]), "nothing earlier is judged")
        self.assertEqual(self.new.runs("once") + self.new.runs("held"), [])

        token = self.new.run("invite", "--replace", "pi").stdout
        second = self.fleet.node("second")
        self.assertEqual(second.ask("join", "-", stdin=token)["labels"], {"site": "shed"})
        second.start()
        self.assertEqual(self.new.ask("run", "lab/probe", "--wait", "--operator", anna)["node"], "pi")

    def test_history_comes_back_and_a_machine_that_was_not_lost_goes_on(self):
        pi = self.fleet.join("pi", self.nas)
        self.nas.add("talk", "--every", "30d", "--node", "pi", "--shell", "seq 100000; exit 3")
        self.nas.add("mend", "--after", "talk", "--outcome", "not-ok", "--node", "nas", "--", "echo", "mended")
        self.nas.run("run", "talk", "--wait", status=fleet.FAILED)
        fleet.wait_until(lambda: self.nas.ended("mend"), 30, "the one after it has run")

        def told(node):
            return [([(row["run"], row["outcome"], row["node"]) for row in node.runs(job, status=None)],
                     node.run("logs", job, status=None).stdout) for job in ("talk", "mend")]
        before = told(self.nas)
        self.assertTrue(self.nas.ask("backup", self.file, "--history")["complete"])
        self.lose(self.nas)
        pi.stop()
        self.assertIn("their history", self.new.run("init", "--from", self.file).stdout)
        self.new.start()
        self.assertEqual(told(self.new), before)
        pi.start()
        self.new.run("rejoin", pi.address)
        self.assertEqual(self.new.ask("run", "talk", "--wait", status=fleet.FAILED)["node"], "pi")
        fleet.wait_until(lambda: len(pi.ended("mend")) >= 2, 60, "the new nas does what the former did")
        self.assertEqual((len(pi.ended("mend")), self.new.runs("mend", "--duplicates")), (2, []))

    def test_backup_syncs_file_and_directory(self):
        self.assertIs(self.nas.renames("backup", self.file)[self.file], True)

    def test_what_cannot_be_brought_back_is_refused_and_leaves_nothing(self):
        def refusal(path, *options):
            said = self.new.run("init", "--from", path, *options, status=fleet.FAILED).stderr
            self.assertEqual((said.count("\n"), os.path.exists(self.new.directory)), (1, False), said)
            return said
        self.assertIn("no operator key is in it", self.nas.run("backup", self.file, "--no-key").stderr)
        whole, bad = read(self.file), self.fleet.path("bad")
        self.assertIn("empty passphrase", self.nas.run("backup", self.file, "--passphrase-file", write(bad, b"\n"),
                                                       status=fleet.FAILED).stderr)
        self.assertEqual(read(self.file), whole)
        self.assertIn("is no backup", self.nas.run("backup", write(bad, b"katydid: 1\n"), status=fleet.FAILED).stderr)
        self.assertEqual(read(bad), b"katydid: 1\n")
        self.nas.run("backup", self.file, "--no-key")
        self.assertIn("does not open it", refusal(self.file, "--passphrase-file", write(bad, b"wrong\n")))
        self.assertIn("not made by", refusal(write(bad, b"katydid: 1\njobs: {}\n")))
        self.assertIn("cut short", refusal(write(bad, whole[:-22])))
        self.assertIn("damaged", refusal(write(bad, whole[:300] + bytes([whole[300] ^ 1]) + whole[301:])))
        self.nas.operator("anna")
        self.nas.run("key", "list")
        self.assertIn("would be undone", refusal(self.file))
        self.lose(self.nas)
        self.assertIn("--operator FILE", refusal(self.file))
        back = self.new.ask("init", "--from", self.file, "--name", "other", "--operator", self.fleet.path("lost/operator.key"))
        self.assertEqual((back["node"], back["missing"]), ("other", ["nas"]))


if __name__ == "__main__":
    story.main()
