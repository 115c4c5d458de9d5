// test_confine_process.c - checks in a sandboxed child that forbidden operations fail and normal ones work.
#include "node/runner/sandbox/confine_process.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/io_uring.h>
#include <linux/netlink.h>
#include <sched.h>
#include <setjmp.h>
#include <signal.h>
#include <sodium.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uv.h>

#include <cmocka.h>

#include "tests/unit/support/support_dir.h"

struct world {
    char path[SUPPORT_DIR_SIZE];
    char net[SUPPORT_DIR_SIZE + 8];
    int directory;
    pid_t parent;
};

static int set_up(void **state)
{
    struct world *world = base_alloc(1, sizeof *world);
    support_dir_make(world->path);
    snprintf(world->net, sizeof world->net, "%s/net", world->path);
    world->parent = getpid();
    *state = world;
    if (mkdir(world->net, 0700) != 0)
        return 1;
    world->directory = open(world->net, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return world->directory < 0;
}

static int tear_down(void **state)
{
    struct world *world = *state;
    close(world->directory);
    support_dir_remove(world->path);
    free(world);
    return 0;
}

// Runs `action` in a sandboxed child and returns the wait status. The action's result is the exit code.
static int confined(struct world *world, int (*action)(struct world *world))
{
    int status = 0;
    pid_t child = fork();
    if (child == 0) {
        struct confine_report report;
        confine_self(world->directory, &report);
        if (report.confined == MEMBER_CONFINED_NO)
            _exit(99);
        _exit(action(world));
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    return status;
}

static void assert_killed(struct world *world, int (*action)(struct world *world))
{
    int status = confined(world, action);
    assert_true(WIFSIGNALED(status));
    assert_int_equal(WTERMSIG(status), SIGSYS);
}

static void assert_returns(struct world *world, int (*action)(struct world *world), int expected)
{
    int status = confined(world, action);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), expected);
}

// Converts a system call result to 0 or errno, which is what each action returns.
static int outcome(long result)
{
    return result < 0 ? errno : 0;
}

static int try_exec(struct world *world)
{
    (void)world;
    char *const argv[] = {NULL};
    return outcome(execve("/bin/true", argv, argv));
}

static int try_execveat(struct world *world)
{
    char *const argv[] = {NULL};
    return outcome(syscall(SYS_execveat, world->directory, "x", argv, argv, 0));
}

static int try_fork(struct world *world)
{
    (void)world;
    return outcome(syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0));
}

static int try_clone3(struct world *world)
{
    (void)world;
    return outcome(syscall(SYS_clone3, NULL, 0));
}

static int try_ptrace(struct world *world)
{
    return outcome(ptrace(PTRACE_ATTACH, world->parent, NULL, NULL));
}

static int try_read_parent(struct world *world)
{
    char byte;
    struct iovec here = {&byte, 1}, there = {world, 1};
    return outcome(process_vm_readv(world->parent, &here, 1, &there, 1, 0));
}

static int try_unix_socket(struct world *world)
{
    (void)world;
    return outcome(socket(AF_UNIX, SOCK_STREAM, 0));
}

static int try_socketpair(struct world *world)
{
    int fds[2];
    (void)world;
    return outcome(socketpair(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0, fds));
}

static int try_packet_socket(struct world *world)
{
    (void)world;
    return outcome(socket(AF_PACKET, SOCK_RAW, 0));
}

static int try_ask_for_io_uring(struct world *world)
{
    struct io_uring_params params = {0};
    (void)world;
    return outcome(syscall(SYS_io_uring_setup, 4, &params));
}

static int try_use_io_uring(struct world *world)
{
    return outcome(syscall(SYS_io_uring_enter, world->directory, 1, 0, 0, NULL, 0));
}

static int try_splice(struct world *world)
{
    return outcome(syscall(SYS_splice, world->directory, NULL, -1, NULL, 0, 0));
}

static int try_unshare(struct world *world)
{
    (void)world;
    return outcome(unshare(CLONE_NEWUSER));
}

static int try_filter(struct world *world)
{
    (void)world;
    return confine_filter_install() == -ENOSYS;
}

// Skips the test on architectures without a seccomp filter (see docs/design/security.md).
static void needs_filter(struct world *world)
{
    if (confined(world, try_filter) == 0)
        return;
    print_message("needs a system call filter for this processor\n");
    skip();
}

static void dangerous_syscalls_kill_the_process(void **state)
{
    struct world *world = *state;
    needs_filter(world);
    assert_killed(world, try_exec);
    assert_killed(world, try_execveat);
    assert_killed(world, try_fork);
    assert_killed(world, try_ptrace);
    assert_killed(world, try_read_parent);
    assert_killed(world, try_unix_socket);
    assert_killed(world, try_socketpair);
    assert_killed(world, try_packet_socket);
    assert_killed(world, try_use_io_uring);
    assert_killed(world, try_splice);
    assert_killed(world, try_unshare);
}

static int try_chmod(struct world *world)
{
    return outcome(chmod(world->net, 0777));
}

static int try_fchmod(struct world *world)
{
    return outcome(fchmod(world->directory, 0777));
}

