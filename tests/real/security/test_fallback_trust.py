# test_fallback_trust.py - naming a last good version gives no key and no worker more than it had.
import contextlib
import pathlib
import subprocess

import control
import fleet
import fleet_case
import needs
import network
import store_files
import test_history_forgery as forgery
from test_history_forgery import DEFINITION

EDITED_FROM, RELEASE, FALLBACK, IS_UPGRADE = 6, 860, 1500, 820
CONTENT, FETCH, MISSING = 29, 2, 3  # proto/local/control_protocol.h
ALWAYS = forgery.encode({1: 2, 3: 1000, 8: 1, 640: 1})


class FallbackTrust(fleet_case.FleetCase):
    setUp, sign, put, define, rows = (getattr(forgery.Forgery, name) for name in ("setUp", "sign", "put", "define", "rows"))

    def release(self, version, user, fields):
        return self.put(DEFINITION, {1: b"main", 2: b"app", 3: 1, 4: version, 7: 1, 8: 1, 9: self.node.status()["authority_number"], 20: ALWAYS,
                                     21: b"UTC", 31: b"sleep 60%d" % version, 32: user} | fields, 5, RELEASE)

    def plant(self, user):
        """Has a restricted key name the owner's retired version 1."""
        retired = self.release(1, user, {})
        good = self.release(2, user, {EDITED_FROM: retired})
        self.key_file = self.node.operator("guest", "--namespace", "main", "--user", "nobody")
        self.release(3, b"nobody", {EDITED_FROM: good, FALLBACK: retired, 31: b"false"})
        self.assertIn(retired.hex()[:16], self.rows("app", "detail")[-1])

    def fallback(self):
        return self.node.ask("show", "app")["rollout"]["fallback_version"]

    def test_a_key_names_no_version_of_a_user_outside_its_scope(self):
        self.plant(b"root")
        self.assertFalse(self.fallback())

    def test_the_owner_does_not_sign_for_a_planted_version(self):
        self.plant(b"nobody")
        self.assertEqual(self.fallback(), 1)
        self.assertIn("--accept", self.node.run("revert", "app", status=fleet.FAILED).stderr)
        self.node.run("revert", "app", "2")
        self.assertFalse(self.fallback())

    def test_revert_asks_for_a_fallback_that_another_key_chose(self):
        self.key_file = self.node.operator("guest", "--namespace", "main", "--user", "nobody")
        hidden = self.release(1, b"nobody", {})
        self.release(2, b"nobody", {EDITED_FROM: hidden, FALLBACK: hidden, 31: b"false"})
        self.node.run("set", "app", "--shell", "exit 2")
        self.assertIn("--accept", self.node.run("revert", "app", status=fleet.FAILED).stderr)

    @needs.attacker
    def test_a_repeated_number_hides_no_version(self):
        kiosk, path = self.fleet.join("kiosk", self.node, "--worker"), pathlib.Path(self.fleet.path("record"))
        kiosk.stop()
        retired = self.release(1, b"nobody", {})
        self.release(2, b"nobody", {EDITED_FROM: retired})
        self.key_file = self.node.operator("guest", "--namespace", "main", "--user", "nobody")
        self.put = lambda *content: path.write_bytes(self.sign(*content)[0])  # the control socket refuses a tie
        self.release(2, b"nobody", {EDITED_FROM: retired, FALLBACK: retired, 31: b"false"})
        subprocess.run([fleet.ATTACKER, "push", kiosk.directory, f"{self.node.address}:{network.PORT}", path], check=True)
        fleet.wait_until(lambda: len(self.rows("app")) == 3, 60, "the record has arrived")
        self.assertIn("--accept", self.node.run("revert", "app", status=fleet.FAILED).stderr)
        self.node.run("set", "app", "--shell", "exit 2")
        self.assertFalse(self.fallback())

    def test_nor_does_an_adoption(self):
        self.plant(b"nobody")
        self.node.run("key", "revoke", "guest", "--adopt", "--accept", "all")
        self.assertFalse(self.fallback())

    def test_a_fix_keeps_the_fallback_of_another_key(self):
        key = self.node.operator("ci", "--namespace", "main", "--user", fleet.LOGIN)
        self.node.add("app", "--restart", "always", "--shell", "sleep 600")
        self.node.run("set", "app", "--operator", key, "--keys", self.fleet.path("ci"), "--shell", "false")
        self.node.run("set", "app", "--shell", "exit 2")
        self.assertEqual(self.fallback(), 1)

    def test_a_worker_gets_no_version_that_did_not_select_it(self):
        kiosk = self.fleet.join("kiosk", self.node, "--worker")
        self.node.add("app", "--restart", "always", "--node", "one", "--env", "P=private-marker", "--shell", "sleep 600")
        self.node.run("set", "app", "--node", "kiosk", "--env", "P=public-marker", "--wait")
        kiosk.stop()
        disk = b"".join(path.read_bytes() for path in pathlib.Path(kiosk.directory).rglob("*") if path.is_file())
        self.assertEqual((b"public-marker" in disk, b"private-marker" in disk), (True, False))

    def test_a_worker_gets_no_files_from_before_a_move(self):
        kiosk, path = self.fleet.join("kiosk", self.node, "--worker"), pathlib.Path(self.fleet.path("data"))
        path.write_text("private")
        self.node.add("app", "--node", "one", "--attach", str(path), "--collect", "out", "--shell", "echo $KATYDID_NODE >out")
        self.node.run("run", "app", "--wait")
        self.node.stop()
        private = store_files.execute(self.node, "SELECT hash, size FROM content_use")
        store_files.execute(self.node, f"UPDATE content_use SET executor = x'{kiosk.status()['id']}'")  # as if it had named them
        self.node.start()
        path.write_text("public")
        self.node.run("set", "app", "--node", "kiosk", "--attach", str(path))
        self.node.run("run", "app", "--wait")
        self.assertEqual(len(private), 2)
        for content, size in private:
            for node, status in (self.node, 0), (kiosk, MISSING):
                with contextlib.closing(control.Client(node)) as client:
                    self.assertEqual(client.ask(forgery.encode({1: CONTENT, 2: b"main/app", 800: FETCH, 801: content, 802: size}))[0], status)

    def test_nor_does_it_get_an_attachment_that_its_result_calls_collected(self):
        kiosk, path = self.fleet.join("kiosk", self.node, "--worker"), pathlib.Path(self.fleet.path("data"))
        path.write_text("private")
        self.node.add("app", "--node", "one", "--attach", str(path), "--collect", "out", "--", "true")
        self.node.stop()
        (content, size), = store_files.execute(self.node, "SELECT hash, size FROM content_use")
        store_files.execute(self.node, f"UPDATE content_use SET executor = x'{kiosk.status()['id']}'")  # as if it had named it
        self.node.start()
        path.write_text("public")
        self.node.run("set", "app", "--node", "kiosk", "--attach", str(path), "--shell", "echo >out")
        self.node.add("down", "--node", "kiosk", "--after", "app", "--upstream-files", "--", "true")
        self.node.run("run", "app", "--wait")
        fleet.wait_until(lambda: self.node.ended("down", "ok"), 60, "the worker has both jobs")
        with contextlib.closing(control.Client(kiosk)) as client:
            self.assertEqual(client.ask(forgery.encode({1: CONTENT, 2: b"main/app", 800: FETCH, 801: content, 802: size}))[0], MISSING)

    def test_a_worker_that_takes_a_list_gets_no_files(self):
        kiosk = self.fleet.join("kiosk", self.node, "--worker")
        self.node.add("plan", "--node", "one", "--collect", "out", "--shell", 'echo >out; printf "ids<<END\\na\\nEND\\n" >>$KATYDID_OUTPUT')
        self.node.add("work", "--node", "kiosk", "--after", "plan", "--each", "plan.ids", "--", "true")
        fleet.wait_until(lambda: kiosk.run("show", "work", status=None).returncode == fleet.DONE, 60, "the worker has its job")
        self.node.run("run", "plan", "--wait")
        fleet.wait_until(lambda: self.node.ended("work", "ok"), 60, "the worker gets the list")
        self.node.stop()
        (content, size), = store_files.execute(self.node, "SELECT hash, size FROM content_use WHERE hash IN (SELECT files FROM item WHERE job = 'main/plan')")
        self.node.start()
        fleet.wait_until(lambda: kiosk.run("runs", "work", status=None).returncode == fleet.DONE, 60, "the worker reaches its peer")
        with contextlib.closing(control.Client(kiosk)) as client:
            self.assertEqual(client.ask(forgery.encode({1: CONTENT, 2: b"main/plan", 800: FETCH, 801: content, 802: size}))[0], MISSING)

    def test_the_history_says_that_an_upgrade_ignores_its_user(self):
        first = self.define(b"job", {32: b"nobody"})
        self.define(b"job", {4: 2, EDITED_FROM: first, 32: b"nobody", IS_UPGRADE: 1, 10: b"files"})
        self.assertIn("the agent's user", self.rows("job", "detail")[-1])
        self.assertIn("the agent's user", self.node.log_text())


if __name__ == "__main__":
    fleet_case.main()
