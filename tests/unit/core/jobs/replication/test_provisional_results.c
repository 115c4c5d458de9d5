// test_provisional_results.c - tests provisional results, which the executor has not written yet: replicas
// hold them in memory and write them when needed.
#include "node/core/jobs/replication/provisional_results.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define SECOND_MS 1000LL

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;

static struct ledger_result result_at(const char *job, int64_t second)
{
    int64_t due_ms = SUPPORT_WALL_MS + second * SECOND_MS;
    struct ledger_result result = {
        .occurrence = {.incarnation = 1, .schedule_version = 1, .due_ms = due_ms},
        .run = {{(uint8_t)second, (uint8_t)(second >> 8)}},
        .attempt = 1,
        .status = LEDGER_OK,
        .reason = "",
        .started_ms = due_ms,
        .ended_ms = due_ms,
        .count = 1,
        .generation = 1,
    };
    strcpy(result.occurrence.job, job);
    return result;
}

static void add(void *ledger, const struct event_row *row)
{
    provisional_add(ledger, row);
}

static void forget(void *ledger, const struct event_row *row)
{
    provisional_forget(ledger, row);
}

static void receive(uint8_t number, const struct ledger_result *result,
                    void (*each)(void *ledger, const struct event_row *row))
{
    support_core_read(core, number, result, each, &core->ledger);
}

static size_t count_written(void)
{
    const struct effect *effect;
    size_t count = 0;
    while ((effect = support_core_next(core, EFFECT_STORE)))
        count += effect->is.write.kind == EFFECT_WRITE_LEDGER && effect->is.write.is_foreign;
    return count;
}

static void range_result_replaces_the_provisional_ones_it_covers(void **state)
{
    (void)state;
    static const uint32_t late_ms[3] = {0}, took_ms[3] = {0};
    (void)support_core_add_peer(core, OTHER, NULL);
    for (int64_t second = 1; second <= 5; second++) {
        const struct ledger_result result = result_at("main/poll", second);
        receive(OTHER, &result, add);
        receive(OTHER, &result, add); // a duplicate is stored only once
    }
    assert_int_equal(core->ledger.provisional.count, 5);
    struct ledger_result range = result_at("main/poll", 1);
    range.count = 4;
    range.step_ms = SECOND_MS;
    range.late_ms = late_ms;
    range.took_ms = took_ms;
    receive(OTHER, &range, forget);
    assert_int_equal(core->ledger.provisional.count, 1);
    support_core_advance(core, PROVISIONAL_MS);
    support_core_run_timers(core);
    assert_int_equal(count_written(), 1);
    assert_int_equal(core->ledger.provisional.count, 0);
}

static void only_an_equivalent_result_by_the_same_signer_replaces_one(void **state)
{
    (void)state;
    (void)support_core_add_peer(core, OTHER, NULL);
    (void)support_core_add_peer(core, OTHER + 1, NULL);
    const struct ledger_result result = result_at("main/poll", 1), other = result_at("main/other", 1);
    struct ledger_result lost = result;
    receive(OTHER, &result, add);
    lost.status = LEDGER_LOST; // after a power failure the executor knows only its claim
    lost.reason = "the power failed";
    receive(OTHER, &lost, forget);
    receive(OTHER + 1, &result, forget);
    receive(OTHER, &other, forget);
    assert_int_equal(core->ledger.provisional.count, 1);
    receive(OTHER, &result, forget);
    assert_int_equal(core->ledger.provisional.count, 0);
}

static void results_of_a_departed_node_are_written_at_once(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    const struct ledger_result result = result_at("main/poll", 1);
    receive(OTHER, &result, add);
    support_core_run_timers(core);
    assert_int_equal(count_written(), 0);
    support_core_lose(core, &other);
    provisional_recheck(&core->ledger);
    support_core_advance(core, 1000);
    support_core_run_timers(core);
    assert_int_equal(count_written(), 1);
}

static void takeover_writes_the_provisional_results_of_the_job(void **state)
{
    (void)state;
    (void)support_core_add_peer(core, OTHER, NULL);
    for (int64_t second = 1; second <= 3; second++) {
        const struct ledger_result poll = result_at("main/poll", second), other = result_at("main/b", second);
        receive(OTHER, &poll, add);
        receive(OTHER, &other, add);
    }
    provisional_write_job(&core->ledger, "main/poll");
    assert_int_equal(count_written(), 3);
    assert_int_equal(core->ledger.provisional.count, 3);
}

static void oldest_result_is_written_when_the_table_is_full(void **state)
{
    (void)state;
    (void)support_core_add_peer(core, OTHER, NULL);
    struct event_row row = {.kind = EVENT_ROW_SKIP, .envelope = bytes_of_text("x")};
    for (uint32_t i = 0; i <= PROVISIONAL_COUNT_MAX; i++) {
        memcpy(row.record.b, &i, sizeof i);
        provisional_add(&core->ledger, &row);
    }
    assert_int_equal(core->ledger.provisional.count, PROVISIONAL_COUNT_MAX);
    const struct effect *effect = support_core_next(core, EFFECT_STORE);
    assert_memory_equal(&effect->is.write.record, &(struct hash){{0}}, sizeof(struct hash));
}

static void provisional_results_are_sent_only_to_replicas(void **state)
{
    (void)state;
    const struct definition definition = support_definition("poll");
    const struct job *job = support_core_job(core, &definition);
    struct node_id others[4];
    struct owner_rank rank;
    size_t sent = 0;
    // No other node exists yet
    provisional_send(&core->ledger, ENVELOPE_RESULT, bytes_of_text("x"), job->name);
    for (uint8_t i = 0; i < COUNT_OF(others); i++)
        others[i] = support_core_add_peer(core, (uint8_t)(OTHER + i), NULL);
    provisional_send(&core->ledger, ENVELOPE_RESULT, bytes_of_text("x"), job->name);
    owner_rank(&core->jobs, job, NULL, 0, &rank);
    for (size_t i = 0; i < COUNT_OF(others); i++)
        sent += support_core_count_sent(core, &others[i], MESSAGE_PROVISIONAL);
    for (size_t i = 0; i < rank.count; i++)
        if (!node_id_equal(&rank.nodes[i], &core->self.id)) {
            assert_int_equal(support_core_count_sent(core, &rank.nodes[i], MESSAGE_PROVISIONAL), 1);
            sent--;
        }
    assert_int_equal(sent, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(range_result_replaces_the_provisional_ones_it_covers),
        SUPPORT_CORE_TEST(only_an_equivalent_result_by_the_same_signer_replaces_one),
        SUPPORT_CORE_TEST(results_of_a_departed_node_are_written_at_once),
        SUPPORT_CORE_TEST(takeover_writes_the_provisional_results_of_the_job),
        SUPPORT_CORE_TEST(oldest_result_is_written_when_the_table_is_full),
        SUPPORT_CORE_TEST(provisional_results_are_sent_only_to_replicas),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
