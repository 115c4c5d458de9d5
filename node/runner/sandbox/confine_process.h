// confine_process.h - the sandbox of the network process, entered irreversibly before it creates any thread
// or socket.
//
// The network process parses untrusted input, so it is the most likely to be compromised. After confine_self
// it has no capabilities, cannot be dumped or traced, gains no privileges by exec, and can access only files
// under DIR/net (Landlock). A seccomp filter lists the system calls that are allowed. The others fail:
// - Killed with SIGSYS, which the runner counts: exec, fork, ptrace, reading other processes, sockets other
//   than IPv4, IPv6, netlink and stream socket pairs, namespaces, mounts, modules, keyrings, bpf.
// - EPERM, because libraries may try them: chmod, chown, signals to other processes, terminal input
//   injection, executable memory.
// - ENOSYS, so that libraries fall back as on an older kernel: all the rest, such as io_uring and clone3.
//   Code of the network process that needs a new call must add it to confine_seccomp.c.
//
// TCP and UDP remain allowed. Protections that the kernel lacks are skipped and reported. Sources:
// landlock(7), seccomp(2), capabilities(7).
#ifndef NODE_RUNNER_SANDBOX_CONFINE_PROCESS_H
#define NODE_RUNNER_SANDBOX_CONFINE_PROCESS_H

#include <sys/types.h>

#include "proto/record/member_records.h"

struct confine_report {
    // How much of the sandbox is in effect. If the network process runs as the same user as the runner, the
    // sandbox counts as partial at best. The list of nodes shows the lower of this level and the one that the
    // runner reports in FRAME_HELLO.
    enum member_confined confined;
    char missing[256]; // human-readable list of missing protections, or "" if none
};

// Enters the sandbox irreversibly. `net_directory` is DIR/net, or -1 for no files at all. The process must
// still be single-threaded.
void confine_self(int net_directory, struct confine_report *ret_report);
// Irreversibly lets the calling thread write, create and remove files only below `folder`. Returns 0, also if
// the kernel has no Landlock, or -errno.
// With a `folder` of -1, nothing can be written.
int confine_writes(int folder) WARN_UNUSED;
// Changes from root to this user and group, without other groups. Returns false on failure.
bool confine_become(uid_t user, gid_t group) WARN_UNUSED;
// Gives up only the capabilities that the process holds. Returns false if any remains.
bool confine_clear_capabilities(void) WARN_UNUSED;

// Installs only the seccomp filter; requires no_new_privs. Returns 0 or -errno, and -ENOSYS on architectures
// other than x86_64, aarch64, arm and riscv64.
int confine_filter_install(void) WARN_UNUSED;

#endif
