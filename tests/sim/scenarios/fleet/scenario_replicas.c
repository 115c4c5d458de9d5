// scenario_replicas.c - ledger records reach a job's replicas when nodes join, leave or lose data.
#include "tests/sim/invariants/sim_replicas.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"

#include "node/io/store/prune_storage.h"
#include "proto/local/control_protocol.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"

#include <sqlite3.h>
#include <stdio.h>

static const struct sim_job beat = {.name = "beat", .every_ms = SECONDS(15), .work = {"for=300"}};

static void assert_replicated(struct sim *sim, const char *job)
{
    for (size_t i = 0; i < sim->node_count; i++)
        if (sim_node_is_up(sim->nodes[i]))
            sim_replicas_check(sim, sim->nodes[i], job);
    assert_string_equal(sim->failure, "");
}

static struct sim_node *replica(struct sim *sim, const char *job, size_t place)
{
    for (size_t up = 0; up < sim->node_count; up++) {
        struct sim_node *found =
            sim_node_is_up(sim->nodes[up]) ? sim_inspect_replicas(sim->nodes[up], job).nodes[place] : NULL;
        if (found)
            return found;
    }
    return NULL;
}

static void successor_of_dead_replica_gets_history(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct sim *sim = scenario_begin(seed, 6, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &beat);
        sim_run(sim, MINUTES(3));
        assert_replicated(sim, "main/beat");
        for (size_t deaths = 0; deaths < 3; deaths++) { // eventually none of the original replicas is left
            sim_node_power_cut(replica(sim, "main/beat", 1 + deaths % 2));
            sim_run(sim, MINUTES(1));
            assert_replicated(sim, "main/beat");
        }
        scenario_all(replica(sim, "main/beat", 0), "beat", LEDGER_OK);
        scenario_end(sim);
    }
}

static void successor_of_departed_replica_gets_history(void **state)
{
    (void)state;
    const struct control_request leave = {.kind = CONTROL_LEAVE};
    struct sim *sim = scenario_begin(4, 5, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &beat);
    sim_run(sim, MINUTES(3));
    sim_answer_free(sim_client_request(sim, replica(sim, "main/beat", 1), &leave));
    sim_run(sim, MINUTES(1));
    assert_replicated(sim, "main/beat");
    sim_answer_free(sim_client_request(sim, replica(sim, "main/beat", 0), &leave));
    sim_run(sim, MINUTES(1));
    assert_replicated(sim, "main/beat");
    scenario_end(sim);
}

// The node was alone for a while, and a peer appears just before the node leaves for good.
static void leaving_node_transfers_its_history(void **state)
{
    (void)state;
    const struct control_request leave = {.kind = CONTROL_LEAVE};
    struct sim *sim = scenario_begin(8, 2, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &beat);
    sim_run(sim, SECONDS(5));
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, MINUTES(2));
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, SECONDS(1));
    sim_answer_free(sim_client_request(sim, sim->nodes[0], &leave));
    sim_run(sim, SECONDS(30));
    assert_false(sim_node_is_up(sim->nodes[0]));
    scenario_all(sim->nodes[1], "beat", LEDGER_OK);
    scenario_end(sim);
}

static void repaired_node_gets_its_own_records_back(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &beat);
    sim_run(sim, MINUTES(2));
    struct sim_node *owner = scenario_owner(sim, "beat");
    assert_non_null(owner);
    sim_disk_break(&owner->disk); // the owner's next record is stored only by its peers
    sim_run(sim, MINUTES(1));
    sim_disk_repair(&owner->disk);
    sim_node_kill(owner);
    sim_node_start(owner);
    sim_run(sim, MINUTES(1));
    assert_replicated(sim, "main/beat");
    scenario_end(sim);
}

static void result_after_job_deletion_is_replicated(void **state)
{
    (void)state;
    const struct sim_job slow = {.name = "slow", .every_ms = MINUTES(10), .work = {"for=90000"}};
    struct sim *sim = scenario_begin(6, 5, "2026-09-22 10:08:00");
    scenario_define(sim->nodes[0], &slow);
    scenario_until(sim, "2026-09-22 10:10:20");
    scenario_delete(sim->nodes[0], "slow");
    struct sim_node *gone = replica(sim, "main/slow", 1);
    sim_run(sim, SECONDS(20));
    sim_node_power_cut(gone);
    sim_run(sim, MINUTES(3));
    assert_replicated(sim, "main/slow");
    sim_node_switch_on(gone);
    sim_run(sim, MINUTES(1));
    assert_replicated(sim, "main/slow");
    assert_true(sim_check_last_start(sim, "slow")->is_acknowledged);
    scenario_end(sim);
}

