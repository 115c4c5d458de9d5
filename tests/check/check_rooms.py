# check_rooms.py - which folder of a layer may know which, and that the rooms of the core do not run in circles.
#
#   check_rooms.py BUILD_DIR
#
# Includes show whom a folder knows. nm shows who calls whom in the built core: files that call each other in a
# circle can be understood only together, so such circles stay small and within one folder.
import os
import re
import subprocess
import sys

import tree

# Each folder may know itself, those before it, and the files that lie beside them.
ORDER = {
    "node/core/": ("calendar queue ledger self membership transport job group replication client cause run "
                   "schedule trigger ownership intake api inbox").split(),
    "node/cli/": "output job agent notify doctor commands".split(),
    "node/io/runner/": "disk sandbox trust exec authorize".split(),
}
ALL_KNOWING = {"node/core/core.h", "node/core/state.h"} # for the last folder alone
CIRCLE_MAX = 6
INCLUDE = re.compile(r'\s*#\s*include\s+"([^"]+)"', re.M)


def place_of(path):
    """(layer, number of the folder in it); None: it lies in no such folder."""
    for layer, folders in ORDER.items():
        folder = path[len(layer):].split("/")[0] if path.startswith(layer) else ""
        if folder in folders:
            return layer, folders.index(folder)
    return None


def knows_too_much(path, header):
    place, other = place_of(path), place_of(header)
    if not place:
        return False
    if header in ALL_KNOWING:
        return place[1] < len(ORDER[place[0]]) - 1
    return bool(other) and other[0] == place[0] and other[1] > place[1]


def calls_in(library):
    """{object file: those whose functions it calls}; files of one name in two folders count as one."""
    lines = subprocess.run(["nm", library], check=True, capture_output=True, text=True).stdout.splitlines()
    file, home, wanted = "", {}, {}
    for line in lines:
        words = line.split()
        if line.endswith(":"):
            file = line[:-1]
        elif words[-2:-1] == ["U"]:
            wanted.setdefault(file, set()).add(words[-1])
        elif len(words) == 3 and words[1] in "TDBR":
            home[words[2]] = file
    return {file: {home[name] for name in names if name in home} - {file} for file, names in wanted.items()}


def reached_from(calls, start):
    found, ahead = set(), [start]
    while ahead:
        for file in calls.get(ahead.pop(), ()):
            if file not in found:
                found.add(file)
                ahead.append(file)
    return found


def circles_in(calls):
    reached = {file: reached_from(calls, file) for file in calls}
    circles = {frozenset(other for other in reached[file] if file in reached.get(other, ())) for file in calls}
    return sorted((sorted(circle) for circle in circles if circle), key=len)


def self_test():
    assert knows_too_much("node/core/self/a.c", "node/core/job/jobs.h")
    assert knows_too_much("node/core/api/a.c", "node/core/state.h")
    assert not knows_too_much("node/core/job/a.c", "node/core/self/self.h")
    assert not knows_too_much("node/core/core.c", "node/core/state.h")
    assert circles_in({"a": {"b"}, "b": {"c"}, "c": {"b"}}) == [["b", "c"]]


def main(build):
    self_test()
    paths = tree.files(".c", ".h")
    breaches = [f"{path}: {header} lies above it" for path in paths
                for header in INCLUDE.findall(tree.text_of(path)) if knows_too_much(path, header)]
    folders = {os.path.basename(path) + ".o": os.path.dirname(path) for path in paths
               if path.startswith("node/core/") and path.endswith(".c")}
    for circle in circles_in(calls_in(os.path.join(build, "libcore.a"))):
        if len(circle) > CIRCLE_MAX:
            breaches.append(f"{len(circle)} files call each other in a circle: {', '.join(circle)}")
        if len({folders[file] for file in circle}) > 1:
            breaches.append(f"a circle of calls crosses folders: {', '.join(circle)}")
    tree.end("rooms", breaches, len(paths))


main(sys.argv[1])
