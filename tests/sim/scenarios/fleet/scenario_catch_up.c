// scenario_catch_up.c - history must not slow failover: the cost of a replica's catch-up, and of a takeover
// in a fleet with a long and troubled past. All costs are counts, so they do not depend on the machine.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/sim/world/sim_protocol.h"

#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/replication/anti_entropy.h"
#include "node/core/requests/ingest/ledger_apply.h"
#include "tests/sim/invariants/sim_replicas.h"

#include <sqlite3.h>
#include <stdio.h>
#include <string.h>

struct cost {
    uint64_t verified;      // signature checks of ledger records
    uint64_t bytes;         // sent over all links
    uint64_t pushed_bytes;  // of records that no offer preceded, such as those with takeover replies
    uint64_t takeovers;     // (job, peer) pairs in takeover requests
    uint64_t largest_burst; // most bytes that one node sent within one millisecond
    int64_t compared_ms;    // longest period of the job "frequent" that a replica was asked to read
};

static struct cost cost;

// These wrappers count the cost; see CMakeLists.txt.
bool __real_links_send(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes body);
bool __wrap_links_send(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes body);
int __real_envelope_verify(const struct envelope *envelope, const struct fleet_id *fleet,
                           const struct public_key *key, struct record_id *ret_id);
int __wrap_envelope_verify(const struct envelope *envelope, const struct fleet_id *fleet,
                           const struct public_key *key, struct record_id *ret_id);

static void count_comparison(struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_compare compare;
    assert_int_equal(message_compare_decode(body, &arena, &compare), 0);
    for (size_t i = 0; i < compare.count; i++)
        if (strcmp(compare.jobs[i].job, "main/frequent") == 0)
            cost.compared_ms = MAX_OF(cost.compared_ms, compare.moment_ms - compare.jobs[i].from_ms);
}

bool __wrap_links_send(struct net *net, const struct node_id *node, enum message_type type, struct bytes body)
{
    if (type == MESSAGE_COMPARE)
        count_comparison(body);
    static uint64_t burst_ms, burst;
    const uint64_t now_ms = sim_protocol_hop(net, node).now_ms;
    burst = body.size + (burst_ms == now_ms ? burst : 0);
    burst_ms = now_ms;
    cost.largest_burst = MAX_OF(cost.largest_burst, burst);
    cost.bytes += body.size;
    cost.pushed_bytes += type == MESSAGE_STORE ? body.size : 0;
    cost.takeovers += type == MESSAGE_TAKEOVER ? bytes_load(body.data, 4) : 0;
    return __real_links_send(net, node, type, body);
}

int __wrap_envelope_verify(const struct envelope *envelope, const struct fleet_id *fleet,
                           const struct public_key *key, struct record_id *ret_id)
{
    cost.verified += envelope->kind >= ENVELOPE_CLAIM && envelope->kind <= ENVELOPE_SEGMENT;
    return __real_envelope_verify(envelope, fleet, key, ret_id);
}

static struct cost take_cost(const char *what)
{
    const struct cost taken = cost;
    cost = (struct cost){0};
    if (what)
        print_message("%s: %u records verified, %u kB, %u takeover requests, bursts of %u kB\n", what,
                      (unsigned)taken.verified, (unsigned)(taken.bytes / 1000), (unsigned)taken.takeovers,
                      (unsigned)(taken.largest_burst / 1000));
    return taken;
}

static uint64_t number_on_disk(const struct sim_node *node, const char *sql)
{
    int64_t number = 0;
    sqlite3_stmt *statement;
    assert_int_equal(sqlite3_prepare_v2(node->disk.database.connection, sql, -1, &statement, NULL),
                     SQLITE_OK);
    if (sqlite3_step(statement) == SQLITE_ROW)
        number = sqlite3_column_int64(statement, 0);
    sqlite3_finalize(statement);
    return (uint64_t)number;
}

static uint64_t record_count(const struct sim_node *node)
{
    return number_on_disk(node, "SELECT COUNT(*) FROM ledger");
}

static uint64_t record_bytes(const struct sim_node *node)
{
    return number_on_disk(node, "SELECT SUM(LENGTH(envelope)) FROM ledger");
}

// Defines jobs that are all due together, so that each claim record covers many of them.
static void define_jobs(struct sim *sim, size_t count, struct sim_job job)
{
    static char names[100][32];
    for (size_t i = 0; i < count; i++) {
        snprintf(names[i], sizeof names[i], "job-%zu", i);
        job.name = names[i];
        scenario_define(sim->nodes[0], &job);
    }
}

