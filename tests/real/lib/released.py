# released.py - builds a released version of katydid from the repository's history, for tests of mixed fleets:
#
#   old = self.fleet.join("old", first, binary=released.binary("1.0.0"))
#
# The default build has the test hooks, but no optimization and no web page. Builds are kept in build/released.
# A build takes a minute of CPU time. With KATYDID_SKIP_OLD_BUILDS=1, a case that would need one is skipped.
import fcntl
import os
import pathlib
import shutil
import subprocess
import unittest

import fleet

COMMITS = {"1.0.0": "e9a30d85f3213251f64c916f01075b9ea3bbfcdc"}
FOLDER = pathlib.Path(fleet.ROOT, "build", "released")
QUICK_OPTIONS = ("-GNinja", "-DCMAKE_BUILD_TYPE=Debug", "-DCMAKE_C_FLAGS_DEBUG=-O0 -w -pipe", "-DKATYDID_TESTING=ON",
                 "-DKATYDID_TESTS=OFF", "-DKATYDID_PAGE=OFF")


def _run(*command, cwd):
    answer = subprocess.run(command, cwd=cwd, capture_output=True, text=True, errors="replace", check=False)
    assert answer.returncode == 0, f"{command}: exit {answer.returncode}\n{answer.stdout[-3000:]}{answer.stderr[-3000:]}"


def _has_history(commit):
    if not os.path.exists(os.path.join(fleet.ROOT, ".git")):
        return False
    # Exit status 1 means that the object is missing. Other errors must fail the test, which `git archive` does.
    return subprocess.run(["git", "cat-file", "-e", commit], cwd=fleet.ROOT, check=False).returncode != 1


def _build(commit, program, options):
    source = FOLDER / "source"
    shutil.rmtree(source, ignore_errors=True)
    source.mkdir()
    _run("git", "archive", f"--output={source}/tree.tar", commit, cwd=fleet.ROOT)
    _run("tar", "-xf", "tree.tar", cwd=source)
    _run("cmake", *options, "-B", "build", "-DCMAKE_C_COMPILER_LAUNCHER=", cwd=source)
    _run("ninja", "-C", "build", f"-j{os.environ.get('KATYDID_PARALLEL', os.cpu_count())}", "katydid", cwd=source)
    (source / "build" / "katydid").rename(program)
    shutil.rmtree(source)


def binary(version, is_optimized=False):
    """Returns the path of that version's program. Skips the calling test if the tree lacks the commit."""
    commit, program = COMMITS[version], FOLDER / f"katydid-{version}{'-release' if is_optimized else ''}"
    FOLDER.mkdir(parents=True, exist_ok=True)
    with open(FOLDER / "lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not program.exists():
            if os.environ.get("KATYDID_SKIP_OLD_BUILDS") == "1":
                raise unittest.SkipTest(f"{version} is not built yet; `tools/test --all` builds it and runs this case")
            if not _has_history(commit):
                raise unittest.SkipTest(f"{version} is built from commit {commit[:8]}, which needs a clone with the "
                                        "full git history (git fetch --unshallow)")
            _build(commit, program, ("--preset", "release") if is_optimized else QUICK_OPTIONS)
    return str(program)


def resolve(name, is_optimized=False):
    """Returns the program for a tool's argument, which is a version or a path. Exits if there is none."""
    try:
        program = binary(name, is_optimized) if name in COMMITS else os.path.abspath(name)
    except unittest.SkipTest as error:
        raise SystemExit(str(error)) from None
    if not shutil.which(program):
        raise SystemExit(f"{name} is neither a program nor one of these versions: {' '.join(COMMITS)}")
    return program
