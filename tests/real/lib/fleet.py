# fleet.py - runs real agents on simulated hosts for black-box tests.
#
# A Fleet holds one test's nodes, operator keys and temporary files; close() removes them all.
# A Node is one host: a directory, an address, and an agent that can be started, stopped and killed.
#
#   KATYDID_BINARY    the program under test (default: the dev preset's build)
#   KATYDID_FULL      "1" selects the full-size runs behind the published figures (tools/checks/full-size)
#   KATYDID_ROUNDS    overrides the number of rounds in every test that has rounds
#   KATYDID_SEED      random seed (default: 1, or a random one with KATYDID_FULL)
#   KATYDID_RESULTS   file to which measurements are appended, one JSON object per line
#   KATYDID_PATIENCE  factor by which all timeouts are multiplied
import json
import os
import pwd
import random
import re
import shutil
import signal
import subprocess
import tempfile
import time

import network
import processes

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", "..", ".."))
BINARY = os.environ.get("KATYDID_BINARY", os.path.join(ROOT, "build", "dev", "katydid"))
ATTACKER = os.environ.get("KATYDID_ATTACKER", os.path.join(os.path.dirname(BINARY), "tests", "real", "attacker_tool"))
PATIENCE = float(os.environ.get("KATYDID_PATIENCE", "1"))
PAUSE_MAX_S = 0.02 if os.environ.get("KATYDID_FULL") == "1" else 0.4  # full-size runs measure wait times
# An agent stops within 15 s. This limit is just below its 30 s watchdog, which would hide a hang by exiting.
EXIT_MAX_S = 28
USER = ["--user", "root"] if os.geteuid() == 0 else []
LOGIN = pwd.getpwuid(os.geteuid()).pw_name

DONE, FAILED, USAGE, NO_AGENT, NOT_FOUND, PARTIAL = range(6)
CLEANUP = "katydid-cleanup"  # cleanup process of an agent that has frozen or limited a run
DRAIN = "katydid-drain"  # process that reads the output of a run's background processes
FORWARDER = "katydid-output"  # process that copies the output of another user's run or watcher


def count(small, full):
    """Returns the number of rounds: KATYDID_ROUNDS if set, `full` in a full-size run, otherwise `small`."""
    if "KATYDID_ROUNDS" in os.environ:
        return int(os.environ["KATYDID_ROUNDS"])
    return full if os.environ.get("KATYDID_FULL") == "1" else small


def seeded_random():
    """Returns a random generator and prints its seed. The seed is fixed except in a full-size run."""
    default = random.randrange(1 << 32) if os.environ.get("KATYDID_FULL") == "1" else 1
    seed = int(os.environ.get("KATYDID_SEED", default))
    print(f"KATYDID_SEED={seed}")
    return random.Random(seed)


def wait_until(condition, seconds, what):
    """Polls `condition` and returns its first true value. Fails after `seconds`, scaled by PATIENCE."""
    begun = time.monotonic()
    deadline = begun + seconds * PATIENCE
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out after {seconds * PATIENCE:.0f} s waiting until: {what}; last value: {value!r}")
        # Poll less often as the wait gets longer, because most conditions start a process.
        time.sleep(min(max((time.monotonic() - begun) / 3, 0.02), PAUSE_MAX_S))


def wait_each(items, condition, seconds, what):
    """Waits until `condition` holds for all items: first for one item, then for the rest, two at a time. Polling a
    hundred agents at once would load the machine, and polling them one by one would inflate the measured time."""
    import concurrent.futures  # few tests need it, and it adds a tenth to their start-up time

    def wait(item):
        return wait_until(lambda: condition(item), seconds, f"{what}: {item}")
    wait(items[0])
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        list(pool.map(wait, items[1:]))


