# test_kill.py - SIGKILL at random moments loses no acknowledged change, and every due time gets an outcome.
import os
import random
import sqlite3
import time

import fleet
import history
import load
import processes
import fleet_case
import three_nodes


class RunRecovery(fleet_case.FleetCase):
    """Tests what happens to a run in progress when one of the agent's processes dies."""

    def setUp(self):
        self.node = self.fleet.first_node()
        self.mark = self.fleet.path("mark")

    def start_slow_job(self, *options):
        """Starts a job that writes a line on startup and then runs for three seconds."""
        self.node.add("slow", "--every", "30d", *options, "--shell",
                      f"echo begin; echo $$ >> {self.mark}; sleep 3; echo end")
        self.node.run("run", "slow")
        return int(fleet.wait_until(self.starts, 30, "the job runs")[0])

    def starts(self):
        if not os.path.exists(self.mark):
            return []
        with open(self.mark, encoding="ascii") as file:
            return file.read().split()

    def ended(self):
        return fleet.wait_until(lambda: self.node.ended("slow"), 60, "the run ended")[0]

    def test_new_network_process_adopts_running_jobs(self):
        self.start_slow_job()
        first = self.node.network_process()
        self.node.kill_network_process()
        self.node.wait_ready()
        fleet.wait_until(lambda: self.node.run("logs", "slow", status=None).stdout, 30, "its log is found at once")
        self.assertTrue(self.node.run("logs", "slow").stdout.startswith("begin\n"))
        row = self.ended()
        self.assertEqual((row["outcome"], row["attempt"]), ("ok", 1))
        self.assertEqual(self.node.run("logs", "slow").stdout, "begin\nend\n")
        self.assertEqual(len(self.starts()), 1)
        self.assertNotEqual(self.node.network_process(), first)

    def test_repeated_kills_neither_lose_nor_duplicate_output(self):
        lines, kills = fleet.count(1500, 3000), 0
        self.node.add("count", "--every", "30d", "--shell",
                      f"for i in $(seq {lines}); do echo out $i; echo err $i >&2; sleep 0.01; done")
        self.node.run("run", "count")
        fleet.wait_until(lambda: self.node.runs("count"), 30, "the run is claimed")
        rng = random.Random(1)
        while not self.node.run("status", status=None).returncode in (fleet.DONE, fleet.FAILED) or \
                not self.node.ended("count"):
            time.sleep(rng.uniform(0, 0.3))  # randomize the moment of the kill
            if kills < 6:  # the restart delay doubles with each kill
                self.node.kill_network_process()
                kills += 1
        self.assertEqual(self.node.ended("count")[0]["outcome"], "ok")
        kept = self.node.run("logs", "count").stdout.splitlines()
        for stream in ("out", "err"):
            self.assertEqual([line for line in kept if line.startswith(stream)],
                             [f"{stream} {i + 1}" for i in range(lines)])
        self.assertEqual(kills, 6)

    def test_orphaned_run_does_not_block_on_its_output(self):
        gate, done = self.fleet.path("gate"), self.fleet.path("done")
        self.node.add("much", "--every", "30d", "--shell",
                      f"echo $$ >> {self.mark}; while [ ! -e {gate} ]; do sleep 0.02; done; "
                      f"head -c 3000000 /dev/zero; head -c 3000000 /dev/zero >&2; : > {done}")
        self.node.run("run", "much")
        fleet.wait_until(self.starts, 30, "the job runs")
        self.node.run("rm", "much")
        self.node.kill_network_process()
        self.node.wait_ready()
        with open(gate, "w", encoding="ascii"):
            pass
        fleet.wait_until(lambda: os.path.exists(done), 30, "the run ends")

    def test_a_run_dies_with_its_runner_and_is_reported(self):
        job = self.start_slow_job("--on-lost", "report")
        self.node.kill_runner()
        self.assertFalse(processes.is_running(job))
        self.node.start()
        row = self.ended()
        self.assertEqual(row["outcome"], "lost")
        self.assertEqual(len(self.starts()), 1)

    def test_a_lost_run_is_repeated_by_default(self):
        self.start_slow_job()
        self.node.kill()
        self.node.start()
        row = fleet.wait_until(lambda: self.node.ended("slow", "ok"), 60, "the run was repeated")[0]
        self.assertEqual(row["attempt"], 2)
        self.assertEqual(len(self.starts()), 2)


