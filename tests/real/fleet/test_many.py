# test_many.py - scale tests: many nodes that start simultaneously, and many jobs applied at once.
#
# Times depend on the host and its load, so they are reported but not asserted. The simulator counts the work done
# (tests/sim/scenarios/fleet/scenario_many.c).
import os
import signal
import statistics
import time

import control
import fleet
import processes
import serf
import fleet_case


class Scale(fleet_case.FleetCase):
    def wait_all(self, nodes, what, count):
        fleet.wait_each(nodes, lambda node: control.count(node, what) == count, 120, f"{count} {what}")

    def report_cpu(self, nodes):
        """Reports the agents' CPU usage, which helps to interpret times measured on a busy host."""
        used_s = sum(processes.cpu_seconds_of(pid) for node in nodes for pid in (node.runner, node.network_process()))
        self.report("processor time of all agents since their start", round(used_s, 1), "s")
        self.report("load of the machine", round(os.getloadavg()[0], 1))

    def seconds_to_meet(self, nodes):
        begun = fleet.start_together(nodes)
        self.wait_all(nodes, "members", len(nodes))
        took_s = time.monotonic() - begun
        for node in nodes:
            processes.send(node.runner, signal.SIGTERM)
        for node in nodes:
            node.stop()
        return took_s

    def see_each_other(self, count, rounds, goal, peer=None):
        """Measures the time to converge. Each round starts a new fleet twice, then runs the baseline `peer`."""
        times = {"for the first time": [], "again": [], "peer": []}
        for _ in range(rounds):
            # Clean up only at the end, because ext4 creates files slowly for a few seconds after many were deleted.
            self.addCleanup(lambda former=self.fleet: self.assertFalse(former.close()))
            self.fleet = fleet.Fleet(self.id())
            nodes = self.fleet.form(count)
            for occasion in ("for the first time", "again"):
                times[occasion].append(self.seconds_to_meet(nodes))
            if peer:
                times["peer"].append(peer.seconds_to_meet([node.address for node in nodes]))
        for occasion, values in times.items():
            print(f"    {occasion}:", *(f"{value:.2f}" for value in values))
        for occasion in ("for the first time", "again"):
            self.report(f"{count} started at once see each other {occasion}", statistics.median(times[occasion]), "s", goal)
            if peer:
                ratios = [ours / theirs for ours, theirs in zip(times[occasion], times["peer"])]
                self.report("  beside as many of serf", statistics.median(ratios), "x", "<= 0.5")

    def test_nodes_converge(self):
        is_compared = fleet.count(0, 1) and serf.PROGRAM
        self.see_each_other(fleet.count(8, 100), fleet.count(1, 9), "<= 3 of 100", serf if is_compared else None)

    def test_more_nodes_converge(self):
        if fleet.count(0, 1):
            self.see_each_other(200, 1, "<= 10")

    def test_jobs_propagate(self):
        """Measures how long one `apply` on one node takes to reach all nodes."""
        count, job_count = fleet.count(3, 20), fleet.count(200, 2000)
        nodes = self.fleet.form(count)
        fleet.start_together(nodes)
        self.wait_all(nodes, "members", count)
        time.sleep(3)  # let startup work finish; other tests measure it
        path = self.fleet.path("jobs.yaml")
        with open(path, "w", encoding="ascii") as file:
            file.write("katydid: 1\njobs:\n")
            for number in range(job_count):
                file.write(f"  job-{number}: {{every: 1d, shell: \"true\"}}\n")
        begun = time.monotonic()
        nodes[-1].run("apply", path, *fleet.USER)
        self.report(f"apply of {job_count} jobs returns", round(time.monotonic() - begun, 1), "s")
        self.wait_all(nodes, "jobs", job_count)
        self.report(f"{job_count} jobs are at all {count} nodes", round(time.monotonic() - begun, 1), "s", "<= 3")
        self.report_cpu(nodes)


if __name__ == "__main__":
    fleet_case.main()
