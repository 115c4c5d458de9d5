// story_false_ends.c - the moments in which a false time ends: what was decided of times that are near.
#include "tests/sim/story.h"

#include "node/core/effect.h"
#include "node/core/self/clock.h"
#include "node/core/state.h"
#include "node/io/store/writer.h"
#include "proto/bytes.h"
#include "proto/definition.h"
#include "proto/envelope.h"
#include "proto/ids.h"
#include "proto/ledger.h"
#include "proto/reason.h"
#include "tests/sim/sim_copies.h"
#include "tests/sim/sim_fleet.h"
#include "tests/sim/sim_liar.h"

static const struct sim_job pulse = {.name = "pulse", .every_ms = SECONDS(5), .work = {"for=300"}};
static const struct sim_job each = {
    .name = "pulse", .every_ms = SECONDS(5), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};

// The disk says of a due time that is near, by the clock that is right, that it was missed.
static void put_verdict(struct sim_node *node, const struct sim_node *signer, int64_t due_ms)
{
    const struct ledger_verdict verdict = {.occurrence = sim_liar_due(node, "main/pulse", due_ms),
                                           .last_due_ms = due_ms,
                                           .count = 1,
                                           .status = LEDGER_MISSED,
                                           .reason = REASON_CONST(CLAIM_ABANDONED),
                                           .at_ms = due_ms + (int64_t)HOURS(24)};
    struct buffer body = {0}, envelope = {0};
    ledger_verdicts_encode(&verdict, 1, &body);
    const struct record_id id =
        envelope_sign(&signer->identity->signer, ENVELOPE_VERDICT, buffer_view(&body), &envelope);
    const struct effect_write write = {.kind = EFFECT_WRITE_LEDGER,
                                       .record = id.hash,
                                       .record_kind = ENVELOPE_VERDICT,
                                       .signer = signer->identity->id,
                                       .envelope = buffer_view(&envelope)};
    assert_int_equal(writer_perform(&node->disk.database, &write), 0);
    buffer_deinit(&body);
    buffer_deinit(&envelope);
}

static void each_due_time_has_an_outcome(struct sim *sim)
{
    sim_run(sim, MINUTES(5));
    for (size_t i = 0; i < sim->node_count; i++)
        assert_int_equal(story_count(sim->nodes[i], "pulse", LEDGER_OPEN), 0);
    story_end(sim);
}

static void what_was_decided_of_the_next_minute_is_undone(void **state)
{
    (void)state;
    struct sim *sim = story_begin(1, 1, "2026-09-22 12:00:00");
    struct sim_node *node = sim->nodes[0];
    story_define(node, &pulse);
    sim_run(sim, MINUTES(1));
    const int64_t due_ms = story_time("2026-09-22 12:02:00");
    put_verdict(node, node, due_ms);
    sim_node_power_cut(node);
    sim_node_step_clock(node, HOURS(24));
    sim_node_switch_on(node);
    sim_run(sim, SECONDS(10));
    sim_node_step_clock(node, -(int64_t)HOURS(24));
    each_due_time_has_an_outcome(sim);
}

// Both were in the future, and one is right again a moment before the other.
static void who_does_not_know_the_time_yet_hands_no_job_over(void **state)
{
    (void)state;
    const int64_t ahead_ms[] = {HOURS(11), HOURS(24)};
    for (uint64_t turn = 0; turn < 32; turn++) {
        uint64_t wait_ms = turn % 8 * 400;
        struct sim *sim = story_begin(2 + turn / 8, 2, "2026-09-22 12:00:00");
        story_define(sim->nodes[0], &pulse);
        sim_run(sim, MINUTES(1));
        for (size_t i = 0; i < 2; i++) {
            put_verdict(sim->nodes[i], sim->nodes[1], story_time("2026-09-22 12:02:00"));
            sim_node_power_cut(sim->nodes[i]);
            sim_node_step_clock(sim->nodes[i], ahead_ms[i]);
            sim_node_switch_on(sim->nodes[i]);
        }
        sim_run(sim, SECONDS(10));
        sim_node_kill_network(sim->nodes[0]);
        sim_run(sim, wait_ms);
        for (size_t i = 0; i < 2; i++) {
            sim_node_step_clock(sim->nodes[i], -ahead_ms[i]);
            sim_run(sim, 200);
        }
        each_due_time_has_an_outcome(sim);
    }
}

// It hears of the job before it hears what time it is.
static void who_comes_with_a_clock_behind_skips_nothing_of_before(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct sim *sim = sim_new(seed, 3, story_time("2026-09-22 12:00:00"));
        sim_fleet_make_late(sim->fleet, 2);
        sim_node_switch_on(sim->nodes[0]);
        sim_node_switch_on(sim->nodes[1]);
        sim_run(sim, SECONDS(5));
        story_define(sim->nodes[0], &each);
        story_pause(sim->nodes[0], "pulse");
        story_admit(sim->nodes[0], 2);
        sim_node_step_clock(sim->nodes[2], -(int64_t)HOURS(2));
        sim_node_switch_on(sim->nodes[2]);
        sim_run(sim, SECONDS(20));
        sim_node_step_clock(sim->nodes[2], HOURS(2));
        story_resume(sim->nodes[0], "pulse");
        each_due_time_has_an_outcome(sim);
    }
}

