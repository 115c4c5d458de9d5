# chaos_rules.py - judges a run of tools/chaos. Pure functions of the evidence, which is a dict that JSON can hold:
#
#   nodes        the node names
#   profiles     {node name: profile}; optional
#   begin, end   the judged period; all times are Unix seconds
#   faults       [{kind, is_condition, begin, end, disabled: node names}], including stalls of the test machine.
#                Some also have sides (of a partition: lists of names), voters (the list from then on), restored (a name)
#                or relabelled (names).
#   voters       the first voter list
#   executions   the witness (chaos_workload.read_witness)
#   jobs         {name: facts}; a periodic job's facts include `anchor`, one of its due times
#   requests     [{job, token, at}]: acknowledged commands that must lead to a run
#   views        {node: {problems, incomplete: job names, rows: {job: rows of `runs`}, duplicates: run ids, logs}}.
#                Workers have no history here. Attached ones have held: job names.
#   transfers    [{at, hash, seen: [node, the hash that its command saw]}]
#   upgrades     for each upgrade to a program that exits at once, the states of its nodes
#   backlog      [{job, token, is_serial, may_repeat, starts, ends: line numbers in the witness}], in the order of acceptance
#   releases     [{job, kind, at, allowed: size of the first stage, nodes: those that have ever started it}]
#   surveys      [{job, at, has_ended, good, served: {node: number or None}}], after each heal; numbers are indexes of releases
#   memory       [{at, bytes}]: private memory of the first node's agent
#
# For each violation, a rule yields either a message or the Excuse that covers it.
import collections
import itertools
import math
import statistics

import history
from chaos_excuses import Excuse
from chaos_workload import expected_output

SAFE_AFTER_S = 10  # a run that ended this long before a fault must never be repeated
SETTLE_S = 15  # this long after a fault began or ended, no due time may be missed
NOTICE_S = {"lan": 0, "wan": 15, "metered": 80}  # a node with this profile may notice a change this much later
START_S = 5  # a due time counts as undisturbed if nothing changes for this long after it
REACTION_S = 0.25  # between the start or end of a run and its line in the witness
MEMORY_RUN_MIN_S = 600  # caches are still filling in a shorter run
MEMORY_GROWTH_MAX = 1.15


def describe(execution):
    return f"{execution['job']} due {history.text_of(round(execution['due'] * 1000))} on {execution['node']}"


def occurrences(evidence):
    """Groups the executions by what should run once: {(job, due, shard, node or None): executions}."""
    groups = collections.defaultdict(list)
    for execution in evidence["executions"]:
        node = execution["node"] if evidence["jobs"].get(execution["job"], {}).get("is_per_node") else None
        groups[execution["job"], execution["due"], execution["shard"], node].append(execution)
    return groups


def duplicates(evidence):
    """Returns the groups of executions of one occurrence that has run more than once. A failed attempt that was to be
    retried does not count."""
    groups = ([execution for execution in group if execution["outcome"] != "failed"]
              for (_, due, _, _), group in occurrences(evidence).items() if due <= evidence["end"])
    return [group for group in groups if len(group) > 1]


def notice_s(evidence, names):
    """Returns how much later than lan nodes the slowest of these nodes may notice a fault or its end."""
    return max(NOTICE_S[evidence.get("profiles", {}).get(name, "lan")] for name in names)


def is_disrupted(evidence, since, until):
    """Returns True if a fault that can separate nodes was active in the period, or had only just ended."""
    return any(not fault["is_condition"] and fault["begin"] <= until and since <= fault["end"] + SETTLE_S
               for fault in evidence["faults"])


def repeated_runs(evidence):
    """A duplicate needs a fault while the first run was due, running or less than SAFE_AFTER_S old."""
    for first, *others in duplicates(evidence):
        until = first["ended"] + SAFE_AFTER_S if first["ended"] else others[-1]["started"]
        since = min(first["due"], first["started"]) - notice_s(evidence, [run["node"] for run in (first, *others)])
        if is_disrupted(evidence, since, until):
            yield Excuse.DUPLICATE_FAULT
        else:
            yield f"{describe(first)} ran again on {', '.join(other['node'] for other in others)}"


