# skip_report.py - copies ctest's output, and inserts before its summary what was not run and what was skipped.
#
#   ctest --output-junit RESULTS ... | skip_report.py LISTING RESULTS [ALLOWED]
#
# LISTING is the output of `ctest --show-only=json-v1`, which names all tests. With ALLOWED, a file like
# tests/allowed_skips.txt, the exit status is 1 if it does not list every skip.
# ctest sees only whole programs. Test cases skipped inside a program are found in its output: a cmocka test
# prints the reason just before skip(), and a Python test prints "skipped: CASE: REASON".
import collections
import json
import os
import pathlib
import re
import sys
from xml.etree import ElementTree

START = re.compile(rb" +Start +\d+: ")  # left out, so that each line of progress has a count
SHARD = re.compile(r"_\d$")
SUMMARY = re.compile(rb"\d+% tests passed")
CMOCKA_SKIP = re.compile(r"^\[ RUN      \] (\S+)\n((?:(?!\[ RUN ).*\n)*?)\[  SKIPPED \] \1$", re.M)
PYTHON_SKIP = re.compile(r"^skipped: (?:__main__\.)?(.*?): (.*)", re.M)


def last_line(text):
    return text.strip().rpartition("\n")[2] or "no reason given"


def skips_in(output, is_skipped):
    """Returns the skips in one program's output as (case, reason). `is_skipped` means the whole program was skipped."""
    skips = [(case, last_line(text)) for case, text in CMOCKA_SKIP.findall(output)] + PYTHON_SKIP.findall(output)
    return skips or ([("", last_line(output))] if is_skipped else [])


def print_not_run(listing, ran):
    with open(listing, encoding="utf-8") as file:
        tests = [test for test in json.load(file)["tests"] if test["name"] not in ran]
    counts = collections.Counter(label for test in tests for entry in test["properties"] if entry["name"] == "LABELS"
                                 for label in entry["value"])
    for part, option in (("default", ""), ("slow", " --slow"), ("nightly", " --nightly")):
        if counts[part]:
            print(f"Not run: {counts[part]} tests that `tools/test{option}` runs")


def print_skips(title, skips):
    print(f"{title}: {len(skips)}", *(f"{test} {case}".strip() + f": {reason}" for test, case, reason in skips), sep="\n    ")


def unlisted(skips, allowed):
    """Returns the skips, as (test, case, reason), that no row of the text `allowed` names."""
    rows = {row.strip() for row in allowed.splitlines()}
    return [(test, case, reason) for test, case, reason in skips
            if not any(SHARD.sub("", test) + end in rows for end in ("", f" {case}"))]


def self_test():
    cmocka = "[ RUN      ] a\nnoise\n[       OK ] a\n[ RUN      ] b\nneeds root\n[  SKIPPED ] b\n[  SKIPPED ] b\n"
    assert skips_in(cmocka, False) == [("b", "needs root")]
    assert skips_in("ok\nskipped: __main__.A.test_b: no zsh: x\n", False) == [("A.test_b", "no zsh: x")]
    assert skips_in("checking\nneeds clang\n", True) == [("", "needs clang")]
    assert not skips_in("checking\n", False)
    skips = [("unit.a", "x", ""), ("unit.b_2", "x", ""), ("unit.b", "y", ""), ("unit.b", "", ""), ("unit.c", "", "")]
    assert unlisted(skips, "unit.a\n\nunit.b x\n# unit.c\n") == skips[2:]


def main(listing, results, allowed=None):
    self_test()
    summary = b""
    for line in sys.stdin.buffer:
        if summary or SUMMARY.match(line):
            summary += line
        elif not START.match(line):
            sys.stdout.buffer.write(line)
            sys.stdout.flush()
    if not os.path.exists(results):  # ctest only listed the tests, or failed and has said why
        sys.stdout.buffer.write(summary)
        return
    try:
        tests = list(ElementTree.parse(results).iter("testcase"))
        skips = sorted((test.get("name"), *skip) for test in tests
                       for skip in skips_in(test.findtext("system-out", ""), test.find("skipped") is not None))
        print_not_run(listing, {test.get("name") for test in tests})
        print_skips("Skipped", skips)
    finally:
        print("\n" + summary.decode(errors="replace"), end="")
    if allowed and (refused := unlisted(skips, pathlib.Path(allowed).read_text(encoding="utf-8"))):
        print_skips(f"\nFAILED: skips that {allowed} does not list", refused)
        sys.exit(1)


main(*sys.argv[1:])
