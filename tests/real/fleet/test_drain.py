# test_drain.py - `drain NODE` from a peer, and its interplay with a local drain.
import pathlib

import fleet
import fleet_case
import released
import suite


class Drain(fleet_case.FleetCase):
    def expect(self, is_drained):
        fleet.wait_until(lambda: self.device.status()["drained"] == is_drained and
                         all(peer.status()["drained_nodes"] == ["device"] * is_drained for peer in self.peers), 60,
                         f"all agree that drained is {is_drained}")

    def test_remote_and_local_drains_are_one_state(self):
        nas = self.fleet.first_node("nas")
        self.peers = nas, self.fleet.join("other", nas)
        self.device = device = self.fleet.join("device", nas, "--worker")
        busy = pathlib.Path(self.fleet.path("busy"))
        nas.add("work", "--node", "device", "--ensure", "--shell", f"touch {busy}; sleep 2; echo done > {busy}")
        fleet.wait_until(busy.exists, 60, "the run has started")
        nas.run("drain", "device")
        self.assertEqual(busy.read_text(), "done\n")
        self.expect(True)
        self.assertIn("katydid drain device --undo", nas.run("status", status=None).stdout)
        device.run("drain", "--undo")
        nas.run("label", "device", "site=home")  # neither this nor a restart repeats the request
        device.stop()
        device.start()
        self.expect(False)
        device.run("drain")
        self.expect(True)
        self.peers[1].run("drain", "device", "--undo")
        self.expect(False)
        device.stop()
        nas.run("drain", "device", "--now")
        fleet.wait_until(lambda: nas.status()["drained_nodes"] == ["device"], 90, "the offline node is listed")
        self.assertIn("offline", nas.run("drain", "device").stdout)
        device.start()
        self.expect(True)

    def test_a_held_task_cannot_be_retried(self):
        node = self.fleet.first_node()
        node.add("work", "--spread", "all", "--", "true")
        node.run("drain")
        node.run("run", "work", "--wait", status=fleet.FAILED)
        self.assertIn("drain", node.run("retry", "work", status=fleet.FAILED).stderr)

    def test_a_retry_waits_for_no_node_that_has_left(self):
        nas = self.fleet.first_node("nas")
        devices = [self.fleet.join(name, nas) for name in ("retired", "stolen")]
        fixed = pathlib.Path(self.fleet.path("fixed"))
        nas.add("work", "--spread", "all", "--shell", f"test -e {fixed}")
        fleet.wait_until(lambda: all(list(device.ask("jobs")) for device in devices), 60, "the job has arrived")
        devices[0].run("drain")
        nas.run("run", "work", "--wait", status=fleet.FAILED)
        devices[0].run("leave")
        nas.run("expel", "stolen")
        fleet.wait_until(lambda: "no longer in the fleet" in nas.run("retry", "work", "--on", "retired", status=fleet.FAILED).stderr,
                         30, "nas knows that the node has left")
        fixed.touch()
        self.assertIn("retrying work on nas", nas.run("retry", "work").stdout)
        fleet.wait_until(lambda: "katydid run work" in nas.run("retry", "work", status=fleet.FAILED).stderr, 30, "nas has succeeded")

    def test_a_retry_leaves_out_a_drained_node_that_is_offline(self):
        nas = self.fleet.first_node("nas")
        device = self.fleet.join("device", nas)
        marks = pathlib.Path(self.fleet.path("marks"))
        nas.add("work", "--spread", "all", "--event", "go", "--shell", f"echo $KATYDID_NODE >> {marks}; test $KATYDID_NODE = device")
        nas.add("next", "--spread", "all", "--after", "work", "--", "true")
        fleet.wait_until(lambda: len(list(device.ask("jobs"))) == 2, 60, "the jobs have arrived")
        device.run("drain")
        device.stop()
        nas.run("emit", "go")
        fleet.wait_until(lambda: "left out device" in nas.run("retry", "work", status=None).stderr, 60, "the retry is accepted")
        device.start()
        device.run("drain", "--undo")
        fleet.wait_until(lambda: sorted(marks.read_text().split()) == ["device", "nas", "nas"], 60, "the event has run on device")

    @suite.nightly
    @released.may_join
    def test_a_peer_of_1_0_accepts_the_record(self):
        nas = self.fleet.first_node("nas")
        old = self.fleet.join("old", nas, binary=released.binary("1.0.0"))
        self.fleet.join("device", nas)
        nas.run("drain", "device", "--now")
        nas.run("label", "device", "site=home")
        fleet.wait_until(lambda: "site=home" in old.run("members").stdout, 60, "the old peer has the label")
        self.assertIn("version 1.0", nas.run("drain", "old", status=fleet.FAILED).stderr)

    def test_a_restricted_key_cannot_drain(self):
        nas = self.fleet.first_node("nas")
        self.fleet.join("device", nas, "--worker")
        key = nas.operator("ci", "--namespace", "ci")
        self.assertIn("restricted", nas.run("drain", "device", "--operator", key, status=None).stderr)


if __name__ == "__main__":
    fleet_case.main()
