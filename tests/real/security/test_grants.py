# test_grants.py - a key with limits stays within them: its namespaces, nodes, slots and priority.
import os

import fleet
import fleet_case
import released
from three_nodes import Mark, ThreeNodeCase

NEVER = ["--at", "in 9h"]


class GrantCase(fleet_case.FleetCase):
    def grant(self, name, *scope):
        """Grants a key on the first node. Returns a function that runs a command with that key."""
        key = self.one.operator(name, *scope)
        return lambda *words, **options: self.one.run("--operator", key, *words, **options)

    def wait_outcome(self, job, outcome):
        return fleet.wait_until(lambda: self.one.ended(job, outcome), 30, f"{job} is {outcome}")[0]


class Nodes(GrantCase):
    """The first node has the label site=prod, and the second site=lab."""

    def setUp(self):
        self.one = self.fleet.node("prod")
        self.one.init("--label", "site=prod")
        self.one.start()
        self.fleet.join("lab", self.one, "--label", "site=lab")

    def wait_starts(self, mark):
        """Waits for three more starts, and returns the nodes of all starts so far."""
        count = len(mark.starts())
        fleet.wait_until(lambda: len(mark.starts()) >= count + 3, 60, "the job runs")
        return {node for _, _, node, _ in mark.starts()}

    def test_adoption_denies_no_run(self):
        leaver = self.one.operator("leaver", "--namespace", "main", *fleet.USER)
        self.one.add("service", "--operator", leaver, "--node", "prod", "--restart", "always", "--", "sleep", "600")
        self.one.add("beat", "--operator", leaver, "--node", "prod", "--every", "1s", "--", "true")
        self.wait_outcome("beat", "ok")
        self.one.run("key", "revoke", "leaver", "--adopt")
        count = len(self.one.ended("beat", "ok"))
        fleet.wait_until(lambda: len(self.one.ended("beat", "ok")) > count, 60, "the adopted job runs")
        self.assertEqual(self.one.ended("beat", "denied"), [])
        # Like any new version, the adopted one restarts a service.
        self.assertLessEqual({run["reason_code"] for run in self.one.ended("service")}, {"service_edited"})

    def test_an_adopted_batch_goes_on_in_its_group(self):
        leaver, gate = self.grant("leaver", "--namespace", "main", *fleet.USER), self.fleet.path("gate")
        leaver("submit", *fleet.USER, "--batch", "b", "--group", "g", "--each-line", "-", "--shell",
               f"touch {gate}.$1; until test -e {gate}; do sleep 0.1; done", stdin="1\n2\n3\n")
        fleet.wait_until(lambda: os.path.exists(f"{gate}.1"), 60, "the first task runs")
        self.one.run("key", "revoke", "leaver", "--adopt")
        open(gate, "w", encoding="utf-8").close()
        fleet.wait_until(lambda: os.path.exists(f"{gate}.3"), 30, "the last task runs")

    def test_job_that_cannot_be_adopted_stops_neither_the_revocation_nor_the_others(self):
        leaver = self.one.operator("leaver", "--namespace", "lab", "--namespace", "web", *fleet.USER)
        heir = self.one.operator("heir", "--namespace", "web", *fleet.USER)
        for job in ("lab/a", "web/b"):
            self.one.add(job, "--operator", leaver, "--every", "1h", "--", "true")
        answer = self.one.ask("--operator", heir, "key", "revoke", "leaver", "--adopt")
        self.assertEqual((answer["jobs"], answer["not_adopted"]), (["web/b"], ["lab/a"]))
        self.assertIn("revoked", self.one.ask("show", "lab/a")["problem"])
        self.one.run("run", "web/b", "--wait")

    def test_adopt_widens(self):
        bob, mark = self.grant("bob", "--label", "site=lab", "--namespace", "lab", "--namespace", "old"), Mark(self.fleet.path("mark"))
        job = ["--every", "1s", "--spread", "all", *fleet.USER, "--shell", mark.line]
        self.assertIn("limited to site=lab", bob("add", "lab/mine", "--where", "site=prod", *job, status=fleet.FAILED).stderr)
        self.assertIn("site=lab", bob("add", "lab/mine", *job).stdout)
        bob("add", "old/stopped", "--every", "1s", *fleet.USER, "--", "true")
        self.assertEqual(self.wait_starts(mark), {"lab"})
        self.assertIn("unchanged", bob("set", "lab/mine", "--unset", "where").stdout)

        # A file without the selector is the same job for bob, and an export carries the selector.
        path = self.fleet.path("job.yaml")
        exported = self.one.run("export").stdout
        self.assertRegex(exported, r"where:\s+\{?site: lab")
        with open(path, "w", encoding="utf-8") as file:
            file.writelines(line for line in exported.splitlines(True) if "where:" not in line and "site: lab" not in line)
        self.assertIn("0 changed, 2 unchanged", bob("apply", path).stdout)

        self.one.run("key", "grant", "bob", "--namespace", "lab")
        self.wait_outcome("old/stopped", "denied")
        for _ in range(2):  # the second time, the key is already revoked
            answer = self.one.ask("key", "revoke", "bob", "--adopt")
            self.assertEqual(answer["not_adopted"], ["old/stopped"])
        self.assertTrue(self.one.ask("show", "old/stopped")["problem"])
        self.assertEqual(self.wait_starts(mark), {"lab"})
        self.one.run("set", "lab/mine", "--time-limit", "1h")
        self.assertEqual(self.wait_starts(mark), {"lab"})
        self.one.run("set", "lab/mine", "--unset", "where")  # an operator without limits may widen it on purpose
        fleet.wait_until(lambda: "prod" in self.wait_starts(mark), 30, "the job runs on prod")

    def test_scoped_key_touches_others(self):
        request = self.one.run("key", "request", "eve", "--out", self.fleet.path("eve.key")).stdout
        for limit in (("--label", "site=lab"), ("--user", "nobody")):
            self.assertIn("needs --namespace", self.one.run("key", "grant", "-", *limit, stdin=request, status=fleet.USAGE).stderr)
        bob = self.grant("bob", "--label", "site=lab", "--namespace", "lab")
        self.one.add("theirs", *NEVER, "--node", "prod", "--", "true")
        for words in (("pause", "theirs"), ("rm", "theirs"), ("set", "theirs", "--priority", "1"), ("run", "theirs"), ("emit", "deploy")):
            self.assertIn("no permission for namespace main", bob(*words, status=fleet.FAILED).stderr)

        # An event in the key's own namespace starts commands only on the key's nodes.
        for node in ("prod", "lab"):
            self.one.add(f"lab/on-{node}", "--event", "lab/deploy", "--node", node, "--", "true")
        bob("emit", "lab/deploy", "--data", "from-bob")
        self.wait_outcome("lab/on-lab", "ok")
        self.wait_outcome("lab/on-prod", "denied")
        self.one.run("retry", "lab/on-prod", status=fleet.FAILED)
        bob("run", "lab/on-prod", "--data", "from-bob", status=None)
        fleet.wait_until(lambda: len(self.one.ended("lab/on-prod", "denied")) == 2, 30, "the manual run is denied")
        self.assertIn("would lift that limit", self.one.run("retry", "lab/on-prod", status=fleet.FAILED).stderr)
        self.assertEqual(self.one.ended("lab/on-prod", "ok"), [])
        self.one.run("emit", "lab/deploy")
        self.wait_outcome("lab/on-prod", "ok")


