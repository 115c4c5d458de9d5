# test_ensure.py - `--ensure` runs each version once on every matching node. sim.ensure covers power cuts and long times.
import pathlib
import re
import signal
import subprocess
import time

import fleet
import fleet_case
import loop_disk
import needs
import processes
import released
import suite


class Ensure(fleet_case.FleetCase):
    def setUp(self):
        self.nas = self.fleet.first_node("nas")
        self.witness = pathlib.Path(self.fleet.path("witness"))
        self.witness.touch()
        self.expected = []

    def add(self, words, *options):
        self.nas.add("app", "--ensure", "--workers", "--where", "role=device", *options, "--shell", f"echo {words} >> {self.witness}")

    def expect(self, line):
        self.expected.append(line)
        fleet.wait_until(lambda: len(self.nas.ended("app", "ok")) >= len(self.expected), 60, f"{line} has run")
        self.assertEqual(self.witness.read_text().splitlines(), self.expected)

    def test_versions(self):
        config = pathlib.Path(self.fleet.path("config"))
        config.write_text("one")
        self.add("$KATYDID_CAUSE $V $(cat $KATYDID_FILES/config)", "--env", "V=a", "--attach", str(config))
        device = self.fleet.join("device", self.nas, "--worker")
        self.nas.run("label", "device", "role=device")
        self.expect("ensure a one")
        self.assertIn("new to the node", self.nas.run("why", "app").stdout)
        self.nas.run("set", "app", "--note", "no new version", "--retry", "1")
        for label, count in ("role-", 0), ("role=device", 1):
            self.nas.run("label", "device", label)
            fleet.wait_until(lambda: len(device.ask("jobs")) == count, 30, "the device follows its label")
        self.nas.run("run", "app")
        self.expect("manual a one")
        for value in "ba":
            self.nas.run("set", "app", "--env", f"V={value}")
            self.expect(f"ensure {value} one")
        config.write_text("two")
        self.nas.run("set", "app", "--attach", str(config))
        self.expect("ensure a two")
        device.stop()
        for value in "cde":
            self.nas.run("set", "app", "--env", f"V={value}")
        device.start()
        self.expect("ensure e two")
        device.run("drain")
        for value in "fg":
            self.nas.run("set", "app", "--env", f"V={value}")
            fleet.wait_until(lambda: f"V: {value}" in device.run("export").stdout, 30, "the device has the version")
        device.run("drain", "--undo")
        self.expect("ensure g two")

    def test_a_failure_is_found_behind_a_later_success_of_another_node(self):
        self.nas.add("app", "--ensure", "--shell", "test $KATYDID_NODE = two || { echo disk full; exit 1; }")
        fleet.wait_until(lambda: self.nas.ended("app", "failed"), 30, "nas has failed")
        self.fleet.join("two", self.nas)
        fleet.wait_until(lambda: self.nas.ended("app", "ok"), 30, "two has succeeded")
        run = self.nas.ended("app", "failed")[0]["run"][:8]
        self.assertIn(f"`katydid logs {run}`", self.nas.run("status", status=fleet.FAILED).stdout)
        self.nas.run("retry", "app", "--on", "nas")

    def test_no_process_name_stands_for_a_sync(self):
        program = self.fleet.path("katydid-sync")
        pathlib.Path(program).symlink_to(needs.find_program("sleep"))
        self.nas.add("app", "--ensure", "--shell", f"{program} 600 & until grep -q sync /proc/$!/comm; do :; done")
        run, = fleet.wait_until(lambda: self.nas.ended("app", "ok"), 400, "the run has ended")
        self.assertEqual(run["reason_code"], "leftover_killed")

    def test_cancel_says_that_a_rollout_goes_on(self):
        self.add("ran", "--rolling", "1")
        self.fleet.join("device", self.nas, "--worker", "--label", "role=device").run("drain")
        self.nas.run("set", "app", "--env", "V=2")
        self.assertIn("katydid revert app", self.nas.run("cancel", "app").stderr)

    def test_a_new_node_waits_for_its_secret(self):
        other = self.fleet.join("other", self.nas, "--label", "role=device")
        self.nas.run("secret", "set", "TOKEN", "--where", "role=device", "--workers", stdin="first-value")
        self.add("$TOKEN", "--secret", "TOKEN")
        self.expect("first-value")
        self.fleet.join("kiosk", self.nas, "--worker", "--label", "role=device")
        for peer in self.nas, other:
            fleet.wait_until(lambda: "not sealed to kiosk; run `katydid secret sync`" in str(peer.status()), 30, "status names the node")
        self.nas.run("secret", "sync", "--yes")
        self.expect("first-value")
        self.nas.run("secret", "set", "TOKEN", "--yes", stdin="second-value")
        self.expected.append("second-value")
        self.expect("second-value")

    @suite.nightly
    @released.may_join
    def test_an_old_node_is_named(self):
        self.add("ran")
        self.fleet.join("antique", self.nas, "--label", "role=device", binary=released.binary("1.0.0"))
        fleet.wait_until(lambda: any("antique" in str(each) and "ensure" in str(each) for each in self.nas.status()["problems"]), 30,
                         "status names the node")
        self.assertEqual(self.witness.read_text(), "")

    def test_conflicts_are_refused(self):
        for options in ("--spread", "one"), ("--shards", "2"), ("--boot",), ("--every", "1h"), ("--at-most-once",):
            self.assertIn("ensure", self.nas.run("add", "app", "--ensure", "--user", "root", *options, "--", "true", status=2).stderr)


