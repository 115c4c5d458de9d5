// test_run_limits.c - tests freezing, resource limits and accounting in a real runner.
//
// The tests run with the host's cgroups, and again without cgroups if we have the privileges to hide them.
#include "node/runner/exec/run_limits.h"

#include <fcntl.h>
#include <sched.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/os/clock.h"
#include "proto/local/metrics_counters.h"
#include "tests/unit/support/runner/support_runner.h"

#define ENDED (1u << FRAME_ENDED)
// Polls `condition` for up to a minute, so that a slow machine does not fail the test. The first success
// counts: a frozen cgroup reads as thawed for a moment whenever another process is moved into it.
#define EVENTUALLY(condition)                                                                                \
    do {                                                                                                     \
        for (int round = 0; !(condition); round++) {                                                         \
            if (round == 12000)                                                                              \
                fail_msg("never true: %s", #condition);                                                      \
            usleep(5000);                                                                                    \
        }                                                                                                    \
    } while (0)

enum { TEXT_SIZE = 2048, FAMILY_COUNT = 4 };

// Returns the contents of the file at the formatted path, or "" if it cannot be read. Valid until the next
// call.
PRINTF_LIKE(1, 2) static const char *text_of(const char *path_text, ...)
{
    static char text[TEXT_SIZE];
    char path[2 * TEXT_SIZE];
    va_list arguments;
    va_start(arguments, path_text);
    vsnprintf(path, sizeof path, path_text, arguments);
    va_end(arguments);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size = fd < 0 ? 0 : read(fd, text, sizeof text - 1);
    text[size > 0 ? size : 0] = '\0';
    if (fd >= 0)
        close(fd);
    return text;
}

static bool has_cgroups(const struct support_runner *runner)
{
    return strstr(text_of("%s/log", runner->top), "frozen by cgroup");
}

static char state_of(pid_t pid)
{
    const char *name_end = strrchr(text_of("/proc/%d/stat", pid), ')');
    return name_end ? name_end[2] : 'X';
}

static bool is_gone(pid_t pid)
{
    return strchr("ZX", state_of(pid));
}

static struct cgroup cgroup_of(pid_t pid)
{
    struct cgroup cgroup = {""};
    const char *mount = access("/sys/fs/cgroup/unified", F_OK) == 0 ? "/unified" : "";
    const char *line = strstr(text_of("/proc/%d/cgroup", pid), "0::");
    if (line)
        snprintf(cgroup.path, sizeof cgroup.path, "/sys/fs/cgroup%s%.*s", mount, (int)strcspn(line + 3, "\n"),
                 line + 3);
    return cgroup;
}

static bool is_frozen(const struct support_runner *runner, pid_t pid)
{
    if (!has_cgroups(runner))
        return state_of(pid) == 'T';
    return strstr(text_of("%s/cgroup.events", cgroup_of(pid).path), "frozen 1");
}

static struct run_id start(struct support_runner *runner, struct definition *definition)
{
    definition->directory = runner->top;
    struct hash id = support_runner_define(runner, &runner->alice, definition);
    struct frame_start due = support_runner_due_start(runner, &id);
    return support_runner_run(runner, &due);
}

static const struct frame *run_to_end(struct support_runner *runner, struct definition *definition)
{
    start(runner, definition);
    const struct frame *ended = support_runner_wait(runner, ENDED);
    support_runner_acknowledge(runner, &ended->run);
    return ended;
}

static void send_signal(struct support_runner *runner, const struct run_id *run, enum frame_signal action)
{
    support_runner_send(runner, &(struct frame){.kind = FRAME_SIGNAL, .run = *run, .signal.action = action});
}

struct family {
    struct run_id run;
    pid_t pids[FAMILY_COUNT]; // the first is the run's main process
};

static bool read_pids(const struct support_runner *runner, pid_t *pids)
{
    return sscanf(text_of("%s/pids", runner->top), "%d %d %d %d", pids, pids + 1, pids + 2, pids + 3) ==
           FAMILY_COUNT;
}

// Starts a run of four processes: a leader that exits with 7 on SIGTERM, a plain child, a child in its own
// session with an empty environment, and a fully daemonized one.
static struct family start_family(struct support_runner *runner, uint64_t memory_limit_bytes)
{
    struct definition definition =
        support_runner_definition(runner, "family",
                                  "trap 'exit 7' TERM; echo $$ >pids; sleep 1000 & echo $! >>pids;"
                                  "env -i setsid sh -c 'echo $$ >>pids; exec sleep 1000' &"
                                  "(setsid sh -c 'echo $$ >>pids; exec sleep 1000' &); : >ready; wait");
    definition.memory_limit_bytes = memory_limit_bytes;
    definition.grace_ms = 600000;
    struct family family = {.run = start(runner, &definition)};
    char ready[SUPPORT_DIR_SIZE + 16];
    snprintf(ready, sizeof ready, "%s/ready", runner->top);
    EVENTUALLY(access(ready, F_OK) == 0 && read_pids(runner, family.pids));
    return family;
}

static void wait_frozen(const struct support_runner *runner, const struct family *family, bool is)
{
    for (int i = 0; i < FAMILY_COUNT; i++)
        EVENTUALLY(is_frozen(runner, family->pids[i]) == is && !is_gone(family->pids[i]));
}

static struct family freeze_family(struct support_runner *runner, uint64_t memory_limit_bytes)
{
    struct family family = start_family(runner, memory_limit_bytes);
    send_signal(runner, &family.run, FRAME_STOP);
    wait_frozen(runner, &family, true);
    return family;
}

static void wait_gone(const struct support_runner *runner, const struct family *family,
                      const struct cgroup *cgroup)
{
    for (int i = 0; i < FAMILY_COUNT; i++)
        EVENTUALLY(is_gone(family->pids[i]));
    EVENTUALLY(!has_cgroups(runner) || access(cgroup->path, F_OK) != 0);
}

static void all_processes_freeze_and_thaw_repeatedly(void **state)
{
    struct support_runner *runner = *state;
    uint64_t start_ms = clock_now_ms();
    struct family family = start_family(runner, 0);
    // A run without limits gets no cgroup of its own
    assert_string_equal(cgroup_of(family.pids[0]).path, cgroup_of(runner->pid).path);
    for (int i = 0; i < 2; i++) {
        send_signal(runner, &family.run, FRAME_STOP);
        send_signal(runner, &family.run, FRAME_STOP);
        wait_frozen(runner, &family, true);
        usleep(50000);
        send_signal(runner, &family.run, FRAME_CONTINUE);
        wait_frozen(runner, &family, false);
    }
    struct cgroup cgroup = cgroup_of(family.pids[0]);
    send_signal(runner, &family.run, FRAME_KILL);
    const struct frame *ended = support_runner_wait(runner, ENDED);
    assert_in_range(ended->result.frozen_ms, 98, clock_now_ms() - start_ms);
    wait_gone(runner, &family, &cgroup);
}

static void frozen_run_receives_sigterm(void **state)
{
    struct support_runner *runner = *state;
    struct family family = freeze_family(runner, 1 << 30);
    struct cgroup cgroup = cgroup_of(family.pids[0]);
    send_signal(runner, &family.run, FRAME_TERM);
    send_signal(runner, &family.run, FRAME_STOP); // ignored because the run is already terminating
    const struct frame *ended = support_runner_wait(runner, ENDED);
    assert_int_equal(ended->result.status, LEDGER_CANCELLED);
    assert_int_equal(ended->result.exit_code, 7);
    wait_gone(runner, &family, &cgroup);
}

static void network_process_exit_thaws_runs(void **state)
{
    struct support_runner *runner = *state;
    struct family family = freeze_family(runner, 0);
    support_runner_disconnect(runner);
    wait_frozen(runner, &family, false);
    support_runner_connect(runner);
    send_signal(runner, &family.run, FRAME_STOP);
    wait_frozen(runner, &family, true);
}

static void end_runner_over_frozen_run(struct support_runner *runner, int signal)
{
    struct family family = freeze_family(runner, 0);
    struct cgroup cgroup = cgroup_of(family.pids[0]);
    support_runner_stop(runner, signal);
    wait_gone(runner, &family, &cgroup);
}

static void nothing_frozen_outlives_a_runner_that_is_killed(void **state)
{
    end_runner_over_frozen_run(*state, SIGKILL);
}

static void nothing_frozen_outlives_a_runner_that_is_stopped(void **state)
{
    end_runner_over_frozen_run(*state, SIGTERM);
}

static void a_frozen_run_whose_leader_is_killed_leaves_nothing(void **state)
{
    struct support_runner *runner = *state;
    struct family family = freeze_family(runner, 0);
    struct cgroup cgroup = cgroup_of(family.pids[0]);
    usleep(20000);
    kill(family.pids[0], SIGKILL);
    const struct frame *ended = support_runner_wait(runner, ENDED);
    assert_int_equal(ended->result.status, LEDGER_FAILED);
    assert_true(ended->result.frozen_ms >= 19);
    wait_gone(runner, &family, &cgroup);
}

// Starts 63 processes that each have their own session, ignore SIGTERM and hold the output pipes open.
static void processes_that_ignore_sigterm_are_killed(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(
        runner, "swarm",
        "trap '' TERM; export S='echo >>born; if [ $1 -gt 0 ]; then for i in 1 2; do "
        "setsid sh -c \"$S\" sh $(($1 - 1)) & done; fi; exec sleep 1000'; exec sh -c \"$S\" sh 5");
    definition.grace_ms = 50;
    struct run_id run = start(runner, &definition);
    int output = dup(runner->got.descriptors[0]);
    char byte;
    EVENTUALLY(strlen(text_of("%s/born", runner->top)) == 63);
    send_signal(runner, &run, FRAME_TERM);
    assert_int_equal(support_runner_wait(runner, ENDED)->result.signal, SIGKILL);
    EVENTUALLY(read(output, &byte, 1) == 0); // end of file shows that all writers have exited
    close(output);
}

// A shell command that busy-loops until the kernel has charged it 0.2 s of CPU time.
#define SPIN                                                                                                 \
    "sh -c 'until read a b c d e f g h i j k l m u s rest </proc/$$/stat; [ $((u + s)) -ge 20 ]; do :; "     \
    "done; echo $$ >spun'"

static void cpu_time_of_orphans_is_counted(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(
        runner, "orphan",
        "mkfifo done; (" SPIN " >done &); cat done; while [ -e /proc/$(cat spun) ]; do sleep 0.05; done");
    const struct frame *ended = run_to_end(runner, &definition);
    assert_true(ended->result.user_ms + ended->result.system_ms >= 190);
}

static void cgroup_counts_process_that_left_the_session(void **state)
{
    struct support_runner *runner = *state;
    if (!has_cgroups(runner)) {
        print_message("needs a writable cgroup\n");
        skip();
    }
    struct definition definition =
        support_runner_definition(runner, "escaped", "mkfifo done; (setsid " SPIN " >done &); cat done");
    definition.memory_limit_bytes = 1 << 30;
    const struct frame *ended = run_to_end(runner, &definition);
    assert_true(ended->result.user_ms + ended->result.system_ms >= 190);
}

static void memory_and_bytes_written_are_counted(void **state)
{
    struct support_runner *runner = *state;
    struct rusage before, after;
    char command[SUPPORT_DIR_SIZE + 100];
    snprintf(command, sizeof command, "dd if=/dev/zero of=%s/big bs=8M count=1 2>/dev/null", runner->top);
    struct definition definition = support_runner_definition(runner, "writer", command);
    const struct frame *ended = run_to_end(runner, &definition);
    assert_true(ended->result.memory_bytes >= 8 << 20);
    getrusage(RUSAGE_CHILDREN, &before);
    assert_int_equal(system(command), 0);
    getrusage(RUSAGE_CHILDREN, &after);
    if (after.ru_oublock - before.ru_oublock < (8 << 20) / 512) {
        print_message("needs a temporary directory with I/O accounting\n");
        skip();
    }
    assert_true(ended->result.written_bytes >= 8 << 20);
}

// Many hosts lack the cgroup v2 memory controller, so a plain directory stands in for the run's cgroup.
static void oom_kill_counts_as_memory_limit_only_at_the_runs_own_limit(void **state)
{
    const struct support_runner *runner = *state;
    const struct run_limits limits = {
        .cgroup = 1, .memory = RUN_LIMITS_CGROUP, .memory_limit_bytes = 64 << 20};
    struct run_limits_shared shared = {.tree.prefix = "run-"};
    char path[2 * CGROUP_PATH_SIZE];
    snprintf(shared.tree.own, sizeof shared.tree.own, "%s", runner->top);
    const struct cgroup cgroup = cgroup_get(&shared.tree, limits.cgroup);
    assert_int_equal(mkdir(cgroup.path, 0700), 0);
    snprintf(path, sizeof path, "%s/memory.events", cgroup.path);
    for (int is_own_limit = 0; is_own_limit <= 1; is_own_limit++) {
        struct frame ended = {.result.status = LEDGER_FAILED, .result.signal = SIGKILL};
        struct metrics metrics = {0};
        FILE *file = fopen(path, "w");
        assert_non_null(file);
        fprintf(file, "low 0\nhigh 0\nmax 35\noom %d\noom_kill 2\noom_group_kill 1\n", is_own_limit);
        assert_int_equal(fclose(file), 0);
        run_limits_report(&limits, &shared, &ended);
        ++*metrics_outcome(&metrics, ended.result.status, ended.reason);
        assert_int_equal(metrics.outcomes[metrics_reason_index(LEDGER_FAILED, "memory_limit")], is_own_limit);
    }
}

// Hides /sys/fs/cgroup in a new mount namespace. Returns false if we lack the privileges.
static bool hide_cgroups(void)
{
    return unshare(CLONE_NEWNS) == 0 && mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
           mount("none", "/sys/fs/cgroup", "tmpfs", 0, NULL) == 0;
}

int main(int argc, char **argv)
{
    if (support_runner_relay(argc, argv))
        return 0;
#define TEST(name) cmocka_unit_test_setup_teardown(name, support_runner_set_up, support_runner_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(all_processes_freeze_and_thaw_repeatedly),
        TEST(frozen_run_receives_sigterm),
        TEST(network_process_exit_thaws_runs),
        TEST(nothing_frozen_outlives_a_runner_that_is_killed),
        TEST(nothing_frozen_outlives_a_runner_that_is_stopped),
        TEST(a_frozen_run_whose_leader_is_killed_leaves_nothing),
        TEST(processes_that_ignore_sigterm_are_killed),
        TEST(cpu_time_of_orphans_is_counted),
        TEST(cgroup_counts_process_that_left_the_session),
        TEST(memory_and_bytes_written_are_counted),
        TEST(oom_kill_counts_as_memory_limit_only_at_the_runs_own_limit),
    };
    int failed = cmocka_run_group_tests_name("with host cgroups", tests, NULL, NULL);
    return failed + (hide_cgroups() ? cmocka_run_group_tests_name("without cgroups", tests, NULL, NULL) : 0);
}
