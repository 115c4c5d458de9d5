# test_voter_loss.py - at-most-once jobs without their voters: partitions, and the procedures of docs/guides/at-most-once.md.
import pathlib
import shutil
import subprocess

import fleet
import fleet_case
import needs
import network
import three_nodes
import voter_case


class Partition(voter_case.VoterCase):
    network_kind = network.Namespaces

    def change_links(self, change, side):
        for one in side:
            for other in (self.pi1, self.pi2):
                change(one.index, other.index)
                change(other.index, one.index)

    def test_minority_is_blocked_and_catches_up(self):
        nas, plain = self.nas, three_nodes.Mark(self.fleet.path("plain"))
        self.set_voters()
        self.add_channel()
        self.add("anywhere", "--every", "2s", "--prefer", "nas")
        self.add("hasty", "--every", "5s", "--node", "nas", "--catch-up", "none")
        self.add("patient", "--every", "5s", "--node", "nas", "--catch-up", "all", "--busy", "queue")
        nas.add("plain", "--every", "2s", "--node", "nas", "--shell", plain.line)
        self.wait_starts("patient", 2)
        self.change_links(self.fleet.network.cut, [nas])
        cut_ms = three_nodes.now_ms()
        self.wait_available(1)
        self.assertIn("finding_voters_no_majority", self.findings())
        self.add("manual", "--event", "never", "--node", "nas")
        nas.run("run", "manual", "--within", "10s", status=None)
        row = fleet.wait_until(lambda: [row for row in nas.runs("hasty", status=None) if row["outcome"] == "blocked"], 90, "a run is blocked")[0]
        self.assertEqual((row["reason_code"], set(row["reason_clauses"][0]["missing"].split(", "))), ("no_majority", {"pi1", "pi2"}))
        self.assert_refused("--missing", "run", "hasty", "--from", row["due"], "--until", row["due"])
        self.assert_refused("may have run", "run", "hasty", "--from", row["due"], "--until", row["due"], "--missing")
        self.assertEqual(fleet.wait_until(lambda: nas.ask("why", "manual", status=None)["outcome"], 90, "the manual run ends"), "blocked")
        self.assert_refused("may have run", "retry", "manual")
        for job in ("hasty", "patient"):
            self.assertRegex(self.wait_alert(job), "no majority.*pi[12], pi[12]")
            self.assertRegex(nas.run("why", job, status=None).stdout, "no majority.*pi[12], pi[12]")
        self.wait_more_starts("anywhere")
        fleet.wait_until(lambda: plain.starts()[-1][0] > cut_ms, 30, "an ordinary job runs in the minority")
        self.assertEqual([start for job in ("anywhere", "hasty", "patient") for start in self.starts(job)
                          if start.node == "nas" and start.due_ms > cut_ms], [])

        self.change_links(self.fleet.network.heal, [nas])
        wanted = set(range(self.starts("patient")[0].due_ms, three_nodes.now_ms(), 5000))
        fleet.wait_until(lambda: wanted <= {start.due_ms for start in self.starts("patient")}, 90, "every due time is caught up")
        self.wait_more_starts("hasty")
        self.assertEqual(nas.ask("why", "hasty", row["due"])["outcome"], "blocked")
        self.wait_available(3)
        nas.run("retry", "manual", "--wait")
        self.assertEqual(nas.runs("anywhere", "--duplicates"), [])
        fleet.wait_until(lambda: not self.findings(), 90, "no problem is left")
        for job in ("anywhere", "hasty", "patient"):
            self.assert_once(job)

    def test_voter_that_answers_only_probes_is_missing(self):
        self.set_voters()
        self.add("tick", "--every", "2s", "--prefer", "nas")
        self.wait_more_starts("tick")
        self.change_links(self.fleet.network.block_streams, [self.nas])
        fleet.wait_until(lambda: self.pi1.ask("voters")["available"] == 2, 90, "nas does not count")
        self.assertEqual(three_nodes.alive_count(self.pi1), 3)
        self.wait_more_starts("tick")
        self.assert_once("tick")

    def change_list_in_partition(self, side):
        """Returns the time of the cut. A node that has noticed the cut rightly refuses the change; then this starts over."""
        for _ in range(3):
            self.change_links(self.fleet.network.cut, side)
            cut_ms = three_nodes.now_ms()
            answer = self.nas.run("voters", "set", "nas", "new1", "new2", status=None)
            if answer.returncode == fleet.PARTIAL:
                return cut_ms
            self.assertEqual((answer.returncode, set(self.voters())), (fleet.FAILED, {"nas", "pi1", "pi2"}), answer.stderr)
            self.assertIn("cannot be changed", answer.stderr)
            self.change_links(self.fleet.network.heal, side)
            fleet.wait_until(lambda: self.nas.ask("voters")["available"] == 3, 180, "the voters are back")
        needs.skip("a faster machine")  # each time, the partition was noticed before the list changed

    def test_list_change_waits_for_the_heal(self):
        side = [self.nas, self.join("new1"), self.join("new2")]
        for node in (self.pi1, self.pi2):  # a slow profile leaves time to act before the partition is noticed
            node.stop()
            node.start("--profile", "wan")
            self.wait_online(node)
        self.set_voters()
        self.add("tick", "--every", "2s")
        self.wait_more_starts("tick")
        cut_ms = self.change_list_in_partition(side)
        fleet.wait_until(lambda: sorted(self.voters()["new1"]["waiting_for"]) == ["pi1", "pi2"], 180, "the missing voters are named")
        self.assertIn("finding_voters_pending", self.findings())
        self.assert_refused("cannot be changed", "voters", "set", "nas", "pi1", "new2")
        self.assertLessEqual({start.node for start in self.wait_more_starts("tick") if start.due_ms > cut_ms}, {"pi1", "pi2"})
        self.change_links(self.fleet.network.heal, side)
        fleet.wait_until(lambda: not self.nas.ask("voters")["pending"], 180, "the change completes")
        self.wait_more_starts("tick")
        self.assert_once("tick")


