# test_hung_disk.py - a disk that hangs instead of returning errors, as failing flash cards do.
#
# One node's file system is frozen, so any process that writes to it blocks in the kernel and cannot be killed.
import os
import subprocess

import fleet
import fleet_case
import needs
import three_nodes

SIZE = 64 * 1024 * 1024


def run(*words):
    return subprocess.run(words, check=True, capture_output=True, text=True).stdout


@needs.mounts
@needs.program("mkfs.ext4")
class HungDisk(three_nodes.ThreeNodeCase):
    def setUp(self):
        self.image, self.folder = self.fleet.path("disk"), self.fleet.path("mounted")
        os.mkdir(self.folder)
        with open(self.image, "wb") as file:
            file.truncate(SIZE)
        try:
            run("mkfs.ext4", "-q", "-F", self.image)
            run("mount", "-o", "loop", self.image, self.folder)
        except subprocess.CalledProcessError:
            needs.skip("a loop device")
        self.addCleanup(run, "umount", "--lazy", self.folder)
        self.fleet.node("anna")
        self.fleet.node("bert").directory = os.path.join(self.folder, "bert")
        super().setUp()

    def test_jobs_fail_over_and_node_recovers(self):
        anna, bert, cleo = self.nodes
        mark = self.mark("mark")
        self.add_owned_by(bert, "tick", "--every", "2s", "--shell", mark.line)
        fleet.wait_until(mark.starts, 60, "the job runs")
        self.addCleanup(self.thaw)
        run("fsfreeze", "--freeze", self.folder)
        fleet.wait_until(lambda: mark.starts()[-1][2] != "bert", 180, "another node runs the job")
        fleet.wait_until(lambda: "node bert has been offline" in "".join(anna.status()["problems"]), 60, "anna reports the problem")
        self.thaw()
        fleet.wait_until(lambda: all(three_nodes.alive_count(node) == 3 for node in (anna, bert, cleo)), 120, "bert is back")
        fleet.wait_until(lambda: not bert.status()["problems"], 120, "the node reports no problems")
        runs = [run for _, run, _, _ in mark.starts()]
        self.assertEqual(len(runs), len(set(runs)), "no run was started twice")

    def thaw(self):
        subprocess.run(["fsfreeze", "--unfreeze", self.folder], check=False, capture_output=True)


if __name__ == "__main__":
    fleet_case.main()
