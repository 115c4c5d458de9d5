// test_ledger_apply.c - tests that ledger records from other nodes are applied only if they are plausible at
// the current time.
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/ingest/ledger_apply.h"
#include "node/core/scheduling/ownership/takeover.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/run_outcome.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL
#define HOUR_MS   (60 * MINUTE_MS)

enum { HOLDER = SUPPORT_NODE + 1, OTHER };

static struct support_core *const core = &support_core_fixture;
static struct node_id owner_id, other;
static struct job *job; // runs every minute; owned by another node

static int set_up(void **state)
{
    static const struct definition_trigger every_minute = {
        .kind = DEFINITION_EVERY, .period_ms = MINUTE_MS, .anchor_ms = SUPPORT_WALL_MS};
    struct definition definition = support_definition("backup");
    support_core_set_up(state);
    owner_id = support_core_add_peer(core, HOLDER, NULL);
    other = support_core_add_peer(core, OTHER, NULL);
    definition.triggers = &every_minute;
    job = support_core_job(core, &definition);
    FORCE(job->ownership.role) = OWNER_STATE_NONE;
    FORCE(job->ownership.epoch) = (struct ledger_epoch){0};
    FORCE(job->ownership.promised) = (struct ledger_epoch){3, owner_id};
    support_core_advance(core, HOUR_MS);
    return 0;
}

static int64_t minute(int64_t number)
{
    return SUPPORT_WALL_MS + number * MINUTE_MS;
}

static void set_run_id(struct ledger_claim *claim)
{
    const struct occurrence_id id = occurrence_id_of(&claim->occurrence);
    claim->run = run_id_of(&id, &claim->executor, claim->executor_generation, claim->attempt);
}

// Returns a valid claim by `signer` for the due time at minute `due`.
static struct event_row claim_by(const struct node_id *signer, int64_t due)
{
    const struct attempts_key key = schedule_key(&core->schedule, job, &job->triggers[0], minute(due));
    struct event_row row = {.kind = EVENT_ROW_CLAIM, .signer = *signer};
    row.is.claim = schedule_claim_of(&core->schedule, job, &key, 1);
    row.is.claim.executor = *signer;
    set_run_id(&row.is.claim);
    row.is.claim.epoch = (struct ledger_epoch){3, *signer};
    row.is.claim.at_ms = minute(due) - SCHEDULE_AHEAD_MS;
    return row;
}

static struct event_row result_of(const struct event_row *claim, enum ledger_status status)
{
    struct event_row row = {.kind = EVENT_ROW_RESULT, .signer = claim->signer};
    row.is.result = (struct ledger_result){.occurrence = claim->is.claim.occurrence,
                                           .run = claim->is.claim.run,
                                           .attempt = 1,
                                           .status = status,
                                           .reason = "",
                                           .started_ms = claim->is.claim.occurrence.due_ms,
                                           .ended_ms = claim->is.claim.occurrence.due_ms + 1,
                                           .count = 1,
                                           .generation = 1};
    return row;
}

static const struct attempts_row *known_at(int64_t due)
{
    const struct attempts_key key = schedule_key(&core->schedule, job, &job->triggers[0], minute(due));
    return attempts_find(&job->attempts, &key);
}

// Regression test for seed 8000153. The next claim of a departed owner arrived, but the skip record for the
// preceding pause did not.
static void only_owner_claims_advance_the_cursor(void **state)
{
    (void)state;
    const struct event_row row = claim_by(&owner_id, 61);
    ledger_apply_row(&core->ingest, &row);
    assert_non_null(known_at(61));
    assert_int_equal(job->triggers[0].cursor.decided_ms,
                     SUPPORT_WALL_MS); // the due times in between have not been reported yet
    const struct event_row before = claim_by(&owner_id, 60);
    ledger_apply_row(&core->ingest, &before);
    assert_int_equal(job->triggers[0].cursor.decided_ms,
                     minute(60)); // a claim whose due time has arrived also covers all earlier ones
    ledger_apply_row(&core->ingest, &row);
    assert_int_equal(job->triggers[0].cursor.decided_ms, minute(61));
}