class Procedures(voter_case.VoterCase):
    def setUp(self):
        super().setUp()
        self.set_voters()

    def test_replace_then_lose_one_then_lose_the_majority(self):
        self.add("tick", "--every", "2s")
        pi3 = self.join("pi3")
        self.wait_more_starts("tick")
        self.follow("Replace a voter")
        self.assertEqual(set(self.voters()), {"nas", "pi1", "pi3"})
        self.wait_more_starts("tick")

        pi3.kill()
        self.wait_state("pi3", "offline")
        self.wait_more_starts("tick")
        self.assertIn("`katydid voters set nas pi1 pi2`", self.follow("A voter is lost for good"))
        self.wait_more_starts("tick")

        self.add("pay", "--event", "go", "--node", "nas")
        self.pi1.kill()
        self.pi2.kill()
        self.wait_available(1)
        self.nas.run("emit", "go")
        self.join("new1")
        self.join("new2")
        self.assert_refused("--force", "voters", "set", "nas", "new1", "new2")
        self.assertIn("the other voters have no majority", self.follow("The majority is lost for good"))
        self.wait_more_starts("tick")
        fleet.wait_until(lambda: self.nas.ended("pay", "blocked"), 90, "the older run is refused")
        self.assertEqual(self.starts("pay"), [])
        self.nas.run("retry", "pay", "--wait")
        self.assert_once("tick")

    def test_reboot_of_all_voters_is_no_problem(self):
        self.add("pay", "--event", "go", "--node", "nas")
        self.pi1.stop()
        self.pi2.stop()
        emitted_ms = three_nodes.now_ms()
        self.nas.run("emit", "go")
        fleet.wait_until(lambda: self.nas.runs("pay", status=None), 60, "the run is claimed")
        self.nas.stop()
        for node in (self.pi1, self.pi2, self.nas):
            node.start()

        def has_started():
            problem = self.findings().get("finding_job_problem", {}).get("problem")
            if problem and three_nodes.now_ms() - emitted_ms < 45000:  # a longer wait is reported
                self.assertTrue(problem[0]["missing"], problem)
            return self.starts("pay")

        fleet.wait_until(has_started, 120, "the voters have recovered")
        self.assert_once("pay")

    def test_restore_from_an_old_disk(self):
        pi1, old = self.pi1, self.fleet.path("old-disk")
        self.add("tick", "--every", "2s", "--catch-up", "all", "--busy", "queue")
        self.wait_more_starts("tick")
        self.pi2.stop()
        pi1.stop()
        subprocess.run(["cp", "-a", pi1.directory, old], check=True)
        pi1.start()
        self.wait_more_starts("tick")  # only nas and pi1 know of these votes
        self.nas.stop()
        pi1.kill()
        shutil.rmtree(pi1.directory)
        shutil.move(old, pi1.directory)
        pi1.start()
        self.pi2.start()
        fleet.wait_until(lambda: ("pi1", "recovering", ["nas"]) in [(voter["name"], voter["state"], voter["waiting_for"])
                                                                    for voter in pi1.ask("voters")["items"]], 120, "pi1 waits for nas")
        self.nas.start()
        self.wait_state("pi1", "ready")
        self.assertRegex(self.follow("Restore a voter from an old disk"), "pi1 +ready")
        self.wait_more_starts("tick")
        self.assert_once("tick")

    def test_restore_the_fleet_from_a_backup(self):
        self.add("tick", "--every", "2s")
        backup, phrase = self.fleet.path("backup"), pathlib.Path(self.fleet.path("phrase"))
        phrase.write_text("a long passphrase\n")
        self.nas.run("backup", backup, "--passphrase-file", str(phrase))
        self.wait_more_starts("tick")
        for node in (self.nas, self.pi1, self.pi2):
            node.kill()
        shutil.rmtree(self.nas.directory)
        self.assertIn("katydid voters", self.nas.run("init", "--from", backup, "--passphrase-file", str(phrase)).stdout)
        self.nas.start()
        self.assertEqual(self.findings()["finding_voters_no_majority"]["available"], 0)
        self.join("new1")
        self.join("new2")
        self.follow("The majority is lost for good")
        self.wait_more_starts("tick")
        self.assert_once("tick")


if __name__ == "__main__":
    fleet_case.main()
