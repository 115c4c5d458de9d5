// story_failing.c - what a job says about its own failures holds whoever owns it, and whenever.
#include "proto/reason.h"
#include "tests/sim/story.h"

#include <stdio.h>
#include <string.h>

// Due at 10:01:00, and each hour; it fails after a second.
static const struct sim_job flaky = {
    .name = "flaky", .every_ms = HOURS(1), .anchor_ms = 60000, .work = {"for=1000", "exit=1"}};

enum blow { BLOW_NONE, BLOW_NETWORK, BLOW_DEATH, BLOW_COUNT };

// To the owner: a new network process, or the end of its machine. Returns a node that is there.
static struct sim_node *strike(struct sim *sim, enum blow blow)
{
    struct sim_node *owner = story_owner(sim, "flaky");
    assert_non_null(owner);
    if (blow == BLOW_NETWORK)
        sim_node_kill_network(owner);
    if (blow == BLOW_DEATH)
        sim_node_power_cut(owner);
    return story_other(sim, owner);
}

static int64_t waited_ms(const struct sim *sim, size_t attempt)
{
    const struct sim_start *start = &sim->check->starts[attempt - 1];
    assert_int_equal(start->attempt, attempt);
    return start->started_wall_ms - start[-1].ended_wall_ms;
}

static void linear_waits_with_jitter_are_the_same_whoever_owns_the_job(void **state)
{
    (void)state;
    int64_t undisturbed_ms[5], jitter_ms = 0;
    struct sim_job job = flaky;
    job.retry_times = 3;
    job.retry_delay_ms = MINUTES(1);
    job.retry_is_linear = true;
    job.retry_jitter_ms = SECONDS(30);
    for (enum blow blow = BLOW_NONE; blow < BLOW_COUNT; blow++) {
        struct sim *sim = story_begin(1 + blow, 3, "2026-09-22 10:00:00");
        story_define(sim->nodes[0], &job);
        story_until(sim, "2026-09-22 10:01:10");
        (void)strike(sim, blow);
        story_until(sim, "2026-09-22 10:10:00");
        assert_int_equal(story_starts(sim, "flaky"), 4);
        for (size_t attempt = 2; attempt <= 4; attempt++) {
            if (blow == BLOW_NONE)
                undisturbed_ms[attempt] = waited_ms(sim, attempt);
            assert_in_range(waited_ms(sim, attempt), MINUTES(attempt - 1), MINUTES(attempt - 1) + 30100);
            assert_in_range(waited_ms(sim, attempt), undisturbed_ms[attempt] - 100,
                            undisturbed_ms[attempt] + 100);
            jitter_ms = MAX_OF(jitter_ms, waited_ms(sim, attempt) % 60000);
        }
        story_end(sim);
    }
    assert_true(jitter_ms > 1000);
}

struct told { // by a node, one a line
    char text[16384];
};

static void take_told(const struct control_reply *reply, void *context)
{
    char *text = ((struct told *)context)->text, *end = text + strlen(text);
    size_t room = sizeof(struct told) - strlen(text);
    if (reply->kind == CONTROL_REPLY_RUN)
        snprintf(end, room, "%s: %s\n", ledger_status_text(reply->is.run.status),
                 reason_text(reply->is.run.reason).text);
    if (reply->kind == CONTROL_REPLY_JOB && reply->is.job.paused)
        snprintf(end, room, "%s\n", reason_text(reply->is.job.problem).text);
    if (reply->kind == CONTROL_REPLY_WHY)
        snprintf(end, room, "%s\n", reason_text(reply->is.why.reason).text);
    if (reply->kind == CONTROL_REPLY_STATUS && reply->is.status.problem_count)
        snprintf(end, room, "%s\n",
                 reason_text(reply->is.status.problems[reply->is.status.problem_count - 1]).text);
}

