# test_files_not_lost.py - file triggers lose no change to a stop, crash, edit, pause, full queue or large folder.
import contextlib
import glob
import json
import os
import pathlib
import signal
import time

import fleet
import fleet_case
import needs


class FilesNotLost(fleet_case.FleetCase):
    def setUp(self):
        self.one = self.fleet.node("one")
        self.one.init()
        self.one.start("--slots", "1")
        self.folder, self.seen, self.gate = (self.fleet.path(name) for name in ("in", "seen", "gate"))
        self.until_gate = f"until [ -e {self.gate} ]; do sleep 0.1; done"
        os.mkdir(self.folder, 0o755)
        pathlib.Path(self.seen).touch()
        os.chmod(self.seen, 0o666)

    def add(self, *options, path=None, before=":", quiet="100ms", user=fleet.LOGIN):
        self.one.run("add", "ingest", "--file", path or self.folder, "--quiet-for", quiet, "--node", "one", "--user", user,
                     *options, "--shell", f'{before}; echo "$KATYDID_FILE" >> {self.seen}')
        self.wait_watched()

    def wait_watched(self):
        """The header of a state, which names the job, is written again after the first listing."""
        def is_watched():
            with contextlib.suppress(FileNotFoundError):
                return any(path.read_bytes().count(b"main/") > 1 for path in pathlib.Path(self.one.directory, "runner").glob("watch-*"))
            return False
        fleet.wait_until(is_watched, 20, "the path is watched")

    def wait_only_watched(self, name):
        def is_only():
            with contextlib.suppress(FileNotFoundError):
                states = [path.read_bytes() for path in pathlib.Path(self.one.directory, "runner").glob("watch-*")]
                return len(states) == 1 and self.fleet.path(name).encode() in states[0]
            return False
        fleet.wait_until(is_only, 20, f"only {name} is watched")

    def state(self):
        """Returns the size, without preallocated zeroes, and the modification time of each trigger's state on disk."""
        found = []
        for path in glob.glob(os.path.join(self.one.directory, "runner", "watch-*")):
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
                found.append((len(file.read().rstrip(b"\0")), os.fstat(file.fileno()).st_mtime_ns))
        return found

    def write(self, name):
        pathlib.Path(self.folder, name).write_text("x", encoding="utf-8")

    def handled(self):
        return sorted(os.path.basename(line) for line in pathlib.Path(self.seen).read_text(encoding="utf-8").splitlines())

    def expect(self, *names):
        """Waits until the job has been given these files, each once, and no others."""
        fleet.wait_until(lambda: len(self.handled()) >= len(names), 60, f"{len(names)} files are handled")
        self.assertEqual(self.handled(), sorted(names))

    def wait_idle(self):
        fleet.wait_until(lambda: all(row["outcome"] for row in self.one.runs("ingest")), 30, "all runs have ended")

    def wait_open_run(self):
        fleet.wait_until(lambda: any(not row["outcome"] for row in self.one.runs("ingest")), 30, "a run is claimed")

    def write_and_wait(self, name):
        before = self.state()
        self.write(name)
        fleet.wait_until(lambda: self.state() != before, 30, "the change is on disk")

    def test_a_later_file_does_not_make_up_for_one_whose_command_did_not_start(self):
        program = pathlib.Path(self.fleet.path("program"))
        self.one.add("ingest", "--file", self.folder, "--quiet-for", "100ms", "--node", "one", "--", str(program))
        self.wait_watched()
        self.write("first")
        failed, = fleet.wait_until(lambda: [row for row in self.one.runs("ingest") if row["outcome"] == "failed"], 30, "the run fails")
        program.write_text(f'#!/bin/sh\necho "$KATYDID_FILE" >> {self.seen}\n', encoding="utf-8")
        program.chmod(0o755)
        self.write("second")
        self.expect("second")
        self.wait_idle()
        self.assertIn("--dropped", self.one.run("status", status=fleet.FAILED).stdout)
        self.one.run("retry", failed["run"], "--wait")
        self.expect("first", "second")
        fleet.wait_until(lambda: self.one.run("status", status=None).returncode == 0, 30, "the report ends")

    def test_cancel_covers_earlier_changes_only(self):
        started = self.fleet.path("started")
        self.add(before=f"touch {started}; {self.until_gate}")
        self.write("running")
        fleet.wait_until(lambda: os.path.exists(started), 30, "the first run has started")
        self.write("claimed")
        fleet.wait_until(lambda: len(self.one.runs("ingest")) == 2, 30, "the second run is claimed")
        self.write_and_wait("pending")
        self.one.run("cancel", "ingest")
        fleet.wait_until(lambda: len(self.one.ended("ingest", "cancelled")) == 3, 30, "all three are cancelled")
        self.one.run("pause", "ingest")
        self.write("paused")
        fleet.wait_until(lambda: self.one.run("cancel", "ingest") and len(self.one.ended("ingest", "cancelled")) == 4, 30,
                         "the change is cancelled during the pause")
        self.write("later")
        os.mkdir(self.gate)
        self.one.run("resume", "ingest")
        self.expect("later")

    def test_stop_pause_and_edit(self):
        self.write("older-than-the-job")
        self.add()
        self.one.stop()
        self.write("stopped")
        self.one.start()
        self.expect("stopped")
        self.wait_idle()
        self.one.run("pause", "ingest")
        self.write("paused")
        self.one.kill()
        self.one.start()
        self.one.run("resume", "ingest")
        self.expect("stopped", "paused")
        self.one.run("set", "ingest", "--quiet-for", "1h")
        self.write("edited")
        self.one.run("set", "ingest", "--quiet-for", "200ms")
        self.expect("stopped", "paused", "edited")
        self.one.run("rm", "ingest")
        fleet.wait_until(lambda: not self.state(), 20, "the state is deleted with the job")

    def test_files_of_a_replaced_or_removed_trigger_are_recorded_as_missed(self):
        self.add()
        self.one.run("pause", "ingest")
        other = self.fleet.path("other")
        os.mkdir(other, 0o755)
        missed = lambda: [row["reason_code"] for row in self.one.ended("ingest", "missed")]
        for count, edit in enumerate((("--file", other), ("--unset", "file", "--every", "30d")), 1):
            self.wait_watched()  # a file from before the first scan is no change
            before = self.state()
            self.write("a" * 250)
            fleet.wait_until(lambda: self.state()[0][0] > before[0][0] + 250, 20, "the change is saved")
            self.one.run("set", "ingest", *edit)
            fleet.wait_until(lambda: missed() == ["watch_dropped"] * count, 20, "the change is recorded")
            fleet.wait_until(lambda: len(self.state()) == 2 - count, 20, "the old state is deleted")
            self.folder = other
        self.one.run("resume", "ingest")
        self.one.run("status", status=1)

    def test_files_that_arrive_during_a_typo_in_the_path_run_after_its_correction(self):
        self.add()
        self.write("before")
        self.expect("before")
        self.wait_idle()
        for typo in ("inn", "inm"):
            self.one.run("set", "ingest", "--file", self.fleet.path(typo))
            self.wait_only_watched(typo)
            self.write(typo)
        self.one.run("set", "ingest", "--file", self.folder)
        self.expect("before", "inn", "inm")

    def test_files_that_arrive_before_the_first_path_is_corrected_run(self):
        self.write("older-than-the-job")
        self.add(path=self.fleet.path("inn"))
        self.write("early")
        self.assertIn("start no run", self.one.run("set", "ingest", "--file", self.folder).stderr)
        self.expect("early")

    def test_a_folder_that_moves_and_returns_repeats_no_file(self):
        def watch(path):
            job = {"file": [{"path": path}, {"path": f"{path}.later"}], "node": "one", "user": fleet.LOGIN,
                   "shell": f'echo "$KATYDID_FILE" >> {self.seen}'}
            self.one.run("apply", "-", stdin=json.dumps({"katydid": 1, "jobs": {"ingest": job}}))
        watch(self.folder)
        self.write("1")
        self.expect("1")
        home = self.folder
        for count, path in enumerate((self.fleet.path("moved"), home), 2):
            self.wait_idle()
            os.rename(self.folder, path)
            self.folder = path
            watch(path)
            self.write(str(count))
            self.expect(*"123"[:count])

    def test_a_corrected_pattern_repeats_no_file(self):
        self.add("--file-match", "*.csv")
        self.write("done.csv")
        self.expect("done.csv")
        self.assertNotIn("start no run", self.one.run("set", "ingest", "--file-match", "*.cvs").stderr)
        self.write("typo.cvs")
        self.expect("done.csv", "typo.cvs")
        self.write("meanwhile.csv")
        self.one.run("set", "ingest", "--file-match", "*.csv")
        self.expect("done.csv", "typo.cvs", "meanwhile.csv")

    def test_files_that_another_node_has_handled_do_not_run_again(self):
        two = self.fleet.join("two", self.one)
        self.add()
        self.one.run("set", "ingest", "--file", self.fleet.path("inn"))
        self.wait_only_watched("inn")
        self.one.run("set", "ingest", "--file", self.folder, "--node", "two")
        fleet.wait_until(lambda: not self.state(), 20, "the old state is deleted")
        time.sleep(2)  # for a beat of the runner, which finds the job placed elsewhere
        os.kill(self.one.runner, signal.SIGSTOP)  # no further beat before the edit, as on an idle node
        self.write("there")
        self.expect("there")
        self.assertIn("start no run", two.run("set", "ingest", "--node", "one").stderr)
        fleet.wait_until(lambda: self.one.ask("show", "ingest")["definition"]["version"] == 4, 20, "the edit has arrived")
        os.kill(self.one.runner, signal.SIGCONT)
        self.wait_watched()
        self.write("here")
        fleet.wait_until(lambda: "here" in self.handled(), 20, "the new file is handled")
        self.assertEqual(self.handled().count("there"), 1)

    def test_unsettled_files_of_a_replaced_trigger_are_recorded_as_missed(self):
        self.add(quiet="1h")
        self.one.stop()
        self.write("stopped")
        self.one.start()
        with open(os.path.join(self.folder, "upload"), "wb"):
            self.one.run("set", "ingest", "--file", self.fleet.path("other"))
            missed = fleet.wait_until(lambda: self.one.ended("ingest", "missed"), 20, "the changes are recorded")
        self.assertIn("before 2 changed files", missed[0]["reason"])
        self.one.run("set", "ingest", "--unset", "file", "--every", "30d")  # nothing has changed there
        fleet.wait_until(lambda: not self.state(), 20, "the old states are deleted")
        self.assertEqual(len(self.one.runs("ingest")), 1)

    def test_files_of_a_job_that_moves_to_another_node_are_recorded_as_missed(self):
        two = self.fleet.join("two", self.one)
        self.add(quiet="1h")
        self.write("unsettled")
        self.one.run("set", "ingest", "--file", self.fleet.path("other"), "--node", "two")
        missed = fleet.wait_until(lambda: two.ended("ingest", "missed"), 20, "the change is recorded")
        self.assertIn("before 1 changed files", missed[0]["reason"])
        fleet.wait_until(lambda: not self.state(), 20, "the old state is deleted")
        self.one.run("set", "ingest", "--file", self.folder, "--node", "one")
        self.wait_watched()
        self.write("only the node changes")
        self.one.run("set", "ingest", "--node", "two")
        fleet.wait_until(lambda: len(two.ended("ingest", "missed")) == 2, 20, "the change is recorded")

    def test_dropped_files_are_recorded_under_their_own_trigger(self):
        self.fleet.join("two", self.one)
        self.add("--every", "30d", quiet="1h")
        self.one.run("set", "ingest", "--every", "31d")  # a second schedule
        self.write("unsettled")
        self.one.run("set", "ingest", "--node", "two")
        [missed] = fleet.wait_until(lambda: self.one.ended("ingest", "missed"), 20, "the change is recorded")
        self.assertEqual(missed["trigger"]["index"], 1)
        self.assertIn(self.folder, missed["trigger"]["text"])

    @needs.root
    def test_failed_last_scan_is_recorded_even_after_a_crash(self):
        self.add(quiet="1h", user="nobody")
        os.chmod(self.folder, 0o700)
        self.one.run("set", "ingest", "--unset", "file", "--every", "30d")
        self.one.kill()
        self.one.start()
        missed = fleet.wait_until(lambda: self.one.ended("ingest", "missed"), 20, "the failed scan is recorded")
        self.assertEqual([row["reason_code"] for row in missed], ["watch_dropped_unchecked"])

    def test_oldest_kept_file_list_is_evicted(self):
        self.add(quiet="1ms", before=f"test -e {self.gate} || exit 1")
        failed = lambda: self.one.ended("ingest", "failed")
        for number in range(33):
            os.mknod(f"{self.folder}/{number}")
            fleet.wait_until(lambda: len(failed()) > number, 20, "the run fails")
        oldest, second = (row["run"] for row in sorted(failed(), key=lambda row: row["started"])[:2])
        time.sleep(2.5)  # the last batch is settled within a second or two
        pathlib.Path(self.gate).touch()
        self.one.run("retry", second, "--wait")
        self.assertEqual(self.one.ask("retry", oldest, "--wait", status=fleet.FAILED)["reason_code"], "files_not_kept")
        self.expect("1")

    def test_run_that_waits_for_a_slot(self):
        self.one.add("other", "--event", "never", "--on-lost", "report", "--shell", self.until_gate)
        self.one.run("run", "other")
        self.add()
        self.write("a")
        self.wait_open_run()
        self.write("b")
        self.one.run("pause", "ingest")
        fleet.wait_until(lambda: any(run["waits_for_code"] == "waits_for_resume" for run in self.one.ask("queue")["items"][0]["runs"]),
                         30, "the pause holds the run")
        self.one.run("resume", "ingest")
        self.wait_open_run()
        fleet.wait_until(lambda: any(row["waited_ms"] > 1500 and not row["outcome"] for row in self.one.runs("ingest")), 30,
                         "the run has waited for longer than its new limit")
        self.one.run("set", "ingest", "--quiet-for", "200ms", "--wait-limit", "1s")
        codes = lambda: {row["reason_code"] for row in self.one.ended("ingest", "missed")}
        self.assertEqual(fleet.wait_until(codes, 30, "a run gives up waiting"), {"wait_limit_queue"})
        never_started = self.one.ended("ingest", "missed")[0]["run"]
        self.assertIn("never started", self.one.run("retry", never_started, status=fleet.FAILED).stderr)
        self.one.run("set", "ingest", "--unset", "wait-limit")
        self.wait_open_run()
        self.assertEqual(self.handled(), [])
        self.one.kill()
        self.one.start()
        self.expect("a", "b")

    def test_run_and_retry_that_are_cut_off(self):
        begun = self.fleet.path("begun")
        self.add("--retry", "1", "--retry-delay", "3s", before=f'[ $KATYDID_ATTEMPT != 1 ] || exit 1; touch {begun}; {self.until_gate}')
        self.write("a")
        fleet.wait_until(lambda: self.one.ended("ingest", "failed"), 30, "the first attempt fails")
        self.one.stop()
        self.one.start()
        fleet.wait_until(lambda: os.path.exists(begun), 30, "the retry runs")
        self.one.kill()
        pathlib.Path(self.gate).touch()
        self.one.start()
        self.expect("a")

    def test_large_folder_and_no_writes_while_idle(self):
        for number in range(20000):
            os.mknod(f"{self.folder}/old-{number}")
        self.add()
        names = [f"new-{number}" for number in range(2500)]
        for name in names:
            self.write(name)
        self.expect(*names)
        self.wait_idle()
        time.sleep(2.5)  # the last batch is settled within a second or two
        before = self.state()
        self.one.run("restart")
        time.sleep(2.5)
        self.assertEqual(self.state(), before)
        self.expect(*names)

    def test_more_runs_than_the_runner_remembers_at_once(self):
        self.add(quiet="1ms")
        names = [f"{number:03}" for number in range(fleet.count(20, 300))]
        for count, name in enumerate(names):
            self.write(name)
            self.expect(*names[:count + 1])

    def check_open_file(self):
        with open(os.path.join(self.folder, "upload"), "wb", buffering=0) as upload:
            self.write("first")
            self.expect("first")
            upload.write(b"x")
            self.write("second")
            self.expect("first", "second")
        self.expect("first", "second", "upload")

    def test_open_file_is_not_ready(self):
        self.add()
        self.check_open_file()

    @needs.root
    def test_open_file_of_another_user_is_not_ready(self):
        self.add(user="nobody")
        self.check_open_file()

    def test_deletion_counts_only_when_asked_for(self):
        self.add(before=f'mv "$KATYDID_FILE" {self.fleet.path("done")}')
        self.write("a")
        self.expect("a")
        self.write("b")
        self.expect("a", "b")
        time.sleep(1)
        self.expect("a", "b")

    def test_value_of_the_kernel_is_polled_and_a_device_is_refused(self):
        self.add(path=f"/proc/{os.getpid()}/comm")
        pathlib.Path("/proc/self/comm").write_text("changed", encoding="utf-8")
        self.expect("comm")
        self.one.add("device", "--file", "/dev/null", "--node", "one", "--", "true")
        codes = lambda: [row["problem_code"] for row in self.one.ask("jobs") if row["name"] == "device"]
        fleet.wait_until(lambda: codes() == ["watch_special_file"], 20, "the device is reported")
        self.one.run("status", status=1)


if __name__ == "__main__":
    fleet_case.main()
