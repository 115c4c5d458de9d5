// scenario_queries.c - queries reach the nodes that know something, over a bounded number of links.
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/requests/api/watch_tree.h"
#include "node/core/requests/query/query_window.h"
#include "node/io/store/prune_storage.h"
#include "node/ledger/run_outcome.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"

#include <string.h>

enum { NODE_COUNT = 12, LARGE_COUNT = 112 };
static const char START[] = "2026-09-22 10:00:10";

struct result {
    uint32_t exit_status;
    uint64_t runs[LEDGER_OK + 1], duplicates; // from run rows or from tallies
    size_t started, tasks, nodes, uncounted, pruned, troubled;
    size_t asked, link_peak;
    uint64_t bytes;
};

static void add_reply(struct result *result, const struct control_reply *reply)
{
    const struct control_run *run = &reply->is.run;
    const struct control_tally *tally = &reply->is.tally;
    result->nodes += reply->kind == CONTROL_REPLY_QUEUE ||
                     (reply->kind == CONTROL_REPLY_METRICS && reply->is.metrics.answered);
    if (reply->kind == CONTROL_REPLY_RUN) {
        result->runs[run_status_of_reply(run)] += run->is_task ? 0 : run->count;
        result->duplicates += run->duplicate_count > 0;
        result->started += run->started_ms != 0;
        result->tasks += run->is_task && run->status == LEDGER_OK;
    }
    if (reply->kind != CONTROL_REPLY_TALLY)
        return;
    for (size_t i = 0; i < tally->status_count; i++)
        result->runs[i] += tally->run_counts[i];
    result->duplicates += tally->duplicate_count;
    result->uncounted = result->uncounted + tally->job_count - tally->match_count;
    result->pruned += tally->pruned_count;
    result->troubled += tally->troubled_count;
}

static void finish(struct sim_answer *answer, struct result *result)
{
    for (size_t i = 0; i < answer->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply;
        sim_answer_get(answer, i, &arena, &reply);
        add_reply(result, &reply);
    }
    result->exit_status = answer->exit_status;
    sim_client_hang_up(answer->node->sim, answer);
}

static uint64_t query_bytes(const struct sim_node *node)
{
    return sim_inspect_has_process(node) ? sim_inspect_sent_bytes(node, MESSAGE_REPLY) : 0;
}

static struct result request(struct sim_node *node, struct control_request sent)
{
    struct sim *sim = node->sim;
    struct result result = {0};
    uint64_t before[LARGE_COUNT] = {0};
    for (size_t i = 0; i < sim->node_count; i++)
        before[i] = query_bytes(sim->nodes[i]);
    const int64_t end_ms = sim_wall_ms(sim) + (int64_t)MINUTES(2);
    struct sim_answer *answer = sim_client_send(sim, node, &sent);
    while (!answer->is_done) {
        assert_true(sim_step(sim) && sim_wall_ms(sim) < end_ms);
        result.link_peak = MAX_OF(result.link_peak, sim_inspect_count(node, SIM_COUNT_LINKS));
    }
    for (size_t i = 0; i < sim->node_count; i++) {
        result.asked += sim->nodes[i] != node && query_bytes(sim->nodes[i]) > before[i];
        result.bytes += query_bytes(sim->nodes[i]) - before[i];
    }
    finish(answer, &result);
    return result;
}

static struct result ask(struct sim_node *node, enum control_request_kind kind, const char *job)
{
    return request(node, (struct control_request){.kind = kind, .job = job, .limit = 5000});
}

static struct result run_and_wait(struct sim_node *node, const char *name)
{
    char id[2 * HASH_SIZE + 1];
    const struct sim_record record = sim_job_run(node->sim, name);
    hex_encode(record.id.hash.b, HASH_SIZE, id);
    assert_int_equal(sim_client_put(node->sim, node, record), SIM_PUT_ADDED);
    return request(node, (struct control_request){.kind = CONTROL_WAIT, .run = id});
}

// Returns the first node from index `first` on that is no replica of the job.
static struct sim_node *outsider(struct sim *sim, const char *job, size_t first)
{
    while (sim_inspect_is_replica(sim->nodes[first], job))
        first++;
    return sim->nodes[first];
}

// Starts a fleet in which `backup` has run once.
static struct sim *begin(uint64_t seed, size_t node_count)
{
    struct sim *sim = scenario_begin(seed, node_count, START);
    scenario_wait(sim, scenario_all_connected, NULL, MINUTES(1));
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "backup", .every_ms = HOURS(1), .work = {"for=20100"}});
    sim_run(sim, SECONDS(5));
    scenario_run_now(sim->nodes[0], "backup");
    sim_run(sim, SECONDS(25));
    return sim;
}

