"""Starts a fleet of three nodes, schedules jobs with dependencies, kills a node and brings it back.

Each step is verified through --json output before it is reported. The demo fails if a check fails."""
import argparse
import datetime
import json
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time

NAMES = ["anna", "bert", "cleo"]
EXAMPLE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "first.yaml")


class Failed(Exception):
    pass


def scaled(text, speed):
    """Returns the example job file with intervals and sleeps divided by `speed`. Intervals stay at least 1 s."""
    def period(match):
        unit = {"s": 1, "m": 60, "h": 3600}[match.group(2)]
        return f"every: {max(1, round(int(match.group(1)) * unit / speed))}s"
    text = re.sub(r"every: (\d+)([smh])", period, text)
    return re.sub(r"sleep (\d+)", lambda match: f"sleep {int(match.group(1)) / speed:g}", text)


def speed_of(text):
    if not re.fullmatch(r"\d+(\.\d+)?", text) or not 1 <= float(text) <= 60:
        raise argparse.ArgumentTypeError(f"{text}: expected a number from 1 to 60")
    return float(text)


def parse_time(text):
    return datetime.datetime.fromisoformat(text.replace("Z", "+00:00"))


class Demo:
    def __init__(self, options):
        self.options = options
        self.folder = tempfile.mkdtemp(prefix="katydid-demo-")
        os.chmod(self.folder, 0o711)
        self.agents = {}
        self.environment = {**os.environ, "KATYDID_KEYS": os.path.join(self.folder, "keys")}
        self.environment.pop("KATYDID_DIR", None)
        self.number = 0
        block = f"{random.randint(1, 250)}.{random.randint(1, 250)}"  # not the pid, which containers have in common
        self.address = {name: f"127.{block}.{i + 1}:5289" for i, name in enumerate(NAMES)}

    # ---- running agents and commands ----

    def directory(self, name):
        return os.path.join(self.folder, name)

    def katydid(self, name, *arguments, stdin=None, check=True):
        answer = subprocess.run([self.options.binary, "--dir", self.directory(name), *arguments], input=stdin,
                                capture_output=True, text=True, env=self.environment, check=False)
        if check and answer.returncode not in (0, 5):
            raise Failed(f"katydid {' '.join(arguments)} on {name}: exit {answer.returncode}\n{answer.stderr}")
        return answer

    def query(self, name, *arguments):
        return json.loads(self.katydid(name, "--json", *arguments).stdout or "null")

    def start(self, name):
        log = open(os.path.join(self.folder, f"{name}.log"), "ab")
        self.agents[name] = subprocess.Popen(
            [self.options.binary, "--dir", self.directory(name), "agent", "--listen", self.address[name]],
            stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=self.environment, start_new_session=True)
        log.close()
        self.wait_until(lambda: self.katydid(name, "status", check=False).returncode in (0, 1), 20, f"{name} answers")

    def wait_until(self, condition, seconds, what):
        deadline = time.monotonic() + seconds
        while True:
            value = condition()
            if value:
                return value
            if time.monotonic() > deadline:
                raise Failed(f"timed out after {seconds} s waiting for: {what}")
            time.sleep(0.1)

    def close(self):
        for agent in self.agents.values():
            if agent.poll() is None:
                agent.terminate()
        for agent in self.agents.values():
            try:
                agent.wait(20)
            except subprocess.TimeoutExpired:
                agent.kill()
        if not self.options.keep:
            shutil.rmtree(self.folder, ignore_errors=True)
        else:
            print(f"the nodes' directories are in {self.folder}")

    # ---- output ----

    def step(self, text):
        self.number += 1
        print(f"\n{self.number}. {text}", flush=True)

    def print_indented(self, text):
        for line in text.rstrip().splitlines():
            print(f"   {line}", flush=True)

    # ---- demo steps ----

    def make_fleet(self):
        self.step("Create a fleet of three nodes")
        self.katydid("anna", "init", "--name", "anna")
        self.start("anna")
        for name in NAMES[1:]:
            token = self.katydid("anna", "invite").stdout
            self.katydid(name, "join", "-", "--name", name, stdin=token)
            self.start(name)
        started = time.monotonic()
        self.wait_until(lambda: all(self.alive(name) == sorted(NAMES) for name in NAMES), 15, "every node sees the other two")
        self.print_indented(self.katydid("cleo", "members").stdout)
        self.print_indented(f"all three nodes found each other {time.monotonic() - started:.1f} s after the last one started")

    def alive(self, name):
        return sorted(row["name"] for row in self.query(name, "members")["items"] if row["state"] == "alive")

    def apply(self):
        self.step("Apply a job file on one node; it is signed and replicated to the others")
        path = os.path.join(self.folder, "first.yaml")
        with open(EXAMPLE, encoding="utf-8") as source, open(path, "w", encoding="utf-8") as target:
            target.write(scaled(source.read(), self.options.speed).replace("/tmp/katydid-first", self.directory("files")))
        user = subprocess.run(["id", "-un"], capture_output=True, text=True, check=True).stdout.strip()
        self.print_indented(self.katydid("anna", "apply", path, "--user", user).stdout)
        self.jobs = self.wait_until(lambda: self.known_everywhere(), 15, "every node knows every job")

    def jobs_of(self, name):
        return self.query(name, "jobs")

    def known_everywhere(self):
        lists = [self.jobs_of(name) for name in NAMES]
        owners = [{row["name"]: row["owner"] for row in rows} for rows in lists]
        return lists[0] if len(lists[0]) == 9 and owners[0] == owners[1] == owners[2] else None

    def owners(self):
        self.step("Each job has an owner, which every node computes independently")
        self.print_indented(self.katydid("bert", "jobs").stdout)

    def outcomes(self):
        self.step("The jobs run, and every result is recorded")
        for job in ("backup-etc", "disk-space"):  # their first due time may be half a minute away
            self.katydid("anna", "run", job)
        self.wait_until(lambda: self.ended("anna", "task-1") and self.ended("anna", "backup-etc") and
                   len({row["node"] for row in self.ended("anna", "disk-space")}) == 3, 60,
                   "runs of task-1, backup-etc, and of disk-space on every node")
        self.print_indented(self.katydid("anna", "runs", "--limit", "8").stdout)
        backup = self.ended("anna", "backup-etc")[0]
        if backup["outcome"] != "ok":
            raise Failed(f"the backup's outcome is {backup['outcome']}: {backup['reason']}")
        self.print_indented(f"output of the backup job: {self.katydid('bert', 'logs', 'backup-etc').stdout.strip()}")

    def dependencies(self):
        self.step("Three jobs depend on task-1; publish waits for both branches, wherever they run")
        self.wait_until(lambda: any(row["outcome"] == "ok" for row in self.runs("anna", "publish")), 60, "a run of publish")
        self.print_indented(self.katydid("anna", "graph", "task-1").stdout)

    def dependencies_after_failover(self):
        self.step(f"The dependent jobs continue without {self.victim}")
        since = datetime.datetime.now(datetime.timezone.utc)
        for job in ("compress", "checksum", "publish"):
            row = self.wait_until(lambda: next((row for row in self.runs(self.survivor, job)
                                                if row["outcome"] == "ok" and parse_time(row["started"]) > since), None), 90, f"a new run of {job}")
            self.print_indented(f"{job} succeeded on {row['node']}")

    def runs(self, name, job, *options):
        """Returns the job's rows, with each run on several nodes replaced by its tasks."""
        runs = self.query(name, "runs", job, "--limit", "500", *options)["items"]
        return [row for run in runs for row in run.get("tasks") or [run]]

    def ended(self, name, job):
        return [row for row in self.runs(name, job) if row["outcome"]]

    def kill_owner(self):
        self.victim = next(row["owner"] for row in self.jobs_of("anna")
                           if row["name"].endswith("task-1"))
        self.survivor = next(name for name in NAMES if name != self.victim)
        own_runs = self.wait_until(lambda: [row for row in self.ended(self.victim, "task-1") if row["node"] == self.victim],
                          30, f"{self.victim} has run task-1")
        self.last_run = own_runs[0]["run"]
        self.step(f"Kill {self.victim}, the owner of task-1, with kill -9 and move its directory away")
        self.kill(self.victim)
        self.killed = datetime.datetime.now(datetime.timezone.utc)
        os.rename(self.directory(self.victim), self.directory(self.victim) + ".away")
        row = self.wait_until(self.first_by_successor, 30, "a run of task-1 started by the successor")
        late = (parse_time(row["started"]) - self.killed).total_seconds()
        self.print_indented(f"{row['node']} took over task-1 and started the run due {row['due']} "
                 f"{late:.1f} s after the kill")
        self.print_indented(self.katydid(self.survivor, "runs", "task-1", "--limit", "5").stdout)

    def kill(self, name):
        agent = self.agents.pop(name)
        with open(f"/proc/{agent.pid}/task/{agent.pid}/children", encoding="ascii") as file:
            children = file.read().split()
        os.kill(agent.pid, signal.SIGKILL)
        for pid in children:
            try:
                os.kill(int(pid), signal.SIGKILL)
            except ProcessLookupError:
                pass
        agent.wait()

    def first_by_successor(self):
        rows = [row for row in self.runs(self.survivor, "task-1")
                if row["node"] != self.victim and row["started"] and parse_time(row["started"]) > self.killed]
        return min(rows, key=lambda row: row["started"]) if rows else None

    def read_log(self):
        self.step(f"The output of {self.victim}'s last run is still available on {self.survivor}")
        log = self.katydid(self.survivor, "logs", self.last_run).stdout
        if f"on {self.victim}" not in log:
            raise Failed(f"the log of {self.last_run} is not what {self.victim} wrote: {log!r}")
        self.print_indented(log)

    def restart_owner(self):
        self.step(f"Restart {self.victim}; it takes task-1 back")
        os.rename(self.directory(self.victim) + ".away", self.directory(self.victim))
        back = datetime.datetime.now(datetime.timezone.utc)
        self.start(self.victim)
        row = self.wait_until(lambda: self.first_after(back), 40, f"a run of task-1 on {self.victim} again")
        self.print_indented(f"{self.victim} started the run due {row['due']}, "
                 f"{(parse_time(row['started']) - back).total_seconds():.1f} s after its restart")
        self.print_indented(self.katydid(self.survivor, "why", "task-1", row["due"], "--all").stdout)

    def first_after(self, instant):
        rows = [row for row in self.ended(self.survivor, "task-1")
                if row["node"] == self.victim and row["started"] and parse_time(row["started"]) > instant]
        return min(rows, key=lambda row: row["started"]) if rows else None

    def is_rerun(self, rows):
        """Returns True if the rows are the victim's last run before the kill, and one repeat of it on another node."""
        starts = [parse_time(row["started"]) for row in self.runs(self.survivor, "task-1") + rows
                  if row["node"] == self.victim and row["started"]]
        first, *rest = sorted(rows, key=lambda row: row["started"])
        return (len(rest) == 1 and first["node"] == self.victim != rest[0]["node"] and first["due"] == rest[0]["due"] and
                parse_time(first["started"]) == max(start for start in starts if start <= self.killed))

    def check_no_duplicates(self):
        self.step("Check that no run was duplicated or lost")
        duplicates = self.runs(self.survivor, "task-1", "--duplicates")
        if duplicates and not self.is_rerun(duplicates):
            raise Failed(f"duplicate runs: {duplicates}")
        if duplicates:
            self.print_indented(f"the kill interrupted the run due {duplicates[0]['due']}, so another node repeated it")
        rows = sorted(self.runs(self.survivor, "task-1"), key=lambda row: row["due"])
        rows = [row for row in rows if row["outcome"]]
        period = max(1, round(60 / self.options.speed))
        dues = []
        for row in rows:
            dues += [parse_time(row["due"]) + datetime.timedelta(seconds=period * i) for i in range(row.get("count") or 1)]
        dues.sort()
        gaps = [b - a for a, b in zip(dues, dues[1:]) if (b - a).total_seconds() != period]
        if gaps:
            raise Failed(f"due times without an outcome: {gaps}")
        self.print_indented(f"{len(dues)} consecutive due times of task-1, each with exactly one outcome: " +
                 ", ".join(f"{count} {outcome}" for outcome, count in sorted(self.count(rows).items())))

    @staticmethod
    def count(rows):
        counts = {}
        for row in rows:
            counts[row["outcome"]] = counts.get(row["outcome"], 0) + (row.get("count") or 1)
        return counts

    def keep_running(self):
        self.step("The fleet keeps running; press Ctrl-C to stop")
        self.print_indented("Open this link, then Jobs and task-1, to see the dependency graph and the failover:")
        subprocess.run([self.options.binary, "--dir", self.directory(self.survivor), "web", "--no-browser"], env=self.environment, check=False)
        signal.pause()  # the link expires after an idle hour

    def show(self):
        started = time.monotonic()
        for step in (self.make_fleet, self.apply, self.owners, self.outcomes, self.dependencies, self.kill_owner,
                     self.dependencies_after_failover, self.read_log, self.restart_owner, self.check_no_duplicates):
            step()
        print(f"\nAll steps succeeded in {time.monotonic() - started:.0f} s.", flush=True)
        if not self.options.once:
            self.keep_running()


def main():
    parser = argparse.ArgumentParser(prog="tools/demo", description=__doc__)
    parser.add_argument("--binary", required=True, help=argparse.SUPPRESS)
    parser.add_argument("--once", action="store_true", help="stop after the last step; exit 0 only if all succeeded")
    parser.add_argument("--speed", type=speed_of, default=30, metavar="N",
                        help="make intervals and durations N times shorter (default 30), except cron schedules")
    parser.add_argument("--keep", action="store_true", help="keep the nodes' directories afterwards")
    demo = Demo(parser.parse_args())
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    try:
        demo.show()
    except Failed as failure:
        print(f"\nDemo failed: {failure}", file=sys.stderr)
        for name in NAMES:
            path = os.path.join(demo.folder, f"{name}.log")
            if os.path.exists(path):
                with open(path, encoding="utf-8", errors="replace") as file:
                    print(f"--- {name}\n" + "".join(file.readlines()[-15:]), file=sys.stderr)
        sys.exit(1)
    except KeyboardInterrupt:
        print()
    finally:
        demo.close()


if __name__ == "__main__":
    main()
