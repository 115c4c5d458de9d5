# test_releases.py - what the command line signs, shows and waits for when a service or an --ensure job gets a new version.
import getpass
import pathlib
import signal
import socket
import subprocess
import sys
import time
import urllib.request

import fleet
import fleet_case
import http_client
import needs
import released
import suite

FAILED, USAGE = 1, 2


class Releases(fleet_case.FleetCase):
    def setUp(self):
        self.hub = self.fleet.first_node("hub")

    def rollout(self, node=None):
        return (node or self.hub).ask("show", "app")["rollout"]

    def expect(self, **keys):
        rollout = self.rollout()
        self.assertEqual({key: rollout[key] for key in keys}, keys, rollout)

    @needs.program("curl")
    def test_a_web_server_goes_back(self):
        with socket.create_server(("127.0.0.1", 0)) as probe:
            port = probe.getsockname()[1]
        page, url = pathlib.Path(self.fleet.path("health")), f"http://127.0.0.1:{port}/health"
        page.write_text("one")

        def serves():
            try:
                return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=5).read() == b"one"
            except OSError:
                return False

        self.hub.add("app", "--restart", "always", "--rolling", "1", "--attach", str(page), "--wait",
                     "--check", f"curl -fsS --noproxy '*' {url}",
                     "--shell", f"exec {sys.executable} -m http.server --bind 127.0.0.1 {port}")
        page = page.rename(page.with_name("misnamed"))
        said = self.hub.run("set", "app", "--attach", str(page), "--check-within", "3s", "--wait", status=FAILED).stderr
        self.assertRegex(said, r"\| .*curl: ")
        self.expect(state="rejected", summary="v1 on 1", fallback_version=1)
        fleet.wait_until(serves, 30, "the old version serves its own file")

    def test_a_rejected_version_is_never_the_fallback(self):
        self.fleet.join("pi", self.hub, "--worker")
        self.hub.add("app", "--ensure", "--workers", "--rolling", "50%", "--canary", "1", "--rollback", "--shell", "true", "--wait")
        self.expect(state="succeeded", summary="v1 on 2")
        self.assertIn("| broken", self.hub.run("set", "app", "--shell", "echo broken; false", "--wait", status=FAILED).stderr)
        self.assertRegex(self.hub.run("show", "app").stdout, r"\(on v1\) failed: .*katydid logs \w+")
        exported = self.hub.run("export").stdout
        self.assertIn("rolling: {batch: 50%, canary: 1}\n    rollback: yes", exported.replace('"', ""))
        self.assertIn("this version was rejected", self.hub.run("apply", "-", "--wait", stdin=exported, status=FAILED).stderr)
        trials = {self.rollout()["nodes"][0]["run"]}
        for count, *options in (1, "--note", "the same release"), (2, "--again"), (3, "--rolling", "1"):
            self.hub.run("set", "app", *options, "--wait", status=FAILED)
            self.expect(state="rejected", summary="v1 on 2", fallback_version=1)
            trials.add(self.rollout()["nodes"][0]["run"])
            self.assertEqual(len(trials), count)
        self.assertNotIn("broken", self.hub.run("revert", "app", "--print").stdout)
        failed, = self.hub.ask("set", "app", "--wait", status=FAILED)["rollouts"]
        self.hub.run("revert", "app", "--wait")
        good, = self.hub.ask("apply", "-", "--wait", stdin=exported.replace("false", "true"))["rollouts"]
        self.assertEqual([(each["name"], each["rollout"]["state"]) for each in (failed, good)], [("app", "rejected"), ("app", "succeeded")])
        self.expect(state="succeeded", summary="v7 on 2", fallback_version=6)

    def test_a_rejected_version_alerts_with_the_output_of_its_check(self):
        sent, hook = pathlib.Path(self.fleet.path("sent")), pathlib.Path(self.fleet.path("hook"))
        sent.touch()
        hook.write_text(f'#!/bin/sh\necho "$1: $(cat)" >>{sent}\n')
        hook.chmod(0o700)
        self.hub.run("notify", "add", "hook", f"exec:{hook}", "--no-test", "--after", "1h")
        self.hub.add("app", "--restart", "always", "--rolling", "1", "--wait", "--", "sleep", "600")
        self.hub.run("set", "app", "--check", "echo no database; false", "--check-within", "1s", "--wait", status=FAILED)
        fleet.wait_until(lambda: "(fleet " in sent.read_text(), 60, "the alert arrives")
        self.assertRegex(sent.read_text(), r"\| check: no database")
        self.hub.run("revert", "app", "--wait")
        fleet.wait_until(lambda: "app has recovered" in sent.read_text(), 60, "the recovery arrives")

    def test_renaming_a_service_warns_before_it_is_confirmed(self):
        text = "katydid: 1\njobs:\n  %s: {restart: always, rolling: 1, user: " + fleet.LOGIN + ", run: [sleep, '600']}\n"
        self.hub.run("apply", "-", stdin=text % "app")
        self.assertIn("pruning app stops it", self.hub.run("apply", "-", "--prune", stdin=text % "web", status=FAILED).stderr)

    def test_wait_gives_a_new_node_time_to_appear(self):
        pi = self.fleet.join("pi", self.hub, start=False)
        words = self.hub.command("add", "app", *fleet.USER, "--restart", "always", "--node", "pi", "--wait", "--", "sleep", "600")
        with subprocess.Popen(words, env=self.fleet.environment) as waiting:
            fleet.wait_until(lambda: self.hub.run("show", "app", status=None).returncode == 0, 30, "the job exists")
            time.sleep(1)
            pi.start()
            self.assertEqual(waiting.wait(), 0)

    def test_nodes_that_are_behind(self):
        pi = self.fleet.join("pi", self.hub, "--worker")
        self.hub.add("app", "--ensure", "--workers", "--rolling", "2", "--shell", "true", "--wait")
        self.assertEqual([self.rollout(pi)[key] for key in ("own_only", "summary")], [True, "v1 on 1"])
        pi.run("drain")
        self.assertIn("pi (on v1) is holding", self.hub.run("set", "app", "--env", "V=2", "--wait").stderr)
        pi.stop()
        fleet.wait_until(lambda: self.rollout()["summary"] == "v2 on 1, v1 on 1 (offline)", 60, "pi is offline")
        web = http_client.by_web(self.hub)
        self.addCleanup(web.close)
        metrics = web.fetch("/metrics").body.decode()
        self.assertIn('katydid_job_version_nodes{name="app",version="1",phase="holding",state="offline"} 1', metrics)
        self.assertIn('katydid_job_rollout{name="app",state="succeeded"} 1', metrics)

    def test_versions_that_are_no_fallback(self):
        self.hub.add("app", "--restart", "always", "--shell", "false")
        self.hub.run("set", "app", "--wait", status=FAILED)
        self.expect(state="halted")
        self.hub.run("set", "app", "--shell", "sleep 600")
        self.expect(fallback_version=None)
        self.hub.run("set", "app", "--env", "V=3")
        self.expect(fallback_version=2)
        self.hub.run("pause", "app")
        self.assertIn("paused", self.hub.run("set", "app", "--env", "V=4", "--wait", status=FAILED).stderr)
        self.expect(fallback_version=None)

    def test_an_adopted_job_loses_the_fallback_of_the_revoked_key(self):
        key = self.hub.operator("ann", "--namespace", "main", "--user", getpass.getuser())
        self.hub.add("app", "--operator", key, "--restart", "always", "--shell", "sleep 600")
        self.hub.run("set", "app", "--operator", key, "--env", "V=2")
        self.expect(fallback_version=1)
        self.hub.run("key", "revoke", "ann", "--adopt", "--accept", "all")
        self.hub.run("set", "app", "--env", "V=4")
        self.expect(fallback_version=3)

    def test_no_run_secret_or_revert_brings_a_rejected_version_back(self):
        self.hub.run("secret", "set", "key", stdin="first")
        self.hub.add("app", "--ensure", "--rollback", "--secret", "KEY=key", "--shell", "true", "--wait")
        self.hub.run("set", "app", "--shell", "echo broken; false", "--wait", status=FAILED)
        self.assertIn("--again", self.hub.run("run", "app", status=FAILED).stderr)
        self.hub.run("secret", "set", "key", stdin="second")
        fleet.wait_until(lambda: len(self.hub.ended("app", "ok")) >= 3, 60, "the good version has the secret")
        self.assertEqual(len(self.hub.ended("app", "failed")), 1)
        self.hub.run("set", "app", "--shell", ":", "--wait")
        self.assertNotIn("broken", self.hub.run("revert", "app", "--print").stdout)

    @suite.slow
    def test_a_device_goes_back_alone_after_a_crash_in_its_check(self):
        pi, log = self.fleet.join("pi", self.hub, "--worker"), pathlib.Path(self.fleet.path("applied"))
        self.hub.add("app", "--ensure", "--workers", "--not-node", "hub", "--env", "V=good", "--rollback", "--rolling", "1",
                     "--check", "test $V = good", "--check-within", "5s", "--wait", "--shell", f"printf $V >{log}")
        self.hub.run("set", "app", "--env", "V=bad")
        fleet.wait_until(lambda: log.read_text() == "bad", 60, "the bad version is applied")
        self.hub.kill()
        pi.kill()
        pi.start()
        fleet.wait_until(lambda: log.read_text() == "good", 90, "the device goes back")

    def test_a_failed_rollback_is_reported(self):
        self.hub.add("app", "--ensure", "--rollback", "--wait", "--", "mkdir", self.fleet.path("once"))
        self.hub.run("set", "app", "--wait", "--", "false", status=FAILED)
        fleet.wait_until(lambda: "release_not_undone" in self.hub.run("--json", "status", status=None).stdout, 60, "status says so")
        self.assertIn("no known version on 1", self.hub.run("show", "app").stdout)

    def test_the_last_good_version_keeps_its_secret(self):
        self.hub.run("secret", "set", "key", stdin="first")
        self.hub.add("app", "--ensure", "--rollback", "--secret", "KEY=key", "--shell", "true", "--wait")
        self.hub.run("set", "app", "--unset", "secret", "--shell", "false", "--wait", status=FAILED)
        self.assertIn("used by app", self.hub.run("secret", "rm", "key", status=FAILED).stderr)
        self.hub.run("set", "app", "--shell", ":", "--wait")
        self.hub.run("secret", "rm", "key")

    def test_a_first_version_on_trial_is_no_fallback(self):
        self.hub.add("app", "--restart", "always", "--check", "false", "--check-within", "10m", "--shell", "sleep 600")
        self.assertIn("none to go back to", self.hub.run("set", "app", "--env", "V=2").stderr)

    def test_blocked_nodes_keep_a_rollout_from_succeeding(self):
        self.fleet.join("pi", self.hub, "--worker")
        self.hub.run("secret", "set", "key", stdin="only for peers")
        self.hub.add("app", "--ensure", "--workers", "--rolling", "2", "--shell", "true", "--wait")
        self.assertIn("pi (on v1) is blocked", self.hub.run("set", "app", "--secret", "KEY=key", "--wait", status=FAILED).stderr)

    @suite.slow
    def test_a_revert_checks_a_node_that_has_only_fallen_back(self):
        self.hub.add("app", "--restart", "always", "--spread", "all", "--workers", "--check", "test $KATYDID_NODE = hub",
                     "--check-within", "5s", "--shell", "sleep 600", "--wait")
        self.hub.run("set", "app", "--shell", "false", "--wait", status=FAILED)
        self.fleet.join("pi", self.hub, "--worker")
        fleet.wait_until(lambda: self.rollout()["summary"] == "v1 on 2", 60, "pi runs the last good version")
        self.assertRegex(self.hub.run("revert", "app", "--wait", status=FAILED).stderr, "pi .* failed: its check")

    @suite.slow
    def test_a_bad_secret_brings_no_old_version_to_a_new_node(self):
        pi, starts = self.fleet.join("pi", self.hub), pathlib.Path(self.fleet.path("pi.starts"))
        pi.run("drain")
        self.hub.run("secret", "set", "key", stdin="good")
        self.hub.add("app", "--restart", "always", "--spread", "all", "--secret", "KEY=key", "--env", "V=1",
                     "--shell", f"echo $V >> {starts.parent}/$KATYDID_NODE.starts; test $KEY = good && sleep 600")
        self.hub.run("set", "app", "--env", "V=2", "--wait")
        self.hub.run("secret", "set", "key", stdin="wrong")
        fleet.wait_until(lambda: self.rollout(pi)["state"] == "halted", 60, "the secret has failed")
        pi.run("drain", "--undo")
        self.assertEqual(fleet.wait_until(lambda: starts.exists() and starts.read_text().split(), 60, "pi starts")[0], "2")

    @suite.slow
    def test_a_node_that_went_back_alone_never_looks_healthy(self):
        self.fleet.join("pi", self.hub, "--worker")
        self.hub.add("app", "--restart", "always", "--workers", "--rolling", "100%", "--max-failures", "50%", "--env", "BAD=",
                     "--check", 'test $KATYDID_NODE != "$BAD"', "--check-within", "5s", "--shell", "sleep 600", "--wait")
        self.assertIn("v2 on 1, v1 on 1", self.hub.run("set", "app", "--env", "BAD=pi", "--wait").stderr)
        self.assertIn("v3 on 1, v1 on 1", self.hub.run("set", "app", "--again", "--wait").stderr)
        self.assertIn("v3, has failed on 1 node", self.hub.run("set", "app", "--shell", "false", "--wait", status=FAILED).stderr)
        fleet.wait_until(lambda: sum("its check" in (row["reason"] or "") and "exit" in row["reason"] for row in self.hub.ended("app", "failed")) >= 4,
                         60, "the last good version fails its check on pi")

    def test_one_copy_on_a_choice_of_workers_goes_back(self):
        for name in "pi1", "pi2":
            self.fleet.join(name, self.hub, "--worker", "--label", "role=kiosk")
        starts = pathlib.Path(self.fleet.path("starts"))
        self.hub.add("app", "--restart", "always", "--workers", "--where", "role=kiosk", "--shell", f"echo $KATYDID_NODE >> {starts}; exec sleep 600", "--wait")
        self.hub.run("set", "app", "--shell", "false", "--wait", status=FAILED)
        fleet.wait_until(lambda: len(starts.read_text().split()) == 2, 60, "the good version runs again")
        self.fleet.nodes[starts.read_text().split()[-1]].kill()
        fleet.wait_until(lambda: len(set(starts.read_text().split()[1:])) == 2, 60, "it fails over")

    def test_one_copy_fails_over_although_its_edit_cannot_start(self):
        for name in "pi1", "pi2":
            self.fleet.join(name, self.hub, "--worker", "--label", "role=kiosk")
        starts = pathlib.Path(self.fleet.path("starts"))
        self.hub.add("app", "--restart", "always", "--workers", "--where", "role=kiosk", "--wait",
                     "--shell", f"echo $KATYDID_NODE >> {starts}; exec sleep 600")
        self.hub.run("set", "app", "--secret", "TYPO")
        fleet.wait_until(lambda: "is blocked" in self.hub.run("show", "app").stdout, 60, "the edit is blocked")
        self.fleet.nodes[starts.read_text().strip()].kill()
        fleet.wait_until(lambda: len(set(starts.read_text().split())) == 2, 60, "it fails over")

    def test_wait_fails_if_the_release_fails_on_newly_selected_nodes(self):
        self.fleet.join("pi", self.hub)
        check = "--check", "test $KATYDID_NODE = hub", "--check-within", "2s"
        self.hub.add("app", "--restart", "always", "--node", "hub", *check, "--wait", "--", "sleep", "600")
        self.hub.add("setup", "--ensure", "--not-node", "pi", *check, "--wait", "--", "true")
        for edit in ("app", "--node", "pi"), ("setup", "--unset", "not-node"):
            self.assertIn("has failed on 1 node", self.hub.run("set", *edit, "--wait", status=FAILED).stderr)

    def test_a_failure_that_stays_is_in_the_summary(self):
        self.hub.add("app", "--ensure", "--wait", "--", "true")
        self.hub.run("set", "app", "--wait", "--", "false", status=FAILED)
        self.assertIn("v2 on 1 (1 failed)", self.hub.run("show", "app").stdout)

    def test_wait_fails_if_no_node_is_left(self):
        self.hub.add("app", "--ensure", "--shell", "true", "--wait")
        self.assertIn("no node", self.hub.run("set", "app", "--where", "role=typo", "--wait", status=FAILED).stderr)

    def test_another_edit_ends_the_wait(self):
        self.hub.add("app", "--ensure", "--shell", "sleep 600")
        with subprocess.Popen(self.hub.command("set", "app", "--env", "V=2", "--wait"), env=self.fleet.environment, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as waiting:
            waiting.stdout.readline()
            self.hub.run("set", "app", "--env", "V=3")
            self.assertIn("superseded", waiting.communicate()[1])
            self.assertEqual(waiting.returncode, FAILED)

    def test_a_service_that_selects_no_node_is_no_fallback(self):
        self.fleet.join("pi", self.hub, "--worker", "--label", "role=a")
        self.fleet.join("other", self.hub, "--worker", "--label", "role=b")
        self.hub.add("app", "--restart", "always", "--workers", "--where", "role=a", "--rolling", "1", "--shell", "sleep 600", "--wait")
        self.hub.run("set", "app", "--where", "role=typo")
        for role, summary in ("a", "v1 on 1"), ("b", "no known version on 1"):
            self.hub.run("set", "app", "--where", f"role={role}", "--shell", "false", "--wait", status=FAILED)
            self.expect(summary=summary, fallback_version=1)

    def test_ctrl_c_says_that_the_rollout_goes_on(self):
        self.hub.add("app", "--ensure", "--shell", "sleep 600")
        with subprocess.Popen(self.hub.command("set", "app", "--env", "V=2", "--wait"), env=self.fleet.environment, text=True,
                              stderr=subprocess.PIPE, preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),
                              stdout=subprocess.PIPE) as waiting:
            waiting.stdout.readline()
            status = pathlib.Path(f"/proc/{waiting.pid}/status")
            try:
                fleet.wait_until(lambda: int(status.read_text().split("SigCgt:")[1].split()[0], 16) & 2, 30, "it handles SIGINT")
            finally:
                waiting.send_signal(signal.SIGINT)
            self.assertIn("goes on", waiting.communicate()[1])

    def test_options(self):
        for option in "--canary", "--max-failures":
            self.assertIn(f"{option}: ", self.hub.run("add", "app", "--rolling", "1", option, "x", "--", "true", status=USAGE).stderr)
        for name in "ab":
            self.hub.add(name, "--shell", "true")
        self.hub.add("join", "--after", "a", "--after", "b", "--wait", "any", "--shell", "true")
        self.assertTrue(self.hub.ask("set", "join", "--wait=all", "--window", "1h")["changed"])
        for option in "--wait", "--again", "--rollback":
            self.hub.run("set", "a", option, status=USAGE)

    @suite.slow
    @released.may_join
    def test_an_old_peer_is_named(self):
        self.fleet.join("old", self.hub, binary=released.binary("1.1.0"))
        fleet.wait_until(lambda: [node["state"] for node in self.hub.ask("members")["items"]] == ["alive"] * 2, 30, "old has joined")
        self.hub.add("app", "--restart", "always", "--spread", "all", "--shell", "sleep 600")
        self.assertIn("upgrade: old", self.hub.run("set", "app", "--rolling", "1", status=FAILED).stderr)
        self.assertIn("fails: old", self.hub.run("set", "app", "--env", "V=2").stderr)