static void one_job_is_asked_of_its_replicas_and_executors(void **state)
{
    (void)state;
    struct sim *sim = begin(1, NODE_COUNT);
    struct sim_node *asker = outsider(sim, "main/backup", 0), *executor = outsider(sim, "main/backup", 6);
    assert_int_equal(ask(asker, CONTROL_RUNS, "main/backup").asked, OWNER_REPLICA_COUNT);
    assert_int_equal(ask(asker, CONTROL_WHY, "main/backup").asked, OWNER_REPLICA_COUNT);
    assert_int_equal(ask(asker, CONTROL_JOB, "main/backup").asked, OWNER_REPLICA_COUNT);
    assert_int_equal(sim_client_put(sim, asker, sim_job_run_on(sim, "backup", &executor->identity->id)),
                     SIM_PUT_ADDED);
    sim_run(sim, SECONDS(5));
    const struct result live = ask(asker, CONTROL_RUNS, "main/backup");
    assert_int_equal(live.asked, OWNER_REPLICA_COUNT + 1);
    assert_int_equal(live.started, 2);
    sim_run(sim, SECONDS(20));
    scenario_end(sim);
}

static void history_is_found_after_all_replicas_were_drained(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(2, NODE_COUNT, START);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "backup", .every_ms = SECONDS(10)});
    sim_run(sim, MINUTES(8));
    scenario_pause(sim->nodes[0], "backup");
    sim_run(sim, SECONDS(10));
    struct sim_node *asker = outsider(sim, "main/backup", 0), *replicas[NODE_COUNT];
    size_t count = 0;
    for (size_t i = 0; i < NODE_COUNT; i++)
        if (sim_inspect_is_replica(sim->nodes[i], "main/backup"))
            replicas[count++] = sim->nodes[i];
    while (count)
        assert_int_equal(ask(replicas[--count], CONTROL_DRAIN, "").exit_status, 0);
    for (uint64_t wait_ms = 100; wait_ms < MINUTES(4); wait_ms *= 2) {
        const struct result result = ask(asker, CONTROL_RUNS, "main/backup");
        assert_int_equal(result.runs[LEDGER_OK], scenario_starts(sim, "backup"));
        // The drained nodes are asked for as long as their stand-ins may have only the recent runs.
        assert_true(wait_ms < SECONDS(10) || result.asked >= 2 * OWNER_REPLICA_COUNT - 1);
        assert_int_equal(ask(asker, CONTROL_COUNTS, "").runs[LEDGER_OK], scenario_starts(sim, "backup"));
        sim_run(sim, wait_ms);
    }
    assert_in_range(ask(asker, CONTROL_RUNS, "main/backup").asked, 2, OWNER_REPLICA_COUNT);
    scenario_end(sim);
}

static void history_is_found_after_the_job_was_added_again_elsewhere(void **state)
{
    (void)state;
    struct sim *sim = begin(8, NODE_COUNT);
    struct sim_node *asker = outsider(sim, "main/backup", 0);
    const struct sim_node *pinned = outsider(sim, "main/backup", 6);
    sim_run(sim, MINUTES(1));
    scenario_delete(asker, "backup"); // a new incarnation is ranked again
    scenario_define(
        asker, &(struct sim_job){.name = "backup", .every_ms = HOURS(1), .node = pinned->identity->name});
    assert_int_equal(ask(asker, CONTROL_RUNS, "main/backup").asked, NODE_COUNT - 1);
    for (uint64_t wait_ms = 10; wait_ms < MINUTES(1); wait_ms *= 2) {
        const struct result result = ask(asker, CONTROL_RUNS, "main/backup");
        assert_int_equal(result.runs[LEDGER_OK], 1);
        assert_true(wait_ms > SECONDS(1) || result.asked == NODE_COUNT - 1);
        sim_run(sim, wait_ms);
    }
    assert_in_range(ask(asker, CONTROL_RUNS, "main/backup").asked, 2, OWNER_REPLICA_COUNT);
    scenario_end(sim);
}

