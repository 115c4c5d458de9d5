// test_retired_schedules.c - tests retired schedules: each of their due times gets exactly one outcome.
#include "node/core/ingest/ingest.h"
#include "node/core/query/peer_query.h"
#include "node/core/reconcile/retired_schedules.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

enum { OTHER = SUPPORT_NODE + 1, OVER = 60 };

static struct support_core *const core = &support_core_fixture;
static struct job *job; // runs every minute until it is edited or deleted at minute OVER

static int64_t minute(int64_t number)
{
    return SUPPORT_WALL_MS + number * MINUTE_MS;
}

static struct definition defined(void)
{
    static const struct definition_trigger every_minute = {
        .kind = DEFINITION_EVERY, .period_ms = MINUTE_MS, .anchor_ms = SUPPORT_WALL_MS};
    struct definition definition = support_definition("backup");
    definition.triggers = &every_minute;
    return definition;
}

static int set_up(void **state)
{
    support_core_set_up(state);
    support_core_wait(core, NULL);
    return 0;
}

static void follow(void)
{
    support_core_advance(core, minute(OVER + 1) - core->self.wall_ms);
    retired_update(&core->ingest, jobs_row(&core->jobs, "main/backup"), job);
}

// Defines the job as `before`, then replaces its schedule with one that starts at minute OVER.
static void change(const struct definition *before)
{
    struct definition after = defined();
    struct support_record record = {0};
    job = support_core_job(core, before);
    after.version = after.schedule_version = after.authority_number = 2;
    after.stamp = after.since = stamp_of_wall_ms(minute(OVER));
    record.id = support_sign_definition(&core->keys.alice, &after, &record.envelope);
    support_core_add_record(core, record);
    follow();
}

static struct answer *start_query(void)
{
    support_core_advance(core, RETIRED_FIRST_MS);
    support_core_run_timers(core);
    return core->answers.count ? core->answers.items[0] : NULL;
}

// Ends the query, and replaces `*answer` with the next one if there is any.
static void finish(struct answer **answer)
{
    (*answer)->waiting = 1;
    (*answer)->targets.may_grow = false;
    api_rows_done(&core->api, (*answer)->query, false);
    if (core->answers.count)
        *answer = core->answers.items[0];
}

static void assert_skip(size_t at, enum ledger_status status, int64_t first, int64_t last)
{
    assert_true(at < core->ledger.writer.skip_count);
    const struct ledger_skip *skip = &core->ledger.writer.skips[at];
    assert_int_equal(skip->status, status);
    assert_int_equal(skip->occurrence.schedule_version, 1);
    assert_int_equal(skip->occurrence.due_ms, minute(first));
    assert_int_equal(skip->last_due_ms, minute(last));
    assert_int_equal(skip->count, last - first + 1);
}

static void assert_settled(size_t skip_count)
{
    assert_int_equal(core->ledger.writer.skip_count, skip_count);
    assert_int_equal(core->ledger.writer.cursor_count, 1);
    assert_int_equal(core->ledger.writer.cursors[0].decided_ms, minute(OVER));
    assert_int_equal(core->ingest.retired.count, 0);
    assert_int_equal(core->answers.count, 0);
}

static void unhandled_due_times_are_recorded_as_missed(void **state)
{
    (void)state;
    const struct definition definition = defined();
    change(&definition);
    support_core_run_timers(core);
    // Wait first, because a live owner would handle the schedule itself
    assert_int_equal(core->answers.count, 0);
    struct answer *answer = start_query();
    assert_int_equal(support_core_next(core, EFFECT_QUERY)->is.query.kind, EFFECT_QUERY_DUE);
    finish(&answer); // the local store has no records, so all nodes are queried
    assert_int_equal(core->ledger.writer.skip_count, 0);
    assert_non_null(support_core_next(core, EFFECT_QUERY));
    finish(&answer);
    assert_skip(0, LEDGER_MISSED, 1, OVER);
    assert_settled(1);
}

static void fully_decided_schedule_needs_no_query(void **state)
{
    (void)state;
    const struct definition definition = defined();
    change(&definition);
    struct event_row row = {.kind = EVENT_ROW_CURSOR, .signer = {{1}}};
    row.is.cursor = (struct ledger_cursor){
        .job = "main/backup", .incarnation = 1, .schedule_version = 1, .decided_ms = minute(OVER) - 1};
    // Another node's cursor counts only if it reaches the end of the schedule
    retired_apply_cursor(&core->ingest, &row);
    assert_int_equal(core->ingest.retired.items[0].decided_ms[0], SUPPORT_WALL_MS);
    row.is.cursor.decided_ms = minute(OVER);
    retired_apply_cursor(&core->ingest, &row);
    assert_null(start_query());
    assert_int_equal(core->ingest.retired.count, 0);
}

