// confine_seccomp.c - the seccomp filter described in confine_process.h.
#include "node/runner/sandbox/confine_process.h"

#include <asm/unistd.h> // for the __NR_ names; some C libraries rename the SYS_ ones for 32-bit time
#include <errno.h>
#include <fcntl.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#if defined(__x86_64__)
#define NATIVE_AUDIT_ARCH AUDIT_ARCH_X86_64
#elif defined(__AARCH64EL__)
#define NATIVE_AUDIT_ARCH AUDIT_ARCH_AARCH64
#elif defined(__ARMEL__) && defined(__ARM_EABI__)
#define NATIVE_AUDIT_ARCH AUDIT_ARCH_ARM
#elif defined(__riscv) && defined(__LP64__)
#define NATIVE_AUDIT_ARCH AUDIT_ARCH_RISCV64
#endif

#ifdef NATIVE_AUDIT_ARCH

// These calls are newer than the build headers. Their numbers are the same on all architectures.
#ifndef __NR_fchmodat2
#define __NR_fchmodat2 452
#endif
#ifndef __NR_process_mrelease
#define __NR_process_mrelease 448
#endif

// How a seccomp rule tests an argument of a system call. The first rule whose call number and test both match
// determines the action, and a call that matches no rule is allowed. Only the low 32 bits are tested, because
// the kernel ignores the rest for these arguments.
enum test {
    ALWAYS,
    EQUAL,
    OTHER_THAN,
    HAS_BIT,
    LACKS_BIT,
};

struct rule {
    long number;
    uint32_t action;
    enum test test;
    uint8_t argument;
    uint32_t value;
};

#define KILL    SECCOMP_RET_KILL_PROCESS
#define EPERM_  (SECCOMP_RET_ERRNO | EPERM)
#define ENOSYS_ (SECCOMP_RET_ERRNO | ENOSYS)
#define ALLOW   SECCOMP_RET_ALLOW

