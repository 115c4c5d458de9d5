# test_voter_warnings.py - `status`, `doctor`, the metrics and the page in a real browser, while the voters fail one by one.
import browser
import fleet
import fleet_case
import http_client
import needs
import voter_case


class Warnings(voter_case.VoterCase):
    def assert_reported(self, available, codes):
        self.wait_available(available)
        self.assertEqual([code for code in self.findings() if "voter" in code], codes)
        doctor = self.nas.ask("doctor", status=None)["findings"]
        self.assertEqual([finding["kind"] for finding in doctor].count("voters"), len(codes))
        metrics = self.http.fetch("/metrics").body.decode()
        self.assertIn(f'katydid_voters_available{{node="nas"}} {available}\n', metrics)
        self.assertIn('katydid_voters_needed{node="nas"} 2\n', metrics)

    @needs.page
    @browser.PROGRAMS
    def test_voters_fail_one_by_one(self):
        self.set_voters()
        self.add("pay", "--event", "never", "--node", "nas")
        self.nas.run("run", "pay", "--wait")
        self.http, tab = http_client.by_web(self.nas), browser.Browser()
        self.addCleanup(self.http.close)
        self.addCleanup(tab.close)
        tab.open(self.http)
        self.assert_reported(3, [])
        tab.go("#/jobs/pay")
        tab.wait("[aria-label=Schedule]", "Guarantee at most once")
        self.assertNotIn("fencing", tab.wait("[aria-label=Runs]", ".* ?ok .*")[0])
        tab.go("#/run/pay")
        tab.wait("[aria-label=Details]", rf"Voters \w+, .*Fencing token {self.starts('pay')[0].fence}")

        self.pi1.kill()
        self.assert_reported(2, ["finding_voters_at_risk"])
        self.assertIn("one more failure", self.nas.run("add", "more", "--event", "never", "--at-most-once", *fleet.USER, "--", "true").stderr)
        tab.go("#/nodes")
        tab.wait("[aria-label=Voters]", "2 of 3 can vote.*pi1 .? ?offline")
        tab.go("#/nodes/pi2")
        tab.wait("main", "would lose their majority")
        tab.go("#/")
        tab.wait(".findings", "missing: pi1.*one more failure")

        self.pi2.kill()
        self.assert_reported(1, ["finding_voters_no_majority"])
        tab.wait(".findings", "at-most-once jobs are blocked")
        self.nas.run("run", "pay")
        tab.go("#/run/pay")
        tab.wait(".outcome", "waiting.*no majority")
        self.assertEqual(tab.faults(), [])

        for job in ("pay", "more"):
            self.nas.run("rm", job)
        self.assertEqual([code for code in self.findings() if "voter" in code], [])
        self.assertIn('katydid_voters_needed{node="nas"} 0\n', self.http.fetch("/metrics").body.decode())

    def test_waiting_run_is_explained_on_another_node(self):
        def output(*arguments):
            return " ".join(self.nas.run(*arguments, status=None).stdout.split())

        self.join("app")
        self.set_voters()
        self.add("pay", "--event", "never", "--node", "app")
        self.add("hasty", "--event", "never", "--node", "nas")
        self.pi1.freeze()
        self.pi2.freeze()
        self.wait_available(1)
        self.assertIn("has to wait", self.nas.run("run", "pay").stderr)
        self.assertIn("on nas; see `katydid voters`", output("run", "hasty", "--wait", "--within", "10s"))
        self.assertIn("on nas; see `katydid voters`", output("why", "hasty"))
        for command in ("runs", "why", "doctor"):
            fleet.wait_until(lambda: "so far for a majority" in output(command, "pay"), 60, f"{command} explains the wait")
        fleet.wait_until(lambda: "pay is waiting for votes" in output("doctor", "pay"), 60, "the job is unhealthy")
        self.assertRegex(output("queue", "--node", "app"), "0 running, 1 waiting .* pay waiting .* voters$")
        self.pi1.thaw()
        self.pi2.thaw()
        self.wait_starts("pay", 1)
        fleet.wait_until(lambda: "app had to wait for a majority" in output("doctor", "pay"), 60, "doctor explains the delay")


if __name__ == "__main__":
    fleet_case.main()