static bool says(struct sim_node *node, struct control_request request, const char *part)
{
    struct told told = {""};
    request.job = request.kind == CONTROL_STATUS || request.kind == CONTROL_JOBS ? "" : "main/flaky";
    request.run = "";
    story_ask(node, &request, take_told, &told);
    return strstr(told.text, part) != NULL;
}

static bool runs_say(struct sim_node *node, const char *part)
{
    return says(node, (struct control_request){.kind = CONTROL_RUNS, .limit = 20}, part);
}

static void the_attempt_that_runs_at_the_total_limit_is_ended(void **state)
{
    (void)state;
    struct sim_job job = flaky;
    job.work[0] = "for=100000";
    job.retry_times = 5;
    job.retry_delay_ms = MINUTES(1);
    job.total_limit_ms = MINUTES(4);
    for (enum blow blow = BLOW_NONE; blow < BLOW_COUNT; blow++) {
        struct sim *sim = story_begin(4 + blow, 3, "2026-09-22 10:00:00");
        story_define(sim->nodes[0], &job);
        story_until(sim, blow == BLOW_DEATH ? "2026-09-22 10:02:50" : "2026-09-22 10:04:00");
        struct sim_node *node = strike(sim, blow);
        story_until(sim, "2026-09-22 10:10:00");
        assert_int_equal(story_starts(sim, "flaky"), 2);
        assert_in_range(sim->check->starts[1].ended_wall_ms - story_time("2026-09-22 10:05:00"), 0, 200);
        assert_true(runs_say(node, "failed: still running when its total limit passed")); // as the first did
        story_end(sim);
    }
}

static void a_run_that_ignores_the_polite_signal_is_a_timeout(void **state)
{
    (void)state;
    struct sim *sim = story_begin(20, 1, "2026-09-22 10:00:20");
    struct sim_job job = flaky;
    job.work[0] = "for=100000";
    job.work[1] = "deaf";
    job.total_limit_ms = SECONDS(30);
    story_define(sim->nodes[0], &job);
    story_until(sim, "2026-09-22 10:01:35");
    sim_node_kill_network(sim->nodes[0]);
    story_until(sim, "2026-09-22 10:02:00");
    assert_true(runs_say(sim->nodes[0], "timeout: still running when its total limit passed"));
    story_end(sim);
}

static void no_attempt_of_an_order_begins_after_the_total_limit(void **state)
{
    (void)state;
    struct sim_job job = flaky;
    job.anchor_ms = (int64_t)MINUTES(50);
    job.retry_times = 9;
    job.retry_delay_ms = MINUTES(1);
    job.total_limit_ms = SECONDS(150);
    for (enum blow blow = BLOW_NONE; blow < BLOW_COUNT; blow++) {
        struct sim *sim = story_begin(7 + blow, 3, "2026-09-22 10:00:00");
        story_define(sim->nodes[0], &job);
        story_until(sim, "2026-09-22 10:01:00");
        story_run_now(sim->nodes[0], "flaky");
        story_until(sim, "2026-09-22 10:02:10");
        struct sim_node *node = strike(sim, blow);
        story_until(sim, "2026-09-22 10:10:00");
        assert_int_equal(story_starts(sim, "flaky"), 3);
        assert_true(runs_say(node, "failed: attempt 4 would begin after its total limit"));
        story_end(sim);
    }
}

static void what_waits_beyond_the_total_limit_is_missed(void **state)
{
    (void)state;
    struct sim *sim = story_begin(10, 1, "2026-09-22 10:00:20");
    struct sim_job job = flaky;
    job.total_limit_ms = MINUTES(2);
    story_define(sim->nodes[0], &job);
    sim_node_power_cut(sim->nodes[0]);
    story_until(sim, "2026-09-22 10:04:00"); // without the limit it would be caught up
    sim_node_switch_on(sim->nodes[0]);
    story_until(sim, "2026-09-22 10:06:00");
    assert_int_equal(story_starts(sim, "flaky"), 0);
    assert_true(runs_say(sim->nodes[0], "missed: its total limit passed"));
    story_end(sim);
}