def due_times(evidence, job):
    period, anchor = job["period_s"], job["anchor"]
    first, last = math.ceil((evidence["begin"] - anchor) / period), math.floor((evidence["end"] - anchor) / period)
    return [round(anchor + number * period, 3) for number in range(first, last + 1)]


def working_nodes(evidence, due):
    """Returns the nodes that are able to work at `due`, or none if a fault begins or ends near that time."""
    faults = evidence["faults"]
    if any(due - SETTLE_S < change < due + START_S for fault in faults for change in (fault["begin"], fault["end"])):
        return []
    disabled = {name for fault in active_faults(evidence, due) for name in fault["disabled"]}
    return [name for name in evidence["nodes"] if name not in disabled]


def active_faults(evidence, at):
    return [fault for fault in evidence["faults"] if fault["begin"] <= at <= fault["end"]]


def voter_lists(evidence, at):
    """Returns the voter lists that may be in force at this time: the newest, and during a change the one before."""
    changes = [fault for fault in evidence["faults"] if "voters" in fault and fault["begin"] <= at]
    lists = [evidence["voters"]] + [fault["voters"] for fault in changes]
    return lists[sum(fault["end"] + SETTLE_S < at for fault in changes):]


def is_majority(names, voters):
    return 2 * len(set(names) & set(voters)) > len(voters)


def has_majority(evidence, due):
    """Returns True if a majority of the voters is certainly connected at `due`."""
    faults, working = active_faults(evidence, due), set(working_nodes(evidence, due))
    if any(fault["is_condition"] for fault in faults) and len(working) < len(evidence["nodes"]):
        return False  # the disabled node may be the only relay
    sides = next((fault["sides"] for fault in faults if "sides" in fault), [working])
    return any(all(is_majority(working & set(side), voters) for voters in voter_lists(evidence, due)) for side in sides)


def is_selected(evidence, job, node, at):
    if job.get("needs_label"):
        return node in job["workers"] and not any(node in fault.get("relabelled", []) for fault in active_faults(evidence, at))
    return job.get("pinned_to", node) == node


def excuse_for_missing(evidence, job, due, nodes):
    """Returns why a run that one of these nodes should start may be missing, or None."""
    working = working_nodes(evidence, due)
    if not working:
        return Excuse.MISSED_UNSETTLED
    if not set(nodes) & set(working):
        return Excuse.MISSED_DISABLED
    return Excuse.MISSED_NO_MAJORITY if job.get("is_at_most_once") and not has_majority(evidence, due) else None


def scheduled_runs(evidence):
    """Yields each occurrence of a periodic job, in the format of occurrences(), with its excuse_for_missing()."""
    for name, job in evidence["jobs"].items():
        for due in due_times(evidence, job) if "period_s" in job else []:
            nodes = [node for node in evidence["nodes"] if is_selected(evidence, job, node, due)]
            shards = [str(shard) for shard in range(job["tasks"])] if "tasks" in job else ["-"]
            for node in nodes if job.get("is_per_node") else [None] * bool(nodes):
                excuse = excuse_for_missing(evidence, job, due, [node] if node else nodes)
                yield from (((name, due, shard, node), excuse) for shard in shards)


def required_runs(evidence):
    return (key for key, excuse in scheduled_runs(evidence) if not excuse)


def was_busy(evidence, job, due):
    """Returns True if the witness saw an earlier run in progress at `due`, such as a rerun after a failover."""
    return any(run["job"] == job and run["due"] < due and run["started"] - REACTION_S < due < run["ended"] + REACTION_S
               for run in evidence["executions"] if run["ended"])


def missed_runs(evidence):
    """Every required run starts, unless it is recorded as skipped because the job was busy, and the job really was."""
    started = occurrences(evidence)
    yield from (excuse for key, excuse in scheduled_runs(evidence) if excuse and key not in started)
    for job, due, shard, node in (key for key in required_runs(evidence) if key not in started):
        rows = evidence["views"][evidence["nodes"][0]]["rows"].get(job, [])
        rows = [row for at, row in history.due_times(rows) if at == round(due * 1000)]
        if any(row["reason_code"] == "busy_running" for row in rows) and was_busy(evidence, job, due):
            yield Excuse.MISSED_BUSY
            continue
        recorded = {f"{row['outcome']}: {row['reason']}" for row in rows}
        yield (f"{job} due {history.text_of(round(due * 1000))} did not start"
               + (f" on {node}" if node else f" in shard {shard}" if shard != "-" else "") + f" {sorted(recorded)}")


