# test_root_keys.py - runs the procedures of docs/guides/root-keys.md against a thief with a copy of the key.
import os
import pathlib
import shutil
import subprocess
import time

import fleet
import fleet_case
import needs
import processes
import released
import store_files
import suite
import test_history_forgery as forgery
from security_guide import Desk

ACCEPT = "--accept", "all"
AUTHORITY = 0x02
REACH_WORKER = ("exec", *fleet.USER, "--node", "worker", "--", "true")  # fails while the worker changes its home


class RootKeys(Desk):
    guide = "root-keys.md"
    sign, put = forgery.Forgery.sign, forgery.Forgery.put

    def setUp(self):
        super().setUp()
        self.stolen = shutil.copytree(self.fleet.keys, self.fleet.path("stolen"))
        self.recovery = shutil.move(os.path.join(self.fleet.keys, "spare-root.key"), self.folder)

    def type(self, command, keys=None):
        asks = "key rotate" in command and "--head" not in command
        return super().type(" ".join((command, *ACCEPT)) if asks else command, keys)

    def as_thief(self, node, *words, **options):
        return node.run("--keys", self.stolen, *words, **options)

    def grant_thief(self, node, *options, name="thief", as_name=None, status=fleet.DONE):
        key = self.fleet.path(f"{name}.key")
        request = self.as_thief(node, "key", "request", as_name or name, "--out", key).stdout
        self.as_thief(node, "key", "grant", "-", *options, stdin=request, status=status)
        return "--operator", key

    def head(self):
        return self.one.ask("key", "log")[-1]["id"][:16]

    def key_findings(self):
        return [row["command"].split(" --dir ")[0] for row in self.one.ask("doctor", status=None)["findings"] if row["kind"] == "key"]

    def await_status(self, node, code, is_wanted=True):
        def holds():
            answer = node.run("--json", "status", status=None).stdout
            return '"problems"' in answer and (code in answer) == is_wanted
        fleet.wait_until(holds, 60, f"{node} reports {code}: {is_wanted}")

    def add_beat(self):
        self.one.add("beat", "--every", "1s", "--spread", "all", "--shell", f"touch {self.folder}/beat.$KATYDID_NODE")

    def await_recovery_of(self, node):
        fleet.wait_until(lambda: "reloading all records" in node.log_text(), 60, f"{node} has the checkpoint")
        node.wait_ready()

    def await_recovery(self, *nodes):
        for node in nodes:
            self.await_recovery_of(node)
        for node in nodes:
            mark = pathlib.Path(self.folder, f"beat.{node}")
            mark.unlink(missing_ok=True)
            fleet.wait_until(mark.exists, 60, f"the owner's job runs on {node}")

    def test_a_theft_of_the_recovery_key_is_named(self):
        head = self.head()
        self.grant_thief(self.one, "--root", os.path.join(self.stolen, "spare-root.key"))
        self.assertIn("signed with the recovery key", self.one.ask("key", "log")[-1]["detail"])
        self.assertIn("(recovery key)", self.one.run("history", "--limit", "1").stdout)
        said = self.one.run("key", "rotate", "root", "--root", self.recovery, "--head", head).stderr
        self.assertRegex(" ".join(said.split()), "recovery key has signed.*key rotate recovery")

    def test_a_new_root_key_has_a_passphrase_if_the_old_one_had(self):
        path = pathlib.Path(self.fleet.keys, "root.key")
        self.fleet.environment["KATYDID_PASSPHRASE"] = self.fleet.environment["KATYDID_NEW_PASSPHRASE"] = "correct horse"
        self.one.run("key", "passwd", str(path))
        for out in path, path.with_name("elsewhere.key"):
            self.one.run("key", "rotate", "root", *ACCEPT, "--root", self.recovery, "--out", str(out))
            self.assertIn("\nsealed ", out.read_text())

    def test_lost_root_key(self):
        os.remove(os.path.join(self.fleet.keys, "root.key"))
        self.as_thief(self.one, "key", "rotate", "root", *ACCEPT, "--root", os.path.join(self.stolen, "root.key"), status=fleet.FAILED)
        self.one.run("key", "rotate", "root", *ACCEPT, "--root", self.recovery, "--out", self.recovery, status=fleet.FAILED)
        self.run_procedure("The root key is lost")
        self.grant_thief(self.one, status=fleet.FAILED)
        key = self.one.operator("anna")
        self.fleet.join("two", self.one).run("--operator", key, "exec", *fleet.USER, "--node", "two", "--", "true")
        self.assertEqual(self.key_findings(), [])
        shutil.copy(self.recovery, self.fleet.keys)
        self.assertIn("spare-root.key", "".join(self.key_findings()))

    def test_a_thiefs_node_that_the_owner_has_drained_is_named(self):
        self.fleet.join("two", self.one, start=False)
        self.one.run("label", "two", "old=yes")
        entry, thief = self.head(), self.grant_thief(self.one)
        self.fleet.node("evil").run("join", "-", "--name", "evil", stdin=self.as_thief(self.one, *thief, "invite").stdout)
        self.one.run("drain", "evil", status=None)
        notices = " ".join(self.one.run("key", "rotate", "root", "--root", self.recovery, "--head", entry).stderr.split())
        self.assertIn("the peer evil was labelled, drained", notices)
        self.assertNotIn("the peer two", notices)

    def test_a_node_whose_state_the_owner_has_copied_from_the_thief_is_named_and_doubted(self):
        lab = "--operator", self.one.operator("lab", "--namespace", "lab", *fleet.USER)
        self.fleet.join("kiosk", self.one, "--worker", start=False)
        entry = self.head()
        self.as_thief(self.one, "key", "grant", "lab", "--namespace", "*", "--user", "*", "--action", "*", status=None)
        self.fleet.node("evil").run("join", "-", "--name", "evil", stdin=self.as_thief(self.one, *lab, "invite").stdout)
        self.one.run("label", "evil", "site=home", status=None)
        for words in ("expel", "evil"), ("role", "kiosk", "peer"):  # the rotation undoes both
            self.as_thief(self.one, *lab, *words, status=None)
        self.fleet.node("new").run("join", "-", "--name", "kiosk", stdin=self.one.run("invite", "--replace", "kiosk").stdout)
        notices = " ".join(self.one.run("key", "rotate", "root", "--root", self.recovery, "--head", entry).stderr.split())
        self.await_recovery_of(self.one)
        for name in "evil", "kiosk":
            self.assertIn(f"the peer {name} was", notices)
            self.assertIn("--yes", self.one.run("secret", "set", name, "--node", name, stdin="value", status=fleet.FAILED).stderr)
        self.one.run("role", "kiosk", "peer")
        self.one.run("secret", "set", "kiosk", "--node", "kiosk", stdin="value")

    def test_a_job_that_the_owner_has_edited_after_the_thief_is_named(self):
        for job in "backup", "other":
            self.one.add(job, "--", "true")
            self.one.run("set", job, "--note", "before")
        entry = self.head()
        self.as_thief(self.one, *self.grant_thief(self.one), "set", "backup", "--shell", "echo planted")
        self.one.run("set", "backup", "--note", "after")
        notices = " ".join(self.one.run("key", "rotate", "root", "--root", self.recovery, "--head", entry).stderr.split())
        self.assertIn("edited job backup", notices)
        self.assertNotIn("job other", notices)
        self.await_recovery_of(self.one)
        self.assertEqual(self.key_findings(), ["katydid history backup --diff"])
        self.one.run("set", "other", "--note", "later")
        self.assertIn("planted", self.one.run("set", "backup", "--note", "later", status=fleet.FAILED).stderr)
        exported = self.one.run("export", "backup").stdout
        self.assertIn("planted", self.one.run("apply", "-", stdin=exported.replace("after", "later"), status=fleet.FAILED).stderr)
        self.one.run("set", "backup", "--shell", "true", *ACCEPT)
        self.assertIn("planted", self.one.run("revert", "backup", status=fleet.FAILED).stderr)
        self.assertEqual(self.key_findings(), [])

    def test_so_are_its_earlier_exports_and_its_files(self):
        self.one.add("backup", "--", "true")
        entry, script = self.head(), pathlib.Path(self.folder, "run.sh")
        script.write_text("planted")
        self.as_thief(self.one, *self.grant_thief(self.one), "set", "backup", "--attach", str(script))
        self.one.run("set", "backup", "--note", "after")
        exported = self.one.run("export").stdout
        self.one.run("key", "rotate", "root", "--root", self.recovery, "--head", entry)
        self.await_recovery_of(self.one)
        self.assertIn("--content", self.one.run("set", "backup", "--note", "later", status=fleet.FAILED).stderr)
        self.one.run("rm", "backup")
        self.assertIn("exports:void", self.one.run("apply", "-", stdin=exported, status=fleet.FAILED).stderr)
        self.one.add("backup", "--", "true")
        self.one.run("apply", "-", "--accept", "exports:void", stdin=self.one.run("export").stdout + "    note: first\n")
        self.one.run("apply", "-", stdin=self.one.run("export").stdout.replace("first", "a clean export asks nothing"))

    def test_the_repair_of_such_a_service_does_not_fall_back_to_it(self):
        self.one.add("web", "--restart", "always", "--spread", "all", "--", "sleep", "600")
        entry = self.head()
        self.as_thief(self.one, *self.grant_thief(self.one), "set", "web", "--wait", "--", "sleep", "601")
        self.one.run("set", "web", "--note", "after", "--wait")
        self.one.run("key", "rotate", "root", "--root", self.recovery, "--head", entry)
        self.await_recovery_of(self.one)
        fleet.wait_until(lambda: self.one.ask("show", "web")["rollout"]["state"] == "succeeded", 60, "the thief's command counts as good")
        self.one.run("set", "web", *ACCEPT, "--", "sleep", "602")
        self.assertFalse(self.one.ask("show", "web")["rollout"]["fallback_version"])

    def test_a_key_whose_expiry_the_thief_has_undone_expires_with_the_rotation(self):
        self.one.operator("bob")
        entry = self.head()
        self.grant_thief(self.one)
        self.one.run("key", "grant", "bob", "--expires", "1s")
        self.as_thief(self.one, "key", "grant", "bob", "--expires", "never")
        self.assertIn("bob", self.one.run("key", "rotate", "root", "--root", self.recovery, "--head", entry).stderr)
        self.await_recovery_of(self.one)
        self.assertEqual(self.states()["bob"], "ended")

    def test_a_rotation_keeps_the_order_of_grants_and_names_an_undone_expiry(self):
        self.one.operator("carl")
        entry = self.head()
        self.grant_thief(self.one)
        self.one.operator("bob")
        grant = self.head()
        self.one.run("key", "grant", "bob", "--namespace", "lab")
        narrowing = self.head()
        self.one.run("key", "grant", "carl", "--expires", "1s")
        notices = self.one.run("key", "rotate", "root", "--root", self.recovery, "--head", entry, "--keep", narrowing, "--keep", grant).stderr
        self.await_recovery_of(self.one)
        self.assertEqual({row["name"]: row["namespaces"] for row in self.one.ask("key", "list")}["bob"], ["lab"])
        self.assertIn("change of carl is undone", notices)
        self.assertNotIn("bob", notices)

    def test_no_root_key_signs_with_a_shared_key_directory(self):
        os.chmod(self.fleet.keys, 0o777)
        self.assertIn("another user", self.one.run("default-user", "nobody", status=fleet.FAILED).stderr)

    def test_a_peer_without_the_void_entries_doubts_the_thiefs_node_too(self):
        two, entry = self.fleet.join("two", self.one, start=False), self.head()
        self.fleet.node("evil").run("join", "-", "--name", "evil", stdin=self.as_thief(self.one, *self.grant_thief(self.one), "invite").stdout)
        self.one.run("drain", "evil", status=None)
        self.one.run("key", "rotate", "root", "--root", self.recovery, "--head", entry)
        self.await_recovery_of(self.one)
        two.start()
        fleet.wait_until(lambda: "new node evil" in two.run("secret", "set", "pw", "--all", stdin="value", status=None).stderr, 60, "two asks")

    def put_decoy(self, name):
        """Lets the thief replace an operator's key with one of their own. Returns the entry before that."""
        entry = self.head()
        self.as_thief(self.one, "key", "revoke", name)
        self.grant_thief(self.one, name=name + "-decoy", as_name=name)
        return entry

    def test_a_key_expires_if_its_revocation_has_met_a_decoy(self):
        self.one.operator("bob")
        entry = self.put_decoy("bob")
        self.one.run("key", "revoke", "bob")
        self.one.run("key", "rotate", "root", "--root", self.recovery, "--head", entry, "--keep", self.head())
        self.await_recovery_of(self.one)
        self.assertEqual(self.states()["bob"], "ended")

    def test_so_does_one_that_the_thief_has_renamed_meanwhile(self):
        public = bytes.fromhex(dict(line.split() for line in pathlib.Path(self.one.operator("bob")).read_text().splitlines())["public"])
        self.node, self.key_file, self.stamp, entry = self.one, os.path.join(self.stolen, "root.key"), 0, self.head()

        def rename(name):
            last = self.one.ask("key", "log")[-1]
            grant = forgery.encode({1: public, 2: name, 3: forgery.encode({1: b"*", 3: b"*", 4: b"*"})})
            self.put(AUTHORITY, {1: last["number"] + 1, 2: bytes.fromhex(last["id"]), 3: grant})
        rename(b"robert")
        self.one.run("key", "grant", "robert", "--namespace", "lab")
        rename(b"bob")
        self.assertIn("bob", self.one.run("key", "rotate", "root", "--root", self.recovery, "--head", entry).stderr)
        self.await_recovery_of(self.one)
        self.assertEqual(self.states()["bob"], "ended")

    def test_a_renewal_of_a_decoy_cannot_be_kept(self):
        self.one.operator("ci", "--expires", "2d")
        rotate = "key", "rotate", "root", "--root", self.recovery, "--head", self.put_decoy("ci")
        self.one.run("key", "grant", "ci", "--expires", "90d")
        self.assertIn("not yours", self.one.run(*rotate, "--keep", self.head(), status=fleet.FAILED).stderr)

    def test_a_narrowing_that_a_rotation_undoes_is_named(self):
        self.one.operator("bob")
        rotate = "key", "rotate", "root", "--root", self.recovery, "--head", self.head()
        self.one.run("key", "grant", "bob", "--namespace", "lab")
        self.assertIn("the last change of bob is undone", self.one.run(*rotate).stderr)

    def test_a_revocation_on_a_node_that_lacks_an_expiry_keeps_that(self):
        self.one.operator("bob")
        self.one.operator("carl")
        host = self.fleet.join("host", self.one, start=False)
        self.one.run("key", "grant", "bob", "--expires", "1d")
        self.one.stop()
        host.start()
        host.run("key", "revoke", "carl", "--force")
        self.assertTrue({row["name"]: row["expires"] for row in host.ask("key", "list")}["bob"])

    def test_a_revocation_on_a_node_that_lacks_a_narrowing_keeps_that(self):
        bob, _, host = self.one.operator("bob"), self.one.operator("carl"), self.fleet.join("host", self.one)
        fleet.wait_until(lambda: "carl" in host.run("--keys", self.stolen, "key", "list").stdout, 60, "the host has the grants")
        host.stop()
        self.one.run("key", "grant", "bob", "--namespace", "lab", "--force")
        self.one.stop()
        host.start()
        self.as_thief(host, "--operator", bob, "add", "planted", *fleet.USER, "--", "true")
        host.run("key", "revoke", "carl", "--force")
        self.assertEqual({row["name"]: row["namespaces"] for row in host.ask("key", "list")}["bob"], ["lab"])
        self.assertEqual(host.ask("key", "revoke", "bob", "--adopt", "--force")["jobs"], [])

    def test_stolen_root_key_is_undone_with_all_that_followed(self):
        two = self.fleet.join("two", self.one)
        self.add_beat()
        entry, thief, pid = self.head(), self.grant_thief(self.one), pathlib.Path(self.folder, "pid")
        self.as_thief(self.one, *thief, "set", "beat", "--shell", "true")
        self.as_thief(self.one, *thief, "add", "miner", *fleet.USER, "--node", "two", "--shell", f"echo $$ >{pid}; exec sleep 999")
        self.as_thief(self.one, *thief, "run", "miner")
        process = fleet.wait_until(lambda: pid.exists() and pid.read_text().strip(), 60, "the thief's command runs")
        self.as_thief(self.one, *thief, "expel", "two")
        self.await_status(two, "finding_expelled")
        self.one.run("label", "one", "seen=yes")  # the owner's command line sees the expulsion
        self.one.stop()
        self.one.start()
        history = self.run_procedure("The root key was stolen", ENTRY=entry)[-1]
        self.assertRegex(history, r"(?s)(\w{8}) \(no grant\) +add +miner.*key grant +thief +\(void\)\W+key \1")
        self.await_recovery(self.one, two)
        fleet.wait_until(lambda: not os.path.exists(f"/proc/{process}"), 60, "the thief's command is terminated")
        self.as_thief(two, *thief, "run", "beat", status=fleet.FAILED)
        two.run("show", "miner", status=fleet.NOT_FOUND)
        self.one.run("cp", *fleet.USER, str(pid), f"two:{self.folder}/copy")
        self.await_status(two, "finding_authority", False)

    @suite.slow
    def test_a_fork_between_two_renewals_stops_no_run(self):
        nodes = self.one, self.fleet.join("two", self.one)
        keys = [self.one.operator(f"on-{node}", "--expires", "30d") for node in nodes]
        for node in nodes:
            self.one.add(f"job-{node}", "--node", node.name, "--shell", f"touch {self.folder}/began.{node}; until [ -e {self.folder}/gate ]; do sleep 0.1; done")
        fleet.wait_until(lambda: len(nodes[1].ask("jobs")) == 2, 60, "two has the jobs")
        for node in nodes:
            node.stop()
        for port, node, key in zip((5290, 5291), nodes, keys):  # on these ports they do not find each other
            own = "--keys", shutil.copytree(self.fleet.keys, self.fleet.path(f"keys-{node}"))
            node.start("--no-beacon", port=port)
            node.run(*own, "key", "grant", f"on-{node}", "--expires", "60d", "--force", status=None)
            node.run(*own, "--operator", key, "run", f"job-{node}", status=None)
            fleet.wait_until(pathlib.Path(self.folder, f"began.{node}").exists, 90, f"the run on {node} begins")
        self.one.run("rejoin", f"{nodes[1].address}:5291")
        for node in nodes:
            self.await_status(node, "finding_authority_fork")
        time.sleep(3)  # the runners check their runs every second
        pathlib.Path(self.folder, "gate").touch()
        for node in nodes:
            self.assertEqual(fleet.wait_until(lambda: node.ended(f"job-{node}"), 60, "the run ends")[0]["outcome"], "ok")

    def test_commands_of_a_key_that_the_thief_has_widened_end(self):
        lab, pids = ("--operator", self.one.operator("lab", "--namespace", "lab", *fleet.USER)), {}

        def start(job, *options, command="echo $$ >{}; exec sleep 999"):
            file = pathlib.Path(self.folder, job.replace("/", "-"))
            self.as_thief(self.one, *lab, "add", job, *fleet.USER, *options, "--shell", command.format(file))
            self.as_thief(self.one, *lab, "run", job)
            pids[job] = int(fleet.wait_until(lambda: file.exists() and file.read_text().strip(), 60, f"{job} runs"))
        start("lab/honest")
        entry = self.head()
        self.as_thief(self.one, "key", "grant", "lab", "--namespace", "*", "--user", "*", "--action", "*")
        start("miner")
        start("daemon", "--background", "keep", command="sleep 999 >/dev/null 2>&1 & echo $! >{}")
        fleet.wait_until(lambda: self.one.ended("daemon"), 60, "it has left its process behind")
        self.one.run("restart")
        self.one.run("key", "rotate", "root", "--root", self.recovery, "--head", entry)
        for job in "miner", "daemon":
            fleet.wait_until(lambda: not processes.is_running(pids[job]), 30, f"{job} is terminated")
        self.assertTrue(processes.is_running(pids["lab/honest"]))

    @suite.slow
    def test_peers_that_the_thief_has_made_workers_or_purged_return(self):
        two, three, planted = self.fleet.join("two", self.one), self.fleet.join("three", self.one), self.fleet.node("planted")
        worker = self.fleet.join("worker", self.one, "--worker")
        self.add_beat()
        entry, thief = self.head(), self.grant_thief(self.one)
        planted.run("join", "-", "--name", "planted", stdin=self.as_thief(self.one, *thief, "invite").stdout)
        planted.start()
        fleet.wait_until(lambda: all(node.status()["members"]["alive"] == 5 for node in (self.one, planted)), 60, "all know each other")
        self.as_thief(self.one, *thief, "exec", *fleet.USER, "--node", "one", "--", "echo", "trail")
        self.as_thief(self.one, *thief, "expel", "three", "--purge")
        self.as_thief(self.one, *thief, "role", "worker", "peer")
        for node in two, self.one:
            self.as_thief(planted, *thief, "role", node.name, "worker")
        for node in two, self.one:
            fleet.wait_until(node.is_worker, 60, f"{node} is a worker")
        # A node is offline for a moment while it changes its role.
        self.as_thief(planted, *thief, "exec", *fleet.USER, "--workers", "--node", "two", "--within", "10m", "--", "echo", "unseen", status=None)
        fleet.wait_until(lambda: "echo unseen" in two.log_text(), 60, "the former peer logs the command")
        time.sleep(22)  # two sweeps, in which a worker erases what is not meant for it
        self.one.run("key", "rotate", "root", "--root", self.recovery, "--head", entry)
        self.await_recovery(self.one, two, three)
        fleet.wait_until(lambda: "reloading all records" in worker.log_text(), 60, "the worker has the checkpoint")
        self.assertIn("echo trail", self.one.run("history", status=None).stdout)

    def lock_out(self, removal, has_effect):
        """Lets the thief of the first operator key move a worker to a planted peer, and remove both real peers."""
        two, worker = self.fleet.join("two", self.one), self.fleet.join("worker", self.one, "--worker")
        stolen, = self.states()
        anna, planted = ("--operator", self.one.operator("anna")), self.fleet.join("planted", self.one)
        self.one.run(*anna, "add", "beat", *fleet.USER, "--every", "1s", "--spread", "all", "--workers",
                     "--shell", f"touch {self.folder}/beat.$KATYDID_NODE")
        fleet.wait_until(lambda: len(list(pathlib.Path(self.folder).glob("beat.*"))) == 4, 60, "all have the job")
        self.as_thief(self.one, "exec", *fleet.USER, "--node", "one", "--", "echo", "trail")
        for node in two, self.one:
            self.as_thief(planted, *removal(node.name))
            fleet.wait_until(lambda: has_effect(node), 60, f"{node} is out")
        fleet.wait_until(lambda: self.as_thief(planted, *REACH_WORKER, status=None).returncode == 0, 60, "the worker has moved")
        planted.kill()
        self.assertIn("echo trail", self.one.run("history", status=None).stdout)
        return stolen, anna, two, worker

    def assert_restored(self, anna, two, worker):
        self.await_recovery(self.one, two)
        for node in two, worker:
            fleet.wait_until(lambda: "revoked" in node.run("--json", "key", "list", status=None).stdout, 60, f"{node} is back")
        self.one.run(*anna, "label", "two", "back=yes")
        fleet.wait_until(lambda: self.one.run(*anna, *REACH_WORKER, status=None).returncode == 0, 60, "the worker has moved back")
        self.assertEqual([node.is_worker() for node in (self.one, two, worker)], [False, False, True])

    @suite.slow
    def test_expulsions_by_a_stolen_operator_key_are_undone(self):
        stolen, *rest = self.lock_out(lambda name: ("expel", name, "--purge"),
                                      lambda node: "finding_expelled" in node.run("--json", "status", status=None).stdout)
        self.assertIn("--restore one", self.one.run("key", "revoke", stolen).stderr)
        self.one.run("key", "revoke", stolen, "--restore", "one", "--restore", "two")
        self.assert_restored(*rest)

    @suite.slow
    def test_demotions_by_a_stolen_operator_key_are_undone(self):
        stolen, *rest = self.lock_out(lambda name: ("role", name, "worker"), lambda node: node.is_worker())
        self.one.run("key", "revoke", stolen, "--force", "--restore-peer", "worker", status=fleet.FAILED)
        self.one.run("key", "revoke", stolen, "--force", "--restore-peer", "one", "--restore-peer", "two")
        self.assert_restored(*rest)

    def test_nodes_that_an_expulsion_has_unseated_return_with_their_inviter(self):
        stolen, = self.states()
        planted = self.fleet.join("planted", self.one)
        planted.stop()
        self.fleet.join("two", self.one, start=False)
        self.one.stop()
        planted.start()
        self.as_thief(planted, "expel", "one")
        self.one.start()
        self.await_status(self.one, "finding_expelled")
        self.one.stop()
        self.one.start()
        self.assertEqual(self.one.ask("key", "revoke", stolen, "--restore", "one")["unseated_nodes"], ["two"])
        fleet.wait_until(lambda: '"two"' in self.one.run("--json", "members", status=None).stdout, 60, "two is a member")

    @needs.attacker
    def test_a_node_record_that_nothing_outranks_ends_with_its_key(self):
        bob, record = self.one.operator("bob"), self.fleet.path("record")
        self.attack("sign-node", record, bob, self.one.status()["authority_number"], self.one.directory, "one", "last")
        self.assertEqual(self.attack("put", self.one.directory, record), fleet.DONE)
        self.one.run("label", "one", "site=home", status=fleet.FAILED)
        self.one.run("key", "revoke", "bob")
        self.one.run("label", "one", "site=home")
        self.assertEqual(self.one.ask("members")["items"][0]["labels"], {"site": "home"})

    def test_a_revocation_names_the_webhooks_that_outlast_it(self):
        bob = self.one.operator("bob", "--namespace", "lab")
        for job, *key in ("lab/shared", "--operator", bob), ("own",):
            self.one.add(job, "--", "true")
            self.one.run("hook", "add", job, *key)
        self.one.run("set", "lab/shared", "--note", "mine")
        self.assertEqual(self.one.ask("key", "revoke", "bob")["webhooks"], ["lab/shared"])

    def test_a_peer_that_lacks_the_thiefs_grant_says_where_the_trail_is(self):
        two = self.fleet.join("two", self.one, start=False)
        entry = self.head()
        self.as_thief(self.one, *self.grant_thief(self.one), "exec", *fleet.USER, "--node", "one", "--", "true")
        self.one.run("key", "rotate", "root", "--root", self.recovery, "--head", entry)
        two.start()
        fleet.wait_until(lambda: "one has further changes" in two.run("history", status=None).stderr, 60, "two names one")

    def test_owner_who_was_locked_out_by_a_fork_returns(self):
        two = self.fleet.join("two", self.one)
        owner = self.one.ask("key", "list")[0]["name"]
        two.stop()
        self.add_beat()
        self.one.operator("anna")
        entry = self.head()
        self.one.stop()
        two.start()
        self.as_thief(two, "key", "revoke", owner)
        self.one.start()
        self.await_status(self.one, "finding_authority_fork")
        self.one.stop()
        self.one.start()
        self.one.run("show", "beat", status=fleet.NOT_FOUND)
        self.assertIn("--head", self.one.run("key", "rotate", "root", "--root", self.recovery, status=fleet.FAILED).stderr)
        self.assertIn(f"{entry} is yours", self.one.run("key", "log").stderr)
        theirs = [row["id"] for row in self.one.ask("key", "log") if row["state"] == "valid"][-1]
        self.assertIn("--accept", self.one.run("key", "rotate", "root", "--root", self.recovery, "--head", theirs, status=fleet.FAILED).stderr)
        self.run_procedure("The root key was stolen", ENTRY=entry)
        self.await_recovery(self.one, two)
        self.assertEqual(self.states(), {owner: "valid", "anna": "valid"})
        self.await_status(two, "finding_authority", False)

    def test_use_behind_the_owners_back_is_void_and_reported(self):
        two = self.fleet.join("two", self.one, start=False)
        self.add_beat()
        self.one.run("key", "revoke", "root-key", "--root", self.recovery)
        self.one.stop()
        two.start()
        thief = self.grant_thief(two)
        self.one.start()
        self.await_recovery(two)
        self.await_status(two, "finding_authority_void")
        self.as_thief(self.one, "jobs")  # has seen an entry that this node never got
        self.as_thief(two, *thief, "run", "beat", status=fleet.FAILED)
        void = next(row["id"][:16] for row in two.ask("key", "log") if row["state"] == "void")
        self.assertIn("--accept", two.run("key", "rotate", "root", "--head", void, "--root", self.recovery, status=fleet.FAILED).stderr)
        two.run("key", "rotate", "root", *ACCEPT, "--root", self.recovery)
        self.await_status(two, "finding_authority_void", False)

    def test_own_later_entries_are_kept_and_a_widened_key_is_narrow_again(self):
        carl = self.one.operator("carl", "--namespace", "lab")
        self.one.operator("bob")
        self.add_beat()
        options = ["--head", self.head()]
        self.as_thief(self.one, "key", "grant", "carl", "--namespace", "main")
        self.one.run("--operator", carl, "set", "beat", "--shell", "true")
        self.one.run("key", "revoke", "bob")
        options += ["--keep", self.head()]
        self.one.run("--operator", self.one.operator("anna"), "add", "report", *fleet.USER, "--", "true")
        self.one.run("key", "rotate", "root", "--root", self.recovery, *options, "--keep", self.head())
        self.await_recovery(self.one)
        self.assertEqual(self.states()["bob"], "revoked")
        self.one.run("run", "report", "--wait")

    def test_a_revocation_under_the_thiefs_entries_is_repeated_not_kept(self):
        self.check_a_disturbed_revocation()

    def test_so_it_is_from_a_new_machine(self):
        self.check_a_disturbed_revocation("--keys", self.fleet.path("laptop"), "--out", self.fleet.path("new.key"))

    def test_a_key_that_a_rotation_revives_is_named(self):
        self.one.operator("bob")
        rotate = "key", "rotate", "root", "--root", self.recovery, "--head", self.head()
        self.one.run("key", "revoke", "bob")
        self.assertIn("bob was revoked, and is valid again", self.one.run("--keys", self.fleet.path("laptop"), *rotate).stderr)

    def check_a_disturbed_revocation(self, *keys):
        bob = "--operator", self.one.operator("bob")
        self.one.add("report", *bob, "--", "true")
        rotate = "key", "rotate", "root", "--root", self.recovery, "--head", self.head()
        self.as_thief(self.one, "key", "revoke", "bob")
        theirs = self.head()
        self.assertIn("--accept", self.one.run(*rotate, "--keep", theirs, status=fleet.FAILED).stderr)
        self.one.run("key", "revoke", "bob", "--restore", "one", status=None)
        self.assertNotEqual(self.head(), theirs)
        self.assertIn("key revoke bob", self.one.run(*rotate, *keys, *(("--keep", self.head(), *ACCEPT) if keys else ())).stderr)
        self.await_recovery_of(self.one)
        self.assertIn("expired", self.one.run(*bob, "run", "report", status=fleet.FAILED).stderr)
        self.one.run("key", "revoke", "bob", *(("--root", keys[-1]) if keys else ()))
        self.assertEqual(self.states()["bob"], "revoked")
        self.assertIn("revoked", self.one.ask("show", "report")["problem"])

    def attack(self, *words):
        return subprocess.run([fleet.ATTACKER, *map(str, words)], env=self.fleet.environment, timeout=120).returncode

    @needs.attacker
    def test_a_thiefs_unfinished_list_does_not_join_the_owners(self):
        bob, record, part = self.one.operator("bob"), self.fleet.path("record"), self.fleet.path("part")
        head = self.one.ask("key", "log")[-1]
        self.add_beat()
        self.attack("sign-node", record, bob, head["number"], bob, "planted", "lab")
        self.attack("sign-part", shutil.copy(record, part), os.path.join(self.stolen, "root.key"), head["number"] + 1, head["id"], bob)
        self.assertEqual(self.attack("put", self.one.directory, part), fleet.DONE)
        self.one.run("key", "revoke", "bob")
        self.assertEqual(self.attack("put", self.one.directory, record), fleet.FAILED)
        self.one.run("key", "rotate", "root", "--root", self.recovery, "--head", head["id"][:16], "--keep", self.head())
        self.await_recovery(self.one)
        self.assertEqual(self.attack("put", self.one.directory, record), fleet.FAILED)

    @needs.attacker
    def test_a_runner_key_of_a_revoked_operator_gets_no_secret(self):
        owner, = self.states()
        two = self.fleet.join("two", self.one, start=False)
        bob, anna, record = self.one.operator("bob"), self.one.operator("anna"), self.fleet.path("record")
        for key, name in (bob, "planted"), (two.directory, "two"):
            self.attack("sign-node", record, bob, self.one.status()["authority_number"], key, name, "lab")
            self.assertEqual(self.attack("put", self.one.directory, record), fleet.DONE)
        self.assertCountEqual(self.one.ask("key", "revoke", "bob")["changed_nodes"], ["planted", "two"])
        self.one.run("key", "revoke", owner)  # who has added the first node
        self.one.run("--operator", anna, "role", "one", "peer")
        self.one.run("--operator", anna, "secret", "set", "TOKEN", "--all", stdin="marker")
        self.assertEqual(self.one.ask("secret", "list")["items"][0]["nodes"], ["one"])

    def test_a_key_can_be_revoked_on_a_worker_if_no_peer_is_left(self):
        self.one.operator("bob")
        worker = self.fleet.join("worker", self.one, "--worker")
        self.one.stop()
        self.assertIn("--force", worker.run("key", "revoke", "bob", status=fleet.FAILED).stderr)
        worker.run("key", "revoke", "bob", "--force")
        self.assertIn(("bob", "revoked"), [(row["name"], row["state"]) for row in worker.ask("key", "list")])

    def test_stolen_recovery_key(self):
        self.run_procedure("The recovery key was stolen")
        self.assertEqual([path.read_text() for path in pathlib.Path(self.folder).glob("*.old-*")],
                         [pathlib.Path(self.stolen, "spare-root.key").read_text()])
        self.as_thief(self.one, "key", "rotate", "recovery", *ACCEPT, status=fleet.FAILED)
        self.grant_thief(self.one, "--root", f"{self.stolen}/spare-root.key", status=fleet.FAILED)
        self.one.operator("anna")

    def test_a_root_key_of_the_recovery_keys_thief_is_void_at_once(self):
        head = self.head()
        self.as_thief(self.one, "key", "rotate", "root", *ACCEPT)
        self.assertIn("key rotate root", self.one.run("key", "rotate", "recovery", "--root", self.recovery, "--head", head).stdout)
        self.await_recovery_of(self.one)
        self.assertNotEqual(self.one.run("--keys", self.fleet.path("fresh"), "default-user", "nobody", "--root",
                                         os.path.join(self.stolen, "root.key"), status=None).returncode, fleet.DONE)
        self.one.run("key", "rotate", "root", *ACCEPT, "--root", self.recovery)
        self.one.operator("anna")

    @suite.slow
    def test_history_says_when_void_entries_may_be_missing(self):
        head = self.head()
        for number in range(64):
            self.as_thief(self.one, "default-user", f"user{number}")
        self.one.run("key", "rotate", "root", "--root", self.recovery, "--head", head)
        self.await_recovery_of(self.one)
        self.assertEqual([gap["what"] for gap in self.one.ask("history")["gaps"]], ["void entries"])

    @suite.slow
    def test_a_rival_is_reported_until_the_next_checkpoint(self):
        two = self.fleet.join("two", self.one, start=False)
        self.one.run("key", "rotate", "recovery", *ACCEPT, "--root", self.recovery)
        self.one.stop()
        two.start()
        self.as_thief(two, "key", "rotate", "recovery", *ACCEPT)
        self.one.start()
        self.await_status(self.one, "finding_authority_rival")
        two.stop()
        for is_reported in True, False:
            self.one.stop()
            self.one.start()
            self.assertEqual("finding_authority_rival" in str(self.one.status()), is_reported)
            self.one.run("key", "rotate", "root", *ACCEPT, "--root", self.recovery)

    def test_a_job_with_only_a_void_edit_is_reported(self):
        self.one.add("report", "--", "true")
        entry, thief = self.head(), self.grant_thief(self.one)
        self.as_thief(self.one, *thief, "set", "report", "--shell", "false")
        self.one.run("key", "rotate", "root", "--root", self.recovery, "--head", entry)
        self.one.stop()
        store_files.execute(self.one, "DELETE FROM record WHERE row = (SELECT MIN(row) FROM record WHERE kind = 32)")  # as if pruned
        self.one.start()
        self.assertIn("finding_job_void", str(self.one.status()))
        self.one.add("report", "--", "true")
        self.await_status(self.one, "finding_job_void", False)

    def test_lost_recovery_key(self):
        self.one.add("report", "--", "true")
        self.run_procedure("The recovery key is lost")
        shutil.rmtree(self.fleet.keys)
        new = self.fleet.first_node("new")
        self.one.stop()
        self.one.run("join", "-", "--name", "one", "--new-identity", stdin=new.run("invite").stdout)
        self.one.start()
        self.one.run("apply", os.path.join(self.folder, "jobs.yaml"))
        self.one.run("run", "report", "--wait")

    @suite.slow
    @released.may_join
    def test_a_node_of_1_1_accepts_a_revocation_that_restores(self):
        new, old = self.one, self.fleet.join("old", self.one, binary=released.binary("1.1.0"))
        new.operator("bob")
        new.run("key", "revoke", "bob", "--restore", "old")
        fleet.wait_until(lambda: "revoked" in [row["state"] for row in old.ask("key", "list", status=None) or []], 60, "it arrives")

    @suite.slow
    @released.may_join
    def test_old_fleet_is_ranked_once_all_nodes_are_upgraded(self):
        old = self.fleet.join("elder", self.one, binary=released.binary("1.1.0"))
        token = self.one.run("invite", "--worker").stdout
        self.assertIn("key rotate root", "".join(self.key_findings()))
        for command in ("key", "rotate", "root", "--root", self.recovery), ("min-version", "1.1.1"):
            self.assertIn("elder", self.one.run(*command, status=fleet.FAILED).stderr)
        self.one.run("key", "revoke", "root-key", "--root", self.recovery)
        self.as_thief(self.one, "key", "rotate", "root", *ACCEPT, "--root", os.path.join(self.stolen, "root.key"), status=fleet.FAILED)
        late = self.fleet.node("late")
        late.binary, old.binary = old.binary, None
        old.run("restart")
        fleet.wait_until(lambda: all(row["version"] not in ("", "1.1.0") for row in self.one.ask("members")["items"]), 60, "the upgrade")
        self.run_procedure("The fleet was founded before 1.1.1")
        self.assertEqual((self.key_findings(), self.one.ask("min-version")), ([], {"version": "1.2.0"}))
        self.one.run("--operator", self.one.operator("anna"), "exec", *fleet.USER, "--node", "elder", "--", "true")
        self.assertIn("1.2.0 or later", late.run("join", "-", "--name", "late", stdin=token, status=fleet.FAILED).stderr)
        late.binary = None
        late.run("join", "-", "--name", "late", stdin=token)


if __name__ == "__main__":
    fleet_case.main()
