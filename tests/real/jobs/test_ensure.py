# test_ensure.py - `--ensure` runs each version once on every matching node. sim.ensure covers power cuts and long times.
import pathlib
import subprocess

import fleet
import fleet_case
import loop_disk
import needs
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

    @suite.slow
    @needs.program("strace")
    def test_a_slow_sync_does_not_count_for_the_time_limit(self):
        slow = self.fleet.join("slow", self.nas)
        slow.stop()
        tracer = ["strace", "-D", "-f", "--seccomp-bpf", "-o", "/dev/null", "-e", "trace=sync", "-e", "inject=sync:delay_enter=12s"]
        slow.command = lambda *words: (tracer if words[0] == "agent" else []) + fleet.Node.command(slow, *words)
        slow.start()
        self.nas.add("app", "--ensure", "--node", "slow", "--background", "keep", "--time-limit", "10s", "--", "true")
        self.assertEqual(fleet.wait_until(lambda: self.nas.ended("app"), 400, "the run has ended")[0]["outcome"], "ok")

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
