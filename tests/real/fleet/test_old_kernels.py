# test_old_kernels.py - nodes that have only the system calls of Linux 4.9 to 5.4 (lib/old_kernel.py).
import os

import fleet
import fleet_case
import needs

OLD_KERNEL = [needs.SYSTEM_PYTHON, "-B", os.path.join(os.path.dirname(fleet.__file__), "old_kernel.py")]
LEAK_DESCRIPTORS = ["bash", "-c", 'exec "$@" 7</etc/passwd 200</etc/passwd', "bash"]


@needs.seccomp
class OldKernels(fleet_case.FleetCase):
    def node(self, version):
        node = self.fleet.node(f"linux-{version}")
        node.prefix = [*LEAK_DESCRIPTORS, *OLD_KERNEL, version]
        return node

    def test_each_version_joins_and_runs_jobs(self):
        first = self.fleet.first_node(self.node("4.9").name)
        nodes = [first] + [self.fleet.join(self.node(version).name, first) for version in ("4.14", "4.19", "5.4")]
        fleet.wait_until(lambda: first.status()["members"]["alive"] == len(nodes), 30, "all nodes are alive")
        first.add("hello", "--every", "300d", "--spread", "all", "--", "echo", "hello")
        first.run("run", "hello", "--wait")
        for node in nodes:
            self.assertEqual(node.run("logs", "hello", "--node", node.name).stdout, "hello\n")
            status = node.status()
            self.assertEqual(status["confined"], "partly")
            self.assertIn("Landlock", status["confinement_missing"])
            self.assertEqual("seccomp" in status["confinement_missing"], node is first)

    def test_inherited_descriptors_reach_no_child(self):
        node = self.fleet.first_node(self.node("4.9").name)
        for index, user in enumerate([fleet.USER] + ([["--user", "daemon"]] if fleet.USER else [])):
            node.run("add", f"list-{index}", "--every", "300d", *user, "--", "ls", "-l", "/proc/self/fd/")
            node.run("run", f"list-{index}", "--wait")
            listing = node.run("logs", f"list-{index}").stdout
            self.assertIn("/dev/null", listing)
            self.assertNotIn("/etc/passwd", listing)
        if fleet.USER:  # only root may inspect the network process
            self.assertTrue(os.path.exists(f"/proc/{node.runner}/fd/200"))
            self.assertFalse(os.path.exists(f"/proc/{node.network_process()}/fd/200"))


if __name__ == "__main__":
    fleet_case.main()
