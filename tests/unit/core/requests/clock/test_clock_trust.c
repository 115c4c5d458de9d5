// test_clock_trust.c - tests when a node trusts its clock, and which time it uses when it does not.
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/requests/clock/clock_jump.h"
#include "node/core/requests/ingest/ingest.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define HOUR_MS (3600 * 1000LL)

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;

static int set_up(void **state)
{
    support_core_set_up(state);
    clock_advance(&core->ingest, SUPPORT_WALL_MS);
    return 0;
}

// Sets the system clock to `shown_ms` and reevaluates whether it is trusted.
static void set_clock(int64_t shown_ms)
{
    clock_advance(&core->ingest, shown_ms);
    clock_evaluate(&core->ingest);
}

static void add_peers(size_t count)
{
    for (uint8_t i = 0; i < count; i++)
        (void)support_core_add_peer(core, (uint8_t)(OTHER + i), NULL);
}

// Lets all members report clocks that are `ahead_ms` ahead of ours, then reevaluates our clock.
static void compare(int64_t ahead_ms)
{
    support_core_gossip(core, 10000, ahead_ms);
    set_clock(core->self.clock.system_ms);
}

static void assert_trusted_at(int64_t wall_ms)
{
    assert_true(clock_is_trusted(&core->self));
    assert_string_equal(core->self.clock.reason, "");
    assert_int_equal(core->self.wall_ms, wall_ms);
}

static void time_before_the_build_is_distrusted(void **state)
{
    (void)state;
    set_clock(SUPPORT_WALL_MS);
    assert_trusted_at(SUPPORT_WALL_MS);
    core->self.clock.built_ms = SUPPORT_WALL_MS + 1;
    set_clock(SUPPORT_WALL_MS);
    assert_false(clock_is_trusted(&core->self));
    assert_int_equal(reason_code(core->self.clock.reason), REASON_CLOCK_BEFORE_BUILD);
    assert_non_null(support_core_next(core, EFFECT_NOTICE));
}

static void boot_in_the_past_resumes_from_stored_time(void **state)
{
    (void)state;
    core->self.clock.stored_ms = SUPPORT_WALL_MS + 10 * HOUR_MS;
    set_clock(SUPPORT_WALL_MS);
    assert_false(clock_is_trusted(&core->self));
    assert_int_equal(core->self.wall_ms, SUPPORT_WALL_MS + 10 * HOUR_MS);
    support_core_advance(core, 11 * HOUR_MS); // passing the stored time does not restore trust
    set_clock(core->self.clock.system_ms);
    assert_false(clock_is_trusted(&core->self));
    assert_int_equal(core->self.wall_ms, SUPPORT_WALL_MS + 21 * HOUR_MS);
}

static void agreeing_peers_override_the_stored_time(void **state)
{
    (void)state;
    core->self.clock.stored_ms = SUPPORT_WALL_MS + 10 * HOUR_MS;
    set_clock(SUPPORT_WALL_MS);
    add_peers(1);
    compare(0);
    assert_trusted_at(core->self.clock.system_ms);
    assert_true(core->self.clock.stored_ms <= core->self.clock.system_ms);
}

static void clock_far_from_peers_uses_their_time(void **state)
{
    (void)state;
    add_peers(3);
    compare(CLOCK_FAR_MS / 2);
    assert_trusted_at(core->self.clock.system_ms);
    compare(2 * HOUR_MS);
    assert_false(clock_is_trusted(&core->self));
    assert_int_equal(reason_code(core->self.clock.reason), REASON_CLOCK_BEHIND);
    assert_int_equal(reason_number(core->self.clock.reason, "count"), 3);
    assert_true(llabs(core->self.wall_ms - core->self.clock.system_ms - 2 * HOUR_MS) <= CLOCK_CORRECT_MS);
    compare(0); // the clock was corrected
    assert_trusted_at(core->self.clock.system_ms);
}