// --- a replica returns ---

// The jobs run while one of three nodes is off, and stop before it returns. All that follows is its catch-up.
// If `disk_ms` is not 0, each of its disk writes then takes that long.
static void check_return(size_t job_count, uint64_t every_ms, uint64_t away_ms, const char *output,
                         uint64_t disk_ms)
{
    struct sim *sim = scenario_begin(3, 3, "2026-09-22 10:00:00");
    struct sim_node *late = sim->nodes[2];
    define_jobs(sim, job_count,
                (struct sim_job){.every_ms = every_ms,
                                 .not_after_ms = sim_wall_ms(sim) + (int64_t)away_ms,
                                 .work = {"for=100", output}});
    sim_run(sim, SECONDS(3));
    sim_node_power_cut(late);
    sim_run(sim, away_ms + SECONDS(20));
    const uint64_t missed = record_count(sim->nodes[0]) - record_count(late);
    const uint64_t missed_bytes = record_bytes(sim->nodes[0]) - record_bytes(late);
    print_message("missed: %u records, %u kB\n", (unsigned)missed, (unsigned)(missed_bytes / 1000));
    (void)take_cost(NULL);
    if (disk_ms)
        late->disk.min_ms = late->disk.max_ms = disk_ms;
    sim_node_switch_on(late);
    sim_run(sim, SECONDS(60));
    const struct cost back = take_cost("the return");
    assert_true(record_count(late) >= record_count(sim->nodes[0]));
    assert_in_range(back.verified, missed, missed + missed / 4);
    assert_in_range(back.bytes, missed_bytes, 2 * missed_bytes);
    assert_in_range(back.pushed_bytes, 0, missed_bytes / 12);
    if (!disk_ms)                                          // a slow node repeats its requests
        assert_in_range(back.takeovers, 1, 4 * job_count); // each job twice, from two peers
    assert_in_range(back.largest_burst, 1, LINKS_FLOOD_BYTES);
    assert_int_equal(sim_inspect_open_count(late, 0), 0);
    assert_int_equal(sim->check->duplicate_count, 0);
    scenario_end(sim);
}

// More jobs than are compared at once, and for longer than finished runs stay in memory.
static void returning_replica_receives_each_record_about_once(void **state)
{
    (void)state;
    check_return(70, MINUTES(1), MINUTES(20), "say=20", 0);
}

// The node takes its jobs back while its catch-up is still going on.
static void takeover_during_catch_up_brings_only_recent_runs(void **state)
{
    (void)state;
    check_return(12, SECONDS(2), SECONDS(190), "say=20", 1500);
}

static void large_output_is_caught_up_in_small_batches(void **state)
{
    (void)state;
    check_return(3, SECONDS(10), MINUTES(4), "say=100000", 0);
}

// The owner dies with a claim whose run is still going, and only one replica has heard of it.
static void open_claim_that_arrives_by_catch_up_is_settled(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(4, 3, "2026-09-22 10:59:00");
    const struct sim_job job = {
        .name = "job", .every_ms = HOURS(1), .on_lost = DEFINITION_ON_LOST_REPORT, .work = {"for=3000000"}};
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(20));
    struct sim_node *owner = scenario_owner(sim, "job"), *late = scenario_other(sim, owner);
    sim_node_power_cut(late);
    scenario_until(sim, "2026-09-22 11:05:00");
    sim_node_switch_on(late);
    sim_run(sim, SECONDS(40));
    assert_int_equal(sim_inspect_open_count(late, 0), 1);
    for (size_t i = 0; i < sim->node_count; i++)
        if (sim->nodes[i] != late)
            sim_node_power_cut(sim->nodes[i]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(sim_inspect_open_count(late, 0), 0);
    assert_int_equal(scenario_starts(sim, "job"), 1);
    scenario_end(sim);
}

// --- takeovers after faults ---

static void define_mixed_jobs(struct sim *sim)
{
    static const char *const UPSTREAM[] = {"main/job-0"};
    static const struct definition_trigger AFTER = {
        .kind = DEFINITION_AFTER, .jobs = UPSTREAM, .job_count = 1};
    const struct sim_job jobs[] = {
        {.name = "frequent", .every_ms = SECONDS(2), .work = {"for=100", "say=20"}},
        {.name = "busy", .every_ms = SECONDS(5), .work = {"for=12000"}},
        {.name = "guarded", .every_ms = SECONDS(10), .pause_after = 50, .work = {"for=100"}},
        {.name = "dependent", .waits = &AFTER, .work = {"for=500"}}};
    define_jobs(sim, 6, (struct sim_job){.every_ms = SECONDS(10), .work = {"for=3000"}});
    for (size_t i = 0; i < COUNT_OF(jobs); i++)
        scenario_define(sim->nodes[0], &jobs[i]);
}

