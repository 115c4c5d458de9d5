# boot.py - boots Debian's kernel for another architecture in QEMU, with only busybox and our programs.
#
# User-mode emulation supports neither seccomp filters nor Landlock, so only a full boot can test the sandbox there.
import shutil

import inputs
import places
import shell

# Maps a target to (kernel package, emulator command, console device).
MACHINES = {
    "arm64": ("linux-image-cloud-arm64", "qemu-system-aarch64 -M virt -cpu cortex-a53", "ttyAMA0"),
    "armhf": ("linux-image-armmp", "qemu-system-arm -M virt -cpu cortex-a15", "ttyAMA0"),
    "riscv64": ("linux-image-riscv64", "qemu-system-riscv64 -M virt", "ttyS0"),
}
INIT = """#!/bin/busybox sh
/bin/busybox --install -s /bin
mkdir -p /proc /dev /tmp /etc /var/lib
mount -t proc none /proc; mount -t devtmpfs none /dev; mount -t tmpfs none /tmp; mount -t tmpfs none /var/lib
ip link set lo up
printf 'root:x:0:0::/tmp:/bin/sh\\nkatydid:x:999:999::/:/bin/false\\n' >/etc/passwd
export HOME=/tmp
test_confine_process
katydid init --name one
katydid agent &
for _ in $(seq 60); do katydid members >/dev/null 2>&1 && break; sleep 1; done
katydid add hello --at "in 5h" --user root --shell 'echo ran on $(uname -m)'
katydid run hello --wait
katydid logs hello
katydid members --json
poweroff -f
"""
WANTED = ("[  PASSED  ]", "\nran on ", '"confined":"full"')
UNWANTED = ("SKIPPED", "FAILED", "forbidden")


def make_disk(name, built):
    top = shell.empty(places.WORK / name / "boot")
    (top / "bin").mkdir()
    busybox = inputs.get(places.WORK, "busybox-static", name) / "usr/bin/busybox"
    for program in (busybox, built / "katydid", built / "tests/test_confine_process"):
        shutil.copy(program, top / "bin")
    (top / "init").write_text(INIT)
    (top / "init").chmod(0o755)
    shell.run("sh", "-c", "find . | cpio --quiet -o -H newc -R 0:0 >../boot.cpio", cwd=top)
    return top.with_suffix(".cpio")


def check(name, built):
    """Checks that the sandbox tests pass and that a fully sandboxed agent runs a job."""
    package, emulator, console = MACHINES[name]
    kernel = next(inputs.get(places.WORK, package, name).glob("boot/vmlinu*"))
    output = shell.run("timeout", "--foreground", "900", *emulator.split(), "-m", "256", "-nographic", "-nic", "none", "-no-reboot",
                     "-kernel", kernel, "-initrd", make_disk(name, built), "-append",
                     f"console={console} quiet panic=-1 cryptomgr.notests").replace('": "', '":"')
    if not all(text in output for text in WANTED) or any(text in output for text in UNWANTED):
        raise shell.Failure(output)
