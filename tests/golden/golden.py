# golden.py - checks that every line of the golden files still holds for this build. Additions pass.
# With `--write VERSION` it writes that version's files instead; see tools/packaging/write-golden.
import contextlib
import os
import pathlib
import shutil
import subprocess
import sys

import declared
import fleet
import needs
import observed

HERE = pathlib.Path(__file__).resolve().parent
SAMPLES = pathlib.Path(fleet.BINARY).parent / "tests/golden/golden_samples"
# These have no encoder of their own: the core writes a few bytes, or wraps another format that has a sample.
WITHOUT_ENCODER = {f"MESSAGE_{name}" for name in ("AUTHORITY", "RECONCILE", "PROBE", "CLONE", "MEMBERS", "MEMBERS_WANT", "PATH",
                                                  "ECHO", "CAUSE_CHANGED", "WATCH_FORWARDED")}


def samples(*arguments):
    return subprocess.run([SAMPLES, *arguments], stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()


@contextlib.contextmanager
def new_fleet():
    nodes = fleet.Fleet("golden")
    try:
        yield nodes
    finally:
        faults = nodes.close(failed=sys.exc_info()[0] is not None)
    assert not faults, faults


def facts(folder):
    """Yields the name of each golden text file, with the lines that hold for this build."""
    yield "bytes.txt", set(samples())
    yield "numbers.txt", set(declared.numbers())
    yield "names.txt", set(declared.names())
    for name, observe in (("node.txt", observed.upgraded_node), ("backup.txt", observed.restored_node)):
        if not needs.hooks.is_met():  # the archives are opened at a fixed date
            print(f"skipped: {folder.name}/{name}: {needs.hooks.reason}")
            continue
        with new_fleet() as nodes:
            lines = set(observe(nodes, folder))
        yield name, lines


def may_grow(line):
    return line.startswith("message ")


def broken(golden, current):
    """Returns the golden lines that no longer hold. A message may have gained bytes at its end."""
    return [line for line in golden if line not in current
            and not (may_grow(line) and any(new.startswith(line) for new in current))]


def check(folder):
    """Prints the incompatibilities with one version, and returns their number."""
    count = 0
    for name, current in facts(folder):
        golden = (folder / name).read_text("utf-8").splitlines()
        problems = [f"no longer holds: {line[:160]}" for line in broken(golden, current)]
        if name == "bytes.txt":  # this build must accept the old messages, also with a field of a later version
            messages = [line.split()[1:] for line in golden if line.startswith("message ")]
            later = [(line.split()[1], line.split()[2] + "f87f01") for line in current if may_grow(line)]
            problems += samples(*(word for message in messages + later for word in message))
        print(f"{folder.name}/{name}: {len(golden)} lines, {len(problems)} broken", *problems, sep="\n    ", flush=True)
        count += len(problems)
    return count


def keys_of(value, prefix=""):
    for item in value if isinstance(value, list) else ():
        yield from keys_of(item, prefix)
    for key, item in value.items() if isinstance(value, dict) else ():
        yield prefix + key
        yield from keys_of(item, f"{prefix}{key}.")


def missing_samples():
    import yaml  # only --write needs it
    sampled, enums = {tuple(line.split()[:2]) for line in samples()}, declared.enums()
    for kind, enum in (("record", "envelope_kind"), ("message", "message_type"), ("packet", "packet_type"), ("datagram", "datagram_kind")):
        yield from (f"{name} has no sample: add one to tests/golden/sample*.c" for name, number in enums[enum].items()
                    if (kind, str(number)) not in sampled and name not in WITHOUT_ENCODER)
    file = yaml.load((HERE / "jobs.yaml").read_text("utf-8"), yaml.BaseLoader)
    used = set(keys_of([file["defaults"], *file["jobs"].values()]))
    yield from (f"the job key {key} has no sample: add one to tests/golden/jobs.yaml" for key in declared.job_keys() if key not in used)


def write(folder):
    if os.geteuid():
        sys.exit("run this as root, or the golden files would contain your user name")
    needs.hooks.check()
    if missing := list(missing_samples()):
        sys.exit("\n".join(missing))
    folder.mkdir(exist_ok=True)
    shutil.copy(HERE / "jobs.yaml", folder)
    with new_fleet() as nodes:
        observed.write_archives(nodes, folder)
    for name, lines in facts(folder):
        (folder / name).write_text("".join(f"{line}\n" for line in sorted(lines)), "utf-8")


def main():
    assert not broken(["message 1 aa", "key a"], {"message 1 aabb", "key a", "key b"})
    assert len(broken(["message 1 aa", "record 1 aa", "key a"], {"message 1 bbaa", "record 1 aabb", "key ab"})) == 3
    if sys.argv[1:2] == ["--write"]:
        write(HERE / sys.argv[2])
    folders = sorted(HERE.glob("[0-9]*"))
    assert folders, "there are no golden files"
    if sum(check(folder) for folder in folders):
        sys.exit("this build is incompatible with a released version; see docs/reference/compatibility.md")


if __name__ == "__main__":
    main()