static const struct rule RULES[] = {
    // Executing programs and creating processes.
    {__NR_execve, KILL, ALWAYS, 0, 0},
    {__NR_execveat, KILL, ALWAYS, 0, 0},
    {__NR_clone, KILL, LACKS_BIT, 0, CLONE_THREAD},
    {__NR_clone3, ENOSYS_, ALWAYS, 0, 0},
#ifdef __NR_fork
    {__NR_fork, KILL, ALWAYS, 0, 0},
    {__NR_vfork, KILL, ALWAYS, 0, 0},
#endif
    // Accessing or signalling other processes.
    {__NR_ptrace, KILL, ALWAYS, 0, 0},
    {__NR_process_vm_readv, KILL, ALWAYS, 0, 0},
    {__NR_process_vm_writev, KILL, ALWAYS, 0, 0},
    {__NR_process_madvise, KILL, ALWAYS, 0, 0},
    {__NR_process_mrelease, KILL, ALWAYS, 0, 0},
    {__NR_pidfd_open, KILL, ALWAYS, 0, 0},
    {__NR_pidfd_getfd, KILL, ALWAYS, 0, 0},
    {__NR_pidfd_send_signal, KILL, ALWAYS, 0, 0},
    {__NR_kcmp, KILL, ALWAYS, 0, 0},
    {__NR_kill, EPERM_, ALWAYS, 0, 0},
    {__NR_rt_sigqueueinfo, EPERM_, ALWAYS, 0, 0},
    {__NR_rt_tgsigqueueinfo, EPERM_, ALWAYS, 0, 0},
    {__NR_prlimit64, EPERM_, OTHER_THAN, 0, 0},
    {__NR_fcntl, EPERM_, EQUAL, 1, F_SETOWN},
    {__NR_fcntl, EPERM_, EQUAL, 1, F_SETOWN_EX},
    {__NR_fcntl, EPERM_, EQUAL, 1, F_SETSIG},
    // Allow only IP sockets, and netlink sockets for listing local addresses. Unix sockets are not needed,
    // because the runner passes in the control socket already listening.
    {__NR_socket, ALLOW, EQUAL, 0, AF_INET},
    {__NR_socket, ALLOW, EQUAL, 0, AF_INET6},
    {__NR_socket, ALLOW, EQUAL, 0, AF_NETLINK},
    {__NR_socket, KILL, ALWAYS, 0, 0},
    {__NR_socketpair, KILL, OTHER_THAN, 0, AF_UNIX},
    // Allow only stream socket pairs, which cannot send to any other socket.
    {__NR_socketpair, KILL, OTHER_THAN, 1, SOCK_STREAM | SOCK_CLOEXEC},
    // Calls that could bypass this filter or that expose a large kernel attack surface.
    {__NR_io_uring_setup, ENOSYS_, ALWAYS, 0, 0}, // libuv 1.45 and later probes for io_uring
    {__NR_io_uring_enter, KILL, ALWAYS, 0, 0},
    {__NR_io_uring_register, KILL, ALWAYS, 0, 0},
    {__NR_bpf, KILL, ALWAYS, 0, 0},
    {__NR_perf_event_open, KILL, ALWAYS, 0, 0},
    {__NR_userfaultfd, KILL, ALWAYS, 0, 0},
    {__NR_splice, KILL, ALWAYS, 0, 0},
    {__NR_add_key, KILL, ALWAYS, 0, 0},
    {__NR_request_key, KILL, ALWAYS, 0, 0},
    {__NR_keyctl, KILL, ALWAYS, 0, 0},
    // System administration.
    {__NR_unshare, KILL, ALWAYS, 0, 0},
    {__NR_setns, KILL, ALWAYS, 0, 0},
    {__NR_mount, KILL, ALWAYS, 0, 0},
    {__NR_umount2, KILL, ALWAYS, 0, 0},
    {__NR_open_tree, KILL, ALWAYS, 0, 0},
    {__NR_move_mount, KILL, ALWAYS, 0, 0},
    {__NR_fsopen, KILL, ALWAYS, 0, 0},
    {__NR_fsconfig, KILL, ALWAYS, 0, 0},
    {__NR_fsmount, KILL, ALWAYS, 0, 0},
    {__NR_fspick, KILL, ALWAYS, 0, 0},
    {__NR_mount_setattr, KILL, ALWAYS, 0, 0},
    {__NR_pivot_root, KILL, ALWAYS, 0, 0},
    {__NR_chroot, KILL, ALWAYS, 0, 0},
    {__NR_init_module, KILL, ALWAYS, 0, 0},
    {__NR_finit_module, KILL, ALWAYS, 0, 0},
    {__NR_delete_module, KILL, ALWAYS, 0, 0},
    {__NR_kexec_load, KILL, ALWAYS, 0, 0},
    {__NR_reboot, KILL, ALWAYS, 0, 0},
    {__NR_swapon, KILL, ALWAYS, 0, 0},
    {__NR_swapoff, KILL, ALWAYS, 0, 0},
    {__NR_acct, KILL, ALWAYS, 0, 0},
    {__NR_settimeofday, KILL, ALWAYS, 0, 0},
    {__NR_clock_settime, KILL, ALWAYS, 0, 0},
    {__NR_open_by_handle_at, KILL, ALWAYS, 0, 0},
#ifdef __NR_ioperm
    {__NR_ioperm, KILL, ALWAYS, 0, 0},
    {__NR_iopl, KILL, ALWAYS, 0, 0},
    {__NR_modify_ldt, KILL, ALWAYS, 0, 0},
#endif
    {__NR_personality, EPERM_, ALWAYS, 0, 0},
// Calls that libraries may try. They return an error instead of killing the process.
#ifdef __NR_chmod
    {__NR_chmod, EPERM_, ALWAYS, 0, 0},
    {__NR_chown, EPERM_, ALWAYS, 0, 0},
    {__NR_lchown, EPERM_, ALWAYS, 0, 0},
    {__NR_mknod, EPERM_, ALWAYS, 0, 0},
#endif
    {__NR_fchmod, EPERM_, ALWAYS, 0, 0},
    {__NR_fchmodat, EPERM_, ALWAYS, 0, 0},
    {__NR_fchmodat2, EPERM_, ALWAYS, 0, 0},
    {__NR_fchown, EPERM_, ALWAYS, 0, 0},
    {__NR_fchownat, EPERM_, ALWAYS, 0, 0},
    {__NR_mknodat, EPERM_, ALWAYS, 0, 0},
    {__NR_setxattr, EPERM_, ALWAYS, 0, 0},
    {__NR_lsetxattr, EPERM_, ALWAYS, 0, 0},
    {__NR_fsetxattr, EPERM_, ALWAYS, 0, 0},
    {__NR_ioctl, EPERM_, EQUAL, 1, TIOCSTI},
    {__NR_ioctl, EPERM_, EQUAL, 1, TIOCLINUX},
#ifdef __NR_mmap
    {__NR_mmap, EPERM_, HAS_BIT, 2, PROT_EXEC},
#endif
    {__NR_mprotect, EPERM_, HAS_BIT, 2, PROT_EXEC},
    {__NR_pkey_mprotect, EPERM_, HAS_BIT, 2, PROT_EXEC},
// 32-bit architectures have additional variants of several calls above.
#ifdef __NR_mmap2
    {__NR_mmap2, EPERM_, HAS_BIT, 2, PROT_EXEC},
    {__NR_fcntl64, EPERM_, EQUAL, 1, F_SETOWN},
    {__NR_fcntl64, EPERM_, EQUAL, 1, F_SETOWN_EX},
    {__NR_fcntl64, EPERM_, EQUAL, 1, F_SETSIG},
    {__NR_chown32, EPERM_, ALWAYS, 0, 0},
    {__NR_lchown32, EPERM_, ALWAYS, 0, 0},
    {__NR_fchown32, EPERM_, ALWAYS, 0, 0},
    {__NR_clock_settime64, KILL, ALWAYS, 0, 0},
#endif
};

