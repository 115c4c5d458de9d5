# test_machines.py - disks that are copied or put back, machines set up anew, machines that are taken out.
import collections
import os
import shutil
import subprocess
import time

import fleet
import story
import test_keys
import trio


class Machines(story.Story):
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

    def test_a_copied_machine_is_told_and_healed(self):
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
        # Which of two that started within seconds goes on is theirs to settle.
        copy = fleet.wait_until(lambda: next((node for node in (two, clone) if "this is a clone of node two" in
                                              self.problems(node)), None), 30, "one of the two is told")
        other = two if copy is clone else clone
        for node in (one, other):
            fleet.wait_until(lambda node=node: f"the clone at {copy.address}" in self.problems(node), 30,
                             f"{node.name} tells where the copy is")
        self.assertFalse(copy.status()["takes_work"])
        self.wait_lines(mark, 3)
        runs = collections.Counter(self.lines(mark))
        self.assertEqual([run for run, count in runs.items() if count > 1], [])  # two runs have two names
        # One command makes it a machine of its own.
        token = one.run("invite").stdout
        copy.run("join", "--anew", "--name", "three", "-", stdin=token)
        answer = copy.run("join", "--anew", "-", stdin=token, status=1)  # used: it costs nobody the new node
        self.assertIn("is still there", answer.stderr)
        copy.start()
        for node in (one, two, clone):
            fleet.wait_until(lambda node=node: not node.status()["problems"], 90, f"all is well at {node.name}")
            fleet.wait_until(lambda node=node: list(self.states(node).values()) == ["alive"] * 3, 30, "three members")

    def test_a_copy_with_the_host_name_of_its_original_is_healed_as_it_is_told(self):
        one = self.fleet.first_node()
        two, clone = self.fleet.node("two"), self.fleet.node("clone")
        name = two.ask("join", "-", stdin=one.run("invite").stdout)["node"]
        self.copy(two, clone.directory)
        two.start()
        clone.start()
        copy = fleet.wait_until(lambda: next((node for node in (two, clone) if "this is a clone" in self.problems(node)), None),
                                60, "one of the two is told")
        invite, join = test_keys.procedures()["A disk was cloned"]
        self.assertEqual((invite, join), ("katydid invite > token", "katydid join token --anew"))
        answer = copy.run("join", "-", "--anew", stdin=one.run("invite").stdout)
        self.assertNotIn("expel", answer.stderr)
        self.assertRegex(answer.stdout, f"as node {name}-[0-9a-f]{{4}}\n")
        copy.start()
        fleet.wait_until(lambda: list(self.states(one).values()) == ["alive"] * 3 and not self.problems(one), 90, "all is well")

    def test_a_machine_that_comes_anew_is_listed_once_and_found_by_its_name(self):
        one = self.fleet.first_node()
        two = self.fleet.join("two", one)
        token = one.run("invite").stdout
        two.run("join", "--anew", "--name", "two", "-", stdin=token)  # its agent runs: it leaves first
        rows = lambda node: [(row["name"], row["state"]) for row in node.ask("members")["items"]]
        self.assertEqual(one.status()["members"]["dead"], 0)  # it was let in and has not started yet
        self.assertIn(("two", "unheard"), rows(one))
        two.agent.wait()
        two.start()
        for node in (one, two):  # the newcomer knows of its former self by name only
            fleet.wait_until(lambda node=node: sorted(rows(node)) == [("one", "alive"), ("two", "alive")], 30, "two rows")
            self.assertEqual(node.status()["members"], {"alive": 2, "suspect": 0, "dead": 0})
        self.assertEqual(two.run("label", "two", "site=berlin").stdout.split()[-1], "site=berlin")
        answer = two.run("join", "--anew", "-", stdin=token, status=fleet.FAILED)
        self.assertIn("in no fleet now", answer.stderr)
        self.assertIn("no node lives at", two.run("status", status=fleet.NO_AGENT).stderr)

    def test_a_newcomer_knows_who_had_left(self):
        one = self.fleet.first_node()
        two, three = self.fleet.join("two", one), self.fleet.join("three", one)
        fleet.wait_until(lambda: self.states(one) == {"one": "alive", "two": "alive", "three": "alive"}, 30, "all are there")
        two.run("leave")
        for node in (one, three):
            fleet.wait_until(lambda node=node: self.states(node)["two"] == "left", 30, "it left")
        time.sleep(15)  # until that is no news any more
        four = self.fleet.join("four", one)
        fleet.wait_until(lambda: self.states(four) == {"one": "alive", "two": "left", "three": "alive", "four": "alive"}, 30,
                         "all are known")

    def test_an_old_copy_of_the_disk_goes_on_as_the_same_machine(self):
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

    def test_a_machine_set_up_anew_has_its_old_place_and_an_expelled_one_none(self):
        one = self.fleet.first_node()
        two = self.fleet.join("two", one, "--label", "site=berlin")
        one.add("pinned", "--every", "2s", "--node", "two", "--", "true")
        fleet.wait_until(lambda: two.ended("pinned", "ok"), 60, "it runs")
        two.kill()
        shutil.rmtree(two.directory)  # its disk died
        ticks = self.fleet.path("ticks")
        one.add("each", "--every", "1s", "--spread", "all", "--catch-up", "all:1h", "--shell", f"echo $KATYDID_NODE $KATYDID_DUE >> {ticks}")

        def dues(name):
            with open(ticks, "a+", encoding="ascii") as file:
                file.seek(0)
                return sorted(line.split()[1] for line in file if line.startswith(name))
        before = fleet.wait_until(lambda: dues("one"), 60, "it is due on each node")
        two.run("join", "-", stdin=one.run("invite", "--replace", "two").stdout)
        two.start()
        self.assertGreater(fleet.wait_until(lambda: dues("two"), 60, "and on the new one")[0], before[-1], "from when it joined")
        one.run("rm", "each")
        trio.wait_for_run(two, "pinned")
        self.assertEqual(self.states(one), {"one": "alive", "two": "alive"})
        self.assertEqual(one.run("label", "two", "site-", "role=spare").stdout.split()[-1], "role=spare")
        self.assertIn("two nodes are called two", one.run("expel", "two", "--purge", status=fleet.FAILED).stderr)
        # Stolen.
        answer = one.ask("expel", "two")
        self.assertEqual(answer, {"expelled": "two", "jobs": [{"job": "pinned", "owner": None}]})
        fleet.wait_until(lambda: "was expelled" in self.problems(two), 30, "it is told")
        self.assertEqual(self.states(one), {"one": "alive"})
        two.stop()
        two.start()  # it does not forget
        fleet.wait_until(lambda: "was expelled" in self.problems(two), 30, "it knows")

    def test_what_a_replaced_machine_has_done_is_not_done_again(self):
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
        one.stop()  # what it knew is on its disk, signed by a key that counts no more
        one.start()
        two.start()
        for job in jobs:  # whatever its new owner finds to do comes first
            one.run("run", job, "--wait")
        fleet.wait_each(list(jobs), lambda job: all(row["outcome"] for row in one.runs(job)), 60, "has ended")
        self.assertEqual(sorted(self.lines(mark)), sorted([*jobs, *jobs]))
        self.assertEqual([row for job in jobs for row in one.runs(job) if row["outcome"] != "ok"], [])


if __name__ == "__main__":
    story.main()
