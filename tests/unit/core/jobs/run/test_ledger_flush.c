// test_ledger_flush.c - tests that the ledger entries of one step are batched into few signed records and
// sent to all replicas.
#include "node/core/jobs/run/ledger_flush.h"
#include "node/core/scheduling/scheduler/launch_request.h"
#include "proto/base/arena.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

static struct support_core *const core = &support_core_fixture;

static struct job *job_called(const char *name)
{
    const struct definition definition = support_definition(name);
    return support_core_job(core, &definition);
}

static struct ledger_claim claim_of(struct job *job, int64_t minute)
{
    const struct attempts_key key =
        schedule_key(&core->schedule, job, &job->triggers[0], SUPPORT_WALL_MS + minute * MINUTE_MS);
    return schedule_claim_of(&core->schedule, job, &key, 1);
}

static struct ledger_result result_of(const struct ledger_claim *claim, const char *reason)
{
    return (struct ledger_result){.occurrence = claim->occurrence,
                                  .run = claim->run,
                                  .attempt = 1,
                                  .status = LEDGER_FAILED,
                                  .reason = reason,
                                  .started_ms = claim->occurrence.due_ms,
                                  .ended_ms = claim->occurrence.due_ms + 1,
                                  .count = 1,
                                  .generation = 1};
}

static const struct effect_write *next_write(enum envelope_kind kind)
{
    const struct effect *effect;
    while ((effect = support_core_next(core, EFFECT_STORE)))
        if (effect->is.write.kind == EFFECT_WRITE_LEDGER && effect->is.write.record_kind == kind)
            return &effect->is.write;
    return NULL;
}

static void a_claim_is_known_as_soon_as_it_is_written(void **state)
{
    (void)state;
    struct job *job = job_called("backup");
    const struct ledger_claim claim = claim_of(job, 1);
    ledger_writer_claim(&core->ledger, job, &claim);
    assert_int_equal(job->attempts.count, 1);
    assert_null(support_core_next(core, EFFECT_STORE));
}

static void writer_copies_borrowed_data(void **state)
{
    (void)state;
    char reason[] = "exit 3";
    uint32_t late_ms[] = {1}, took_ms[] = {2};
    const struct ledger_claim claim = claim_of(job_called("backup"), 1);
    struct ledger_result result = result_of(&claim, reason);
    result.count = 2;
    result.step_ms = 1000;
    result.late_ms = late_ms;
    result.took_ms = took_ms;
    ledger_writer_write_result(&core->ledger, &result);
    memset(reason, 'x', strlen(reason));
    late_ms[0] = took_ms[0] = 9;
    const struct ledger_result *kept = &core->ledger.writer.results[0];
    assert_string_equal(kept->reason, "exit 3");
    assert_int_equal(kept->late_ms[0], 1);
    assert_int_equal(kept->took_ms[0], 2);
}

static void claims_of_one_step_form_one_valid_record(void **state)
{
    (void)state;
    struct job *job = job_called("backup");
    struct envelope envelope;
    struct arena arena = {0};
    struct ledger_claim *claims;
    struct record_id id;
    size_t count;
    for (int64_t minute = 1; minute <= 5; minute++) {
        const struct ledger_claim claim = claim_of(job, minute);
        ledger_writer_claim(&core->ledger, job, &claim);
    }
    ledger_flush(&core->runs);
    const struct effect_write *write = next_write(ENVELOPE_CLAIM);
    assert_int_equal(envelope_parse(write->envelope, &envelope), 0);
    assert_int_equal(envelope_verify(&envelope, &core->self.fleet, &core->self.signer.key, &id), 0);
    assert_memory_equal(&id.hash, &write->record, sizeof write->record);
    assert_int_equal(ledger_claims_decode(envelope.body, &arena, &claims, &count), 0);
    assert_int_equal(count, 5);
    assert_null(next_write(ENVELOPE_CLAIM));
    arena_deinit(&arena);
    ledger_flush(&core->runs); // a second flush writes nothing
    assert_null(next_write(ENVELOPE_CLAIM));
}

