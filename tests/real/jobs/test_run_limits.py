# test_run_limits.py - resource limits, niceness and exit codes of runs, using whichever enforcement this host supports.
import contextlib
import glob
import os
import shutil
import signal

import fleet
import http_client
import processes
import fleet_case
import needs

# Forks up to 40 children and stops at the first failed fork.
SWARM = "for i in $(seq 40); do sleep 300 & echo $i; done"
GLUTTON = "exec dd if=/dev/zero of=/dev/null bs=200M count=1"


def read(path):
    with open(path, encoding="ascii") as file:
        return file.read()


def own_cgroup():
    """Returns the directory of this process's cgroup if cgroup v2 is available."""
    mounts = [path for path in ("/sys/fs/cgroup", "/sys/fs/cgroup/unified") if os.path.exists(f"{path}/cgroup.procs")]
    lines = [line for line in read("/proc/self/cgroup").splitlines() if line.startswith("0::")]
    return mounts[0] + lines[0][3:] if mounts and lines else "/nowhere"


class SandboxCase(fleet_case.FleetCase):
    def run_job(self, name, *options, status=fleet.DONE):
        self.node.add(name, "--every", "30d", *options)
        return self.node.ask("run", name, "--wait", status=status)

    def output(self, name):
        return self.node.run("logs", name).stdout

    def offers(self, words):
        lines = [line for line in self.node.log_text().splitlines() if "cgroups: " in line]
        return words in lines[-1]

    def check_memory_limit(self):
        answer = self.run_job("glutton", "--memory-limit", "64M", "--shell", GLUTTON, status=fleet.FAILED)
        self.assertEqual(answer["reason"], "killed: memory limit 64 MB" if self.offers("memory is limited by cgroup")
                         else "exit 1; the memory limit was 64 MB per process")
        self.assertEqual(self.run_job("modest", "--memory-limit", "512M", "--shell", GLUTTON)["outcome"], "ok")

    def start_escaped_child(self):
        """Starts a run whose child leaves its session and clears its environment. Returns the child and its cgroup
        directory."""
        path = self.fleet.path("pid")
        self.node.add("sleeper", "--every", "30d", "--on-lost", "report", "--memory-limit", "1G", "--shell",
                      f"env -i setsid sh -c 'echo $$ >{path}; exec sleep 300' & wait")
        self.node.run("run", "sleeper")
        pid = int(fleet.wait_until(lambda: os.path.exists(path) and read(path), 30, "the job runs"))
        name = read(f"/proc/{pid}/cgroup").split("0::")[1].split()[0].rsplit("/", 1)[1]
        self.assertIn("katydid-", name)
        return pid, name


