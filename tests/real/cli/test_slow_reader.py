# test_slow_reader.py - a client that reads a long response slowly receives all of it and does not block other clients.
import signal
import subprocess
import time

import fleet
import processes
import fleet_case
import three_nodes

MIB = 1 << 20


class SlowReader(fleet_case.FleetCase):
    def setUp(self):
        self.node = self.fleet.first_node()

    def read_slowly(self, *arguments):
        """Returns a command's output after leaving it unread for a while. Checks that the agent stays responsive."""
        reader = subprocess.Popen(self.node.command(*arguments), stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                  env=self.fleet.environment)
        for _ in range(fleet.count(6, 20)):
            time.sleep(0.5)
            self.assertEqual(self.node.run("jobs", status=None).returncode, 0)
        return reader

    def test_a_long_log(self):
        lines = 300000
        self.node.add("talk", "--every", "30d", "--output-limit", "32M", "--shell", f"seq 100000000 {100000000 + lines - 1}"
                      " | sed 's/$/ and so on and on and on and on/'")
        self.node.run("run", "talk", "--wait", timeout=300)
        network_process = self.node.network_process()
        before = processes.resident_bytes_of(network_process)
        reader = self.read_slowly("logs", "talk")
        grown = processes.resident_bytes_of(network_process) - before
        out, problems = reader.communicate(timeout=120)
        self.assertEqual(reader.returncode, 0, problems)
        self.assertEqual([line.split(b" ")[0] for line in out.splitlines()],
                         [b"%d" % number for number in range(100000000, 100000000 + lines)])
        self.assertEqual(self.node.network_process(), network_process)
        self.assertLess(grown, 24 * MIB, "the log was held in memory")
        self.report("memory taken by a reader who pauses", grown // 1024, "KiB", f"a log of {len(out) // MIB} MiB")


class SlowPeer(three_nodes.ThreeNodeCase):
    def test_congested_link_reconnects_without_data_loss(self):
        owner, replica, _ = self.nodes
        lines = 300000
        job = self.add_owned_by(owner, "talk", "--every", "30d", "--output-limit", "32M", "--shell",
                                f"seq 100000000 {100000000 + lines - 1} | sed 's/$/ and so on and on and on and on/'")
        stopped = replica.network_process()
        processes.send(stopped, signal.SIGSTOP)
        try:
            owner.run("run", job, "--wait", timeout=300, status=None)
            time.sleep(1)
        finally:
            processes.send(stopped, signal.SIGCONT)
        # If the network process was unresponsive for too long, the runner has killed it and it is restarting.
        fleet.wait_until(lambda: owner.run("logs", job, status=None, timeout=300).returncode == fleet.DONE, 60,
                         "all nodes respond")
        expected = owner.run("logs", job, timeout=300).stdout
        self.assertEqual(len(expected.splitlines()), lines)

        for _ in range(5):
            if self.query_isolated(replica, job) == expected:
                return
        self.fail("the replica is missing part of the log")

    def query_isolated(self, node, job):
        """Returns what the node reports about the job's log while the other nodes are unavailable."""
        time.sleep(10)
        for other in self.others(node):
            other.kill()
        fleet.wait_until(lambda: three_nodes.alive_count(node) == 1, 60, "the node is isolated")
        reported = node.run("logs", job, status=None, timeout=300).stdout
        for other in self.others(node):
            other.start()
        return reported


if __name__ == "__main__":
    fleet_case.main()