@needs.program("strace")
class HeldSync(fleet_case.FleetCase):
    """The helper that syncs is stopped at that call, until the test sends it SIGCONT."""

    def setUp(self):
        self.node = self.fleet.node("one")
        self.node.init()
        self.start_traced()

    def start_traced(self):
        node = self.node
        tracer = ["strace", "-D", "-f", "-o", self.fleet.path("trace"), "-e", "trace=sync", "-e", "inject=sync:error=EIO:signal=STOP"]
        node.command = lambda *words: (tracer if words[0] == "agent" else []) + fleet.Node.command(node, *words)
        node.start()

    def hold(self, *options):
        """Starts a run that leaves a daemon, and returns once its sync is held."""
        def find_helper():
            found = re.search(r"(\d+) +--- stopped by SIGSTOP", pathlib.Path(self.fleet.path("trace")).read_text())
            return found and int(found[1])
        pids = pathlib.Path(self.fleet.path("pids"))
        self.node.add("app", "--ensure", "--background", "keep", *options, "--shell", f"sleep 600 & echo $! >>{pids}; echo begun")
        self.helper = fleet.wait_until(find_helper, 60, "the sync has begun")
        self.daemon = int(pids.read_text())
        self.node.status()  # the runner has had a turn

    def outcomes(self, job="app"):
        return [row["outcome"] for row in fleet.wait_until(lambda: self.node.ended(job), 30, f"{job} has ended")]

    def assert_kept(self):
        processes.send(self.helper, signal.SIGCONT)
        self.assertEqual(self.outcomes(), ["ok"])
        self.assertTrue(processes.is_running(self.daemon))

    def test_a_failure_does_not_wait(self):
        self.node.add("code", "--ensure", "--", "false")
        self.node.add("listed", "--ensure", "--success-codes", "3", "--", "true")
        self.node.add("check", "--ensure", "--check", "false", "--check-within", "1s", "--", "true")
        self.node.add("late", "--ensure", "--time-limit", "1s", "--shell", "trap 'exit 0' TERM; sleep 600 & wait")
        self.assertEqual([self.outcomes(job)[0] for job in ("code", "listed", "check", "late")], 3 * ["failed"] + ["timeout"])

    def test_a_pattern_may_make_any_exit_a_success(self):
        self.node.add("app", "--ensure", "--success-pattern", "done", "--shell", "echo done; exit 1")
        fleet.wait_until(lambda: "sync(" in pathlib.Path(self.fleet.path("trace")).read_text(), 60, "the sync has begun")

    def test_cancel_keeps_the_daemon(self):
        self.hold()
        self.node.run("restart")
        self.node.run("cancel", "app")
        self.assert_kept()

    def test_cancel_hides_no_failure(self):
        self.hold("--failure-pattern", "begun")
        self.node.run("cancel", "app")
        processes.send(self.helper, signal.SIGCONT)
        self.assertEqual(self.outcomes(), ["cancelled"])

    def test_cancel_keeps_the_success_of_a_pattern(self):
        self.hold("--success-pattern", "begun", "--success-codes", "3")
        self.node.run("cancel", "app")
        self.assert_kept()

    def test_a_revocation_kills_the_daemon(self):
        self.hold("--operator", self.node.operator("ann"))
        self.node.run("key", "revoke", "ann")
        fleet.wait_until(lambda: not processes.is_running(self.daemon), 60, "the daemon is killed")

    def test_a_stop_keeps_the_daemon(self):
        self.hold()
        processes.send(self.node.runner, signal.SIGTERM)
        fleet.wait_until(lambda: "being terminated" in self.node.log_text(), 30, "the agent stops")
        processes.send(self.helper, signal.SIGCONT)
        self.node.agent.wait(30 * fleet.PATIENCE)
        del self.node.command
        self.node.start()
        self.assert_kept()

    @needs.hooks
    def test_its_limit_reaches_status(self):
        peer = self.node
        self.node = self.fleet.join("device", peer, "--worker")
        self.node.stop()
        self.node.environment["KATYDID_SHORT_SYNC"] = "1"
        self.start_traced()
        peer.add("app", "--ensure", "--workers", "--node", "device", "--background", "keep", "--shell", "sleep 600 &")
        run, = fleet.wait_until(lambda: peer.ended("app", "ok"), 60, "the sync is given up")
        self.assertEqual(run["reason_code"], "not_synced")
        for node in self.node, peer:
            fleet.wait_until(lambda: "power cut" in node.run("status", status=None).stdout, 30, f"{node.name} reports it")

    @suite.slow
    def test_it_does_not_count_for_the_time_limit(self):
        self.hold("--time-limit", "5s")
        time.sleep(6)
        self.assert_kept()


@needs.mounts
@needs.program("mkfs.ext4")
class PowerCut(fleet_case.FleetCase):
    def test_a_success_outlasts_it(self):
        loop_disk.make_mounts_private()
        node, image, disk = self.fleet.first_node(), self.fleet.path("image"), pathlib.Path(self.fleet.path("disk"))
        disk.mkdir()
        subprocess.run([needs.find_program("mkfs.ext4"), "-q", image, "8M"], check=True, capture_output=True)
        mount, unmount = ["mount", "-o", "loop", image, disk], ["umount", disk]
        needs.that(subprocess.run(mount, check=False).returncode == 0, "a loop device")
        self.addCleanup(subprocess.run, unmount)
        for name, *options in ("plain",), ("checked", "--check", "true"), ("kept", "--background", "keep"):
            node.add(name, "--ensure", *options, "--shell", f"echo installed >{disk}/{name}; sleep 1 &")
            fleet.wait_until(lambda: node.ended(name, "ok"), 400, f"{name} is installed")
            loop_disk.cut_power(disk)
            for command in unmount, mount:
                subprocess.run(command, check=True)
            self.assertEqual((disk / name).read_text(), "installed\n")


if __name__ == "__main__":
    fleet_case.main()
