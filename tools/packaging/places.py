# places.py - the platforms that tools/checks/portability tests: Debian releases in chroots, and emulated architectures.
#
# Each platform can build targets and has a `prefix`, the command prefix that runs a program on it. Mounts and
# binfmt_misc handlers live in temporary namespaces, so the host is not changed.
import contextlib
import shutil
import subprocess
from pathlib import Path

import cross
import inputs
import shell

WORK = shell.ROOT / "build/package"
CHROOTS = shell.ROOT / "build/portability"
SUITES = {"debian-12": "bookworm", "debian-13": "trixie", "testing": "testing"}
ENTER = """set -e
top=$1 tree=$2
shift 2
for folder in /dev /proc /sys /tmp "$tree"; do mkdir -p "$top$folder"; mount --rbind "$folder" "$top$folder"; done
exec chroot "$top" env -C "$tree" "$@"
"""
# The oldest CPU model that each binary must support.
PROCESSORS = {"armhf": "arm1176", "arm64": "cortex-a53"}


class Chroot:
    """A Debian release: builds with its compiler and shared libraries, treating warnings as errors."""

    is_emulated = False

    def __init__(self, name):
        self.name, self.top, self.folder = name, CHROOTS / name, CHROOTS / f"{name}-build"
        self.prefix = ["unshare", "--mount", "sh", "-c", ENTER, "sh", str(self.top), str(shell.ROOT)]

    def bootstrap(self, top):
        shell.say(f"{self.name}: debootstrap")
        shell.run("unshare", "--mount", "debootstrap", "--variant=minbase", SUITES[self.name], top, inputs.MIRROR)
        (top / "etc/dpkg/dpkg.cfg.d/unsafe").write_text("force-unsafe-io\n")
        shutil.copy("/etc/hosts", top / "etc/hosts")

    def prepare(self, _stack):
        shell.make_once(self.top, SUITES[self.name], self.bootstrap)
        shell.say(f"{self.name}: packages")
        shell.run(*self.prefix, "tools/install-packages", "build")
        shell.run(*self.prefix, "apt-get", "install", "-y", "--no-install-recommends", "adduser")

    def build(self, *goals):
        shell.say(f"{self.name}: {len(goals)} programs")
        shell.run(*self.prefix, "cmake", "-S", ".", "-B", self.folder, "-GNinja", "-DCMAKE_BUILD_TYPE=Debug",
                  "-DCMAKE_C_FLAGS_DEBUG=-O0", "-DKATYDID_WERROR=ON", "-DKATYDID_SHARED_PROGRAMS=OFF")
        shell.run(*self.prefix, "ninja", f"-j{shell.JOBS}", "-C", self.folder, *goals)
        return self.folder


class Static:
    """An architecture: builds statically with musl, as tools/package does."""

    def __init__(self, name):
        self.name, self.target = name, cross.TARGETS[name]
        self.is_emulated = bool(cross.emulator_of(self.target))
        self.prefix = []

    def prepare(self, stack):
        if not self.is_emulated:
            return
        # Registers QEMU with binfmt_misc, which is needed because the agent re-executes itself.
        self.prefix = stack.enter_context(own_namespaces())
        handlers = "/proc/sys/fs/binfmt_misc"
        qemu = inputs.get(WORK, "qemu-user", native_target().name) / "usr"  # Debian 12's QEMU lacks subreaper support
        rule = (qemu / f"share/qemu/binfmt.d/qemu-{self.target.qemu}.conf").read_text().strip().splitlines()[-1].split(":")
        rule[6] = f"{qemu}/bin/qemu-{self.target.qemu}"
        try:
            shell.run(*self.prefix, "mount", "-t", "binfmt_misc", "none", handlers)
        except shell.Failure:
            raise shell.Failure("emulated platforms need Linux 6.7 or newer, for binfmt_misc in a namespace") from None
        shell.run(*self.prefix, "sh", "-c", f'printf %s "$0" >{handlers}/register', ":".join(rule))
        if self.name in PROCESSORS:
            self.prefix += ["env", f"QEMU_CPU={PROCESSORS[self.name]}"]

    def build(self, *goals):
        return cross.build(WORK, self.target, *goals)


@contextlib.contextmanager
def own_namespaces():
    """Yields the command prefix for a new user and mount namespace with an identity mapping of users."""
    with subprocess.Popen(["unshare", "--user", "--mount", "sh", "-c", "echo; read -r _"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        if not holder.stdout.readline():
            raise shell.Failure("this kernel does not allow user namespaces")
        for name in ("uid_map", "gid_map"):
            Path(f"/proc/{holder.pid}/{name}").write_text(Path(f"/proc/self/{name}").read_text())
        yield ["nsenter", f"--target={holder.pid}", "--user", "--mount", f"--wd={shell.ROOT}"]


def native_target():
    return cross.TARGETS[shell.run("dpkg", "--print-architecture").strip()]


def find(name):
    return Chroot(name) if name in SUITES else Static(name)