def report(test, what, value, unit="", goal=""):
    """Prints a measurement and records it for the summary table of tools/checks/full-size."""
    shown = round(value, 2) if isinstance(value, float) else value
    print(f"    {what}: {shown} {unit}" + (f" (goal {goal})" if goal else ""), flush=True)
    if os.environ.get("KATYDID_RESULTS"):
        line = {"test": test, "what": what, "value": value, "unit": unit, "goal": goal}
        with open(os.environ["KATYDID_RESULTS"], "a", encoding="utf-8") as file:
            file.write(json.dumps(line) + "\n")


class Node:
    def __init__(self, fleet, name, index):
        self.agent_options = []  # for every start of the agent
        self.binary = fleet.binary  # the program of this host, if not BINARY
        self.fleet, self.name, self.index = fleet, name, index
        self.address, self.prefix = fleet.network.add(index)
        self.listen = self.address
        self.directory = os.path.join(fleet.folder, name)
        self.log = os.path.join(fleet.folder, f"{name}.log")
        self.agent = None
        self.environment = {}

    def __str__(self):
        return self.name

    # ---- command line ----

    def command(self, *arguments):
        return [*self.prefix, self.binary or BINARY, "--dir", self.directory, *arguments]

    def run(self, *arguments, status=DONE, stdin="", timeout=120):
        """Runs a katydid command and returns the completed process. `status` is the expected exit status, or None
        for any."""
        answer = subprocess.run(self.command(*arguments), input=stdin, capture_output=True, text=True,
                                errors="replace", env=self.fleet.environment, timeout=timeout * PATIENCE, check=False)
        if status is not None and answer.returncode != status:
            raise AssertionError(f"on {self.name}: katydid {' '.join(arguments)[:500]}: exit {answer.returncode} "
                                 f"instead of {status}\n{answer.stdout[-2000:]}{answer.stderr[-4000:]}")
        return answer

    def ask(self, *arguments, status=DONE, **options):
        """Runs a katydid command with --json and returns the parsed output."""
        answer = self.run("--json", *arguments, status=status, **options)
        return json.loads(answer.stdout) if answer.stdout.strip() else None

    def renames(self, *arguments):
        """Runs a command under strace. Maps the target of each rename to whether it is durable: the file was synced
        before the rename and its directory after it."""
        traced = ["strace", "-y", "-e", "trace=/^(fsync|rename.*)$", BINARY, "--dir", self.directory, *arguments]
        trace = subprocess.run([*self.prefix, *traced], capture_output=True, text=True, timeout=120 * PATIENCE, check=True,
                               env=self.fleet.environment).stderr
        trace = re.sub(r'\d+<([^>]*)>, "(?!/)', r'"\1/', trace)  # names that are relative to a descriptor
        trace = re.sub(r".* = -1 .*", "", trace)
        return {call[2]: f"<{call[1]}>)" in trace[:call.start()] and f"<{os.path.dirname(call[2])}>)" in trace[call.end():]
                for call in re.finditer(r'^rename.*?"(.*?)".*"(.*?)".* = 0$', trace, re.M)}

    def init(self, *options):
        return self.run("init", "--name", self.name, *self.fleet.init_options, *options)

    def add(self, name, *options):
        """Runs `katydid add` for a job that runs as the current user."""
        cut = options.index("--") if "--" in options else len(options)
        return self.ask("add", name, *options[:cut], *USER, *options[cut:])

    def operator(self, name, *scope):
        """Requests and grants a new operator key on this node. Returns the path of the key file."""
        path = self.fleet.path(f"{name}.key")
        request = self.run("key", "request", name, "--out", path).stdout
        self.run("key", "grant", "-", *scope, stdin=request)
        return path

    def is_worker(self):
        """Returns true if the node knows itself to be a worker."""
        return any((row["name"], row["role"]) == (self.name, "worker") for row in self.ask("members", status=None)["items"])

    def status(self):
        """Returns the output of `status --json`, even if it reports problems."""
        answer = self.run("--json", "status", status=None)
        if answer.returncode not in (DONE, FAILED):
            raise AssertionError(f"on {self.name}: katydid status: exit {answer.returncode}\n{answer.stderr}")
        return json.loads(answer.stdout)

    def job_findings(self):
        """Returns the codes of the findings of `status` about jobs and one-off work, and checks its exit status."""
        answer = self.run("--json", "status", status=None)
        findings = json.loads(answer.stdout)["findings"]
        assert answer.returncode == (FAILED if findings else DONE), answer
        return [finding["text_code"] for finding in findings if finding["topic"] == "job"]

    def await_one_off(self, expected):
        """Waits until `status` lists exactly this one-off work: {name: {state: number of tasks}}."""
        def is_listed():
            work = self.status()["one_off"]
            return not work["unchecked"] and expected == {
                item["name"]: {key[6:]: n for key, n in item.items() if key.startswith("tasks_") and n} for item in work["items"]}
        wait_until(is_listed, 60, f"status lists {expected}")

    def _list_runs(self, job, *options):
        """Runs `katydid runs` until the answer is complete: a node may have just started, or get no processor time."""
        def complete_answer():
            answer = self.run("--json", "runs", *([job] if job else []), "--limit", "10000", *options, status=None)
            return answer.returncode != PARTIAL and answer
        return wait_until(complete_answer, 30, f"`runs {job}` on {self.name} reaches all nodes")

    def _rows(self, job, answer):
        if answer.returncode != DONE:
            raise AssertionError(f"on {self.name}: katydid runs {job}: exit {answer.returncode}\n{answer.stderr}")
        return json.loads(answer.stdout)["items"]

    def runs(self, job=None, *options, status=DONE):
        """Returns the rows of `katydid runs`, newest first. Unless `status` says otherwise, waits for a complete answer."""
        if status == DONE:
            return self._rows(job, self._list_runs(job, *options))
        return self.ask("runs", *([job] if job else []), "--limit", "10000", *options, status=status)["items"]

    def ended(self, job, outcome=None):
        """Returns the finished runs of `job` (None: all jobs), or an empty list if this node does not know the job yet."""
        answer = self._list_runs(job)
        rows = [] if answer.returncode == NOT_FOUND else self._rows(job, answer)
        return [row for row in rows if row["outcome"] and outcome in (None, row["outcome"])]

    # ---- agent ----

    def start(self, *options, wait=True, port=network.PORT, gate=None):
        """Starts the agent and by default waits until it responds. If `gate` is a pipe, the start is delayed until
        its EOF."""
        assert not self.agent or self.agent.poll() is not None, "the agent is already running"
        command = self.command("agent", "--listen", f"{self.listen}:{port}", *self.agent_options, *options)
        if gate is not None:
            command = ["/bin/sh", "-c", 'read -r _; exec "$@" </dev/null', "sh", *command]
        with open(self.log, "ab") as log:
            self.agent = subprocess.Popen(
                command, stdin=subprocess.DEVNULL if gate is None else gate, stdout=log, stderr=log, env={**self.fleet.environment, **self.environment},
                preexec_fn=processes.die_with_the_test, start_new_session=True)
        if wait:
            self.wait_ready()

    def wait_ready(self):
        def is_ready():
            if self.agent.poll() is not None:
                raise AssertionError(f"the agent of {self.name} ended: {self.agent.returncode}\n{self.log_tail()}")
            return self.run("--json", "status", status=None).returncode in (DONE, FAILED)
        wait_until(is_ready, 60, f"the agent of {self.name} answers")

    def is_running(self):
        return self.agent is not None and self.agent.poll() is None

    @property
    def runner(self):
        return self.agent.pid

    def find_network_process(self):
        """Returns the pid of the network process, or None while it is being restarted."""
        for pid in processes.children_of(self.runner):
            if "network-process" in processes.command_of(pid) and processes.may_run(pid, self.binary or BINARY) and processes.is_running(pid):
                return pid
        return None

    def runner_file_count(self):
        """Returns the runner's open descriptors, less one for each child, because idle supervisors come and go."""
        child_count = len(processes.children_of(self.runner))
        return processes.open_files_of(self.runner) - child_count

    def find_cleanup_process(self):
        return next((pid for pid in processes.children_of(self.runner) if processes.name_of(pid) == CLEANUP), None)

    def own_processes(self):
        """Returns the runner, the network process and the current supervisors."""
        supervisors = [pid for pid in processes.children_of(self.runner) if processes.name_of(pid) == "katydid-run"]
        return [self.runner, self.network_process(), *supervisors]

    def network_process(self):
        return wait_until(self.find_network_process, 30, f"{self.name} has a network process")

    def stop(self):
        """Sends SIGTERM, as a service manager would, and waits until all of the agent's processes have exited."""
        family = [self.runner, *processes.descendants_of(self.runner)]
        processes.send(self.runner, signal.SIGTERM)
        self._wait_gone(family, 30)

    def kill(self):
        """Simulates a crash by sending SIGKILL to both the runner and the network process."""
        family = [self.runner, *processes.descendants_of(self.runner)]
        for pid in (self.runner, self.find_network_process()):
            if pid:
                processes.send(pid, signal.SIGKILL)
        self._wait_gone(family, 30)

    def kill_runner(self):
        family = [self.runner, *processes.descendants_of(self.runner)]
        processes.send(self.runner, signal.SIGKILL)
        self._wait_gone(family, 30)

    def kill_network_process(self):
        """Kills the network process, and waits until it is gone: until then it still accepts a command's connection."""
        pid = self.network_process()
        processes.send(pid, signal.SIGKILL)
        wait_until(lambda: not processes.is_running(pid), 30, "the network process has ended")

    def _wait_gone(self, family, seconds):
        try:
            wait_until(lambda: self.agent.poll() is not None, EXIT_MAX_S / PATIENCE, f"the agent of {self.name} ends")
            wait_until(lambda: not [pid for pid in family if processes.is_running(pid)], seconds,
                       f"all processes of {self.name} have exited")
        except AssertionError as error:
            raise AssertionError(f"{error}\n{processes.describe(family)}") from None

    def freeze(self):
        """Simulates a suspended host by sending SIGSTOP to the agent and its jobs."""
        for pid in (self.runner, *processes.descendants_of(self.runner)):
            processes.send(pid, signal.SIGSTOP)

    def thaw(self):
        for pid in (*processes.descendants_of(self.runner), self.runner):
            processes.send(pid, signal.SIGCONT)

    # ---- agent log ----

    def log_text(self):
        if not os.path.exists(self.log):
            return ""
        with open(self.log, encoding="utf-8", errors="replace") as file:
            return file.read()

    def log_tail(self, lines=60):
        return "\n".join(self.log_text().splitlines()[-lines:])