static void metered_node_is_asked_only_about_its_own_jobs(void **state)
{
    (void)state;
    struct sim *sim = begin(9, 5);
    struct sim_node *metered = outsider(sim, "main/backup", 1), *asker = sim->nodes[0];
    metered->profile = PROFILE_METERED;
    sim_node_kill(metered);
    sim_node_start(metered);
    sim_run(sim, MINUTES(10));
    const uint64_t before = query_bytes(metered);
    assert_int_equal(ask(asker, CONTROL_STATUS, "").exit_status, 0);
    assert_int_equal(ask(asker, CONTROL_JOBS, "").exit_status, 0);
    assert_int_equal(ask(asker, CONTROL_COUNTS, "").runs[LEDGER_OK], 1);
    assert_int_equal(ask(asker, CONTROL_RUNS, "").runs[LEDGER_OK], 1);
    assert_int_equal(ask(asker, CONTROL_RUNS, "main/backup").runs[LEDGER_OK], 1);
    assert_int_equal(query_bytes(metered), before);
    scenario_define(metered, &(struct sim_job){.name = "sensor",
                                               .every_ms = HOURS(1),
                                               .node = metered->identity->name,
                                               .work = {"exit=1"}});
    sim_run(sim, MINUTES(2));
    assert_int_equal(run_and_wait(asker, "sensor").runs[LEDGER_FAILED], 1);
    const struct result status = ask(asker, CONTROL_STATUS, "");
    assert_int_equal(status.exit_status, 1);
    assert_int_equal(status.asked, 4);
    scenario_end(sim);
}

static void run_in_a_partition_is_found_as_soon_as_its_node_is_back(void **state)
{
    (void)state;
    struct sim *sim = begin(3, NODE_COUNT);
    struct sim_node *asker = outsider(sim, "main/backup", 0), *lone = outsider(sim, "main/backup", 6);
    sim_net_isolate(sim, lone->index);
    sim_run(sim, MINUTES(2));
    assert_int_equal(run_and_wait(lone, "backup").exit_status, 0);
    assert_int_equal(ask(lone, CONTROL_RUNS, "main/backup").exit_status, 5);
    assert_int_equal(ask(lone, CONTROL_COUNTS, "").uncounted, 1);
    sim_net_heal_all(sim);
    while (sim_inspect_state(asker, lone) != CONTROL_ALIVE)
        assert_true(sim_step(sim));
    assert_int_equal(ask(asker, CONTROL_RUNS, "main/backup").runs[LEDGER_OK], 2);
    sim_run(sim, MINUTES(1));
    scenario_end(sim);
}

static void end_of_a_run_is_pushed_to_the_waiting_node(void **state)
{
    (void)state;
    struct sim *sim = begin(4, NODE_COUNT);
    for (size_t i = 0; i < NODE_COUNT; i++) {
        const struct result result = run_and_wait(sim->nodes[i], "backup");
        assert_int_equal(result.runs[LEDGER_OK], 1);
        assert_in_range(result.asked, 2, OWNER_REPLICA_COUNT);
        assert_in_range(sim_wall_ms(sim) - sim_check_last_start(sim, "backup")->started_wall_ms, 20100,
                        20200);
    }
    scenario_end(sim);
}