static void current_schedule_is_not_retired(void **state)
{
    (void)state;
    const struct definition definition = defined();
    job = support_core_job(core, &definition);
    follow();
    assert_int_equal(core->ingest.retired.count, 0);
}

static void blackout_splits_the_missed_range(void **state)
{
    (void)state;
    const struct definition_blackout blackout = {.from_ms = SUPPORT_WALL_MS + 10 * MINUTE_MS,
                                                 .length_ms = 5 * MINUTE_MS};
    struct definition definition = defined();
    definition.blackouts = &blackout;
    definition.blackout_count = 1;
    change(&definition);
    struct answer *answer = start_query();
    finish(&answer);
    finish(&answer);
    assert_skip(0, LEDGER_MISSED, 1, 9);
    assert_skip(1, LEDGER_SKIPPED, 10, 14);
    assert_skip(2, LEDGER_MISSED, 15, OVER);
    assert_settled(3);
}

// Returns a stored claim by `signer` for the due time at minute `due`.
static struct event_row claim_by(const struct node_id *signer, int64_t due)
{
    struct event_row row = {.kind = EVENT_ROW_CLAIM, .signer = *signer};
    row.is.claim = (struct ledger_claim){
        .occurrence = {.job = "main/backup", .incarnation = 1, .schedule_version = 1, .due_ms = minute(due)},
        .run = {{(uint8_t)due}},
        .executor = *signer,
        .executor_generation = 1,
        .attempt = 1,
        .epoch = {1, *signer},
        .count = 1,
        .at_ms = minute(due)};
    return row;
}

static void reported_runs_are_excluded_and_abandoned_claims_closed(void **state)
{
    (void)state;
    const struct node_id other = {{1}};
    const struct definition definition = defined();
    change(&definition);
    struct answer *answer = start_query();
    finish(&answer);
    const struct event_row given_up = claim_by(&other, 20), ran = claim_by(&other, 30);
    struct event_row result = {.kind = EVENT_ROW_RESULT, .signer = other};
    result.is.result = (struct ledger_result){.occurrence = ran.is.claim.occurrence,
                                              .run = ran.is.claim.run,
                                              .attempt = 1,
                                              .status = LEDGER_OK,
                                              .reason = "",
                                              .count = 1};
    history_row(&answer->history, &given_up, &other);
    history_row(&answer->history, &ran, &other);
    history_row(&answer->history, &result, &other);
    finish(&answer);
    assert_skip(0, LEDGER_MISSED, 1, 19);
    assert_skip(1, LEDGER_MISSED, 21, 29);
    assert_skip(2, LEDGER_MISSED, 31, OVER);
    assert_skip(3, LEDGER_LOST, 20, 20); // the claiming node is unknown
    assert_settled(4);
}

static void active_run_is_waited_for(void **state)
{
    (void)state;
    const struct definition definition = defined();
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    change(&definition);
    core->ingest.retired.items[0].has_claims = true; // a node that saw claims handles the schedule itself
    struct answer *answer = start_query();
    finish(&answer);
    const struct event_row claim = claim_by(&other, 20);
    history_row(&answer->history, &claim, &other);
    answer->live = base_copy(&(struct answer_live_run){.run = claim.is.claim.run}, sizeof *answer->live);
    answer->live_count = 1;
    finish(&answer);
    assert_int_equal(core->ledger.writer.cursor_count, 0);
    assert_int_equal(core->ingest.retired.count, 1);
    support_core_advance(core, RETIRED_RECHECK_MS);
    assert_non_null(start_query());
}

static void due_times_before_deletion_are_missed(void **state)
{
    (void)state;
    const struct definition definition = defined();
    job = support_core_job(core, &definition);
    support_core_add_record(core,
                            support_delete(&core->keys, &core->keys.alice, "backup", 2, OVER * MINUTE_MS));
    follow();
    assert_true(core->ingest.retired.items[0].is_deleted);
    struct answer *answer = start_query();
    finish(&answer);
    finish(&answer);
    assert_skip(0, LEDGER_MISSED, 1, OVER);
    assert_non_null(
        strstr(reason_text(core->ledger.writer.skips[0].reason).text, "before the job was deleted"));
    assert_settled(1);
}

