// test_fanout.c - tests fan-out runs: their tasks are claimed, and the run's result is derived from the task
// results.
#include "gossip/gossip.h"
#include "node/core/requests/ingest/ledger_apply.h"
#include "node/core/scheduling/scheduler/fanout.h"
#include "proto/reason/reason.h"
#include "proto/record/authority_records.h"
#include "proto/record/member_records.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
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

// Adds a live node. Its key is made up, so none of its records is signed.
static void add_node(unsigned number)
{
    static const struct address address = {.ip = {192, 0, 2, 1}, .ip_size = 4, .port = 5289};
    const struct member_alive alive = {.generation = 1,
                                       .incarnation = 1,
                                       .slots = 4,
                                       .accepts_work = true,
                                       .clock_trusted = true,
                                       .addresses = &address,
                                       .address_count = 1};
    struct node_record node = {.node_key = {{(uint8_t)number, (uint8_t)(number >> 8), 1}},
                               .weight = 100,
                               .serial = 1,
                               .authority_number = authority_log_get_head(&core->self.authority).number};
    CLEANUP(buffer_deinit) struct buffer body = {0}, envelope = {0};
    snprintf(node.name, sizeof node.name, "w%u", number);
    node_record_encode(&node, &body);
    envelope_sign(&core->keys.alice, ENVELOPE_NODE, buffer_view(&body), &envelope);
    assert_int_equal(directory_add(&core->self.directory, &core->self.authority, buffer_view(&envelope)), 0);
    const struct gossip_record record = {
        .signer = node_id_of(&node.node_key), .envelope = buffer_view(&envelope), .from = core->self.id};
    assert_int_equal(gossip_add_alive(core->fleet.gossip, &record, &alive), 0);
}

static void deliver_success(struct ledger_claim claim)
{
    const struct event_row row = {.kind = EVENT_ROW_RESULT,
                                  .signer = claim.executor,
                                  .is.result = {.occurrence = claim.occurrence,
                                                .run = claim.run,
                                                .attempt = 1,
                                                .status = LEDGER_OK,
                                                .reason = "",
                                                .started_ms = core->self.wall_ms,
                                                .ended_ms = core->self.wall_ms,
                                                .count = 1,
                                                .generation = 1,
                                                .definition = claim.definition}};
    ledger_apply_row(&core->ingest, &row);
}

static void answer_roll_call(struct job *job)
{
    fanout_advance(&core->schedule, job);
    for (size_t i = 0; i < core->net.paths.count; i++)
        paths_on_answer(&core->net, &core->net.paths.items[i]->node);
    fanout_advance(&core->schedule, job);
}

// To profile it, set FANOUT_NODES, and FANOUT_PERCENT to the size of a batch (0 for single nodes).
static void rollout_reaches_each_of_thousands_of_nodes_once(void **state)
{
    (void)state;
    const char *nodes = getenv("FANOUT_NODES"), *percent = getenv("FANOUT_PERCENT");
    const unsigned count = nodes ? (unsigned)atoi(nodes) : 2500;
    for (unsigned i = 1; i < count; i++)
        add_node(i);
    struct job *job = begin((struct spread){
        .kind = SPREAD_ROLLING, .canary_count = 1, .batch_percent = percent ? (unsigned)atoi(percent) : 10});
    assert_int_equal(core->ledger.writer.claims[0].node_count, count);
    end_task(job, 1, LEDGER_OK); // the canary is this node
    for (size_t i = 0; i < count - 1; i++) {
        if (i == core->schedule.remote.count)
            answer_roll_call(job);
        assert_true(i < core->schedule.remote.count);
        support_core_advance(core, 1);
        deliver_success(core->schedule.remote.items[i].claim);
    }
    fanout_advance(&core->schedule, job);
    assert_int_equal(core->schedule.remote.count, count - 1);
    assert_result(LEDGER_OK, reason_text(reason_make(REASON_TASKS_OK, count, count, "nodes").packed).text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(shards_are_claimed_once_and_the_last_one_ends_the_run),
        SUPPORT_CORE_TEST(rollout_reaches_each_of_thousands_of_nodes_once),
        SUPPORT_CORE_TEST(task_without_an_available_node_is_missed),
        SUPPORT_CORE_TEST(takeover_reply_cannot_turn_own_claim_into_a_fan_out_run),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
