// scenario_output_transfer.c - the bytes and links that it takes to store a run's output and to read it back.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inject.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"

#include "node/core/fleet/transport/net.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "proto/reason/reason.h"
#include "tests/sim/world/sim_clone.h"

#include <sqlite3.h>
#include <stdio.h>

#define JOB "main/loud"

enum { OUTPUT_SIZE = 2500000 }; // three pages

static struct {
    uint64_t stored_bytes; // of replication messages
    uint64_t query_bytes;  // of queries and replies
    uint64_t output_bytes; // of the output records within replies
    struct node_id asked[64];
    size_t asked_count; // nodes that were asked about one run or its output
} cost;

bool __real_links_send(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes body);
bool __wrap_links_send(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes body);

bool __wrap_links_send(struct net *net, const struct node_id *node, enum message_type type, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_reply reply = {0};
    if (type == MESSAGE_REPLY)
        assert_int_equal(message_reply_decode(body, &arena, &reply), 0);
    for (size_t i = 0; i < reply.envelopes.count; i++)
        if (reply.envelopes.items[i].data[0] == ENVELOPE_SEGMENT)
            cost.output_bytes += reply.envelopes.items[i].size;
    cost.stored_bytes += type == MESSAGE_STORE || type == MESSAGE_CATCH_UP ? body.size : 0;
    cost.query_bytes += type == MESSAGE_REPLY || message_is_query((uint8_t)type) ? body.size : 0;
    if ((type == MESSAGE_QUERY_RUN || type == MESSAGE_QUERY_OUTPUT) &&
        !node_id_is_among(node, cost.asked, cost.asked_count))
        cost.asked[cost.asked_count++] = *node;
    return __real_links_send(net, node, type, body);
}

static void reset_cost(void)
{
    cost.stored_bytes = cost.query_bytes = cost.output_bytes = cost.asked_count = 0;
}

static uint64_t output_on_disk(const struct sim_node *node)
{
    static const char sql[] =
        "SELECT SUM(LENGTH(envelope)) FROM ledger WHERE row IN (SELECT ledger FROM segment)";
    sqlite3_stmt *statement;
    assert_int_equal(sqlite3_prepare_v2(node->disk.database.connection, sql, -1, &statement, NULL),
                     SQLITE_OK);
    assert_int_equal(sqlite3_step(statement), SQLITE_ROW);
    const uint64_t size = (uint64_t)sqlite3_column_int64(statement, 0);
    sqlite3_finalize(statement);
    return size;
}

// Deletes the segments from `first` to `last` on the node, and returns the size of their records.
static uint64_t lose_segments(const struct sim_node *node, unsigned first, unsigned last)
{
    const uint64_t before = output_on_disk(node);
    char sql[100];
    snprintf(sql, sizeof sql, "DELETE FROM segment WHERE number BETWEEN %u AND %u", first, last);
    assert_int_equal(sqlite3_exec(node->disk.database.connection, sql, NULL, NULL, NULL), SQLITE_OK);
    return before - output_on_disk(node);
}

struct roles {
    struct sim *sim;
    struct sim_node *replicas[OWNER_REPLICA_COUNT]; // the first owns the job
    struct sim_node *outsider;
};

// Returns one second after the job has started.
static struct roles begin_run(size_t node_count, struct sim_job job)
{
    struct sim *sim = scenario_begin(1, node_count, "2026-09-22 10:00:00");
    struct roles roles = {.sim = sim};
    job.name = "loud";
    job.at_ms = sim_wall_ms(sim) + 20000;
    if (!job.output_limit_bytes)
        job.output_limit_bytes = 2 * OUTPUT_SIZE;
    scenario_define(sim->nodes[0], &job);
    reset_cost();
    sim_run(sim, SECONDS(21));
    const struct sim_inspect_rank rank = sim_inspect_replicas(sim->nodes[0], JOB);
    for (size_t i = 0; i < OWNER_REPLICA_COUNT; i++)
        roles.replicas[i] = rank.nodes[i];
    for (size_t i = 0; i < node_count; i++)
        if (!sim_inspect_rank_has(rank, sim->nodes[i]))
            roles.outsider = sim->nodes[i];
    return roles;
}

