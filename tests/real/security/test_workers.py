# test_workers.py - the worker role with real agents, by the commands of docs/guides/workers.md.
import os
import pathlib
import shlex

import fleet
import fleet_case
import needs


def documented(beginning):
    """Returns the arguments of the guide's command that begins so, for the user who runs the tests."""
    with open(os.path.join(fleet.ROOT, "docs", "guides", "workers.md"), encoding="utf-8") as file:
        line = next(line for line in file if line.startswith(f"katydid {beginning}"))
    return shlex.split(line.split("|")[0].replace("--user nobody", shlex.join(fleet.USER)))[1:]


class Workers(fleet_case.FleetCase):
    def roles(self, node):
        return {row["name"]: row["role"] for row in node.ask("members")["items"] if row["state"] == "alive"}

    def logs(self, node, job):
        """Waits for a complete answer, because a node that is silent for 2 s makes it partial."""
        answer = fleet.wait_until(lambda: (done := node.run("logs", job, status=None)).returncode != fleet.PARTIAL and done,
                                  30, f"`logs {job}` on {node} reaches all nodes")
        self.assertEqual(answer.returncode, fleet.DONE, answer.stderr)
        return answer.stdout

    @needs.program("uptime")
    def test_guide(self):
        peer = self.fleet.first_node("peer1")
        kiosk = self.fleet.join("kiosk1", peer, *documented("invite --worker")[1:])
        for node in (peer, kiosk):
            fleet.wait_until(lambda: self.roles(node) == {"peer1": "peer", "kiosk1": "worker"}, 60, "the nodes see each other")
        self.assertRegex(peer.run("members").stdout, r"kiosk1 +alive +worker")

        for job in ("screen", "disk", "probe"):
            peer.run(*documented(f"add {job}"))
            peer.run("run", job, "--wait")
            self.assertEqual({row["node"] for row in peer.ended(job) if row["node"]}, {"kiosk1"})
        self.assertEqual(peer.run("export").stdout.count("workers: yes"), 3)
        self.assertIn("owned by peer1", peer.run("owner", "probe").stdout)
        self.assertIn("load average", self.logs(peer, "screen"))

        peer.add("private", "--every", "30d", "--", "echo", "for peers only")
        peer.run("run", "private", "--wait")
        self.assertNotIn("private", kiosk.run("jobs").stdout)
        self.assertIn("a peer", kiosk.run("runs", "private", status=fleet.NOT_FOUND).stderr)
        self.assertIn("load average", self.logs(kiosk, "screen"))
        self.assertIn("run this on a peer", kiosk.run("invite", status=fleet.FAILED).stderr)

        added = peer.run("add", "forgot", "--every", "30d", "--where", "site=field", *fleet.USER, "--", "true")
        self.assertIn("workers: yes", added.stderr)
        self.assertIn("--workers", peer.run("submit", "--where", "site=field", *fleet.USER, "--", "true", status=fleet.NOT_FOUND).stderr)
        fleet.wait_until(lambda: "kiosk1 is a worker" in " ".join(peer.status()["problems"]), 60, "status reports the job")
        peer.run("set", "screen", "--unset", "node")
        self.assertEqual(peer.run("export").stdout.count("workers: yes"), 2)

        self.assertIn("only peer", peer.run("role", "peer1", "worker", status=fleet.FAILED).stderr)
        self.assertIn("forgot may run there now", peer.run(*documented("role kiosk1 peer")).stderr)
        peer.run("run", "forgot", "--wait")
        peer.run(*documented("role kiosk1 worker"))
        fleet.wait_until(lambda: self.roles(kiosk)["kiosk1"] == "worker", 60, "the node is a worker again")
        peer.stop()
        fleet.wait_until(lambda: "no peer is online" in " ".join(kiosk.status()["problems"]), 60, "the worker misses its peer")

    def test_an_image_gets_only_the_names_of_its_own_kind(self):
        peer = self.fleet.first_node("hub")
        tokens = {"gw1": ("--label", "role=kiosk"), "gw2": ("--label", "role=gateway", "--uses", "9"), "kiosk1": ("--label", "role=kiosk", "--uses", "9")}
        for name, terms in tokens.items():
            self.fleet.join(name, peer, "--worker", *terms, start=False)
            peer.run("expel", name)
        self.fleet.join("demoted", peer, *tokens["kiosk1"], start=False)
        peer.run("role", "demoted", "worker")
        peer.run("expel", "demoted")
        image = peer.run("invite", "--worker", *tokens["kiosk1"]).stdout
        for name in "gw1", "gw2", "demoted":
            self.assertIn("another kind of token", self.fleet.node("thief").run("join", "-", "--name", name, stdin=image, status=fleet.FAILED).stderr)
        self.fleet.node("flashed").run("join", "-", "--name", "kiosk1", stdin=image)

    def test_a_chosen_name_attracts_no_work_of_peers(self):
        peer = self.fleet.first_node("web1")
        self.fleet.join("vault", peer, start=False)
        peer.run("expel", "vault")
        jobs, text = self.fleet.path("jobs.yaml"), f"katydid: 1\njobs:\n  dump: {{node: db, user: {fleet.LOGIN}, run: [date]}}\n"
        pathlib.Path(jobs).write_text(text)
        peer.run("apply", jobs)
        image = peer.run("invite", "--worker", "--uses", "9").stdout
        refused = self.fleet.node("thief").run("join", "-", "--name", "vault", stdin=image, status=fleet.FAILED)
        self.assertIn("was the name of a peer", refused.stderr)
        for name in "db", "web2":
            self.fleet.node(name).run("join", "-", "--name", name, stdin=image)
            self.fleet.node(name).start()
        fleet.wait_until(lambda: len(self.roles(peer)) == 3, 60, "the workers are online")

        pathlib.Path(jobs).write_text(text.replace("date", "id"))
        for edit in ("apply", jobs), ("set", "dump", "--note", "nightly"):
            self.assertIn("--workers", peer.run(*edit).stderr)
            self.assertNotIn("workers: yes", peer.run("export").stdout)
        peer.run("set", "dump", "--workers")
        peer.run("run", "dump", "--wait")

        for selection, names in (["web*"], ["web1"]), (["web*", "--workers"], ["web1", "web2"]), (["db"], ["db"]):
            ran = peer.ask("exec", "--node", *selection, *fleet.USER, "--", "true")
            self.assertEqual([row["node"] for row in ran["nodes"]], names)
        self.assertIn("--workers", peer.run("exec", "--node", "d*", *fleet.USER, "--", "true", status=fleet.NOT_FOUND).stderr)

        peer.run("rm", "dump")
        self.assertIn("--workers", peer.run("revert", "dump", "1").stderr)
        self.assertNotIn("workers: yes", peer.run("export").stdout)

    def test_replacement_repeats_nothing(self):
        peer = self.fleet.first_node("peer1")
        old = self.fleet.join("w", peer, "--worker")
        peer.add("up", "--every", "30d", "--node", "peer1", "--", "true")
        peer.add("down", "--after", "up", "--node", "w", "--", "true")
        peer.add("manual", "--every", "30d", "--node", "w", "--", "true")

        def run_both(count):
            for job in ("up", "manual"):
                peer.run("run", job, "--wait")
            for job in ("down", "manual"):
                fleet.wait_until(lambda: [row["outcome"] for row in peer.runs(job)] == ["ok"] * count, 60, f"{job} has run")

        run_both(1)
        old.stop()
        new = self.fleet.node("new")
        new.run("join", "-", stdin=peer.run("invite", "--replace", "w").stdout)
        new.start()
        run_both(2)
        for job in ("down", "manual"):
            self.assertEqual(peer.runs(job, "--duplicates"), [])

    def test_worker_reports_only_what_it_knows(self):
        peer = self.fleet.first_node("peer1")
        w1, w2 = (self.fleet.join(name, peer, "--worker", "--label", "site=field") for name in ("w1", "w2"))
        fleet.wait_until(lambda: len(self.roles(peer)) == 3, 60, "the peer sees both workers")
        peer.add("private", "--every", "30d", "--", "echo", "for peers only")
        peer.add("build", "--every", "30d", "--node", "w2", "--", "echo", "built")
        peer.add("deploy", "--depends-on", "build", "--node", "w1", "--", "true")
        peer.run(*documented("add disk"))
        for node, count in ((w1, 2), (w2, 2)):
            fleet.wait_until(lambda: len(node.ask("jobs")) == count, 60, "the worker knows its jobs")
        for job in ("private", "build", "disk"):
            peer.run("run", job, "--wait")

        self.assertIn("w2", peer.run("runs", "disk").stdout)
        self.assertEqual({row["outcome"] for row in w1.runs("disk")}, {"ok"})
        self.assertNotIn("w2", w1.run("runs", "disk").stdout)
        self.assertEqual(w1.run("status", status=None).stderr.count("this node is a worker"), 1)

        self.assertIn("ask a peer", w1.run("logs", "private", status=fleet.NOT_FOUND).stderr)
        fleet.wait_until(lambda: w1.ended("deploy", "ok"), 60, "the worker has the upstream result")
        self.assertIn("ask a peer", w1.run("logs", "build", status=None).stderr)
        self.assertNotIn("w2", w1.run("members").stdout)
        self.assertNotIn("missing", w1.run("graph").stdout)
        self.assertNotIn("no such job", w1.run("set", "deploy", "--timeout", "1m", status=fleet.FAILED).stderr)
        self.assertNotIn("no job listens", w1.run("emit", "go").stderr)

        self.assertIn("workers get only their own jobs", " ".join(peer.run("doctor", status=None).stdout.split()))

        for nodes in (("--node", "w1"), ("--where", "site=field")):
            refused = peer.run("notify", "add", "onw", "exec:/bin/true", *nodes, status=fleet.FAILED)
            self.assertIn("workers send no alerts", refused.stderr)
        peer.run("notify", "add", "onp", "exec:/bin/true", "--node", "peer1", "--no-test")


if __name__ == "__main__":
    fleet_case.main()