static int try_fchown(struct world *world)
{
    return outcome(fchown(world->directory, geteuid(), getegid())); // this would succeed without the filter
}

static int try_kill_parent(struct world *world)
{
    return outcome(kill(world->parent, 0));
}

static int try_tgkill_parent(struct world *world)
{
    return outcome(syscall(SYS_tgkill, world->parent, world->parent, 0));
}

static int try_tkill_parent(struct world *world)
{
    return outcome(syscall(SYS_tkill, world->parent, 0));
}

static int try_have_parent_signalled(struct world *world)
{
    return outcome(fcntl(world->directory, F_SETOWN, world->parent));
}

static int try_limit_parent(struct world *world)
{
    struct rlimit limit = {0, 0};
    return outcome(prlimit(world->parent, RLIMIT_NOFILE, &limit, NULL));
}

static int try_type_into_terminal(struct world *world)
{
    (void)world;
    return outcome(ioctl(STDERR_FILENO, TIOCSTI, "x"));
}

static int try_executable_memory(struct world *world)
{
    // Pass an address hint, because musl otherwise reports EPERM as ENOMEM.
    void *memory = mmap(world, 4096, PROT_READ | PROT_EXEC, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    return memory == MAP_FAILED ? errno : 0;
}

static void syscalls_tried_by_libraries_fail_with_errno(void **state)
{
    struct world *world = *state;
    needs_filter(world);
    assert_returns(world, try_chmod, EPERM);
    assert_returns(world, try_fchmod, EPERM);
    assert_returns(world, try_fchown, EPERM);
    assert_returns(world, try_kill_parent, EPERM);
    assert_returns(world, try_tgkill_parent, EPERM);
    assert_returns(world, try_tkill_parent, EPERM);
    assert_returns(world, try_have_parent_signalled, EPERM);
    assert_returns(world, try_limit_parent, EPERM);
    assert_returns(world, try_type_into_terminal, EPERM);
    assert_returns(world, try_executable_memory, EPERM);
    assert_returns(world, try_clone3, ENOSYS);
    assert_returns(world, try_ask_for_io_uring, ENOSYS);
}

// Returns the number of the first attempt that was not refused as expected, or 0.
static int try_unlisted(struct world *world)
{
    const bool is_refused[] = {
        outcome(syscall(SYS_getppid)) == ENOSYS,
        outcome(syscall(SYS_memfd_create, "marker", 0)) == ENOSYS,
        outcome(syscall(SYS_inotify_init1, 0)) == ENOSYS,
        outcome(utimensat(AT_FDCWD, world->path, NULL, 0)) == ENOSYS,
        outcome(truncate(world->path, 0)) == ENOSYS,
        outcome(fcntl(world->directory, F_GETLEASE)) == EPERM,
        outcome(ioctl(world->directory, FIONCLEX)) == EPERM,
        outcome(prctl(PR_SET_DUMPABLE, 1, 0, 0, 0)) == EPERM,
        outcome(socket(AF_NETLINK, SOCK_RAW, NETLINK_GENERIC)) == EPERM,
        outcome(socket(AF_INET, SOCK_SEQPACKET, 0)) == EPERM,
    };
    for (size_t i = 0; i < COUNT_OF(is_refused); i++)
        if (!is_refused[i])
            return (int)i + 1;
    return 0;
}

static void unlisted_syscalls_and_arguments_fail(void **state)
{
    needs_filter(*state);
    assert_returns(*state, try_unlisted, 0);
}

static int try_read_passwd(struct world *world)
{
    (void)world;
    return outcome(open("/etc/passwd", O_RDONLY));
}

static int try_write_beside_net(struct world *world)
{
    char path[SUPPORT_DIR_SIZE + 16];
    snprintf(path, sizeof path, "%s/pin", world->path);
    return outcome(open(path, O_WRONLY | O_CREAT, 0600));
}

static int try_climb_out(struct world *world)
{
    return outcome(openat(world->directory, "../runner-pin", O_RDONLY));
}

static int try_truncate_outside(struct world *world)
{
    char path[SUPPORT_DIR_SIZE + 16];
    snprintf(path, sizeof path, "%s/runner-pin", world->path);
    return truncate(path, 0) == 0 ? 0 : outcome(open(path, O_RDONLY | O_TRUNC));
}

static int try_list_root(struct world *world)
{
    (void)world;
    return outcome(open("/", O_RDONLY | O_DIRECTORY));
}

static void files_outside_net_are_out_of_reach(void **state)
{
    struct world *world = *state;
    char path[SUPPORT_DIR_SIZE + 16];
    snprintf(path, sizeof path, "%s/runner-pin", world->path);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0666);
    assert_int_equal(write(fd, "pin", 3), 3);
    close(fd);
    assert_returns(world, try_read_passwd, EACCES);
    assert_returns(world, try_write_beside_net, EACCES);
    assert_returns(world, try_climb_out, EACCES);
    assert_returns(world, try_truncate_outside, EACCES);
    assert_returns(world, try_list_root, EACCES);
}

