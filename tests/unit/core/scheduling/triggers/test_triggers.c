// test_triggers.c - tests that boot, file and membership events each trigger a job exactly once.
#include "node/core/scheduling/triggers/triggers.h"
#include "node/ledger/boot_cause.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;

static struct job *job_with(const struct definition_trigger *trigger, enum definition_spread spread)
{
    struct definition definition = support_definition("job");
    definition.triggers = trigger;
    definition.spread = spread;
    return support_core_job(core, &definition);
}

// --- boot triggers ---

static const struct definition_trigger after_boot = {.kind = DEFINITION_BOOT, .delay_ms = 5 * MINUTE_MS};

static const struct effect_write *next_boot_done(void)
{
    const struct effect *effect;
    while ((effect = support_core_next(core, EFFECT_STORE)))
        if (effect->is.write.kind == EFFECT_WRITE_META && strcmp(effect->is.write.key, "boot") == 0)
            return &effect->is.write;
    return NULL;
}

static void tick(struct job *job)
{
    triggers_scan(&core->schedule, job);
    support_core_run_timers(core);
    triggers_finish_boot(&core->schedule);
}

static void a_boot_starts_each_job_once_after_its_delay(void **state)
{
    (void)state;
    struct job *job = job_with(&after_boot, DEFINITION_SPREAD_ALL);
    core->sources.check.boot[0] = 7;
    triggers_ready(&core->schedule);
    assert_true(job->events.awaits_boot);
    support_core_advance(core, 5 * MINUTE_MS - 1);
    tick(job);
    assert_int_equal(job->pending.count, 0);
    assert_null(next_boot_done()); // not marked done yet, so a restarted process would still run the job
    support_core_advance(core, 1);
    tick(job);
    assert_int_equal(job->pending.count, 1);
    assert_int_equal(job->pending.items[0].cause, FRAME_BOOT);
    tick(job);
    const struct effect_write *done = next_boot_done();
    assert_int_equal(done->value.data[0], 7);
    sources_load(&core->sources, done->value); // simulate a process restart within the same boot
    triggers_ready(&core->schedule);
    assert_false(job->events.awaits_boot);
}

static void boot_job_that_cannot_run_waits_an_hour(void **state)
{
    (void)state;
    struct job *job = job_with(&after_boot, DEFINITION_SPREAD_ALL);
    FORCE(job->ownership.role) = OWNER_STATE_NONE;
    core->sources.check.boot[0] = 7;
    FORCE(job->ranking.records_skips) = true;
    triggers_ready(&core->schedule);
    support_core_advance(core, 5 * MINUTE_MS + CAUSE_BOOT_MS - 1);
    tick(job);
    assert_true(job->events.awaits_boot);
    support_core_advance(core, 1);
    tick(job);
    assert_false(job->events.awaits_boot);
    assert_non_null(next_boot_done());
    assert_int_equal(reason_code(core->ledger.writer.skips[0].reason), REASON_BOOT_EXPIRED);
}

static void boot_trigger_needs_a_job_tied_to_a_node(void **state)
{
    (void)state;
    struct job *job = job_with(&after_boot, DEFINITION_SPREAD_ONE); // the job is not tied to one node
    core->sources.check.boot[0] = 7;
    triggers_ready(&core->schedule);
    assert_false(job->events.awaits_boot);
}

// --- file triggers ---

static void a_file_that_changed_starts_its_job_once(void **state)
{
    (void)state;
    static const struct definition_trigger on_file = {
        .kind = DEFINITION_FILE, .path = "/spool", .changes = DEFINITION_FILE_CREATE};
    struct job *job = job_with(&on_file, DEFINITION_SPREAD_ONE);
    support_core_drain(core);
    triggers_watch_files(&core->schedule, job);
    // The runner starts watching once it has the definition
    assert_non_null(support_core_next_frame(core, FRAME_RECORD));
    struct frame seen = {.kind = FRAME_FILE_CHANGED, .file_change = "a.csv"};
    seen.start.definition = job->spec.definition_id;
    seen.start.cause_record.b[0] = 1;
    triggers_on_file(&core->schedule, &seen);
    support_core_run_timers(core);
    triggers_on_file(&core->schedule, &seen); // the runner repeats the event until it is settled
    support_core_run_timers(core);
    assert_int_equal(job->pending.count, 1);
    seen.start.definition.b[0] ^= 1; // an event for a superseded definition
    seen.start.cause_record.b[0] = 2;
    triggers_on_file(&core->schedule, &seen);
    support_core_run_timers(core);
    assert_int_equal(job->pending.count, 1);
}

