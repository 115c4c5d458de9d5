// test_fanout.c - tests fan-out runs: their tasks are claimed, and the run's result is derived from the task
// results.
#include "node/core/scheduler/fanout.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct support_core *const core = &support_core_fixture;

// Starts a fan-out run and returns its job. This is the only node, so all tasks are queued here.
static struct job *begin(struct spread parts)
{
    struct definition definition = support_definition("work");
    definition.fanout = parts;
    struct job *job = support_core_job(core, &definition);
    const struct ledger_claim claim = support_core_claim(core, job, SUPPORT_WALL_MS, &core->self.id);
    const struct attempts_key key = attempts_key_of(&claim.occurrence, SUPPORT_WALL_MS);
    fanout_begin(job, &key);
    fanout_advance(&core->schedule, job);
    return job;
}

static void end_task(struct job *job, size_t index, enum ledger_status status)
{
    assert_int_equal(core->ledger.writer.result_count, 0);
    support_core_end(core, job, &core->ledger.writer.claims[index], status);
    fanout_advance(&core->schedule, job);
}

static void assert_result(enum ledger_status status, const char *reason)
{
    assert_int_equal(core->ledger.writer.result_count, 1);
    assert_string_equal(reason_text(core->ledger.writer.results[0].reason).text, reason);
    assert_int_equal(core->ledger.writer.results[0].status, status);
}

static void shards_are_claimed_once_and_the_last_one_ends_the_run(void **state)
{
    (void)state;
    struct job *job = begin((struct spread){.kind = SPREAD_SHARDS, .count = 3});
    end_task(job, 0, LEDGER_FAILED);
    end_task(job, 2, LEDGER_OK);
    end_task(job, 1, LEDGER_SKIPPED);
    assert_int_equal(core->ledger.writer.claim_count, 3);
    assert_result(LEDGER_FAILED, "1 of 3 shards failed, 1 did not finish");
}

static void task_without_an_available_node_is_missed(void **state)
{
    (void)state;
    end_task(begin((struct spread){.kind = SPREAD_NODES, .count = 2}), 0, LEDGER_OK);
    assert_result(LEDGER_MISSED, "1 of 2 nodes did not finish");
}

static void takeover_reply_cannot_turn_own_claim_into_a_fan_out_run(void **state)
{
    (void)state;
    const struct definition definition = support_definition("work");
    struct job *job = support_core_job(core, &definition);
    const struct ledger_claim claim = support_core_claim(core, job, SUPPORT_WALL_MS, &core->self.id);
    attempts_mark_running(&job->attempts, &claim.run, &job->ownership.epoch);
    assert_int_equal(schedule_count_active(&core->schedule, job), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(shards_are_claimed_once_and_the_last_one_ends_the_run),
        SUPPORT_CORE_TEST(task_without_an_available_node_is_missed),
        SUPPORT_CORE_TEST(takeover_reply_cannot_turn_own_claim_into_a_fan_out_run),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