// Five nodes that have been idle since the run, so that no link is open.
static struct roles after_run(void)
{
    const struct roles roles = begin_run(5, (struct sim_job){.work = {"for=20000", "say=2500000"}});
    sim_run(roles.sim, MINUTES(10));
    return roles;
}

struct reading {
    uint32_t exit_status;
    uint64_t size;
    uint64_t end;
    size_t gap_count, omission_count;
    char run[2 * RUN_ID_SIZE + 1];
};

// Waits for the end of the answer, checks the order and content of its output, and frees it.
static struct reading finish_reading(struct sim *sim, struct sim_answer *answer)
{
    for (int i = 0; i < 1000 && !answer->is_done; i++)
        sim_run(sim, 100);
    assert_true(answer->is_done);
    struct reading reading = {.exit_status = answer->exit_status};
    uint64_t at = 0;
    for (size_t i = 0; i < answer->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply;
        sim_answer_get(answer, i, &arena, &reply);
        const struct control_log *log = &reply.is.log;
        hex_encode(log->run.b, RUN_ID_SIZE, reading.run);
        reading.gap_count += log->is_gap;
        reading.omission_count += bytes_equal(
            log->data,
            bytes_of_text(reason_text(reason_make(REASON_OUTPUT_OMITTED, log->offset - at).packed).text));
        if (log->stream) {
            assert_int_equal(log->offset, at);
            assert_int_equal(log->data.data[0], at % 64 == 63 ? '\n' : 'a' + at % 26);
            reading.size += log->data.size;
        }
        if (log->stream || log->is_gap)
            reading.end = at = log->offset + (log->is_gap ? 0 : log->data.size);
    }
    sim_client_hang_up(sim, answer);
    return reading;
}

static struct sim_answer *start_reading(struct sim_node *node, const char *run, bool follow)
{
    return sim_client_send(
        node->sim, node,
        &(struct control_request){.kind = CONTROL_LOGS, .job = JOB, .run = run, .follow = follow});
}

static struct reading read_whole(struct sim_node *node, const char *run, bool follow)
{
    reset_cost();
    const struct reading reading = finish_reading(node->sim, start_reading(node, run, follow));
    assert_int_equal(reading.exit_status, 0);
    assert_int_equal(reading.size, OUTPUT_SIZE);
    return reading;
}

static void output_travels_compressed_and_once(void **state)
{
    (void)state;
    const struct roles roles = after_run();
    const uint64_t size = output_on_disk(roles.replicas[0]);
    assert_in_range(size, 1, OUTPUT_SIZE / 10);
    assert_in_range(cost.stored_bytes, 2 * size, 2 * size + size / 4);
    const struct reading reading = read_whole(roles.replicas[1], "", false);
    assert_int_equal(cost.asked_count, 0);
    (void)read_whole(roles.replicas[2], reading.run, false);
    assert_int_equal(cost.query_bytes, 0);
    (void)read_whole(roles.outsider, "", false);
    assert_int_equal(cost.asked_count, 1);
    assert_in_range(cost.query_bytes, size, size + size / 4);
    scenario_end(roles.sim);
}

static void only_missing_segments_are_fetched(void **state)
{
    (void)state;
    const struct roles roles = after_run();
    struct sim_node *reader = roles.replicas[1];
    uint64_t lost = lose_segments(reader, 10, 19);
    lost += lose_segments(reader, 30, 31);
    lost += lose_segments(reader, 140, 999);
    (void)read_whole(reader, "", false);
    assert_int_equal(cost.asked_count, 1);
    assert_in_range(cost.output_bytes, lost, lost + lost / 10);
    scenario_end(roles.sim);
}