// Nodes that joined after a job was deleted know only the deletion record.
static void new_node_replicates_history_of_deleted_jobs(void **state)
{
    (void)state;
    struct sim *sim = sim_new(7, 4, scenario_time("2026-09-22 10:00:00"));
    sim_fleet_make_late(sim->fleet, 2);
    sim_node_switch_on(sim->nodes[0]);
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, SECONDS(10));
    scenario_define(sim->nodes[0], &beat);
    sim_run(sim, MINUTES(2));
    scenario_delete(sim->nodes[0], "beat");
    sim_run(sim, MINUTES(1));
    for (size_t late = 2; late < 4; late++) {
        scenario_admit(sim->nodes[0], late);
        sim_node_switch_on(sim->nodes[late]);
    }
    sim_run(sim, MINUTES(1));
    assert_replicated(sim, "main/beat");
    scenario_end(sim);
}

// A disk is restored to a time before the job existed, so its node only ever receives the deletion.
static void nodes_agree_on_replicas_of_deleted_job(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 6, "2026-09-22 10:00:00");
    const struct sim_job pinned = {
        .name = "pinned", .every_ms = SECONDS(15), .node = "n2", .work = {"for=300"}};
    sim_disk_save(&sim->nodes[3]->disk);
    scenario_define(sim->nodes[0], &pinned);
    sim_run(sim, MINUTES(1));
    sim_node_power_cut(sim->nodes[3]);
    sim_disk_restore(&sim->nodes[3]->disk);
    scenario_delete(sim->nodes[0], "pinned");
    sim_run(sim, MINUTES(1));
    sim_node_switch_on(sim->nodes[3]);
    sim_run(sim, MINUTES(1));
    const struct sim_inspect_rank first = sim_inspect_replicas(sim->nodes[0], "main/pinned");
    for (size_t i = 1; i < sim->node_count; i++) {
        const struct sim_inspect_rank other = sim_inspect_replicas(sim->nodes[i], "main/pinned");
        assert_memory_equal(other.nodes, first.nodes, sizeof first.nodes);
    }
    assert_replicated(sim, "main/pinned");
    scenario_end(sim);
}

static void late_result_of_first_attempt_causes_no_extra_retry(void **state)
{
    (void)state;
    for (uint64_t seed = 11; seed <= 18; seed++) {
        const struct sim_job flaky = {.name = "flaky",
                                      .every_ms = SECONDS(10),
                                      .catch_up = DEFINITION_CATCH_UP_NONE,
                                      .retry_times = 1,
                                      .retry_delay_ms = 5000,
                                      .work = {"for=100", "exit=1"}};
        struct sim *sim = scenario_begin(seed, 2, "2026-09-22 10:00:00");
        scenario_define(sim->nodes[0], &flaky);
        sim_run(sim, SECONDS(5));
        sim_node_power_cut(sim->nodes[1]);
        sim_run(sim, MINUTES(2));
        sim_node_power_cut(sim->nodes[0]);
        sim_run(sim, SECONDS(30));
        sim_node_switch_on(sim->nodes[1]);
        sim_run(sim, MINUTES(1));
        sim_node_switch_on(sim->nodes[0]); // the node now reports the first attempt
        sim_run(sim, MINUTES(1));
        assert_int_equal(sim->check->duplicate_count, 0);
        assert_replicated(sim, "main/flaky");
        scenario_end(sim);
    }
}

// The history of over 40 due times needs few messages, because a node sends its records in batches.
static void history_query_needs_few_messages(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(9, 3, "2026-09-22 10:00:00");
    const struct sim_job often = {.name = "often", .every_ms = SECONDS(15), .work = {"for=300"}};
    scenario_define(sim->nodes[0], &often);
    sim_run(sim, MINUTES(12));
    uint64_t before = sim->net->stream_count;
    assert_in_range(scenario_count(sim->nodes[1], "often", LEDGER_OK), 40, 50);
    uint64_t messages = sim->net->stream_count - before;
    print_message("%llu messages\n", (unsigned long long)messages);
    assert_in_range(messages, 2, 20);
    scenario_end(sim);
}

