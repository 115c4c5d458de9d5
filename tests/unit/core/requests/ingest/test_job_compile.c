// test_job_compile.c - tests that jobs track signed records: create, edit, pause, deny, delete and re-create.
#include "node/calendar/due_times.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/ingest/job_compile.h"
#include "node/core/scheduling/ownership/takeover.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL
#define HOUR_MS   (60 * MINUTE_MS)

static struct support_core *const core = &support_core_fixture;
static const struct definition_trigger every_minute = {
    .kind = DEFINITION_EVERY, .period_ms = MINUTE_MS, .anchor_ms = SUPPORT_WALL_MS};

static struct job *ingest(struct support_record record)
{
    struct ingest_result note;
    assert_int_equal(ingest_record(&core->ingest, buffer_view(&record.envelope), INGEST_PEER, &note), 0);
    support_record_deinit(&record);
    ingest_apply_changes(&core->ingest);
    return jobs_find(&core->jobs, "main/backup");
}

static struct definition version(uint64_t number)
{
    struct definition definition = support_definition("backup");
    definition.triggers = &every_minute;
    definition.version = number;
    definition.authority_number = 2;
    return definition;
}

static struct job *define(const struct definition *definition)
{
    struct support_record record = {0};
    record.id = support_sign_definition(&core->keys.alice, definition, &record.envelope);
    return ingest(record);
}

// Returns a job that this node owns, with the clock advanced until its first due time is claimed ahead.
static struct job *defined_and_claimed(void)
{
    const struct definition definition = version(1);
    struct job *job = define(&definition);
    FORCE(job->ownership.role) = OWNER_STATE_OWNER;
    FORCE(job->ownership.epoch) = FORCE(job->ownership.promised) = (struct ledger_epoch){1, core->self.id};
    support_core_advance(core, MINUTE_MS - SCHEDULE_AHEAD_MS);
    schedule_wake(&core->schedule, job);
    assert_int_equal(job->pending.count, 1);
    return job;
}

static void new_job_is_queued_for_owner_selection(void **state)
{
    (void)state;
    const struct definition definition = version(1);
    const struct job *job = define(&definition);
    assert_int_equal(job->trigger_count, 1);
    assert_non_null(job->triggers[0].compiled);
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS);
    assert_null(job->problem);
    assert_true(owner_has_work(&core->jobs));
}

static void edit_without_schedule_change_keeps_cursor_and_claims(void **state)
{
    (void)state;
    struct job *job = defined_and_claimed();
    static const char *const argv[] = {"/bin/false"};
    const struct hash before = job->spec.definition_id;
    struct definition edited = version(2);
    edited.argv = argv;
    assert_ptr_equal(define(&edited), job);
    assert_memory_not_equal(&job->spec.definition_id, &before, sizeof before);
    assert_int_equal(job->pending.count, 1);
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS + MINUTE_MS);
    assert_int_equal(job->ownership.role, OWNER_STATE_OWNER);
}

static void new_schedule_starts_at_its_signing_time(void **state)
{
    (void)state;
    struct job *job = defined_and_claimed();
    struct definition edited = version(2);
    edited.schedule_version = 2;
    edited.since = edited.stamp = stamp_of_wall_ms(SUPPORT_WALL_MS + 30000);
    (void)define(&edited);
    assert_int_equal(job->triggers[0].cursor.decided_ms, SUPPORT_WALL_MS + 30000);
}

static void future_signing_time_does_not_delay_the_schedule(void **state)
{
    (void)state;
    struct definition ahead = version(1);
    ahead.since = ahead.stamp = stamp_of_wall_ms(SUPPORT_WALL_MS + 365 * 24 * HOUR_MS);
    core->self.clock.followed_ms = 1; // the local clock is believed to be correct
    const struct job *job = define(&ahead);
    int64_t due_ms;
    assert_true(due_next(job->triggers[0].compiled, SUPPORT_WALL_MS, &due_ms));
    assert_int_equal(due_ms, SUPPORT_WALL_MS + MINUTE_MS);
}

static void denied_for(const char *reason, const struct definition *definition)
{
    const struct job *job = define(definition);
    assert_true(job->spec.is_denied);
    assert_non_null(strstr(reason_text(job->problem).text, reason));
}

