# check_tidy.py - clang-tidy's bug checks, as chosen in .clang-tidy, find nothing in the product.
#
#   check_tidy.py BUILD_DIR [--recent | FILE...]
#
# --recent chooses the 60 files that changed last.
# $CLANG_TIDY names another version of the program. The check first proves on planted bugs that it can fail.
import concurrent.futures
import os
import subprocess
import sys
import tempfile

import check_clang
import tree

PROGRAM = os.environ.get("CLANG_TIDY", "clang-tidy-22")
RECENT_COUNT = 60
PRODUCT = ("proto/", "crdt/", "gossip/", "node/")
# The static analyzer's default of 225,000 nodes per function would take many times as long.
ANALYZER = ["-Xclang", "-analyzer-config", "-Xclang", "mode=shallow,max-nodes=10000"]
PLANTED = """#include <stdlib.h>
#include <string.h>
int planted(char *p, const char *a, const char *b)
{
    free(p);
    return strcmp(a, b) == -1 ? *p : 0;
}
"""


def findings_in(paths, flags):
    # Runs clang-tidy on the files. Drops -W and -f flags: check_clang.py covers warnings, and sanitizers do not matter.
    flags = [flag for flag in flags if not flag.startswith(("-W", "-f"))]
    result = subprocess.run([PROGRAM, "--quiet",
                             f"--config-file={tree.ROOT}/.clang-tidy", *paths, "--", *flags, *ANALYZER],
                            capture_output=True, text=True, check=False)
    return (result.stdout or result.stderr or f"{paths}: exit status {result.returncode}") if result.returncode else ""


def self_test(flags):
    with tempfile.NamedTemporaryFile("w", suffix=".c") as file:
        print(PLANTED, file=file, flush=True)
        findings = findings_in([file.name], flags)
    for check in ("bugprone-suspicious-string-compare", "clang-analyzer-unix.Malloc"):
        assert check in findings, f"{check} missed a planted bug:\n{findings}"


def changed_last():
    """Returns paths by their last change, uncommitted ones first. A header counts as its C file."""
    tree.need("git")
    if not os.path.exists(f"{tree.ROOT}/.git"):
        tree.skip("needs a git clone")
    commands = ("ls-files --others --exclude-standard", "diff --name-only HEAD", "log --name-only --format= -n 500")
    names = "".join(subprocess.check_output(["git", *command.split()], cwd=tree.ROOT, text=True) for command in commands)
    return dict.fromkeys(f"{tree.ROOT}/{name}" for name in names.replace(".h\n", ".c\n").splitlines())


def main(build, *chosen):
    tree.need(PROGRAM)
    files = check_clang.compile_flags(build)
    paths = [path for path in files if os.path.relpath(path, tree.ROOT).startswith(PRODUCT)]
    if chosen == ("--recent",):
        paths = [path for path in changed_last() if path in paths][:RECENT_COUNT]
    elif chosen:
        paths = [os.path.abspath(path) for path in chosen]
    self_test(files[paths[0]])
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        batches = check_clang.batches({path: files[path] for path in paths})
        findings = list(filter(None, pool.map(lambda batch: findings_in(*batch), batches)))
    tree.end("tidy", findings, len(paths))


main(*sys.argv[1:])