// Regression test. A claim from an older epoch was loaded from disk as if it covered all earlier due times,
// so unhandled due times were forgotten.
static void claim_from_old_epoch_does_not_advance_the_cursor(void **state)
{
    (void)state;
    struct event_row early = claim_by(&owner_id, 50);
    const struct event_row now = claim_by(&owner_id, 50);
    early.is.claim.epoch.number = 1;
    core->self.is_ready = false;
    ledger_apply_row(&core->ingest, &early);
    assert_non_null(known_at(50));
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS);
    ledger_apply_row(&core->ingest, &now);
    assert_int_equal(job->triggers[0].cursor.decided_ms, minute(50));
}

static void non_owner_claims_apply_only_to_the_past(void **state)
{
    (void)state;
    const struct event_row ahead = claim_by(&other, 61), past = claim_by(&other, 59);
    ledger_apply_row(&core->ingest, &ahead);
    assert_null(known_at(61));
    ledger_apply_row(&core->ingest, &past);
    assert_non_null(known_at(59));
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS);
    assert_memory_equal(&job->ownership.promised.node, &owner_id,
                        sizeof owner_id); // a claim does not transfer ownership
}

static void forged_claim_is_ignored(void **state)
{
    (void)state;
    struct event_row rows[6];
    for (size_t i = 0; i < COUNT_OF(rows); i++)
        rows[i] = claim_by(&owner_id, 50);
    rows[0].is.claim.executor = other;                              // the run id does not match the executor
    rows[1].is.claim.epoch.number = 0;                              // the signer never took over the job
    rows[2].is.claim.epoch.node = other;                            // the epoch belongs to another node
    rows[3].is.claim.occurrence.due_ms++;                           // not a due time of the schedule
    rows[4].is.claim.at_ms -= HOUR_MS;                              // claimed far too early
    rows[5].is.claim.occurrence.incarnation = job->incarnation + 2; // wrong incarnation
    set_run_id(&rows[3].is.claim);
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        ledger_apply_row(&core->ingest, &rows[i]);
        assert_int_equal(job->attempts.count, 0);
    }
    const struct event_row honest = claim_by(&owner_id, 50);
    ledger_apply_row(&core->ingest, &honest);
    assert_int_equal(job->attempts.count, 1);
}

static void far_future_claim_is_attributed_to_a_wrong_clock(void **state)
{
    (void)state;
    const struct event_row near = claim_by(&owner_id, 61), far = claim_by(&owner_id, 62);
    ledger_apply_row(&core->ingest, &near);
    assert_false(core->self.clock.has_future);
    // Two minutes ahead: more than the claim lead (seconds) plus clock skew (a minute)
    ledger_apply_row(&core->ingest, &far);
    assert_null(known_at(62));
    assert_true(core->self.clock.has_future);
}

static void timestamp_is_rejected_only_if_the_time_is_certain(void **state)
{
    (void)state;
    const struct event_row near = claim_by(&owner_id, 90), far = claim_by(&owner_id, 91);
    assert_false(ledger_apply_is_from_future(&core->ingest, &near));
    assert_true(ledger_apply_is_from_future(&core->ingest, &far));
    core->self.clock.apart_ms = 2 * HOUR_MS; // when two clocks disagree, either one may be right
    assert_false(ledger_apply_is_from_future(&core->ingest, &far));
    core->self.clock.apart_ms = 0;
    core->self.clock.was_checked = false;
    assert_false(ledger_apply_is_from_future(&core->ingest, &far));
}

static void future_claim_of_expelled_node_is_ignored(void **state)
{
    (void)state;
    const struct event_row row = claim_by(&owner_id, 61);
    support_core_expel(core, HOLDER);
    ledger_apply_row(&core->ingest, &row);
    assert_int_equal(job->attempts.count, 0);
}

static void past_runs_of_expelled_node_are_kept(void **state)
{
    (void)state;
    struct event_row claim = claim_by(&other, 60);
    claim.is.claim.epoch.number += 5;
    const struct event_row result = result_of(&claim, LEDGER_OK);
    const struct owner_state before = job->ownership;
    support_core_expel(core, OTHER);
    ledger_apply_row(&core->ingest, &claim);
    ledger_apply_row(&core->ingest, &result);
    assert_int_equal(known_at(60)->attempts[0].status, LEDGER_OK);
    assert_memory_equal(&job->ownership, &before, sizeof before);
}

