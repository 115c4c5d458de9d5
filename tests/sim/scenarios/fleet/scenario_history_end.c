// scenario_history_end.c - queries say where pruned history ends, and the size limit spares short histories.
#include "node/core/jobs/replication/anti_entropy.h"
#include "node/io/store/prune_storage.h"
#include "proto/reason/reason.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"

#include <string.h>

static const char TEN[] = "2026-09-22 10:00:00";
static const struct sim_job BEAT = {.name = "beat", .every_ms = SECONDS(30), .work = {"for=100"}};

// Prunes as the real store does. The simulated disk never prunes on its own.
static void prune(struct sim_node *node, int64_t before_ms, uint32_t keep_runs)
{
    struct prune_task task;
    assert_int_equal(prune_plan(&node->disk.database, "main/beat", before_ms, keep_runs, &task), 0);
    while (!prune_is_done(&task))
        assert_int_equal(prune_step(&node->disk.database, &task), 0);
}

// Returns what the answer says about the end of the history: the reason of `why`, or that of the last reply.
static struct reason ask(struct sim_node *node, struct control_request request)
{
    struct reason found = {0};
    request.job = request.job ? request.job : "main/beat";
    request.run = request.run ? request.run : "";
    struct sim_answer *answer = sim_client_request(node->sim, node, &request);
    for (size_t i = 0; i < answer->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply;
        sim_answer_get(answer, i, &arena, &reply);
        if (reply.kind == CONTROL_REPLY_WHY)
            reason_append(&found, reply.is.why.reason);
    }
    if (request.kind != CONTROL_WHY)
        reason_copy(found.packed, sizeof found.packed,
                    request.kind == CONTROL_LOGS ? answer->text : answer->history_end.packed);
    sim_answer_free(answer);
    return found;
}

static void assert_ends(struct reason reason, const char *time, enum reason_code cause)
{
    assert_int_equal(reason_code(reason.packed), REASON_HISTORY_ENDS);
    assert_int_equal(reason_number(reason.packed, "until"), scenario_time(time));
    assert_true(reason_find(reason.packed, cause));
}

static void every_node_says_where_history_ends(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 5, TEN);
    const int64_t early_ms = scenario_time("2026-09-22 10:02:00");
    scenario_define(sim->nodes[0], &BEAT);
    scenario_until(sim, "2026-09-22 10:20:15");
    assert_string_equal(
        ask(sim->nodes[0], (struct control_request){.kind = CONTROL_RUNS, .limit = 99}).packed, "");
    for (size_t i = 0; i < sim->node_count; i++)
        prune(sim->nodes[i], 0, 10);
    for (size_t i = 0; i < sim->node_count; i++) { // two of them are no replicas
        struct sim_node *node = sim->nodes[i];
        const struct control_request requests[] = {{.kind = CONTROL_WHY, .at_ms = early_ms},
                                                   {.kind = CONTROL_RUNS, .since_ms = early_ms},
                                                   {.kind = CONTROL_RUNS, .job = "", .duplicates = true},
                                                   {.kind = CONTROL_RUNS, .job = "", .run = "abcdef"}};
        for (size_t k = 0; k < COUNT_OF(requests); k++)
            assert_ends(ask(node, requests[k]), "2026-09-22 10:15:00", REASON_PRUNED_BY_COUNT);
        const struct control_request logs = {.kind = CONTROL_LOGS, .job = "", .run = "abcdef"};
        assert_non_null(strstr(ask(node, logs).packed, "keep.runs"));
        assert_string_equal(ask(node, (struct control_request){.kind = CONTROL_RUNS, .limit = 5}).packed, "");
        const struct control_request recent = {.kind = CONTROL_RUNS,
                                               .since_ms = early_ms + (int64_t)MINUTES(15)};
        assert_string_equal(ask(node, recent).packed, "");
    }
    for (size_t i = 0; i < sim->node_count; i++)
        prune(sim->nodes[i], scenario_time("2026-09-22 10:18:10"), 10);
    assert_ends(ask(sim->nodes[0], (struct control_request){.kind = CONTROL_WHY, .at_ms = early_ms}),
                "2026-09-22 10:18:00", REASON_PRUNED_BY_AGE);
    scenario_end(sim);
}

static int64_t number_of(struct sim_node *node, const char *sql)
{
    int64_t number = 0;
    assert_int_equal(database_number(&node->disk.database, sql, NULL, &number), 0);
    return number;
}

