# check_clang.py - the second compiler has nothing to warn of.
#
#   check_clang.py BUILD_DIR
#
# Every file of ours is read by clang with the flags it was built with. Warnings come from reading; to make
# code of it all, and link three hundred programs that nobody runs, would take five times as long.
import json
import os
import shlex
import subprocess
import sys

import tree


def complaint_of(entry):
    words = shlex.split(entry["command"])
    flags = [word for word in words[1:words.index("-o")] if word != "-Wno-maybe-uninitialized"]  # gcc's
    answer = subprocess.run(["clang", *flags, "-Werror", "-fsyntax-only", entry["file"]], cwd=entry["directory"],
                            input="int planted(void) { int a; return a; }\n", capture_output=True, text=True, check=False)
    return answer.stderr if answer.returncode else None


def main():
    with open(os.path.join(sys.argv[1], "compile_commands.json"), encoding="utf-8") as file:
        entries = list({entry["file"]: entry for entry in json.load(file) if "-Wall" in entry["command"]}.values())
    planted = {**entries[0], "command": entries[0]["command"].replace(" -o ", " -x c -o "), "file": "-"}
    assert "uninitialized" in complaint_of(planted)
    tree.end("clang", list(filter(None, map(complaint_of, entries))), len(entries))


main()
