# check_tidy.py - clang-tidy's bug checks, as chosen in .clang-tidy, find nothing in the product.
#
#   check_tidy.py BUILD_DIR [--recent | FILE...]
#
# $CLANG_TIDY names another version of the program. The check first proves on planted bugs that it can fail.
import concurrent.futures
import os
import subprocess
import sys
import tempfile

import check_clang
import tree

PROGRAM = os.environ.get("CLANG_TIDY", "clang-tidy")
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


def main(build, *arguments):
    tree.need(PROGRAM)
    files = check_clang.choose({path: flags for path, flags in check_clang.compile_flags(build).items()
                                if os.path.relpath(path, tree.ROOT).startswith(PRODUCT)}, arguments)
    self_test(files[min(files)])
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        batches = check_clang.batches(files)
        findings = list(filter(None, pool.map(lambda batch: findings_in(*batch), batches)))
    tree.end("tidy", findings, len(files))


main(*sys.argv[1:])
