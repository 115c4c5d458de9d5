# released.py - builds a released version of katydid from the repository's history, for tests of mixed fleets:
#
#   old = self.fleet.join("old", first, binary=released.binary(released.PREVIOUS))
#
# The default build has the test hooks, but no optimization and no web page. Builds are kept in build/released.
# A build takes a minute of CPU time. So PREVIOUS belongs in the slow part, and older versions in the nightly one.
import fcntl
import json
import os
import pathlib
import shutil
import subprocess
import unittest

import fleet
import needs

COMMITS = {"1.0.0": "e9a30d85f3213251f64c916f01075b9ea3bbfcdc", "1.1.0": "31e8e3a812f1e9d5afe0cdbd7897f409dfd5bc3b"}
PREVIOUS = "1.1.0"
ANY_VERSION = ("--min-version", "none")  # options of `init`
FOLDER = pathlib.Path(fleet.ROOT, "build", "released")
QUICK_OPTIONS = ("-GNinja", "-DCMAKE_BUILD_TYPE=Debug", "-DCMAKE_C_FLAGS_DEBUG=-O0 -w -pipe", "-DKATYDID_TESTING=ON",
                 "-DKATYDID_TESTS=OFF", "-DKATYDID_PAGE=OFF", f"-DCMAKE_PROJECT_INCLUDE={fleet.ROOT}/tests/real/lib/released.cmake")


def _run(*command, cwd):
    answer = subprocess.run(command, cwd=cwd, capture_output=True, text=True, errors="replace", check=False)
    assert answer.returncode == 0, f"{command}: exit {answer.returncode}\n{answer.stdout[-3000:]}{answer.stderr[-3000:]}"


def _has_history(commit):
    return subprocess.run(["git", "cat-file", "-e", commit], cwd=fleet.ROOT, check=False).returncode == 0


def _build(commit, program, options):
    source = FOLDER / "source"
    shutil.rmtree(source, ignore_errors=True)
    source.mkdir()
    _run("git", "archive", f"--output={source}/tree.tar", commit, cwd=fleet.ROOT)
    _run("tar", "-xf", "tree.tar", cwd=source)
    _run("cmake", *options, "-B", "build", "-DCMAKE_C_COMPILER_LAUNCHER=", cwd=source)
    _run("ninja", "-C", "build", f"-j{os.cpu_count()}", "katydid", cwd=source)
    (source / "build" / "katydid").rename(program)
    shutil.rmtree(source)


def binary(version, is_optimized=False):
    """Returns the path of that version's program. Skips the calling test if it cannot be built here."""
    commit, program = COMMITS[version], FOLDER / f"katydid-{version}{'-release' if is_optimized else ''}"
    if program.exists():
        return str(program)
    needs.program("git", "cmake", "ninja").check()
    needs.that(_has_history(commit), "the full git history (git fetch --unshallow)")
    needs.that(os.access(next(path for path in program.parents if path.exists()), os.W_OK), "write access to build/released")
    FOLDER.mkdir(parents=True, exist_ok=True)
    with open(FOLDER / "lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not program.exists():
            _build(commit, program, ("--preset", "release") if is_optimized else QUICK_OPTIONS)
    return str(program)


def may_join(case):
    """Decorates a test whose fleet is founded by this version, and must admit older ones."""
    case.init_options = ANY_VERSION
    return case


def version_of(program):
    return json.loads(subprocess.check_output([program, "--json", "version"]))["version"]


def resolve(name, is_optimized=False):
    """Returns the program for a tool's argument, which is a version or a path. Exits if there is none."""
    try:
        program = binary(name, is_optimized) if name in COMMITS else os.path.abspath(name)
    except unittest.SkipTest as error:
        raise SystemExit(f"building {name} {error}") from None
    if not shutil.which(program):
        raise SystemExit(f"{name} is neither a program nor one of these versions: {' '.join(COMMITS)}")
    return program
