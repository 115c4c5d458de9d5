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

import tree


def compile_flags(build):
    """Maps the absolute path of each of our C files to its compiler flags. Generated code has no -Wall."""
    with open(os.path.join(build, "compile_commands.json"), encoding="utf-8") as file:
        commands = {entry["file"]: shlex.split(entry["command"]) for entry in json.load(file)}
    return {path: [word for word in words[1:words.index("-o")] if word != "-Wno-maybe-uninitialized"]  # gcc only
            for path, words in commands.items() if "-Wall" in words}


def warnings_of(path, flags, stdin=""):
    result = subprocess.run(["clang", *flags, "-Werror", "-fsyntax-only", "-x", "c", path], input=stdin,
                            capture_output=True, text=True, check=False)
    return result.stderr if result.returncode else ""


def main(build):
    files = compile_flags(build)
    assert "uninitialized" in warnings_of("-", next(iter(files.values())), "int planted(void) { int a; return a; }\n")
    tree.end("clang", list(filter(None, map(warnings_of, files, files.values()))), len(files))


if __name__ == "__main__":
    main(sys.argv[1])
