# voter_case.py - base class for tests of at-most-once jobs: a fleet with the node names of docs/guides/at-most-once.md, and a
# file in which the jobs record their starts.
import collections
import pathlib

import fleet
import fleet_case
import guide
import history

Start = collections.namedtuple("Start", "job due_ms attempt shard node fence")


class VoterCase(fleet_case.FleetCase):
    def setUp(self):
        self.witness, self.alerts = (pathlib.Path(self.fleet.path(name)) for name in ("starts", "alerts"))
        self.witness.touch()
        self.alerts.touch()
        self.nas = self.fleet.node("nas")
        self.nas.init("--default-user", fleet.LOGIN)
        self.nas.start()
        self.pi1, self.pi2 = self.join("pi1"), self.join("pi2")

    def join(self, name, *options):
        node = self.fleet.join(name, self.nas, *options)
        self.wait_online(node)
        return node

    def wait_online(self, node):
        wanted = (node.status()["id"], "alive")
        fleet.wait_until(lambda: wanted in [(member["id"], member["state"]) for member in self.nas.ask("members")["items"]],
                         60, f"{node} is online")

    def follow(self, heading):
        return guide.follow("docs/guides/at-most-once.md", self.nas, heading)

    def set_voters(self):
        self.nas.run("voters", "set", "nas", "pi1", "pi2")

    def voters(self):
        return {voter["name"]: voter for voter in self.nas.ask("voters")["items"]}

    def wait_state(self, name, state):
        fleet.wait_until(lambda: self.voters()[name]["state"] == state, 120, f"voter {name} is {state}")

    def wait_available(self, count):
        fleet.wait_until(lambda: self.nas.ask("voters")["available"] == count, 60, f"{count} voters can vote")

    def findings(self):
        """Maps the code of each problem in `status` to its arguments."""
        return {finding["text_code"]: finding["text_clauses"][0] for finding in self.nas.status()["findings"]}

    def assert_refused(self, words, *arguments, status=fleet.FAILED):
        answer = self.nas.run(*arguments, status=status)
        self.assertEqual((answer.stdout, answer.stderr.count("\n")), ("", 1), answer.stderr)
        self.assertIn(words, answer.stderr)

    def add(self, name, *options, then="true"):
        line = f"echo {name} $KATYDID_DUE $KATYDID_ATTEMPT ${{KATYDID_SHARD:-0}} $KATYDID_NODE $KATYDID_FENCE >> {self.witness}"
        self.nas.add(name, "--at-most-once", *options, "--shell", f"{line}; {then}")

    def starts(self, job):
        rows = [line.split() for line in self.witness.read_text().splitlines()]
        return [Start(name, history.ms_of(due), int(attempt), int(shard), node, int(fence))
                for name, due, attempt, shard, node, fence in rows if name == job]

    def wait_starts(self, job, count):
        fleet.wait_until(lambda: len(self.starts(job)) >= count, 90, f"{job} has started {count} times")
        return self.starts(job)

    def wait_more_starts(self, job):
        return self.wait_starts(job, len(self.starts(job)) + 2)

    def assert_once(self, job):
        counts = collections.Counter(start[:4] for start in self.starts(job))
        self.assertEqual(set(counts.values()), {1}, counts)

    def add_channel(self):
        hook = pathlib.Path(self.fleet.path("hook"))
        hook.write_text(f'#!/bin/sh\nset -f; echo $KATYDID_NEWS_SUBJECT: $1 $(cat) >> {self.alerts}\n')
        hook.chmod(0o755)
        self.alerts.chmod(0o666)  # a channel may run as another user
        self.nas.run("notify", "add", "hook", f"exec:{hook}", "--after", "1s", "--node", "nas")

    def wait_alert(self, job):
        return fleet.wait_until(lambda: [line for line in self.alerts.read_text().splitlines() if line.startswith(f"{job}:")],
                                120, f"an alert about {job} arrives")[0]