// Offers a batch, and returns the answer: 1 if its files are handled, 0 if they are returned, or -1 for none.
static int offer_batch(const struct job *job, uint8_t token, enum frame_batch batch)
{
    const struct frame offer = {.kind = FRAME_FILE_CHANGED,
                                .batch = batch,
                                .start = {.definition = job->spec.definition_id, .cause_record = {{token}}}};
    triggers_on_file(&core->schedule, &offer);
    support_core_run_timers(core);
    const struct frame *answer = support_core_next_frame(core, FRAME_SETTLED);
    return answer ? answer->ok : -1;
}

static void files_are_returned_unless_a_run_or_a_policy_handled_them(void **state)
{
    (void)state;
    static const struct definition_trigger on_file = {
        .kind = DEFINITION_FILE, .path = "/spool", .changes = DEFINITION_FILE_CREATE};
    static const struct {
        enum ledger_status status;
        enum reason_code reason;
        int is_handled;
    } CASES[] = {{LEDGER_MISSED, REASON_SUSPENDED_TOO_LONG, 0},
                 {LEDGER_CANCELLED, REASON_CANCELLED_BEFORE_START, 1},
                 {LEDGER_SKIPPED, REASON_BUSY_RUNNING, 1}};
    struct job *job = job_with(&on_file, DEFINITION_SPREAD_ONE);
    for (size_t i = 0; i < COUNT_OF(CASES); i++) {
        uint8_t token = (uint8_t)(i + 1);
        assert_int_equal(offer_batch(job, token, FRAME_BATCH_WAITING), -1);
        assert_int_equal(offer_batch(job, token, FRAME_BATCH_WAITING), -1);
        const struct attempts_key key = job->pending.items[0].key;
        jobs_clear_pending(&core->jobs, job);
        schedule_close(&core->schedule, job, &key, CASES[i].status, reason_make(CASES[i].reason).packed);
        assert_int_equal(offer_batch(job, token, FRAME_BATCH_WAITING), CASES[i].is_handled);
        support_core_drain(core);
    }
    // After a long stop, the runs of these batches are no longer in memory.
    assert_int_equal(offer_batch(job, 10, FRAME_BATCH_STARTED), 0);
    assert_int_equal(offer_batch(job, 11, FRAME_BATCH_ENDED), 1);
    assert_int_equal(job->pending.count, 0);
}

static void watch_error_is_reported_once(void **state)
{
    (void)state;
    static const struct definition_trigger on_file = {
        .kind = DEFINITION_FILE, .path = "/spool", .changes = DEFINITION_FILE_CREATE};
    struct job *job = job_with(&on_file, DEFINITION_SPREAD_ONE);
    struct frame frame = {.kind = FRAME_WATCH, .reason = "/spool is no folder"};
    frame.start.definition = job->spec.definition_id;
    support_core_drain(core);
    triggers_on_watch(&core->schedule, &frame);
    triggers_on_watch(&core->schedule, &frame);
    assert_string_equal(jobs_warning(job), "/spool is no folder");
    assert_string_equal(support_core_next(core, EFFECT_NOTICE)->is.notice.text,
                        "job main/job: /spool is no folder");
    assert_null(support_core_next(core, EFFECT_NOTICE));
    frame.reason[0] = 0;
    triggers_on_watch(&core->schedule, &frame);
    assert_null(jobs_warning(job));
}

// --- membership triggers ---

static const struct definition_trigger on_leave = {.kind = DEFINITION_MEMBER,
                                                   .changes = DEFINITION_MEMBER_LEAVE};

