// test_output_filter.c - tests the output filter of a run on real pipes: full sinks, the end of the run, and
// a hot upgrade.
#include "node/runner/masking/output_filter.h"

#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/os/file.h"
#include "node/runner/exec/supervised_processes.h"

#define VALUE "hunter2-hunter3"

struct fixture {
    struct processes processes;
    struct processes_run *run;
    struct spawn_pipes pipes; // the test writes in place of a command
    struct buffer received;
};

static int set_up(void **state)
{
    static struct fixture fixture;
    const struct bytes value = bytes_of_text(VALUE);
    fixture = (struct fixture){0};
    assert_true(spawn_open_pipes(&fixture.pipes));
    assert_int_equal(fcntl(fixture.pipes.output[1], F_SETFL, O_NONBLOCK), 0);
    struct processes_run run = {.pid = getpid(), // never signaled
                                .output = fixture.pipes.output[0],
                                .errors = fixture.pipes.errors[0]};
    assert_true(processes_mask(&fixture.processes, &run, &value, 1));
    fixture.run = processes_add(&fixture.processes, &run);
    *state = &fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    spawn_close_writers(&fixture->pipes);
    processes_deinit(&fixture->processes);
    buffer_deinit(&fixture->received);
    return 0;
}

static bool print(int descriptor, const char *text)
{
    return write(descriptor, text, strlen(text)) == (ssize_t)strlen(text);
}

// Runs the filter until it has nothing to do, so it never returns if the filter would keep the runner busy.
static void pump(struct fixture *fixture)
{
    struct run_id flushed[OUTPUT_FILTER_BATCH_COUNT];
    while (poll(&(struct pollfd){.fd = fixture->processes.filters.ready, .events = POLLIN}, 1, 0) == 1)
        if (output_filter_pump(&fixture->processes.filters, flushed))
            (void)processes_close_flushed(fixture->run);
}

// Appends what the pipe holds to `received`. Returns true at the end of the stream.
static bool receive(struct fixture *fixture, int descriptor)
{
    char memory[4096];
    ssize_t size;
    while ((size = read(descriptor, memory, sizeof memory)) > 0)
        buffer_add(&fixture->received, memory, (size_t)size);
    return size == 0;
}

static void expect(struct fixture *fixture, int descriptor, const char *text)
{
    pump(fixture);
    (void)receive(fixture, descriptor);
    buffer_add_u8(&fixture->received, 0);
    assert_string_equal((const char *)fixture->received.data, text);
    buffer_clear(&fixture->received);
}

static void end_run(struct fixture *fixture, const struct processes_end *end)
{
    output_filter_end(fixture->run->filter);
    processes_end(&fixture->processes, fixture->run, end);
}

// Replaces the filter with one that is decoded from its encoding, in a new set.
static void upgrade(struct fixture *fixture)
{
    CLEANUP(buffer_deinit) struct buffer encoded = {0};
    struct output_filter *old = fixture->run->filter;
    output_filter_encode(old, &encoded);
    for (size_t i = 0; i < COUNT_OF(old->streams); i++)
        old->streams[i].source = old->streams[i].sink = -1;
    output_filter_close(old);
    output_filter_close_set(&fixture->processes.filters);
    struct reader reader = reader_of(buffer_view(&encoded));
    fixture->run->filter = output_filter_decode(&fixture->processes.filters, &reader);
    assert_true(fixture->run->filter && reader_is_done(&reader));
}

static void each_stream_holds_back_its_own_bytes(void **state)
{
    struct fixture *fixture = *state;
    assert_true(print(fixture->pipes.output[1], "out hunter2-") &&
                print(fixture->pipes.errors[1], "err hun"));
    expect(fixture, fixture->run->output, "out ");
    expect(fixture, fixture->run->errors, "err ");
    upgrade(fixture);
    assert_true(print(fixture->pipes.output[1], "hunter3") && print(fixture->pipes.errors[1], "gry hunt"));
    expect(fixture, fixture->run->output, "***");
    expect(fixture, fixture->run->errors, "hungry ");
    end_run(fixture, &(struct processes_end){0}); // the pipes still have a writer, like a background process
    assert_true(processes_has_result(fixture->run));
    expect(fixture, fixture->run->errors, "hunt");
    assert_true(receive(fixture, fixture->run->output) && receive(fixture, fixture->run->errors));
}

static void result_waits_for_output_behind_a_full_sink(void **state)
{
    struct fixture *fixture = *state;
    CLEANUP(buffer_deinit) struct buffer expected = {0}, line = {0};
    for (unsigned number = 0, failures = 0; failures < 2;) {
        buffer_clear(&line);
        buffer_add_format(&line, "%u " VALUE "\n%c", number, 0);
        if (print(fixture->pipes.output[1], (const char *)line.data)) {
            buffer_add_format(&expected, "%u ***\n", number++);
            failures = 0;
        } else {
            pump(fixture);
            failures++;
        }
    }
    end_run(fixture, &(struct processes_end){0});
    pump(fixture);
    assert_false(processes_has_result(fixture->run));
    while (!processes_has_result(fixture->run)) {
        upgrade(fixture);
        assert_false(receive(fixture, fixture->run->output));
        pump(fixture);
    }
    assert_true(receive(fixture, fixture->run->output));
    assert_true(bytes_equal(buffer_view(&fixture->received), buffer_view(&expected)));
}

static void step_values_and_reasons_are_masked(void **state)
{
    struct fixture *fixture = *state;
    fixture->run->values_file = file_open_memfd(bytes_of_text("url=https://u:" VALUE "@host\n"), false);
    end_run(fixture, &(struct processes_end){.leftover = "x hunter2-hunte"});
    assert_true(bytes_equal(fixture->run->frame.data, bytes_of_text("url=https://u:***@host\n")));
    assert_string_equal(fixture->run->frame.reason, reason_make(REASON_LEFTOVER_KILLED, "x ***").packed);
    assert_true(processes_close_silent(fixture->run));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(each_stream_holds_back_its_own_bytes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(result_waits_for_output_behind_a_full_sink, set_up, tear_down),
        cmocka_unit_test_setup_teardown(step_values_and_reasons_are_masked, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