enum {
    X32_BIT = 0x40000000, // marks x32 ABI calls, which would otherwise bypass the rules
    INSTRUCTION_COUNT_MAX = 8 + (COUNT_OF(RULES) + 2) * 5,
};

struct program {
    struct sock_filter code[INSTRUCTION_COUNT_MAX];
    unsigned short size;
};

static void add(struct program *program, unsigned code, uint32_t value, unsigned yes, unsigned no)
{
    assert(program->size < INSTRUCTION_COUNT_MAX);
    program->code[program->size++] =
        (struct sock_filter){.code = (uint16_t)code, .jt = (uint8_t)yes, .jf = (uint8_t)no, .k = value};
}

static void load(struct program *program, size_t offset)
{
    add(program, BPF_LD | BPF_W | BPF_ABS, (uint32_t)offset, 0, 0);
}

// Emits the BPF code of one seccomp rule. If the rule does not match, execution continues at the next rule,
// with the system call number in the accumulator.
static void add_rule(struct program *program, const struct rule *rule)
{
    const uint32_t number = (uint32_t)rule->number;
    if (rule->test == ALWAYS) {
        add(program, BPF_JMP | BPF_JEQ | BPF_K, number, 0, 1);
        add(program, BPF_RET | BPF_K, rule->action, 0, 0);
        return;
    }
    bool bit = rule->test == HAS_BIT || rule->test == LACKS_BIT;
    bool when_true = rule->test == EQUAL || rule->test == HAS_BIT;
    add(program, BPF_JMP | BPF_JEQ | BPF_K, number, 0, 4);
    // Load the low 32 bits of the argument. All supported architectures are little-endian.
    load(program, offsetof(struct seccomp_data, args) + 8 * (size_t)rule->argument);
    add(program, BPF_JMP | (bit ? BPF_JSET : BPF_JEQ) | BPF_K, rule->value, when_true ? 0 : 1,
        when_true ? 1 : 0);
    add(program, BPF_RET | BPF_K, rule->action, 0, 0);
    load(program, offsetof(struct seccomp_data, nr));
}

int confine_filter_install(void)
{
    struct program program = {.size = 0};
    load(&program, offsetof(struct seccomp_data, arch));
    add(&program, BPF_JMP | BPF_JEQ | BPF_K, NATIVE_AUDIT_ARCH, 1, 0);
    add(&program, BPF_RET | BPF_K, KILL, 0, 0);
    load(&program, offsetof(struct seccomp_data, nr));
    add(&program, BPF_JMP | BPF_JGE | BPF_K, X32_BIT, 0, 1);
    add(&program, BPF_RET | BPF_K, KILL, 0, 0);
    for (size_t i = 0; i < COUNT_OF(RULES); i++)
        add_rule(&program, &RULES[i]);
    // Allow signals only to this process's own threads, which abort() needs.
    add_rule(&program, &(struct rule){__NR_tgkill, EPERM_, OTHER_THAN, 0, (uint32_t)getpid()});
    // musl's abort() uses tkill
    add_rule(&program, &(struct rule){__NR_tkill, EPERM_, OTHER_THAN, 0, (uint32_t)getpid()});
    add(&program, BPF_RET | BPF_K, ALLOW, 0, 0);
    struct sock_fprog filter = {.len = program.size, .filter = program.code};
    return prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter, 0, 0) == 0 ? 0 : -errno;
}

#else

int confine_filter_install(void)
{
    return -ENOSYS;
}

#endif
