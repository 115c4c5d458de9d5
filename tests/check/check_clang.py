# check_clang.py - clang, the second compiler, has no warnings for any of our C files.
#
#   check_clang.py BUILD_DIR [--recent | FILE...]
#
# Each file is only parsed, with the flags of the build. A full build with clang takes five times as long.
# --recent chooses the 60 files that changed last, uncommitted ones first.
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile

import tree

GCC_ONLY = ("-Wno-maybe-uninitialized", "--param=")
PRECOMPILED = re.compile(r"-include \S*/cmake_pch\.h")  # left out, so that a missing #include shows
RECENT_COUNT = 60
BATCH_COUNT = 25  # files per process; starting clang takes as long as parsing a file


def compile_flags(build):
    """Maps the absolute path of each of our C files to its first compiler flags. Generated code has no -Wall."""
    with open(os.path.join(build, "compile_commands.json"), encoding="utf-8") as file:
        commands = {entry["file"]: shlex.split(PRECOMPILED.sub("", entry["command"])) for entry in reversed(json.load(file))}
    return {path: [word for word in words[1:words.index("-o")] if not word.startswith(GCC_ONLY)]
            for path, words in commands.items() if "-Wall" in words and "cmake_pch" not in path}


def choose(files, arguments):
    """Returns the part of a result of compile_flags() that the command line asks for. A changed header counts as its C file."""
    if list(arguments) != ["--recent"]:
        return {path: files[path] for path in map(os.path.abspath, arguments or files)}
    tree.need("git")
    if not os.path.exists(f"{tree.ROOT}/.git"):
        tree.skip("needs a git clone")
    commands = ("ls-files --others --exclude-standard", "diff --name-only HEAD", "log --name-only --format= -n 500")
    names = "".join(subprocess.check_output(["git", *command.split()], cwd=tree.ROOT, text=True) for command in commands)
    paths = dict.fromkeys(f"{tree.ROOT}/{name}" for name in names.replace(".h\n", ".c\n").splitlines())
    return dict([(path, files[path]) for path in paths if path in files][:RECENT_COUNT])


def batches(files):
    """Groups a result of compile_flags() into pairs of (paths, their common flags)."""
    groups = {}
    for path, flags in files.items():
        groups.setdefault(tuple(flags), []).append(path)
    return [(paths[at:at + BATCH_COUNT], flags) for flags, paths in groups.items() for at in range(0, len(paths), BATCH_COUNT)]


def warnings_of(paths, flags):
    """Parses the files one by one. -Xclang gets them past the driver, which would start a process for each."""
    others = [word for path in paths[1:] for word in ("-Xclang", path)]
    result = subprocess.run(["clang", *flags, "-Werror", "-ferror-limit=0", "-fsyntax-only", *others, paths[0]],
                            capture_output=True, text=True, check=False)
    return result.stderr or f"error: clang's exit status is {result.returncode}" if result.returncode else ""


def self_test(path, flags):
    with tempfile.NamedTemporaryFile("w", suffix=".c") as file:
        print("int planted(void) { int a; return a; }", file=file, flush=True)
        for paths in ([file.name, path], [path, file.name]):
            assert "uninitialized" in warnings_of(paths, flags)


def main(build, *arguments):
    tree.need("clang")
    files = choose(compile_flags(build), arguments)
    self_test(*min(files.items()))
    tree.end("clang", list(filter(None, (warnings_of(*batch) for batch in batches(files)))), len(files))


if __name__ == "__main__":
    main(*sys.argv[1:])