def lost_requests(evidence):
    """Every acknowledged event, manual run and new job leads to a run, and every upstream success to a dependent run.
    A fault may block or lose an at-most-once run."""
    def is_excused(job, since, until):
        return evidence["jobs"][job].get("is_at_most_once") and is_disrupted(evidence, since, until + START_S)

    tokens = {(execution["job"], execution["token"]) for execution in evidence["executions"]}
    for request in evidence["requests"]:
        if (request["job"], request["token"]) in tokens:
            continue
        if is_excused(request["job"], request["at"], request["at"]):
            yield Excuse.REQUEST_FAULT
        else:
            yield f"{request['job']} {request['token']}, due {history.text_of(round(request['at'] * 1000))}, never ran"
    for name, job in evidence["jobs"].items():
        followed = {execution["due"] for execution in evidence["executions"] if execution["job"] == name}
        for execution in evidence["executions"]:
            is_owed = execution["job"] == job.get("upstream") and execution["outcome"] == "ok" and execution["due"] <= evidence["end"]
            if not is_owed or execution["due"] in followed:
                continue
            if is_excused(name, execution["due"], execution["ended"]):
                yield Excuse.DEPENDENT_FAULT
            else:
                yield f"{name} did not follow {describe(execution)}"


def is_erased(evidence, execution):
    """Returns True if the node's record of this execution was lost when its disk was restored."""
    return any(fault.get("restored") == execution["node"] for fault in active_faults(evidence, execution["started"]))


def unlisted_duplicates(evidence):
    def nodes_lacking(runs):
        return [name for name, view in evidence["views"].items()
                if view["rows"] and (len(set(runs)) < len(runs) or not set(runs) <= set(view["duplicates"]))]

    for group in duplicates(evidence):
        runs = [execution["run"] for execution in group if not is_erased(evidence, execution)]
        if len(runs) > 1 and (nodes := nodes_lacking(runs)):
            yield (f"{describe(group[0])} ran as {', '.join(run[:8] for run in runs)}; "
                   f"`runs --duplicates` lacks some of them on {', '.join(nodes)}")
        elif nodes_lacking([execution["run"] for execution in group]):
            yield Excuse.UNLISTED_RESTORED


def history_errors(evidence, view):
    executions = {execution["run"]: execution for execution in evidence["executions"]}
    started = occurrences(evidence)
    for name, rows in view["rows"].items():
        job, by_due = evidence["jobs"][name], collections.defaultdict(list)
        for due_ms, row in history.due_times(rows):
            by_due[due_ms / 1000].append(row)
        for due in due_times(evidence, job) if "period_s" in job else []:
            outcomes = {row["outcome"] for row in by_due[due]}
            if not outcomes or None in outcomes:
                yield f"{name} due {history.text_of(round(due * 1000))} has no outcome"
            elif (name, due, "-", None) in started and outcomes & {"missed", "skipped", "denied", "blocked"}:
                group = started[name, due, "-", None]
                if all(is_erased(evidence, run) for run in group):
                    yield Excuse.HISTORY_RESTORED
                else:
                    yield f"{describe(group[0])} ran, but is recorded as {outcomes.pop()}"
        for row in (task for row in rows for task in (row, *row["tasks"])):
            is_judged = row["outcome"] == "ok" and row["node"] and row.get("count", 1) == 1
            if is_judged and executions.get(row["run"], {}).get("outcome") != "ok":
                yield f"{name} due {row['due']} is recorded as ok, but run {row['run'][:8]} did not succeed"
    for run, output in view["logs"].items():
        if output != expected_output(evidence["jobs"][executions[run]["job"]], run):
            yield f"`logs` of {describe(executions[run])} printed {output!r}"


def false_history(evidence):
    """After the faults have ended, every node's history and output agree with the witness."""
    found = collections.defaultdict(list)
    for name, view in evidence["views"].items():
        for error in history_errors(evidence, view):
            if isinstance(error, Excuse):
                yield error
            else:
                found[error].append(name)
    yield from (f"{error} (on {', '.join(names)})" for error, names in found.items())


def unhealed(evidence):
    for name, view in evidence["views"].items():
        yield from (f"`status` on {name}: {problem}" for problem in view["problems"])
        yield from (f"`runs {job}` on {name} is incomplete" for job in view["incomplete"])


