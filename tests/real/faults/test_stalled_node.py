# test_stalled_node.py - a node that answers probes but is starved, or has no TCP, loses its jobs.
import threading
import time

import fleet
import fleet_case
import network
import three_nodes


class StalledCase(three_nodes.ThreeNodeCase):
    def start_job(self, node):
        self.tick = self.mark("tick")
        node.add("tick", "--every", "2s", "--prefer", node.name, "--shell", self.tick.line)
        self.wait_for_runs(lambda name: name == node.name, "the job runs on its preferred node")

    def wait_for_runs(self, is_wanted, what):
        """Waits until three new runs in a row have started on nodes for which is_wanted(name) holds."""
        known = len(self.tick.starts())

        def has_run():
            names = [name for _, _, name, _ in self.tick.starts()[known:]][-3:]
            return len(names) == 3 and all(map(is_wanted, names))
        fleet.wait_until(has_run, 120, what)

    def wait_for_report(self, node, stalled):
        fleet.wait_until(lambda: f"node {stalled.name} is stalled" in "".join(node.status()["problems"]), 60,
                         f"{node.name} reports the stall")


class Starved(StalledCase):
    def test_jobs_move_away_and_come_back(self):
        anna, bert, _ = self.nodes
        self.start_job(anna)
        is_over = threading.Event()

        def starve():
            while not is_over.is_set():
                anna.freeze()
                is_over.wait(2.3)
                anna.thaw()
                time.sleep(0.2)
        thread = threading.Thread(target=starve)
        thread.start()
        try:
            self.wait_for_report(bert, anna)
            self.wait_for_runs(lambda name: name != anna.name, "another node runs the job")
        finally:
            is_over.set()
            thread.join()
        self.wait_for_runs(lambda name: name == anna.name, "the job returns")


class NoTcp(StalledCase):
    network_kind = network.Namespaces

    def test_jobs_move_away(self):
        anna, bert, _ = self.nodes
        self.start_job(anna)
        for node in self.others(anna):
            self.fleet.network.block_streams(anna.index, node.index)
            self.fleet.network.block_streams(node.index, anna.index)
        self.wait_for_runs(lambda name: name != anna.name, "only other nodes run the job")
        self.wait_for_report(bert, anna)


if __name__ == "__main__":
    fleet_case.main()