static void unsupported_features_are_denied(void **state)
{
    (void)state;
    static const char *const needs[] = {"teleport"};
    static const struct definition_trigger on_boot = {.kind = DEFINITION_BOOT};
    struct definition definition = version(1);
    definition.needs = needs;
    definition.need_count = 1;
    denied_for("does not support teleport", &definition);
    definition = version(2);
    definition.guarantee = DEFINITION_AT_MOST_ONCE;
    definition.spread = DEFINITION_SPREAD_ALL;
    denied_for("at-most-once", &definition);
    definition = version(3);
    definition.triggers = &on_boot;
    definition.schedule_version = 2;
    definition.due_count = 5;
    denied_for("`count` limits scheduled runs", &definition);
    definition = version(4);
    definition.schedule_version = 3;
    const struct job *job = define(&definition);
    assert_false(job->spec.is_denied);
    assert_null(job->problem);
}

static void paused_job_is_suspended_until_resumed(void **state)
{
    (void)state;
    const struct job *job = defined_and_claimed();
    struct support_record pause = support_pause(&core->keys, &core->keys.alice, "backup", 1, 100);
    const struct record_id id = pause.id;
    (void)ingest(pause);
    assert_int_equal(job->suspension->status, LEDGER_SKIPPED);
    (void)ingest(support_resume(&core->keys, &core->keys.bob, "backup", &id, 200));
    assert_null(job->suspension);
}

static void deleting_a_job_cancels_its_pending_starts(void **state)
{
    (void)state;
    (void)defined_and_claimed();
    assert_null(ingest(support_delete(&core->keys, &core->keys.alice, "backup", 2, 1000)));
    const struct ledger_writer *writer = &core->ledger.writer;
    assert_int_equal(writer->skip_count, 1);
    assert_int_equal(writer->skips[0].status, LEDGER_CANCELLED);
    assert_string_equal(reason_text(writer->skips[0].reason).text, "the job was deleted");
    struct definition again = version(1);
    again.incarnation = 3;
    const struct job *job = define(&again);
    assert_int_equal(job->attempts.count, 0);
    assert_int_equal(job->ownership.role, OWNER_STATE_NONE);
}

static void new_incarnation_inherits_no_state(void **state)
{
    (void)state;
    struct job *job = defined_and_claimed();
    struct definition again = version(1);
    again.incarnation = 3; // the deletion record has not arrived yet
    assert_ptr_equal(define(&again), job);
    assert_int_equal(job->attempts.count, 0);
    assert_int_equal(job->pending.count, 0);
    assert_int_equal(job->ownership.role, OWNER_STATE_NONE);
    assert_int_equal(job->ownership.promised.number, 0);
}

static void restored_incarnation_regains_its_active_runs(void **state)
{
    (void)state;
    const struct run_id id = {{1}};
    struct buffer revocation = {0};
    struct ingest_result note;
    struct job *job = defined_and_claimed();
    runs_add(&core->runs, &id, job)->progress.state = ATTEMPT_RUNNING;
    (void)ingest(support_delete(&core->keys, &core->keys.bob, "backup", 2, 1000));
    job = ingest(support_define(&core->keys, &core->keys.bob, "backup", 3, 1));
    assert_int_equal(job->run_count, 0); // the run belongs to the previous incarnation
    support_trust_entry(&core->keys.trust, support_revoke(SUPPORT_BOB, SUPPORT_STAMP), &revocation);
    assert_int_equal(ingest_record(&core->ingest, buffer_view(&revocation), INGEST_PEER, &note), 0);
    ingest_apply_changes(&core->ingest);
    job = jobs_find(&core->jobs, "main/backup");
    assert_int_equal(job->incarnation, 1);
    assert_int_equal(job->run_count, 1); // otherwise the next run would overlap it
    buffer_deinit(&revocation);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(new_job_is_queued_for_owner_selection),
        SUPPORT_CORE_TEST(edit_without_schedule_change_keeps_cursor_and_claims),
        SUPPORT_CORE_TEST(new_schedule_starts_at_its_signing_time),
        SUPPORT_CORE_TEST(future_signing_time_does_not_delay_the_schedule),
        SUPPORT_CORE_TEST(unsupported_features_are_denied),
        SUPPORT_CORE_TEST(paused_job_is_suspended_until_resumed),
        SUPPORT_CORE_TEST(deleting_a_job_cancels_its_pending_starts),
        SUPPORT_CORE_TEST(new_incarnation_inherits_no_state),
        SUPPORT_CORE_TEST(restored_incarnation_regains_its_active_runs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