def wrong_copies(evidence):
    """Each census was taken SETTLE_S after a heal. It does not count if this machine stalled in between."""
    for census in evidence.get("censuses", []):
        has_stalled = any(fault["kind"] == "machine_stall" and fault["begin"] < census["at"] < fault["end"] + SETTLE_S
                          for fault in evidence["faults"])
        yield from (Excuse.COPIES_STALL if has_stalled else f"{name} runs on {nodes} at {history.text_of(round(census['at'] * 1000))}"
                    for name, nodes in census["copies"].items() if len(nodes) != 1)


def misplaced_runs(evidence):
    """A worker that has lost its label starts no more runs, unless a second fault keeps the change from it."""
    for run in evidence["executions"]:
        if is_selected(evidence, evidence["jobs"].get(run["job"], {}), run["node"], run["due"]):
            continue
        if not working_nodes(evidence, run["due"]):
            yield Excuse.MISPLACED_UNSETTLED
        elif len(active_faults(evidence, run["due"])) > 1:
            yield Excuse.MISPLACED_SECOND_FAULT
        else:
            yield f"{describe(run)} ran on a node that it does not select"


def wrong_views(evidence):
    """An attached worker holds exactly the jobs that select it."""
    for node, view in evidence["views"].items():
        for name, job in evidence["jobs"].items() if "held" in view else []:
            if (name in view["held"]) != (node in job.get("workers", [])):
                yield f"{node} {'holds' if name in view['held'] else 'lacks'} {name}"


def memory_by_third(evidence):
    """Returns the median of the first node's memory in bytes for each third of the run."""
    samples = [sample["bytes"] for sample in evidence["memory"]]
    size = len(samples) // 3
    return [statistics.median(samples[i * size:(i + 1) * size]) for i in range(3)] if size else []


def memory_growth(evidence):
    thirds = memory_by_third(evidence)
    if evidence["end"] - evidence["begin"] < MEMORY_RUN_MIN_S:
        if thirds and thirds[2] > thirds[1] * MEMORY_GROWTH_MAX:
            yield Excuse.MEMORY_SHORT_RUN
    elif thirds[2] > thirds[1] * MEMORY_GROWTH_MAX:
        yield f"memory grew from {thirds[1] / 1e6:.1f} MB in the second third to {thirds[2] / 1e6:.1f} MB in the last"


# ---- at-most-once jobs ----

def voted_executions(evidence):
    return [execution for execution in evidence["executions"] if evidence["jobs"].get(execution["job"], {}).get("is_at_most_once")]


def voted_pairs(evidence, group_of, order_of):
    """Groups the executions of each at-most-once job and shard by `group_of`, sorts each group, and yields neighbours."""
    groups = collections.defaultdict(list)
    for execution in voted_executions(evidence):
        groups[execution["job"], execution["shard"], group_of(execution)].append(execution)
    for group in groups.values():
        yield from itertools.pairwise(sorted(group, key=order_of))


def second_starts(evidence):
    """An at-most-once task starts again only as a later attempt, after the previous one has failed. No fault excuses it."""
    for first, second in voted_pairs(evidence, lambda run: run["due"] if run["token"] == "-" else run["token"], lambda run: run["started"]):
        if not (first["outcome"] == "failed" and first["ended"] <= second["started"] and first["attempt"] < second["attempt"]):
            yield f"{describe(first)} started again on {second['node']} (attempts {first['attempt']} and {second['attempt']})"


def missed_retries(evidence):
    """A failed attempt of an at-most-once task is retried, unless a fault interferes."""
    started = occurrences(evidence)
    for run in voted_executions(evidence):
        is_last = run["outcome"] == "failed" and run is started[run["job"], run["due"], run["shard"], None][-1]
        if is_last and run["due"] <= evidence["end"]:
            is_excused = is_disrupted(evidence, run["due"], run["ended"] + START_S)
            yield Excuse.RETRY_FAULT if is_excused else f"{describe(run)} failed and was not retried"


def overtaken_runs(evidence):
    """Returns the executions that started right after one of the same job and shard with a higher fencing token."""
    return [second for first, second in voted_pairs(evidence, lambda _: None, lambda run: run["started"]) if second["fence"] < first["fence"]]