static void entries_per_signer_are_limited(void **state)
{
    (void)state;
    struct event_row row = claim_by(&other, 1);
    row.is.claim.occurrence.schedule_version = 9; // an unknown schedule, so its due times cannot be checked
    for (int64_t i = 1; i <= LEDGER_APPLY_PER_SIGNER_MAX + 5; i++) {
        row.is.claim.occurrence.due_ms = SUPPORT_WALL_MS + i;
        set_run_id(&row.is.claim);
        ledger_apply_row(&core->ingest, &row);
    }
    assert_int_equal(job->attempts.count, LEDGER_APPLY_PER_SIGNER_MAX);
    const struct event_row owner_row = claim_by(&owner_id, 50);
    ledger_apply_row(&core->ingest, &owner_row);
    assert_non_null(known_at(50));
}

static void result_for_future_due_time_is_ignored(void **state)
{
    (void)state;
    const struct event_row ahead = claim_by(&other, 61), past = claim_by(&other, 60);
    const struct event_row later = result_of(&ahead, LEDGER_OK), now = result_of(&past, LEDGER_OK);
    ledger_apply_row(&core->ingest, &later);
    assert_null(known_at(61));
    ledger_apply_row(&core->ingest, &now);
    assert_int_equal(run_status_so_far(known_at(60)), LEDGER_OK);
    assert_int_equal(outcomes_of(job)->last.due_ms, minute(60));
}

static void owner_retries_after_a_remote_failure(void **state)
{
    (void)state;
    struct definition definition = support_definition("retried");
    definition.retry_times = 1;
    job = support_core_job(core, &definition);
    FORCE(job->triggers[0].cursor.decided_ms) = core->self.wall_ms;
    int64_t due_ms = core->self.wall_ms - 20000; // on a minute boundary
    const struct ledger_claim claim = support_core_claim(core, job, due_ms, &other);
    // This node has since taken over the job and learned that the run is active on the other node
    FORCE(job->attempts.takeover)++;
    attempts_mark_running(&job->attempts, &claim.run, &job->ownership.epoch);
    const struct event_row claimed = {.kind = EVENT_ROW_CLAIM, .signer = other, .is.claim = claim};
    const struct event_row failed = result_of(&claimed, LEDGER_FAILED);
    ledger_apply_row(&core->ingest, &failed);
    assert_int_equal(core->ledger.writer.claim_count, 1);
    assert_int_equal(core->ledger.writer.claims[0].attempt, 2);
}

static void cursor_is_accepted_from_owner_or_own_disk(void **state)
{
    (void)state;
    struct event_row row = {.kind = EVENT_ROW_CURSOR, .signer = other};
    row.is.cursor = (struct ledger_cursor){.job = "main/backup",
                                           .incarnation = 1,
                                           .schedule_version = 1,
                                           .decided_ms = minute(50),
                                           .epoch = {3, owner_id}};
    ledger_apply_row(&core->ingest, &row);
    assert_int_equal(job->triggers[0].cursor.decided_ms,
                     SUPPORT_WALL_MS); // a cursor is accepted only from the owner
    row.signer = owner_id;
    ledger_apply_row(&core->ingest, &row);
    assert_int_equal(job->triggers[0].cursor.decided_ms, minute(50) - CLOCK_HORIZON_MS);
    row.signer = core->self.id;
    core->self.is_ready = false; // at startup, this node's own cursor is accepted from disk
    ledger_apply_row(&core->ingest, &row);
    assert_int_equal(job->triggers[0].cursor.decided_ms, minute(50));
}

static void per_node_runs_of_other_nodes_are_ignored(void **state)
{
    (void)state;
    FORCE(job->spec.is_per_node) = true;
    struct event_row row = claim_by(&other, 50);
    row.is.claim.occurrence.target = other;
    set_run_id(&row.is.claim);
    ledger_apply_row(&core->ingest, &row);
    assert_int_equal(job->attempts.count, 0);
    row = claim_by(&core->self.id, 50);
    assert_memory_equal(&row.is.claim.occurrence.target, &core->self.id, sizeof other);
    ledger_apply_row(&core->ingest, &row);
    assert_int_equal(job->attempts.count, 1);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_core_tear_down)

