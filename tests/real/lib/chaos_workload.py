# chaos_workload.py - the jobs of tools/chaos, and the witness: a file to which every command appends a line when it
# starts and when it ends. The witness says what really ran, whatever katydid recorded.
import functools
import time

import history
import processes
from fleet import DONE, PARTIAL, USER

SCRIPT = r"""#!/bin/bash
# Arguments: the number of half-second steps, and the first attempt that succeeds.
note() {
    echo "$1 $EPOCHREALTIME $KATYDID_RUN ${KATYDID_JOB#*/} $KATYDID_NODE $KATYDID_DUE" \
        "${KATYDID_UPSTREAM_RUNS:--} ${KATYDID_SHARD:--} ${TOKEN:-${KATYDID_EVENT_DATA:--}}" \
        "$KATYDID_ATTEMPT ${KATYDID_FENCE:-0}" >>"${0%/*}/witness"
}
note start
echo "first $KATYDID_RUN"
for ((step = 0; step < $1; step++)); do sleep 0.5; echo "step $step"; done
echo "last $KATYDID_RUN"
if ((KATYDID_ATTEMPT >= $2)); then note ok; else note failed; exit 1; fi
"""
NEVER = "0 0 29 2 *"


def expected_output(job, run):
    return f"first {run}\n" + "".join(f"step {step}\n" for step in range(job["steps"])) + f"last {run}\n"


def read_witness(path):
    """Returns the executions in the order of their starts. Times are Unix seconds. `ended` and `outcome` are None if
    the command was killed. A dependent run gets the `due` of the run that began its chain."""
    executions, latest = [], {}
    with open(path, encoding="ascii") as file:
        for line in file:
            mark, at, run, job, node, due, upstream, shard, token, attempt, fence = line.split()
            if mark == "start":
                latest[run] = {"run": run, "job": job, "node": node, "shard": shard, "token": token,
                               "attempt": int(attempt), "fence": int(fence),
                               "due": latest[upstream]["due"] if upstream in latest else history.ms_of(due) / 1000,
                               "started": float(at), "ended": None, "outcome": None}
                executions.append(latest[run])
            else:
                latest[run].update(ended=float(at), outcome=mark)
    return executions


