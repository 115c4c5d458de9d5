# test_sign_gate.py - no command signs the content of a revoked key or of an outdated record unasked.
import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess

import control
import fleet
import fleet_case
import store_files
import needs
import network
import terminal


class Gate(fleet_case.FleetCase):
    def setUp(self):
        self.node = self.fleet.first_node()
        self.fleet.environment["VISUAL"] = "sed -i s/1h/2h/"
        self.node.add("job", "--every", "1h", "--", "echo", "first")

    def refused(self, shown, *command, **options):
        """Returns the option that the refusal names."""
        said = self.node.run(*command, status=fleet.FAILED, **options).stderr
        for word in shown.split():
            self.assertIn(word, said)
        return re.search(r"--accept [0-9a-f]{32,}", said)[0].split()

    def answer(self, word, *command):
        with terminal.Terminal(self.node, *command) as running:
            running.next_question()
            return running.answer(word)

    def hide(self, *commands):
        """Runs the commands, and puts the agent back to its state before them."""
        copy = self.fleet.path("copy")
        self.node.stop()
        subprocess.run(["cp", "-a", self.node.directory, copy], check=True)
        self.node.start()
        for command in commands:
            if callable(command):
                command()
            else:
                self.node.run(*command.split(), stdin="value")
        self.node.stop()
        shutil.rmtree(self.node.directory)
        os.rename(copy, self.node.directory)
        self.node.start()

    def test_a_fresh_edit_of_an_old_version_does_not_choose_what_revert_signs(self):
        os.mkdir(self.fleet.path("bob"), 0o700)
        edit = "--keys", self.fleet.path("bob"), "--operator", self.node.operator("bob"), "set", "job", "--", "echo", "rival"
        self.hide("set job -- echo second", "set job -- echo third")
        self.node.run(*edit)
        self.refused("first", "revert", "job")
        self.node.run("set", "job", "--accept", "all", "--", "echo", "fourth")
        self.node.run(*edit)
        self.node.run("revert", "job")

    def test_moving_a_job_to_workers_asks_if_its_author_may_not(self):
        guest = "--operator", self.node.operator("guest", "--namespace", "lab", *fleet.USER)
        self.node.add("lab/x", *guest, "--event", "main/*", "--", "true")
        self.node.run("set", "lab/x", "--workers", *self.refused("main/*", "set", "lab/x", "--workers"))

    def test_an_event_names_its_key_in_the_log(self):
        self.node.run("--operator", self.node.operator("bob"), "emit", "go", "--data", "marker")
        fleet.wait_until(lambda: re.search(r"audit: .* bob .* emitted main/go with 6 bytes", self.node.log_text()), 10, "it is logged")

    @needs.attacker
    def test_a_new_signer_sees_the_job_and_gives_it_no_files(self):
        node, file, record, jobs = self.node, *map(self.fleet.path, ("file", "record", "jobs"))
        key = node.operator("bob", "--namespace", "lab", *fleet.USER)
        pathlib.Path(file).write_text("private")
        node.run("set", "job", "--attach", file)
        content = re.search(r"(?P<ATTACKER_CONTENT_HASH>\w{64})-(?P<ATTACKER_CONTENT_SIZE>\d+)", node.run("export").stdout).groupdict()
        number = str(node.status()["authority_number"])
        for words in ["sign", record, key, "own", number, "lab/x", fleet.LOGIN, "echo planted"], ["put", node.directory, record]:
            subprocess.run([fleet.ATTACKER, *words], env={**self.fleet.environment, **content, "ATTACKER_PATH_WITHOUT_CONTENT": "1"},
                           timeout=120, check=True)
        os.mkdir(jobs)
        pathlib.Path(jobs, "all.yaml").write_text(node.run("export").stdout)
        commands = ("apply", jobs), ("set", "lab/x", "--note", "x"), ("hook", "add", "lab/x")
        for command in commands:
            self.assertIn("cannot read the files", node.run(*command, "--accept", "all", status=fleet.FAILED).stderr)
        for command in commands[:2]:
            node.run("--operator", key, "set", "lab/x", "--attach", file, "--note", command[0])
            pathlib.Path(jobs, "all.yaml").write_text(node.run("export").stdout)
            accept = self.refused("bob planted", *command) if command[0] == "apply" else []
            self.assertRegex(node.run(*command, *accept).stderr, "(?s)lab/x, by bob; your key signs this:.*planted")
        self.assertNotIn("planted", node.run("set", "lab/x", "--note", "own").stderr)

    def test_attached_files_of_another_key_can_be_seen_first(self):
        node, folder, seen = self.node, pathlib.Path(self.fleet.path("code")), pathlib.Path(self.fleet.path("seen"))
        (folder / "bin").mkdir(parents=True)
        keys = {name: ("--operator", node.operator(name, *scope), "--keys", self.fleet.path(name))
                for name, scope in (("ci", ("--namespace", "main")), ("bob", ()))}

        def attach(text, *key):
            for name in ".profile", "bin/run":
                (folder / name).write_text(text)
            node.run(*key, "set", "job", "--attach", f"{folder}/.")
        attach("own")
        node.run(*keys["bob"], "set", "job", "--note", "bob")
        self.assertNotIn("--content", node.run("set", "job", "--note", "own").stderr)
        attach("planted", *keys["ci"])
        said = node.run("set", "job", "--note", "x", status=fleet.FAILED).stderr
        fetch = re.search("`katydid (fetch .*)`", said)[1].split()
        node.run(*fetch, str(seen))
        self.assertEqual([(seen / name).read_text() for name in (".profile", "bin/run")], ["planted"] * 2)
        node.run(*fetch, str(seen), status=fleet.FAILED)
        node.run("set", "job", "--note", "x", *re.search(r"--accept \w+", said)[0].split())
        attach("everyday", *keys["bob"])
        self.assertIn("--content", node.run("set", "job", "--note", "y").stderr)
        attach("planted again", *keys["bob"])
        node.run(*keys["bob"], "submit", *fleet.USER, "--batch", "tasks", "--attach", f"{folder}/bin", "--each-line", "-", "--shell", "sleep 600", stdin="1\n")
        said = node.run("key", "revoke", "bob", "--adopt", status=fleet.FAILED).stderr
        commands = set(re.findall("`katydid (fetch .*)`", said))
        self.assertEqual(len(commands), 2, said)
        for at, command in enumerate(commands):
            node.run(*command.split(), f"{seen}{at}")

    def test_export_of_a_job_that_its_author_has_removed(self):
        node, bob = self.node, ("--operator", self.node.operator("bob"))
        node.add("gone", *bob, "--every", "1h", "--", "echo", "planted")
        exported = node.run("export").stdout
        for job in "gone", "job":
            node.run(*bob, "rm", job)
        self.assertIn("planted", node.run("apply", "-", "--dry-run", stdin=exported).stderr)
        node.run("key", "revoke", "bob")
        node.run("apply", "-", *self.refused("bob planted", "apply", "-", stdin=exported), stdin=exported)

    def test_export_from_before_a_clean_up(self):
        node, clean = self.node, self.node.run("export").stdout
        node.run("--operator", node.operator("bob"), "set", "job", "--env", "MARK=planted")
        exported = node.run("export").stdout
        node.run("key", "revoke", "bob")
        node.run("revert", "job", "1")
        self.refused("bob planted", "apply", "-", stdin=exported.replace("first", "edited"))
        edit = clean.replace("first", "edited")
        node.run("apply", "-", *self.refused("bob", "apply", "-", stdin=edit), stdin=edit)
        self.refused("bob planted", "apply", "-", stdin=exported)
        node.run("apply", "-", *self.waiver(exported), stdin=clean)
        node.run("apply", "-", stdin=edit)

    def test_an_export_takes_its_doubts_to_another_fleet(self):
        node, guest = self.node, ("--operator", self.node.operator("guest", "--namespace", "lab", *fleet.USER))
        node.run("--operator", node.operator("bob"), "set", "job", "--env", "MARK=planted")
        node.run("key", "revoke", "bob")
        node.add("lab/job", *guest, "--shell", "echo planted\necho more\n")
        node.run(*guest, "apply", "-", stdin=node.run("export", "lab/job").stdout.replace("more", "own"))
        files = [node.run("export", job).stdout for job in ("job", "lab/job")]
        self.fleet.environment["KATYDID_KEYS"] = self.fleet.path("other-keys")
        self.node = self.fleet.first_node("other")
        for text in files:
            self.refused("planted", "apply", "-", stdin=text)
            self.node.run("apply", "-", stdin=re.sub(r" *signed_by: .*\n", "", text))

    def waiver(self, text):
        """Returns the option that `apply` advises for the first doubtful export in the file."""
        return re.search(r"--accept exports:\w+", self.node.run("apply", "-", "--dry-run", stdin=text, status=None).stderr)[0].split()

    def test_a_waiver_is_for_the_exports_of_one_key(self):
        node = self.node
        for name in "ann", "bob":
            node.add(name, "--operator", node.operator(name), "--", "echo", f"planted-{name}")
        exported = node.run("export", "ann", "bob").stdout
        for name in "ann", "bob":
            node.run("key", "revoke", name)
            node.run("rm", name)
        self.refused("planted-bob", "apply", "-", *self.waiver(exported), stdin=exported)

    def test_each_rotation_renews_the_doubt_about_exports(self):
        node, heads, files = self.node, [], []
        for name in "ann", "bob":
            heads.append(node.ask("key", "log")[-1]["id"])
            node.add(name, "--operator", node.operator(name), "--", "echo", "planted")
            files.append(node.run("export", name).stdout)
            node.run("rm", name)
            if name == "bob":
                node.run("apply", "-", "--accept", "exports:void", stdin=files[0])
            node.run("key", "rotate", "root", "--head", heads[-1], "--accept", "all")
        self.refused("planted", "apply", "-", stdin=files[1])

    def test_revoked_key(self):
        node = self.node
        bob = ("--operator", node.operator("bob"))
        node.run(*bob, "set", "job", "--env", "MARK=planted")
        node.run(*bob, "secret", "set", "token", stdin="value")
        node.run(*bob, "submit", *fleet.USER, "--batch", "tasks", "--each-line", "-", "--shell", "sleep 600", stdin="marker\n")
        node.run("key", "revoke", "bob")
        accept = self.refused("bob planted", "set", "job", "--note", "x")
        self.refused("bob planted", "set", "job", "--accept", accept[1][:31], "--", "true")
        self.refused("bob planted", "edit", "job")
        self.refused("bob planted", "apply", "-", stdin=node.run("export").stdout)
        self.refused("bob planted", "apply", "-", stdin=node.run("export").stdout.replace("first", "edited"))
        self.refused("bob planted token marker", "key", "revoke", "bob", "--adopt")
        self.assertEqual(self.answer(b"n", "set", "job", "--note", "x"), fleet.FAILED)
        self.assertEqual(node.ask("show", "job")["definition"]["by"], "bob")
        self.assertEqual(self.answer(b"y", "set", "job", "--note", "x"), fleet.DONE)
        self.refused("bob planted", "revert", "job")
        node.run("revert", "job", *accept)

    def test_adoption_shows_all_and_asks_only_after_the_revocation(self):
        node, key = self.node, self.node.operator("bob")
        node.run("--operator", key, "set", "job", "--note", "outdated")
        node.add("other", "--operator", key, "--", "echo", "planted")
        self.hide("set job --note later")
        node.run("drain")  # a running task would take seconds to stop
        node.run("--operator", key, "submit", *fleet.USER, "--each-line", "-", "--shell", "sleep 600", stdin="marker\n")
        with terminal.Terminal(node, "key", "revoke", "bob", "--adopt") as command:
            command.next_question()
            self.assertRegex(node.run("key", "list").stdout, "bob .* revoked")
            self.assertIn(b"planted", command.shown)
            asked = len(command.shown)
            self.assertEqual(command.answer(b"n"), fleet.FAILED)
        self.assertIn(b"marker", command.shown[asked:])
        self.assertEqual([node.ask("show", job)["definition"]["by"] == "bob" for job in ("job", "other")], [True, False])

    def test_version_number_that_two_keys_have_used(self):
        bob = ("--operator", self.node.operator("bob"))
        self.node.run(*bob, "rm", "job")
        self.node.add("job", *bob, "--", "echo", "planted")
        self.node.run(*bob, "set", "job", "--note", "x")
        self.refused("bob planted", "revert", "job", "1")

    @needs.attacker
    def test_an_unedited_export_takes_over_no_job(self):
        key, path = self.node.operator("guest", "--namespace", "lab", *fleet.USER), self.fleet.path("record")
        number = str(self.node.status()["authority_number"])
        for words in ["sign", path, key, "own", number, "lab/odd", fleet.LOGIN, "true"], ["put", self.node.directory, path]:
            subprocess.run([fleet.ATTACKER, *words], env={**self.fleet.environment, "ATTACKER_PATH_WITHOUT_CONTENT": "1",
                                                          "ATTACKER_UNSORTED_VARIABLES": "1"}, timeout=120, check=True)
        self.node.run("apply", "-", stdin=self.node.run("export").stdout)
        self.assertEqual(self.node.ask("show", "lab/odd")["definition"]["by"], "guest")
        exported = self.node.run("export").stdout
        self.node.run("--operator", key, "set", "lab/odd", "--note", "later")
        self.refused("guest limits", "apply", "-", stdin=exported)

    def test_hidden_revocation(self):
        self.node.run("--operator", self.node.operator("bob"), "set", "job", "--env", "MARK=planted")
        self.hide("key revoke bob")
        self.assertIn("revocation of bob", self.node.run("key", "rotate", "root", status=fleet.FAILED).stderr)
        self.assertIn("revoked the key of bob", self.node.run("doctor", status=fleet.FAILED).stdout)
        self.refused("bob planted", "set", "job", "--note", "x")

    def test_retry_remembers_a_hidden_revocation(self):
        node, bob = self.node, ("--operator", self.node.operator("bob"))
        node.add("manual", "--event", "other", "--", "false")
        node.add("listener", "--event", "go", "--", "false")
        node.run(*bob, "emit", "go", "--data", "marker")
        node.run(*bob, "run", "manual", "--data", "marker", "--wait", status=fleet.FAILED)
        fleet.wait_until(lambda: node.ended("listener", "failed"), 20, "the event has run")
        self.hide("key revoke bob")
        self.refused("bob data", "retry", "manual")
        self.assertIn("lacks its revocation", node.run("retry", "listener", status=fleet.FAILED).stderr)

    def test_no_copy_goes_to_a_node_whose_change_is_hidden(self):
        self.hide("label one trusted=no")
        self.assertIn("you have seen", self.node.run("label", "one", "site=a", status=fleet.FAILED).stderr)
        self.assertIn("you have seen", self.node.run("cp", *fleet.USER, __file__, ":" + self.fleet.path("to"), status=fleet.FAILED).stderr)

    def join_vault(self, folder):
        self.fleet.node(folder).run("join", "-", "--name", "vault", stdin=self.node.run("invite").stdout)

    def test_namesake_does_not_stand_for_a_hidden_node(self):
        self.hide(lambda: self.join_vault("real"), "label vault db=yes")
        self.join_vault("namesake")
        self.refused_name("label", "vault", "a=b")
        self.refused_name("label", "v*", "a=b")
        self.refused_name("exec", "-n", "--node", "v*", *fleet.USER, "--", "true")
        self.refused_name("cp", *fleet.USER, __file__, "vault:to")
        said = self.node.run("secret", "set", "pw", "--node", "vault", stdin="value", status=fleet.FAILED).stderr
        self.assertIn("another node of its name", said)
        self.node.run(*self.refused_name("expel", "vault"))
        self.node.run("expel", "vault")
        self.join_vault("successor")
        self.node.run("label", "vault", "a=b")

    def test_later_record_does_not_undo_a_hidden_expulsion(self):
        self.join_vault("real")
        bob = self.node.operator("bob")
        self.hide("expel vault")
        self.node.run("--operator", bob, "--keys", self.fleet.path("bobs"), "label", "vault", "a=b")
        for command in (("secret", "set", "pw", "--node", "vault"), ("cp", *fleet.USER, __file__, "vault:to"), ("invite", "--replace", "vault"),
                        ("exec", "-n", "--node", "v*", *fleet.USER, "--", "true")):
            self.assertIn("expulsion", self.node.run(*command, stdin="value", status=fleet.FAILED).stderr)
        self.node.run("expel", "vault")

    def test_hidden_expulsion_covers_the_nodes_that_it_invites(self):
        two = self.fleet.join("two", self.node, start=False)
        self.hide("expel two")
        two.start()
        bob = ("--operator", self.node.operator("bob"), "--keys", self.fleet.path("bobs"))
        fleet.wait_until(lambda: "bob" in two.run("key", "list", *bob, status=None).stdout, 30, "two has the grant")
        self.fleet.join("planted", two, *bob, start=False)
        self.assertIn("its inviter", two.run("label", "planted", "db=yes", status=fleet.FAILED).stderr)

    def test_only_a_typed_name_or_option_selects_a_worker(self):
        name = "ab" * 16
        self.fleet.node("worker").run("join", "-", "--name", name, stdin=self.node.run("invite", "--worker", "--label", "site=a").stdout)
        self.assertIn("add --workers", self.node.run("exec", "-n", "--where", "site=a", *fleet.USER, "--", "true", status=4).stderr)
        self.assertIn("add --workers", self.node.run("exec", "-n", "--node", "ab*", *fleet.USER, "--", "true", status=4).stderr)
        self.node.run("exec", "--dry-run", "--node", "ab*", "--workers", *fleet.USER, "--", "true")
        self.node.run("expel", name, status=4)  # it has the form of an id

    def refused_name(self, *command):
        """Returns the command that accepts the node."""
        return re.search(r"have seen as vault.*`katydid (.*)`", self.node.run(*command, status=fleet.FAILED).stderr)[1].split()

    def test_outdated_job(self):
        node = self.node
        node.run("set", "job", "--", "echo", "second")
        node.add("gone", "--", "false")
        node.run("run", "gone", "--wait", "--", "marker", status=fleet.FAILED)
        self.hide("set job -- echo third", "run gone", "rm gone")
        accept = self.refused("second", "set", "job", "--note", "x")
        self.refused("second", "hook", "add", "job")
        self.refused("first", "revert", "job")
        self.assertIn('signed_by: "unproven:', node.run("export", "job").stdout)
        self.fleet.environment["KATYDID_PASSPHRASE"] = "correct horse"
        backup = node.run("backup", "--json", self.fleet.path("backup"))
        self.assertRegex(backup.stderr + backup.stdout, '(?s)change of job gone .*change of job job .*"complete": ?false')
        self.refused("second", "apply", "-", "--replaces", node.ask("show", "job")["definition"]["record"],
                     stdin=node.run("export", "job").stdout.replace("1h", "2h"))
        self.refused("false", "set", "gone", "--note", "x")
        self.refused("marker", "retry", "gone")
        node.run("set", "job", "--note", "x", *accept)
        node.run("set", "job", "--note", "y")

    def test_the_changes_of_others_that_a_listing_has_shown_are_remembered(self):
        node = self.node
        bob = ("--keys", self.fleet.path("none"), "--operator", node.operator("bob"))
        for name in "removed", "listed":
            node.add(name, "--", "echo", "first")
        self.hide(lambda: node.run(*bob, "set", "job", "--", "echo", "second"), "history job",
                  lambda: node.run(*bob, "rm", "removed", "listed"), "history listed",
                  lambda: node.run("show", "removed", status=None))
        for name in "job", "removed", "listed":
            self.refused("first", "set", name, "--note", "x")

    def test_a_change_by_a_clock_that_is_ahead_casts_no_doubt_on_the_next(self):
        node = self.node
        bob = ("--keys", self.fleet.path("none"), "--operator", node.operator("bob", "--namespace", "main"))
        node.add("other", "--", "true")
        self.fleet.environment["KATYDID_CLOCK_OFFSET_MS"] = "30000"  # applies to commands only
        node.run(*bob, "set", "other", "--note", "ahead")
        node.run(*bob, "rm", "job")
        del self.fleet.environment["KATYDID_CLOCK_OFFSET_MS"]
        node.add("job", "--", "true")
        for note in "x", "y":
            for name in "job", "other":
                node.run("history", name)
                node.run("set", name, "--note", note)

    def test_a_false_time_of_arrival_hides_no_change(self):
        node = self.node
        bob = ("--keys", self.fleet.path("none"), "--operator", node.operator("bob"))

        def backdate():
            node.stop()
            store_files.execute(node, "UPDATE audit SET arrived = arrived - 86400000")
            node.start()
        self.hide(lambda: node.run(*bob, "rm", "job"), backdate, lambda: node.run("history"))
        self.refused("first", "set", "job", "--note", "x")

    def test_a_row_that_is_called_superseded_is_remembered_and_one_answer_settles_it(self):
        node = self.node
        bob = ("--keys", self.fleet.path("none"), "--operator", node.operator("bob"))
        node.stop()
        store_files.execute(node, "CREATE TABLE kept AS SELECT id FROM record")
        node.start()
        for word in "second", "third", "fourth":
            node.run(*bob, "set", "job", "--", "echo", word)
        node.stop()  # its history keeps bob's edits
        store_files.execute(node, "DELETE FROM record WHERE kind = 32 AND id NOT IN (SELECT id FROM kept)")
        node.start()
        self.assertIn("superseded", node.run("history", "job").stdout)
        node.run("set", "job", "--note", "x", *self.refused("first", "set", "job", "--note", "x"))
        node.run("history", "job")
        node.run("set", "job", "--note", "y")
        self.hide(lambda: node.run(*bob, "set", "job", "--", "echo", "fifth"), "history job --limit 1")  # version 4 once more
        self.refused("first", "set", "job", "--note", "z")

    def test_neither_a_new_grant_nor_a_tie_erases_what_was_shown(self):
        node = self.node
        bob = ("--keys", self.fleet.path("none"), "--operator", node.operator("bob"))
        node.add("tied", "--", "echo", "first")
        ann = ("--keys", self.fleet.path("none"), "--operator", node.operator("ann"))
        self.hide(lambda: node.run(*bob, "set", "job", "--", "echo", "second"), "history job")
        node.run("key", "grant", "bob", "--expires", "60d")
        self.refused("first", "set", "job", "--note", "x")

        copy = self.fleet.path("before-the-tie")
        node.stop()
        subprocess.run(["cp", "-a", node.directory, copy], check=True)
        node.start()
        node.run(*ann, "set", "tied", "--", "echo", "loser")
        node.stop()
        os.rename(node.directory, self.fleet.path("loser"))
        os.rename(copy, node.directory)
        node.start()
        node.run(*bob, "set", "tied", "--", "echo", "winner")
        node.run("history", "tied")
        node.stop()
        shutil.rmtree(node.directory)
        os.rename(self.fleet.path("loser"), node.directory)
        node.start()
        self.refused("loser", "set", "tied", "--note", "x")

    def test_a_secret_in_the_history_is_remembered(self):
        node = self.node
        bob = ("--keys", self.fleet.path("none"), "--operator", node.operator("bob"))
        node.run("secret", "set", "word", "--node", "one", stdin="first")
        self.hide(lambda: node.run(*bob, "secret", "set", "word", "--node", "one", stdin="second"), "history")
        self.assertIn("you have seen", node.run("secret", "set", "word", stdin="third", status=fleet.FAILED).stderr)

    def test_so_is_one_of_a_key_that_is_revoked_since(self):
        node, others = self.node, self.fleet.path("others")
        shutil.copytree(self.fleet.keys, others)
        bob = ("--keys", self.fleet.path("none"), "--operator", node.operator("bob"))
        node.run("secret", "set", "word", "--node", "one", stdin="first")
        node.run(*bob, "secret", "set", "word", "--node", "one", stdin="second")
        node.run("--keys", others, "key", "revoke", "bob")
        node.run("history")
        node.stop()
        store_files.execute(node, "DELETE FROM record WHERE row = (SELECT max(row) FROM record WHERE kind = 36)")
        node.start()
        self.assertIn("you have seen", node.run("secret", "set", "word", stdin="third", status=fleet.FAILED).stderr)

    def test_a_later_stamp_does_not_hide_the_users_own_versions_of_a_secret(self):
        node = self.node
        bob = ("--keys", self.fleet.path("none"), "--operator", node.operator("bob"))
        node.run("secret", "set", "word", "--node", "one", stdin="first")
        self.hide("secret set word", "secret set word")
        node.run(*bob, "secret", "set", "word", "--node", "one", stdin="second")
        self.assertIn("you have seen", node.run("secret", "set", "word", stdin="third", status=fleet.FAILED).stderr)

    def test_a_listing_that_ends_by_a_signal_is_remembered(self):
        node = self.node
        bob = ("--keys", self.fleet.path("none"), "--operator", node.operator("bob"))

        def list_into_closed_pipe():
            reader, writer = os.pipe()
            os.close(reader)
            done = subprocess.run(node.command("history", "job", "--diff"), stdout=writer, env=self.fleet.environment, check=False)
            os.close(writer)
            self.assertEqual(done.returncode, -signal.SIGPIPE)
        self.hide(lambda: node.run(*bob, "set", "job", "--", "echo", "x" * 20000), list_into_closed_pipe)
        self.refused("first", "set", "job", "--note", "x")

    def test_a_false_size_is_no_damage_and_loses_no_files(self):
        node = self.node
        for name in "old", "new":
            pathlib.Path(self.fleet.path("data")).write_bytes(os.urandom(100_000))
            node.run("set", "job", "--attach", self.fleet.path("data"))
            if name == "old":
                hash_, size = re.search(r"([0-9a-f]{64})-(\d+)", node.run("export", "job").stdout).groups()
        node.run("fetch", "job", "--content", f"{hash_}-{int(size) + 1}", self.fleet.path("wrong"), status=fleet.FAILED)
        node.run("fetch", "job", "--content", f"{hash_}-{size}", self.fleet.path("right"))
        node.run("status")

    def test_deletion_by_someone_else(self):
        self.node.run("--keys", self.fleet.path("none"), "--operator", self.node.operator("bob"), "rm", "job")
        self.node.run("revert", "job", *self.refused("first", "revert", "job"))

    def test_hidden_grant_is_not_undone(self):
        self.node.operator("guest")
        self.hide("key grant guest --namespace lab")
        self.assertIn("lacks the last change", self.node.run("key", "grant", "guest", "--expires", "30d", status=fleet.FAILED).stderr)
        self.node.run("key", "revoke", "guest")

    def test_outdated_patterns_write_into_no_folder_of_the_user(self):
        folder = pathlib.Path(self.fleet.path("folder"))
        folder.mkdir()
        self.node.add("files", "--collect", folder / "out", "--", "touch", folder / "out")
        self.node.run("run", "files", "--wait")
        self.hide("rm files")
        self.assertIn("name a new folder", self.node.run("fetch", "files", folder, status=fleet.FAILED).stderr)

    def submit(self, *records):
        with contextlib.closing(control.Client(self.node)) as client:
            for record in records:
                client.ask(control.field(1, control.PUT_RECORDS) + control.field(4, record))

    def test_rm_outranks_withheld_records(self):
        node, requests = self.node, []

        def sign():
            with control.proxy(node, requests.append):
                node.run("rm", "job")
                for name in "job", "new":
                    node.add(name, "--", "true")

        self.hide(sign)
        self.assertIn("lacks your last `add`", node.run("pause", "job", status=fleet.FAILED).stderr)
        node.run("rm", "job")
        node.run("rm", "new", status=fleet.NOT_FOUND)
        self.submit(*(request[4] for request in requests if request[1] == control.PUT_RECORDS))
        for name in "job", "new":
            node.run("show", name, status=fleet.NOT_FOUND)
            node.add(name, "--", "true")

    def test_a_record_counts_as_seen_unless_it_was_refused(self):
        node = self.node
        node.add("bobs", "--operator", node.operator("bob"), "--", "echo", "bobs")
        node.add("printed", "--", "echo", "old")
        end = control.field(1, 1) + control.field(2, 1)
        with control.proxy(node, lambda request: [end + control.field(3, 5)] if request[1] == control.PUT_RECORDS else None):
            node.run("set", "job", "--", "echo", "second", status=5)
            node.run("key", "revoke", "bob", status=5)
        node.run("apply", "-", "--print-records", stdin=node.run("export", "printed").stdout.replace("old", "new"))
        for job, shown in ("job", "first"), ("bobs", "bobs"), ("printed", "old"):
            self.refused(shown, "set", job, "--note", "x")
        self.assertIn("revoked the key of bob", node.run("doctor", status=fleet.FAILED).stdout)
        self.assertIn("signed_by", node.run("show", "printed").stdout)  # the page edits this text
        self.fleet.environment["VISUAL"] = "sed -i '$a\\    note: x'"
        self.refused("old", "apply", node.run("edit", "printed", status=fleet.FAILED).stderr.split()[-1])

    def test_an_edit_outranks_withheld_versions(self):
        node, requests, unchanged = self.node, [], self.node.run("export").stdout

        def sign():
            with control.proxy(node, requests.append):
                node.add("new", "--", "true")
                for word in "one", "two":
                    for job in "job", "new":
                        node.run("set", job, "--", "echo", "withheld", word)
                    node.run("secret", "set", "pw", "--all", stdin="withheld")

        self.hide(sign)
        node.run("apply", "-", *self.refused("first", "apply", "-", stdin=unchanged), stdin=unchanged)
        node.run("secret", "set", "pw", "--all", stdin="value")
        node.add("new", "--secret", "PW=pw", "--shell", 'test "$PW" = value')
        self.submit(*(request[4] for request in requests if request[1] == control.PUT_RECORDS))
        self.assertNotIn("withheld", node.run("export").stdout)
        node.run("run", "new", "--wait")
        self.assertIn("unchanged", node.run("set", "job", "--", "echo", "first").stdout)

    def craft(self, key, sender, name):
        """Uses up the job's name. Returns the record's id, followed by the record."""
        path, number = self.fleet.path("record"), str(self.node.status()["authority_number"])
        said = [subprocess.check_output([fleet.ATTACKER, *words], env={**self.fleet.environment, "ATTACKER_LAST_INCARNATION": "1"}, text=True)
                for words in (("sign", path, key, "own", number, "main/" + name, fleet.LOGIN, "true"),
                              ("push", sender.directory, f"{self.node.address}:{network.PORT}", path))]
        return bytes.fromhex(said[0]) + pathlib.Path(path).read_bytes()

    @needs.attacker
    def test_no_host_makes_a_revocation_keep_a_crafted_record(self):
        node = self.node
        crafted = self.craft(node.operator("bob"), self.fleet.join("two", node, start=False), "job")
        listing = [control.field(1, 4) + control.field(19, crafted), control.field(1, 1) + control.field(2, 1)]  # a record, and the end
        with control.proxy(node, lambda request: listing if request[1] == control.SIGNED else None):
            node.run("key", "revoke", "bob")
        node.run("set", "job", "--note", "x", "--accept", "all")
        node.run("run", "job", "--on", "one", "--wait")

    @needs.attacker
    def test_the_offer_to_delete_is_complete_and_can_be_repeated(self):
        node, bob, two = self.node, self.node.operator("bob"), self.fleet.join("two", self.node, start=False)

        def offered(*options, status=fleet.DONE):
            return dict(re.findall(r"rm main/(\w+) \(--accept (\w+)", node.run("key", "revoke", "bob", *options, status=status).stderr))

        for name in "job", *(f"j{i}" for i in range(20)):
            self.craft(bob, two, name)
        records = offered()
        self.assertEqual(len(records), 21)
        node.stop()  # the table forgets void records
        node.start()
        self.assertEqual(offered("--accept", records["j0"]), records)
        node.run("show", "job")
        self.assertEqual(len(offered("--accept", "all")), 20)
        node.add("job", "--", "true")
        self.assertEqual(offered("--accept", "all", status=fleet.FAILED), {})

    @needs.attacker
    def test_crafted_record_leaves_a_deletion(self):
        node, bob, two = self.node, self.node.operator("bob"), self.fleet.join("two", self.node, start=False)

        def push(key, **variables):
            path = self.fleet.path("record")
            for words in (("sign", path, key, "own", str(node.status()["authority_number"]), "main/old", fleet.USER[1], "true"),
                          ("push", two.directory, f"{node.address}:{network.PORT}", path)):
                subprocess.run([fleet.ATTACKER, *words], env={**self.fleet.environment, **variables}, check=True, capture_output=True)

        push(bob, ATTACKER_LAST_INCARNATION="1")
        node.run("key", "revoke", "bob", "--accept", "all")
        push(os.path.join(self.fleet.keys, "operator.key"))
        node.run("show", "old", status=fleet.NOT_FOUND)
        node.add("old", "--", "true")
        node.run("run", "old", "--on", "one", "--wait")
        push(node.operator("carl"), ATTACKER_LAST_INCARNATION="1")
        self.assertIn("rm main/old", node.run("key", "revoke", "carl").stderr)
        node.run("show", "old")  # nothing is deleted unasked

    def test_rotation_shows_what_it_accepts(self):
        thief = "--keys", shutil.copytree(self.fleet.keys, self.fleet.path("stolen"))
        self.node.operator("bob", *thief)
        accept = self.refused("bob", "key", "rotate", "root")
        self.node.operator("carl", *thief)
        self.node.run(*thief, "key", "rotate", "root")
        self.node.run("key", "rotate", "root", *self.refused("bob carl", "key", "rotate", "root", *accept))
        self.node.run("key", "rotate", "root")
        self.refused("bob carl", "key", "rotate", "recovery")

    def test_rotation_notices_a_hidden_entry(self):
        node = self.node
        node.operator("guest")
        node.operator("bob")
        rotate = "key", "rotate", "root", "--head", re.findall(r"\b[0-9a-f]{16}\b", node.run("key", "log").stdout)[-1]
        self.hide("key grant guest --namespace lab")
        self.refused("lacks", *rotate)
        os.remove(os.path.join(self.fleet.keys, "last-entries"))  # or the revocation would send it again
        node.run("key", "revoke", "bob")  # takes the place of the hidden entry
        self.assertIn("lacks", node.run("key", "log").stderr)
        node.run(*rotate[:3], *self.refused("lacks", *rotate[:3]))
        self.assertNotIn("lacks", node.run("key", "log").stderr)

    def test_edit_below_a_withheld_add(self):
        node, edit = self.node, self.node.run("export").stdout.replace("first", "edited")
        self.hide("rm job", lambda: node.add("job", "--", "true"), "secret set pw", "secret rm pw", "secret set pw")
        apply = "apply", "-", *self.refused("outrank", "apply", "-", stdin=edit)
        node.run(*apply, *self.refused("later", *apply, stdin=edit), stdin=edit)
        node.run("pause", "job")
        node.run("set", "job", "--note", "x")
        self.refused("outrank", "secret", "set", "pw", "--all", stdin="value")
        node.run("secret", "rm", "pw")
        node.run("secret", "set", "pw", stdin="value")

    def test_agent_cannot_raise_the_incarnation(self):
        requests = []

        def raised(number):
            job = control.field(1, b"main/job")
            return control.proxy(self.node, requests.append, lambda _, reply: reply.replace(job + control.field(2, number), job + control.field(2, number + 8))
                                 .replace(b"first", b"other"))

        with raised(1):
            self.node.run("rm", "job", status=fleet.FAILED)
        self.assertNotIn(control.PUT_RECORDS, [request[1] for request in requests])
        self.node.run("rm", "job")
        with raised(2):
            self.assertIn("no signed deletion", self.node.run("add", "job", *fleet.USER, "--", "true", status=fleet.FAILED).stderr)
        self.node.add("job", "--", "true")

    def test_outdated_recipients(self):
        node = self.node
        self.fleet.join("two", node, start=False)
        for name in "narrowed", "kept":
            node.run("secret", "set", name, "--all", stdin="value")
        self.hide("expel two", "secret set narrowed --node one", "secret set hidden --node one")
        for name in "narrowed", "hidden":
            self.assertIn("--node", node.run("secret", "set", name, stdin="new", status=fleet.FAILED).stderr)
        self.refused("narrowed", "secret", "sync", "narrowed", "--node", "one")
        self.assertEqual(node.ask("secret", "set", "kept", stdin="new")["left_out"], ["two"])


if __name__ == "__main__":
    fleet_case.main()