static void drain(struct sim_node *node, bool undo)
{
    const struct control_request request = {.kind = CONTROL_DRAIN, .undo = undo, .now = true};
    sim_answer_free(sim_client_request(node->sim, node, &request));
}

static void briefly_removed_replica_catches_up(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(12, 5, "2026-09-22 10:00:00");
    const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(10), .work = {"for=300"}};
    scenario_define(sim->nodes[0], &tick);
    scenario_until(sim, "2026-09-22 10:00:36");
    struct sim_node *other = replica(sim, "main/tick", 1);
    for (size_t i = 0; i < 6; i++) {
        sim_run(sim, 1200); // due times are claimed two seconds ahead
        drain(other, false);
        sim_run(sim, 1300);
        drain(other, true);
        sim_run(sim, SECONDS(10) - 2500);
    }
    sim_run(sim, MINUTES(1));
    assert_ptr_equal(replica(sim, "main/tick", 1), other);
    assert_replicated(sim, "main/tick");
    scenario_end(sim);
}

// The executor is no longer a replica and can reach only one replica. It goes down right after sending the
// result to that replica.
static void record_sent_to_one_replica_reaches_the_others(void **state)
{
    (void)state;
    const struct sim_job slow = {.name = "slow", .every_ms = HOURS(1), .work = {"for=60000"}};
    struct sim *sim = scenario_begin(7, 5, "2026-09-22 10:59:50");
    scenario_define(sim->nodes[0], &slow);
    sim_run(sim, SECONDS(30));
    struct sim_node *executor = replica(sim, "main/slow", 0);
    assert_int_equal(executor->started_count, 1);
    drain(executor, false);
    sim_run(sim, SECONDS(15));
    unsigned others = 0;
    for (size_t i = 0; i < sim->node_count; i++)
        if (sim->nodes[i] != executor && sim->nodes[i] != replica(sim, "main/slow", 0))
            others |= 1u << i;
    scenario_partition(sim, 1u << executor->index, others);
    while (sim_inspect_count(executor, SIM_COUNT_RUNS))
        sim_run(sim, 1);
    sim_run(sim, 10);
    sim_node_power_cut(executor);
    sim_run(sim, MINUTES(2));
    assert_replicated(sim, "main/slow");
    scenario_all(replica(sim, "main/slow", 1), "slow", LEDGER_OK);
    scenario_end(sim);
}

static void late_node_gets_history_of_many_jobs(void **state)
{
    (void)state;
    enum { JOBS = 80 };
    static char names[JOBS][8];
    struct sim *sim = scenario_begin(21, 4, "2026-09-22 10:00:00");
    for (size_t i = 0; i < JOBS; i++) {
        snprintf(names[i], sizeof names[i], "job-%zu", i);
        const struct sim_job job = {
            .name = names[i], .every_ms = SECONDS(15), .anchor_ms = (int64_t)(i * 180), .work = {"for=100"}};
        scenario_define(sim->nodes[i % 4], &job);
    }
    sim_run(sim, MINUTES(1));
    sim_node_power_cut(sim->nodes[2]);
    sim_run(sim, MINUTES(4));
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, MINUTES(1));
    sim_node_switch_on(sim->nodes[2]);
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(1));
    for (size_t i = 0; i < JOBS; i++)
        assert_replicated(sim, sim_jobs_find(sim, names[i])->full);
    scenario_end(sim);
}

// A node wakes up and writes records for 60 jobs at once, which have more replicas than one record can list.
static void batched_records_reach_all_replicas(void **state)
{
    (void)state;
    enum { JOBS = 60 };
    static char names[JOBS][8];
    struct sim *sim = scenario_begin(22, 30, "2026-09-22 10:00:00");
    for (size_t i = 0; i < JOBS; i++) {
        snprintf(names[i], sizeof names[i], "job-%zu", i);
        const struct sim_job job = {
            .name = names[i], .every_ms = MINUTES(1), .node = "n1", .work = {"for=100"}};
        scenario_define(sim->nodes[0], &job);
    }
    sim_run(sim, MINUTES(3));
    for (size_t i = 0; i < JOBS; i++)
        assert_replicated(sim, sim_jobs_find(sim, names[i])->full);
    scenario_end(sim);
}