static void correction_is_kept_after_losing_all_peers(void **state)
{
    (void)state;
    add_peers(3);
    compare(2 * HOUR_MS);
    const int64_t correction_ms = core->self.clock.correction_ms;
    for (uint8_t i = 0; i < 3; i++) {
        const struct envelope_signer signer = support_signer(&core->self.fleet, (uint8_t)(OTHER + i));
        const struct node_id id = node_id_of(&signer.key);
        support_core_lose(core, &id);
    }
    support_core_advance(core, HOUR_MS);
    set_clock(core->self.clock.system_ms);
    assert_false(clock_is_trusted(&core->self));
    assert_int_equal(core->self.clock.correction_ms, correction_ms);
}

static void one_disagreeing_peer_does_not_cause_distrust(void **state)
{
    (void)state;
    add_peers(1);
    compare(2 * HOUR_MS);
    assert_trusted_at(core->self.clock.system_ms);
    assert_true(clock_is_disputed(&core->self));
    assert_int_equal(clock_error_ms(&core->self), UINT32_MAX); // the node reports an unbounded clock error
}

static void user_trust_overrides_disk_but_not_peers(void **state)
{
    (void)state;
    core->self.clock.stored_ms = SUPPORT_WALL_MS + 10 * HOUR_MS;
    set_clock(SUPPORT_WALL_MS);
    support_core_drain(core);
    const uint64_t ticket = clock_vouch(&core->ingest, true);
    assert_trusted_at(SUPPORT_WALL_MS);
    const struct effect *vouched = support_core_next(core, EFFECT_STORE);
    assert_string_equal(vouched->is.write.key, CLOCK_VOUCHED_KEY);
    assert_true(vouched->is.write.ticket <= ticket);
    add_peers(3);
    compare(2 * HOUR_MS);
    assert_false(clock_is_trusted(&core->self));
}

static void clock_jump_is_checked_against_peers(void **state)
{
    (void)state;
    add_peers(3);
    compare(0);
    const int64_t before_ms = core->self.wall_ms;
    set_clock(core->self.clock.system_ms + 2 * HOUR_MS);
    assert_true(clock_is_in_doubt(&core->self));
    assert_int_equal(core->self.wall_ms, before_ms); // the jump is ignored until peers have been consulted
    support_core_gossip(core, 5000, -2 * HOUR_MS);
    clock_advance(&core->ingest, core->self.clock.system_ms);
    clock_tick(&core->ingest);
    assert_false(clock_is_in_doubt(&core->self));
    assert_false(clock_is_trusted(&core->self));
    assert_true(llabs(core->self.wall_ms - before_ms - 5000) <= CLOCK_CORRECT_MS);
}

static void single_node_trusts_its_clock(void **state)
{
    (void)state;
    set_clock(SUPPORT_WALL_MS + 2 * HOUR_MS);
    assert_false(clock_is_in_doubt(&core->self));
    assert_trusted_at(SUPPORT_WALL_MS + 2 * HOUR_MS);
}

static void time_is_stored_once_the_clock_is_stable(void **state)
{
    (void)state;
    core->self.clock.set_ms = core->self.now_ms;
    support_core_advance(core, CLOCK_PROVEN_MS - 1);
    set_clock(core->self.clock.system_ms);
    assert_int_equal(core->self.clock.stored_ms, 0);
    support_core_advance(core, 1);
    set_clock(core->self.clock.system_ms);
    assert_int_equal(core->self.clock.stored_ms, core->self.clock.system_ms);
}

static void forward_jump_does_not_age_records(void **state)
{
    (void)state;
    core->self.clock.aged_ms = core->self.now_ms;
    support_core_advance(core, 1000);
    set_clock(SUPPORT_WALL_MS + 365 * 24 * HOUR_MS);
    assert_int_equal(clock_aging_ms(&core->self), SUPPORT_WALL_MS + 1000 + CLOCK_AGING_SPEED * 1000);
    // A synchronized clock lifts the speed limit
    clock_kernel(&core->ingest, &(struct event_clock){.is_synchronised = true});
    set_clock(core->self.clock.system_ms);
    assert_int_equal(clock_aging_ms(&core->self), core->self.wall_ms);
}

