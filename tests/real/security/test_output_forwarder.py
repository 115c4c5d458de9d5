# test_output_forwarder.py - the agent shares no pipe with another user's processes, and their output is still complete.
import os
import pathlib
import signal

import fleet
import fleet_case
import needs
import processes

VALUE = "correct-horse-battery"


def files_of(pid):
    """Returns what the open descriptors of a process refer to, by number."""
    files = {}
    for name in os.listdir(f"/proc/{pid}/fd"):
        try:
            files[int(name)] = os.readlink(f"/proc/{pid}/fd/{name}")
        except FileNotFoundError:
            pass  # the file was closed in the meantime
    return files


@needs.root
class Case(fleet_case.FleetCase):
    def setUp(self):
        self.node = self.fleet.first_node()
        self.node.run("secret", "set", "TOKEN", "--node", self.node.name, stdin=VALUE)

    def add(self, name, script, *options):
        self.node.run("add", name, "--every", "30d", "--user", "nobody", *options, "--shell", script)

    def add_both(self, script, *options):
        """Adds the job with and without masking, and returns the names."""
        self.add("plain", script, *options)
        self.add("masked", script, "--secret", "TOKEN", *options)
        return "plain", "masked"

    def gate(self, name):
        """Returns a file, and a shell command that waits until the file exists."""
        path = pathlib.Path(self.fleet.path(name))
        return path, f"until [ -e {path} ]; do sleep 0.05; done"

    def output(self, job):
        return self.node.run("logs", job, "--raw", status=None).stdout

    def start(self, job):
        """Starts a job that prints its pid first, and returns the pid."""
        self.node.run("run", job)
        return int(fleet.wait_until(lambda: self.output(job), 30, f"{job} has started"))

    def wait_ended(self, job):
        row, = fleet.wait_until(lambda: self.node.ended(job), 60, f"{job} has ended")
        return row["outcome"], row["reason_code"]

    def wait_reaped(self, pid):
        fleet.wait_until(lambda: not os.path.exists(f"/proc/{pid}"), 30, f"process {pid} is reaped")

    def forwarders(self):
        return [pid for pid in processes.descendants_of(self.node.runner) if processes.name_of(pid) == fleet.FORWARDER]

    def forwarder_of(self, pid):
        def find():
            return [each for each in self.forwarders() if files_of(pid)[1] in files_of(each).values()]
        return fleet.wait_until(find, 30, f"process {pid} has a forwarder")[0]


class Isolation(Case):
    def assert_isolated(self, pid):
        pipes = {files_of(pid)[1], files_of(pid)[2]}
        fleet.wait_until(lambda: not pipes & set(files_of(self.node.runner).values()), 30, "the spawn has finished")
        self.assertFalse(pipes & set(files_of(self.node.network_process()).values()))

    def test_the_agent_holds_no_pipe_of_a_job(self):
        for job in self.add_both("echo $$; exec sleep 1000"):
            pid = self.start(job)
            self.assert_isolated(pid)
            forwarder = self.forwarder_of(pid)
            self.assertEqual(sorted(file.split(":")[0] for file in files_of(forwarder).values()), ["anon_inode"] + ["pipe"] * 6)
            status = pathlib.Path(f"/proc/{forwarder}/status").read_text(encoding="ascii")
            self.assertRegex(status, r"(?s)Uid:(\t65533){4}.*CapPrm:\t0+\n")
        self.add("signal", f"! kill -0 {forwarder} && ! cat /proc/{forwarder}/environ")
        self.node.run("run", "signal", "--wait")
        self.node.add("root", "--every", "30d", "--shell", "echo $$; exec sleep 1000")
        self.assertIn(files_of(self.start("root"))[1], files_of(self.node.runner).values())
        self.node.kill_runner()  # waits for the forwarders too

    def test_the_agent_holds_no_pipe_of_a_watcher(self):
        folder = pathlib.Path(self.fleet.path("inbox"))
        folder.mkdir(0o755)
        self.node.run("add", "watch", "--file", str(folder), "--quiet-for", "1ms", "--node", "one", "--user", "nobody", "--", "true")
        watcher, = fleet.wait_until(lambda: [pid for pid in processes.descendants_of(self.node.runner)
                                             if str(folder) in processes.command_of(pid)], 30, "the watcher runs")
        self.assert_isolated(watcher)
        forwarder = self.forwarder_of(watcher)
        (folder / "file").touch()
        fleet.wait_until(lambda: self.node.ended("watch", "ok"), 30, "the job runs for the file")
        self.node.run("rm", "watch")
        self.wait_reaped(forwarder)

    def test_a_stuck_forwarder_holds_up_only_its_own_output(self):
        gate, wait = self.gate("gate")
        jobs = self.add_both(f"echo $$; {wait}; seq 1000000", "--timeout", "1h")
        self.add("limited", "exec sleep 1000", "--timeout", "1s")
        pids = [self.start(job) for job in jobs]
        forwarders = [self.forwarder_of(pid) for pid in pids]
        for forwarder in forwarders:
            processes.send(forwarder, signal.SIGSTOP)
        gate.touch()
        self.node.run("run", "limited")
        self.assertEqual(self.wait_ended("limited"), ("timeout", "time_limit"))
        for job in jobs:
            self.node.run("cancel", job)
        for job, pid, forwarder in zip(jobs, pids, forwarders):
            self.assertEqual(self.wait_ended(job)[0], "cancelled")
            self.assertIn("the output may be incomplete", self.node.run("runs", job).stdout)
            self.wait_reaped(pid)
            self.wait_reaped(forwarder)

    def test_a_killed_forwarder_is_reported(self):
        gate, wait = self.gate("gate")
        self.add("job", f"echo $$; {wait}")
        forwarder = self.forwarder_of(self.start("job"))
        processes.send(forwarder, signal.SIGKILL)
        self.wait_reaped(forwarder)
        gate.touch()
        self.assertEqual(self.wait_ended("job"), ("ok", "output_incomplete"))
        self.node.run("logs", "job", status=5)