class Limits(SandboxCase):
    def setUp(self):
        self.node = self.fleet.first_node()

    def test_memory_limit_is_enforced(self):
        self.check_memory_limit()

    def test_memory_limit_is_counted_in_metrics(self):
        """An rlimit only makes an allocation fail, so without a cgroup the failure counts as an ordinary exit."""
        self.node.stop()
        http = http_client.by_agent(self.node)
        self.check_memory_limit()
        reason = "memory_limit" if self.offers("memory is limited by cgroup") else "exit"
        self.assertIn(f'outcome="failed",reason="{reason}"}} 1\n', http.fetch("/metrics").body.decode())

    def test_process_limit_is_enforced_or_reported_as_unsupported(self):
        if os.geteuid() == 0 and not self.offers("process count by cgroup"):
            answer = self.run_job("free", "--process-limit", "10", "--shell", SWARM)
            self.assertEqual([clause["code"] for clause in answer["reason_clauses"]],
                             ["process_limit_not_enforced", "leftover_killed"])
        if not self.offers("process count by cgroup"):
            needs.root.check()  # the rlimit also counts this user's other processes
        user = ("--user", "daemon") if os.geteuid() == 0 else ()
        self.node.run("add", "swarm", "--every", "30d", *user, "--process-limit", "10", "--shell", SWARM)
        answer = self.node.ask("run", "swarm", "--wait", status=fleet.FAILED)
        self.assertRegex(answer["reason"], "process limit 10 was reached|the process limit was 10")
        self.assertLess(max(int(word) for word in self.output("swarm").split() if word.isdigit()), 10)

    def test_cpu_limit_is_enforced_or_reported_as_unsupported(self):
        spin = "until read a b c d e f g h i j k l m u s rest </proc/$$/stat; [ $((u + s)) -ge 20 ]; do :; done"
        answer = self.run_job("slow", "--cpu-limit", "0.1", "--shell", f"date +%s.%N; {spin}; date +%s.%N")
        if not self.offers("CPU limits are enforced"):
            self.assertEqual(answer["reason"], "cpu limit not enforced: no cgroup is available")
            return
        began, ended = map(float, self.output("slow").split())
        self.assertGreater(ended - began, 1.2)

    def test_niceness_and_cpu_affinity_are_applied(self):
        cpu = max(os.sched_getaffinity(0))
        ionice = "ionice" if shutil.which("ionice") else "echo idle"
        self.run_job("nice", "--nice", "19", "--ionice", "idle", "--cpus", f"{cpu},1023", "--shell",
                     f"nice; {ionice}; grep Cpus_allowed_list /proc/self/status")
        self.assertEqual(self.output("nice").split(), ["19", "idle", "Cpus_allowed_list:", str(cpu)])
        answer = self.run_job("nowhere", "--cpus", "1022-1023", "--", "true", status=fleet.FAILED)
        self.assertEqual(answer["reason"], "cpus: none of the CPUs 1022-1023 is available on this machine")

    def test_job_defines_which_exit_codes_are_success(self):
        answer = self.run_job("three", "--success-codes", "0,3", "--retry", "2", "--shell", "exit 3")
        self.assertEqual((answer["outcome"], answer["exit_code"]), ("ok", 3))
        answer = self.run_job("zero", "--success-codes", "1-3", "--", "true", status=fleet.FAILED)
        self.assertEqual(answer["reason"], "exit 0")
        self.node.add("often", "--every", "1s", "--success-codes", "3", "--shell", "exit 3")
        fleet.wait_until(lambda: len(self.node.ended("often", "ok")) >= 2, 30, "due times end ok")
        self.node.stop()
        self.node.start()
        self.assertEqual([(row["outcome"], row["exit_code"]) for row in self.node.runs("three")], [("ok", 3)])
        self.assertEqual({row["exit_code"] for row in self.node.ended("often", "ok")}, {3})

    def test_limit_options_round_trip_and_invalid_values_are_refused(self):
        self.node.add("all", "--every", "30d", "--memory-limit", "64M", "--cpu-limit", "1.25", "--cpus", "0-1,3",
                      "--success-codes", "3", "--ionice", "low", "--", "true")
        text = self.node.run("export").stdout
        self.assertIn("cpu_limit: 1.25\n", text)
        self.node.run("apply", "-", stdin=text)
        self.assertEqual(self.node.run("export").stdout, text)
        for option, value in (("memory-limit", "0"), ("cpu-limit", "0.001"), ("cpu-limit", "1."), ("cpu-limit", "1e3"),
                              ("process-limit", "0"), ("nice", "20"), ("ionice", "high"), ("cpus", "3-1"),
                              ("success-codes", "256")):
            answer = self.node.run("add", "bad", "--every", "1h", *fleet.USER, f"--{option}", value, "--", "true", status=None)
            self.assertNotEqual(answer.returncode, fleet.DONE)
            self.assertRegex(answer.stderr, f"^[^\n]*{option}[^\n]*\n$")

    def test_next_runner_cleans_up_orphans(self):
        needs.that(self.offers("frozen by cgroup"), "a writable cgroup")
        pid, name = self.start_escaped_child()
        processes.send(fleet.wait_until(self.node.find_cleanup_process, 30, "the cleanup process is running"), signal.SIGKILL)
        processes.send(self.node.runner, signal.SIGSTOP)  # so that it dies together with its supervisors
        fleet.wait_until(lambda: ") T " in read(f"/proc/{self.node.runner}/stat"), 30, "the runner is stopped")
        for child in processes.children_of(self.node.runner):
            processes.send(child, signal.SIGKILL)
        self.node.agent.kill()
        self.node.agent.wait()
        self.assertTrue(processes.is_running(pid))
        self.node.start()
        self.assertFalse(processes.is_running(pid))
        self.assertFalse(os.path.exists(f"{own_cgroup()}/{name}"))


class Delegated(SandboxCase):
    """Runs the agent in a cgroup of its own, as a service manager would."""

    def setUp(self):
        self.cgroup = f"{own_cgroup()}/test-cages-{os.getpid()}"
        try:
            os.mkdir(self.cgroup)
        except OSError:
            needs.skip("a writable cgroup")
        self.node = self.fleet.node("one")
        self.node.init()
        self.start()

    def start(self):
        self.node.prefix, before = ["sh", "-c", f'echo $$ >{self.cgroup}/cgroup.procs && exec "$@"', "sh"], self.node.prefix
        self.node.start(wait=False)
        self.node.prefix = before
        self.node.wait_ready()

    def tearDown(self):
        if self.node.is_running():
            self.node.stop()
        for path in (*glob.glob(f"{self.cgroup}/*/"), self.cgroup):
            with contextlib.suppress(OSError):
                os.rmdir(path)

    def test_cgroup_controllers_are_used_and_restored(self):
        self.assertEqual(self.offers("memory is limited by cgroup"), "memory" in read(f"{self.cgroup}/cgroup.controllers"))
        self.check_memory_limit()
        self.node.stop()
        self.assertEqual((glob.glob(f"{self.cgroup}/*/"), read(f"{self.cgroup}/cgroup.subtree_control").split()), ([], []))

    def test_stop_does_not_depend_on_the_cleanup_process(self):
        self.run_job("limited", "--memory-limit", "1G", "--shell", "true")
        os.mkdir(f"{self.cgroup}/stuck")
        for name, value in (("cgroup.procs", self.node.find_cleanup_process()), ("cgroup.freeze", 1)):
            with open(f"{self.cgroup}/stuck/{name}", "w", encoding="ascii") as file:
                file.write(str(value))
        self.node.stop()
        self.assertEqual(self.node.agent.returncode, 0)

    def test_dead_runner_leaves_no_processes_and_can_be_restarted(self):
        pid, name = self.start_escaped_child()
        self.node.agent.kill()
        self.node.agent.wait()
        fleet.wait_until(lambda: "populated 0" in read(f"{self.cgroup}/cgroup.events"), 30, "all of the run's processes are gone")
        self.assertFalse(processes.is_running(pid))
        self.assertFalse(os.path.exists(f"{self.cgroup}/{name}"))
        self.start()
        self.check_memory_limit()


if __name__ == "__main__":
    fleet_case.main()
