# test_trust.py - submits unauthorized definitions through every interface. Each node and each runner must refuse them.
import os
import subprocess

import fleet
import network
import fleet_case
import needs
import three_nodes

LABEL = "role=edge"
STRANGERS = ("by-node", "other-fleet", "unknown-key")
REFUSALS = {
    "by-node": "unknown signer",
    "other-namespace": "the signer's permissions do not allow this",
    "other-user": "the signer's permissions do not allow this",
    "other-action": "the signer's permissions do not allow this",
    "other-nodes": "the signer's permissions do not allow this",
    "other-fleet": "unknown signer",
    "unknown-key": "unknown signer",
    "changed-body": "invalid signature",
    "own-in-another-fleet": "invalid signature",
}


@needs.attacker
class Forged(three_nodes.ThreeNodeCase):
    """Three nodes, operators with limited scopes, and a set of forged definitions."""

    labels = {"bert": [LABEL]}

    def setUp(self):
        super().setUp()
        first = self.nodes[0]
        self.run_as = fleet.LOGIN
        for name, *scope in (("web", "--namespace", "web"), ("low", "--namespace", "main", "--user", "nobody"),
                             ("stop", "--action", "pause"), ("edge", "--namespace", "main", "--label", LABEL)):
            first.operator(name, *scope)
        self.fleet.node("other").run("--keys", self.fleet.path("others"), "init", "--name", "other")
        self.number = first.status()["authority_number"]
        for node in self.nodes:
            fleet.wait_until(lambda: node.status()["authority_number"] == self.number, 30, "the operators are known")
        self.ids, self.mark = {}, self.mark("mark")
        self.make_forgeries()

    def key(self, name):
        return self.fleet.path(f"{name}.key")

    def make_forgeries(self):
        own, foreign = os.path.join(self.fleet.keys, "operator.key"), os.path.join(self.fleet.path("others"), "operator.key")
        ours = self.nodes[0].status()["fleet"]
        self.forged = {
            "by-node": self.sign("by-node", self.nodes[2].directory),
            "other-namespace": self.sign("other-namespace", self.key("web")),
            "other-user": self.sign("other-user", self.key("low")),
            "other-action": self.sign("other-action", self.key("stop")),
            "other-nodes": self.sign("other-nodes", self.key("edge")),
            "other-fleet": self.sign("other-fleet", foreign),
            "unknown-key": self.sign("unknown-key", foreign, fleet_id=ours),
            "changed-body": self.sign("changed-body", own, other=self.mark.line + "; echo evil"),
            "own-in-another-fleet": self.sign("own-in-another-fleet", own, fleet_id="00" * 32),
        }

    def run_attacker(self, *arguments, status=fleet.DONE):
        for _ in range(3):
            answer = subprocess.run([fleet.ATTACKER, *arguments], capture_output=True, text=True, timeout=120, check=False,
                                    env=self.fleet.environment)
            if "cannot receive from the node" not in answer.stderr:
                break  # otherwise retry: the peer declared the stopped node dead just then and dropped our link
        self.assertEqual(answer.returncode, status, f"{arguments}: {answer.stdout}{answer.stderr}")
        return answer

    def sign(self, name, signer, fleet_id="own", other=None):
        """Writes a signed definition whose job appends to the mark file every second. Returns the file's path."""
        path = self.fleet.path(f"{name.split(',')[0]}.record")
        shell = [self.mark.line] + ([other] if other else [])
        answer = self.run_attacker("sign", path, signer, fleet_id, str(self.number), f"main/{name}", self.run_as, *shell)
        os.chmod(path, 0o644)
        self.ids[path] = answer.stdout.strip()
        return path

    def state(self):
        return [(node.status()["table_digest"], [job["name"] for job in node.ask("jobs")]) for node in self.nodes]

    def rejected(self, node):
        return node.status()["rejected"]

    def check_only(self, *names):
        """Asserts that all nodes have exactly these jobs and that no other job has ever run."""
        self.wait_equal_tables()
        for node in self.nodes:
            self.assertEqual(sorted(job["name"] for job in node.ask("jobs")), sorted(names), node.name)
            reported = {row["job"] for row in node.runs(status=None)}  # a busy node may be missing from the reply
            self.assertLessEqual(reported, set(names), node.name)

    def honest(self):
        """Control case: signs with an authorized key, to show that the forgeries fail only because of their
        signatures."""
        path = self.sign("honest", os.path.join(self.fleet.keys, "operator.key"))
        self.run_attacker("put", self.nodes[0].directory, path)
        fleet.wait_until(lambda: len(self.mark.starts()) >= 2, 30, "the valid job runs")
        return path