static void inject_faults(struct sim *sim, uint64_t for_ms)
{
    for (uint64_t until_ms = sim->now_ms + for_ms; sim->now_ms < until_ms;) {
        size_t victim = 1 + sim_random(sim, sim->node_count - 1);
        bool is_partition = sim_chance(sim, 500);
        if (is_partition)
            scenario_partition(sim, 1u << victim, ~(1u << victim));
        else
            sim_node_power_cut(sim->nodes[victim]);
        sim_run(sim, sim_between(sim, SECONDS(5), SECONDS(30)));
        if (is_partition)
            sim_net_heal_all(sim);
        else
            sim_node_switch_on(sim->nodes[victim]);
        sim_run(sim, sim_between(sim, SECONDS(5), SECONDS(20)));
    }
}

// Drains each node in turn for ten seconds.
static struct cost drain_each(struct sim *sim, const char *what)
{
    // A takeover during a run needs a second round, so always begin at the same point of the jobs' period.
    sim_run(sim, SECONDS(10) - sim->now_ms % SECONDS(10));
    (void)take_cost(NULL);
    for (size_t i = 0; i < 2 * sim->node_count; i++) {
        const struct control_request drain = {.kind = CONTROL_DRAIN, .now = i % 2 == 0, .undo = i % 2 == 1};
        sim_answer_free(sim_client_request(sim, sim->nodes[i / 2], &drain));
        sim_run(sim, SECONDS(10));
    }
    return take_cost(what);
}

static void takeover_cost_does_not_grow_with_history(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 5, "2026-09-22 10:00:00");
    define_mixed_jobs(sim);
    sim_run(sim, SECONDS(30));
    const struct cost young = drain_each(sim, "draining a young fleet");
    inject_faults(sim, MINUTES(25));
    sim_run(sim, MINUTES(1));
    for (size_t i = 0; i < sim->node_count; i++) // nothing may stay open for ever, on any node
        assert_int_equal(sim_inspect_open_count(sim->nodes[i], MINUTES(3)), 0);
    const struct cost old = drain_each(sim, "draining after 25 minutes of faults");
    assert_in_range(old.verified, 1, 2 * young.verified);
    // The young fleet has far fewer upstream results and recent runs than the 64 or so that a drain may
    // offer.
    assert_in_range(old.bytes, 1, 4 * young.bytes);
    assert_in_range(old.takeovers, 1, young.takeovers + young.takeovers / 2);
    scenario_end(sim);
}

// A former replica has only old records. The replicas must not read everything since then for its sake.
static void former_replica_compares_no_old_records_in_a_drain(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 5, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "frequent", .every_ms = SECONDS(2), .work = {"say=20"}});
    sim_run(sim, SECONDS(30));
    const struct sim_inspect_rank rank = sim_inspect_replicas(sim->nodes[0], "main/frequent");
    struct sim_node *replicas[] = {rank.nodes[1], rank.nodes[2]};
    for (size_t i = 0; i < COUNT_OF(replicas); i++)
        sim_node_power_cut(replicas[i]);
    sim_run(sim, MINUTES(2));
    for (size_t i = 0; i < COUNT_OF(replicas); i++)
        sim_node_switch_on(replicas[i]);
    sim_run(sim, MINUTES(10));
    (void)take_cost(NULL);
    sim_answer_free(
        sim_client_request(sim, replicas[0], &(struct control_request){.kind = CONTROL_DRAIN, .now = true}));
    sim_run(sim, SECONDS(20));
    const struct cost drain = take_cost(NULL);
    assert_in_range(drain.compared_ms, 0, MINUTES(3));
    scenario_end(sim);
}

// Drains each node in turn, and checks that only the last few minutes of the job "frequent" are compared.
static void assert_drains_compare_recent_history(struct sim *sim)
{
    (void)take_cost(NULL);
    for (size_t i = 0; i < 2 * sim->node_count; i++) {
        const struct control_request drain = {.kind = CONTROL_DRAIN, .now = !(i % 2), .undo = i % 2};
        sim_answer_free(sim_client_request(sim, sim->nodes[i / 2], &drain));
        sim_run(sim, SECONDS(20));
    }
    assert_in_range(take_cost(NULL).compared_ms, 1, MINUTES(4));
    for (size_t i = 0; i < sim->node_count; i++)
        sim_replicas_check(sim, sim->nodes[i], "main/frequent");
}

