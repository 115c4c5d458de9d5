# check_clang.py - clang, the second compiler, has no warnings for any of our C files.
#
#   check_clang.py BUILD_DIR
#
# Each file is only parsed, with the flags of the build. A full build with clang takes five times as long.
import json
import os
import shlex
import subprocess
import sys
import tempfile

import tree

PROGRAM = "clang-22"
GCC_ONLY = ("-Wno-maybe-uninitialized", "--param=")
PRECOMPILED = ("-Xclang", "-include", "-include-pch")
BATCH_COUNT = 25  # files per process; starting clang takes as long as parsing a file


def for_clang(words):
    """Drops gcc's own flags, and the precompiled header, which would hide a missing #include."""
    flags = []
    for word in words:
        if "cmake_pch" in word:
            while flags[-1] in PRECOMPILED:
                flags.pop()
        elif not word.startswith(GCC_ONLY):
            flags.append(word)
    return flags


def compile_flags(build):
    """Maps the absolute path of each of our C files to its first compiler flags. Generated code has no -Wall."""
    with open(os.path.join(build, "compile_commands.json"), encoding="utf-8") as file:
        commands = {entry["file"]: shlex.split(entry["command"]) for entry in reversed(json.load(file))}
    return {path: for_clang(words[1:words.index("-o")])
            for path, words in commands.items() if "-Wall" in words and "cmake_pch" not in path}


def batches(files):
    """Groups a result of compile_flags() into pairs of (paths, their common flags)."""
    groups = {}
    for path, flags in files.items():
        groups.setdefault(tuple(flags), []).append(path)
    return [(paths[at:at + BATCH_COUNT], flags) for flags, paths in groups.items() for at in range(0, len(paths), BATCH_COUNT)]


def warnings_of(paths, flags):
    """Parses the files one by one. -Xclang gets them past the driver, which would start a process for each."""
    others = [word for path in paths[1:] for word in ("-Xclang", path)]
    result = subprocess.run([PROGRAM, *flags, "-Werror", "-ferror-limit=0", "-fsyntax-only", *others, paths[0]],
                            capture_output=True, text=True, check=False)
    return result.stderr or f"error: clang's exit status is {result.returncode}" if result.returncode else ""


def self_test(path, flags):
    assert for_clang(["-include", "a.h", "-Xclang", "-include", "-Xclang", "a b/cmake_pch.h"]) == ["-include", "a.h"]
    with tempfile.NamedTemporaryFile("w", suffix=".c") as file:
        print("int planted(void) { int a; return a; }", file=file, flush=True)
        for paths in ([file.name, path], [path, file.name]):
            assert "uninitialized" in warnings_of(paths, flags)


def main(build):
    tree.need(PROGRAM)
    files = compile_flags(build)
    self_test(*min(files.items()))
    tree.end("clang", list(filter(None, (warnings_of(*batch) for batch in batches(files)))), len(files))


if __name__ == "__main__":
    main(sys.argv[1])