static void claims_for_consecutive_coming_due_times_form_blocks(void **state)
{
    (void)state;
    static const struct definition_trigger every_second = {.kind = DEFINITION_EVERY, .period_ms = 1000};
    static const struct {
        int64_t second;
        uint32_t attempt;
    } written[] = {{-1, 1}, {0, 1}, {1, 1}, {2, 1}, {4, 1}, {5, 1}, {6, 2}, {7, 1}};
    static const uint32_t counts[] = {1, 3, 2, 1, 1};
    struct definition definition = support_definition("tick");
    definition.triggers = &every_second;
    struct job *job = support_core_job(core, &definition);
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct ledger_claim *claims;
    size_t count;
    for (size_t i = 0; i < COUNT_OF(written); i++) {
        const struct attempts_key key = schedule_key(&core->schedule, job, &job->triggers[0],
                                                     core->self.wall_ms + written[i].second * 1000);
        const struct ledger_claim claim = schedule_claim_of(&core->schedule, job, &key, written[i].attempt);
        ledger_writer_claim(&core->ledger, job, &claim);
    }
    ledger_flush(&core->runs);
    assert_int_equal(envelope_parse(next_write(ENVELOPE_CLAIM)->envelope, &envelope), 0);
    assert_int_equal(ledger_claims_decode(envelope.body, &arena, &claims, &count), 0);
    assert_int_equal(count, COUNT_OF(counts));
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(claims[i].count, counts[i]);
        assert_int_equal(claims[i].step_ms, counts[i] > 1 ? 1000 : 0);
    }
}

static void large_batch_is_split_into_several_records(void **state)
{
    (void)state;
    struct job *job = job_called("backup");
    for (int64_t minute = 1; minute <= LIMIT_LEDGER_ITEM_COUNT_MAX + 1; minute++) {
        const struct ledger_claim claim = claim_of(job, minute);
        ledger_writer_claim(&core->ledger, job, &claim);
    }
    ledger_flush(&core->runs);
    assert_non_null(next_write(ENVELOPE_CLAIM));
    assert_non_null(next_write(ENVELOPE_CLAIM));
    assert_null(next_write(ENVELOPE_CLAIM));
    assert_int_equal(core->ledger.writer.claim_capacity, 0); // the buffer is freed after the flush
}

static void result_is_acknowledged_with_the_write_containing_it(void **state)
{
    (void)state;
    struct job *job = job_called("backup");
    const struct ledger_claim claim = claim_of(job, 1);
    const struct attempts_key key = attempts_key_of(&claim.occurrence, claim.occurrence.due_ms);
    const struct jobs_pending pending = {.key = key, .attempt = 1};
    support_core_launch(core, job, pending);
    runs_end(&core->runs, runs_find(&core->runs, &claim.run));
    runs_result_queued(&core->runs, &claim.run);
    const struct ledger_result result = result_of(&claim, "");
    ledger_writer_write_result(&core->ledger, &result);
    ledger_writer_claim(&core->ledger, job, &claim);
    ledger_flush(&core->runs);
    assert_int_equal(core->runs.finished[0]->ticket, next_write(ENVELOPE_RESULT)->ticket);
}

