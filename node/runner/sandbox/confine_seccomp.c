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
#include <sys/resource.h>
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

// The C libraries use only these variants on 32 bits.
#ifdef __NR_mmap2
#define NR_MMAP  __NR_mmap2
#define NR_FCNTL __NR_fcntl64
#else
#define NR_MMAP  __NR_mmap
#define NR_FCNTL __NR_fcntl
#endif

// How a seccomp rule tests an argument of a system call. The first rule whose call number and test both match
// determines the action, and a call that matches no rule fails with ENOSYS. Only the low 32 bits are tested,
// because the kernel ignores the rest for these arguments.
enum test {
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

// clang-format off
// Allowed with any arguments. Where glibc, musl, libuv or a sanitizer choose among variants, all are listed.
static const uint32_t ALLOWED[] = {
    // Descriptors and the event loop
    __NR_read, __NR_readv, __NR_write, __NR_writev, __NR_close, __NR_dup, __NR_dup3, __NR_pipe2, __NR_tee,
    __NR_ppoll, __NR_epoll_create1, __NR_epoll_ctl, __NR_epoll_pwait, __NR_eventfd2, __NR_timerfd_create,
    __NR_timerfd_settime,
    // Sockets
    __NR_bind, __NR_listen, __NR_accept4, __NR_connect, __NR_shutdown, __NR_getsockname, __NR_getpeername,
    __NR_getsockopt, __NR_setsockopt, __NR_sendto, __NR_sendmsg, __NR_sendmmsg, __NR_recvfrom, __NR_recvmsg,
    __NR_recvmmsg,
    // Files, which Landlock limits to DIR/net
    __NR_openat, __NR_pread64, __NR_pwrite64, __NR_lseek, __NR_ftruncate, __NR_fallocate, __NR_fsync,
    __NR_fdatasync, __NR_syncfs, __NR_sendfile, __NR_fstat, __NR_statx, __NR_fstatfs, __NR_faccessat,
    __NR_readlinkat, __NR_getdents64, __NR_getcwd, __NR_fchdir, __NR_linkat, __NR_unlinkat, __NR_renameat2,
    // Memory, threads and signals
    __NR_brk, __NR_munmap, __NR_mremap, __NR_madvise, __NR_futex, __NR_set_robust_list, __NR_rseq,
    __NR_sched_yield, __NR_sched_getaffinity, __NR_exit, __NR_exit_group, __NR_rt_sigaction,
    __NR_rt_sigprocmask, __NR_rt_sigreturn, __NR_sigaltstack, __NR_restart_syscall,
    // Time. Without capabilities, the clock's state can only be read.
    __NR_clock_gettime, __NR_clock_getres, __NR_gettimeofday, __NR_adjtimex, __NR_clock_adjtime,
    __NR_nanosleep, __NR_clock_nanosleep, __NR_timer_create, __NR_timer_settime, __NR_timer_delete,
    // Facts about the process and the machine
    __NR_getpid, __NR_gettid, __NR_getuid, __NR_geteuid, __NR_getgid, __NR_getegid, __NR_getrandom,
    __NR_uname, __NR_sysinfo,
#ifdef __NR_renameat // all but riscv64
    __NR_renameat,
#endif
#ifdef __NR_open // x86_64 and arm
    __NR_open, __NR_stat, __NR_lstat, __NR_access, __NR_readlink, __NR_link, __NR_unlink, __NR_rename,
    __NR_dup2, __NR_pipe, __NR_poll, __NR_epoll_wait,
#endif
#ifdef __NR_time // x86_64
    __NR_time,
#endif
#ifdef __NR_mmap2 // arm
    __NR_send, __NR_recv, __NR__llseek, __NR_ftruncate64, __NR_sendfile64, __NR_stat64, __NR_lstat64,
    __NR_fstat64, __NR_fstatat64, __NR_fstatfs64, __NR_sigreturn, __NR_ugetrlimit, __NR_getuid32,
    __NR_geteuid32, __NR_getgid32, __NR_getegid32, __NR_ppoll_time64, __NR_timerfd_settime64,
    __NR_recvmmsg_time64, __NR_futex_time64, __NR_clock_gettime64, __NR_clock_getres_time64,
    __NR_clock_adjtime64, __NR_clock_nanosleep_time64, __NR_timer_settime64,
#else
    __NR_newfstatat, __NR_getrlimit,
#endif
};

// The next two lists allow nothing. They only choose how a call fails that RULES has not allowed.
// Signs of an attack, which the runner reports:
static const uint32_t FATAL[] = {
    __NR_execve, __NR_execveat, __NR_clone, __NR_socket, __NR_socketpair, __NR_ptrace, __NR_process_vm_readv,
    __NR_process_vm_writev, __NR_pidfd_open, __NR_io_uring_enter, __NR_bpf, __NR_perf_event_open,
    __NR_userfaultfd, __NR_splice, __NR_add_key, __NR_keyctl, __NR_unshare, __NR_setns, __NR_mount,
    __NR_fsopen, __NR_chroot, __NR_init_module, __NR_finit_module, __NR_open_by_handle_at,
#ifdef __NR_fork
    __NR_fork, __NR_vfork,
#endif
};

// Calls that every kernel has, so that their callers expect EPERM rather than ENOSYS:
static const uint32_t NOT_PERMITTED[] = {
    NR_MMAP, NR_FCNTL,
    __NR_mprotect, __NR_ioctl, __NR_prctl, __NR_prlimit64, __NR_setpriority, __NR_kill, __NR_tkill,
    __NR_tgkill, __NR_fchmod, __NR_fchmodat, __NR_fchown, __NR_fchownat,
#ifdef __NR_chmod
    __NR_chmod,
#endif
#ifdef __NR_fchown32
    __NR_fchown32,
#endif
};
// clang-format on

// Allowed with some arguments.
static const struct rule RULES[] = {
    {NR_MMAP, ALLOW, LACKS_BIT, 2, PROT_EXEC},
    {__NR_mprotect, ALLOW, LACKS_BIT, 2, PROT_EXEC},
    {__NR_clone, ALLOW, HAS_BIT, 0, CLONE_THREAD},
    {NR_FCNTL, ALLOW, EQUAL, 1, F_GETFD},
    {NR_FCNTL, ALLOW, EQUAL, 1, F_SETFD},
    {NR_FCNTL, ALLOW, EQUAL, 1, F_GETFL},
    {NR_FCNTL, ALLOW, EQUAL, 1, F_SETFL},
    {NR_FCNTL, ALLOW, EQUAL, 1, F_SETPIPE_SZ},
    {NR_FCNTL, ALLOW, EQUAL, 1, F_DUPFD_CLOEXEC},
    {NR_FCNTL, ALLOW, EQUAL, 1, F_GETLK},
    {NR_FCNTL, ALLOW, EQUAL, 1, F_SETLK},
    {NR_FCNTL, ALLOW, EQUAL, 1, F_SETLKW},
    {__NR_ioctl, ALLOW, EQUAL, 1, FIONREAD},
    {__NR_ioctl, ALLOW, EQUAL, 1, FIONBIO},
    {__NR_ioctl, ALLOW, EQUAL, 1, FIOCLEX},
    {__NR_prctl, ALLOW, EQUAL, 0, PR_SET_NAME},
    {__NR_prctl, ALLOW, EQUAL, 0, PR_GET_DUMPABLE},
    {__NR_prctl, ALLOW, EQUAL, 0, PR_GET_NO_NEW_PRIVS},
    {__NR_seccomp, ALLOW, EQUAL, 0, SECCOMP_GET_ACTION_AVAIL},
    // Only the caller's own limits and priority.
    {__NR_prlimit64, ALLOW, EQUAL, 0, 0},
    {__NR_setpriority, EPERM_, OTHER_THAN, 0, PRIO_PROCESS},
    {__NR_setpriority, ALLOW, EQUAL, 1, 0},
    // Only the default protocols: TCP, UDP, and NETLINK_ROUTE for listing local addresses. Unix sockets are
    // not needed, because the runner passes in the control socket already listening.
    {__NR_socket, EPERM_, OTHER_THAN, 2, 0},
    {__NR_socket, EPERM_, HAS_BIT, 1,
     ~(uint32_t)(SOCK_STREAM | SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK)}, // SOCK_RAW has both bits
    {__NR_socket, ALLOW, EQUAL, 0, AF_INET},
    {__NR_socket, ALLOW, EQUAL, 0, AF_INET6},
    {__NR_socket, ALLOW, EQUAL, 0, AF_NETLINK},
    // Only stream socket pairs, which cannot send to any other socket.
    {__NR_socketpair, KILL, OTHER_THAN, 0, AF_UNIX},
    {__NR_socketpair, ALLOW, EQUAL, 1, SOCK_STREAM | SOCK_CLOEXEC},
};

enum {
    X32_BIT = 0x40000000, // marks x32 ABI calls
    INSTRUCTION_COUNT_MAX =
        8 + (COUNT_OF(RULES) + 2) * 5 + (COUNT_OF(ALLOWED) + COUNT_OF(FATAL) + COUNT_OF(NOT_PERMITTED)) * 2,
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

static void add_list(struct program *program, const uint32_t *numbers, size_t count, uint32_t action)
{
    for (size_t i = 0; i < count; i++) {
        add(program, BPF_JMP | BPF_JEQ | BPF_K, numbers[i], 0, 1);
        add(program, BPF_RET | BPF_K, action, 0, 0);
    }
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
    add_list(&program, ALLOWED, COUNT_OF(ALLOWED), ALLOW);
    for (size_t i = 0; i < COUNT_OF(RULES); i++)
        add_rule(&program, &RULES[i]);
    // Allow signals only to this process's own threads, which abort() needs.
    add_rule(&program, &(struct rule){__NR_tgkill, ALLOW, EQUAL, 0, (uint32_t)getpid()});
    // musl's abort() uses tkill
    add_rule(&program, &(struct rule){__NR_tkill, ALLOW, EQUAL, 0, (uint32_t)getpid()});
    add_list(&program, FATAL, COUNT_OF(FATAL), KILL);
    add_list(&program, NOT_PERMITTED, COUNT_OF(NOT_PERMITTED), EPERM_);
    add(&program, BPF_RET | BPF_K, ENOSYS_, 0, 0);
    struct sock_fprog filter = {.len = program.size, .filter = program.code};
    return prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter, 0, 0) == 0 ? 0 : -errno;
}

#else

int confine_filter_install(void)
{
    return -ENOSYS;
}

#endif
