// scenario_hundreds.c - a fleet with far more nodes than a node has sockets.
//
//     scenario_hundreds                   all tests on 300 nodes, which show most faults
//     scenario_hundreds NODES [SKIPPED]   all tests but those that match; tools/bench runs 1000 "extra_*"
//
// Starting such a fleet takes long, so the tests share one. Each leaves all nodes online and no job running.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"

#include "node/core/jobs/job/owner_ranking.h"
#include "node/os/clock.h"

#include <stdlib.h>
#include <string.h>

static size_t node_count = 300;

static void run_for(struct sim *sim, uint64_t for_ms)
{
    sim_run(sim, for_ms);
    assert_string_equal(sim->failure, "");
}

// Polls the condition once a second, because checking it after every event would be too slow.
#define AWAIT(sim, condition, within_s)                                                                      \
    do {                                                                                                     \
        int waited_s = 0;                                                                                    \
        for (; !(condition); run_for(sim, SECONDS(1)))                                                       \
            if (waited_s++ == (within_s))                                                                    \
                fail_msg("not within %d s: %s", within_s, #condition);                                       \
        print_message("%3d s (CPU %.0f s): %s\n", waited_s, (double)clock_cpu_ns() / 1e9, #condition);       \
    } while (0)

static int stop_fleet(void **state)
{
    scenario_end(*state);
    return 0;
}

// Checks that no node has taken a busy peer for a firewall.
static int check_links(void **state)
{
    struct sim *sim = *state;
    size_t outbound_only_count = 0;
    for (size_t i = 0; i < node_count; i++)
        outbound_only_count +=
            sim_inspect_has_process(sim->nodes[i]) && sim_inspect_node(sim->nodes[i]).is_outbound_only;
    print_message("so far: %llu s, %llu connections, %llu refused, %llu MB, %.0f s of CPU\n",
                  (unsigned long long)sim->now_ms / 1000, (unsigned long long)sim->net->accepted / 2,
                  (unsigned long long)sim->net->refused_count,
                  (unsigned long long)(sim->net->stream_bytes + sim->net->datagram_bytes) / 1000000,
                  (double)clock_cpu_ns() / 1e9);
    assert_int_equal(outbound_only_count, 0);
    return 0;
}

// Defines a job. Without a trigger, it runs only on request.
static void define(struct sim *sim, struct sim_job job)
{
    if (!job.at_ms && !job.waits)
        job.at_ms = scenario_time("2026-09-29 10:00:00");
    job.work[0] = "for=300";
    scenario_define(sim->nodes[0], &job);
}

static int start_fleet(void **state)
{
    // A batch has more nodes than its owner has sockets.
    static const struct spread rolling = {
        .kind = SPREAD_ROLLING, .canary_count = 1, .batch_percent = 45, .failed_percent = 5, .wait_ms = 2000};
    struct sim *sim = *state = scenario_begin_large(1, node_count, "2026-09-22 10:00:00");
    AWAIT(sim, scenario_all_connected(sim, NULL), 10);
    define(sim, (struct sim_job){
                    .name = "each", .at_ms = sim_wall_ms(sim) + 6000, .spread = DEFINITION_SPREAD_ALL});
    define(sim, (struct sim_job){.name = "deploy", .parts = rolling});
    define(sim, (struct sim_job){.name = "single"});
    run_for(sim, 6100);
    return 0;
}

static struct sim_node *replica_of(struct sim *sim, const char *name, size_t place)
{
    return sim_inspect_replicas(sim->nodes[0], sim_jobs_find(sim, name)->full).nodes[place];
}

struct tally {
    size_t queue_count, task_count, ok_count, offline_count;
    uint32_t exit_status;
};

static struct tally tally_of(const struct sim_answer *answer)
{
    struct tally tally = {.exit_status = answer->exit_status};
    assert_true(answer->is_done);
    for (size_t i = 0; i < answer->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply;
        sim_answer_get(answer, i, &arena, &reply);
        tally.queue_count += reply.kind == CONTROL_REPLY_QUEUE;
        if (reply.kind != CONTROL_REPLY_RUN || reply.is.run.is_task)
            continue;
        tally.task_count += reply.is.run.task_count;
        tally.ok_count += reply.is.run.ok_count;
        tally.offline_count += reply.is.run.offline_count;
    }
    return tally;
}

static struct tally ask(struct sim_node *node, struct control_request request)
{
    struct sim_answer *answer = sim_client_request(node->sim, node, &request);
    const struct tally tally = tally_of(answer);
    sim_answer_free(answer);
    return tally;
}

// Returns the number of successful tasks in the job's last run, on the replica that has the fewest.
static size_t stored_count(struct sim *sim, const char *name)
{
    const struct control_request request = {
        .kind = CONTROL_RUNS, .job = sim_jobs_find(sim, name)->full, .local = true, .limit = 1};
    size_t fewest = SIZE_MAX;
    for (size_t i = 0; i < OWNER_REPLICA_COUNT; i++) {
        const size_t count = ask(replica_of(sim, name, i), request).ok_count;
        fewest = MIN_OF(fewest, count);
    }
    return fewest;
}

// Does what `katydid run --wait` does on the first node.
static struct tally run_and_wait(struct sim *sim, const char *name)
{
    const struct sim_record record = sim_job_run(sim, name);
    char id[2 * HASH_SIZE + 1];
    hex_encode(record.id.hash.b, HASH_SIZE, id);
    assert_int_equal(sim_client_put(sim, sim->nodes[0], record), SIM_PUT_ADDED);
    struct sim_answer *answer =
        sim_client_send(sim, sim->nodes[0], &(struct control_request){.kind = CONTROL_WAIT, .run = id});
    AWAIT(sim, answer->is_done, 30);
    const struct tally tally = tally_of(answer);
    print_message("%zu of %zu ok, %zu offline\n", tally.ok_count, tally.task_count, tally.offline_count);
    sim_client_hang_up(sim, answer);
    return tally;
}

// Asserts that each node has started the job once since start number `first`.
static void assert_once_on_each(const struct sim *sim, const char *name, size_t first)
{
    AUTO_FREE size_t *counts = base_alloc(node_count, sizeof *counts);
    for (size_t i = first; i < sim->check->start_count; i++)
        counts[sim->check->starts[i].node] +=
            !strcmp(sim->check->starts[i].job, sim_jobs_find(sim, name)->full);
    for (size_t i = 0; i < node_count; i++)
        assert_int_equal(counts[i], 1);
}

static void job_on_all_nodes_is_punctual_and_reaches_its_replicas(void **state)
{
    struct sim *sim = *state;
    assert_once_on_each(sim, "each", 0);
    AWAIT(sim, stored_count(sim, "each") == node_count, 8);
}

static void manual_run_reports_every_node(void **state)
{
    struct sim *sim = *state;
    const size_t first = sim->check->start_count;
    const uint64_t refused_count = sim->net->refused_count;
    const struct tally tally = run_and_wait(sim, "each");
    assert_int_equal(sim->net->refused_count, refused_count); // no node ran out of sockets
    assert_int_equal(tally.ok_count, node_count);
    assert_int_equal(tally.task_count, node_count);
    assert_int_equal(tally.exit_status, 0);
    assert_once_on_each(sim, "each", first);
}

static void queries_are_complete(void **state)
{
    static const enum control_request_kind kinds[] = {CONTROL_STATUS, CONTROL_JOBS, CONTROL_COUNTS,
                                                      CONTROL_QUEUE};
    struct sim *sim = *state;
    for (size_t i = 0; i < COUNT_OF(kinds); i++) {
        const struct tally tally = ask(sim->nodes[9], (struct control_request){.kind = kinds[i], .job = ""});
        assert_int_equal(tally.exit_status, 0);
        assert_int_equal(tally.queue_count, kinds[i] == CONTROL_QUEUE ? node_count : 0);
    }
    const struct tally runs =
        ask(sim->nodes[9], (struct control_request){.kind = CONTROL_RUNS, .job = "main/each"});
    assert_int_equal(runs.exit_status, 0);
    assert_int_equal(runs.ok_count, scenario_starts(sim, "each"));
}

static void extra_chain_goes_from_all_nodes_to_one_and_back(void **state)
{
    static const char *const upstream[] = {"main/evented", "main/summary"};
    static const struct definition_trigger event = {.kind = DEFINITION_EVENT, .name = "main/go"},
                                           after = {.kind = DEFINITION_AFTER,
                                                    .jobs = upstream,
                                                    .job_count = 1},
                                           last = {.kind = DEFINITION_AFTER,
                                                   .jobs = upstream + 1,
                                                   .job_count = 1};
    struct sim *sim = *state;
    define(sim, (struct sim_job){.name = "evented", .waits = &event, .spread = DEFINITION_SPREAD_ALL});
    define(sim, (struct sim_job){.name = "summary", .waits = &after});
    define(sim, (struct sim_job){.name = "cleanup", .waits = &last, .spread = DEFINITION_SPREAD_ALL});
    AWAIT(sim, scenario_tables_equal(sim), 10);
    assert_int_equal(sim_client_put(sim, sim->nodes[7], sim_job_emit(sim, "go", HOURS(1))), SIM_PUT_ADDED);
    AWAIT(sim, scenario_starts(sim, "summary"), 15);
    assert_once_on_each(sim, "evented", 0);
    AWAIT(sim, stored_count(sim, "cleanup") == node_count, 20);
    assert_once_on_each(sim, "cleanup", 0);
    assert_int_equal(scenario_starts(sim, "summary"), 1);
}

static void extra_channel_fires_once_for_failures_everywhere(void **state)
{
    static const struct definition_trigger alerts = {
        .kind = DEFINITION_ALERT, .changes = DEFINITION_OF_ALL, .delay_ms = HOURS(1)};
    struct sim *sim = *state;
    define(sim, (struct sim_job){.name = "phone", .waits = &alerts});
    define(sim, (struct sim_job){.name = "broken", .spread = DEFINITION_SPREAD_ALL, .work[1] = "exit=1"});
    scenario_run_now(sim->nodes[0], "broken");
    run_for(sim, SECONDS(10));
    assert_int_equal(scenario_starts(sim, "phone"), 1);
    assert_in_range(sim_inspect_count(scenario_owner(sim, "phone"), SIM_COUNT_HEALTH_REPORTS), node_count,
                    SIZE_MAX);
    scenario_delete(sim->nodes[0], "phone");
    scenario_delete(sim->nodes[0], "broken");
}

// Late in a rollout, its owner loses power along with 1% of the nodes and a replica of the job on all nodes.
static void rollout_and_manual_run_complete_despite_churn(void **state)
{
    struct sim *sim = *state;
    const size_t first = sim->check->start_count;
    scenario_run_now(sim->nodes[0], "deploy");
    AWAIT(sim, scenario_starts(sim, "deploy") > node_count * 9 / 10, 30);
    run_for(sim, 500);
    const size_t begun = scenario_starts(sim, "deploy");
    sim_node_power_cut(scenario_owner(sim, "deploy"));
    sim_node_power_cut(replica_of(sim, "each", 0));
    for (size_t i = 1; i < node_count; i += 100)
        sim_node_power_cut(sim->nodes[i]);
    AWAIT(sim, scenario_starts(sim, "deploy") > begun, 40);
    scenario_run_now(sim->nodes[0], "each");
    run_for(sim, SECONDS(2));
    for (size_t i = 0; i < node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
    AWAIT(sim, scenario_all_connected(sim, NULL), 40);
    AWAIT(sim, stored_count(sim, "deploy") == node_count, 60);
    AWAIT(sim, stored_count(sim, "each") == node_count, 60);
    assert_once_on_each(sim, "deploy", first);
    assert_once_on_each(sim, "each", first);
}

// The owner of a job is cut off with nine other nodes. They get the run requests only afterwards.
static void extra_runs_in_a_partition_are_neither_lost_nor_repeated(void **state)
{
    enum { FEW = 10 };
    struct sim *sim = *state;
    AWAIT(sim, scenario_owner(sim, "single"), 30);
    const size_t first = sim->check->start_count, owner = scenario_owner(sim, "single")->index;
    struct sim_node *other = sim->nodes[(owner + FEW) % node_count];
    for (size_t i = 0; i < FEW; i++)
        for (size_t k = FEW; k < node_count; k++)
            sim_net_cut_wire(sim, (owner + i) % node_count, (owner + k) % node_count);
    run_for(sim, SECONDS(5));
    scenario_run_now(other, "each");
    AWAIT(sim, scenario_owner_count(sim, "single") == 2, 60);
    scenario_run_now(other, "single");
    AWAIT(sim, sim->check->start_count - first == node_count - FEW + 1, 30);
    const uint64_t signature_count = sim->signature_count;
    sim_net_heal_all(sim);
    AWAIT(sim, scenario_all_connected(sim, NULL), 90);
    AWAIT(sim, stored_count(sim, "each") == node_count, 60);
    AWAIT(sim, scenario_owner(sim, "single"), 60);
    assert_once_on_each(sim, "each", first);
    run_for(sim, SECONDS(5)); // a request that was held back would start now
    const uint64_t per_node = (sim->signature_count - signature_count) / node_count;
    print_message("%llu signature checks per node\n", (unsigned long long)per_node);
    assert_int_equal(scenario_starts(sim, "single"), 1);
    assert_in_range(per_node, 1, 30 * FEW); // whatever the size of the fleet
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(job_on_all_nodes_is_punctual_and_reaches_its_replicas, check_links),
        cmocka_unit_test_teardown(manual_run_reports_every_node, check_links),
        cmocka_unit_test_teardown(extra_chain_goes_from_all_nodes_to_one_and_back, check_links),
        cmocka_unit_test_teardown(extra_channel_fires_once_for_failures_everywhere, check_links),
        cmocka_unit_test_teardown(queries_are_complete, check_links),
        cmocka_unit_test_teardown(rollout_and_manual_run_complete_despite_churn, check_links),
        cmocka_unit_test_teardown(extra_runs_in_a_partition_are_neither_lost_nor_repeated, check_links),
    };
    if (argc > 1)
        node_count = strtoul(argv[1], NULL, 10);
    if (argc > 2)
        cmocka_set_skip_filter(argv[2]);
    return cmocka_run_group_tests(tests, start_fleet, stop_fleet);
}
