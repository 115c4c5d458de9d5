// test_output_forwarder.c - tests how long the result of an ended run waits for its output forwarder.
#include "node/runner/exec/output_forwarder.h"

#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/runner/exec/supervised_processes.h"

enum { INTERVAL_MS = 1000, CHECK_COUNT = OUTPUT_FORWARDER_STUCK_MS / INTERVAL_MS };

static struct processes_run *add_ended_run(struct processes *processes, struct spawn_pipes *ret_pipes)
{
    struct processes_run run = {.state = PROCESSES_ENDED};
    const struct output_forwarder_options options = {.user = geteuid() + 1};
    assert_true(output_forwarder_open_pipes(&options, ret_pipes, &run.forwarder));
    assert_true(run.forwarder > 0);
    run.output = ret_pipes->output[0];
    run.errors = ret_pipes->errors[0];
    return processes_add(processes, &run);
}

static size_t read_to_end(int reader)
{
    uint8_t memory[4096];
    size_t total = 0;
    for (ssize_t size = 1; size > 0; total += (size_t)size) {
        assert_int_equal(poll(&(struct pollfd){.fd = reader, .events = POLLIN}, 1, 60000), 1);
        size = read(reader, memory, sizeof memory);
        assert_true(size >= 0);
    }
    return total;
}

static void forwarder_behind_a_full_sink_is_awaited_without_limit(void **state)
{
    (void)state;
    static const uint8_t BLOCK[4096] = {0};
    struct processes processes = {0};
    struct spawn_pipes pipes;
    struct processes_run *run = add_ended_run(&processes, &pipes);
    size_t written = 0;
    int status = -1;
    for (bool is_full = false; !is_full; written += sizeof BLOCK) {
        is_full = output_forwarder_is_sink_full(run->errors);
        assert_int_equal(write(pipes.errors[1], BLOCK, sizeof BLOCK), sizeof BLOCK);
        // Wait until the source has space or the sink is full, so that the next write cannot block.
        while (poll(&(struct pollfd){.fd = pipes.errors[1], .events = POLLOUT}, 1, 10) == 0 && !is_full)
            is_full = output_forwarder_is_sink_full(run->errors);
    }
    spawn_close_writers(&pipes);
    processes_end_output(run);
    for (int i = 0; i < 3 * CHECK_COUNT; i++)
        assert_false(processes_give_up_forwarder(run, INTERVAL_MS));
    assert_false(processes_has_result(run));
    assert_int_equal(read_to_end(run->errors), written);
    assert_int_equal(waitpid(run->forwarder, &status, 0), run->forwarder);
    assert_int_equal(status, 0);
    processes_forwarder_ended(run, false);
    assert_true(processes_has_result(run));
    processes_deinit(&processes);
}

static void stuck_forwarder_is_killed_and_reported(void **state)
{
    (void)state;
    struct processes processes = {0};
    struct spawn_pipes pipes;
    struct processes_run *run = add_ended_run(&processes, &pipes);
    const pid_t pid = run->forwarder;
    int status = 0;
    kill(pid, SIGSTOP);
    spawn_close_writers(&pipes);
    processes_end_output(run);
    for (int i = 1; i <= CHECK_COUNT; i++)
        assert_int_equal(processes_give_up_forwarder(run, INTERVAL_MS), i == CHECK_COUNT);
    assert_true(processes_has_result(run));
    assert_int_equal(reason_code(run->frame.reason), REASON_OUTPUT_INCOMPLETE);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(WTERMSIG(status), SIGKILL);
    processes_deinit(&processes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(forwarder_behind_a_full_sink_is_awaited_without_limit),
        cmocka_unit_test(stuck_forwarder_is_killed_and_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