class OneNode(GrantCase):
    def setUp(self):
        self.one = self.fleet.node("one")
        self.one.init()
        self.one.start("--slots", "4", "--resource", "gpu=3")

    def queue(self):
        return {run["job"]: run for run in self.one.ask("queue")["items"][0]["runs"]}

    def hold(self, key, job, *options):
        """Starts a run that lasts until release(job), and returns its queue entry."""
        gate = self.fleet.path(os.path.basename(job))
        key("add", job, *NEVER, *fleet.USER, *options, "--shell", f"until [ -e {gate} ]; do sleep 0.1; done")
        key("run", job)
        return fleet.wait_until(lambda: self.queue().get(job), 30, f"{job} is in the queue")

    def release(self, job):
        open(self.fleet.path(os.path.basename(job)), "w", encoding="utf-8").close()
        self.wait_outcome(job, "ok")

    def test_namespace_key_moves_machines(self):
        bob = self.grant("bob", "--namespace", "lab", "--user", "nobody")
        for words in (("label", "one", "role=scratch"), ("expel", "one"), ("invite",)):
            bob(*words, status=fleet.FAILED)
        self.one.run("label", "one", "role=db")
        words = "define, delete, pause, run or cancel any job in namespace lab; start commands on any node; define them for user nobody"
        self.assertIn(f"bob may {words}\n", self.one.run("key", "grant", "bob", "--expires", "never").stdout)
        self.assertIn(words, self.one.run("key", "list").stdout)
        self.grant("carl")("invite")
        self.one.run("key", "grant", "carl", "--slots", "2")  # a limit that is added later removes `invite` too
        actions = {row["name"]: row["actions"] for row in self.one.ask("key", "list")}
        self.assertEqual([actions["bob"], actions["carl"]], [["define", "pause", "trigger"]] * 2)

    def test_one_key_takes_all_slots(self):
        bob, carl = self.grant("bob", "--namespace", "lab", "--slots", "4"), self.grant("carl", "--namespace", "web")
        self.assertEqual(self.hold(bob, "lab/sit", "--demand", "slots=4")["state"], "running")
        self.assertTrue(self.hold(carl, "web/next", "--priority", "100")["is_slot_reserved"])
        self.assertIn("reserved for keys without limits", self.one.run("why", "web/next").stdout)
        self.assertEqual(self.hold(self.one.run, "tick", "--priority", "0")["state"], "running")
        for job in ("tick", "lab/sit", "web/next"):
            self.release(job)

    def test_slots_and_priority_of_a_key(self):
        bob = self.grant("bob", "--namespace", "lab", "--slots", "1", "--max-priority", "20")
        for option, words in ((("--priority", "21"), "at most 20"), (("--demand", "slots=2"), "more slots")):
            self.assertIn(words, bob("add", "lab/x", *NEVER, *fleet.USER, *option, "--", "true", status=fleet.FAILED).stderr)
        self.assertEqual(self.hold(bob, "lab/first")["priority"], 20)
        self.one.run("key", "grant", "bob", "--max-priority", "10")
        self.one.run("restart")  # a hot upgrade keeps the count
        self.assertEqual(fleet.wait_until(lambda: self.queue().get("lab/first"), 30, "the run is adopted")["priority"], 10)
        self.assertEqual(self.hold(bob, "lab/second")["key_slots"], 1)
        self.assertIn("limited to 1 slot per node", self.one.run("why", "lab/second").stdout)
        self.one.run("key", "grant", "bob", "--slots", "all")
        self.release("lab/second")
        self.release("lab/first")

    def test_resources_of_a_key(self):
        bob = self.grant("bob", "--resource", "gpu=2")
        self.one.run("key", "grant", "bob", "--resource", "memory=1G")
        self.assertIn("use gpu=2 per node; use memory=1G per node", self.one.run("key", "list").stdout)
        self.assertIn("more gpu", bob("add", "x", *fleet.USER, "--demand", "gpu=3", "--", "true", status=fleet.FAILED).stderr)
        self.assertEqual(self.hold(bob, "first", "--demand", "gpu=1")["state"], "running")
        self.assertEqual(self.hold(bob, "second", "--demand", "gpu=2")["state"], "waiting")
        self.assertIn("limit of gpu=2 per node", self.one.run("why", "second").stdout)
        self.assertEqual(self.hold(self.one.run, "own", "--demand", "gpu=2")["state"], "running")
        self.one.run("key", "grant", "bob", "--resource", "all")
        for job in ("own", "second", "first"):
            self.release(job)

    def test_key_keeps_no_resource_idle(self):
        self.hold(self.grant("bob", "--resource", "gpu=1"), "sit", "--demand", "gpu=1")
        self.assertEqual(self.hold(self.one.run, "big", "--demand", "gpu=3")["state"], "waiting")
        self.assertEqual(self.hold(self.one.run, "small", "--demand", "gpu=1")["state"], "running")
        for job in ("small", "sit", "big"):
            self.release(job)

    def test_key_that_holds_a_resource_is_named(self):
        self.hold(self.grant("bob", "--namespace", "lab"), "lab/sit", "--demand", "gpu=3")
        self.hold(self.one.run, "own", "--demand", "gpu=1", "--expect-within", "1s")
        fleet.wait_until(lambda: "overdue since" in self.one.run("status", status=None).stdout, 60, "the job is overdue")
        self.assertIn("key grant bob --resource gpu=", self.one.run("status", status=None).stdout)
        self.release("lab/sit")
        self.release("own")


