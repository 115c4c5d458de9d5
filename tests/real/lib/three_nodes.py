# three_nodes.py - base class and helpers for three-node tests: job ownership and agreement between nodes.
import os
import time

import fleet
import history
import fleet_case

NAMES = ("anna", "bert", "cleo")


class ThreeNodeCase(fleet_case.FleetCase):
    """Provides `self.fleet` and `self.nodes`: three connected nodes that are all eligible to own jobs."""

    labels = {}  # node name -> list of --label values
    agent_options = ()

    def setUp(self):
        first = self.fleet.node(NAMES[0])
        first.init()
        first.start(*self.agent_options)
        self.nodes = [first]
        for name in NAMES[1:]:
            self.nodes.append(self.fleet.join(name, first, *self.label_options(name), start=False))
            self.nodes[-1].start(*self.agent_options)
        for node in self.nodes:
            fleet.wait_until(lambda: alive_count(node) == len(self.nodes), 30, f"{node.name} sees all nodes")
        # A node that has just started is a replica but cannot own jobs yet. After this wait, ownership is stable.
        time.sleep(max(0, 6 - self.nodes[-1].status()["up_ms"] / 1000))  # saves polling
        for node in self.nodes:
            fleet.wait_until(lambda: node.status()["up_ms"] > 6000, 30, f"{node.name} is eligible to own jobs")

    def label_options(self, name):
        return [option for label in self.labels.get(name, ()) for option in ("--label", label)]

    def others(self, *without):
        return [node for node in self.nodes if node not in without]

    def owner_of(self, job, among=None):
        """Waits until all nodes agree on the job's owner and that node has taken over. Returns the owner."""
        def agreed():
            answers = [node.ask("owner", job, status=None) for node in among or self.nodes]
            names = {answer and answer["owner"] for answer in answers}
            node = self.fleet.nodes.get(names.pop()) if len(names) == 1 else None
            return node if node and node.status()["owned"] else None
        return fleet.wait_until(agreed, 30, f"one owner of {job}")

    def add_owned_by(self, owner, name, *options):
        """Adds a job named `name`-N, trying N = 1, 2, ... until `owner` owns it. Returns the job's name."""
        for number in range(1, 100):
            counted = f"{name}-{number}"
            owner.add(counted, *options)
            if self.owner_of(counted) is owner:
                return counted
            owner.run("rm", counted)
        raise AssertionError(f"{owner.name} owns nothing")

    def wait_equal_tables(self, seconds=30):
        """Waits until all nodes have the same job table. Returns the time taken in seconds."""
        begun = time.monotonic()
        fleet.wait_until(lambda: len({node.status()["table_digest"] for node in self.nodes}) == 1, seconds,
                         "the tables are equal")
        return time.monotonic() - begun

    def mark(self, name):
        return Mark(self.fleet.path(name))


def wait_for_run(node, job):
    """Waits for a successful run that is due in the future. Older runs may belong to a former node of the same name."""
    since_ms = now_ms() + 1000
    fleet.wait_until(lambda: [row for row in node.ended(job, "ok") if history.ms_of(row["due"]) > since_ms], 60,
                     f"{job} runs on {node.name}")


def alive_count(node):
    return sum(member["state"] == "alive" for member in node.ask("members")["items"])


class Mark:
    """A file to which each run of a job appends a line. It records actual starts, independently of the ledger."""

    def __init__(self, path):
        self.path = path
        self.line = f"echo $KATYDID_DUE $KATYDID_RUN $KATYDID_NODE $KATYDID_ATTEMPT >> {path}"

    def starts(self):
        """Returns (due time in ms, run, node, attempt) for each start, in order."""
        if not os.path.exists(self.path):
            return []
        with open(self.path, encoding="ascii") as file:
            lines = [line.split() for line in file]
        return [(history.ms_of(due), run, node, int(attempt)) for due, run, node, attempt in lines]

    def check_ran(self, rows, nodes):
        """Asserts that no run started twice and that every `ok` row has a line in the file. The file must be read
        after the rows were fetched; otherwise the rows could include runs that are newer than the file's
        contents."""
        starts = self.starts()
        runs = [run for _, run, _, _ in starts]
        duplicates = [start for start in starts if runs.count(start[1]) > 1]
        assert not duplicates, f"one run was started twice: {duplicates[:6]}"
        dues = {due for due, _, _, _ in starts}
        for due, row in history.due_times(rows):
            ran = due in dues if "count" in row else row["run"] in runs  # a range of due times has no run id
            assert row["outcome"] != "ok" or ran, f"{row} did not run\n" + self.diagnostics(due, row, nodes)

    def diagnostics(self, due_ms, row, nodes):
        """Returns diagnostics for one due time: nearby lines of the file, and each node's history and journal."""
        near = [start for start in self.starts() if abs(start[0] - due_ms) <= 3000]
        report = [f"lines within 3 s: {near}", f"newest line: {self.starts()[-1:]}"]
        for node in nodes:
            rows = [other for due, other in history.due_times(node.runs(row["job"], status=None)) if due == due_ms]
            why = node.run("why", row["job"], history.text_of(due_ms), status=None)
            with open(os.path.join(node.directory, "runner", "journal"), "rb") as file:
                count = file.read().count(bytes.fromhex(row["run"] or "ff"))
            report += [f"{node.name}: {rows}", f"its journal names the run {count} times", why.stdout + why.stderr]
        return "\n".join(report)


def settled(node, job, until_ms, among=len(NAMES)):
    """Returns the job's rows up to `until_ms` if all of those due times have an outcome, otherwise None."""
    answer = node.ask("runs", job, "--limit", "10000", status=None)
    dues = history.due_times(answer["items"])
    if len(answer["unreachable"]) != len(NAMES) - among or not dues or dues[-1][0] < until_ms:
        return None
    if [due for due, row in dues if due <= until_ms and row["outcome"] is None]:
        return None
    return [row for row in answer["items"] if history.ms_of(row["due"]) <= until_ms]


def wait_settled(node, job, seconds=30, among=len(NAMES)):
    """Waits until every past due time has an outcome and returns the rows. `among` is the number of reachable nodes."""
    until_ms = history.ms_of(node.status()["time"])
    try:
        return fleet.wait_until(lambda: settled(node, job, until_ms, among), seconds,
                                f"every due time of {job} has an outcome")
    except AssertionError as error:
        raise AssertionError(f"{error}\n{unsettled(node, job, until_ms)}") from None


def unsettled(node, job, until_ms):
    """Returns diagnostic output from the nodes that explains why some due times have no outcome yet."""
    answer = node.ask("runs", job, "--limit", "10000", status=None)
    dues = history.due_times(answer["items"])
    still_open = [row for due, row in dues if due <= until_ms and row["outcome"] is None]
    report = [f"asked {node.name}; unreachable: {answer['unreachable']}; up to {history.text_of(until_ms)}",
            f"newest due time: {history.text_of(dues[-1][0]) if dues else None}", f"open: {still_open[:4]}"]
    for other in node.fleet.nodes.values():
        if other.is_running():
            report += [f"on {other.name}:", *(answer_of(other, *words) for words in (("jobs",), ("members",), ("owner", job)))]
    report += [answer_of(node, "why", job, row["due"]) for row in still_open[:2]]
    return "\n".join(report)


def answer_of(node, *words):
    answer = node.run(*words, status=None)
    return answer.stdout + answer.stderr


def now_ms():
    return round(time.time() * 1000)