#define PAUSED "failure 3 in a row; `katydid resume flaky`"

static void failures_are_counted_on_by_the_next_owner_and_every_node_tells_the_pause(void **state)
{
    (void)state;
    struct sim_job job = flaky;
    job.every_ms = MINUTES(1);
    job.retry_times = 1;
    job.pause_after = 3;
    for (enum blow blow = BLOW_NONE; blow < BLOW_COUNT; blow++) {
        struct sim *sim = story_begin(11 + blow, 3, "2026-09-22 10:00:00");
        story_define(sim->nodes[0], &job);
        story_until(sim, "2026-09-22 10:02:10");
        struct sim_node *node = strike(sim, blow);
        story_until(sim, "2026-09-22 10:06:30");
        assert_int_equal(story_starts(sim, "flaky"), 6);
        for (size_t i = 0; i < 3; i++) {
            const struct control_request why = {.kind = CONTROL_WHY,
                                                .at_ms = story_time("2026-09-22 10:04:00")};
            if (!sim->nodes[i]->core)
                continue;
            assert_true(runs_say(sim->nodes[i], PAUSED));
            assert_true(says(sim->nodes[i], why, PAUSED));
            assert_true(says(sim->nodes[i], (struct control_request){.kind = CONTROL_JOBS}, PAUSED));
            assert_true(says(sim->nodes[i], (struct control_request){.kind = CONTROL_STATUS}, PAUSED));
        }
        story_resume(node, "flaky");
        story_until(sim, "2026-09-22 10:07:30");
        assert_false(says(node, (struct control_request){.kind = CONTROL_JOBS}, PAUSED));
        story_until(sim, "2026-09-22 10:12:30");
        assert_int_equal(story_starts(sim, "flaky"), 12); // it begins to count anew
        job.work[1] = "exit=0";
        story_define(node, &job);
        job.work[1] = "exit=1";
        story_until(sim, "2026-09-22 10:17:30");
        assert_int_equal(story_starts(sim, "flaky"), 17);
        story_end(sim);
    }
}

static void a_pause_outlives_weeks_without_power(void **state)
{
    (void)state;
    struct sim *sim = story_begin(14, 1, "2026-09-22 10:00:20");
    struct sim_node *node = sim->nodes[0];
    struct sim_job job = flaky;
    job.pause_after = 3;
    story_define(node, &job);
    for (size_t i = 0; i < 3; i++) {
        sim_run(sim, HOURS(5));
        sim_node_power_cut(node);
        sim_run(sim, HOURS(20 * 24));
        sim_node_switch_on(node);
    }
    sim_run(sim, HOURS(2));
    assert_int_equal(story_starts(sim, "flaky"), 3);
    story_resume(node, "flaky");
    sim_node_kill_network(node);
    sim_run(sim, HOURS(1));
    assert_int_equal(story_starts(sim, "flaky"), 4);
    story_end(sim);
}

// A new process reads only what is recent, and that is all of another job.
static void old_failures_are_read_from_disk_and_reach_the_next_owner(void **state)
{
    (void)state;
    struct sim *sim = story_begin(15, 2, "2026-09-22 10:00:00");
    struct sim_job job = flaky;
    job.every_ms = HOURS(24);
    job.anchor_ms = (int64_t)HOURS(10) + 60000;
    job.pause_after = 1;
    story_define(sim->nodes[0], &job);
    story_define(sim->nodes[0],
                 &(struct sim_job){.name = "busy", .every_ms = SECONDS(30), .work = {"exit=1"}});
    story_until(sim, "2026-09-22 10:00:30");
    struct sim_node *owner = story_owner(sim, "flaky"), *other = story_other(sim, owner);
    sim_node_power_cut(owner);
    story_until(sim, "2026-09-22 12:30:00");
    sim_node_power_cut(other);
    story_until(sim, "2026-09-25 10:00:00");
    sim_node_switch_on(other);
    sim_run(sim, MINUTES(5));
    assert_int_equal(story_starts(sim, "flaky"), 1);
    sim_node_switch_on(owner);
    sim_run(sim, MINUTES(5));
    assert_ptr_equal(story_owner(sim, "flaky"), owner);
    assert_true(says(owner, (struct control_request){.kind = CONTROL_JOBS}, "paused itself"));
    story_end(sim);
}

