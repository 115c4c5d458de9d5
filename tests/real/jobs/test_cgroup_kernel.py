# test_cgroup_kernel.py - boots Debian's kernel in QEMU, where the agent gets a cgroup v2 with all controllers, as under systemd.
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

import fleet
import fleet_case
import needs

KERNEL = pathlib.Path(fleet.ROOT, "build/unpacked/vmlinuz")  # from tools/install-packages
INIT = """#!/bin/busybox sh
/bin/busybox --install -s /bin
mkdir -p /proc /sys /dev /tmp /etc /var/lib
mount -t proc none /proc; mount -t sysfs none /sys; mount -t devtmpfs none /dev; mount -t tmpfs none /tmp
mount -t cgroup2 none /sys/fs/cgroup
ip link set lo up
printf 'root:x:0:0::/:/bin/sh\\nkatydid:x:999:999::/:/bin/false\\nguest:x:1000:1000::/tmp:/bin/sh\\n' > /etc/passwd
HOME=/var/lib ASAN_OPTIONS=detect_leaks=0 sh -ex /steps && echo all steps passed
poweroff -f
"""
# Takes a second to shut down, and leaves a process that only SIGKILL ends if it has a second argument.
SERVER = """[ -z "$2" ] || trap '' TERM
sleep 1000 &
trap 'sleep 1; touch $1.clean; exit' TERM
sleep 1; sed 's|0::|/sys/fs/cgroup|' /proc/self/cgroup > $1
wait
"""
STEPS = """unit=/sys/fs/cgroup/unit
await() { for _ in $(seq 240); do "$@" && return; sleep 0.5; done > /dev/null 2>&1; false; }
start_agent() { sh -c "echo 0 > $unit/cgroup.procs && exec katydid agent" & agent=$!; await katydid members; }
start_service() {
    katydid add $1 --user guest --restart always --grace $2 --shell "env -i setsid sh /server $1 $3 & wait"
    await test -s $1
    cgroup=$(cat $1)
    test $cgroup != $unit/katydid-agent
}
cd /tmp
echo +memory +cpu +pids > /sys/fs/cgroup/cgroup.subtree_control
mkdir $unit
katydid init --name one
start_agent

katydid exec --json --user guest --memory-limit 16M --shell 'dd if=/dev/zero of=/dev/null bs=64M count=1; sleep 99' | grep '"memory_limit"'
katydid exec --json --user guest --process-limit 5 --shell 'while true; do sleep 99 & done' | grep '"process_limit"'

# This machine has no /dev/shm.
echo -n 12345 | katydid secret set KEY
katydid exec --user guest --secret-file KEY --shell 'test $(cat $KEY_FILE) = 12345'
katydid add with-data --event go --user guest --secret-file KEY --shell 'test $(cat $KEY_FILE $KATYDID_EVENT_FILE) = 12345v42'
katydid run with-data --data v42 --wait

start_service graceful 10m
katydid pause graceful
await test ! -e $cgroup
test -e graceful.clean

start_service stubborn 1s stubborn
katydid pause stubborn
await test ! -e $cgroup

start_service orphan 10m
rm orphan
kill -STOP $agent
kill -9 $(grep -lx katydid-run /proc/[0-9]*/comm | cut -d / -f 3) $agent
await grep 'populated 0' $unit/cgroup.events

start_agent
await test -s orphan
kill $agent
wait $agent
test -e orphan.clean
rmdir $unit
"""


@needs.program("qemu-system-x86_64", "busybox", "cpio")
@needs.Need("Debian's kernel for amd64", KERNEL.exists)
class CgroupKernel(unittest.TestCase):
    def test_limits_grace_and_a_killed_agent(self):
        top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "root")
        (top / "bin").mkdir(parents=True)
        subprocess.run(["strip", "-o", top / "bin/katydid", fleet.BINARY], check=True)
        busybox = shutil.copy(shutil.which("busybox"), top / "bin")
        libraries = subprocess.run(["ldd", fleet.BINARY, busybox], capture_output=True, text=True, check=False).stdout
        subprocess.run(["cp", "-L", "--parents", *set(re.findall(r"(/\S+) \(0x", libraries)), top], check=True)
        for name, text in ("init", INIT), ("server", SERVER), ("steps", STEPS):
            (top / name).write_text(text)
        subprocess.run("chmod -R 755 . && find . | cpio --quiet -o -H newc -R 0:0 > ../initrd", shell=True, cwd=top, check=True)
        output = subprocess.run(
            ["qemu-system-x86_64", "-cpu", "Nehalem,+rdrand", "-m", "768", "-nodefaults", "-display", "none", "-serial", "stdio",
             "-no-reboot", "-kernel", KERNEL, "-initrd", top.parent / "initrd", "-append",
             "console=ttyS0 quiet panic=-1 mitigations=off cryptomgr.notests no_timer_check"],
            stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace", timeout=800, check=True).stdout
        self.assertTrue("all steps passed" in output, output[-8000:])


if __name__ == "__main__":
    fleet_case.main()