static void partial_copies_are_combined_and_a_gap_is_reported(void **state)
{
    (void)state;
    const struct roles roles = after_run();
    for (unsigned i = 0; i < 12; i++) // most segments are left on one replica only
        (void)lose_segments(roles.replicas[i % 3], 10 * i, 10 * i + 19);
    (void)read_whole(roles.outsider, "", false);
    for (size_t i = 0; i < OWNER_REPLICA_COUNT; i++)
        (void)lose_segments(roles.replicas[i], 5, 5);
    const struct reading reading = finish_reading(roles.sim, start_reading(roles.replicas[1], "", false));
    assert_int_equal(reading.exit_status, 5);
    assert_int_equal(reading.gap_count, 1);
    assert_in_range(reading.size, OUTPUT_SIZE - LIMIT_LOG_SEGMENT_SIZE_MAX, OUTPUT_SIZE - 1);
    scenario_end(roles.sim);
}

static void next_replica_replaces_a_silent_one(void **state)
{
    (void)state;
    const struct roles roles = after_run();
    const struct reading reading = read_whole(roles.replicas[0], "", false);
    struct sim_answer *answer = start_reading(roles.outsider, reading.run, false);
    while (!answer->count)
        assert_true(sim_step(roles.sim));
    sim_node_power_cut(sim_clone_find(roles.sim, &cost.asked[0]));
    const struct reading rest = finish_reading(roles.sim, answer);
    assert_int_equal(rest.exit_status, 0);
    assert_int_equal(rest.size, OUTPUT_SIZE);
    assert_in_range(cost.asked_count, 2, 3);
    scenario_end(roles.sim);
}

static void follower_asks_only_the_executor(void **state)
{
    (void)state;
    for (int is_replica = 0; is_replica < 2; is_replica++) {
        const struct roles roles = begin_run(5, (struct sim_job){.work = {"for=20000", "say=2500000"}});
        struct sim_answer *answer = start_reading(is_replica ? roles.replicas[1] : roles.outsider, "", true);
        sim_run(roles.sim, SECONDS(15));
        assert_int_equal(cost.asked_count, 1);
        assert_true(answer->count > 0);
        const struct reading reading = finish_reading(roles.sim, answer);
        assert_int_equal(reading.exit_status, 0);
        assert_int_equal(reading.size, OUTPUT_SIZE);
        const uint64_t size = output_on_disk(roles.replicas[0]);
        assert_in_range(cost.output_bytes, 0, is_replica ? size / 10 : size + size / 10);
        scenario_end(roles.sim);
    }
}

static void follower_reports_the_death_of_the_executor(void **state)
{
    (void)state;
    const struct roles roles = begin_run(5, (struct sim_job){.work = {"for=20000", "say=2500000"}});
    struct sim_answer *answer = start_reading(roles.outsider, "", true);
    sim_run(roles.sim, SECONDS(10));
    sim_node_power_cut(roles.replicas[0]);
    const struct reading reading = finish_reading(roles.sim, answer);
    assert_int_equal(reading.exit_status, 5);
    assert_in_range(reading.size, OUTPUT_SIZE / 3, OUTPUT_SIZE - 1);
    scenario_end(roles.sim);
}

// Reads each task's output in turn, as `katydid logs` does.
static void tasks_of_all_nodes_come_from_one_replica(void **state)
{
    (void)state;
    enum { NODE_COUNT = 20 };
    const struct roles roles = begin_run(
        NODE_COUNT, (struct sim_job){.spread = DEFINITION_SPREAD_ALL, .work = {"for=100", "say=100"}});
    sim_run(roles.sim, SECONDS(10));
    struct sim_answer *tasks = sim_client_request(
        roles.sim, roles.outsider, &(struct control_request){.kind = CONTROL_LOGS, .job = JOB});
    assert_int_equal(tasks->count, NODE_COUNT);
    reset_cost();
    for (size_t i = 0; i < tasks->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply;
        char run[2 * RUN_ID_SIZE + 1];
        sim_answer_get(tasks, i, &arena, &reply);
        hex_encode(reply.is.run.run.b, RUN_ID_SIZE, run);
        const struct reading reading = finish_reading(roles.sim, start_reading(roles.outsider, run, false));
        assert_int_equal(reading.exit_status, 0);
        assert_int_equal(reading.size, 100);
    }
    print_message("%u bytes per task\n", (unsigned)(cost.query_bytes / NODE_COUNT));
    assert_int_equal(cost.asked_count, 1);
    assert_in_range(cost.query_bytes / NODE_COUNT, 100, 1500);
    sim_answer_free(tasks);
    scenario_end(roles.sim);
}

