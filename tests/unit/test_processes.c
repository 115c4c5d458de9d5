// test_processes.c - what was said to a run before it had a process.
#include "node/io/runner/exec/processes.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/io/runner/exec/starters.h"

// Its starter had taken it up and not forked yet, so there was nobody to kill.
static void a_run_that_was_killed_while_it_was_being_started_dies(void **state)
{
    (void)state;
    struct processes processes = {0};
    const struct processes_run killed = {.state = PROCESSES_KILLED, .output = -1, .errors = -1};
    const struct starters_done done = {.is_started = true, .pid = fork()};
    int status = 0;
    if (done.pid == 0)
        _exit(pause());
    assert_int_equal(setpgid(done.pid, done.pid), 0);
    processes_started(&processes, processes_add(&processes, &killed), &done);
    kill(done.pid, SIGTERM); // comes too late
    assert_int_equal(waitpid(done.pid, &status, 0), done.pid);
    assert_int_equal(WTERMSIG(status), SIGKILL);
    processes_deinit(&processes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_run_that_was_killed_while_it_was_being_started_dies),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
