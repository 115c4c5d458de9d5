# test_why.py - output of `why`: which time zone a time is interpreted in, and the reason why a job did not run.
import datetime

import fleet
import fleet_case

JOBS = """katydid: 1
defaults: {zone: Europe/Berlin}
jobs:
  after-gap: {cron: "30 2 * * *", shell: "true"}
  skips: {cron: "30 2 * * *", gap: skip, shell: "true"}
  hourly: {cron: "30 * * * *", shell: "true"}
  once: {cron: "30 2 * * *", shell: "true"}
  twice: {cron: "30 2 * * *", overlap: twice, shell: "true"}
  noon: {cron: "0 12 * * *", shell: "true"}
"""
GAP, OVERLAP = "2055-03-28 02:30", "2055-10-31 02:30"


class Times(fleet_case.FleetCase):
    def setUp(self):
        self.one = self.fleet.first_node()
        self.one.run("apply", *fleet.USER, "-", stdin=JOBS)

    def why(self, *arguments):
        return self.one.run("why", *arguments).stdout

    def test_a_time_is_read_and_shown_in_the_zone_of_the_job(self):
        output = self.why("noon", "2055-01-10 12:00")
        self.assertIn("due Sun 2055-01-10 12:00:00 CET", output)
        self.assertIn("Europe/Berlin", output)
        self.assertEqual(self.one.ask("why", "noon", "2055-01-10 12:00")["due"], "2055-01-10T11:00:00.000Z")
        for same in ("2055-01-10T11:00Z", "2055-01-10T12:00+01:00"):
            self.assertEqual(self.one.ask("why", "noon", same)["due"], "2055-01-10T11:00:00.000Z")
        self.assertEqual(self.one.ask("next", "noon", "--from", "2055-01-10 12:00", "--count", "1"),
                         ["2055-01-10T11:00:00.000Z"])

    def test_another_zone_can_be_asked_for_and_changes_no_due_time(self):
        asked = ("--zone", "Asia/Tokyo", "2055-01-10 20:00")
        self.assertIn("due Sun 2055-01-10 20:00:00 JST", self.why("noon", *asked))
        shown = self.one.run("next", "noon", "--zone", "Asia/Tokyo", "--from", "2055-01-10", "--count", "1").stdout
        self.assertIn("LOCAL (Asia/Tokyo)", shown)
        self.assertIn("Sun 2055-01-10 20:00:00 JST", shown)
        self.one.run("why", "noon", "--zone", "Mars/Olympus", status=fleet.USAGE)

    def test_why_accepts_times_as_runs_prints_them(self):
        self.one.add("tick", "--every", "1s", "--zone", "Asia/Tokyo", "--", "true")
        two = lambda rows: rows if len(rows) >= 2 else None  # a single run on the minute is shown without seconds
        row = fleet.wait_until(lambda: two(self.one.ended("tick", "ok")), 20, "the job has run")[-1]
        shown = self.one.run("runs", "tick", "--limit", "10000").stdout
        self.assertIn("DUE (Tokyo)", shown.splitlines()[0])
        tokyo = datetime.datetime.fromisoformat(row["due"][:19]) + datetime.timedelta(hours=9)
        when = tokyo.strftime("%a %H:%M:%S")
        self.assertIn(when, shown)
        reported = self.one.ask("why", "tick", when)
        self.assertEqual((reported["due"], reported["outcome"]), (row["due"], "ok"))
        self.assertIn("DUE (Berlin)", self.one.run("runs", "tick", "--zone", "Europe/Berlin").stdout)

    def test_time_in_dst_gap_is_explained(self):
        for job, what in (("after-gap", "it is due right after the jump (gap: run-after)"),
                          ("skips", "that run is skipped (gap: skip)"),
                          ("hourly", "it runs hourly by elapsed time, so no run is skipped"),
                          ("noon", "it would not be due at that time of day")):
            output = self.why(job, GAP)
            self.assertIn("02:30 does not exist (the clock jumps 02:00 -> 03:00)", output)
            self.assertIn(what, output)
            answer = self.one.ask("why", job, GAP)
            self.assertIn(what, answer["note"])
            self.assertEqual(answer["due"], "2055-03-28T01:00:00.000Z")
            self.assertEqual(answer["is_due"], job == "after-gap")
        self.assertIsNone(self.one.ask("why", "noon", "2055-03-27 02:30")["note"])

    def test_ambiguous_dst_time_is_explained(self):
        for job, what in (("once", "it is due the first time only (overlap: once)"),
                          ("twice", "it is due both times"), ("hourly", "it is due both times"),
                          ("noon", "it is not due at either time")):
            output = self.why(job, OVERLAP)
            self.assertIn("02:30 occurs twice (the clock goes back 03:00 -> 02:00): this is the first", output)
            self.assertIn(what, output)
        self.assertIn("the second is 2055-10-31T02:30:00.000+01:00", self.why("twice", OVERLAP))
        second = self.one.ask("why", "twice", "2055-10-31T02:30:00+01:00")
        self.assertEqual((second["due"], second["is_due"], second["note"]), ("2055-10-31T01:30:00.000Z", True, None))

    def test_from_option_explains_dst_adjustment(self):
        answer = self.one.run("next", "after-gap", "--from", GAP)
        self.assertIn("--from: 02:30 does not exist (the clock jumps 02:00 -> 03:00); using the time right after the jump",
                      answer.stderr)
        answer = self.one.run("next", "after-gap", "--from", OVERLAP)
        self.assertIn("--from: 02:30 occurs twice (the clock goes back 03:00 -> 02:00): this is the first",
                      answer.stderr)


