# check_writers.py - each part of a job's state is written only by the module that owns it.
#
#   check_writers.py BUILD_DIR
#
# The compiler does the checking. Each file of the core is compiled against copies of the headers in which all
# members that the file does not own are const. That rejects assignments, increments and passing a member's address
# to a function that may write to it. Initializers are allowed, and so are writes through a pointer member.
import json
import os
import re
import shlex
import sys
import tempfile

import check_clang
import tree

# A struct, or one "struct.member", and the files that may write to it. A member's row overrides its struct's row.
WRITERS = {
    "cursor": ["node/core/job/schedule_cursor.c"],
    "trigger_state": ["node/core/job/jobs.c", "node/core/ingest/job_compile.c"],
    "trigger_state.behind_ms": ["node/core/scheduler/concurrency_policy.c"],
    "trigger_state.drops": ["node/core/triggers/dropped_causes.c"],
    "job.backlog": ["node/core/backlog/backlog.c"],
    "trigger_fill_in": ["node/core/triggers/interval_fill_in.c"],
    "job": ["node/core/job/jobs.c", "node/core/ingest/job_compile.c"],
    "job.run_count": ["node/core/run/local_runs.c"],
    "job.batch_results": ["node/core/api/api_batches.c"],
    "job.has_open_fanout": ["node/core/scheduler/fanout.c"],
    "job.is_sent_to_runner": ["node/core/scheduler/launch_request.c"],
    "job.suspension": ["node/core/scheduler/suspension_skips.c"],
    "job.breaker": ["node/core/scheduler/self_pause.c"],
    "job.path_warning": ["node/core/scheduler/path_warning.c"],
    "job.vote_problem": ["node/core/scheduler/vote_wait.c"],
    "job.open": ["node/core/job/open_occurrences.c"],
    "job.low_water_ms": ["node/core/job/low_water_mark.c"],
    "job.evidence": ["node/core/job/evidence.c"],
    "job_spec": ["node/core/ingest/job_compile.c"],
    "job_events": ["node/core/triggers/triggers.c", "node/core/triggers/boot_trigger.c",
                   "node/core/triggers/dependency_trigger.c"],
    "job_pending_list": ["node/core/job/jobs.c", "node/core/scheduler/schedule.c", "node/core/scheduler/suspension_skips.c"],
    "attempt_table": ["node/ledger/attempts_and_outcomes.c"],
    "owner_state": ["node/core/job/owner_state.c"],
    "job_ranking": ["node/core/job/owner_ranking.c", "node/core/ownership/owner_update.c"],
    "job_takeover": ["node/core/ownership/takeover.c", "node/core/ownership/takeover_saved_state.c"],
    "job_late_claims": ["node/core/ingest/late_claims.c"],
    "job.outcomes": ["node/core/job/job_outcomes.c"],
    "job.reported": ["node/core/job/job_outcomes.c"],
    "job_health": ["node/core/alerts/job_health.c", "node/core/alerts/health_report.c"],
}
# Not checked: this file assigns a whole temporary struct job that stands in for a retired schedule.
EXEMPT = {"node/core/reconcile/retired_schedules.c"}
CORE = "node/core/"
STRUCT = re.compile(r"^struct (%s) \{(.*?)^\};" % "|".join(key for key in WRITERS if "." not in key), re.M | re.S)
DECLARATION = re.compile(r"\s*(?:const )?(?:struct |enum )?(\w+) (.+)", re.S)
DECLARATOR = re.compile(r"\s*(\**)(\w+)(.*)", re.S)
INCLUDE = re.compile(r'^#include "([^"]+)"', re.M)
PLANTED = ["job->spec.is_paused = true", "job->triggers[0].cursor.decided_ms++", "job->run_count--",
           "memset(&job->takeover.round, 0, 1)", "job->health = job[1].health"]


def restrict(match, path):
    """Returns a struct definition in which the members that `path` does not own are const. Keeps line numbers."""
    name, body = match.groups()
    members = ""
    for declaration in re.sub(r"//.*", "", body).split(";")[:-1]:
        parts = DECLARATION.fullmatch(declaration)
        members += "\n" * declaration.count("\n")
        for declarator in parts[2].split(","):
            stars, member, rest = DECLARATOR.fullmatch(declarator).groups()
            is_part = parts[1] in WRITERS and not stars  # a nested struct is restricted by its own row
            is_writable = is_part or path in WRITERS.get(f"{name}.{member}", WRITERS[name])
            members += f"{declaration[:parts.start(2)].strip()} {stars}{'' if is_writable else 'const '}{member}{rest};"
    return f"struct {name} {{{members}\n}};"


def errors_of(sources, path, headers, flags):
    """Compiles `sources` with the write permissions of `path` and returns the error messages."""
    with tempfile.TemporaryDirectory() as folder:
        for header, text in headers.items():
            os.makedirs(os.path.join(folder, os.path.dirname(header)), exist_ok=True)
            with open(os.path.join(folder, header), "w", encoding="utf-8") as file:
                file.write(STRUCT.sub(lambda match: restrict(match, path), text))
        batches = check_clang.batches(dict.fromkeys(sources, ["-I", folder, *flags]))
        output = "".join(check_clang.warnings_of(*batch) for batch in batches)
    errors = [line for line in output.splitlines() if "error:" in line]
    assert bool(errors) == bool(output), output
    return errors


def self_test(headers, flags):
    with tempfile.NamedTemporaryFile("w", suffix=".c") as file:
        file.write("".join(f'#include "{header}"\n' for header in headers) + "#include <string.h>\n")
        file.write("void planted(struct job *job) {\n" + "".join(f"{line};\n" for line in PLANTED) + "}\n")
        file.flush()
        for path, allowed in (("other.c", 0), (WRITERS["cursor"][0], 1), (WRITERS["job.run_count"][0], 1)):
            errors = errors_of([file.name], path, headers, flags)
            assert len(errors) == len(PLANTED) - allowed and all("const" in error for error in errors), errors


def includes_any(path, headers, texts, cache):
    if path not in cache:
        cache[path] = path in headers
        cache[path] |= any(includes_any(other, headers, texts, cache) for other in INCLUDE.findall(texts.get(path, "")))
    return cache[path]


def main(build):
    texts = {path: tree.text_of(path) for path in tree.files(".c", ".h")}
    headers = {path: text for path, text in texts.items() if path.endswith(".h") and STRUCT.search(text)}
    defined = sorted(match[1] for text in headers.values() for match in STRUCT.finditer(text))
    assert defined == sorted(key for key in WRITERS if "." not in key), f"each struct needs one definition: {defined}"
    with open(os.path.join(build, "compile_commands.json"), encoding="utf-8") as file:
        command = next(entry["command"] for entry in json.load(file) if entry["file"].endswith(WRITERS["cursor"][0]))
    flags = re.findall(r"(?:-I|-D|-std=|-isystem\0)[^\0]+", "\0".join(shlex.split(command)))
    flags = [word for flag in flags for word in flag.split("\0")]
    self_test(headers, flags)

    cache = {}
    sources = {path for path in texts if path.startswith(CORE) and path.endswith(".c")
               and path not in EXEMPT and includes_any(path, headers, texts, cache)}
    writers = {path for paths in WRITERS.values() for path in paths}
    violations = [f"{path}: listed as a writer, but does not exist" for path in sorted(writers - set(texts))]
    for group in [sorted(sources - writers)] + [[path] for path in sorted(writers & set(texts))]:
        violations += errors_of([os.path.join(tree.ROOT, path) for path in group], group[0], headers, flags)
    tree.end("writers", violations, len(sources | writers))


main(sys.argv[1])
