# check_outcomes.py - only node/ledger/run_outcome.h decides whether a run has ended, and how.
import re

import tree

# What must not be used, in which folders, and the paths that are exempt.
RULES = [
    # The scheduler carries out retries, so it needs the policy itself.
    (r"\bretry_(find|is_wanted|applies)\(", ("node/",),
     ("node/ledger/retry_backoff.", "node/ledger/run_outcome.c", "node/core/scheduler/")),
    # The status of a row of the attempt table. interval_fill_in.c looks for a claim that is not yet due.
    (r"\bdue->status\b", ("node/core/alerts/", "node/core/api/", "node/core/triggers/"),
     ("node/core/triggers/interval_fill_in.c",)),
    (r"\b(run|row|task)(->|\.)is_retrying\b", ("node/cli/",), ()),
    (r"\b(run|row)\.retrying\b", ("node/page/",), ("node/page/format.js",)),
]


def violations_of(path, lines):
    for pattern, folders, exempt in RULES:
        if not path.startswith(folders) or path.startswith(exempt):
            continue
        for number, line in enumerate(lines, 1):
            match = re.search(pattern, line)
            if match:
                yield f"{path}:{number}: {match.group(0)}: ask ledger/run_outcome.h, or format.js on the page"


def main():
    for planted in ("if (retry_find(definition, due, &retry))", "return due->status == LEDGER_OK;"):
        assert list(violations_of("node/core/alerts/a.c", [planted])), planted
        assert not list(violations_of("node/core/scheduler/a.c", [planted])), planted
    paths = [path for path in tree.files(".c", ".h", ".js", ".jsx") if path.startswith("node/")]
    tree.end("outcomes", [violation for path in paths for violation in violations_of(path, tree.lines_of(path))], len(paths))


main()
