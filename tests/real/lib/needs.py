# needs.py - what a case requires beyond Python and a minimal Linux system. Without it, the case is skipped as "needs ...".
#
#   @needs.root                        on a case, or on a class
#   @needs.program("tmux", "zsh")
#   needs.program("strace").check()    in a helper, which then skips its caller
#   needs.that(condition, "a cgroup")  for what only the running case can find out
import functools
import importlib.util
import os
import pathlib
import pwd
import shutil
import subprocess
import tempfile
import unittest

import fleet
import network

SYSTEM_PYTHON = "/usr/bin/python3"
UNPACKED = f"{fleet.ROOT}/build/unpacked/usr"  # tools/install-packages puts servers here, so that no service starts


class Need:
    def __init__(self, what, probe):
        self.reason, self.is_met = f"needs {what}", functools.cache(probe)

    def __call__(self, case):
        return unittest.skipUnless(self.is_met(), self.reason)(case)

    def check(self):
        if not self.is_met():
            raise unittest.SkipTest(self.reason)


def skip(what):
    raise unittest.SkipTest(f"needs {what}")


def that(condition, what):
    if not condition:
        skip(what)


def find_program(name):
    """Returns the path of a program, or None."""
    return shutil.which(name, path=f"{os.environ.get('PATH', os.defpath)}:/usr/sbin:{UNPACKED}/bin:{UNPACKED}/sbin")


def _all(kind, names, find):
    missing = next((name for name in names if not find(name)), None)
    return Need(f"the {kind} {missing}", lambda: not missing)


def program(*names):
    return _all("program", names, find_program)


def module(*names):
    return _all("Python module", names, importlib.util.find_spec)


def file(*paths):
    return _all("file", paths, os.path.exists)


def _can_mount():
    command = ["unshare", "--mount", "mount", "-t", "tmpfs", "tmpfs", tempfile.gettempdir()]
    return root.is_met() and subprocess.run(command, capture_output=True, check=False).returncode == 0


def _has_overlays():
    def describe(path):
        return subprocess.run(["findmnt", "-no", "FSTYPE,PROPAGATION", "-T", path], capture_output=True, text=True, check=False).stdout
    return mounts.is_met() and not any(word in describe("/") + describe(tempfile.gettempdir()) for word in ("overlay", "slave"))


def _has_hooks():
    if "KATYDID_TESTING" in os.environ:  # set by CMake
        return os.environ["KATYDID_TESTING"] == "1"
    return b"crash-point" in pathlib.Path(fleet.BINARY).read_bytes()


root = Need("root", lambda: os.geteuid() == 0)
home = Need("a home directory", lambda: os.path.isdir(pwd.getpwuid(os.geteuid()).pw_dir))
mounts = Need("root with mount namespaces", _can_mount)
overlays = Need("root outside a container", _has_overlays)
namespaces = Need("root with network namespaces and the program ip", lambda: not network.namespaces_missing())
# libseccomp's binding is not on PyPI, so programs that import it run with SYSTEM_PYTHON.
seccomp = Need("the package python3-seccomp", lambda: os.path.exists(SYSTEM_PYTHON) and subprocess.run(
    [SYSTEM_PYTHON, "-c", "import seccomp"], capture_output=True, check=False).returncode == 0)
descriptor_counts = Need("root or Linux 6.2", lambda: root.is_met() or os.stat("/proc/self/fd").st_size > 0)
hooks = Need("a build with KATYDID_TESTING", _has_hooks)
page = Need("a build with the web page", lambda: pathlib.Path(fleet.BINARY).with_name("page").joinpath("page.c").exists())
attacker = Need("a build with attacker_tool", lambda: os.path.exists(fleet.ATTACKER))