static void counts_equal_the_listed_runs(void **state)
{
    (void)state;
    static const char *const UPSTREAM[] = {"main/tick"};
    static const struct definition_trigger AFTER = {
        .kind = DEFINITION_AFTER, .jobs = UPSTREAM, .job_count = 1, .outcome = DEFINITION_OUTCOME_OK};
    static const struct sim_job JOBS[] = {
        {.name = "tick", .every_ms = SECONDS(3)},
        {.name = "downstream", .waits = &AFTER, .rate = 4000},
        {.name = "ranges", .every_ms = SECONDS(1)},
        {.name = "busy", .every_ms = SECONDS(1), .work = {"for=2500"}},
        {.name = "paused", .every_ms = SECONDS(20)},
        {.name = "deleted", .every_ms = SECONDS(20)},
        {.name = "retried",
         .every_ms = SECONDS(30),
         .retry_times = 2,
         .retry_delay_ms = 500,
         .work = {"exit=1"}},
        {.name = "shards", .every_ms = SECONDS(30), .parts = {.kind = SPREAD_SHARDS, .count = 3}},
        {.name = "each",
         .every_ms = SECONDS(2),
         .spread = DEFINITION_SPREAD_ALL,
         .workers = DEFINITION_WORKERS_YES}};
    struct sim *sim = scenario_begin_with_workers(5, 4, 1, START);
    for (size_t i = 0; i < COUNT_OF(JOBS); i++) {
        struct sim_job job = JOBS[i];
        job.not_after_ms = job.waits ? 0 : scenario_time("2026-09-22 10:05:30");
        scenario_define(sim->nodes[0], &job);
    }
    sim_run(sim, MINUTES(1));
    scenario_pause(sim->nodes[0], "paused");
    scenario_delete(sim->nodes[0], "deleted");
    scenario_run_now(sim->nodes[0], "retried");
    scenario_partition(sim, 0x03, 0x1c);
    sim_run(sim, SECONDS(40));
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(1));
    scenario_resume(sim->nodes[0], "paused");
    struct sim_node *owner = scenario_owner(sim, "ranges");
    sim_node_power_cut(owner);
    sim_run(sim, SECONDS(30));
    sim_node_switch_on(owner);
    scenario_until(sim, "2026-09-22 10:07:00");
    const struct result listed = ask(sim->nodes[0], CONTROL_RUNS, "");
    assert_true(listed.duplicates && listed.runs[LEDGER_FAILED] && listed.runs[LEDGER_SKIPPED]);
    assert_true(scenario_starts(sim, "downstream") > 80); // more than one page
    for (size_t i = 0; i < 4; i++) {
        const struct result counted = ask(sim->nodes[i], CONTROL_COUNTS, "");
        for (size_t status = LEDGER_OPEN + 1; status <= LEDGER_OK; status++)
            assert_int_equal(counted.runs[status], listed.runs[status]);
        assert_int_equal(counted.duplicates, listed.duplicates);
        assert_int_equal(counted.uncounted + counted.pruned + counted.exit_status, 0);
        assert_in_range(counted.bytes, 1, ask(sim->nodes[i], CONTROL_JOBS, "").bytes);
    }
    const struct control_request lately = {
        .kind = CONTROL_COUNTS, .since_ms = scenario_time("2026-09-22 10:04:50"), .failed = true};
    assert_int_equal(request(owner, lately).troubled, 2); // busy and retried
    scenario_end(sim);
}

static void counts_say_what_they_leave_out(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(6, 2, START);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "short", .every_ms = MINUTES(1)});
    sim_run(sim, MINUTES(6));
    struct database *database = &scenario_owner(sim, "short")->disk.database;
    struct prune_task task;
    assert_int_equal(prune_plan(database, "main/short", 0, 3, &task), 0);
    while (!prune_is_done(&task))
        assert_int_equal(prune_step(database, &task), 0);
    scenario_define_many(sim->nodes[0], 300);
    sim_run(sim, SECONDS(20));
    const struct result counted = ask(sim->nodes[0], CONTROL_COUNTS, "");
    assert_int_equal(counted.pruned, 1);
    assert_int_equal(counted.uncounted, 0);
    sim_net_block_tcp(sim, 1);
    assert_true(ask(sim->nodes[0], CONTROL_COUNTS, "").uncounted > 0);
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(1));
    scenario_end(sim);
}

static void idle_jobs_are_counted_without_a_disk_query_each(void **state)
{
    (void)state;
    struct sim *sim = begin(10, 1);
    struct sim_node *node = sim->nodes[0];
    scenario_define_many(node, 600);
    sim_run(sim, SECONDS(20));
    node->disk.min_ms = node->disk.max_ms = 120; // one query per job would exceed RUN_COUNTER_MS
    const struct result counted = ask(node, CONTROL_COUNTS, "");
    assert_int_equal(counted.runs[LEDGER_OK], 1);
    assert_int_equal(counted.uncounted, 0);
    scenario_end(sim);
}

static void worker_counts_its_runs_from_its_own_disk(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(1, 2, 1, START);
    struct sim_node *worker = sim->nodes[2];
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "own",
                                                     .workers = DEFINITION_WORKERS_YES,
                                                     .every_ms = MINUTES(1),
                                                     .node = worker->identity->name});
    sim_run(sim, MINUTES(3));
    const struct result counted = ask(worker, CONTROL_COUNTS, "");
    assert_int_equal(counted.runs[LEDGER_OK], 3);
    assert_int_equal(counted.bytes, 0);
    scenario_end(sim);
}

static void slow_link_has_time_to_answer(void **state)
{
    (void)state;
    struct sim *sim = sim_new(11, 3, scenario_time(START));
    for (size_t i = 0; i < sim->node_count; i++) {
        sim->nodes[i]->profile = PROFILE_METERED;
        sim_node_switch_on(sim->nodes[i]);
    }
    sim_run(sim, MINUTES(1));
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "backup", .every_ms = HOURS(1)});
    sim_run(sim, MINUTES(1));
    sim->net->min_ms = sim->net->max_ms = 700;
    sim_run(sim, MINUTES(8));
    assert_true(scenario_all_connected(sim, NULL));
    assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS, "main/backup").exit_status, 0);
    scenario_end(sim);
}

