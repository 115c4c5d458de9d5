# check_format.py - checks that all C code is formatted according to .clang-format.
#
# clang-format versions differ in details. The check is skipped, with a message, unless the version is Debian 12's.
import os
import subprocess
import sys
import tempfile

import tree

RELEASE = "version 14."


def violations_in(files):
    out = subprocess.run(["clang-format", f"--style=file:{os.path.join(tree.ROOT, '.clang-format')}", "--dry-run",
                          "--ferror-limit=1", *files], cwd=tree.ROOT, capture_output=True, text=True).stderr
    return [line.split(" warning:")[0] + " clang-format -i would change this" for line in out.splitlines()
            if "[-Wclang-format-violations]" in line]


def self_test():
    with tempfile.NamedTemporaryFile("w", suffix=".c") as file:
        file.write("int  f( void )\n{\n  return 0;\n}\n")
        file.flush()
        assert violations_in([file.name])


if __name__ == "__main__":
    try:
        version_text = subprocess.run(["clang-format", "--version"], capture_output=True, text=True).stdout
    except FileNotFoundError:
        version_text = "none"
    if RELEASE not in version_text:
        print(f"format: needs clang-format {RELEASE}x, found: {version_text.strip()}; nothing was checked")
        sys.exit(77)
    self_test()
    files = tree.files(".c", ".h")
    tree.end("format", violations_in(files), len(files))