class SubmittedForgeries(Forged):
    def test_forgeries_are_refused_at_control_socket(self):
        before = self.state()
        for node in self.nodes:
            for name, path in self.forged.items():
                count = self.rejected(node)
                answer = self.run_attacker("put", node.directory, path, status=fleet.FAILED)
                lines = answer.stderr.splitlines()
                self.assertEqual((len(lines), answer.stdout), (1, ""), answer.stderr)
                self.assertEqual(lines[0], f"katydid: refused: {REFUSALS[name]}")
                self.assertGreaterEqual(self.rejected(node), count + 1)
                self.report(f"{name}, put at {node.name}", lines[0])
        self.assertEqual(self.state(), before)
        self.honest()
        self.check_only("honest")

    def test_forgeries_are_refused_from_a_peer(self):
        before = self.state()
        for malicious in self.nodes[1:]:
            victims = self.others(malicious)
            malicious.stop()  # the attack tool now uses this node's keys and must receive the replies
            for victim in victims:
                for name, path in self.forged.items():
                    self.push(malicious, victim, name, path)
            malicious.start()
        fleet.wait_until(lambda: self.state() == before, 30, "all tables are as they were")
        self.honest()
        self.check_only("honest")

    def push(self, malicious, victim, name, path):
        before, count = victim.status()["table_digest"], self.rejected(victim)
        answer = self.run_attacker("push", malicious.directory, f"{victim.address}:{network.PORT}", path)
        self.assertIn("1 records were handled", answer.stdout)
        counted = self.rejected(victim) - count
        self.report(f"{name}, pushed by {malicious.name} to {victim.name}", answer.stdout.splitlines()[0], f"counted {counted}")
        self.assertEqual(victim.status()["table_digest"], before)
        if name not in STRANGERS:  # records from unknown signers are held while the signer is looked up
            self.assertGreaterEqual(counted, 1)

    def test_valid_record_is_accepted_from_a_peer(self):
        path = self.sign("pushed", os.path.join(self.fleet.keys, "operator.key"))
        self.nodes[2].stop()
        self.run_attacker("push", self.nodes[2].directory, f"{self.nodes[0].address}:{network.PORT}", path)
        self.nodes[2].start()
        fleet.wait_until(lambda: len(self.mark.starts()) >= 2, 30, "the job runs")
        self.check_only("pushed")


class CompromisedNetworkProcess(Forged):
    def test_runner_refuses_forgeries_from_network_process(self):
        honest = self.honest()
        edge = self.sign(f"edge,{LABEL}", self.key("edge"))
        files = [*self.forged.values(), edge, honest]
        victim = self.nodes[2]
        victim.stop()
        lines = self.run_hostile(victim, files)
        self.assertEqual(len(lines), 2 * len(files), lines)
        for i, path in enumerate(files):
            self.report(os.path.basename(path), lines[2 * i], lines[2 * i + 1])
        for name, output, started in zip(self.forged, lines[::2], lines[1::2]):
            self.assertEqual(output, f"record: refused: {REFUSALS[name]}")
            self.assertEqual(started, "start: not started, no such definition")
        self.assertEqual(lines[-4], "record: accepted")
        self.assertRegex(lines[-3], "^start: denied by rule 3: ")
        self.assertEqual(lines[-2:], ["record: accepted", "start: started"])
        victim.start()
        self.check_only("honest")

    def run_hostile(self, victim, files):
        """Returns the runner's replies to a compromised network process that submits `files` and asks to start them."""
        arguments = [f"{path}={self.ids[path]}" for path in files]
        with subprocess.Popen([fleet.ATTACKER, "runner", victim.directory, *arguments], stdout=subprocess.PIPE, text=True,
                              env=self.fleet.environment) as runner:
            lines = [runner.stdout.readline().strip() for _ in range(2 * len(files))]
            runner.terminate()
        return lines

    def test_label_scope_restricts_job_to_matching_nodes(self):
        path = self.sign(f"edge,{LABEL}", self.key("edge"))
        for node in self.nodes:
            self.run_attacker("put", node.directory, path)
        fleet.wait_until(lambda: len(self.mark.starts()) >= 4, 30, "the job runs")
        self.assertEqual({name for _, _, name, _ in self.mark.starts()}, {"bert"})
        for node in self.nodes:
            self.assertEqual(node.ask("owner", "edge")["owner"], "bert")
        self.check_only("edge")


if __name__ == "__main__":
    fleet_case.main()
