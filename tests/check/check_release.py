# check_release.py - checks the form of the changelog, that the release binary has no test hooks, and that its core
# passes check_symbols.py.
#
#   KATYDID_RELEASE=RELEASE_BUILD_DIR check_release.py TESTING_BUILD_DIR
#
# tools/test builds the release and sets KATYDID_RELEASE; without it, the check of the binary is skipped. Test hooks
# are enabled by environment variables, so every KATYDID_ name in the release binary must be a known public one. The
# testing binary must contain others, which proves that the check can fail.
import os
import re
import subprocess
import sys

import check_symbols
import tree

SKIP = 77
KNOWN = {
    "KATYDID_DIR", "KATYDID_URL", "KATYDID_KEYS", "KATYDID_PASSPHRASE", "KATYDID_NEW_PASSPHRASE",  # set by the user
    "KATYDID_JOB", "KATYDID_RUN", "KATYDID_DUE", "KATYDID_ROOT_DUE", "KATYDID_ATTEMPT", "KATYDID_NODE", "KATYDID_FENCE",  # set for jobs
    "KATYDID_DUE_UNIX", "KATYDID_ROOT_DUE_UNIX",
    "KATYDID_CAUSE", "KATYDID_BOOT", "KATYDID_EVENT", "KATYDID_EVENT_DATA", "KATYDID_EVENT_FROM", "KATYDID_FILE",
    "KATYDID_FILE_CHANGE", "KATYDID_FILE_MORE", "KATYDID_TRIGGER", "KATYDID_MEMBER", "KATYDID_MEMBER_CHANGE", "KATYDID_UPSTREAM_DUE", "KATYDID_UPSTREAM_JOB",
    "KATYDID_UPSTREAM_OUTCOME", "KATYDID_UPSTREAM_RUNS", "KATYDID_SHARD", "KATYDID_SHARDS", "KATYDID_OUTPUT",
    "KATYDID_OUTCOME",
    "KATYDID_BATCH", "KATYDID_ITEM", "KATYDID_TASK", "KATYDID_GPUS", "KATYDID_EVENT_FILE", "KATYDID_FILES", "KATYDID_UPSTREAM_FILES",
    "KATYDID_ALERT", "KATYDID_NEWS_KIND", "KATYDID_NEWS_SUBJECT", "KATYDID_PROGRAM",  # set for alert channels
    "KATYDID_OPTIONS",  # read by the service, not by the program
    "KATYDID_BEQUEST", "KATYDID_REHEARSAL",  # passed to the new binary in a hot upgrade
    "KATYDID_EVENT", "KATYDID_",
}
FIRST_HEADINGS = ["Upgrade notes", "Security", "Known problems"]
FREE_FORM = {"1.0.0", "1.0.1"}  # older than these rules
NOTES_MAX, LINES_MAX, COLUMNS_MAX = 10, 60, 120


def faults_of(section):
    """Yields what is wrong with one release of the changelog, given from its version on."""
    lines = section.rstrip().splitlines()
    if not re.fullmatch(r"\d+\.\d+\.\d+ - (\d{4}-\d\d-\d\d|unreleased)", lines[0]):
        yield 'the heading must be "VERSION - DATE" or "VERSION - unreleased"'
    if len(lines) > LINES_MAX:
        yield f"has {len(lines)} lines; the limit is {LINES_MAX}"
    for line in lines:
        if len(re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", line)) > COLUMNS_MAX:
            yield f"over {COLUMNS_MAX} columns, not counting the targets of links: {line[:50]}"
    parts = section.split("\n### ")[1:]
    if [part.partition("\n")[0] for part in parts[:len(FIRST_HEADINGS)]] != FIRST_HEADINGS:
        yield f"must start with the headings {', '.join(FIRST_HEADINGS)}"
    elif len(re.findall(r"^ *(\d+\.|[-*]) ", parts[0], re.M)) > NOTES_MAX:
        yield f"has over {NOTES_MAX} upgrade notes; move the rest to docs/reference/compatibility.md"


def check_changelog():
    """Exits if a release has the wrong form, or if the current version has no notes."""
    sections = [(text.split()[0], text) for text in tree.text_of("CHANGELOG.md").split("\n## ")[1:]]
    violations = [f"CHANGELOG.md: {version}: {fault}" for version, text in sections if version not in FREE_FORM
                  for fault in faults_of(text)]
    notes = subprocess.run([os.path.join(tree.ROOT, "tools/packaging/release-notes")], capture_output=True, text=True)
    if notes.returncode:
        violations.append(notes.stderr.strip())
    if violations:
        tree.end("release", violations, len(sections))


def names_in(binary):
    with open(binary, "rb") as file:
        # Two underscores mark protobuf-c names
        return set(re.findall(r"KATYDID_(?!_)[A-Z_]*", file.read().decode("latin-1")))


def main():
    check_changelog()
    folder = os.environ.get("KATYDID_RELEASE")
    if not folder:
        print("KATYDID_RELEASE does not name a release build; tools/test --slow makes one")
        sys.exit(SKIP)
    release, testing = os.path.join(folder, "katydid"), os.path.join(sys.argv[1], "katydid")
    violations, checked = check_symbols.violations_in(folder)
    violations += [f"{release}: has the hook {name}" for name in sorted(names_in(release) - KNOWN)]
    if not names_in(testing) - KNOWN:
        violations.append(f"{testing}: no hook found, though it is built with them: this check cannot fail")
    symbols = subprocess.run(["nm", "-D", release], check=True, capture_output=True, text=True).stdout
    if re.search(r"__(asan|ubsan)_", symbols):
        violations.append(f"{release}: is built with sanitizers")
    tree.end("release", violations, checked)


main()
