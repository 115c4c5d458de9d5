# old_kernel.py VERSION COMMAND... - runs a command with only the system calls of an older Linux, such as 4.9.
#
# A seccomp filter returns the errors of that kernel. Files in /proc and /sys are not hidden. Source: syscalls(2).
import errno
import os
import sys

import seccomp

MADV_WIPEONFORK, MADV_KEEPONFORK, SECCOMP_GET_ACTION_AVAIL = 18, 19, 2
# The first version that has each call. From 424 on, all architectures use the same numbers.
CALLS = {(4, 11): ["statx"], (4, 18): ["io_pgetevents", "rseq"], (5, 3): range(424, 436), (5, 6): range(436, 500)}
# The first version that accepts a value: (call, index of the argument, value)
VALUES = {(4, 14): [("madvise", 2, MADV_WIPEONFORK), ("madvise", 2, MADV_KEEPONFORK),
                    ("seccomp", 0, SECCOMP_GET_ACTION_AVAIL)]}


def main():
    version = tuple(map(int, sys.argv[1].split(".")))
    rules = seccomp.SyscallFilter(seccomp.ALLOW)
    for call in (call for since, calls in CALLS.items() if version < since for call in calls):
        rules.add_rule(seccomp.ERRNO(errno.ENOSYS), call)
    for call, index, value in (row for since, rows in VALUES.items() if version < since for row in rows):
        rules.add_rule(seccomp.ERRNO(errno.EINVAL), call, seccomp.Arg(index, seccomp.EQ, value))
    rules.load()
    os.execvp(sys.argv[2], sys.argv[2:])


main()