class Fleet:
    def __init__(self, name, network_kind=network.Loopback):
        self.init_options = ()
        processes.become_reaper()
        remove_stale_folders()
        self.name = name
        self.folder = tempfile.mkdtemp(prefix=f"katydid-real-{os.getpid()}-")
        os.chmod(self.folder, 0o711)
        self.binary = None  # the program of new nodes, if not BINARY
        self.network = network_kind()
        self.keys = os.path.join(self.folder, "keys")
        self.nodes = {}
        self.fault_signals = (signal.SIGILL, signal.SIGTRAP)
        self.environment = {
            "PATH": os.environ.get("PATH", "/usr/bin:/bin"),
            "HOME": self.folder,
            "KATYDID_KEYS": self.keys,
            # The unit tests check for leaks. A small quarantine keeps memory measurements meaningful. Recording
            # where memory was allocated and freed would cause half of a command's page faults.
            "ASAN_OPTIONS": f"detect_leaks=0:malloc_context_size=0:{os.environ.get('ASAN_OPTIONS', '')}:"
                            "quarantine_size_mb=1:thread_local_quarantine_size_kb=64",
            "UBSAN_OPTIONS": "print_stacktrace=1",
        }

    def node(self, name):
        """Returns the node with this name, creating it if necessary."""
        if name not in self.nodes:
            self.nodes[name] = Node(self, name, len(self.nodes) + 1)
        return self.nodes[name]

    def first_node(self, name="one", binary=None):
        """Creates a single-node fleet, starts its agent and returns the node."""
        node = self.node(name)
        node.binary = binary or self.binary
        node.init()
        node.start()
        return node

    def join(self, name, through, *options, start=True, binary=None):
        """Adds a node using an invite token from the node `through`, and returns the new node."""
        node = self.node(name)
        node.binary = binary or self.binary
        token = through.run("invite", *options).stdout
        node.run("join", "-", "--name", name, stdin=token)
        if start:
            node.start()
        if start and not through.binary:  # a node is `alive` before its version and features arrive
            wait_until(lambda: any(row["name"] == name and row["version"] for row in through.ask("members")["items"]),
                       60, f"{through} knows the version of {name}")
        return node

    def form(self, count):
        """Creates `count` nodes that joined with one token, and returns them with their agents stopped."""
        first = self.first_node("n1")
        time.sleep(0.2)  # joining before the inviting node has announced its address would add 0.5 s
        token = first.run("invite", "--uses", str(count)).stdout
        for number in range(2, count + 1):
            self.node(f"n{number}").run("join", "-", "--name", f"n{number}", stdin=token)
        first.stop()
        return list(self.nodes.values())

    def path(self, name):
        return os.path.join(self.folder, name)

    def faults(self):
        """Returns the sanitizer reports and assertion failures found in the agents' logs."""
        marks = ("AddressSanitizer", "runtime error:", "Assertion `", "Assertion failed: ", "SUMMARY: ",
                 # Undefined behaviour traps, which leaves no report in a thread that blocks signals.
                 *(f"was killed by signal {number:d}; jobs keep" for number in self.fault_signals))
        return [f"{node.name}: {line}" for node in self.nodes.values()
                for line in node.log_text().splitlines() if any(mark in line for mark in marks)]

    def close(self, failed=False):
        """Kills all processes and removes all files of the fleet. Returns the faults found in the logs."""
        processes.end_descendants()
        for node in self.nodes.values():
            if node.agent:
                node.agent.poll()
        faults = self.faults()
        if failed or faults:
            for node in self.nodes.values():
                print(f"---- log of {node.name}\n{node.log_tail()}\n----", flush=True)
        self.network.close()
        if os.environ.get("KATYDID_KEEP") == "1":
            print(f"kept: {self.folder}")
        else:
            remove_folder(self.folder)
        return faults


