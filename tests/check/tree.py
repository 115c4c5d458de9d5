# tree.py - lists and reads the project's source files for the checks.
import os
import shutil
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
SKIPPED_FOLDERS = {".git", ".cache", "build", "bundled", "out", "corpus", "__pycache__"}


def files(*suffixes):
    """Returns the sorted paths of all source files, relative to the root and optionally filtered by suffix."""
    found = []
    for folder, folders, names in os.walk(ROOT):
        folders[:] = [name for name in folders if name not in SKIPPED_FOLDERS]
        found += [os.path.relpath(os.path.join(folder, name), ROOT) for name in names if not name.endswith(".png")]
    return sorted(path for path in found if not suffixes or path.endswith(suffixes))


def text_of(path):
    with open(os.path.join(ROOT, path), encoding="utf-8") as file:
        return file.read()


def lines_of(path):
    return text_of(path).splitlines()


def skip(reason):
    print(reason)
    sys.exit(77)


def need(program):
    """Skips the check if the program is missing."""
    if not shutil.which(program):
        skip(f"needs the program {program}")


def end(name, violations, checked):
    """Prints the violations and exits, with status 1 if there were any."""
    for violation in violations:
        print(violation)
    print(f"{name}: {checked} checked, {len(violations)} violations")
    if checked == 0:
        print(f"{name}: found nothing to check")
    sys.exit(1 if violations or checked == 0 else 0)