class Completeness(Case):
    def test_long_output_and_a_pattern_at_its_end(self):
        for job in self.add_both("seq 200000; printf done", "--output-limit", "4M", "--success-pattern", "done"):
            self.node.run("run", job, "--wait")
            self.assertEqual(self.wait_ended(job), ("ok", None))
            self.assertTrue(self.output(job) == "".join(f"{number}\n" for number in range(1, 200001)) + "done")
        self.assertEqual(self.forwarders(), [])

    def test_output_at_the_time_limit(self):
        _, wait = self.gate("never")
        for job in self.add_both(f'trap "echo last; exit" TERM; echo $$; {wait} 2> /dev/null', "--timeout", "2s"):
            self.node.run("run", job)
        for job in "plain", "masked":
            self.assertEqual(self.wait_ended(job)[0], "timeout")
            self.assertRegex(self.output(job), r"^(\d+\n)?last\n$|^$")  # empty if the shell had no time to start

    def test_a_hot_upgrade_and_then_a_crash_behind_full_pipes(self):
        (first, wait_first), (second, wait_second) = self.gate("first"), self.gate("second")
        # 100 kB are more than the pipe to the network process holds, but fit into it and the command's together.
        jobs = self.add_both(f'echo $$; {wait_first}; echo one; {wait_second}; head -c 100000 /dev/zero; echo "<$TOKEN>"')
        pids = [self.start(job) for job in jobs]
        self.node.run("restart")
        self.node.wait_ready()
        first.touch()
        fleet.wait_each(jobs, lambda job: self.output(job).endswith("one\n"), 30, "the output continues")
        stopped = self.node.network_process()
        processes.send(stopped, signal.SIGSTOP)
        second.touch()
        for pid in pids:
            self.wait_reaped(pid)
        processes.send(stopped, signal.SIGKILL)
        self.node.wait_ready()
        for job, pid, last in zip(jobs, pids, ("<>", "<***>")):
            self.assertEqual(self.wait_ended(job), ("ok", None))
            self.assertTrue(self.output(job) == f"{pid}\none\n" + "\0" * 100000 + last + "\n")

    def test_a_kept_background_process_can_write_on_and_does_not_hold_the_run(self):
        (gate, wait), done = self.gate("gate"), pathlib.Path(self.fleet.path("done"))
        done.touch()
        done.chmod(0o666)
        jobs = self.add_both(f"({wait}; seq 100000 && echo >> {done}) & printf first", "--background", "keep")
        for job in jobs:
            self.node.run("run", job)
        for job in jobs:
            self.assertEqual((self.wait_ended(job), self.output(job)), (("ok", None), "first"))
        gate.touch()
        fleet.wait_until(lambda: done.stat().st_size == 2, 30, "the background processes have written everything")


if __name__ == "__main__":
    fleet_case.main()