static void large_fleet_is_asked_and_watched_over_few_links(void **state)
{
    (void)state;
    static const enum control_request_kind KINDS[] = {CONTROL_STATUS, CONTROL_JOBS, CONTROL_RUNS,
                                                      CONTROL_QUEUE, CONTROL_METRICS};
    struct sim *sim = begin(7, LARGE_COUNT);
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "each", .every_ms = HOURS(1), .spread = DEFINITION_SPREAD_ALL});
    sim_run(sim, LINKS_IDLE_MS + SECONDS(5));
    struct sim_node *asker = outsider(sim, "main/each", 50), *watcher = outsider(sim, "main/each", 70);
    for (size_t i = 0; i < COUNT_OF(KINDS); i++) {
        const struct result result = ask(asker, KINDS[i], "");
        assert_int_equal(result.exit_status, 0);
        assert_int_equal(result.asked, LARGE_COUNT - 1);
        assert_int_equal(result.nodes, KINDS[i] >= CONTROL_QUEUE ? LARGE_COUNT : 0);
        assert_in_range(result.link_peak, 1,
                        QUERY_WINDOW_KEPT_COUNT + QUERY_WINDOW_COUNT + QUERY_WINDOW_EXEMPT_COUNT);
    }
    struct sim_answer *watch =
        sim_client_send(sim, watcher, &(struct control_request){.kind = CONTROL_WATCH});
    sim_run(sim, SECONDS(1));
    const struct result waited = run_and_wait(asker, "each");
    assert_int_equal(waited.tasks, LARGE_COUNT);
    sim_run(sim, SECONDS(1));
    assert_in_range(sim_inspect_count(watcher, SIM_COUNT_LINKS), 1, WATCH_TREE_DIRECT_COUNT + 16);
    struct result watched = {0};
    finish(watch, &watched);
    assert_int_equal(watched.tasks, LARGE_COUNT);
    for (size_t i = 0; i < QUERY_WINDOW_COUNT + 8; i++) // enough to fill the window
        sim_net_block_tcp(sim, i);
    const struct result partial = ask(outsider(sim, "main/each", 90), CONTROL_QUEUE, "");
    assert_int_equal(partial.exit_status, 5);
    assert_int_equal(partial.nodes, LARGE_COUNT - QUERY_WINDOW_COUNT - 8);
    assert_int_equal(ask(asker, CONTROL_STATUS, "").exit_status, 1);
    sim_net_heal_all(sim);
    sim_run(sim, SECONDS(10));
    scenario_end(sim);
}

static void one_restarted_replica_does_not_send_a_query_to_all(void **state)
{
    (void)state;
    struct sim *sim = begin(12, MESSAGE_REFERRAL_MAX + 6);
    struct sim_node *asker = outsider(sim, "main/backup", 0);
    sim_run(sim, SECONDS(10));
    for (size_t i = 0, restarted = 0; restarted < 2; i++) {
        if (!sim_inspect_is_replica(sim->nodes[i], "main/backup"))
            continue;
        sim_node_kill_network(sim->nodes[i]);
        sim_run(sim, SECONDS(12));
        const struct result result = ask(asker, CONTROL_RUNS, "main/backup");
        assert_int_equal(result.runs[LEDGER_OK], 1);
        assert_int_equal(result.asked, ++restarted == 1 ? OWNER_REPLICA_COUNT : sim->node_count - 1);
    }
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_restarted_replica_does_not_send_a_query_to_all),
        cmocka_unit_test(one_job_is_asked_of_its_replicas_and_executors),
        cmocka_unit_test(history_is_found_after_all_replicas_were_drained),
        cmocka_unit_test(history_is_found_after_the_job_was_added_again_elsewhere),
        cmocka_unit_test(metered_node_is_asked_only_about_its_own_jobs),
        cmocka_unit_test(run_in_a_partition_is_found_as_soon_as_its_node_is_back),
        cmocka_unit_test(end_of_a_run_is_pushed_to_the_waiting_node),
        cmocka_unit_test(counts_equal_the_listed_runs),
        cmocka_unit_test(counts_say_what_they_leave_out),
        cmocka_unit_test(idle_jobs_are_counted_without_a_disk_query_each),
        cmocka_unit_test(worker_counts_its_runs_from_its_own_disk),
        cmocka_unit_test(slow_link_has_time_to_answer),
        cmocka_unit_test(large_fleet_is_asked_and_watched_over_few_links),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
