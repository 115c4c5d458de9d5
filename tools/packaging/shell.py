# shell.py - runs commands for tools/package and tools/checks/portability, showing their output only on failure.
import hashlib
import os
import re
import shlex
import shutil
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
HERE = ROOT / "tools" / "packaging"
JOBS = os.environ.get("KATYDID_PARALLEL", str(os.cpu_count()))
BEGUN = time.monotonic()
PROGRESS = re.compile(r"\[(\d+/\d+| RUN +| +OK )\]")  # progress lines of ninja and cmocka


class Failure(Exception):
    """An error with a message for the user."""


def say(text):
    print(f"== {text} ({time.monotonic() - BEGUN:.0f} s)", flush=True)


def run(*words, cwd=None, **variables):
    """Runs a command and returns its output. `variables` are added to its environment."""
    words = [str(word) for word in words]
    answer = subprocess.run(words, cwd=cwd, env={**os.environ, **variables}, stdin=subprocess.DEVNULL, check=False,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
    if answer.returncode:
        lines = [line[:400] for line in answer.stdout.splitlines() if not PROGRESS.match(line)]
        raise Failure("\n".join([f"{shlex.join(words)[:400]}: exit {answer.returncode}", *lines[-40:]]))
    return answer.stdout


def install_packages(*sections):
    """Installs the missing packages of these sections of tools/packages."""
    print(run(ROOT / "tools/install-packages", *sections), end="", flush=True)


def digest_of(path):
    return hashlib.sha256(Path(path).read_bytes()).hexdigest()


def empty(folder):
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    return folder


def make_once(folder, recipe, make):
    """Calls make(folder) in an empty directory, unless a completed build with the same `recipe` string is already
    there."""
    stamp = folder / ".recipe"
    if not stamp.exists() or stamp.read_text() != recipe:
        make(empty(folder))
        stamp.write_text(recipe)
    return folder


def main(function):
    """Runs `function` and exits with its result. Resets the umask, locale and compiler variables for
    reproducibility."""
    os.umask(0o022)
    os.environ.update(LC_ALL="C.UTF-8", TZ="UTC")
    for name in ("CC", "CFLAGS", "CPPFLAGS", "LDFLAGS", "CPATH", "LIBRARY_PATH", "PKG_CONFIG_PATH", "MAKEFLAGS"):
        os.environ.pop(name, None)
    try:
        sys.exit(function())
    except Failure as failure:
        sys.exit(f"tools/{Path(sys.argv[0]).name}: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