class WhatJobsWaitFor(fleet_case.FleetCase):
    def setUp(self):
        self.one = self.fleet.first_node()
        self.one.add("a", "--every", "30d", "--shell", "test ! -e " + self.fleet.path("broken"))
        self.one.add("b", "--after", "a", "--", "true")

    def break_a(self):
        open(self.fleet.path("broken"), "w", encoding="utf-8").close()
        self.one.run("run", "a", "--wait", status=fleet.FAILED)
        return self.one.ended("a", "failed")[0]

    def wait_for_b(self):
        self.one.run("run", "a", "--wait")
        return fleet.wait_until(lambda: self.one.ended("b", "ok"), 30, "a triggered b")[0]

    def test_run_without_due_time_is_found_by_its_displayed_time(self):
        row = self.wait_for_b()
        for size in (len("2055-01-10T12:00"), len("2055-01-10T12:00:00"), len(row["due"])):
            reported = self.one.ask("why", "b", row["due"][:size].rstrip("Z") + "Z")
            self.assertEqual((reported["run"], reported["outcome"]), (row["run"], "ok"))

    def test_why_explains_untriggered_downstream_job(self):
        failed = self.break_a()
        for time in ((), (failed["due"],), (failed["ended"],)):
            output = self.one.run("why", "b", *time).stdout
            self.assertIn("upstream job a failed at ", output)
            self.assertIn("(exit 1); b runs only if it succeeds", output)
            reported = self.one.ask("why", "b", *time)
            self.assertEqual((reported["upstream"]["job"], reported["upstream"]["outcome"]), ("a", "failed"))
            self.assertEqual(reported["upstream"]["ended"], failed["ended"])
            self.assertIsNone(reported["run"])
        reported = self.one.ask("why", "b")
        self.assertEqual((reported["outcome"], reported["chain_run"]["outcome"]), ("skipped", "failed"))

    def test_why_explains_job_that_has_not_run_since(self):
        row = self.wait_for_b()
        self.break_a()
        output = self.one.run("why", "b").stdout
        self.assertTrue(output.startswith("skipped: not triggered"), output)
        self.assertIn("upstream job a failed at ", output)
        reported = self.one.ask("why", "b", row["due"])
        self.assertEqual((reported["outcome"], reported["upstream"]), ("ok", None))

    def test_unscheduled_job_shows_what_it_waits_for(self):
        self.assertIn("it has no time-based schedule: after a", self.one.run("why", "b", "2020-02-02 02:02").stdout)

    def test_pause_is_shown_with_author_end_and_note(self):
        self.one.add("tick", "--every", "1s", "--", "true")
        self.one.run("pause", "tick", "--until", "2100-01-02 03:04", "--note", "disk is being replaced \u2014 ask Ann")
        self.one.run("pause", "tick", "--note", "the second")
        due = self.one.ask("next", "tick", "--count", "1")[0]
        fleet.wait_until(lambda: self.one.status()["time"] > due, 20, "the job is due")
        reason = self.one.ask("why", "tick", due)["reason"]
        who = self.one.ask("show", "tick")["pauses"][0]["by"]
        self.assertEqual(reason, f"paused by {who} until 2100-01-02T03:04:00.000Z: "
                         "disk is being replaced \u2014 ask Ann (the first of 2 pauses)")


if __name__ == "__main__":
    fleet_case.main()
