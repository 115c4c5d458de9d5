#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/io/runner_peer.h"
#include "tests/unit/support/runner/support_feed.h"

static struct support_feed feed;
static struct output output;
static struct runner_peer peer;
static struct link runner; // the runner's end of the socket
static const char *lost;

static void on_lost(struct runner_peer *link, const char *why)
{
    (void)link;
    assert_null(lost); // the callback must run only once
    lost = why;
}

static int set_up(void **state)
{
    (void)state;
    int ends[2];
    lost = NULL;
    support_feed_init(&feed);
    output_open(&output, &feed.loop, &feed.feed);
    assert_int_equal(link_pair(ends), 0);
    link_init(&runner, ends[0]);
    peer = (struct runner_peer){.lost = on_lost};
    assert_int_equal(runner_peer_open(&peer, &feed.loop, &feed.feed, &output, ends[1]), 0);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    runner_peer_close(&peer);
    runner_peer_deinit(&peer);
    output_close(&output);
    support_feed_deinit(&feed);
    link_deinit(&runner);
    return 0;
}

static void send_frame(enum frame_kind kind)
{
    const struct frame frame = {.kind = kind};
    assert_int_equal(link_send(&runner, &frame, NULL, 0), 0);
}

static size_t count_received(enum frame_kind kind)
{
    struct link_delivery delivery;
    size_t count = 0;
    while (link_receive(&runner, &delivery) == 0)
        count += delivery.frame.kind == kind;
    return count;
}

static void frames_wait_until_the_core_is_ready(void **state)
{
    (void)state;
    send_frame(FRAME_HEARTBEAT);
    support_feed_poll(&feed);
    assert_int_equal(feed.count, 0);
    runner_peer_start(&peer);
    support_feed_run(&feed, EVENT_FRAME, 1);
    assert_int_equal(feed.events[0].is.frame.kind, FRAME_HEARTBEAT);
}

static size_t slow_count;

static void deliver_slowly(struct feed *target, struct event *event)
{
    (void)target;
    (void)event;
    slow_count++;
    usleep(30 * 1000);
}

static void slow_frames_let_the_loop_turn(void **state)
{
    (void)state;
    feed.feed.deliver = deliver_slowly;
    send_frame(FRAME_HEARTBEAT);
    send_frame(FRAME_HEARTBEAT);
    runner_peer_start(&peer);
    for (size_t turn = 1; turn <= 2; turn++) {
        uv_run(&feed.loop, UV_RUN_NOWAIT);
        assert_int_equal(slow_count, turn);
    }
}

static void our_frames_reach_the_runner(void **state)
{
    (void)state;
    const struct frame frame = {.kind = FRAME_RESUME};
    runner_peer_send(&peer, &frame);
    runner_peer_beat(&peer, false);
    assert_int_equal(count_received(FRAME_RESUME), 1);
    runner_peer_beat(&peer, false);
    assert_int_equal(count_received(FRAME_HEARTBEAT), 1);
}

static void frames_are_queued_when_the_socket_is_full(void **state)
{
    (void)state;
    const struct frame frame = {.kind = FRAME_RESUME};
    size_t received = 0;
    runner_peer_start(&peer);
    for (int i = 0; i < 5000; i++)
        runner_peer_send(&peer, &frame);
    for (int turn = 0; turn < 5000 && received < 5000; turn++) {
        received += count_received(FRAME_RESUME);
        support_feed_poll(&feed);
    }
    assert_int_equal(received, 5000);
    assert_null(lost);
}

static void the_pipes_of_a_run_are_read(void **state)
{
    (void)state;
    int out[2], err[2];
    assert_int_equal(pipe2(out, O_CLOEXEC | O_NONBLOCK), 0);
    assert_int_equal(pipe2(err, O_CLOEXEC | O_NONBLOCK), 0);
    const int ends[2] = {out[0], err[0]};
    const struct frame frame = {
        .kind = FRAME_STARTED,
        .run = {.b = {9}},
        .pid = 1,
        .start = {.definition = {.b = {1}}, .cause = FRAME_SCHEDULED, .attempt = 1, .generation = 1},
    };
    assert_int_equal(write(out[1], "hi", 2), 2);
    runner_peer_start(&peer);
    assert_int_equal(link_send(&runner, &frame, ends, 2), 0);
    support_feed_run(&feed, EVENT_OUTPUT, 1);
    assert_int_equal(feed.events[0].kind, EVENT_FRAME); // the frame arrives before the output
    assert_int_equal(feed.events[1].is.output.run.b[0], 9);
    // The run's end also ends its output, although the pipes stay open.
    struct frame ended = frame;
    ended.kind = FRAME_ENDED;
    ended.result.status = LEDGER_OK;
    assert_int_equal(link_send(&runner, &ended, NULL, 0), 0);
    support_feed_run(&feed, EVENT_OUTPUT, 2);
    assert_true(feed.events[3].is.output.end);
    for (int i = 0; i < 2; i++) {
        close(out[i]);
        close(err[i]);
    }
}

