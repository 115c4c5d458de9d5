// test_ledger_flush.c - what a step wrote about due times: signed as few records, told to all that keep them.
#include "node/core/run/ledger_flush.h"
#include "node/core/schedule/launch.h"
#include "proto/arena.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

static struct support_room *const room = &support_room_fixture;

static struct job *job_called(const char *name)
{
    const struct definition definition = support_definition(name);
    return support_room_job(room, &definition);
}

static struct ledger_claim claim_of(struct job *job, int64_t minute)
{
    const struct known_key key =
        schedule_key(&room->schedule, job, &job->triggers[0], SUPPORT_WALL_MS + minute * MINUTE_MS);
    return schedule_claim_of(&room->schedule, job, &key, 1);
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
    while ((effect = support_room_next(room, EFFECT_STORE)))
        if (effect->is.write.kind == EFFECT_WRITE_LEDGER && effect->is.write.record_kind == kind)
            return &effect->is.write;
    return NULL;
}

static void a_claim_is_known_as_soon_as_it_is_written(void **state)
{
    (void)state;
    struct job *job = job_called("backup");
    const struct ledger_claim claim = claim_of(job, 1);
    ledger_writer_claim(&room->ledger, job, &claim);
    assert_int_equal(job->known.count, 1);
    assert_null(support_room_next(room, EFFECT_STORE));
}

static void the_writer_keeps_what_it_was_told_in_passing(void **state)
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
    ledger_writer_write_result(&room->ledger, &result);
    memset(reason, 'x', strlen(reason));
    late_ms[0] = took_ms[0] = 9;
    const struct ledger_result *kept = &room->ledger.writer.results[0];
    assert_string_equal(kept->reason, "exit 3");
    assert_int_equal(kept->late_ms[0], 1);
    assert_int_equal(kept->took_ms[0], 2);
}

static void all_claims_of_a_step_are_one_record_that_holds(void **state)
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
        ledger_writer_claim(&room->ledger, job, &claim);
    }
    ledger_flush(&room->runs);
    const struct effect_write *write = next_write(ENVELOPE_CLAIM);
    assert_int_equal(envelope_parse(write->envelope, &envelope), 0);
    assert_int_equal(envelope_verify(&envelope, &room->self.fleet, &room->self.signer.key, &id), 0);
    assert_memory_equal(&id.hash, &write->record, sizeof write->record);
    assert_int_equal(ledger_claims_decode(envelope.body, &arena, &claims, &count), 0);
    assert_int_equal(count, 5);
    assert_null(next_write(ENVELOPE_CLAIM));
    arena_deinit(&arena);
    ledger_flush(&room->runs); // once
    assert_null(next_write(ENVELOPE_CLAIM));
}

static void more_than_a_record_takes_are_several(void **state)
{
    (void)state;
    struct job *job = job_called("backup");
    for (int64_t minute = 1; minute <= LIMIT_LEDGER_ITEM_COUNT_MAX + 1; minute++) {
        const struct ledger_claim claim = claim_of(job, minute);
        ledger_writer_claim(&room->ledger, job, &claim);
    }
    ledger_flush(&room->runs);
    assert_non_null(next_write(ENVELOPE_CLAIM));
    assert_non_null(next_write(ENVELOPE_CLAIM));
    assert_null(next_write(ENVELOPE_CLAIM));
    assert_int_equal(room->ledger.writer.claim_capacity, 0); // and their memory is given back
}

static void a_result_is_acknowledged_with_the_write_it_stands_in(void **state)
{
    (void)state;
    struct job *job = job_called("backup");
    const struct ledger_claim claim = claim_of(job, 1);
    const struct known_key key = known_key_of(&claim.occurrence, claim.occurrence.due_ms);
    const struct jobs_pending pending = {.key = key, .attempt = 1};
    launch_run(&room->schedule, job, &pending);
    runs_end(&room->runs, runs_find(&room->runs, &claim.run));
    runs_result_is_booked(&room->runs, &claim.run);
    const struct ledger_result result = result_of(&claim, "");
    ledger_writer_write_result(&room->ledger, &result);
    ledger_writer_claim(&room->ledger, job, &claim);
    ledger_flush(&room->runs);
    assert_int_equal(room->runs.ends[0]->ticket, next_write(ENVELOPE_RESULT)->ticket);
}

