# check_states.py - ARCHITECTURE.md lists the transitions of an attempt that the code allows.
import re

import tree


def transitions(path, row, target):
    rows = re.findall(row, "\n".join(tree.lines_of(path)), re.M)
    return {(state, to) for state, targets in rows for to in re.findall(target, targets)}


code = transitions("node/core/jobs/job/attempt_state.c", r"\[ATTEMPT_(\w+)\] =([^,]*),", r"TO\((\w+)\)")
text = transitions("ARCHITECTURE.md", r"^\| `([A-Z]+)` \|.*\|(.*)\|$", r"`(\w+)`")
assert code
tree.end("states", [f"ARCHITECTURE.md and attempt_state.c differ in {a} -> {b}" for a, b in sorted(code ^ text)], 2)