def start_together(nodes):
    """Starts all agents at the same moment and returns that time."""
    gate, opener = os.pipe()
    for node in nodes:
        node.start(wait=False, gate=gate)
    os.close(gate)
    os.close(opener)
    return time.monotonic()


def overlays_in(folder):
    """Returns the mount points of runs."""
    with open("/proc/self/mounts", encoding="utf-8", errors="replace") as mounts:
        return [line.split()[1] for line in mounts if line.startswith(f"katydid {folder}/")]


def remove_folder(folder):
    """Also removes the mounts of killed agents."""
    for place in overlays_in(folder):
        subprocess.run(["umount", "-l", place], check=False)
    shutil.rmtree(folder, ignore_errors=True)


def remove_stale_folders():
    """Removes directories left by killed tests. Recent ones are kept: their test may be in a container that shares
    /tmp."""
    for name in os.listdir(tempfile.gettempdir()):
        owner = name.split("-")[2:3] if name.startswith("katydid-real-") else []
        path = os.path.join(tempfile.gettempdir(), name)
        if owner and owner[0].isdigit() and not os.path.exists(f"/proc/{owner[0]}") and is_old(path):
            remove_folder(path)


def is_old(path):
    try:
        return time.time() - os.stat(path).st_mtime > 3600
    except FileNotFoundError:
        return False
