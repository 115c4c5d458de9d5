// story_failing.c - what a job says about its own failures holds whoever owns it, and whenever.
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(linear_waits_with_jitter_are_the_same_whoever_owns_the_job),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
