# timers.py - what test_timers.py and tools/check-timers share: made-up calendar events, and the comparison of the
# due times of imported jobs with those that `systemd-analyze calendar` names.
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


def made_up_part(chance, low, high, star):
    """Now and then a value is out of range or a range runs backwards: what systemd refuses has to be refused."""

    def item():
        first, last = sorted(chance.randint(low, high + (chance.random() < 0.05)) for _ in range(2))
        if chance.random() < 0.02:
            first, last = last, first
        step = chance.randint(1, max(2, (high - low) // 3))
        return chance.choice(
            [f"{first}", f"{last:02}", f"{last}", f"{first}..{last}", f"{first}/{step}", f"{first}..{last}/{step}"])

    return "*" if chance.random() < star else ",".join(item() for _ in range(chance.choice([1, 1, 1, 2, 3])))


def made_up_event(chance):

    def weekdays():
        return chance.choice(WEEKDAYS) + (chance.choice(["..", "-"]) +
                                          chance.choice(WEEKDAYS[4:]) if chance.random() < 0.3 else "")

    def date():
        this_year = datetime.date.today().year
        year = chance.choice(["", "*-", "*-", "*-", made_up_part(chance, this_year - 2, this_year + 9, 0) + "-"])
        day = "~" + made_up_part(chance, 1, 28, 0) if chance.random() < 0.2 else "-" + made_up_part(chance, 1, 31, 0.4)
        return year + made_up_part(chance, 1, 12, 0.6) + day

    def time():
        seconds = ":" + made_up_part(chance, 0, 59, 0.05) if chance.random() < 0.3 else ""
        return made_up_part(chance, 0, 23, 0.25) + ":" + made_up_part(chance, 0, 59, 0.05) + seconds

    parts = [
        ",".join(weekdays() for _ in range(chance.choice([1, 1, 2]))) if chance.random() < 0.35 else "",
        date() if chance.random() < 0.7 else "",
        time() if chance.random() < 0.85 else ""
    ]
    event = " ".join(part for part in parts if part) or chance.choice(WORDS)
    return event + (" " + chance.choice(ZONES) if chance.random() < 0.15 else "")


def systemd_times(event, zone, start_s, count):
    """Unix times; None: systemd refuses the event."""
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
    """Applies a job for each, which no node runs. Returns for each the job's name, or why it is left."""
    folder = node.fleet.path("events")
    write(folder, "work.service", "[Service]\nExecStart=/bin/true\n")
    for index, event in enumerate(events):
        write(folder, f"e{index}.timer", f"[Timer]\nOnCalendar={event}\nUnit=work.service\n")
    text = node.run("import", "systemd", folder, "--anywhere", "--zone", zone, status=None).stdout
    node.run("apply", "-", stdin=re.sub(r"(?m)^( +)user: root$", r"\g<0>\n\1where: {no: where}", text))
    reasons = dict(re.findall(r"/e(\d+)\.timer\n.*\n  # not carried over: OnCalendar=(.*)", text))
    return [(None, reasons[str(index)].split(": ", 1)[1]) if str(index) in reasons else (f"{node.name}.timer.e{index}", None)
            for index in range(len(events))]


def is_shown_twice(time_s, zone):
    shown = datetime.datetime.fromtimestamp(time_s, zoneinfo.ZoneInfo(zone))
    return shown.replace(fold=0).utcoffset() != shown.replace(fold=1).utcoffset()


def fits(event, zone, time_s):
    """Does systemd name what the clock shows then, asked a second before and of a clock that never changes?"""
    shown_s = time_s + int(datetime.datetime.fromtimestamp(time_s, zoneinfo.ZoneInfo(zone)).utcoffset().total_seconds())
    return systemd_times(event.removesuffix(" " + zone), "UTC", shown_s - 1, 1) == [shown_s]


def judge_times(event, zone, ours, theirs, count):
    """None, or how the two lists differ. Both are cut at `count` times, and systemd's at the year 2199."""
    end_s = min([LAST_S] + [times[-1] for times in (ours, theirs) if len(times) == count])
    ours, theirs = ({time_s for time_s in times if time_s <= end_s} for times in (ours, theirs))
    if ours == theirs:
        return None
    own_zone = event.split()[-1] if event.split()[-1] in ZONES else zone
    odd = sorted(time_s for time_s in ours ^ theirs if not is_shown_twice(time_s, own_zone))
    if not odd:
        return "known: in the hour that the clock shows twice"
    if all(time_s in ours and fits(event, own_zone, time_s) for time_s in odd):
        return "known: systemd steps over a time that fits by its own word"
    return f"only {'katydid' if odd[0] in ours else 'systemd'} is due at @{odd[0]}"


def judge_refusal(event, job, reason, theirs):
    if job and re.search(r"~\S*,", event):
        return "known: systemd refuses some lists of days from the end"
    if job or (theirs and "years only" not in reason):
        return f"only one takes it: {reason or 'systemd refuses it'}"
    return "refused by both" if theirs is None else "listed by import: years with gaps" if theirs else "never due"


def compare_events(node, events, zone, starts_s, count):
    """Counts of what was found, and a line for each difference that is not known."""
    counts, differences = collections.Counter(), []
    for event, (job, reason) in zip(events, import_events(node, events, zone)):
        first, verdicts = systemd_times(event, zone, starts_s[0], count), set()
        for start_s in starts_s if job and first is not None else []:
            theirs = first if start_s == starts_s[0] else systemd_times(event, zone, start_s, count)
            ours = katydid_times(node, job, start_s, count)
            counts["due times"] += len(ours)
            verdicts.add(judge_times(event, zone, ours, theirs, count) if theirs is not None else "known: systemd gives up")
        for verdict in (verdicts - {None} or {"the same"}) if verdicts else {judge_refusal(event, job, reason, first)}:
            if verdict.startswith("only"):
                differences.append(f"{event} ({zone}): {verdict}")
            else:
                counts[verdict] += 1
    return counts, differences
