// test_stop_watchdog.c - tests that a process which is blocked during its stop logs why and exits.
#include "node/runner/loop/stop_watchdog.h"

#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

enum { QUIET_MS = 1500 }; // longer than the watchdog's limit in these tests

[[noreturn]] static void block_forever(int log, const char *step)
{
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigprocmask(SIG_SETMASK, &set, NULL);
    dup2(log, STDERR_FILENO);
    if (stop_watchdog_open(1) != 0)
        _exit(2);
    if (step)
        stop_watchdog_step(step);
    sleep(120);
    _exit(3);
}

// Starts a process that blocks in `step`, or before any stop if `step` is NULL, and checks how it ends.
static void expect_exit(const char *step, const char *message)
{
    char text[512] = {0};
    int log[2], status = 0;
    assert_int_equal(pipe(log), 0);
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0)
        block_forever(log[1], step);
    close(log[1]);
    if (!step) {
        assert_int_equal(poll(&(struct pollfd){.fd = log[0], .events = POLLIN}, 1, QUIET_MS), 0);
        kill(pid, SIGTERM);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 1);
    assert_true(read(log[0], text, sizeof text - 1) > 0);
    assert_non_null(strstr(text, message));
    close(log[0]);
}

static void blocked_step_is_logged(void **state)
{
    (void)state;
    expect_exit("syncing", "cannot stop within 1 s: the agent is still syncing (");
}

static void unhandled_signal_begins_the_countdown(void **state)
{
    (void)state;
    expect_exit(NULL, "has not handled the stop signal");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(blocked_step_is_logged),
        cmocka_unit_test(unhandled_signal_begins_the_countdown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