@suite.slow
class MixedFleets(fleet_case.FleetCase):
    """Edits of a service on all workers. No peer runs it, which saves their trials."""

    def starts(self, name):
        path = pathlib.Path(self.fleet.path(f"{name}.{self.job}"))
        return path.read_text().split() if path.exists() else []

    def wait_all_run(self, version):
        for name in "ab":
            fleet.wait_until(lambda: self.starts(name)[-1:] == [version], 90, f"{name} runs {version}")

    def add_service(self, peer, first_replica, binary_of_a=None):
        """Starts the workers a and b, and version 1 on them. The job's name decides which replica is first."""
        for name, binary in ("a", binary_of_a), ("b", None):
            self.fleet.join(name, peer, "--worker", "--label", "role=device", binary=binary)
        fleet.wait_until(lambda: peer.status()["members"]["alive"] == len(self.fleet.nodes), 60, "all nodes are online")
        for job in map("app-{}".format, range(30)):
            peer.add(job, "--restart", "always", "--spread", "all", "--workers", "--where", "role=device", "--env", "V=1", "--shell",
                     f"echo $V >>{self.fleet.folder}/$KATYDID_NODE.{job}; test $V != bad && exec sleep infinity")
            if peer.ask("owner", job)["replicas"][0] == first_replica:
                break
            peer.run("rm", job)
        self.job = job
        self.wait_all_run("1")

    def edit_twice(self, peer):
        """Makes a bad edit and then a good one. Returns the workers that have started the bad one."""
        peer.run("set", self.job, "--env", "V=bad")
        fleet.wait_until(lambda: "bad" in self.starts("a") + self.starts("b"), 60, "a worker tries the bad version")
        time.sleep(15)  # longer than a trial, and than any peer waits for reports
        peer.run("set", self.job, "--env", "V=2")
        self.wait_all_run("2")
        return [name for name in "ab" if "bad" in self.starts(name)]

    def test_new_workers_take_turns_under_an_old_peer(self):
        peer = self.fleet.first_node("old", binary=released.binary("1.1.0"))
        self.add_service(peer, "old")
        self.assertEqual(len(self.edit_twice(peer)), 1)

    def check_old_worker_is_spared(self, first_replica):
        peer, old = self.fleet.first_node("new"), released.binary("1.1.0")
        self.fleet.join("old", peer, binary=old)
        self.add_service(peer, first_replica, binary_of_a=old)
        peer.run("set", self.job, "--wait", status=fleet.PARTIAL)
        peer.run("apply", "-", "--wait", "--take-over", stdin=peer.run("export").stdout, status=fleet.PARTIAL)
        self.edit_twice(peer)
        self.assertEqual([self.starts("a"), self.starts("b")], [["1", "2"], ["1", "bad", "1", "2"]])

    @released.may_join
    def test_a_new_peer_spares_an_old_worker(self):
        self.check_old_worker_is_spared("new")

    @released.may_join
    def test_an_old_peer_spares_an_old_worker(self):
        self.check_old_worker_is_spared("old")


if __name__ == "__main__":
    fleet_case.main()