static int64_t query_disk(struct sim_node *node, const char *question)
{
    sqlite3_stmt *statement;
    sqlite3 *connection = node->disk.database.connection;
    assert_int_equal(sqlite3_prepare_v2(connection, question, -1, &statement, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_step(statement), SQLITE_ROW);
    int64_t answer = sqlite3_column_int64(statement, 0);
    sqlite3_finalize(statement);
    return answer;
}

static int count_records(struct sim_node *node)
{
    return (int)query_disk(node, "SELECT COUNT(*) FROM ledger");
}

// Prunes a job's history as the real store does. The simulated disk never prunes on its own.
static void drop_history(struct sim_node *node, const char *job, uint32_t keep_runs)
{
    struct prune_task task;
    assert_int_equal(prune_plan(&node->disk.database, job, 0, keep_runs, &task), 0);
    while (!prune_is_done(&task))
        assert_int_equal(prune_step(&node->disk.database, &task), 0);
}

static void pruned_history_is_not_fetched_again(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(23, 3, "2026-09-22 10:00:00");
    struct sim_job job = beat;
    job.keep_runs = 10;
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(30));
    for (size_t i = 0; i < 2; i++) // the third node prunes later
        drop_history(sim->nodes[i], "main/beat", job.keep_runs);
    int before = count_records(sim->nodes[0]);
    assert_in_range(count_records(sim->nodes[2]), 2 * before, INT32_MAX);
    sim_node_kill(sim->nodes[2]);
    sim_run(sim, SECONDS(1));
    sim_node_start(sim->nodes[2]);
    sim_run(sim, MINUTES(1));
    assert_in_range(count_records(sim->nodes[0]), before, before + 20);
    scenario_end(sim);
}

static void returning_node_does_not_restore_pruned_history(void **state)
{
    (void)state;
    static const char oldest[] = "SELECT MIN(last) FROM item";
    struct sim *sim = scenario_begin(24, 3, "2026-09-22 10:00:00");
    struct sim_job job = beat;
    job.keep_runs = 10;
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(10));
    sim_node_kill(sim->nodes[2]);
    sim_run(sim, MINUTES(20));
    for (size_t i = 0; i < 2; i++)
        drop_history(sim->nodes[i], "main/beat", 12); // see jobs_retention
    int64_t before = query_disk(sim->nodes[0], oldest);
    sim_node_start(sim->nodes[2]);
    sim_run(sim, MINUTES(1));
    for (size_t i = 0; i < 2; i++)
        assert_int_equal(query_disk(sim->nodes[i], oldest), before);
    scenario_end(sim);
}

static void stable_fleet_sends_no_repair_traffic(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(8, 3, "2026-09-22 10:00:00");
    struct sim_job rare = {.name = "rare", .every_ms = HOURS(24), .anchor_ms = 1, .work = {"for=300"}};
    scenario_define(sim->nodes[0], &rare);
    scenario_run_now(sim->nodes[0], "rare");
    sim_run(sim, MINUTES(2));
    uint64_t before = sim->net->stream_bytes;
    sim_run(sim, MINUTES(10));
    assert_int_equal(sim->net->stream_bytes, before);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(successor_of_dead_replica_gets_history),
        cmocka_unit_test(successor_of_departed_replica_gets_history),
        cmocka_unit_test(leaving_node_transfers_its_history),
        cmocka_unit_test(repaired_node_gets_its_own_records_back),
        cmocka_unit_test(result_after_job_deletion_is_replicated),
        cmocka_unit_test(new_node_replicates_history_of_deleted_jobs),
        cmocka_unit_test(nodes_agree_on_replicas_of_deleted_job),
        cmocka_unit_test(late_result_of_first_attempt_causes_no_extra_retry),
        cmocka_unit_test(history_query_needs_few_messages),
        cmocka_unit_test(briefly_removed_replica_catches_up),
        cmocka_unit_test(record_sent_to_one_replica_reaches_the_others),
        cmocka_unit_test(late_node_gets_history_of_many_jobs),
        cmocka_unit_test(batched_records_reach_all_replicas),
        cmocka_unit_test(pruned_history_is_not_fetched_again),
        cmocka_unit_test(returning_node_does_not_restore_pruned_history),
        cmocka_unit_test(stable_fleet_sends_no_repair_traffic),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
