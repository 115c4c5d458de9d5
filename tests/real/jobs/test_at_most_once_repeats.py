# test_at_most_once_repeats.py - retries, backfills and second triggers must not repeat the work of an at-most-once job.
import pathlib
import time

import fleet
import fleet_case
import voter_case


class Repeats(voter_case.VoterCase):
    def setUp(self):
        super().setUp()
        self.set_voters()
        self.hold, self.fixed = (pathlib.Path(self.fleet.path(name)) for name in ("hold", "fixed"))
        self.wait = f"while [ -e {self.hold} ]; do sleep 0.1; done"

    def wait_outcome(self, outcome, count=1):
        def rows():
            return [row for row in self.nas.runs("pay") if row["outcome"] == outcome]
        fleet.wait_until(lambda: len(rows()) >= count, 60, f"{count} runs are {outcome}")
        return rows()[0]

    def backfill(self):
        """Returns the arguments for a backfill of the last two days, which have one due time."""
        first, last = (time.strftime("%FT%TZ", time.gmtime(time.time() - hours * 3600)) for hours in (48, 1))
        return "run", "pay", "--from", first, "--until", last, "--missing"

    def fail_yesterday(self, *options, then):
        self.add("pay", "--cron", time.strftime("0 %H %d %m *", time.gmtime(time.time() - 86400)), "--timezone", "UTC", *options, then=then)
        self.nas.run(*self.backfill())
        return self.wait_outcome("failed")["run"]

    def test_run_is_repaired_once(self):
        failed = self.fail_yesterday(then=f"{self.wait}; [ -e {self.fixed} ]")
        self.hold.touch()
        self.fixed.touch()
        self.nas.run("retry", failed)
        self.wait_starts("pay", 2)
        self.assert_refused("has not ended", "retry", failed)
        self.assertIn("nothing is missing", self.nas.run(*self.backfill()).stderr)
        self.hold.unlink()
        self.wait_outcome("ok")
        self.assert_refused("succeeded", "retry", failed)
        self.assertIn("nothing is missing", self.nas.run(*self.backfill()).stderr)

    def test_successful_shard_is_not_repeated(self):
        failed = self.fail_yesterday("--shards", "2", then=f"[ $KATYDID_SHARD = 0 ] || [ -e {self.fixed} ]")
        self.assert_refused("katydid retry", *self.backfill())
        self.fixed.touch()
        self.nas.run("retry", failed, "--wait")
        self.assertIn("nothing is missing", self.nas.run(*self.backfill()).stderr)
        self.assertEqual(sorted(start.shard for start in self.starts("pay")), [0, 1, 1])

    def test_retry_survives_an_upgrade(self):
        self.hold.touch()
        gate = self.join("gate", "--worker")
        self.add("pay", "--event", "go", "--node", "gate", "--retry", "1", then=f"{self.wait}; [ $KATYDID_ATTEMPT = 2 ]")
        self.nas.run("emit", "go")
        self.wait_starts("pay", 1)
        gate.run("restart")
        self.hold.unlink()
        self.wait_starts("pay", 2)

    def test_two_triggers_start_one_run(self):
        self.add("pay", "--cron", "*/2 * * * * *", "--at", time.strftime("%FT%TZ", time.gmtime(time.time() // 2 * 2 + 10)), "--busy", "allow")
        self.wait_outcome("skipped")
        self.assert_once("pay")


if __name__ == "__main__":
    fleet_case.main()
