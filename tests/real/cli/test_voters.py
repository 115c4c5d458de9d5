# test_voters.py - `katydid voters` and --at-most-once on the command line: advice, refusals and job files.
import pathlib

import fleet
import fleet_case
import voter_case

JOB = ("--at-most-once", *fleet.USER, "--shell", "true")


class Commands(voter_case.VoterCase):
    def job_file(self, *jobs):
        path = pathlib.Path(self.fleet.path("jobs.yaml"))
        user = ", user: root" if fleet.USER else ""
        path.write_text("katydid: 1\njobs:\n" + "".join(f"  j{i}: {{{job}, shell: 'true'{user}}}\n" for i, job in enumerate(jobs)))
        return str(path)

    def test_from_no_voters_to_too_few(self):
        self.laptop = self.join("laptop", "--label", "may-sleep=yes")
        self.join("gate", "--worker")
        self.check_advice()
        self.check_bad_lists()
        self.set_voters()
        self.check_round_trip()
        self.check_refused_jobs()
        self.check_removals()

    def check_advice(self):
        command = "`katydid voters set nas pi1 pi2`"
        self.assertIn("--at-most-once", self.nas.run("add", "plain", "--event", "never", *JOB[1:]).stdout)
        self.assert_refused(command, "add", "pay", "--daily", "06:00", *JOB)
        self.assert_refused(command, "set", "plain", "--at-most-once")
        self.assert_refused(command, "apply", self.job_file("every: 1d, guarantee: at-most-once"))
        self.assertIn(command, self.nas.run("voters").stdout)
        self.assertEqual(self.nas.ask("voters"), {"items": [], "needed": 0, "available": 0, "pending": False})

    def check_bad_lists(self):
        self.fleet.join("absent", self.nas, start=False)
        self.fleet.join("stolen", self.nas, start=False)
        self.nas.run("expel", "stolen")
        for more, words, status in (
                ([], "not 2", fleet.USAGE), (["pi2", "laptop"], "not 4", fleet.USAGE), (["pi1"], "twice", fleet.USAGE),
                ([self.pi1.status()["id"][:8]], "twice", fleet.USAGE), (["pi9"], "no node named", fleet.NOT_FOUND),
                (["gate"], "is a worker", fleet.FAILED), (["stolen"], "was expelled", fleet.FAILED),
                (["absent"], "is offline", fleet.FAILED), (["pi2", "--keys", self.fleet.path("none")], "no root key", fleet.FAILED),
                (["pi2", "--root", self.nas.operator("ann")], "root key", fleet.FAILED)):
            self.assert_refused(words, "voters", "set", "nas", "pi1", *more, status=status)
        self.assert_refused("voters set", "voters", "nas", "pi1", "pi2", status=fleet.USAGE)
        far = [self.fleet.join(f"far{i}", self.nas, start=False).name for i in range(3)]
        self.assert_refused("only 4 of 8 peers", "voters", "set", "nas", "pi1", "pi2")
        self.assertEqual(self.voters(), {})
        for name in ("absent", *far):
            self.nas.run("expel", name)

    def check_round_trip(self):
        nas, number = self.nas, self.nas.status()["authority_number"]
        nas.run("voters", "set", "pi2", "nas", "pi1")
        self.assert_refused("leave it out", "voters", "set", "nas", "pi1", "laptop", "--force")
        self.assertEqual(nas.status()["authority_number"], number)
        nas.run("set", "plain", "--at-most-once")
        nas.run("set", "plain", "--retry", "1")
        self.assertIn("guarantee: at-most-once", nas.run("show", "plain").stdout)
        exported = nas.run("export").stdout
        nas.run("set", "plain", "--unset", "at-most-once")
        self.assertEqual(nas.ask("show", "plain")["guarantee"], "at-least-once")
        nas.run("apply", "-", stdin=exported)
        self.assertEqual((nas.ask("show", "plain")["guarantee"], nas.run("export").stdout), ("at-most-once", exported))

    def check_refused_jobs(self):
        for options, keys, words in (("--boot", "boot: true, node: nas", "boot triggers"), ("--file /srv", "file: /srv, node: nas", "file triggers"),
                                     ("--member dead", "member: dead", "member triggers"),
                                     ("--every 1h --every-from end", "every: {period: 1h, from: end}", "--every-from end"),
                                     ("--every 1h --spread all", "every: 1h, spread: all", "--spread all"),
                                     ("--every 1h --on-lost rerun", "every: 1h, on_lost: rerun", "katydid retry")):
            self.assert_refused(words, "add", "pay", *options.split(), *JOB, status=fleet.USAGE)
            self.assert_refused(words, "set", "plain", *options.split(), status=fleet.USAGE)
            for command in ("check", "apply"):
                self.assert_refused(words, command, self.job_file(f"{keys}, guarantee: at-most-once"))
        guest = self.nas.operator("guest", "--namespace", "lab")
        self.nas.run("--operator", guest, "add", "lab/follower", "--after", "main/watcher", *JOB)
        self.nas.add("watcher", "--member", "dead", "--", "true")  # a restricted key has no veto
        self.nas.run("--operator", guest, "add", "lab/watched", "--member", "dead", "--", "true")
        self.assertIn("cannot depend on lab/watched", self.nas.run("add", "report", "--after", "*/watched", *JOB).stderr)
        self.nas.run("rm", "lab/follower", "lab/watched", "watcher", "report")
        chain = ("after: j1, guarantee: at-most-once", "after: j2")
        for command in ("check", "apply"):
            self.assert_refused("j0 cannot depend on j2", command, self.job_file(*chain, "member: dead"))
        self.nas.run("apply", self.job_file(*chain, "event: never"))
        self.assert_refused("j0 cannot depend on j2", "set", "j2", "--member", "dead")

    def check_removals(self):
        nas = self.nas
        self.assert_refused("`katydid voters set nas pi1 laptop`", "role", "pi2", "worker")
        invite = nas.run("invite", "--replace", "pi2")
        self.assertIn("does not inherit the vote", invite.stderr)
        self.assertIn("was a voter", self.pi2.run("join", "--new-identity", "-", stdin=invite.stdout).stderr)
        self.pi2.agent.wait()
        self.pi2.start()
        self.wait_online(self.pi2)
        self.wait_state("pi2", "expelled")
        self.assertEqual(self.findings()["finding_voter_removed"]["node"], "pi2")
        self.set_voters()
        self.assertEqual(self.voters()["pi2"]["id"], self.pi2.status()["id"])
        self.assertNotIn("finding_voter_removed", self.findings())

        self.assertNotIn("voter", nas.run("expel", "laptop").stderr)
        self.assertIn("was a voter", self.pi1.run("leave").stderr)
        self.wait_state("pi1", "left")
        self.assertIn("add 1 node with `katydid invite`", nas.run("voters").stdout)
        self.assertIn("finding_voters_at_risk", self.findings())
        for job in ("plain", "j0"):
            nas.run("rm", job)
        self.assertEqual([code for code in self.findings() if "voter" in code], [])
        nas.run("role", "pi2", "worker")


class SmallFleet(fleet_case.FleetCase):
    def test_add_says_what_is_missing(self):
        error = self.fleet.first_node().run("add", "pay", "--daily", "06:00", *JOB, status=fleet.FAILED).stderr
        self.assertRegex(error, "add 2 nodes with `katydid invite`.*--on-lost report")


if __name__ == "__main__":
    fleet_case.main()
