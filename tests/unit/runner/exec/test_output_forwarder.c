// test_output_forwarder.c - tests a masking forwarder on real pipes: full sinks and the end of the run.

#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/runner/exec/spawn.h"

#define VALUE "hunter2-hunter3"

struct fixture {
    struct spawn_pipes sources, sinks; // the test writes in place of a command
    pid_t pid;
};

static int set_up(void **state)
{
    static struct fixture fixture;
    const struct bytes value = bytes_of_text(VALUE);
    struct output_forwarder forwarder = {.masker = masker_new(&value, 1)};
    assert_true(spawn_open_pipes(&fixture.sources) && spawn_open_pipes(&fixture.sinks));
    assert_int_equal(fcntl(fixture.sources.output[1], F_SETFL, O_NONBLOCK), 0);
    for (size_t i = 0; i < 2; i++)
        forwarder.streams[i] = (struct output_forwarder_stream){
            .source = i ? fixture.sources.errors[0] : fixture.sources.output[0],
            .source_writer = -1,
            .sink = i ? fixture.sinks.errors[1] : fixture.sinks.output[1],
            .unread_size = UINT64_MAX};
    fixture.pid = output_forwarder_fork(&forwarder);
    spawn_close_writers(&fixture.sinks);
    masker_free(forwarder.masker);
    *state = &fixture;
    return fixture.pid < 0;
}

static int tear_down(void **state)
{
    const struct fixture *fixture = *state;
    int status = -1;
    assert_int_equal(waitpid(fixture->pid, &status, 0), fixture->pid);
    return status;
}

static bool print(int descriptor, const char *text)
{
    return write(descriptor, text, strlen(text)) == (ssize_t)strlen(text);
}

static void expect(int descriptor, const char *text)
{
    for (char byte; *text; text++) {
        assert_int_equal(poll(&(struct pollfd){.fd = descriptor, .events = POLLIN}, 1, 60000), 1);
        assert_true(read(descriptor, &byte, 1) == 1 && byte == *text);
    }
}

static void each_stream_holds_back_its_own_bytes(void **state)
{
    const struct fixture *fixture = *state;
    const struct spawn_pipes *sources = &fixture->sources, *sinks = &fixture->sinks;
    assert_true(print(sources->output[1], "out hunter2-") && print(sources->errors[1], "err hun"));
    expect(sinks->output[0], "out ");
    expect(sinks->errors[0], "err ");
    assert_true(print(sources->output[1], "hunter3 ") && print(sources->errors[1], "gry hunt"));
    expect(sinks->output[0], "*** ");
    expect(sinks->errors[0], "hungry ");
    kill(fixture->pid,
         OUTPUT_FORWARDER_END_SIGNAL); // the pipes still have a writer, like a background process
    expect(sinks->errors[0], "hunt");
}

static void output_behind_a_full_sink_is_complete(void **state)
{
    const struct fixture *fixture = *state;
    unsigned count = 0;
    do
        while (print(fixture->sources.output[1], "line " VALUE "\n"))
            count++;
    while (poll(&(struct pollfd){.fd = fixture->sources.output[1], .events = POLLOUT}, 1, 200) == 1);
    kill(fixture->pid, OUTPUT_FORWARDER_END_SIGNAL);
    (void)poll(NULL, 0, OUTPUT_FORWARDER_LINGER_MS + 200);
    while (count--)
        expect(fixture->sinks.output[0], "line ***\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(each_stream_holds_back_its_own_bytes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(output_behind_a_full_sink_is_complete, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
