# test_clones.py - cloned disks, restored disks, reinstalled nodes and expelled nodes.
import collections
import os
import shutil
import subprocess
import time

import fleet
import fleet_case
import security_guide
import three_nodes


class Machines(fleet_case.FleetCase):
    def problems(self, node):
        return " ".join(node.status()["problems"])

    def states(self, node):
        return {row["name"]: row["state"] for row in node.ask("members")["items"]}

    def copy(self, node, path):
        subprocess.run(["cp", "-a", node.directory, path], check=True)

    def lines(self, path):
        if not os.path.exists(path):
            return []
        with open(path, encoding="utf-8") as file:
            return file.read().splitlines()

    def wait_lines(self, path, more):
        before = len(self.lines(path))
        fleet.wait_until(lambda: len(self.lines(path)) >= before + more, 60, f"{more} more runs")

    def test_cloned_node_is_reported_and_repaired(self):
        one = self.fleet.first_node()
        two = self.fleet.join("two", one)
        mark = self.fleet.path("mark")
        one.add("pinned", "--every", "2s", "--node", "two", "--shell", f"echo $KATYDID_RUN >> {mark}")
        two.stop()
        clone = self.fleet.node("clone")
        self.copy(two, clone.directory)
        two.start()
        self.wait_lines(mark, 3)
        clone.start()
        # If both started within seconds of each other, either one may become the passive clone.
        copy = fleet.wait_until(lambda: next((node for node in (two, clone) if "this is a clone of node two" in
                                              self.problems(node)), None), 30, "one of the two is reported as a clone")
        other = two if copy is clone else clone
        for node in (one, other):
            fleet.wait_until(lambda node=node: f"the clone at {copy.address}" in self.problems(node), 30,
                             f"{node.name} reports the clone's address")
        self.assertFalse(copy.status()["accepts_work"])
        self.wait_lines(mark, 3)
        runs = collections.Counter(self.lines(mark))
        self.assertEqual([run for run, count in runs.items() if count > 1], [])  # each run has a unique id
        # One command turns the clone into a separate node.
        token = one.run("invite").stdout
        copy.run("join", "--new-identity", "--name", "three", "-", stdin=token)
        # A used token must fail without destroying the new node
        answer = copy.run("join", "--new-identity", "-", stdin=token, status=1)
        self.assertIn("is unchanged", answer.stderr)
        copy.start()
        for node in (one, two, clone):
            fleet.wait_until(lambda node=node: not node.status()["problems"], 90, f"{node.name} reports no problems")
            fleet.wait_until(lambda node=node: list(self.states(node).values()) == ["alive"] * 3, 30, "three members")

    def test_clone_with_same_host_name_is_repaired_by_suggested_command(self):
        one = self.fleet.first_node()
        two, clone = self.fleet.node("two"), self.fleet.node("clone")
        name = two.ask("join", "-", stdin=one.run("invite").stdout)["node"]
        self.copy(two, clone.directory)
        two.start()
        clone.start()
        copy = fleet.wait_until(lambda: next((node for node in (two, clone) if "this is a clone" in self.problems(node)), None),
                                60, "one of the two is reported as a clone")
        invite, join = security_guide.procedures()["A disk was cloned"]
        self.assertEqual((invite, join), ("katydid invite > token", "katydid join token --new-identity"))
        answer = copy.run("join", "-", "--new-identity", stdin=one.run("invite").stdout)
        self.assertNotIn("expel", answer.stderr)
        self.assertRegex(answer.stdout, f"as node {name}-[0-9a-f]{{4}}\n")
        copy.start()
        fleet.wait_until(lambda: list(self.states(one).values()) == ["alive"] * 3 and not self.problems(one), 90, "no problems are reported")

    def test_rejoined_node_is_listed_once_and_found_by_name(self):
        one = self.fleet.first_node()
        two = self.fleet.join("two", one)
        token = one.run("invite").stdout
        two.run("join", "--new-identity", "--name", "two", "-", stdin=token)  # the agent is running, so the node leaves first
        rows = lambda node: [(row["name"], row["state"]) for row in node.ask("members")["items"]]
        self.assertEqual(one.status()["members"]["dead"], 0)  # the node has joined but not started yet
        self.assertIn(("two", "unconfirmed"), rows(one))
        two.agent.wait()
        two.start()
        for node in (one, two):  # the rejoined node knows its former identity only by name
            fleet.wait_until(lambda node=node: sorted(rows(node)) == [("one", "alive"), ("two", "alive")], 30, "two rows")
            self.assertEqual(node.status()["members"], {"alive": 2, "suspect": 0, "dead": 0})
        self.assertEqual(two.run("label", "two", "site=berlin").stdout.split()[-1], "site=berlin")
        answer = two.run("join", "--new-identity", "-", stdin=token, status=fleet.FAILED)
        self.assertIn("not in any fleet now", answer.stderr)
        self.assertIn("no node is set up in", two.run("status", status=fleet.NO_AGENT).stderr)

    def test_new_node_knows_which_nodes_have_left(self):
        one = self.fleet.first_node()
        two, three = self.fleet.join("two", one), self.fleet.join("three", one)
        fleet.wait_until(lambda: self.states(one) == {"one": "alive", "two": "alive", "three": "alive"}, 30, "all nodes are online")
        two.run("leave")
        for node in (one, three):
            fleet.wait_until(lambda node=node: self.states(node)["two"] == "left", 30, "the node has left")
        time.sleep(15)  # wait until the rumor is no longer gossiped
        four = self.fleet.join("four", one)
        fleet.wait_until(lambda: self.states(four) == {"one": "alive", "two": "left", "three": "alive", "four": "alive"}, 30,
                         "all nodes are known")

    def test_restored_disk_continues_as_the_same_node(self):
        one = self.fleet.first_node()
        two = self.fleet.join("two", one)
        mark, image = self.fleet.path("mark"), self.fleet.path("image")
        one.add("pinned", "--every", "2s", "--node", "two", "--shell", f"echo $KATYDID_RUN >> {mark}")
        two.stop()
        self.copy(two, image)
        for _ in range(2):
            two.start()
            two.stop()
        shutil.rmtree(two.directory)
        os.rename(image, two.directory)
        two.start()
        self.wait_lines(mark, 3)
        for node in (one, two):
            self.assertEqual(node.status()["problems"], [])

    def test_reinstalled_node_keeps_its_place_and_expelled_node_does_not(self):
        one = self.fleet.first_node()
        two = self.fleet.join("two", one, "--label", "site=berlin")
        one.add("pinned", "--every", "2s", "--node", "two", "--", "true")
        fleet.wait_until(lambda: two.ended("pinned", "ok"), 60, "the job runs")
        two.kill()
        shutil.rmtree(two.directory)  # simulate a disk failure
        ticks = self.fleet.path("ticks")
        one.add("each", "--every", "1s", "--spread", "all", "--catch-up", "all:1h", "--shell", f"echo $KATYDID_NODE $KATYDID_DUE >> {ticks}")

        def dues(name):
            with open(ticks, "a+", encoding="ascii") as file:
                file.seek(0)
                return sorted(line.split()[1] for line in file if line.startswith(name))
        before = fleet.wait_until(lambda: dues("one"), 60, "the job is due on each node")
        two.run("join", "-", stdin=one.run("invite", "--replace", "two").stdout)
        two.start()
        self.assertGreater(fleet.wait_until(lambda: dues("two"), 60, "the job runs on the new node")[0], before[-1], "from when it joined")
        one.run("rm", "each")
        three_nodes.wait_for_run(two, "pinned")
        self.assertEqual(self.states(one), {"one": "alive", "two": "alive"})
        self.assertEqual(one.run("label", "two", "site-", "role=spare").stdout.split()[-1], "role=spare")
        self.assertIn("two nodes are called two", one.run("expel", "two", "--purge", status=fleet.FAILED).stderr)
        # Treat the node as stolen.
        answer = one.ask("expel", "two")
        self.assertEqual(answer, {"expelled": "two", "jobs": [{"job": "pinned", "owner": None}], "rotate": []})
        fleet.wait_until(lambda: "was expelled" in self.problems(two), 30, "the problem is reported")
        self.assertEqual(self.states(one), {"one": "alive"})
        two.stop()
        two.start()  # the expulsion persists across a restart
        fleet.wait_until(lambda: "was expelled" in self.problems(two), 30, "the node is up to date")

    def test_runs_of_replaced_node_are_not_repeated(self):
        one = self.fleet.first_node()
        two = self.fleet.join("two", one)
        mark, jobs = self.fleet.path("mark"), {"once": ("--at", "in 1s"), "after": ("--after", "first"),
                                               "event": ("--event", "deploy"), "order": ("--every", "30d")}
        one.add("first", "--every", "30d", "--node", "one", "--", "true")
        for name, trigger in jobs.items():
            one.add(name, *trigger, "--node", "two", "--shell", f"echo {name} >> {mark}")
        for words in (("run", "first"), ("emit", "deploy"), ("run", "order")):
            one.run(*words)
        fleet.wait_each(list(jobs), lambda job: one.ended(job, "ok"), 60, "ran")
        two.stop()
        shutil.rmtree(two.directory)
        two.run("join", "-", stdin=one.run("invite", "--replace", "two").stdout)
        one.stop()  # the old node's records are now only on disk, signed by a revoked key
        one.start()
        two.start()
        for job in jobs:  # let the new owner do any catch-up runs first
            one.run("run", job, "--wait")
        fleet.wait_each(list(jobs), lambda job: all(row["outcome"] for row in one.runs(job)), 60, "has ended")
        self.assertEqual(sorted(self.lines(mark)), sorted([*jobs, *jobs]))
        self.assertEqual([row for job in jobs for row in one.runs(job) if row["outcome"] != "ok"], [])


if __name__ == "__main__":
    fleet_case.main()
