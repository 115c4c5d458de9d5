# check_modules.py - the modules under node/ depend on each other in one direction, and call cycles stay small.
#
#   check_modules.py BUILD_DIR
#
# The order is checked twice: on #include lines, and on the symbols that nm finds in the object files. Files that
# call each other in a cycle can only be understood together, so a cycle must be small and stay within one folder.
import glob
import os
import re
import subprocess
import sys

import tree


def modules(prefix, names):
    """One module for each blank-separated word of `names`; "+" joins the parts of one module."""
    return [[os.path.normpath(os.path.join(prefix, part)) for part in word.split("+")] for word in names.split()]


CORE_LAYERS = {  # lowest first, as in ARCHITECTURE.md
    "fleet": "state+membership+transport+workers",
    "jobs": "job+run+groups+voting+content+replication+causes+deliveries+answers",
    "scheduling": "triggers+backlog+scheduler+ownership+alerts+rollouts",
    "requests": "ingest+clock+join+query+runs+chains+reconcile api",
    "routing": "handlers+clone+../core+../core_setup+../core_state",
}
# All modules, lowest first. A module may use itself and those before it. A part of a module is a folder (without
# its subfolders) or a file name without suffix; the file name takes precedence.
ORDER = [
    *modules("node", "core/event+core/effect calendar+calendar/text core/jobs/queue ledger"),
    *(module for layer, names in CORE_LAYERS.items() for module in modules(f"node/core/{layer}", names)),
    ["node/os"],
    *modules("node/runner", "disk dns sandbox trust secrets masking exec conditions watch authorize upgrade loop"),
    *modules("node/io", "store json event_feed+control_server http ."),
    *modules("node/cli", "command+command_group+nearest output keys/sudo_caller files/safe_path command_line_parser jobfile "
                         "import import/cron import/systemd import/kubernetes keys client/multiplexer+client/ssh_tunnel "
                         "client/directory_location setup/service_manager client files setup options "
                         "validate notify doctor commands/exec+commands/jobs+commands/history+commands/fleet+commands/secrets+commands/batches+"
                         "commands/audit+."),
    ["node/main"],
]
RANKS = {part: rank for rank, parts in enumerate(ORDER) for part in parts}
CYCLE_MAX = 6
INCLUDE = re.compile(r'\s*#\s*include\s+"([^"]+)"', re.M)


def rank_of(path):
    """The position in ORDER of the file's module; None if it is not listed."""
    return RANKS.get(os.path.splitext(path)[0], RANKS.get(os.path.dirname(path)))


def points_up(path, other):
    rank, other_rank = rank_of(path), rank_of(other)
    return None not in (rank, other_rank) and other_rank > rank


def calls_in(build, sources):
    """Maps each source file to the other source files whose functions or variables it uses."""
    source_of, defined_in, used = {}, {}, {source: set() for source in sources}
    for source in sources:
        objects = glob.glob(os.path.join(glob.escape(build), "CMakeFiles", "*.dir", source + ".o"))
        if not objects:
            sys.exit(f"{source}: no object file in {build}; build the program first")
        source_of[max(objects, key=os.path.getmtime)] = source
    symbols = subprocess.run(["nm", "-gAP", *source_of], check=True, capture_output=True, text=True).stdout
    for path, name, kind in re.findall(r"^(.*): (\S+) (\w)", symbols, re.M):
        if kind == "U":
            used[source_of[path]].add(name)
        elif kind in "TDBR":
            defined_in[name] = source_of[path]
    assert defined_in and any(used.values()), "the output of nm was not understood"
    return {source: {defined_in[name] for name in names if name in defined_in} for source, names in used.items()}


def reachable_from(calls, start):
    found, pending = set(), [start]
    while pending:
        for file in calls.get(pending.pop(), ()):
            if file not in found:
                found.add(file)
                pending.append(file)
    return found


def cycles_in(calls):
    reachable = {file: reachable_from(calls, file) for file in calls}
    cycles = {frozenset(other for other in reachable[file] if file in reachable.get(other, ())) for file in calls}
    return sorted((sorted(cycle) for cycle in cycles if cycle), key=len)


def call_violations(calls):
    for path, others in calls.items():
        yield from (f"{path}: calls {other}, which is in a higher module" for other in sorted(others) if points_up(path, other))
    for cycle in cycles_in(calls):
        if len(cycle) > CYCLE_MAX:
            yield f"{len(cycle)} files call each other in a cycle, at most {CYCLE_MAX}: {', '.join(cycle)}"
        if len(set(map(os.path.dirname, cycle))) > 1:
            yield f"a call cycle crosses folders: {', '.join(cycle)}"


def include_violations(path, text):
    if rank_of(path) is None:
        yield f"{path}: its folder is missing from ORDER in this check"
    yield from (f"{path}: includes {header}, which is in a higher module"
                for header in INCLUDE.findall(text) if points_up(path, header))


def self_test():
    assert points_up("node/core/fleet/state/a.c", "node/core/jobs/job/jobs.h")
    assert points_up("node/core/requests/api/a.c", "node/core/core_state.h")
    assert points_up("node/runner/loop/runner.c", "node/io/daemon.h")
    assert not points_up("node/core/jobs/job/a.c", "node/core/fleet/state/self.h")
    assert not points_up("node/core/core.c", "node/core/core_state.h")
    assert list(include_violations("node/cli/unlisted/a.c", ""))
    assert cycles_in({"a": {"b"}, "b": {"c"}, "c": {"b"}}) == [["b", "c"]]
    assert list(call_violations({"x/a.c": {"y/a.c"}, "y/a.c": {"x/a.c"}}))
    assert not list(call_violations({"x/a.c": {"x/b.c"}, "x/b.c": {"y/a.c"}}))
    assert list(call_violations({f"x/{i}.c": {f"x/{(i + 1) % (CYCLE_MAX + 1)}.c"} for i in range(CYCLE_MAX + 1)}))


def main(build):
    self_test()
    paths = [path for path in tree.files(".c", ".h") if path.startswith("node/")]
    violations = [violation for path in paths for violation in include_violations(path, tree.text_of(path))]
    violations += call_violations(calls_in(build, [path for path in paths if path.endswith(".c")]))
    tree.end("modules", violations, len(paths))


main(sys.argv[1])