static void reported_error_shrinks_with_hysteresis(void **state)
{
    (void)state;
    const struct event_clock good = {.is_synchronised = true, .error_ms = 90},
                             bad = {.is_synchronised = true, .error_ms = 101};
    clock_kernel(&core->ingest, &bad);
    assert_int_equal(clock_error_ms(&core->self), 1000);
    clock_kernel(&core->ingest, &good);
    assert_int_equal(clock_error_ms(&core->self), 1000);
    support_core_advance(core, CLOCK_BETTER_MS);
    clock_kernel(&core->ingest, &good);
    assert_int_equal(clock_error_ms(&core->self), 100);
    clock_kernel(&core->ingest, &bad);
    assert_int_equal(clock_error_ms(&core->self), 1000);
}

// The clock was a day ahead, and the node advanced its cursor by that time.
static void writes_made_with_a_wrong_clock_are_undone(void **state)
{
    (void)state;
    const struct definition definition = support_definition("backup");
    struct job *job = support_core_job(core, &definition);
    clock_begin(&core->ingest);
    clock_handle_jump(&core->ingest);
    set_clock(SUPPORT_WALL_MS + 24 * HOUR_MS);
    clock_handle_jump(&core->ingest);
    FORCE(job->triggers[0].cursor.decided_ms) = core->self.wall_ms;
    assert_false(core->self.clock.must_restart);
    set_clock(SUPPORT_WALL_MS);
    clock_handle_jump(&core->ingest);
    assert_true(core->self.clock.must_restart);
    support_core_drain(core);
    clock_end(&core->ingest);
    const struct effect *undo = support_core_next(core, EFFECT_STORE);
    assert_int_equal(undo->is.write.kind, EFFECT_WRITE_UNDO);
    assert_int_equal(undo->is.write.after_ms, SUPPORT_WALL_MS);
    assert_string_equal(undo->is.write.job, ""); // an empty name means all jobs
    assert_non_null(support_core_next(core, EFFECT_RESTART));
    clock_end(&core->ingest);
    assert_null(support_core_next(core, EFFECT_RESTART));
}

static void small_backward_step_undoes_nothing(void **state)
{
    (void)state;
    clock_begin(&core->ingest);
    clock_handle_jump(&core->ingest);
    support_core_advance(core, CLOCK_BACK_MS - 1);
    set_clock(core->self.clock.system_ms);
    set_clock(SUPPORT_WALL_MS);
    clock_handle_jump(&core->ingest);
    assert_false(core->self.clock.must_restart);
    assert_trusted_at(SUPPORT_WALL_MS);
}

static void horizon_allows_for_a_wrong_clock_while_loading(void **state)
{
    (void)state;
    assert_int_equal(clock_horizon_ms(&core->self), SUPPORT_WALL_MS + CLOCK_HORIZON_MS);
    core->self.clock.stored_ms = SUPPORT_WALL_MS + HOUR_MS;
    assert_int_equal(clock_horizon_ms(&core->self), SUPPORT_WALL_MS + CLOCK_HORIZON_MS);
    core->self.is_ready = false;
    assert_int_equal(clock_horizon_ms(&core->self),
                     SUPPORT_WALL_MS + HOUR_MS + CLOCK_STORE_MS + CLOCK_HORIZON_MS);
    core->self.clock.built_ms = SUPPORT_WALL_MS + 1;
    assert_true(clock_horizon_ms(&core->self) == INT64_MAX);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_core_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(time_before_the_build_is_distrusted),
        TEST(boot_in_the_past_resumes_from_stored_time),
        TEST(agreeing_peers_override_the_stored_time),
        TEST(clock_far_from_peers_uses_their_time),
        TEST(correction_is_kept_after_losing_all_peers),
        TEST(one_disagreeing_peer_does_not_cause_distrust),
        TEST(user_trust_overrides_disk_but_not_peers),
        TEST(clock_jump_is_checked_against_peers),
        TEST(single_node_trusts_its_clock),
        TEST(time_is_stored_once_the_clock_is_stable),
        TEST(forward_jump_does_not_age_records),
        TEST(reported_error_shrinks_with_hysteresis),
        TEST(writes_made_with_a_wrong_clock_are_undone),
        TEST(small_backward_step_undoes_nothing),
        TEST(horizon_allows_for_a_wrong_clock_while_loading),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