class Mixed(GrantCase):
    @released.may_join
    def test_new_limits_need_upgraded_nodes(self):
        one = self.fleet.first_node()
        self.fleet.join("elder", one, binary=released.binary("1.1.0"))
        one.operator("bob", "--namespace", "lab")
        for limit in ("--triggers=5", "--resource=gpu=1"):
            self.assertIn("elder", one.run("key", "grant", "bob", limit, status=fleet.FAILED).stderr)


class ThreeNodes(ThreeNodeCase):
    agent_options = ("--slots", "4")

    def test_slot_limit_holds_for_shards_and_after_a_failover(self):
        one = self.nodes[0]
        key = one.operator("bob", "--namespace", "lab", "--slots", "1")
        mark, busy, overlap = self.mark("mark"), self.fleet.path("busy-$KATYDID_NODE"), self.fleet.path("overlap")
        script = f"if mkdir {busy}; then sleep 0.2; rmdir {busy}; else touch {overlap}; fi; {mark.line}"
        one.run("--operator", key, "add", "lab/split", "--every", "2s", "--shards", "6", *fleet.USER, "--shell", script)

        def wait_for_two_runs():
            count = len(mark.starts())
            fleet.wait_until(lambda: len(mark.starts()) >= count + 12, 60, "twelve more shards end")
            self.assertFalse(os.path.exists(overlap))

        wait_for_two_runs()
        owner = self.owner_of("lab/split")
        owner.kill()
        survivors = self.others(owner)
        fleet.wait_until(lambda: all(node.ask("owner", "lab/split")["owner"] != owner.name for node in survivors), 60, "a failover")
        wait_for_two_runs()
        survivors[0].run("key", "grant", "bob", "--slots", "all")  # without the limit, shards do overlap
        fleet.wait_until(lambda: os.path.exists(overlap), 60, "two shards run at once")


if __name__ == "__main__":
    fleet_case.main()
