# test_key_quarantine.py - a restricted key that keeps crashing the network process is quarantined, and can be revoked.
import os

import fleet
import fleet_case
import needs
import test_quarantine as records

HOUR_MS = 3600 * 1000


@needs.hooks
class KeyQuarantine(fleet_case.FleetCase):
    set_point, restart_with, status, expect = (getattr(records.Quarantine, name) for name in ("set_point", "restart_with", "status", "expect"))

    def setUp(self):
        self.one = self.fleet.first_node()
        self.guest, self.other = (("--operator", self.one.operator(name, "--namespace", name, *fleet.USER)) for name in ("guest", "other"))
        self.one.add("other/job", *self.other, "--", "true")
        self.one.add("own", "--", "true")

    def crash_on_the_guests_jobs(self):
        for number in range(8):  # one at a time, they would take 16 crashes
            self.one.add(f"guest/j{number}", "--every", "1h", *self.guest, "--", "true")
        self.restart_with(self.one, "compile guest/j abort")
        self.expect(self.one, "key guest are quarantined on one")

    def crash_count(self):
        return self.one.log_text().count("was killed by signal")

    def revoke_and_await_reload(self):
        held = self.one.network_process()
        self.one.run("key", "revoke", "guest")
        fleet.wait_until(lambda: self.one.find_network_process() not in (held, None), 60, "the node reloads")
        self.one.wait_ready()

    def test_only_the_blamed_key_is_quarantined(self):
        self.crash_on_the_guests_jobs()
        self.assertEqual(self.crash_count(), 3)
        self.one.run("run", "own", "--wait")
        self.one.run("run", "other/job", "--wait", *self.other)
        self.assertIn("its key is quarantined on one", self.one.run("show", "guest/j7").stdout)
        self.assertEqual(self.status(self.one).count("quarantined on"), 1)
        self.one.run("rm", "guest/j7")

    def test_the_keys_events_still_start_the_owners_jobs(self):
        self.one.add("guest/owners", "--event", "guest/go", "--", "true")
        self.crash_on_the_guests_jobs()
        self.one.run("emit", "guest/go", "--wait", *self.guest)

    def test_revocation_causes_no_further_crash(self):
        self.crash_on_the_guests_jobs()
        self.revoke_and_await_reload()
        self.one.run("run", "own", "--wait")
        self.assertEqual(self.crash_count(), 3)
        self.assertNotIn("quarantined", self.status(self.one))

    def test_crashes_on_the_owners_jobs_blame_no_key(self):
        for name in "bad/a", "bad/b", "bad/c":
            self.one.add(name, "--every", "1h", "--", "true")
        self.restart_with(self.one, "compile bad/ abort")
        fleet.wait_until(lambda: self.status(self.one).count("quarantined on one, whose") == 3, 120, "each job is quarantined")
        self.assertEqual(self.status(self.one).count("quarantined on"), 3)
        self.one.run("run", "other/job", "--wait", *self.other)

    def test_it_ends_after_an_hour_and_returns_with_one_crash(self):
        self.crash_on_the_guests_jobs()
        self.one.stop()
        self.one.environment["KATYDID_CLOCK_OFFSET_MS"] = str(HOUR_MS - 20000)
        self.one.start(wait=False)
        fleet.wait_until(lambda: self.crash_count() == 4, 60, "the guest's jobs are compiled again")
        self.expect(self.one, "key guest are quarantined on one")
        self.assertEqual(self.crash_count(), 4)

    def test_another_node_takes_the_keys_jobs(self):
        two = self.fleet.join("two", self.one)
        self.one.add("guest/z", "--event", "guest/go", "--prefer", "one", *self.guest, "--", "true")
        self.crash_on_the_guests_jobs()
        self.expect(two, "key guest are quarantined on one")
        two.run("emit", "guest/go", *self.guest)
        runs = fleet.wait_until(lambda: two.ended("guest/z", "ok"), 90, "the guest's job runs")
        self.assertEqual([run["node"] for run in runs], ["two"])
        self.one.run("run", "own", "--wait")

    def submit(self, *key):
        self.one.run("submit", "--batch", "guest/batch", "--each-line", "-", *fleet.USER, *key, "--", "sleep", stdin="600\n0\n")

    def test_a_task_can_be_cancelled_while_no_node_owns_its_batch(self):
        self.restart_with(self.one, "")
        self.one.wait_ready()
        marker = self.fleet.path("stopped")
        self.one.run("submit", "--batch", "guest/batch", "--each-line", "-", *fleet.USER, *self.guest, "--shell",
                     f"trap 'touch {marker}; exit' TERM; touch {marker}.ready; sleep 600 & wait", stdin="1\n")
        fleet.wait_until(lambda: os.path.exists(marker + ".ready"), 30, "the task runs")
        for number in range(4):
            self.one.add(f"guest/j{number}", "--every", "1h", *self.guest, "--", "true")
        self.set_point(self.one, "compile guest/j abort")
        self.one.kill_network_process()
        self.expect(self.one, "key guest are quarantined on one")
        self.one.run("cancel", "guest/batch:1")
        fleet.wait_until(lambda: os.path.exists(marker), 30, "the task is stopped")

    def test_definitions_that_crash_in_spite_of_it_are_not_read(self):
        for number in range(8):  # one at a time, they would take 32 crashes
            self.one.add(f"guest/j{number}", "--every", "1h", *self.guest, "--", "true")
        self.restart_with(self.one, "update guest/j abort")
        self.expect(self.one, "key guest are quarantined on one")
        self.assertEqual(self.crash_count(), 4)
        self.one.run("run", "other/job", "--wait", *self.other)
        self.assertIn("takes no more", " ".join(self.one.run("emit", "guest/go", *self.guest, status=fleet.FAILED).stderr.split()))
        self.revoke_and_await_reload()
        self.one.run("run", "own", "--wait")
        self.assertEqual(self.crash_count(), 4)
        self.assertRegex(self.status(self.one), r"neither lists nor exports \d jobs of key guest")

    def test_a_crash_on_a_deletion_blames_its_signer(self):
        self.one.add("guest/job", *self.guest, "--", "true")
        self.restart_with(self.one, "stop * abort")
        for _ in range(3):
            self.one.wait_ready()
            self.one.run("rm", "guest/job", *self.guest, status=None)
        self.expect(self.one, "key guest are quarantined on one")
        self.one.run("run", "other/job", "--wait", *self.other)

    def test_two_blamed_keys_count_as_all(self):
        second = "--operator", self.one.operator("guest2", "--namespace", "guest2", *fleet.USER)
        for number in range(8):
            self.one.add(f"guest/j{number}", "--every", "1h", *self.guest, "--", "true")
            self.one.add(f"guest2/j{number}", "--every", "1h", *second, "--", "true")
        self.restart_with(self.one, "compile guest abort")
        self.expect(self.one, "the jobs of all keys with limits are quarantined on one")
        self.assertIn("its key is quarantined on one", self.one.run("show", "other/job").stdout)
        self.revoke_and_await_reload()
        self.one.run("run", "other/job", "--wait", *self.other)

    def test_a_request_about_the_owners_job_blames_its_signer(self):
        self.submit()
        self.one.run("cancel", "guest/batch:1", *self.guest)
        self.restart_with(self.one, "tasks * abort")
        self.expect(self.one, "key guest are quarantined on one")
        self.revoke_and_await_reload()
        self.assertEqual(self.crash_count(), 3)

    def crash_without_a_mark(self, how):
        # The watchdog also kills a process that got no processor time, which is no crash. So this reads the crash log,
        # which holds the saved crashes and one empty entry.
        log = os.path.join(self.one.directory, "net", "crashes")
        entry_size = os.path.getsize(log)
        self.restart_with(self.one, f"step * {how}")
        fleet.wait_until(lambda: os.path.getsize(log) > 3 * entry_size, 120, "three crashes are saved")
        self.set_point(self.one, "")
        self.one.wait_ready()

    def test_a_key_that_is_granted_afterwards_is_not_quarantined(self):
        for name in "guest", "other":
            self.one.run("key", "revoke", name)
        self.crash_without_a_mark("abort")
        late = ("--operator", self.one.operator("late", "--namespace", "late", *fleet.USER))
        self.one.add("late/job", *late, "--", "true")
        self.one.run("run", "late/job", "--wait", *late)

    def test_revocation_ends_a_hang_that_no_record_explains(self):
        self.one.add("other/listener", "--event", "other/go", *self.other, "--", "true")
        self.crash_without_a_mark("spin")
        self.expect(self.one, "the jobs of all keys with limits are quarantined on one")
        self.one.run("run", "own", "--wait")
        self.one.run("emit", "other/go", *self.other)
        self.assertEqual(self.one.ended("other/listener"), [])
        self.revoke_and_await_reload()
        fleet.wait_until(lambda: self.one.ended("other/listener", "ok"), 60, "the other key's event has waited")


if __name__ == "__main__":
    fleet_case.main()