// A disk has a record of a time that has not come. By the clock that showed when it was read there was
// nothing wrong with it, and that is set right before anybody compares it.
static void what_is_to_come_goes_when_the_clock_is_set_right_after_the_start(void **state)
{
    (void)state;
    for (uint64_t wait_ms = 100; wait_ms < 2000; wait_ms += 200) {
        struct sim *sim = story_begin(93, 3, "2026-09-22 12:00:00");
        struct sim_node *node = sim->nodes[1];
        const int64_t due_ms = story_time("2026-09-22 23:00:00");
        story_define(node, &pulse);
        sim_run(sim, MINUTES(1));
        put_verdict(node, sim->nodes[0], due_ms);
        sim_node_power_cut(node);
        sim_node_step_clock(node, HOURS(22));
        story_cut(sim, 1 << 1, 5);
        sim_node_switch_on(node);
        sim_run(sim, wait_ms);
        sim_node_step_clock(node, -(int64_t)HOURS(22));
        sim_net_heal_all(sim);
        sim_run(sim, MINUTES(3));
        sim_copies_check(sim, node, "main/pulse");
        story_end(sim);
    }
}

// All from the power cut to tomorrow is one verdict, which is undone. One of a due time in its middle stays.
static void a_claim_closed_in_a_false_time_hides_no_due_time_before_it(void **state)
{
    (void)state;
    struct sim *sim = story_begin(1, 1, "2026-09-22 12:00:00");
    struct sim_node *node = sim->nodes[0];
    story_define(node, &pulse);
    sim_run(sim, MINUTES(1));
    sim_node_power_cut(node);
    sim_node_step_clock(node, HOURS(24));
    sim_node_switch_on(node);
    story_until(sim, "2026-09-22 12:02:10");
    put_verdict(node, node, story_time("2026-09-22 12:02:00"));
    sim_node_step_clock(node, -(int64_t)HOURS(24));
    each_due_time_has_an_outcome(sim);
}

// Seed 1080002473. The process that undoes it knows no cursor but the false one, and no time but a false one.
static void a_false_time_undone_by_another_one_leaves_nothing_decided(void **state)
{
    (void)state;
    struct sim *sim = story_begin(1, 1, "2026-09-22 12:00:00");
    struct sim_node *node = sim->nodes[0];
    story_define(node, &pulse);
    sim_run(sim, MINUTES(1));
    sim_node_power_cut(node);
    sim_node_step_clock(node, HOURS(24));
    sim_node_switch_on(node);
    sim_run(sim, SECONDS(10));
    sim_node_kill_network(node);
    sim_run(sim, SECONDS(10));
    sim_node_step_clock(node, (int64_t)MINUTES(110) - (int64_t)HOURS(24));
    for (int i = 0; i < 1000 && sim_node_is_up(node); i++)
        sim_run(sim, 10);
    assert_false(sim_node_is_up(node)); // it begins anew
    sim_node_step_clock(node, -(int64_t)MINUTES(110));
    each_due_time_has_an_outcome(sim);
}

static bool trusts_clock_after_boot(struct sim_node *node, int64_t step_ms)
{
    sim_node_power_cut(node);
    sim_node_set_time_source(node, false);
    sim_node_step_clock(node, step_ms);
    sim_node_switch_on(node);
    sim_run(node->sim, SECONDS(20));
    return clock_is_trusted(&node->core->self);
}

// Seed 1250006740. It trusted its clock, and the only other node undid an hour that had been.
static void a_disk_without_jobs_speaks_against_a_clock_too(void **state)
{
    (void)state;
    for (int64_t back_ms = (int64_t)HOURS(1); back_ms <= (int64_t)HOURS(7); back_ms *= 7) {
        struct sim *sim = story_begin(1, 1, "2026-09-22 12:00:00");
        struct sim_node *node = sim->nodes[0];
        sim_run(sim, MINUTES(1));
        assert_false(trusts_clock_after_boot(node, -back_ms));
        assert_false(trusts_clock_after_boot(node, 0));
        sim_run(sim, MINUTES(40)); // it gets no better by going on
        assert_false(clock_is_trusted(&node->core->self));
        assert_true(trusts_clock_after_boot(node, back_ms));
        story_end(sim);
    }
}

static void but_not_with_a_time_that_was_found_false(void **state)
{
    (void)state;
    struct sim *sim = story_begin(1, 1, "2026-09-22 12:00:00");
    struct sim_node *node = sim->nodes[0];
    sim_node_step_clock(node, HOURS(7)); // far enough to be stored
    sim_node_set_time_source(node, true);
    sim_run(sim, MINUTES(1));
    sim_node_step_clock(node, -(int64_t)HOURS(2));
    sim_run(sim, MINUTES(15));
    assert_true(trusts_clock_after_boot(node, 0));
    story_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_was_decided_of_the_next_minute_is_undone),
        cmocka_unit_test(who_does_not_know_the_time_yet_hands_no_job_over),
        cmocka_unit_test(what_is_to_come_goes_when_the_clock_is_set_right_after_the_start),
        cmocka_unit_test(who_comes_with_a_clock_behind_skips_nothing_of_before),
        cmocka_unit_test(a_claim_closed_in_a_false_time_hides_no_due_time_before_it),
        cmocka_unit_test(a_false_time_undone_by_another_one_leaves_nothing_decided),
        cmocka_unit_test(a_disk_without_jobs_speaks_against_a_clock_too),
        cmocka_unit_test(but_not_with_a_time_that_was_found_false),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