// The window closes its links again, so a thousand tasks in progress do not leave a thousand links open.
static void executor_of_a_task_in_progress_is_asked_through_the_window(void **state)
{
    (void)state;
    const struct roles roles =
        begin_run(6, (struct sim_job){.spread = DEFINITION_SPREAD_ALL, .work = {"for=400000", "say=100"}});
    size_t windowed_count = 0;
    sim_run(roles.sim, MINUTES(5));
    for (size_t i = 0; i < roles.sim->node_count; i++) {
        char run[2 * RUN_ID_SIZE + 1];
        const struct run_id id = sim_inspect_run(roles.sim->nodes[i], JOB).id;
        hex_encode(id.b, RUN_ID_SIZE, run);
        struct sim_answer *answer = start_reading(roles.outsider, run, false);
        while (!answer->is_done && sim_step(roles.sim)) {
            assert_in_range(sim_inspect_count(roles.outsider, SIM_COUNT_QUERIES), 0, 1);
            windowed_count += sim_inspect_count(roles.outsider, SIM_COUNT_WINDOWED_QUERIES);
        }
        const struct reading reading = finish_reading(roles.sim, answer);
        assert_int_equal(reading.exit_status, 0);
        assert_int_equal(reading.size, 100);
    }
    assert_true(windowed_count > 0);
    scenario_end(roles.sim);
}

static void output_of_a_worker_counts_uncompressed(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(1, 1, 1, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "loud",
                                                     .node = "n2",
                                                     .workers = DEFINITION_WORKERS_YES,
                                                     .at_ms = sim_wall_ms(sim) + 20000,
                                                     .work = {"for=2000", "say=900000"}});
    sim_run(sim, SECONDS(25));
    assert_true(output_on_disk(sim->nodes[0]) > 0);
    // 900 kB are worth 14 s
    assert_true(sim_inspect_rate_debt_ms(sim->nodes[0], sim->nodes[1]) > (int64_t)SECONDS(5));
    scenario_end(sim);
}

// --- the sliding window ---

enum { LIMIT = 300000 };

// Checks that the node reads the head, one omission and the newest output of the run on `executor`.
static void assert_current(struct sim_node *node, const struct sim_node *executor)
{
    const uint64_t printed = sim_inspect_run(executor, JOB).output_bytes;
    const struct reading reading = finish_reading(node->sim, start_reading(node, "", false));
    assert_int_equal(reading.exit_status, 5);
    assert_int_equal(reading.gap_count, 1);
    assert_int_equal(reading.omission_count, 1);
    assert_in_range(reading.size, LIMIT - 20000, LIMIT + 40000); // a record travels as a whole
    assert_true(reading.end + 40000 > printed);
}

static void window_follows_a_long_run_through_faults(void **state)
{
    (void)state;
    const struct roles roles = begin_run(5, (struct sim_job){.output_limit_bytes = LIMIT,
                                                             .keep_ms = HOURS(1),
                                                             .work = {"for=1500000", "say=6000000"}});
    struct sim *sim = roles.sim;
    struct sim_answer *follower = start_reading(roles.replicas[2], "", true);
    sim_run(sim, MINUTES(3));
    const uint64_t size = output_on_disk(roles.replicas[0]);
    reset_cost();
    assert_current(roles.replicas[1], roles.replicas[0]);
    assert_in_range(cost.output_bytes, 0, size / 4);
    assert_current(roles.outsider, roles.replicas[0]);
    assert_true(!follower->is_done && follower->count > 2 * LIMIT / LIMIT_LOG_SEGMENT_SIZE_MAX);
    sim_client_hang_up(sim, follower);
    sim_node_kill_network(roles.replicas[0]);
    sim_run(sim, MINUTES(1));
    sim_node_power_cut(roles.replicas[1]); // its stand-in is left with an old window
    sim_run(sim, MINUTES(3));
    sim_node_switch_on(roles.replicas[1]);
    sim_run(sim, MINUTES(3));
    for (size_t i = 0; i < OWNER_REPLICA_COUNT; i++)
        assert_current(roles.replicas[i], roles.replicas[0]);
    sim_run(sim, MINUTES(16));
    sim_node_kill_network(roles.replicas[2]); // all nodes offer it their records
    sim_run(sim, MINUTES(5));
    for (size_t i = 0; i < sim->node_count; i++) {
        assert_false(sim_inspect_node(sim->nodes[i]).is_repair_wanted);
        assert_in_range(output_on_disk(sim->nodes[i]), 0, size + size / 4);
        const struct reading reading = finish_reading(sim, start_reading(sim->nodes[i], "", false));
        assert_int_equal(reading.end, 6000000);
        assert_int_equal(reading.gap_count, reading.omission_count);
    }
    scenario_end(sim);
}

