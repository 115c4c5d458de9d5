# skip_report.py - copies ctest's output, and inserts before its summary what was not run and what was skipped.
#
#   ctest --output-junit RESULTS ... | skip_report.py LISTING RESULTS [--count-only]
#
# LISTING is the output of `ctest --show-only=json-v1`, which names all tests.
# ctest sees only whole programs. Test cases skipped inside a program are found in its output: a cmocka test
# prints the reason just before skip(), and a Python test prints "skipped: CASE: REASON".
import json
import os
import re
import sys
import textwrap
from xml.etree import ElementTree

SUMMARY = re.compile(rb"\d+% tests passed")
CMOCKA_SKIP = re.compile(r"^\[ RUN      \] (\S+)\n((?:(?!\[ RUN ).*\n)*?)\[  SKIPPED \] \1$", re.M)
PYTHON_SKIP = re.compile(r"^skipped: (?:__main__\.)?(.*)", re.M)


def last_line(text):
    return text.strip().rpartition("\n")[2] or "no reason given"


def skips_in(output, is_skipped):
    """Returns the skips in one program's output as "case: reason". `is_skipped` means the whole program was skipped."""
    skips = [f"{case}: {last_line(text)}" for case, text in CMOCKA_SKIP.findall(output)]
    skips += PYTHON_SKIP.findall(output)
    return skips or ([last_line(output)] if is_skipped else [])


def print_not_run(listing, ran, is_count_only):
    with open(listing, encoding="utf-8") as file:
        tests = json.load(file)["tests"]
    groups = {}
    for test in tests:
        if test["name"] not in ran:
            labels = next(entry["value"] for entry in test["properties"] if entry["name"] == "LABELS")
            groups.setdefault("tools/test --slow" if "slow" in labels else "tools/test", []).append(test["name"])
    for command, names in sorted(groups.items()):
        print(f"Not run: {len(names)} tests that `{command}` runs")
        if not is_count_only:
            print(textwrap.indent(textwrap.fill(" ".join(sorted(names)), 106), "    "))


def print_report(listing, results, is_count_only):
    cases = list(ElementTree.parse(results).iter("testcase"))
    print_not_run(listing, {case.get("name") for case in cases}, is_count_only)
    skips = [f"{case.get('name')}: {skip}" for case in cases
             for skip in skips_in(case.findtext("system-out", ""), case.find("skipped") is not None)]
    print(f"Skipped: {len(skips)}", *sorted(skips), sep="\n    ", end="\n\n", flush=True)


def self_test():
    cmocka = "[ RUN      ] a\nnoise\n[       OK ] a\n[ RUN      ] b\nneeds root\n[  SKIPPED ] b\n[  SKIPPED ] b\n"
    assert skips_in(cmocka, False) == ["b: needs root"]
    assert skips_in("ok\nskipped: __main__.A.test_b: no zsh\n", False) == ["A.test_b: no zsh"]
    assert skips_in("checking\nneeds clang\n", True) == ["needs clang"]
    assert not skips_in("checking\n", False)


def main(listing, results, *options):
    self_test()
    summary = b""
    for line in sys.stdin.buffer:
        if summary or SUMMARY.match(line):
            summary += line
        else:
            sys.stdout.buffer.write(line)
            sys.stdout.flush()
    try:
        if os.path.exists(results):
            print_report(listing, results, "--count-only" in options)
    finally:
        sys.stdout.buffer.write(summary)


main(*sys.argv[1:])