class Ranges(fleet_case.FleetCase):
    """Runs of a job that is due every second are written in batches every 10 s. A crash must not lose a batch."""

    def setUp(self):
        self.node, self.mark = self.fleet.first_node(), self.fleet.path("mark")
        self.node.add("tick", "--every", "1s", "--shell", f"echo $KATYDID_DUE >> {self.mark}")

    def ran(self):
        if not os.path.exists(self.mark):
            return []
        with open(self.mark, encoding="ascii") as file:
            return [history.ms_of(line) for line in file.read().split()]

    def wait_for_more(self, count):
        before = len(self.ran())
        fleet.wait_until(lambda: len(self.ran()) >= before + count, 60, f"the job ran {count} more times")

    def count_records(self):
        """Returns the number of claims, results and skip records in the database of a stopped agent."""
        store = sqlite3.connect(os.path.join(self.node.directory, "net", "katydid.db"))
        counted = dict(store.execute("SELECT kind, COUNT(*) FROM ledger GROUP BY kind").fetchall())
        store.close()
        return [counted.get(kind, 0) for kind in (64, 66, 67)]

    def test_per_second_runs_are_stored_as_ranges(self):
        self.wait_for_more(31)
        self.node.stop()
        claims, results, verdicts = self.count_records()
        ran = len(self.ran())
        self.report("records of claims and of results", f"{claims} + {results}", f"for {ran} runs", "1 of 10 s each")
        self.assertEqual(verdicts, 0)
        self.assertLessEqual(results, ran / 10 + 3)
        self.assertLessEqual(claims, ran / 10 + 3)

    def test_kill_loses_no_buffered_result(self):
        self.wait_for_more(6)
        self.node.kill_network_process()
        self.wait_for_more(16)
        self.node.kill()
        held = self.ran()
        self.node.start()
        rows = fleet.wait_until(lambda: self.settled(held[-1]), 60, "all runs are reported")
        again = [due for due in held[:-1] if self.ran().count(due) > 1]
        self.assertEqual(again, [], "a finished run was repeated")
        outcomes = {due: row["outcome"] for due, row in history.due_times(rows)}
        for due in held[:-1]:  # the last run may have been killed in progress
            self.assertEqual(outcomes[due], "ok", f"due {history.text_of(due)}")
        self.wait_for_more(12)
        self.node.stop()
        _, results, _ = self.count_records()
        self.report("records of results", results, f"for {len(self.ran())} runs and two kills")
        self.assertLessEqual(results, len(self.ran()) / 2)

    def settled(self, until_ms):
        rows = self.node.runs("tick")
        is_open = [row for due, row in history.due_times(rows) if due <= until_ms and row["outcome"] is None]
        return None if is_open else rows


class RandomKills(fleet_case.FleetCase):
    def test_nothing_acknowledged_is_lost(self):
        rng = fleet.seeded_random()
        node, mark = self.fleet.first_node(), three_nodes.Mark(self.fleet.path("mark"))
        node.add("tick", "--every", "1s", "--shell", mark.line)
        node.add("long", "--every", "3s", "--busy", "skip", "--shell", "echo begin; sleep 2; echo end")
        operator = load.Load(node)
        operator.start()
        rounds = fleet.count(40, 200)
        for _ in range(rounds):
            time.sleep(rng.uniform(0.05, 1.5))  # randomize the moment of the kill
            self.kill_victim(node, rng.choice(("runner", "network process", "both")))
        operator.finish()
        node.wait_ready()
        self.assertEqual(operator.losses(node, "tick", "long"), [])
        self.check_history(node, mark)
        self.report("kill -9 of a loaded node", rounds, "rounds", "200")
        self.report("acknowledged changes lost", 0, "", "0")

    def kill_victim(self, node, victim):
        if victim == "network process":
            pid = node.find_network_process()
            if pid:
                processes.send(pid, 9)
            return
        node.kill() if victim == "both" else node.kill_runner()
        node.start(wait=False)

    def check_history(self, node, mark):
        for job, period_ms in (("tick", 1000), ("long", 3000)):
            now_ms = history.ms_of(node.status()["time"])
            # Asserts that everything due before the last agent start soon gets an outcome without operator action.
            rows = fleet.wait_until(lambda: self.settled(node, job, now_ms), 60, f"every due time of {job} has an outcome")
            due_count = history.check_every_due_time_once(rows, period_ms)
            history.check_never_early(rows)
            self.report(f"due times of {job}, each with one outcome", due_count, str(history.outcomes(rows)))
        rows = node.runs("tick")
        mark.check_ran(rows, [node])
        dues = [due for due, _, _, _ in mark.starts()]
        for due, row in history.due_times(rows):
            if row["attempt"] == 1 and row["outcome"] == "ok":
                self.assertEqual(dues.count(due), 1, f"{row} ran {dues.count(due)} times")

    def settled(self, node, job, until_ms):
        rows = node.runs(job)
        dues = history.due_times(rows)
        is_settled = dues and dues[-1][0] > until_ms and not [
            row for due, row in dues if due <= until_ms and row["outcome"] is None]
        return [row for row in rows if row["outcome"]] if is_settled else None


if __name__ == "__main__":
    fleet_case.main()
