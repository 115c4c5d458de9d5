# test_many.py - many at once: machines that all start in one moment, and jobs that all come together.
#
# How long it takes depends on the machine and on what else runs there, so times are reported and not judged. The
# simulator counts the work (tests/sim/story_many.c).
import os
import time

import control
import fleet
import processes
import serf
import story


class Many(story.Story):
    def form(self, count):
        """So many machines that came with one token, all of them off."""
        first = self.fleet.first_node("n1")
        token = first.run("invite", "--uses", str(count)).stdout
        for number in range(2, count + 1):
            self.fleet.node(f"n{number}").run("join", "-", "--name", f"n{number}", stdin=token)
        first.stop()
        return list(self.fleet.nodes.values())

    def start_together(self, nodes):
        """Returns when that was."""
        gate, opener = os.pipe()
        for node in nodes:
            node.start(wait=False, gate=gate)
        os.close(gate)
        os.close(opener)
        return time.monotonic()

    def wait_all(self, nodes, what, count):
        """Until each has so many, one after the other: to ask all of them all the time would be a load of its own."""
        for node in nodes:
            fleet.wait_until(lambda node=node: control.count(node, what) == count, 120, f"{node.name}: {count} {what}")

    def note_load(self, nodes):
        """What the agents have used of the processors, to judge a time by that was taken on a busy machine."""
        used_s = sum(processes.cpu_seconds_of(pid) for node in nodes for pid in (node.runner, node.network_process()))
        self.report("processor time of all agents since their start", round(used_s, 1), "s")
        self.report("load of the machine", round(os.getloadavg()[0], 1))

    def see_each_other(self, count, goal):
        nodes = self.form(count)
        for occasion in ("for the first time", "again"):
            begun = self.start_together(nodes)
            self.wait_all(nodes, "members", count)
            self.report(f"{count} started at once see each other {occasion}", round(time.monotonic() - begun, 1), "s", goal)
            self.note_load(nodes)
            for node in nodes:
                node.kill()

    def test_machines(self):
        self.see_each_other(fleet.count(8, 100), "<= 3 of 100")
        if fleet.count(0, 1) and serf.PROGRAM:
            took_s = serf.seconds_to_meet([node.address for node in self.fleet.nodes.values()])
            self.report("as many of serf see each other", round(took_s, 1), "s", ">= 2 x ours")

    def test_more_machines(self):
        if fleet.count(0, 1):
            self.see_each_other(200, "<= 10")

    def test_jobs(self):
        """One `apply` on one of the nodes."""
        count, job_count = fleet.count(3, 20), fleet.count(200, 2000)
        nodes = self.form(count)
        self.start_together(nodes)
        self.wait_all(nodes, "members", count)
        time.sleep(3)  # what a start leaves to be done is measured above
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
        self.note_load(nodes)


if __name__ == "__main__":
    story.main()