def fences_out_of_order(evidence):
    """The fencing tokens of a job and shard always grow strictly with (due time, attempt). They also grow from start to
    start, unless a fault has delayed a run: that is the stale run which the token exists to reject."""
    for first, second in voted_pairs(evidence, lambda _: None, lambda run: (run["due"], run["attempt"])):
        if not 0 < first["fence"] < second["fence"]:
            yield f"{describe(second)} has fence {second['fence']}, after {first['fence']}"
    for run in overtaken_runs(evidence):
        is_excused = active_faults(evidence, run["due"]) or is_disrupted(evidence, run["due"], run["started"])
        yield Excuse.OVERTAKEN_FAULT if is_excused else f"{describe(run)} started after a run with a higher fence"


def jobs_never_run(evidence):
    """Guards against a fleet that avoids duplicates by starting nothing. One-time jobs are left to lost_requests()."""
    succeeded = {execution["job"] for execution in voted_executions(evidence) if execution["outcome"] == "ok"}
    return [f"{name} never succeeded" for name, job in evidence["jobs"].items()
            if job.get("is_at_most_once") and job["added"] < evidence["begin"] and name not in succeeded]


def minorities(evidence, at):
    """Yields (side, is_settled) for each side of a partition that has no majority of voters. A side is settled if it has
    a working node, and no fault begins or ends near this time."""
    for fault in active_faults(evidence, at):
        is_noticed = at > fault["begin"] + SETTLE_S + notice_s(evidence, evidence["nodes"])
        for side in fault.get("sides", []):
            if not any(is_majority(side, voters) for voters in voter_lists(evidence, at)):
                yield side, is_noticed and bool(set(side) & set(working_nodes(evidence, at)))


def minority_runs(evidence):
    return [(name, due, side, is_settled) for name, job in evidence["jobs"].items() if job.get("needs_no_peer")
            for due in due_times(evidence, job) for side, is_settled in minorities(evidence, due)]


def minority_errors(evidence):
    """In a minority, ordinary jobs go on and at-most-once jobs do not start."""
    started = occurrences(evidence)
    for name, due, side, is_settled in minority_runs(evidence):
        if not any(execution["node"] in side for execution in started.get((name, due, "-", None), [])):
            message = f"{name} due {history.text_of(round(due * 1000))} did not start in the minority {' '.join(side)}"
            yield message if is_settled else Excuse.MINORITY_MISSED_UNSETTLED
    for execution in voted_executions(evidence):
        settled = [is_settled for side, is_settled in minorities(evidence, execution["started"]) if execution["node"] in side]
        if settled:
            yield f"{describe(execution)} started without a majority" if any(settled) else Excuse.MINORITY_VOTED_UNSETTLED


def wrong_files(evidence):
    for number, transfer in enumerate(evidence["transfers"]):
        yield from (f"{node} saw other bytes in transfer {number}" for node, seen in transfer["seen"] if seen != transfer["hash"])


def disabled_during(transfer, faults):
    return {name for fault in faults for name in fault["disabled"]
            if fault["kind"] != "machine_stall" and 0 <= fault["begin"] - transfer["at"] < SETTLE_S}


def lost_transfers(evidence):
    """A file reaches every node, unless the next fault disables that node, which may kill or skip the command."""
    for number, transfer in enumerate(evidence["transfers"]):
        excused = disabled_during(transfer, evidence["faults"])
        for node in sorted(set(evidence["nodes"]) - {node for node, _ in transfer["seen"]}):
            yield Excuse.TRANSFER_DISABLED if node in excused else f"transfer {number} did not reach {node}"


def unstopped_upgrades(evidence):
    """No node accepts the faulty program. The first upgrade meets no fault, and must stop at its canary."""
    for number, states in enumerate(evidence["upgrades"]):
        if "ok" in states or (number == 0 and states.count("failed") != 1):
            yield f"upgrade {number} ended with: {' '.join(states)}"
        elif states.count("failed") != 1:
            yield Excuse.UPGRADE_FAULT


def abandoned_work(evidence):
    """Every accepted task or request starts after the heal, and runs to its end unless it may not be repeated."""
    for item in evidence["backlog"]:
        if not (item["ends"] if item["may_repeat"] else len(item["starts"]) == 1):
            yield f"{item['job']} {item['token']} started {len(item['starts'])} times and ended {len(item['ends'])} times"


