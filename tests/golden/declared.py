# declared.py - lists the names and numbers that the sources and the generated reference declare, one fact per line.
# check.reference ensures that the reference matches the program.
import pathlib
import re
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[2]
# The headers whose named enums are stored or sent, and the exceptions among those enums.
ENUM_HEADERS = ("proto/record/*.h", "proto/peer/*.h", "proto/transport/*.h", "proto/local/control_protocol.h",
                "proto/local/metrics_counters.h", "crdt/reconcile_wire.h", "gossip/rumor_queue.h", "node/core/fleet/transport/table_sync.h")
INTERNAL_ENUMS = {"datagram_state", "datagram_direction", "stream_state", "stream_event_kind"}
# The fields of the control protocol are named after their struct members. These had other names in 1.0.
FIELDS_OF_1_0 = {
    "Problem.topic": "matter", "Status.accepts_work": "takes_work", "Status.is_clone": "is_copy",
    "Status.items": "voters", "Status.needed": "voters_needed", "Status.available": "voters_available",
    "Status.is_pending": "voters_pending", "Run.root": "root_ms",
    "Member.accepts_work": "takes_work", "Member.clone_address": "copy_address", "Member.is_tcp_only": "only_streams",
    "Job.conflict_total": "conflict_count", "Job.next_times_ms": "next_times", "Owner.is_per_node": "is_each",
    "Run.task_count": "part_count", "Run.is_task": "is_part", "Run.task_number": "part_number", "Run.task_text": "part_text",
    "Run.is_per_node": "per_node", "Run.is_retrying": "retrying", "Log.is_gap": "gap", "Watch.dropped_count": "left_out_count",
    "Why.is_due": "due", "Why.is_retrying": "retrying", "Why.is_manual_retry": "manual_retry",
    "Metrics.accepts_work": "takes_work", "JobHealth.is_reported": "known", "JobHealth.is_per_node": "per_node"}


def source(*patterns):
    """Returns the text of the matching files, without comments."""
    text = "\n".join(path.read_text("utf-8") for pattern in patterns for path in sorted(ROOT.glob(pattern)))
    return re.sub(r"(?<!\S)//.*", "", text)


def enums():
    """Returns {enum: {member: value}}, without the counts and masks that grow with an enum."""
    found = {}
    for name, body in re.findall(r"^enum (\w+) \{(.*?)\}", source(*ENUM_HEADERS), re.M | re.S):
        members, value = {}, -1
        for member, expression in re.findall(r"(\w+)\s*(?:=([^,]+))?", body):
            members[member] = value = eval(expression.strip(), dict(members)) if expression else value + 1
        if name not in INTERNAL_ENUMS:
            found[name] = {member: value for member, value in members.items()
                           if not re.search(r"_(COUNT|(FILE|MEMBER|OF)_ALL)$", member)}
    return found


def numbers():
    for members in enums().values():
        yield from (f"enum {member} {value}" for member, value in members.items())
    for path in ROOT.glob("proto/*/*.proto*"):
        stem = path.name.split(".")[0]
        text = subprocess.check_output(["cc", "-E", "-P", "-undef", "-x", "c", f"-I{ROOT}", path], encoding="utf-8")
        names = FIELDS_OF_1_0 if stem == "control_protocol" else {}
        for message, body in re.findall(r"^message (\w+)(.*?)(?=^message|\Z)", text, re.M | re.S):
            for kind, field, number in re.findall(r"((?:repeated )?[\w.]+) (\w+) = (\d+)", body):
                yield f"field {stem}.{message}.{names.get(f'{message}.{field}', field)} {number} {kind}"
    for code, template in re.findall(r"ROW\((\w+),(.*?)(?=ROW\(|\Z)", source(*(f"proto/reason/reason_table_{part}.h" for part in ("job", "log", "runner"))), re.S):
        yield f"reason {code}"
        arguments = dict.fromkeys(re.findall(r"\{([\w:]+)\}", re.sub(r'"\s*\\\s*"', "", template)))
        yield from (f"reason {code} {index} {argument}" for index, argument in enumerate(arguments))
    code = source("proto/**/*.c", "crdt/*.c", "gossip/*.c", "node/**/*.c")
    yield from (f"hash {tag}" for tag in re.findall(r'"(katydid-[a-z-]+-1|katydid/1 [a-z ]+)"', code))


def rows(name):
    """Yields (command, cells) for each table row of a reference page that starts with a name."""
    command = "katydid"
    for line in (ROOT / "docs/reference" / name).read_text("utf-8").splitlines():
        if re.match("#+ katydid ", line):
            command = line.lstrip("# ")
        elif line.startswith("| `"):
            yield command, [cell.strip() for cell in re.split(r"(?<!\\)\|", line)[1:-1]]


def job_keys():
    """Returns {key: the words that it accepts, if its value is a choice}."""
    keys = {}
    for _, cells in rows("job-file.md"):
        for key in re.findall(r"`([\w.]+)`", cells[0]) if len(cells) > 2 else ():
            keys.setdefault(key, re.findall(r"(?<=[`|])[a-z-]+(?=[`\\[])", cells[1]))
    return keys


def names():
    commands = re.findall(r"^#+ katydid (.*)", source("docs/reference/commands.md"), re.M)
    yield from (f"command {name}" for name in commands)
    for command, cells in rows("commands.md"):
        if cells[0].startswith("`-") and not command.startswith("katydid help"):
            value = " VALUE" if re.search(r" [^-`]", cells[0]) else ""
            for option in re.findall(r"(?<=[` ])--?\w[\w-]*", cells[0] + "".join(re.findall(r"alias\w*:[^;]*", cells[1]))):
                yield f"option {command} {option}{value}"
                if command == "katydid":  # every command takes a global option
                    yield from (f"option katydid {name} {option}{value}" for name in commands)
    for key, choices in job_keys().items():
        yield f"key {key}"
        yield from (f"key {key} {choice}" for choice in choices)
    for page, kind in (("environment.md", "variable"), ("exit-codes.md", "exit")):
        yield from (f"{kind} {name}" for _, cells in rows(page) for name in re.findall(r"\w+", cells[0]))