class Workload:
    """Adds jobs and requests runs. `jobs` and `requests` describe them for the judge (chaos_rules.py)."""

    def __init__(self, fleet, rng):
        self.fleet, self.rng = fleet, rng
        self.jobs, self.requests, self.services = {}, [], []
        self.script, self.witness = fleet.path("job"), fleet.path("witness")
        with open(self.script, "w", encoding="ascii") as file, open(self.witness, "w", encoding="ascii"):
            file.write(SCRIPT)

    def add(self, node, name, *options, steps=0, **facts):
        """Adds a job. `facts`: period_s, tasks, is_per_node, pinned_to, upstream, attempts, is_at_most_once, needs_no_peer,
        workers (those that it selects), needs_label. Returns True on success."""
        options += ("--at-most-once",) if facts.get("is_at_most_once") else ()
        answer = node.run("add", name, *options, *USER, "--", "/bin/bash", self.script, str(steps),
                          str(facts.get("attempts", 1)), status=None)
        if answer.returncode not in (DONE, PARTIAL):
            return False
        self.jobs[name] = {"steps": steps, "added": time.time(), **facts}
        return True

    def add_services(self, peers):
        """Adds services for any node, for peers only, for the other nodes only, and with a preferred node."""
        others = [word for peer in peers for word in ("--not-node", peer.name)]
        for number, options in enumerate([["--workers"], [], ["--workers", *others], ["--prefer", "n2"]] * 2):
            name = f"service-{number}"
            self.services.append(name)
            open(self.fleet.path(name), "w", encoding="ascii").close()
            peers[0].add(name, "--restart", "always", *options, "--shell",
                         f"echo $KATYDID_NODE $$ $KATYDID_RUN >>{self.fleet.path(name)}; exec sleep infinity")

    def find_copies(self):
        """Returns {service: the nodes on which its process exists}."""
        def exists(pid, run):
            try:
                with open(f"/proc/{pid}/environ", "rb") as file:
                    return run.encode() in file.read() and processes.is_running(int(pid))
            except OSError:
                return False

        def nodes_of(name):
            with open(self.fleet.path(name), encoding="ascii") as file:
                return [node for node, pid, run in map(str.split, file) if exists(pid, run)]
        return {name: nodes_of(name) for name in self.services}

    def add_standing_jobs(self, is_busy):
        """A quiet fleet has only jobs that wait for a request, so that its links become idle and close."""
        first, *_, last = self.fleet.nodes.values()

        def add(*arguments, **facts):
            assert self.add(first, *arguments, **facts), arguments

        add_voted = functools.partial(add, is_at_most_once=True)
        add("on-event", "--event", "ping", "--busy", "queue", steps=1)
        add("on-request", "--cron", NEVER, "--busy", "queue", steps=1)
        add("second-step", "--after", "on-event", "--busy", "queue", steps=1, upstream="on-event")
        add("third-step", "--after", "second-step", "--busy", "queue", upstream="second-step")
        add_voted("voted-event", "--event", "ping", "--busy", "queue", steps=1)
        add_voted("voted-request", "--cron", NEVER, "--busy", "queue", steps=1)
        add_voted("voted-step", "--after", "on-event", "--busy", "queue", upstream="on-event")
        if not is_busy:
            return
        add("frequent", "--every", "2s", "--busy", "allow", period_s=2, needs_no_peer=True)
        add("calendar", "--cron", "*/5 * * * * *", "--busy", "allow", period_s=5)
        add("slow", "--every", "15s", steps=8, period_s=15)
        add("no-rerun", "--every", "10s", "--on-lost", "report", steps=4, period_s=10)
        add("pinned", "--every", "5s", "--node", last.name, period_s=5, pinned_to=last.name)
        add("everywhere", "--every", "10s", "--spread", "all", period_s=10, is_per_node=True)
        add("sharded", "--every", "15s", "--shards", "3", steps=1, period_s=15, tasks=3)
        add("retried", "--every", "20s", "--retry", "2", "--retry-delay", "1s", period_s=20, attempts=2)
        add_voted("voted-frequent", "--every", "3s", "--busy", "allow", period_s=3)
        add_voted("voted-calendar", "--cron", "*/5 * * * * *", "--catch-up", "all", "--busy", "queue", period_s=5)
        add_voted("voted-slow", "--every", "15s", steps=8, period_s=15)
        add_voted("voted-sharded", "--every", "15s", "--shards", "3", steps=1, period_s=15, tasks=3)
        add_voted("voted-retried", "--every", "10s", "--retry", "2", "--retry-delay", "1s", period_s=10, attempts=2)
        # An owner that runs 1.0 would apply its default rate of 60 an hour
        add_voted("voted-after-slow", "--after", "slow", "--rate", "1000", "--busy", "queue", upstream="slow")

    def add_worker_jobs(self, peer, workers):
        """Adds jobs of each placement for the workers with these names, and a chain that passes through all of them."""
        def add(*arguments, **facts):
            assert self.add(peer, *arguments, "--busy", "queue", **{"workers": workers, **facts}), arguments

        field, upstream = ("--workers", "--where", "site=field"), "on-event"
        for prefix in ("on", "voted"):
            add(f"{prefix}-event", "--event", "ping", *field, steps=1, is_at_most_once=prefix == "voted")
            add(f"{prefix}-request", "--cron", NEVER, *field, steps=1, is_at_most_once=prefix == "voted")
        add("everywhere", "--every", "10s", "--spread", "all", "--workers", period_s=10, is_per_node=True)
        add("labelled", "--every", "5s", "--spread", "all", *field, period_s=5, is_per_node=True, needs_label=True)
        for name in workers:
            add(f"pinned-{name}", "--every", "10s", "--node", name, period_s=10, pinned_to=name, workers=[name])
            add(f"step-{name}", "--after", upstream, "--node", name, upstream=upstream, workers=[name])
            upstream = f"step-{name}"

    def request_runs(self, nodes):
        """Emits an event, requests manual runs, and adds one-time and daily jobs that are due in a few seconds.
        Each command is given on a random one of `nodes`, and must lead to a run if it was acknowledged."""
        token = f"t{len(self.requests)}"
        commands = [(["on-event", "voted-event"], "emit", "ping", "--data", token)]
        commands += [([job], "run", job, "--env", f"TOKEN={token}") for job in ("on-request", "voted-request")]
        for jobs, *arguments in commands:
            if self.rng.choice(nodes).run(*arguments, status=None).returncode in (DONE, PARTIAL):
                self.requests += [{"job": job, "token": token, "at": time.time()} for job in jobs]
        for kind in ("once", "daily", "voted-once"):
            due = int(time.time()) + 8
            when = ["--at", history.text_of(due * 1000)] if kind != "daily" else [
                "--cron", time.strftime("%-S %-M %-H * * *", time.gmtime(due)), "--timezone", "UTC"]
            is_added = self.add(self.rng.choice(nodes), f"{kind}-{token}", *when, is_at_most_once=kind == "voted-once")
            if is_added and time.time() < due - 1:
                self.requests.append({"job": f"{kind}-{token}", "token": "-", "at": due})