static void a_runner_that_closes_is_lost(void **state)
{
    (void)state;
    runner_peer_start(&peer);
    link_deinit(&runner);
    while (!lost)
        uv_run(&feed.loop, UV_RUN_ONCE);
    assert_string_equal(lost, "the runner has exited");
    const struct frame frame = {.kind = FRAME_RESUME};
    runner_peer_send(&peer, &frame); // sending after the loss is harmless
    runner_peer_beat(&peer, false);
}

static void invalid_frame_ends_the_connection(void **state)
{
    (void)state;
    runner_peer_start(&peer);
    assert_int_equal(write(runner.fd, "\xff\xff\xff", 3), 3);
    while (!lost)
        uv_run(&feed.loop, UV_RUN_ONCE);
    assert_non_null(strstr(lost, "invalid frame"));
}

static void a_silent_runner_is_lost_after_five_beats(void **state)
{
    (void)state;
    runner_peer_start(&peer);
    for (int i = 0; i < RUNNER_PEER_SILENCE_COUNT; i++)
        runner_peer_beat(&peer, false);
    assert_null(lost);
    send_frame(FRAME_HEARTBEAT); // resets the timeout at the last moment
    support_feed_run(&feed, EVENT_FRAME, 1);
    for (int i = 0; i < RUNNER_PEER_SILENCE_COUNT; i++)
        runner_peer_beat(&peer, false);
    assert_null(lost);
    runner_peer_beat(&peer, false);
    assert_non_null(strstr(lost, "not responding"));
}

static void heartbeats_are_slow_only_while_the_runner_answers(void **state)
{
    (void)state;
    runner_peer_start(&peer);
    assert_int_equal(runner_peer_beat(&peer, true), FRAME_IDLE_BEAT_MS);
    send_frame(FRAME_HEARTBEAT);
    support_feed_run(&feed, EVENT_FRAME, 1);
    assert_int_equal(runner_peer_beat(&peer, true), FRAME_IDLE_BEAT_MS);
    for (int i = 0; i < RUNNER_PEER_SILENCE_COUNT; i++)
        assert_int_equal(runner_peer_beat(&peer, true), RUNNER_PEER_BEAT_MS);
    assert_non_null(lost);
}

static void timeout_does_not_run_before_start(void **state)
{
    (void)state;
    for (int i = 0; i < 3 * RUNNER_PEER_SILENCE_COUNT; i++)
        runner_peer_beat(&peer, false);
    assert_null(lost);
}

static void long_loop_iteration_is_heard_after_the_socket_was_full(void **state)
{
    (void)state;
    while (!link_wants_write(&peer.link))
        runner_peer_send(&peer, &(struct frame){.kind = FRAME_RESUME});
    count_received(FRAME_RESUME);
    peer.beat_due_ms = 1;
    runner_peer_on_progress(&peer, 1 + RUNNER_PEER_BEAT_MS);
    assert_int_equal(count_received(FRAME_HEARTBEAT), 1);
}

static void long_loop_iteration_still_sends_heartbeats(void **state)
{
    (void)state;
    peer.beat_due_ms = 1;
    for (uint64_t now_ms = 1; now_ms <= 1 + 10 * RUNNER_PEER_BEAT_MS; now_ms++)
        runner_peer_on_progress(&peer, now_ms);
    assert_int_equal(count_received(FRAME_HEARTBEAT), 10);
    assert_null(peer.error);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(long_loop_iteration_still_sends_heartbeats, set_up, tear_down),
        cmocka_unit_test_setup_teardown(long_loop_iteration_is_heard_after_the_socket_was_full, set_up,
                                        tear_down),
        TEST(frames_wait_until_the_core_is_ready),
        TEST(slow_frames_let_the_loop_turn),
        TEST(our_frames_reach_the_runner),
        TEST(frames_are_queued_when_the_socket_is_full),
        TEST(the_pipes_of_a_run_are_read),
        TEST(a_runner_that_closes_is_lost),
        TEST(invalid_frame_ends_the_connection),
        TEST(a_silent_runner_is_lost_after_five_beats),
        TEST(heartbeats_are_slow_only_while_the_runner_answers),
        TEST(timeout_does_not_run_before_start),
    };
    signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