static void drain_compares_only_recent_history_of_a_per_node_job(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 5, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "frequent",
                                                     .every_ms = SECONDS(10),
                                                     .spread = DEFINITION_SPREAD_ALL,
                                                     .work = {"say=20"}});
    sim_run(sim, MINUTES(10));
    assert_drains_compare_recent_history(sim);
    scenario_end(sim);
}

// The former owner never learns how the runs that it had claimed ended.
static void drain_ignores_old_attempts_without_a_result(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 5, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "frequent", .every_ms = SECONDS(5), .work = {"for=3000"}});
    sim_run(sim, SECONDS(30));
    const struct sim_inspect_rank rank = sim_inspect_replicas(sim->nodes[0], "main/frequent");
    struct sim_node *down[] = {rank.nodes[0], rank.nodes[1]};
    for (size_t i = 0; i < COUNT_OF(down); i++)
        sim_node_power_cut(down[i]);
    sim_run(sim, MINUTES(1));
    for (size_t i = 0; i < COUNT_OF(down); i++)
        sim_node_switch_on(down[i]);
    sim_run(sim, MINUTES(10));
    assert_drains_compare_recent_history(sim);
    scenario_end(sim);
}

// A stand-in has only the recent history at first. It must get the rest, and a returning replica what it
// missed.
static void drained_replica_and_its_stand_in_end_up_with_all_history(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(7, 4, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "often", .every_ms = SECONDS(10), .work = {"for=100"}});
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "long", .every_ms = SECONDS(10), .work = {"for=305000"}});
    sim_run(sim, MINUTES(5));
    const struct sim_inspect_rank rank = sim_inspect_replicas(sim->nodes[0], "main/long");
    struct sim_node *drained = rank.nodes[1];
    const uint64_t lengths_ms[] = {SECONDS(40), ANTI_ENTROPY_STALE_MS + SECONDS(30)};
    for (size_t i = 0; i < 2 * COUNT_OF(lengths_ms); i++) {
        const struct control_request drain = {.kind = CONTROL_DRAIN, .undo = i % 2};
        sim_answer_free(sim_client_request(sim, drained, &drain));
        sim_run(sim, drain.undo ? SECONDS(40) : lengths_ms[i / 2]);
        for (size_t k = 0; i > 0 && k < sim->node_count; k++) {
            sim_replicas_check(sim, sim->nodes[k], "main/often");
            sim_replicas_check(sim, sim->nodes[k], "main/long");
        }
    }
    scenario_end(sim);
}

// A replica keeps only so many attempts of one signer in memory. The newest must be among them.
static void replica_at_its_quota_still_follows_the_owner(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(6, 2, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "job", .every_ms = SECONDS(1), .work = {"for=100"}});
    sim_run(sim, SECONDS(LEDGER_APPLY_PER_SIGNER_MAX + 100));
    struct sim_node *replica = scenario_other(sim, scenario_owner(sim, "job"));
    sim_node_kill(replica);
    sim_node_start(replica); // loads more than its quota
    while (!sim_inspect_is_loaded(replica))
        assert_true(sim_step(sim));
    assert_true(sim_inspect_job(replica, "main/job").newest_due_ms > sim_wall_ms(sim) - (int64_t)SECONDS(15));
    assert_int_equal(sim_inspect_open_count(replica, SECONDS(30)), 0);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(returning_replica_receives_each_record_about_once),
        cmocka_unit_test(takeover_during_catch_up_brings_only_recent_runs),
        cmocka_unit_test(large_output_is_caught_up_in_small_batches),
        cmocka_unit_test(open_claim_that_arrives_by_catch_up_is_settled),
        cmocka_unit_test(takeover_cost_does_not_grow_with_history),
        cmocka_unit_test(former_replica_compares_no_old_records_in_a_drain),
        cmocka_unit_test(drain_compares_only_recent_history_of_a_per_node_job),
        cmocka_unit_test(drain_ignores_old_attempts_without_a_result),
        cmocka_unit_test(drained_replica_and_its_stand_in_end_up_with_all_history),
        cmocka_unit_test(replica_at_its_quota_still_follows_the_owner),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