// One record can go to only a limited number of replicas. Here 24 nodes store the jobs, with three replicas
// per job.
static void records_are_sent_to_every_replica_of_each_job(void **state)
{
    (void)state;
    enum { NODE_COUNT = 24, JOB_COUNT = 24 };
    struct node_id nodes[NODE_COUNT];
    size_t expected = 0, sent = 0, records = 0;
    for (uint8_t i = 0; i < NODE_COUNT; i++)
        nodes[i] = support_core_add_peer(core, (uint8_t)(SUPPORT_NODE + 1 + i), NULL);
    for (size_t i = 0; i < JOB_COUNT; i++) {
        char name[8];
        snprintf(name, sizeof name, "job-%zu", i);
        struct job *job = job_called(name);
        const struct ledger_claim claim = claim_of(job, 1);
        ledger_writer_claim(&core->ledger, job, &claim);
    }
    ledger_flush(&core->runs);
    for (size_t i = 0; i < core->ledger.replication.count; i++) {
        expected += core->ledger.replication.items[i].holder_count;
        assert_in_range(core->ledger.replication.items[i].holder_count, 2, REPLICATION_HOLDER_MAX);
    }
    for (size_t i = 0; i < NODE_COUNT; i++)
        sent += support_core_count_sent(core, &nodes[i], MESSAGE_STORE);
    assert_int_equal(sent, expected);
    while (next_write(ENVELOPE_CLAIM))
        records++;
    assert_in_range(records, 2, JOB_COUNT / 2); // more than one record, but fewer than one per job
    for (size_t i = 0; i < core->jobs.count; i++) {
        const char *name = core->jobs.items[i]->name;
        struct node_id holders[REPLICATION_HOLDER_MAX];
        size_t count = replication_find_holders(&core->ledger, name, holders);
        for (size_t k = 0; k < count; k++)
            assert_true(support_core_count_sent(core, &holders[k], MESSAGE_STORE) > 0);
    }
}

// Simulates a step in which a run ends. Returns true if results were signed in that step.
static bool end_run(struct job *job, int64_t minute)
{
    const struct ledger_claim claim = claim_of(job, minute);
    const struct ledger_result result = result_of(&claim, "");
    assert_false(coalesce_result(&core->runs, job, &result));
    ledger_writer_write_result(&core->ledger, &result);
    ledger_flush_step(&core->runs);
    return next_write(ENVELOPE_RESULT) != NULL;
}

static void queue_one_run(struct job *job)
{
    schedule_run_request(&core->schedule, job, &(struct hash){{7}}, 0);
    schedule_wake(&core->schedule, job);
    ledger_flush_step(&core->runs);
}

static void consecutive_results_are_batched_while_runs_are_queued(void **state)
{
    (void)state;
    struct job *job = job_called("backup");
    size_t count = 0;
    assert_true(end_run(job, 1) && end_run(job, 2));
    queue_one_run(job);
    for (int i = 0; i <= 2 * LIMIT_LEDGER_ITEM_COUNT_MAX; i++)
        count += end_run(job, 3 + i);
    assert_int_equal(count, 2);
    assert_int_equal(timer_expiry_ms(&core->self.timers, &core->runs.batch_timer),
                     core->self.now_ms + LEDGER_FLUSH_BATCH_MS);
    support_core_advance(core, LEDGER_FLUSH_BATCH_MS);
    ledger_flush_step(&core->runs);
    assert_non_null(next_write(ENVELOPE_RESULT));
    assert_true(timer_expiry_ms(&core->self.timers, &core->runs.batch_timer) == UINT64_MAX);
    support_core_advance(core, LEDGER_FLUSH_BATCH_MS);
    assert_true(end_run(job, 1000)); // no recent result precedes this one, so it is signed at once
}

static void needed_results_are_not_delayed(void **state)
{
    (void)state;
    struct job *job = job_called("backup");
    queue_one_run(job_called("report"));
    assert_true(end_run(job, 1) && !end_run(job, 2));
    coalesce_write_all(&core->runs); // as at agent shutdown
    ledger_flush_step(&core->runs);
    assert_non_null(next_write(ENVELOPE_RESULT));
    FORCE(job->ownership.role) = OWNER_STATE_NONE;
    assert_true(end_run(job, 3));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(a_claim_is_known_as_soon_as_it_is_written),
        SUPPORT_CORE_TEST(writer_copies_borrowed_data),
        SUPPORT_CORE_TEST(claims_of_one_step_form_one_valid_record),
        SUPPORT_CORE_TEST(claims_for_consecutive_coming_due_times_form_blocks),
        SUPPORT_CORE_TEST(large_batch_is_split_into_several_records),
        SUPPORT_CORE_TEST(result_is_acknowledged_with_the_write_containing_it),
        SUPPORT_CORE_TEST(records_are_sent_to_every_replica_of_each_job),
        SUPPORT_CORE_TEST(consecutive_results_are_batched_while_runs_are_queued),
        SUPPORT_CORE_TEST(needed_results_are_not_delayed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