def overtaken_requests(evidence):
    """No request of a serial job starts for the first time after a newer one."""
    started = [item for item in evidence["backlog"] if item["is_serial"] and item["starts"]]
    for old, new in itertools.pairwise(sorted(started, key=lambda item: item["job"])):
        if old["job"] == new["job"] and new["starts"][0] < old["starts"][0]:
            yield f"{old['job']} ran {new['token']} before {old['token']}"


def bad_releases(evidence):
    return [release for release in evidence["releases"] if release["kind"] != "good"]


def escaped_releases(evidence):
    """A bad version starts on no more devices than the first stage has, even one after another. No fault excuses it."""
    for release in bad_releases(evidence):
        if len(release["nodes"]) > release["allowed"]:
            yield f"the {release['kind']} {release['job']} of {history.text_of(round(release['at'] * 1000))} ran on {' '.join(release['nodes'])}"


def wrong_versions(evidence):
    """After each heal the rollout ends, and every device serves the newest good version."""
    for survey in evidence["surveys"]:
        title = f"{survey['job']} at {history.text_of(round(survey['at'] * 1000))}"
        if not survey["has_ended"]:
            yield f"{title}: the rollout has not ended"
        yield from (f"{title}: {node} serves release {number}, not {survey['good']}"
                    for node, number in survey["served"].items() if number != survey["good"])


RULES = [repeated_runs, missed_runs, lost_requests, unlisted_duplicates, false_history, unhealed, memory_growth,
         second_starts, missed_retries, fences_out_of_order, jobs_never_run, minority_errors, wrong_copies,
         misplaced_runs, wrong_views, wrong_files, lost_transfers, unstopped_upgrades, abandoned_work, overtaken_requests,
         escaped_releases, wrong_versions]
MENDED_BY_TIME = ["lost_requests", "unlisted_duplicates", "false_history", "unhealed", "wrong_views", "lost_transfers", "abandoned_work"]


def violations_of(rule, evidence):
    return [found for found in rule(evidence) if not isinstance(found, Excuse)]


def violations(evidence):
    """Returns {rule name: messages}, with an entry for every rule."""
    return {rule.__name__: violations_of(rule, evidence) for rule in RULES}


def excuses(evidence):
    """Counts the violations that each Excuse has covered."""
    return collections.Counter(found for rule in RULES for found in rule(evidence) if isinstance(found, Excuse))


def summary(evidence):
    """Returns figures that show how much was judged."""
    faults = evidence["faults"]
    stalls = sum(fault["kind"] == "machine_stall" for fault in faults)
    lists = [set(record["voters"]) for record in (evidence, *faults) if "voters" in record]
    return (f"{len(evidence['nodes'])} nodes, {(evidence['end'] - evidence['begin']) / 60:.0f} min, "
            f"{len(faults) - stalls} faults, {stalls} stalls of this machine, {len(evidence['executions'])} executions, "
            f"{sum(1 for _ in required_runs(evidence)) + len(evidence['requests'])} required runs, "
            f"{len(duplicates(evidence))} duplicates, {len(evidence.get('censuses', []))} counts of services; memory by third: "
            + ", ".join(f"{size / 1e6:.1f} MB" for size in memory_by_third(evidence))
            + f"\n  at most once: {len(voted_executions(evidence))} executions, {len(overtaken_runs(evidence))} overtaken by a newer run, "
            f"{sum(old != new for old, new in itertools.pairwise(lists))} list changes, "
            f"{sum('restored' in fault for fault in faults)} restored voters, "
            f"{sum(is_settled for *_, is_settled in minority_runs(evidence))} ordinary runs required in a minority"
            f"\n  files: {len(evidence['transfers'])} transfers, {sum(len(item['seen']) for item in evidence['transfers'])} copies seen, "
            f"{len(evidence['upgrades'])} faulty upgrades"
            f"\n  releases: {len(evidence['releases'])}, of which {len(bad_releases(evidence))} bad ones reached "
            f"{sum(len(release['nodes']) for release in bad_releases(evidence))} devices in all"
            f"\n  backlog: {len(evidence['backlog'])} tasks and requests, {sum(len(item['starts']) for item in evidence['backlog'])} starts")