// The owner's clock is ahead, so its record for the earlier due times extends into the future and no node
// applies it. The owner's later records must not advance the cursor past those due times.
static void late_record_does_not_advance_the_cursor(void **state)
{
    (void)state;
    const struct event_row orphan = claim_by(&other, 50);
    struct event_row again = claim_by(&owner_id, 50), caught_up = claim_by(&owner_id, 20);
    const struct event_row closed = {.kind = EVENT_ROW_SKIP,
                                     .signer = owner_id,
                                     .is.skip = {.occurrence = orphan.is.claim.occurrence,
                                                 .last_due_ms = minute(50),
                                                 .count = 1,
                                                 .status = LEDGER_MISSED,
                                                 .at_ms = minute(180)}};
    again.is.claim.at_ms = minute(180);
    ledger_apply_row(&core->ingest, &orphan);
    ledger_apply_row(&core->ingest, &again);
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS);
    ledger_apply_row(&core->ingest, &closed);
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS);
    struct event_row first = claim_by(&owner_id, 40); // regression test for seed 1070002279
    first.is.claim.at_ms = minute(180);
    ledger_apply_row(&core->ingest, &first);
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS);
    caught_up.is.claim.at_ms = minute(60); // seed 1080009481: the reading node's clock may be wrong too
    ledger_apply_row(&core->ingest, &caught_up);
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS);
    FORCE(job->triggers[0].cursor.decided_ms) =
        minute(19); // the claim counts if it directly follows the cursor
    ledger_apply_row(&core->ingest, &caught_up);
    assert_int_equal(job->triggers[0].cursor.decided_ms, minute(20));
}

static void cursor_from_old_epoch_does_not_cover_recent_times(void **state)
{
    (void)state;
    struct event_row row = {.kind = EVENT_ROW_CURSOR, .signer = owner_id};
    row.is.cursor = (struct ledger_cursor){.job = "main/backup",
                                           .incarnation = 1,
                                           .schedule_version = 1,
                                           .decided_ms = minute(50),
                                           .epoch = {1, owner_id}};
    ledger_apply_row(&core->ingest, &row);
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS);
    support_core_advance(core, LEDGER_APPLY_OLD_CURSOR_MS);
    ledger_apply_row(&core->ingest, &row);
    assert_int_equal(job->triggers[0].cursor.decided_ms, minute(50) - CLOCK_HORIZON_MS);
}

// Regression test for seeds 8100051 and 8200317. A broken disk lost the claims, but the runner remembered one
// run.
static void lone_result_does_not_advance_the_cursor(void **state)
{
    (void)state;
    const struct event_row claim = claim_by(&owner_id, 30), result = result_of(&claim, LEDGER_OK);
    ledger_apply_row(&core->ingest, &result);
    assert_non_null(known_at(30));
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS);
}

// A node that takes over a job re-claims all existing claims, including forged ones, so an early claim of its
// own proves nothing about earlier due times.
static void own_early_claim_does_not_advance_the_cursor(void **state)
{
    (void)state;
    struct event_row early = claim_by(&core->self.id, 50);
    early.is.claim.at_ms = minute(49);
    core->self.is_ready = false;
    ledger_apply_row(&core->ingest, &early);
    assert_non_null(known_at(50));
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_owner_claims_advance_the_cursor),
        TEST(claim_from_old_epoch_does_not_advance_the_cursor),
        TEST(non_owner_claims_apply_only_to_the_past),
        TEST(forged_claim_is_ignored),
        TEST(far_future_claim_is_attributed_to_a_wrong_clock),
        TEST(timestamp_is_rejected_only_if_the_time_is_certain),
        TEST(future_claim_of_expelled_node_is_ignored),
        TEST(past_runs_of_expelled_node_are_kept),
        TEST(entries_per_signer_are_limited),
        TEST(result_for_future_due_time_is_ignored),
        TEST(owner_retries_after_a_remote_failure),
        TEST(cursor_is_accepted_from_owner_or_own_disk),
        TEST(per_node_runs_of_other_nodes_are_ignored),
        TEST(late_record_does_not_advance_the_cursor),
        TEST(cursor_from_old_epoch_does_not_cover_recent_times),
        TEST(lone_result_does_not_advance_the_cursor),
        TEST(own_early_claim_does_not_advance_the_cursor),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
