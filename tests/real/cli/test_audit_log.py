# test_audit_log.py - `history` and `revert`, and how peers keep the records behind them.
import os
import pathlib
import re
import subprocess
import time

import fleet
import fleet_case
import needs
import released
import store_files
import suite
from guide import follow

DELETE_QUEUE = "DELETE FROM meta WHERE key LIKE 'audit-queue/%'"  # as a thief would


def changes(node, *options):
    return node.ask("history", *options)["changes"]


class History(fleet_case.FleetCase):
    def test_a_worker_takes_its_commands_only_from_a_peer(self):
        one = self.fleet.first_node()
        worker = self.fleet.join("w", one, "--worker")
        one.add("job", "--node", "w", "--cron", "0 2 29 2 *", "--", "true")
        one.run("run", "job", "--wait")
        one.stop()
        for command in ("set", "job", "--", "id"), ("set", "job", "--node", one.name), ("exec", *fleet.USER, "--node", "w", "--", "id"), ("run", "job", "--", "x"), ("run", "job", "--"), ("run", "job", "--env", "A=b"):
            self.assertIn("only from a peer", " ".join(worker.run(*command, status=fleet.FAILED).stderr.split()))
        worker.run("run", "job", status=None)
        fleet.wait_until(lambda: len(worker.ended("job", "ok")) == 2, 60, "a plain run needs no peer")
        one.start()
        fleet.wait_until(lambda: len(changes(one, "job")) == 3, 60, "it is listed")
        one.run("history", "exec", status=fleet.NOT_FOUND)

    def test_a_narrowed_key_is_not_called_revoked_and_its_job_says_why_it_waits(self):
        one = self.fleet.first_node()
        one.add("job", "--operator", one.operator("ann"), "--cron", "0 2 29 2 *", "--", "true")
        one.run("key", "grant", "ann", "--namespace", "other")
        self.assertEqual([row["action"] for row in changes(one)[:2]], ["key grant", "add"])
        self.assertIn("until a valid key signs", one.run("run", "job").stderr)

    def test_an_event_or_request_that_only_a_worker_had_is_listed_with_its_run(self):
        one = self.fleet.first_node()
        worker = self.fleet.join("w", one, "--worker")
        one.add("job", "--node", "w", "--event", "go", "--", "true")
        fleet.wait_until(lambda: worker.run("show", "job", status=None).returncode == 0, 60, "the worker has the job")
        one.stop()
        for command in ("emit", "go"), ("run", "job"):
            worker.run(*command, status=None)
        fleet.wait_until(lambda: len(worker.ended("job", "ok")) == 2, 60, "both have run")
        worker.stop()
        store_files.execute(worker, "DELETE FROM record WHERE kind IN (0x23, 0x50)")  # as their expiry would
        store_files.execute(worker, DELETE_QUEUE)
        one.start()
        worker.start()
        fleet.wait_until(lambda: sorted(row["action"] for row in changes(one) if row["action"] in ("emit", "run")) == ["emit", "run"],
                         60, "both are listed, once")

    def test_a_skipped_event_that_only_a_worker_had_is_listed_with_the_run_after_it(self):
        one = self.fleet.first_node()
        worker = self.fleet.join("w", one, "--worker")
        one.add("up", "--node", "w", "--event", "go", "--", "true")
        one.run("pause", "up")
        one.add("down", "--node", "w", "--after", "up", "--outcome", "any", "--", "true")
        fleet.wait_until(lambda: worker.run("show", "down", status=None).returncode == 0, 60, "the worker has the jobs")
        one.stop()
        worker.run("emit", "go", status=None)
        fleet.wait_until(lambda: worker.ended("down", "ok"), 60, "the second job has run")
        worker.stop()
        store_files.execute(worker, "DELETE FROM record WHERE kind = 0x50")  # as its expiry would
        store_files.execute(worker, DELETE_QUEUE)
        one.start()
        worker.start()
        fleet.wait_until(lambda: [row for row in changes(one) if row["action"] == "emit"], 60, "the event is listed")

    def test_the_request_that_a_worker_logs_reaches_no_other_worker(self):
        one = self.fleet.first_node()
        workers = [self.fleet.join(name, one, "--worker") for name in ("w1", "w2")]
        one.add("up", "--node", "w1", "--event", "go", "--", "true")
        one.add("down", "--node", "w2", "--after", "up", "--outcome", "any", "--", "true")
        one.run("run", "up", "--chain", "--data", "marker-data", "--", "marker-argument")
        self.assertIn("marker-data", one.run("why", "up", "--data").stdout)
        one.run("pause", "up")
        fleet.wait_until(lambda: workers[0].ask("show", "up")["paused"], 60, "the worker has the pause")
        one.run("emit", "go", "--data", "marker-skipped")
        fleet.wait_until(lambda: len(one.ended("down", "ok")) == 2, 60, "the skipped run has started the next job")
        self.assertEqual(len(one.ended("up", "skipped")), 1)
        one.run("resume", "up")
        self.assertIn("marker-skipped", one.run("retry", "up", "--chain").stdout)
        workers[1].stop()
        for path in pathlib.Path(workers[1].directory).glob("net/katydid.db*"):
            self.assertNotIn(b"marker-", path.read_bytes())

    def test_a_worker_keeps_the_event_of_a_skipped_run_and_runs_a_request_after_an_edit(self):
        one = self.fleet.first_node()
        worker = self.fleet.join("w", one, "--worker")
        one.add("job", "--node", "w", "--event", "go", "--", "true")
        one.run("run", "job", "--data", "first", "--wait")
        one.run("pause", "job")
        fleet.wait_until(lambda: "paused" in worker.run("show", "job").stdout, 30, "the worker has the pause")
        one.run("emit", "go", "--data", "marker")
        fleet.wait_until(lambda: one.ended("job", "skipped"), 30, "the event is skipped")
        one.run("resume", "job")
        self.assertIn("marker", one.run("retry", "job", "--wait").stdout)
        worker.stop()
        one.run("run", "job", "--on", "w", "--data", "last", status=None)
        one.run("set", "job", "--event", "other")
        worker.start()
        fleet.wait_until(lambda: len(one.ended("job", "ok")) == 3, 60, "the request has run")

    def test_conditions_and_streams_are_named(self):
        one = self.fleet.first_node()
        one.add("feed", "--node", "one", "--stream", "sleep 999", "--when", "command=test -d /", "--", "true")
        commands = "true (condition: test -d /) (stream: sleep 999)"
        self.assertIn(commands, changes(one, "feed")[0]["detail"])
        fleet.wait_until(lambda: commands in one.log_text(), 10, "they are logged")
        one.run("run", "feed", "--data", "marker")
        self.assertIn("6 bytes of data", changes(one, "feed")[0]["detail"])

    @suite.nightly
    def test_expensive_diffs_of_a_key_share_a_budget_and_hide_no_change(self):
        one = self.fleet.first_node()
        ann = "--operator", one.operator("ann")
        for job, edit, key in [("own", 0, ()), ("own", 1, ())] + [("big", edit, ann) for edit in range(80)]:
            script = "".join(f"      #{line}\n" for line in range(20 * edit, 20 * edit + 950))
            one.run(*key, "apply", "-", stdin=f"katydid: 1\njobs:\n  {job}:\n    user: nobody\n    script: |\n      #!/bin/sh\n{script}")
        *edits, own = [row for row in changes(one, "--limit", "100") if row["action"] == "edit"]
        self.assertEqual([row["diff"].count("\n") for row in (edits[0], own)], [40, 40])
        self.assertGreater(edits[-1]["diff"].count("\n"), 40)
        for line in range(950, 970):
            self.assertRegex(edits[-1]["diff"], rf"(?m)^  \+ +#{line}$")

    def test_variables_are_named_without_their_values(self):
        one = self.fleet.first_node()
        one.run("exec", *fleet.USER, "--node", "one", "--env", "BASH_ENV=marker", "--directory", "/usr", "--", "true")
        self.assertIn("true (variables: BASH_ENV) (directory: /usr)", changes(one)[0]["detail"])
        fleet.wait_until(lambda: "true (variables: BASH_ENV) (directory: /usr)" in one.log_text(), 10, "they are logged")
        one.run("secret", "set", "word", "--node", "one", stdin="value")
        one.add("job", "--param", "P=marker", "--secret", "S=word", "--env-file", "/dev/null", "--", "true")
        self.assertIn("(variables: P, S from secret word, those in /dev/null)", changes(one, "job")[0]["detail"])
        one.add("reader", "--collect", "/etc/hostname", "--attach", __file__, "--", "true")
        fleet.wait_until(lambda: "true collecting /etc/hostname with files " in one.log_text(), 10, "so are files")
        one.run("run", "job", "--env", "LD_PRELOAD=marker")
        fleet.wait_until(lambda: re.search("requested a run of main/job with .*LD_PRELOAD", one.log_text()), 10, "so are those of a run")
        self.assertNotIn("marker", one.log_text())

    def test_events_are_listed_and_use_up_no_share_of_other_work(self):
        one = self.fleet.node("one")
        one.init()
        one.start("--store-size", "1M")
        ann = ("--operator", one.operator("ann"))
        one.add("job", "--event", "go", "--param", "V=1", "--", "true")
        one.run(*ann, "emit", "go", "--param", "V=marker")
        count = 0
        while not (last := one.run(*ann, "emit", "noise", "--data", "x" * 4000, status=None)).returncode:
            count += 1
            self.assertLess(count, 100)
        self.assertIn("history of changes", last.stderr)
        self.assertIn("key ann has used up", one.run("status", status=None).stdout)
        one.run(*ann, "run", "job")
        listed = one.ask("history", "--by", "ann", "--limit", "200")
        self.assertEqual((len(listed["changes"]), listed["gaps"]), (count + 2, []))
        self.assertEqual([listed["changes"][-1][key] for key in ("action", "detail", "verified")], ["emit", "with V=marker", True])

    def test_every_kind_of_change_names_its_author(self):
        one = self.fleet.first_node()
        ann = ("--operator", one.operator("ann"))
        one.add("backup", "--daily", "03:00", "--", "true")
        for command in (("set", "backup", "--note", "weekly"), ("pause", "backup"), ("resume", "backup"), ("run", "backup"),
                        ("label", "one", "role=nas"), ("invite",), ("submit", *fleet.USER, "--wait", "--", "true"),
                        ("rm", "backup")):
            one.run(*ann, *command)
        one.run(*ann, "exec", "--node", "one", *fleet.USER, "--", "wc", "-c", stdin="hidden input\0")
        one.run(*ann, "secret", "set", "token", "--node", "one", stdin="hidden value")
        one.run(*ann, "secret", "rm", "token")
        listed = {change["action"]: change for change in reversed(changes(one, "--by", "ann"))}
        self.assertEqual(list(listed), ["edit", "pause", "resume", "run", "node", "invite", "submit", "rm", "exec", "secret set",
                                        "secret rm"])
        self.assertEqual(listed["edit"]["diff"].split(), ["+", "note:", "weekly"])
        self.assertEqual(listed["edit"]["detail"], "note: weekly")
        self.assertIn(listed["exec"]["input_hash"][:32], one.run("history", "exec", "--diff").stdout)
        self.assertRegex(one.log_text(), "audit: .* ann .*wc -c")
        self.assertIn("wc -c", listed["exec"]["detail"])
        self.assertIn("role=nas", listed["node"]["detail"])
        self.assertEqual([action for action, change in listed.items() if not change["verified"]], [])
        self.assertNotIn("hidden", one.run("history", "--diff").stdout + one.log_text())
        self.assertTrue(one.ask("history", "--limit", "2")["more"])
        self.assertEqual([change["action"] for change in changes(one, "exec")], ["exec"])
        one.run("history", "nothing", status=fleet.NOT_FOUND)

        one.run("key", "revoke", "ann")
        self.assertEqual(changes(one)[0]["action"], "key revoke")
        self.assertIn("may no longer", one.run("revert", "backup", status=fleet.FAILED).stderr)
        self.assertNotIn("may no longer", one.run("revert", "backup", "1", "--print").stderr)
        for options in ("--print",), ():
            self.assertIn("ann may no longer", one.run("revert", "backup", listed["edit"]["record"], *options).stderr)
        self.assertIn("weekly", one.run("export").stdout)

    def test_a_command_has_one_row_at_its_own_time(self):
        one = self.fleet.first_node()
        self.fleet.join("two", one)
        one.operator("ann")
        token = one.ask("invite")["id"]
        one.run("exec", "--node", "one", "--node", "two", *fleet.USER, "--", "true")
        one.run("default-user", "nobody")
        one.run("invite", "--revoke", token)
        listed = changes(one, "--since", "1h")[:5]
        self.assertTrue(token in listed[0]["detail"] and token in listed[3]["detail"], listed)
        self.assertEqual([change["action"] for change in listed], ["invite revoke", "setting", "exec", "invite", "key grant"])
        self.assertRegex(listed[2]["detail"], "^on one two .*true$")
        self.assertTrue(listed[4]["at"])
        self.assertTrue(listed[1]["arrived"])
        one.stop()
        store_files.execute(one, "UPDATE record SET arrived = arrived + 86400000 WHERE number = 1")
        one.start()
        self.assertEqual(changes(one, "--since", "1h")[1:6], listed)
        self.assertRegex(one.run("history", "--limit", "1").stdout, "key grant .*dated")

    def test_it_shows_each_task_and_each_repetition(self):
        one = self.fleet.first_node()
        one.run("submit", "--each-line", "-", "--wait", *fleet.USER, "--", "echo", stdin="first\nsecond\n")
        self.assertRegex(changes(one, "--diff")[0]["diff"], "task 1: first\n.*task 2: second")
        one.run("run", one.ask("exec", "-n", *fleet.USER, "--", "true")["name"])
        self.assertEqual([change["action"] for change in changes(one, "exec")], ["run", "exec"])

    @needs.attacker
    def test_a_command_cannot_pose_as_an_edit(self):
        one, record = self.fleet.first_node(), self.fleet.path("record")
        name = f"main/exec.00000000.tmp{int(time.time()) // 3600 + 26}"
        subprocess.run([fleet.ATTACKER, "sign", record, f"{self.fleet.keys}/operator.key", "own", "1", name, "nobody", "echo marker"],
                       stdout=subprocess.DEVNULL, check=True, env={**self.fleet.environment, "ATTACKER_EDIT_WITH_INPUT": "1"})
        self.assertEqual(subprocess.run([fleet.ATTACKER, "put", one.directory, record], env=self.fleet.environment).returncode, fleet.FAILED)
        self.assertNotIn("edit", [row["action"] for row in one.ask("history")["changes"]])

    def test_the_search_for_missing_versions_is_bounded(self):
        needs.program("strace").check()
        one, count, size = self.fleet.first_node(), 30, 30000
        one.add("job", "--shell", "true")
        for shell in [": " + "x" * size, "true"] * count:
            one.run("set", "job", "--shell", shell)

        def bytes_read():
            trace = subprocess.run(["strace", "-y", "-e", "trace=read,recvfrom,recvmsg", fleet.BINARY, "--dir", one.directory,
                                    "history", "job", "--since", "1h"], capture_output=True, text=True, env=self.fleet.environment)
            self.assertIn("job v2 ", trace.stdout)
            return sum(map(int, re.findall(r"<socket:.* = (\d+)$", trace.stderr, re.M)))
        self.assertIn(bytes_read(), range(count * size, count * size * 3 // 2))
        one.stop()
        store_files.execute(one, f"DELETE FROM audit WHERE length(envelope) < {size}")
        one.start()
        self.assertLess(bytes_read(), 2 * count * size + 4.2 * 2**20)  # the list, one entry for each row, and the budget

    def test_a_full_share_refuses_work_but_no_revocation(self):
        one = self.fleet.node("one")
        one.init()
        one.start("--store-size", "1M")
        ann = ("--operator", one.operator("ann"))
        worker = self.fleet.join("worker", one, "--worker")
        one.run(*ann, "add", "job", *fleet.USER, "--node", "worker", "--param", "A=", "--", "true")
        accepted, was_warned = 0, False
        while not (last := one.run(*ann, "set", "job", "--shell", f": {accepted} {'x' * 25000}", status=None)).returncode:
            accepted += 1
            was_warned |= "finding_audit_filling" in one.run("--json", "status", status=None).stdout
            self.assertLess(accepted, 20)
        self.assertTrue(was_warned)
        self.assertIn("history of changes", last.stderr)
        self.assertEqual(len(changes(one, "job")), accepted + 1)
        one.stop()
        one.start("--store-size", "1M")
        self.assertIn("key ann has used up", one.run("status", status=None).stdout)

        fleet.wait_until(lambda: f": {accepted - 1} " in worker.run("export", status=None).stdout, 60, "the worker has the job")
        one.stop()
        for command in ("pause", "job"), ("resume", "job"), ("run", "job", "--param", "A=smuggled"):
            worker.run(*ann, *command, status=None)
        one.start("--store-size", "1M")
        # The request can arrive with its run, before the worker's queue brings the resume.
        fleet.wait_until(lambda: sorted(row["action"] for row in changes(one, "job")[:3]) == ["pause", "resume", "run"], 60, "all are listed")
        fleet.wait_until(lambda: one.ask("show", "job")["paused"], 60, "the peer has taken only the pause")
        self.assertIn("A=smuggled", worker.log_text())
        fleet.wait_until(lambda: "key ann has used up" in worker.run("status", status=None).stdout, 60, "the worker knows")
        self.assertIn("history of changes", worker.run(*ann, "run", "job", status=fleet.FAILED).stderr)
        one.add("other", "--operator", one.operator("bob"), "--", "true")
        self.assertEqual(one.ask(*ann, "key", "revoke", "bob", "--adopt", status=fleet.FAILED)["not_adopted"], ["other"])
        self.assertIn("revoked", one.ask("show", "other")["problem"])
        one.run(*ann, "expel", "worker")
        one.run("key", "revoke", "ann")
        self.assertNotIn("used up", one.run("status", status=None).stdout)

    def test_one_adoption_cannot_fill_the_share_of_the_adopter(self):
        one = self.fleet.node("one")
        one.init()
        one.start("--store-size", "4M")
        self.fleet.join("two", one).stop()
        guest = ("--operator", one.operator("guest", "--namespace", "lab"))
        padding = ": " + "x" * 25000
        for number in range(16):
            one.add(f"lab/j{number:02}", *guest, "--shell", padding)
        for number in range(10):
            one.run(*guest, "submit", *fleet.USER, "--batch", "lab/b", "--node", "two", "--each-line", "-", "--", "echo", padding, stdin="task")
        counts = []
        for _ in range(2):
            result = one.ask("key", "revoke", "guest", "--adopt", "--accept", "all", "--force", status=fleet.FAILED)
            counts.append((len(result["jobs"]), len(result["not_adopted"])))
        self.assertEqual(counts, [(6, 11), (6, 5)])
        answer = one.run("key", "revoke", "guest", "--adopt", "--accept", "all", status=fleet.FAILED)
        self.assertIn("repeat", answer.stderr)
        self.assertIn(sum(change["action"] == "submit" and change["by"] != "guest" for change in changes(one, "--limit", "99")), (1, 2))

    def test_nor_on_a_smaller_peer(self):
        one = self.fleet.first_node()
        guest = ("--operator", one.operator("guest", "--namespace", "lab"))
        for number in range(40):
            one.add(f"lab/j{number}", *guest, "--shell", ": " + "x" * 30000)
        self.assertEqual(len(one.ask("key", "revoke", "guest", "--adopt", status=fleet.FAILED)["jobs"]), 35)

    def test_a_large_batch_is_adopted_in_parts(self):
        one = self.fleet.node("one")
        one.init()
        one.start("--store-size", "4M")
        two = self.fleet.join("two", one)
        two.stop()
        guest, witness = ("--operator", one.operator("guest", "--namespace", "lab")), self.fleet.path("witness")
        one.run(*guest, "submit", *fleet.USER, "--batch", "lab/b", "--node", "two", "--each-line", "-", "--shell", f'echo "${{1%% *}}" >> {witness}',
                stdin="".join(f"{number} {'x' * 4000}\n" for number in range(50)))
        for status in fleet.FAILED, 0:
            one.run("key", "revoke", "guest", "--adopt", "--accept", "all", "--force", status=status)
        two.start()
        one.run("wait", "lab/b", status=None)
        self.assertEqual(sorted(map(int, pathlib.Path(witness).read_text().split())), list(range(50)))

    @suite.slow
    def test_peers_of_1_1_0_cause_no_duplicates(self):
        one = self.fleet.first_node(binary=released.binary("1.1.0"))
        one.add("old", "--", "true")
        one.run("rm", "old")
        one.run("secret", "set", "gone", "--node", "one", stdin="value")
        one.run("secret", "rm", "gone")
        two = self.fleet.join("two", one, binary=released.binary("1.1.0"))
        fleet.wait_until(lambda: len(changes(two, "old")) == 2, 60, "two has a copy")
        two.stop()
        two.binary = fleet.BINARY
        two.start()
        self.assertEqual(len(changes(two, "old", "--since", "1h")), 2)
        for node in one, two:  # the new command line, with an old agent and with an old database
            listed = subprocess.check_output([fleet.BINARY, "--dir", node.directory, "history"], env=self.fleet.environment)
            self.assertIn(b"key grant", listed)
        for node in one, two:
            self.assertIn("marker", node.run("exec", "--node", "one", *fleet.USER, "--", "cat", stdin="marker").stdout)
            node.run("secret", "set", node.name, "--node", "one", stdin="value")

        def verified(node):
            return sorted(change["verified"] for change in changes(node)
                          if change["action"] in ("exec", "secret set") and change["subject"] != "gone")
        for _ in range(2):
            fleet.wait_until(lambda: verified(one) == [False] * 4 and verified(two) == [False, False, True, True], 60, "both list all")
        self.assertEqual([change["subject"] for change in changes(two) if change["second_hand"]], ["gone"])

    def test_status_mentions_a_gap_and_a_backup_keeps_the_rest(self):
        one, new = self.fleet.node("one"), self.fleet.node("new")
        one.init()
        one.start("--store-size", "1M")
        one.add("old", "--daily", "03:00", "--", "true")
        self.assertFalse(one.status()["changes_dropped"])
        for number in range(9):
            one.run("set", "old", "--shell", f": audited{number} {'x' * 9000}")
        one.stop()
        store_files.execute(one, "UPDATE audit SET arrived = arrived - 31 * 86400000")
        store_files.execute(one, "INSERT INTO audit_gap SELECT share, max(key) FROM audit")
        one.start("--store-size", "1M")
        one.run("rm", "old")
        fleet.wait_until(lambda: one.status()["changes_dropped"], 60, "status knows of the gap")
        self.assertIn("a year of changes", one.run("status").stdout)
        listed = one.ask("history", "old")
        self.assertEqual((len(listed["changes"]), len(listed["gaps"])), (11, 1))
        file, phrase = self.fleet.path("backup"), self.fleet.path("phrase")
        pathlib.Path(phrase).write_text("a long passphrase")
        one.run("backup", file, "--history", "--passphrase-file", phrase)
        one.stop()
        new.run("init", "--from", file, "--passphrase-file", phrase)
        new.start()
        restored = new.ask("history", "old")
        self.assertEqual((restored["changes"], len(restored["gaps"])), (listed["changes"], 1))
        new.run("revert", "old", "v9")

    def test_a_restored_history_says_whether_it_is_complete(self):
        one, phrase = self.fleet.first_node(), self.fleet.path("phrase")
        pathlib.Path(phrase).write_text("a long passphrase")
        one.add("old", "--", "true")
        one.run("secret", "set", "word", "--node", "one", stdin="value")
        arrived = changes(one)[0]["arrived"]
        one.run("backup", self.fleet.path("whole"), "--passphrase-file", phrase, "--history")
        one.run("backup", self.fleet.path("bare"), "--passphrase-file", phrase)
        one.stop()
        for name, gap_count in ("whole", 0), ("bare", 1):
            new = self.fleet.node(name + "-new")
            new.run("init", "--from", self.fleet.path(name), "--passphrase-file", phrase)
            new.start()
            self.assertEqual(len(new.ask("history")["gaps"]), gap_count, name)
            self.assertEqual(arrived in [row["arrived"] for row in changes(new) if row["subject"] == "word"], not gap_count)
            new.stop()

    @suite.nightly
    def test_it_begins_with_all_jobs_of_1_0_and_notes_a_loss(self):
        one = self.fleet.node("one")
        one.binary = released.binary("1.0.0")
        one.init()
        one.start()
        jobs = {f"job{number}" for number in range(8)}
        for name in jobs:
            one.add(name, "--daily", "03:00", "--shell", f": {'x' * 3000}")
        one.binary = fleet.BINARY
        for gaps in [], [None]:
            one.stop()
            if gaps:
                pathlib.Path(one.directory, "net", "katydid.db").write_bytes(b"")
            one.start("--store-size", "1M")
            fleet.wait_until(lambda: {change["subject"] for change in changes(one)} >= jobs, 60, "the log has every job")
            self.assertEqual([gap["by"] for gap in one.ask("history")["gaps"]], gaps)

    def test_revert_restores_versions_and_files(self):
        one = self.fleet.first_node()
        data = pathlib.Path(self.fleet.path("data"))
        data.write_text("first")
        one.add("backup", "--every", "1h", "--attach", str(data), "--shell", "cat $KATYDID_FILES/data")
        first = one.run("export").stdout
        one.run("revert", "backup", status=fleet.NOT_FOUND)
        data.write_text("second")
        one.run("set", "backup", "--attach", str(data))
        data.unlink()
        follow("docs/guides/history.md", one)
        self.assertEqual(one.run("export").stdout, first)
        one.run("revert", "backup", "2")
        one.run("rm", "backup")
        one.run("revert", "backup", "--dry-run")
        one.stop()
        one.start()
        one.run("show", "backup", status=fleet.NOT_FOUND)
        one.run("revert", "backup")
        self.assertIn("second", one.run("run", "backup", "--wait").stdout + one.run("logs", "backup").stdout)

    def test_revert_after_rm_passes_over_the_loser_of_a_conflict(self):
        one = self.fleet.first_node()
        one.add("job", "--daily", "03:00", "--", "true")
        two = self.fleet.join("two", one)
        fleet.wait_until(lambda: two.ask("jobs"), 60, "two has the job")
        two.stop()
        one.run("set", "job", "--note", "first")
        one.run("set", "job", "--note", "winner")
        one.stop()
        two.start()
        two.run("set", "job", "--note", "loser", "--keys", self.fleet.path("other"), "--operator", os.path.join(self.fleet.keys, "operator.key"))
        one.start()
        fleet.wait_until(lambda: "winner" in two.run("export").stdout, 60, "the edits have merged")
        self.assertLess(changes(two, "job")[0]["at"], max(change["at"] for change in changes(two, "job")))  # listed by arrival
        two.run("rm", "job")
        self.assertIn("winner", two.run("revert", "job", "--print").stdout)

    def test_a_new_peer_inherits_it_and_a_worker_loses_it(self):
        one = self.fleet.first_node()
        one.add("old", "--daily", "03:00", "--", "true")
        for number in range(12):
            one.run("set", "old", "--shell", f": audited{number} {'x' * 9000}")
        one.run("rm", "old")
        for value in "ab":
            one.run("secret", "set", "token", "--node", "one", stdin=value)
        one.run("secret", "rm", "token")
        two = self.fleet.join("two", one)
        expected = changes(one, "old")
        self.assertEqual(len(expected), 14)
        fleet.wait_until(lambda: (two.ask("history", "old", status=None) or {}).get("changes", [])[1:] == expected[1:], 60, "two has it all")
        self.assertEqual({**changes(two, "old")[0], "arrived": 0}, {**expected[0], "arrived": 0})  # two saw the deletion arrive
        one.run("secret", "set", "token", "--node", "one", stdin="c")

        def verified(node):
            return [change["verified"] and not change["second_hand"] for change in changes(node) if change["action"] == "secret set"]
        fleet.wait_until(lambda: verified(two) == [True] * 3, 60, "two can verify what it has only heard")
        self.assertEqual(verified(one), [True] * 3)
        two.run("role", "one", "worker")
        fleet.wait_until(one.is_worker, 60, "one is a worker")
        self.assertEqual(changes(one, "old"), expected)  # no key can erase its trail
        two.run("role", "one", "worker", "--erase", status=fleet.FAILED)
        one.run("role", "one", "worker", "--erase")
        one.run("history", status=fleet.FAILED)
        fleet.wait_until(lambda: not any(b"audited" in path.read_bytes() for path in pathlib.Path(one.directory, "net").iterdir()
                                         if path.is_file()), 120, "the worker has erased the history")
        two.run("revert", "old", "2")
        self.assertIn("audited0 ", two.run("export").stdout)
        two.run("role", "one", "peer")
        fleet.wait_until(lambda: (one.ask("history", status=None) or {}).get("gaps"), 60, "the erasure is noted")
        two.add("padded", "--shell", 600 * " " + "echo beyond-one-line")
        self.assertIn("beyond-one-line", two.log_text())


if __name__ == "__main__":
    fleet_case.main()