static void leave(const struct node_id *id)
{
    member_events_on_change(&core->sources, id);
    support_core_lose(core, id);
    member_events_on_change(&core->sources, id);
}

static void leaving_member_triggers_matching_jobs(void **state)
{
    (void)state;
    static const struct label berlin[] = {{"site", "berlin"}};
    struct definition_trigger trigger = on_leave;
    const struct node_id there = support_core_add_peer(core, OTHER, &(struct labels){berlin, 1});
    const struct node_id elsewhere = support_core_add_peer(core, OTHER + 1, NULL);
    trigger.where = (struct labels){berlin, 1};
    struct job *job = job_with(&trigger, DEFINITION_SPREAD_ONE);
    support_core_advance(core, SYNC_QUIET_MS);
    leave(&elsewhere);
    triggers_tick(&core->schedule);
    support_core_run_timers(core);
    assert_int_equal(job->pending.count, 0);
    leave(&there);
    triggers_tick(&core->schedule); // the job is triggered without delay
    support_core_run_timers(core);
    triggers_tick(&core->schedule);
    support_core_run_timers(core);
    assert_int_equal(job->pending.count, 1);
    assert_int_equal(job->pending.items[0].cause, FRAME_MEMBER);
}

static void old_membership_event_does_not_trigger(void **state)
{
    (void)state;
    const struct node_id first = support_core_add_peer(core, OTHER, NULL);
    const struct node_id second = support_core_add_peer(core, OTHER + 1, NULL);
    struct job *job = job_with(&on_leave, DEFINITION_SPREAD_ONE);
    support_core_advance(core, 1000);
    leave(&first);
    support_core_advance(core, 1);
    leave(&second);
    support_core_advance(core, MEMBER_EVENTS_NEW_MS);
    triggers_tick(&core->schedule);
    support_core_run_timers(core);
    assert_int_equal(job->pending.count, 1);
}

static void membership_starts_are_rate_limited_per_hour(void **state)
{
    (void)state;
    struct node_id ids[DEFINITION_RATE_DEFAULT + 2];
    for (uint8_t i = 0; i < COUNT_OF(ids); i++)
        ids[i] = support_core_add_peer(core, (uint8_t)(OTHER + i), NULL);
    struct definition definition = support_definition("greet");
    definition.triggers = &on_leave;
    definition.busy = DEFINITION_BUSY_ALLOW; // so that no run waits for its turn
    definition.max_parallel = 64;
    struct job *job = support_core_job(core, &definition);
    support_core_advance(core, SYNC_QUIET_MS);
    for (size_t i = 0; i < COUNT_OF(ids); i++)
        leave(&ids[i]);
    triggers_tick(&core->schedule);
    support_core_run_timers(core);
    assert_int_equal(job->pending.count, DEFINITION_RATE_DEFAULT);
    assert_int_equal(reason_code(jobs_warning(job)), REASON_RATE_WAITING);
    support_core_advance(core, MEMBER_EVENTS_NEW_MS - 1000);
    triggers_scan(&core->schedule, job);
    support_core_run_timers(core);
    assert_int_equal(core->ledger.writer.skip_count, 1);
    assert_int_equal(core->ledger.writer.skips[0].status, LEDGER_MISSED);
    assert_int_equal(core->ledger.writer.skips[0].count, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(a_boot_starts_each_job_once_after_its_delay),
        SUPPORT_CORE_TEST(boot_job_that_cannot_run_waits_an_hour),
        SUPPORT_CORE_TEST(boot_trigger_needs_a_job_tied_to_a_node),
        SUPPORT_CORE_TEST(a_file_that_changed_starts_its_job_once),
        SUPPORT_CORE_TEST(files_are_returned_unless_a_run_or_a_policy_handled_them),
        SUPPORT_CORE_TEST(watch_error_is_reported_once),
        SUPPORT_CORE_TEST(leaving_member_triggers_matching_jobs),
        SUPPORT_CORE_TEST(old_membership_event_does_not_trigger),
        SUPPORT_CORE_TEST(membership_starts_are_rate_limited_per_hour),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
