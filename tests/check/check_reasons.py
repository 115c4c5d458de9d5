# check_reasons.py - every reason code is used, and is given as many arguments as its template names.
#
# reason_make() asserts the count at run time, but many reasons occur too rarely for a test to reach them.
# Also, `doctor`, `status` and `why` name no command themselves: their advice is in the table.
import re

import tree

STRING = r'"(?:[^"\\]|\\.)*"'
CODE = r"\bREASON_(\w+)"
ADVISERS = r"node/cli/(doctor/.*|commands/history/(doctor|status|why\w*)\.c|client/(chain_text|one_off_work)\.c)"
# Only in the records of earlier versions
RETIRED = {"LOG_UPSTREAM_NOT_OK", "FANOUT_TOO_MANY_NODES", "JOURNAL_FULL", "LOG_UPSTREAM_RANGE_TOO_LONG", "RETRY_QUARANTINED",
           "RETRY_QUARANTINED_ON_NODE", "STREAM_RATE", "SUMMARY_DROPPED", "SERVICE_HOLDS_UPDATES", "SERVICE_UPDATE_STALLED"}


def read(pattern):
    return [(path, tree.text_of(path)) for path in tree.files(".c", ".h") if re.fullmatch(pattern, path)]


def parameter_counts():
    tables = "".join(text for _, text in read(r"proto/.*reason_table\w*\.h"))
    rows = re.findall(rf"ROW\((\w+),[\s\\]*\w+,((?:[\s\\]*{STRING})+)\)", tables)
    return {name: len(set(re.findall(r"\{\??(\w+)", template))) for name, template in rows}


def arguments(text, start):
    """Splits the call whose opening parenthesis precedes `start` at its top-level commas."""
    found, depth = [""], 0
    for token in re.finditer(rf"{STRING}|'\\?.'|.", text[start:], re.S):
        depth += (token[0] in "([{") - (token[0] in ")]}")
        if depth < 0:
            break
        if depth == 0 and token[0] == ",":
            found.append("")
        else:
            found[-1] += token[0]
    return found


def violations(sources, counts, makers):
    unused = set(counts) - RETIRED
    for path, text in sources:
        unused -= set(re.findall(CODE, text) + re.findall(r"REASON_CONST\((\w+)\)", text))
        for call in re.finditer(r"\b(\w+)\(", text):
            position = makers.get(call[1])
            given = arguments(text, call.end())[position:] if position is not None else []
            for code in re.findall(CODE, given[0]) if given else []:
                if counts.get(code, len(given) - 1) != len(given) - 1:
                    line = text.count("\n", 0, call.start()) + 1
                    yield f"{path}:{line}: REASON_{code} takes {counts[code]} arguments, not {len(given) - 1}"
    yield from (f"REASON_{code} is never used" for code in sorted(unused))


def own_advice(sources):
    for path, text in sources:
        for literal in re.finditer(rf"//.*|'\\?.'|{STRING}", text):
            if literal[0][0] == '"' and re.search(r'["`]katydid [\w%]|: katydid ', literal[0]):
                yield f"{path}: {literal[0]} belongs in reason_table_advice.h"


def find_makers():
    """Returns reason_make and the macros that wrap it, each with the position of its code argument."""
    makers = {"reason_make": 0}
    for _, text in read("(node|proto)/.*"):
        for name, before in re.findall(r"#define (\w+)\(([\w, ]*)\.\.\.\)[^#;]*?reason_make\(__VA_ARGS__\)", text):
            makers[name] = before.count(",")
    return makers


def main():
    counts, makers = parameter_counts(), find_makers()
    assert len(list(violations([("a.c", 'reason_make(REASON_A, f(1, 2), ",")')], {"A": 1, "B": 0}, makers))) == 2
    assert len(list(own_advice([("a.c", 'print("see `katydid jobs`"); // "katydid jobs"')]))) == 1
    tree.end("reasons", [*violations(read("node/.*"), counts, makers), *own_advice(read(ADVISERS))], len(counts))


main()