static void a_pattern_decides_whatever_the_exit_code(void **state)
{
    (void)state;
    static const struct {
        const char *exit, *success, *failure, *told;
        size_t attempts;
    } cases[] = {{"exit=1", "MARK", NULL, "ok: the output matches the success", 1},
                 {"exit=0", "DONE", NULL, "failed: the output does not match the success", 2},
                 {"exit=0", "abc", "MARK", "failed: the output matches the failure", 2},
                 {"exit=0", NULL, "ERROR", "ok: \n", 1}};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct sim *sim = story_begin(16 + i, 1, "2026-09-22 10:00:20");
        const struct sim_job job = {.name = "flaky",
                                    .every_ms = HOURS(1),
                                    .anchor_ms = 60000,
                                    .retry_times = 1,
                                    .work = {"for=1000", "say=400", "mark=98", cases[i].exit},
                                    .success_pattern = cases[i].success,
                                    .failure_pattern = cases[i].failure};
        story_define(sim->nodes[0], &job);
        story_until(sim, "2026-09-22 10:02:00");
        assert_true(runs_say(sim->nodes[0], cases[i].told));
        assert_int_equal(story_starts(sim, "flaky"), cases[i].attempts);
        story_end(sim);
    }
}

// It says 32 KiB each second. Half of MARK is the end of the tenth part, far from the head and the tail.
static void a_pattern_in_what_is_dropped_is_found_whenever_the_process_dies(void **state)
{
    (void)state;
    struct sim_job job = {.name = "flaky",
                          .every_ms = HOURS(1),
                          .anchor_ms = 60000,
                          .output_limit_bytes = 65536,
                          .work = {"for=20000", "say=655360", "mark=327678"},
                          .failure_pattern = "MARK"};
    for (uint64_t after_ms = 8500; after_ms <= 12000; after_ms += 500) {
        struct sim *sim = story_begin(after_ms, 1, "2026-09-22 10:00:20");
        job.failure_pattern = "MARK";
        story_define(sim->nodes[0], &job);
        story_until(sim, "2026-09-22 10:01:00");
        sim_run(sim, SECONDS(5));
        job.failure_pattern = "for the next run";
        story_define(sim->nodes[0], &job);
        sim_run(sim, (uint64_t)(story_time("2026-09-22 10:01:00") - sim_wall_ms(sim)) + after_ms);
        sim_node_kill_network(sim->nodes[0]);
        story_until(sim, "2026-09-22 10:02:00");
        assert_true(runs_say(sim->nodes[0], "failed: the output matches the failure"));
        story_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(linear_waits_with_jitter_are_the_same_whoever_owns_the_job),
        cmocka_unit_test(the_attempt_that_runs_at_the_total_limit_is_ended),
        cmocka_unit_test(a_run_that_ignores_the_polite_signal_is_a_timeout),
        cmocka_unit_test(no_attempt_of_an_order_begins_after_the_total_limit),
        cmocka_unit_test(what_waits_beyond_the_total_limit_is_missed),
        cmocka_unit_test(failures_are_counted_on_by_the_next_owner_and_every_node_tells_the_pause),
        cmocka_unit_test(a_pause_outlives_weeks_without_power),
        cmocka_unit_test(old_failures_are_read_from_disk_and_reach_the_next_owner),
        cmocka_unit_test(a_pattern_decides_whatever_the_exit_code),
        cmocka_unit_test(a_pattern_in_what_is_dropped_is_found_whenever_the_process_dies),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
