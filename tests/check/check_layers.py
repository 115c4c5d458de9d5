# check_layers.py - checks that includes respect the layers, are relative to the root, and that only codecs include
# generated code. Also checks that commands leave the choice between text and JSON to node/cli/output/result.h.
import os
import re

import tree

# The directories that each layer may include from; the first match applies. Other files (tests) may include anything.
PURE = ("node/core/", "node/ledger/", "node/calendar/", "gossip/", "crdt/", "proto/")
LAYERS = [
    ("proto/", ("proto/",)),
    ("crdt/", ("crdt/", "proto/")),
    ("gossip/", ("gossip/", "proto/")),
    ("node/calendar/", ("node/calendar/", "crdt/", "proto/")),
    ("node/ledger/", ("node/ledger/", "node/calendar/", "node/core/event.h", "crdt/", "proto/")),
    ("node/core/", PURE),
    ("node/os/", ("node/os/", *PURE)),
    ("node/runner/", ("node/runner/", "node/os/", *PURE)),
    ("node/io/", ("node/io/", "node/runner/", "node/os/", *PURE)),
    ("node/cli/", ("node/cli/", "node/io/", "node/runner/", "node/os/", *PURE)),
]
# Code under node/cli that only some files may have, besides result.c and result.h.
RESULT_RULES = [
    (r'"json"', "command.c command_main.c"),
    # Their text needs other requests or other handling of a run's output than their JSON.
    (r"\bresult_is_json\b", "cp.c exec.c members.c status.c"),
    (r"\b(result_write|result_add|json_dumpfd?)\(", "json_schema.c sign.c"),
]
INCLUDE = re.compile(r'\s*#\s*include\s+"([^"]+)"')


def allowed_for(path):
    for folder, below in LAYERS:
        if path.startswith(folder):
            return below
    return ("",)


def violations_of(path, lines, generated):
    """Yields the include violations of one file. Records in `generated` which files include each *.pb-c.h."""
    for number, line in enumerate(lines, 1):
        match = INCLUDE.match(line)
        if not match:
            continue
        header = match.group(1)
        where = f"{path}:{number}: {header}"
        if header.endswith(".pb-c.h"):
            generated.setdefault(header, []).append(path)
            if not path.startswith("proto/") or not path.endswith(".c"):
                yield f"{where}: only a codec in proto/ may include generated code"
        elif not os.path.exists(os.path.join(tree.ROOT, header)):
            yield f"{where}: include paths must be relative to the root of the tree"
        elif not header.startswith(allowed_for(path)):
            yield f"{where}: this layer may not include from that layer"


def result_violations_of(path, lines):
    for pattern, allowed in RESULT_RULES if path.startswith("node/cli/") else []:
        if os.path.basename(path) not in ("result.c", "result.h", *allowed.split()):
            yield from (f"{path}:{number}: give both forms of the result to RESULT_SHOW()"
                        for number, line in enumerate(lines, 1) if re.search(pattern, line))


def self_test():
    for line in ('if (command_line_has(line, "json"))', "if (result_is_json())", "result_write(document);"):
        assert list(result_violations_of("node/cli/commands/jobs/add.c", [line])), line
    planted = [
        ("gossip/a.c", '#include "crdt/job_table.h"'),
        ("proto/a.c", '#include "base.h"'),
        ("node/core/a.c", '#include "node/os/clock.h"'),
        ("node/core/a.c", '#include "proto/record/ledger_records.pb-c.h"'),
    ]
    for path, line in planted:
        assert list(violations_of(path, [line], {})), (path, line)
    assert not list(violations_of("crdt/a.c", ['#include "proto/base/base.h"'], {}))


def main():
    self_test()
    generated = {}
    paths = tree.files(".c", ".h")
    violations = [violation for path in paths for violation in violations_of(path, tree.lines_of(path), generated)]
    violations += [violation for path in paths for violation in result_violations_of(path, tree.lines_of(path))]
    for header, users in sorted(generated.items()):
        if len(users) > 1:
            violations.append(f"{header}: included by {', '.join(users)}; only one codec may include it")
    tree.end("layers", violations, len(paths))


main()