static void size_limit_shortens_the_longest_history_for_good(void **state)
{
    (void)state;
    static const char BEATS[] = "SELECT COUNT(*) FROM item WHERE job = 'main/beat'";
    static const char OUTPUT[] = "SELECT COUNT(*) FROM segment";
    struct sim *sim = scenario_begin(2, 2, TEN);
    struct sim_node *small = sim->nodes[0];
    uint64_t dropped = 0;
    scenario_define(small, &(struct sim_job){.name = "rare", .every_ms = HOURS(1), .work = {"say=100"}});
    scenario_until(sim, "2026-09-22 11:00:10");
    scenario_define(small, &(struct sim_job){.name = "beat", .every_ms = SECONDS(10), .work = {"for=100"}});
    scenario_until(sim, "2026-09-22 12:30:05");
    const int64_t before = number_of(small, BEATS), output = number_of(small, OUTPUT);
    const uint64_t size_bytes = (uint64_t)number_of(small, "PRAGMA page_count") * DATABASE_PAGE_SIZE;
    struct prune_progress progress = {0};
    do
        assert_int_equal(prune_sweep(&small->disk.database, &progress, size_bytes, &dropped), 0);
    while (progress.is_unfinished);
    const int64_t after = number_of(small, BEATS);
    assert_in_range(after, 200, before - 100);
    assert_int_equal(number_of(small, "SELECT COUNT(*) FROM item WHERE job = 'main/rare'"), 4);
    assert_int_equal(number_of(small, OUTPUT), output);
    const struct control_request request = {.kind = CONTROL_RUNS, .limit = 1000, .local = true};
    assert_true(reason_find(ask(small, request).packed, REASON_PRUNED_BY_SIZE));
    sim_node_kill(sim->nodes[1]); // after a restart, the other replica offers all that it has
    sim_node_start(sim->nodes[1]);
    sim_run(sim, MINUTES(1));
    assert_in_range(number_of(small, BEATS), after, after + 20);
    scenario_end(sim);
}

static void assert_not_copied(struct sim_node *node, struct control_request request, int64_t until_ms)
{
    const struct reason reason = ask(node, request);
    assert_int_equal(reason_code(reason.packed), REASON_HISTORY_NOT_COPIED);
    assert_int_equal(reason_number(reason.packed, "until"), until_ms);
}

// The replica misses more runs than a catch-up copies, and then is the only node left.
static void replica_says_which_history_it_did_not_receive(void **state)
{
    (void)state;
    static const char COUNT[] = "SELECT COUNT(*) FROM item";
    struct sim *sim = scenario_begin(3, 2, TEN);
    struct sim_node *full = sim->nodes[0], *late = sim->nodes[1];
    const struct control_request why = {.kind = CONTROL_WHY, .at_ms = scenario_time("2026-09-22 10:02:00")};
    scenario_define(full, &(struct sim_job){.name = "beat",
                                            .every_ms = SECONDS(10),
                                            .not_after_ms = scenario_time("2026-09-22 22:00:00"),
                                            .work = {"for=100"}});
    sim_run(sim, MINUTES(1));
    sim_node_power_cut(late);
    scenario_until(sim, "2026-09-22 22:01:00");
    sim_node_switch_on(late);
    sim_run(sim, MINUTES(2));
    const int64_t count = number_of(late, COUNT);
    assert_in_range(count, ANTI_ENTROPY_ITEM_COUNT_MAX, number_of(full, COUNT) - 100);
    for (size_t i = 0; i < sim->node_count; i++) { // the different ends do not keep the nodes comparing
        const struct sim_inspect_node node = sim_inspect_node(sim->nodes[i]);
        assert_false(node.is_repair_wanted || node.is_repairing);
    }
    assert_string_equal(
        ask(full, (struct control_request){.kind = CONTROL_RUNS, .since_ms = why.at_ms, .local = true})
            .packed,
        "");
    sim_node_power_cut(full);
    sim_run(sim, MINUTES(1));
    const int64_t until_ms =
        number_of(late, "SELECT MIN(last) FROM item WHERE last > (SELECT MIN(last) FROM item) + 120000") -
        (int64_t)SECONDS(10);
    assert_not_copied(late, why, until_ms);
    assert_not_copied(late, (struct control_request){.kind = CONTROL_RUNS, .failed = true, .limit = 10},
                      until_ms);
    assert_string_equal(ask(late, (struct control_request){.kind = CONTROL_RUNS, .limit = 5}).packed, "");
    assert_int_equal(number_of(late, COUNT), count); // nothing was recorded as missed
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_node_says_where_history_ends),
        cmocka_unit_test(size_limit_shortens_the_longest_history_for_good),
        cmocka_unit_test(replica_says_which_history_it_did_not_receive),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