static void node_waits_one_minute_per_higher_ranked_node(void **state)
{
    (void)state;
    const struct definition definition = defined();
    struct owner_rank rank;
    size_t place = 0;
    (void)support_core_add_peer(core, OTHER, NULL);
    (void)support_core_add_peer(core, OTHER + 1, NULL);
    change(&definition);
    owner_rank(&core->jobs, job, NULL, 0, &rank);
    while (!node_id_equal(&rank.nodes[place], &core->self.id))
        place++;
    assert_true(place > 0); // otherwise the test would be vacuous
    const uint64_t turn_ms = core->ingest.retired.items[0].added_ms + place * RETIRED_NEXT_MS;
    while (!start_query())
        assert_true(core->self.now_ms < turn_ms + RETIRED_RECHECK_MS);
    assert_true(core->self.now_ms >= turn_ms);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_core_tear_down)

// Regression test for seed 1080004681. While clocks disagree, queries also return records that extend into
// the future.
static void revocable_skip_record_settles_nothing(void **state)
{
    (void)state;
    const struct definition definition = defined();
    struct event_row row = {.kind = EVENT_ROW_SKIP, .signer = {{1}}};
    row.is.skip = (struct ledger_skip){.occurrence = claim_by(&row.signer, 1).is.claim.occurrence,
                                       .last_due_ms = minute(180),
                                       .count = 180,
                                       .status = LEDGER_MISSED,
                                       .reason = "",
                                       .at_ms = minute(180)};
    change(&definition);
    struct answer *answer = start_query();
    finish(&answer);
    history_row(&answer->history, &row, &row.signer);
    finish(&answer);
    assert_skip(0, LEDGER_MISSED, 1, OVER);
    assert_settled(1);
}

// Regression test for seed 559. The node wrote its cursor while its clock was wrong, and the skip record
// behind that cursor was revoked.
static void cursor_from_a_wrong_clock_settles_nothing(void **state)
{
    (void)state;
    const struct definition definition = defined();
    struct event_row row = {.kind = EVENT_ROW_CURSOR, .signer = core->self.id};
    row.is.cursor = (struct ledger_cursor){
        .job = "main/backup", .incarnation = 1, .schedule_version = 1, .decided_ms = minute(OVER + 660)};
    job = support_core_job(core, &definition);
    FORCE(job->triggers[0].cursor.decided_ms) = row.is.cursor.decided_ms;
    support_core_add_record(core,
                            support_delete(&core->keys, &core->keys.alice, "backup", 2, OVER * MINUTE_MS));
    follow();
    retired_apply_cursor(&core->ingest, &row);
    struct answer *answer = start_query();
    finish(&answer);
    assert_int_equal(core->answers.count, 1); // the other nodes are queried
    finish(&answer);
    assert_skip(0, LEDGER_MISSED, 1, OVER);
    assert_settled(1);
}

// Regression test for seed 69. The node's disk was restored to before the incarnation was created, and peers
// do not replicate deleted definitions.
static void own_claim_of_unknown_incarnation_is_closed(void **state)
{
    (void)state;
    struct definition definition = defined();
    struct event_row claim = claim_by(&core->self.id, 20);
    definition.spread = DEFINITION_SPREAD_ALL;
    claim.is.claim.occurrence.incarnation = 3;
    claim.is.claim.occurrence.target = core->self.id;
    job = support_core_job(core, &definition);
    support_core_add_record(core,
                            support_delete(&core->keys, &core->keys.alice, "backup", 4, OVER * MINUTE_MS));
    follow();
    struct answer *answer = start_query();
    assert_false(answer->local);
    history_row(&answer->history, &claim, &core->self.id);
    finish(&answer);
    assert_skip(0, LEDGER_LOST, 20, 20); // lost rather than missed, because the run may have started
    assert_int_equal(core->ledger.writer.skips[0].occurrence.incarnation, 3);
    answer = start_query(); // now the query for the known incarnation
    finish(&answer);
    finish(&answer);
    assert_settled(0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(unhandled_due_times_are_recorded_as_missed),
        TEST(fully_decided_schedule_needs_no_query),
        TEST(current_schedule_is_not_retired),
        TEST(blackout_splits_the_missed_range),
        TEST(reported_runs_are_excluded_and_abandoned_claims_closed),
        TEST(active_run_is_waited_for),
        TEST(due_times_before_deletion_are_missed),
        TEST(node_waits_one_minute_per_higher_ranked_node),
        TEST(cursor_from_a_wrong_clock_settles_nothing),
        TEST(revocable_skip_record_settles_nothing),
        TEST(own_claim_of_unknown_incarnation_is_closed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
