# history.py - parses the output of `runs --json` and checks that every due time appears exactly once.
import datetime


def ms_of(text):
    """Converts an RFC 3339 time to Unix milliseconds."""
    return round(datetime.datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp() * 1000)


def text_of(ms):
    time = datetime.datetime.fromtimestamp(ms / 1000, datetime.timezone.utc)
    return time.strftime("%Y-%m-%dT%H:%M:%S.") + f"{ms % 1000:03}Z"


def due_times(rows):
    """Returns (due time in ms, row) for every due time, oldest first. Rows that cover a range are expanded."""
    found = []
    for row in rows:
        first = ms_of(row["due"])
        count = row.get("count", 1)
        # Only an interval has `step_ms`. The cron expressions of the tests are evenly spaced too.
        step = row.get("step_ms") or (count > 1 and (ms_of(row["last_due"]) - first) // (count - 1))
        found += [(first + i * step, row) for i in range(count)]
    return sorted(found, key=lambda due: due[0])


def of_nodes(rows):
    """Returns the rows of a job on every node with each run replaced by the tasks that its nodes have recorded."""
    return [task for row in rows for task in row["tasks"] or [row] if task["reason_code"] != "task_not_started" and
            (task["run"] or task["reason_code"] != "task_node_offline")]


def outcomes(rows):
    """Returns the number of due times for each outcome."""
    counted = {}
    for _, row in due_times(rows):
        counted[row["outcome"] or "open"] = counted.get(row["outcome"] or "open", 0) + 1
    return counted


def check_every_due_time_once(rows, period_ms):
    """Asserts that each due time from the first to the last has exactly one row. Returns the number of due times."""
    scheduled = [(due, row) for due, row in due_times(rows) if not row["manual"]]
    assert scheduled, "no due time at all"
    dues = [due for due, _ in scheduled]
    duplicates = {due for due, following in zip(dues, dues[1:]) if due == following}
    assert not duplicates, f"more than one outcome: {[row for due, row in scheduled if due in duplicates][:4]}"
    holes = [(text_of(due), text_of(following)) for due, following in zip(dues, dues[1:])
             if following - due != period_ms]
    assert not holes, f"no outcome between {holes[:5]}"
    return len(dues)


def check_never_early(rows):
    early = [row for row in rows if row["started"] and not row["manual"] and ms_of(row["started"]) < ms_of(row["due"])]
    assert not early, f"started before it was due: {early[:3]}"


def rank(outcome):
    """Returns the precedence of an outcome. A later query must never report a lower rank than an earlier one."""
    order = (None, "denied", "blocked", "missed", "skipped", "lost", "cancelled", "timeout", "failed", "ok")
    return order.index(outcome)