// A record names at most so many nodes that keep it; 24 nodes keep these jobs, three each.
static void each_keeper_of_each_job_is_told(void **state)
{
    (void)state;
    enum { NODE_COUNT = 24, JOB_COUNT = 24 };
    struct node_id nodes[NODE_COUNT];
    size_t expected = 0, told = 0, records = 0;
    for (uint8_t i = 0; i < NODE_COUNT; i++)
        nodes[i] = support_room_meet(room, (uint8_t)(SUPPORT_NODE + 1 + i), NULL);
    for (size_t i = 0; i < JOB_COUNT; i++) {
        char name[8];
        snprintf(name, sizeof name, "job-%zu", i);
        struct job *job = job_called(name);
        const struct ledger_claim claim = claim_of(job, 1);
        ledger_writer_claim(&room->ledger, job, &claim);
    }
    ledger_flush(&room->runs);
    for (size_t i = 0; i < room->ledger.replication.count; i++) {
        expected += room->ledger.replication.items[i].holder_count;
        assert_in_range(room->ledger.replication.items[i].holder_count, 2, REPLICATION_HOLDER_MAX);
    }
    for (size_t i = 0; i < NODE_COUNT; i++)
        told += support_room_count_said(room, &nodes[i], MESSAGE_KEEP);
    assert_int_equal(told, expected);
    while (next_write(ENVELOPE_CLAIM))
        records++;
    assert_in_range(records, 2, JOB_COUNT / 2); // not all in one, nor one each
    for (size_t i = 0; i < room->jobs.count; i++) {
        const char *name = room->jobs.items[i]->name;
        struct node_id holders[REPLICATION_HOLDER_MAX];
        size_t count = replication_find_holders(&room->ledger, &name, 1, holders);
        for (size_t k = 0; k < count; k++)
            assert_true(support_room_count_said(room, &holders[k], MESSAGE_KEEP) > 0);
    }
}

// A step in which a run ends. True: results were signed in it.
static bool end_run(struct job *job, int64_t minute)
{
    const struct ledger_claim claim = claim_of(job, minute);
    const struct ledger_result result = result_of(&claim, "");
    assert_false(coalesce_end(&room->runs, job, &result));
    ledger_writer_write_result(&room->ledger, &result);
    ledger_flush_step(&room->runs);
    return next_write(ENVELOPE_RESULT) != NULL;
}

static void let_one_wait(struct job *job)
{
    schedule_order(&room->schedule, job, &(struct hash){{7}}, 0);
    schedule_wake(&room->schedule, job);
    ledger_flush_step(&room->runs);
}

static void results_that_follow_each_other_are_signed_together_while_runs_wait(void **state)
{
    (void)state;
    struct job *job = job_called("backup");
    size_t count = 0;
    assert_true(end_run(job, 1) && end_run(job, 2));
    let_one_wait(job);
    for (int i = 0; i <= 2 * LIMIT_LEDGER_ITEM_COUNT_MAX; i++)
        count += end_run(job, 3 + i);
    assert_int_equal(count, 2);
    assert_int_equal(ledger_flush_deadline_ms(&room->runs), room->self.now_ms + LEDGER_FLUSH_GATHER_MS);
    support_room_pass(room, LEDGER_FLUSH_GATHER_MS);
    ledger_flush_step(&room->runs);
    assert_non_null(next_write(ENVELOPE_RESULT));
    assert_true(ledger_flush_deadline_ms(&room->runs) == UINT64_MAX);
    support_room_pass(room, LEDGER_FLUSH_GATHER_MS);
    assert_true(end_run(job, 1000)); // it follows none
}

static void no_result_waits_that_somebody_needs(void **state)
{
    (void)state;
    struct job *job = job_called("backup");
    let_one_wait(job_called("report"));
    assert_true(end_run(job, 1) && !end_run(job, 2));
    coalesce_write_all(&room->runs); // as when the agent is stopped
    ledger_flush_step(&room->runs);
    assert_non_null(next_write(ENVELOPE_RESULT));
    job->tenure.role = TENURE_NOT_MINE;
    assert_true(end_run(job, 3));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(a_claim_is_known_as_soon_as_it_is_written),
        SUPPORT_ROOM_TEST(the_writer_keeps_what_it_was_told_in_passing),
        SUPPORT_ROOM_TEST(all_claims_of_a_step_are_one_record_that_holds),
        SUPPORT_ROOM_TEST(more_than_a_record_takes_are_several),
        SUPPORT_ROOM_TEST(a_result_is_acknowledged_with_the_write_it_stands_in),
        SUPPORT_ROOM_TEST(each_keeper_of_each_job_is_told),
        SUPPORT_ROOM_TEST(results_that_follow_each_other_are_signed_together_while_runs_wait),
        SUPPORT_ROOM_TEST(no_result_waits_that_somebody_needs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
