// test_supervised_processes.c - tests signals that are sent to a run before its process exists.
#include "node/runner/exec/supervised_processes.h"

#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/runner/exec/spawn_pool.h"

// The spawn thread had picked up the run but not forked yet, so there was no process to kill.
static void run_killed_during_spawn_is_killed_after_fork(void **state)
{
    (void)state;
    struct processes processes = {0};
    const struct processes_run killed = {.state = PROCESSES_KILLED, .output = -1, .errors = -1};
    const struct spawn_pool_result done = {.is_started = true, .pid = fork()};
    int status = 0;
    if (done.pid == 0)
        _exit(pause());
    assert_int_equal(setpgid(done.pid, done.pid), 0);
    processes_started(&processes, processes_add(&processes, &killed), &done, 0);
    kill(done.pid, SIGTERM); // has no effect, because SIGKILL was already sent
    assert_int_equal(waitpid(done.pid, &status, 0), done.pid);
    assert_int_equal(WTERMSIG(status), SIGKILL);
    processes_deinit(&processes);
}

static void run_is_frozen_after_spawn_and_its_timeout_pauses(void **state)
{
    (void)state;
    struct processes processes = {0};
    struct spawn_pool *spawn_pool = spawn_pool_open();
    struct spawn_pipes pipes;
    struct spawn_pool_result done;
    char program[] = "sleep", seconds[] = "1000", *const argv[] = {program, seconds, NULL};
    gid_t group = getegid();
    const struct account account = {.user = geteuid(), .group = group, .groups = &group, .home = "/"};
    const struct spawn_request request = {
        .argv = argv, .environment = argv + 2, .path = "/bin:/usr/bin", .account = &account};
    int status = 0;
    assert_true(spawn_open_pipes(&pipes));
    struct processes_run *run = processes_add(&processes, &(struct processes_run){.output = pipes.output[0],
                                                                                  .errors = pipes.errors[0],
                                                                                  .deadline_ms = 1000,
                                                                                  .grace_ms = 500});
    run->starting = spawn_pool_add(spawn_pool, &run->id, &request, &pipes);
    processes_signal(&processes, run, FRAME_STOP, PROCESSES_CANCELLED, 50);
    assert_int_equal(poll(&(struct pollfd){.fd = spawn_pool_fd(spawn_pool), .events = POLLIN}, 1, 60000), 1);
    assert_true(spawn_pool_pop(spawn_pool, &done));
    processes_started(&processes, run, &done, 100);
    assert_int_equal(waitpid(done.pid, &status, WUNTRACED), done.pid);
    assert_true(WIFSTOPPED(status));
    processes_signal(&processes, run, FRAME_STOP, PROCESSES_CANCELLED, 3000);
    processes_tick(&processes, 5000);
    assert_true(processes_deadline_ms(&processes) == UINT64_MAX);
    processes_signal(&processes, run, FRAME_CONTINUE, PROCESSES_CANCELLED, 5100);
    processes_signal(&processes, run, FRAME_CONTINUE, PROCESSES_CANCELLED, 5200);
    processes_tick(&processes, 5999);
    assert_int_equal(run->state, PROCESSES_RUNNING);
    processes_tick(&processes, 6000);
    assert_int_equal(run->state, PROCESSES_STOPPING);
    processes_signal(&processes, run, FRAME_STOP, PROCESSES_CANCELLED, 6001);
    assert_int_equal(waitpid(done.pid, &status, 0), done.pid);
    processes_end(&processes, run, &(struct processes_end){.status = status, .now_ms = 6100});
    assert_int_equal(run->frame.status, LEDGER_TIMEOUT);
    assert_int_equal(run->frame.frozen_ms, 5000);
    processes_deinit(&processes);
    spawn_pool_close(spawn_pool);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(run_killed_during_spawn_is_killed_after_fork),
        cmocka_unit_test(run_is_frozen_after_spawn_and_its_timeout_pauses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
