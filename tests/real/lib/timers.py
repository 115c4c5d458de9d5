# timers.py - generates random calendar events and compares the due times of imported jobs with `systemd-analyze
# calendar`. Shared by test_timers.py and tools/checks/timers.
import collections
import datetime
import os
import re
import subprocess
import zoneinfo

WEEKDAYS = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun", "monday", "FRIDAY", "Sunday"]
WORDS = ["minutely", "hourly", "daily", "weekly", "monthly", "quarterly", "semiannually", "yearly", "Annually", "nightly"]
ZONES = ["UTC", "Asia/Kolkata", "America/New_York", "Europe/Berlin", "Mars/Olympus"]
LAST_S = 7258000000  # late in 2199


def write(folder, name, text):
    path = os.path.join(folder, name)
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)
    return path


def random_field(rng, low, high, star):
    """Returns a random calendar field. Some are deliberately invalid, to check that katydid rejects what systemd
    rejects."""

    def item():
        first, last = sorted(rng.randint(low, high + (rng.random() < 0.05)) for _ in range(2))
        if rng.random() < 0.02:
            first, last = last, first
        step = rng.randint(1, max(2, (high - low) // 3))
        return rng.choice(
            [f"{first}", f"{last:02}", f"{last}", f"{first}..{last}", f"{first}/{step}", f"{first}..{last}/{step}"])

    return "*" if rng.random() < star else ",".join(item() for _ in range(rng.choice([1, 1, 1, 2, 3])))


def made_up_event(rng):

    def weekdays():
        return rng.choice(WEEKDAYS) + (rng.choice(["..", "-"]) +
                                          rng.choice(WEEKDAYS[4:]) if rng.random() < 0.3 else "")

    def date():
        this_year = datetime.date.today().year
        year = rng.choice(["", "*-", "*-", "*-", random_field(rng, this_year - 2, this_year + 9, 0) + "-"])
        day = "~" + random_field(rng, 1, 28, 0) if rng.random() < 0.2 else "-" + random_field(rng, 1, 31, 0.4)
        return year + random_field(rng, 1, 12, 0.6) + day

    def time():
        seconds = ":" + random_field(rng, 0, 59, 0.05) if rng.random() < 0.3 else ""
        return random_field(rng, 0, 23, 0.25) + ":" + random_field(rng, 0, 59, 0.05) + seconds

    parts = [
        ",".join(weekdays() for _ in range(rng.choice([1, 1, 2]))) if rng.random() < 0.35 else "",
        date() if rng.random() < 0.7 else "",
        time() if rng.random() < 0.85 else ""
    ]
    event = " ".join(part for part in parts if part) or rng.choice(WORDS)
    return event + (" " + rng.choice(ZONES) if rng.random() < 0.15 else "")


def systemd_times(event, zone, start_s, count):
    """Returns the event's next Unix times according to systemd, or None if systemd rejects the event."""
    answer = subprocess.run(["systemd-analyze", "calendar", f"--iterations={count}", f"--base-time=@{start_s}", "--", event],
                            env={
                                "TZ": zone,
                                "PATH": os.environ["PATH"]
                            }, capture_output=True, text=True, check=False)
    if answer.returncode:
        return None
    found = re.findall(r"(?:elapse|#\d+|\(in UTC\)): \w+ (\S+ \S+) UTC", answer.stdout)
    return [int(datetime.datetime.fromisoformat(text + "+00:00").timestamp()) for text in found]


def katydid_times(node, job, start_s, count):
    start = datetime.datetime.fromtimestamp(start_s + 1, datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")
    times = node.ask("next", job, "--from", start, "--count", str(count), status=None) or []
    return [int(datetime.datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp()) for text in times]


def import_events(node, events, zone):
    """Imports each event as a job that no node runs. Returns for each the job's name or the reason it was skipped."""
    folder = node.fleet.path("events")
    write(folder, "work.service", "[Service]\nExecStart=/bin/true\n")
    for index, event in enumerate(events):
        write(folder, f"e{index}.timer", f"[Timer]\nOnCalendar={event}\nUnit=work.service\n")
    text = node.run("import", "systemd", folder, "--anywhere", "--zone", zone, status=None).stdout
    node.run("apply", "-", stdin=re.sub(r"(?m)^( +)user: root$", r"\g<0>\n\1where: {no: where}", text))
    reasons = dict(re.findall(r"/e(\d+)\.timer\n.*\n  # not carried over: OnCalendar=(.*)", text))
    return [(None, reasons[str(index)].split(": ", 1)[1]) if str(index) in reasons else (f"{node.name}.timer.e{index}", None)
            for index in range(len(events))]


def is_ambiguous(time_s, zone):
    shown = datetime.datetime.fromtimestamp(time_s, zoneinfo.ZoneInfo(zone))
    return shown.replace(fold=0).utcoffset() != shown.replace(fold=1).utcoffset()


def fits(event, zone, time_s):
    """Returns whether systemd matches the local wall-clock time of `time_s` when evaluated without DST changes."""
    shown_s = time_s + int(datetime.datetime.fromtimestamp(time_s, zoneinfo.ZoneInfo(zone)).utcoffset().total_seconds())
    return systemd_times(event.removesuffix(" " + zone), "UTC", shown_s - 1, 1) == [shown_s]


def compare_times(event, zone, ours, theirs, count):
    """Returns how the two lists differ, or None. Both are limited to `count` times, and systemd's ends in 2199."""
    end_s = min([LAST_S] + [times[-1] for times in (ours, theirs) if len(times) == count])
    ours, theirs = ({time_s for time_s in times if time_s <= end_s} for times in (ours, theirs))
    if ours == theirs:
        return None
    own_zone = event.split()[-1] if event.split()[-1] in ZONES else zone
    odd = sorted(time_s for time_s in ours ^ theirs if not is_ambiguous(time_s, own_zone))
    if not odd:
        return "known: in the repeated hour at the end of DST"
    if all(time_s in ours and fits(event, own_zone, time_s) for time_s in odd):
        return "known: systemd skips a time that matches its own expression"
    return f"only {'katydid' if odd[0] in ours else 'systemd'} is due at @{odd[0]}"


def compare_refusal(event, job, reason, theirs):
    if job and re.search(r"~\S*,", event):
        return "known: systemd refuses some lists of days from the end"
    if job or (theirs and "years only" not in reason):
        return f"only one accepts it: {reason or 'systemd refuses it'}"
    return "refused by both" if theirs is None else "listed by import: years with gaps" if theirs else "never due"


def compare_events(node, events, zone, starts_s, count):
    """Compares katydid with systemd. Returns counts by category and a line for each unexpected difference."""
    counts, differences = collections.Counter(), []
    for event, (job, reason) in zip(events, import_events(node, events, zone)):
        first, findings = systemd_times(event, zone, starts_s[0], count), set()
        for start_s in starts_s if job and first is not None else []:
            theirs = first if start_s == starts_s[0] else systemd_times(event, zone, start_s, count)
            ours = katydid_times(node, job, start_s, count)
            counts["due times"] += len(ours)
            findings.add(compare_times(event, zone, ours, theirs, count) if theirs is not None else "known: systemd gives up")
        for finding in (findings - {None} or {"the same"}) if findings else {compare_refusal(event, job, reason, first)}:
            if finding.startswith("only"):
                differences.append(f"{event} ({zone}): {finding}")
            else:
                counts[finding] += 1
    return counts, differences