static void window_outlives_the_history_of_its_job(void **state)
{
    (void)state;
    const struct roles roles = begin_run(4, (struct sim_job){.output_limit_bytes = LIMIT,
                                                             .keep_ms = MINUTES(1),
                                                             .work = {"for=1500000", "say=3000000"}});
    sim_run(roles.sim, MINUTES(20));
    for (size_t i = 0; i < roles.sim->node_count; i++)
        assert_current(roles.sim->nodes[i], roles.replicas[0]);
    scenario_end(roles.sim);
}

static void flood_is_paced(void **state)
{
    (void)state;
    const struct roles roles =
        begin_run(3, (struct sim_job){.output_limit_bytes = LIMIT, .work = {"for=128000", "say=20000000"}});
    struct sim_answer *follower = start_reading(roles.replicas[0], "", true); // gets all that is written
    sim_run(roles.sim, SECONDS(130));
    const struct reading reading = finish_reading(roles.sim, follower);
    assert_in_range(reading.size, LIMIT, 2 * LIMIT + 2 * LIMIT_OUTPUT_SIZE_DEFAULT);
    assert_in_range(reading.omission_count, 10, 18); // one every 10 s, and more during the first burst
    assert_int_equal(reading.gap_count, reading.omission_count);
    assert_int_equal(reading.end, 20000000);
    scenario_end(roles.sim);
}

static void window_waits_for_an_old_replica(void **state)
{
    (void)state;
    const struct roles roles =
        begin_run(3, (struct sim_job){.output_limit_bytes = LIMIT, .work = {"for=400000", "say=1600000"}});
    sim_inject_features(roles.replicas[1], (struct features){0});
    sim_inject_announce(roles.replicas[1]);
    sim_run(roles.sim, MINUTES(3));
    assert_in_range(finish_reading(roles.sim, start_reading(roles.replicas[0], "", false)).end, 1, LIMIT);
    sim_node_kill_network(roles.replicas[1]); // the new process has all features
    sim_run(roles.sim, MINUTES(1));
    assert_current(roles.replicas[1], roles.replicas[0]);
    scenario_end(roles.sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(output_travels_compressed_and_once),
        cmocka_unit_test(only_missing_segments_are_fetched),
        cmocka_unit_test(partial_copies_are_combined_and_a_gap_is_reported),
        cmocka_unit_test(next_replica_replaces_a_silent_one),
        cmocka_unit_test(follower_asks_only_the_executor),
        cmocka_unit_test(follower_reports_the_death_of_the_executor),
        cmocka_unit_test(tasks_of_all_nodes_come_from_one_replica),
        cmocka_unit_test(executor_of_a_task_in_progress_is_asked_through_the_window),
        cmocka_unit_test(output_of_a_worker_counts_uncompressed),
        cmocka_unit_test(window_follows_a_long_run_through_faults),
        cmocka_unit_test(window_outlives_the_history_of_its_job),
        cmocka_unit_test(flood_is_paced),
        cmocka_unit_test(window_waits_for_an_old_replica),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