static int try_gain_capabilities(struct world *world)
{
    (void)world;
    return outcome(setresuid(0, 0, 0)) == 0 && chroot("/") == 0;
}

static int try_report(struct world *world)
{
    struct confine_report again;
    confine_self(world->directory, &again); // entering the sandbox twice is harmless
    bool dumpable = prctl(PR_GET_DUMPABLE, 0, 0, 0, 0) != 0;
    bool loose = prctl(PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0) != 1;
    return dumpable + loose;
}

static void process_cannot_be_dumped_or_gain_privileges(void **state)
{
    struct world *world = *state;
    assert_returns(world, try_report, 0);
    int status = confined(world, try_gain_capabilities);
    assert_true(WIFSIGNALED(status) || WEXITSTATUS(status) == 0);
}

static void partial_sandbox_reports_missing_protections(void **state)
{
    struct world *world = *state;
    int channel[2];
    struct confine_report report = {0};
    assert_int_equal(pipe(channel), 0);
    pid_t child = fork();
    if (child == 0) {
        confine_self(world->directory, &report);
        _exit(write(channel[1], &report, sizeof report) != sizeof report);
    }
    close(channel[1]);
    assert_int_equal(read(channel[0], &report, sizeof report), sizeof report);
    assert_int_equal(waitpid(child, NULL, 0), child);
    close(channel[0]);
    assert_int_equal(report.confined == MEMBER_CONFINED_FULL, report.missing[0] == '\0');
}

// Uses SQLite as the network process does: WAL mode, commits, and a truncating checkpoint.
static int use_database(struct world *world)
{
    sqlite3 *database = NULL;
    const char *const text =
        "pragma temp_store=memory; pragma locking_mode=exclusive; pragma journal_mode=wal;"
        "pragma synchronous=full; create table t(a integer primary key, b blob);"
        "with recursive n(i) as (select 1 union all select i+1 from n where i<2000)"
        " insert into t select i, randomblob(500) from n;"
        "create index x on t(b); pragma wal_checkpoint(truncate); vacuum;";
    (void)world;
    if (sqlite3_open("katydid.db", &database) != SQLITE_OK)
        return 1;
    int failed = sqlite3_exec(database, text, NULL, NULL, NULL) != SQLITE_OK;
    failed |= sqlite3_close(database) != SQLITE_OK;
    return failed;
}

static void count_one(uv_work_t *work)
{
    (*(int *)work->data)++;
}

static void timer_fired(uv_timer_t *timer)
{
    uv_close((uv_handle_t *)timer, NULL);
}

static int use_loop(void)
{
    uv_loop_t loop;
    uv_work_t work[4];
    uv_timer_t timer;
    uv_udp_t socket;
    int counts[4] = {0}, sum = 0;
    struct sockaddr_in address;
    uv_interface_address_t *interfaces = NULL;
    int interface_count = 0;
    if (uv_loop_init(&loop) != 0 || uv_ip4_addr("127.0.0.1", 0, &address) != 0)
        return 1;
    for (int i = 0; i < 4; i++) {
        work[i].data = &counts[i];
        if (uv_queue_work(&loop, &work[i], count_one, NULL) != 0)
            return 2;
    }
    uv_timer_init(&loop, &timer);
    uv_timer_start(&timer, timer_fired, 5, 0);
    if (uv_udp_init(&loop, &socket) != 0 || uv_udp_bind(&socket, (const struct sockaddr *)&address, 0) != 0)
        return 3;
    if (uv_interface_addresses(&interfaces, &interface_count) != 0)
        return 4;
    uv_free_interface_addresses(interfaces, interface_count);
    uv_close((uv_handle_t *)&socket, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    for (int i = 0; i < 4; i++)
        sum += counts[i];
    return uv_loop_close(&loop) != 0 ? 5 : sum == 4 ? 0 : 6;
}

static int try_everyday_work(struct world *world)
{
    uint8_t random[32];
    if (sodium_init() < 0 || fchdir(world->directory) != 0)
        return 20;
    randombytes_buf(random, sizeof random);
    int failed = use_loop();
    return failed ? failed : use_database(world) ? 10 : 0;
}

static void libuv_with_threads_and_sqlite_in_wal_mode_still_work(void **state)
{
    assert_returns(*state, try_everyday_work, 0);
}

static int try_abort(struct world *world)
{
    (void)world;
    signal(SIGABRT, SIG_DFL);
    abort();
}

static void abort_still_aborts(void **state)
{
    int status = confined(*state, try_abort);
    assert_true(WIFSIGNALED(status));
    assert_int_equal(WTERMSIG(status), SIGABRT);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(dangerous_syscalls_kill_the_process),
        TEST(syscalls_tried_by_libraries_fail_with_errno),
        TEST(unlisted_syscalls_and_arguments_fail),
        TEST(files_outside_net_are_out_of_reach),
        TEST(process_cannot_be_dumped_or_gain_privileges),
        TEST(partial_sandbox_reports_missing_protections),
        TEST(libuv_with_threads_and_sqlite_in_wal_mode_still_work),
        TEST(abort_still_aborts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
