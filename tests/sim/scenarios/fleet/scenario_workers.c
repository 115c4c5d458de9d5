// scenario_workers.c - three peers and three workers: who owns, runs and stores which jobs.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_report.h"

#include "node/core/jobs/causes/backlog.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/arena.h"
#include "proto/reason/reason.h"

#include <sqlite3.h>
#include <stdio.h>
#include <string.h>

enum { PEER_COUNT = 3, NODE_COUNT = 6, PEERS = 007, WORKERS = 070 };

static const struct label NUMBER_4 = {"number", "4"}, NUMBER_5 = {"number", "5"};

static struct sim *begin(uint64_t seed)
{
    struct sim *sim =
        scenario_begin_with_workers(seed, PEER_COUNT, NODE_COUNT - PEER_COUNT, "2026-09-22 10:00:00");
    sim->check->is_strict = true;
    return sim;
}

static void define(struct sim *sim, struct sim_job job)
{
    job.workers = DEFINITION_WORKERS_YES;
    job.work[0] = job.work[0] ? job.work[0] : "for=500";
    scenario_define(sim->nodes[0], &job);
}

// Returns how often the job has started on the nodes in `mask`, in which bit i stands for node i.
static size_t starts_on(const struct sim *sim, const char *name, unsigned mask)
{
    size_t count = 0;
    for (size_t i = 0; i < sim->check->start_count; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        count += strcmp(name_short_job(start->job), name) == 0 && (mask >> start->node & 1);
    }
    return count;
}

// Returns the nodes that signed the history records on the disk of `node`, as a mask. Claims do not count,
// because a worker gets those of the attempts that it is handed.
static unsigned signers_on(const struct sim_node *node)
{
    unsigned mask = 0;
    sqlite3_stmt *statement;
    assert_int_equal(sqlite3_prepare_v2(node->disk.database.connection, "SELECT envelope FROM ledger", -1,
                                        &statement, NULL),
                     SQLITE_OK);
    while (sqlite3_step(statement) == SQLITE_ROW) {
        struct envelope envelope;
        const void *data = sqlite3_column_blob(statement, 0);
        assert_int_equal(
            envelope_parse(bytes_of(data, (size_t)sqlite3_column_bytes(statement, 0)), &envelope), 0);
        for (size_t i = 0; i < NODE_COUNT && envelope.kind != ENVELOPE_CLAIM; i++)
            mask |= (unsigned)node_id_equal(&envelope.signer, &node->sim->nodes[i]->identity->id) << i;
    }
    sqlite3_finalize(statement);
    return mask;
}

static void find_code(const struct control_reply *reply, void *context)
{
    enum reason_code *wanted = context;
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.problem_count; i++)
        if (*wanted && reason_find(reply->is.status.problems[i], *wanted))
            *wanted = REASON_NONE;
}

static bool reports(struct sim_node *node, enum reason_code code)
{
    scenario_request(node, &(struct control_request){.kind = CONTROL_STATUS, .local = true}, find_code,
                     &code);
    return code == REASON_NONE;
}

static void workers_run_and_store_only_what_is_meant_for_them(void **state)
{
    (void)state;
    struct sim *sim = begin(1);
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "plain", .every_ms = MINUTES(1), .work = {"say=100"}});
    scenario_define(
        sim->nodes[0],
        &(struct sim_job){.name = "peers", .every_ms = MINUTES(1), .spread = DEFINITION_SPREAD_ALL});
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "forgot", .every_ms = MINUTES(1), .where = {&NUMBER_4, 1}});
    define(sim,
           (struct sim_job){.name = "pinned", .every_ms = MINUTES(1), .node = "n4", .work = {"say=100"}});
    define(sim, (struct sim_job){.name = "all", .every_ms = MINUTES(1), .spread = DEFINITION_SPREAD_ALL});
    define(sim, (struct sim_job){
                    .name = "handed", .every_ms = MINUTES(1), .where = {&NUMBER_5, 1}, .work = {"say=100"}});
    scenario_until(sim, "2026-09-22 10:03:30");
    assert_int_equal(starts_on(sim, "plain", PEERS), 3);
    assert_int_equal(starts_on(sim, "peers", PEERS), 9);
    assert_int_equal(starts_on(sim, "plain", WORKERS) + starts_on(sim, "peers", WORKERS), 0);
    assert_int_equal(scenario_starts(sim, "forgot"), 0);
    assert_true(reports(sim->nodes[0], REASON_WORKERS_NOT_ALLOWED));
    assert_int_equal(starts_on(sim, "pinned", 1 << 3), 3);
    assert_int_equal(starts_on(sim, "all", PEERS | WORKERS), 18);
    assert_int_equal(starts_on(sim, "handed", 1 << 4), 3);
    assert_ptr_equal(scenario_owner(sim, "pinned"), sim->nodes[3]);
    assert_true(scenario_owner(sim, "handed")->index < PEER_COUNT);
    for (size_t i = 0; i < NODE_COUNT; i++)
        assert_int_equal(signers_on(sim->nodes[i]), i < PEER_COUNT ? PEERS | WORKERS : 1U << i);
    for (size_t i = PEER_COUNT; i < NODE_COUNT; i++)
        assert_false(reports(sim->nodes[i], REASON_WORKERS_NOT_ALLOWED));
    scenario_all(sim->nodes[1], "pinned", LEDGER_OK);
    scenario_all(sim->nodes[1], "handed", LEDGER_OK);
    scenario_end(sim);
}

static void isolated_worker_fires_its_own_tasks_and_reports_later(void **state)
{
    (void)state;
    struct sim *sim = begin(2);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "plain", .every_ms = MINUTES(1)});
    define(sim, (struct sim_job){.name = "pinned", .every_ms = MINUTES(1), .node = "n4"});
    define(sim, (struct sim_job){.name = "all", .every_ms = MINUTES(1), .spread = DEFINITION_SPREAD_ALL});
    define(sim, (struct sim_job){.name = "handed", .every_ms = MINUTES(1), .where = {&NUMBER_4, 1}});
    scenario_until(sim, "2026-09-22 10:01:10");
    scenario_partition(sim, PEERS, WORKERS);
    scenario_until(sim, "2026-09-22 10:04:10");
    assert_int_equal(starts_on(sim, "pinned", WORKERS), 4);
    assert_int_equal(starts_on(sim, "all", WORKERS), 12);
    assert_int_equal(scenario_starts(sim, "handed"), 1);
    assert_int_equal(scenario_starts(sim, "plain"), 4);
    assert_true(reports(sim->nodes[3], REASON_NO_PEER_ONLINE));
    assert_false(reports(sim->nodes[0], REASON_NO_PEER_ONLINE));
    sim_net_heal_all(sim);
    scenario_until(sim, "2026-09-22 10:05:40");
    assert_int_equal(scenario_starts(sim, "handed"), 3); // the last due time that it missed is caught up
    for (size_t i = PEER_COUNT; i < NODE_COUNT; i++)
        assert_int_equal(signers_on(sim->nodes[i]) & WORKERS, 1U << i);
    scenario_all(sim->nodes[1], "pinned", LEDGER_OK);
    scenario_end(sim);
}

static void run_on_a_worker_survives_its_owner(void **state)
{
    (void)state;
    struct sim *sim = begin(3);
    define(sim, (struct sim_job){.name = "handed",
                                 .every_ms = MINUTES(2),
                                 .where = {&NUMBER_4, 1},
                                 .retry_times = 1,
                                 .work = {"for=40000", "fails=1"}});
    scenario_until(sim, "2026-09-22 10:02:05");
    sim_node_power_cut(scenario_owner(sim, "handed"));
    scenario_until(sim, "2026-09-22 10:05:50");
    struct sim_node *owner = scenario_owner(sim, "handed");
    assert_true(owner->index < PEER_COUNT);
    assert_int_equal(starts_on(sim, "handed", 1 << 3), 4);
    assert_false(reports(owner, REASON_FINDING_JOB_FAILED));
    assert_false(reports(owner, REASON_FINDING_RECORDS_IGNORED));
    scenario_end(sim);
}

static void run_moves_when_its_worker_dies(void **state)
{
    (void)state;
    struct sim *sim = begin(4);
    define(sim,
           (struct sim_job){.name = "roams", .every_ms = MINUTES(5), .prefer = "n5", .work = {"for=30000"}});
    define(sim, (struct sim_job){
                    .name = "stays", .every_ms = MINUTES(5), .where = {&NUMBER_5, 1}, .work = {"for=30000"}});
    scenario_until(sim, "2026-09-22 10:05:10");
    assert_int_equal(starts_on(sim, "roams", 1 << 4), 1);
    sim_node_power_cut(sim->nodes[4]);
    scenario_until(sim, "2026-09-22 10:07:00");
    assert_int_equal(scenario_starts(sim, "roams"), 2);
    assert_int_equal(scenario_starts(sim, "stays"), 1);
    sim_node_switch_on(sim->nodes[4]);
    scenario_until(sim, "2026-09-22 10:09:00");
    assert_int_equal(starts_on(sim, "stays", 1 << 4), 2);
    scenario_all(sim->nodes[0], "roams", LEDGER_OK);
    scenario_all(sim->nodes[0], "stays", LEDGER_OK);
    scenario_end(sim);
}

static void fan_outs_dependencies_and_manual_runs_reach_workers(void **state)
{
    (void)state;
    static const char *const names[] = {"main/each", "main/shards", "main/roll", "main/pinned"};
    static const char *const downstream[] = {"after-each", "after-shards", "after-roll", "after-pinned"};
    static struct definition_trigger after[COUNT_OF(names)];
    struct sim *sim = begin(5);
    const struct sim_job base = {.every_ms = MINUTES(2), .where = {&NUMBER_4, 1}};
    struct sim_job each = base, shards = base, roll = base;
    each.name = "each";
    each.spread = DEFINITION_SPREAD_ALL;
    shards.name = "shards";
    shards.parts = (struct spread){.kind = SPREAD_SHARDS, .count = 3};
    roll.name = "roll";
    roll.parts = (struct spread){.kind = SPREAD_ROLLING, .batch_count = 1};
    define(sim, each);
    define(sim, shards);
    define(sim, roll);
    define(sim, (struct sim_job){.name = "pinned", .every_ms = MINUTES(2), .node = "n6"});
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        after[i] = (struct definition_trigger){.kind = DEFINITION_AFTER, .jobs = &names[i], .job_count = 1};
        define(sim,
               i % 2 ? (struct sim_job){.name = downstream[i], .waits = &after[i], .node = "n5"}
                     : (struct sim_job){.name = downstream[i], .waits = &after[i], .where = {&NUMBER_5, 1}});
    }
    scenario_until(sim, "2026-09-22 10:02:50");
    assert_int_equal(starts_on(sim, "shards", 1 << 3), 3);
    assert_int_equal(starts_on(sim, "roll", 1 << 3), 1);
    for (size_t i = 0; i < COUNT_OF(names); i++)
        assert_int_equal(starts_on(sim, downstream[i], 1 << 4), 1);
    scenario_run_now(sim->nodes[1], "shards");
    scenario_run_now(sim->nodes[1], "pinned");
    sim_run(sim, SECONDS(20));
    assert_int_equal(starts_on(sim, "shards", 1 << 3), 6);
    assert_int_equal(starts_on(sim, "after-pinned", 1 << 4), 2);
    scenario_end(sim);
}

static void peer_grants_the_permits_of_workers(void **state)
{
    (void)state;
    struct sim *sim = begin(6);
    define(sim, (struct sim_job){.name = "all",
                                 .every_ms = MINUTES(2),
                                 .spread = DEFINITION_SPREAD_ALL,
                                 .group = {"uplink", 1, ""},
                                 .work = {"for=5000"}});
    scenario_until(sim, "2026-09-22 10:02:08");
    assert_int_equal(scenario_starts(sim, "all"), 2);
    scenario_until(sim, "2026-09-22 10:02:50");
    assert_int_equal(scenario_starts(sim, "all"), NODE_COUNT);
    scenario_partition(sim, PEERS, WORKERS);
    scenario_until(sim, "2026-09-22 10:04:50");
    assert_int_equal(starts_on(sim, "all", WORKERS), 3);
    sim_net_heal_all(sim);
    scenario_until(sim, "2026-09-22 10:05:55");
    assert_int_equal(starts_on(sim, "all", WORKERS), 6);
    scenario_end(sim);
}

static void edits_move_a_job_between_workers_and_peers(void **state)
{
    (void)state;
    struct sim *sim = begin(7);
    const struct sim_job versions[] = {
        {.node = "n4"}, {.where = {&NUMBER_5, 1}}, {.node = "n6"}, {.node = "n4"}, {.node = "n1"}};
    const unsigned nodes[] = {3, 4, 5, 3, 0};
    scenario_until(sim, "2026-09-22 10:00:30");
    for (size_t i = 0; i < COUNT_OF(versions); i++) {
        struct sim_job job = versions[i];
        const size_t before = starts_on(sim, "moves", 1U << nodes[i]);
        job.name = "moves";
        job.every_ms = MINUTES(1);
        define(sim, job);
        sim_run(sim, MINUTES(1));
        assert_int_equal(starts_on(sim, "moves", 1U << nodes[i]), before + 1);
        assert_int_equal(scenario_starts(sim, "moves"), i + 1);
    }
    scenario_all(sim->nodes[1], "moves", LEDGER_OK);
    scenario_end(sim);
}

static const char *const UP = "main/up";
static const struct definition_trigger AFTER_UP = {.kind = DEFINITION_AFTER, .jobs = &UP, .job_count = 1};
static const struct definition_trigger ON_GO = {.kind = DEFINITION_EVENT, .name = "main/go"};
static const char *const TRIGGERED[] = {"down", "event", "manual"};

// Starts a fleet whose last worker has not joined yet. That worker will have the name `late_name`.
static struct sim *begin_with_late_worker(uint64_t seed, size_t peer_count, const char *late_name)
{
    struct sim *sim = sim_new(seed, peer_count + 2, scenario_time("2026-09-22 10:00:00"));
    snprintf(sim->fleet->identities[peer_count + 1].name, NAME_SIZE, "%s", late_name);
    sim_fleet_make_worker(sim->fleet, peer_count);
    sim_fleet_make_worker(sim->fleet, peer_count + 1);
    sim_fleet_make_late(sim->fleet, peer_count + 1);
    for (size_t i = 0; i <= peer_count; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, SECONDS(10));
    return sim;
}

static void join_late_worker(struct sim *sim)
{
    struct sim_record joining[2];
    sim_fleet_sign_joining(sim->fleet, sim->node_count - 1, sim_wall_ms(sim), joining);
    for (size_t i = 0; i < COUNT_OF(joining); i++)
        assert_int_equal(sim_client_put(sim, sim->nodes[0], joining[i]), SIM_PUT_ADDED);
    scenario_admit(sim->nodes[0], sim->node_count - 1);
    sim_node_switch_on(sim->nodes[sim->node_count - 1]);
}

// Defines the jobs of TRIGGERED like `job`.
static void define_triggered(struct sim *sim, struct sim_job job)
{
    const struct definition_trigger *waits[] = {&AFTER_UP, &ON_GO, NULL};
    for (size_t i = 0; i < COUNT_OF(TRIGGERED); i++) {
        job.name = TRIGGERED[i];
        job.waits = waits[i];
        job.catch_up_within_ms = waits[i] == &AFTER_UP ? HOURS(1) : 0; // the lifetime of the other causes
        job.at_ms = waits[i] ? 0 : scenario_time("2027-01-01 00:00:00");
        define(sim, job);
    }
}

static void define_up(struct sim *sim)
{
    const int64_t at_ms = scenario_time("2027-01-01 00:00:00");
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "up", .at_ms = at_ms, .node = "n1"});
}

// Triggers each job of TRIGGERED once.
static void trigger_all(struct sim *sim)
{
    sim_run(sim, SECONDS(5));
    scenario_run_now(sim->nodes[0], "up");
    scenario_run_now(sim->nodes[0], "manual");
    assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_emit(sim, "go", HOURS(1))), SIM_PUT_ADDED);
    sim_run(sim, SECONDS(12));
}

static bool has_lost_skip(const struct sim_node *node)
{
    bool is_found = false;
    sqlite3_stmt *statement;
    assert_int_equal(sqlite3_prepare_v2(node->disk.database.connection, "SELECT envelope FROM ledger", -1,
                                        &statement, NULL),
                     SQLITE_OK);
    while (sqlite3_step(statement) == SQLITE_ROW) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct envelope envelope;
        struct row_list items;
        const void *data = sqlite3_column_blob(statement, 0);
        assert_int_equal(
            envelope_parse(bytes_of(data, (size_t)sqlite3_column_bytes(statement, 0)), &envelope), 0);
        assert_int_equal(row_list_decode(&envelope, &arena, &items), 0);
        for (size_t i = 0; envelope.kind == ENVELOPE_SKIP && i < items.count; i++)
            is_found |= items.skips[i].status == LEDGER_LOST;
    }
    sqlite3_finalize(statement);
    return is_found;
}

struct row_counts {
    size_t ok, other;
};

static void count_row(const struct control_reply *reply, void *context)
{
    struct row_counts *counts = context;
    if (reply->kind == CONTROL_REPLY_RUN)
        ++*(reply->is.run.status == LEDGER_OK ? &counts->ok : &counts->other);
}

// Asserts that the job has started `ok` times, that the first peer lists those runs and `other` more rows,
// and that the last node holds no skip record that says `lost`, which a result would hide in that list.
static void expect_rows(struct sim *sim, const char *name, size_t ok, size_t other)
{
    struct row_counts counts = {0};
    const char *job = sim_jobs_find(sim, name)->full;
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_RUNS, .job = job, .limit = 100},
                     count_row, &counts);
    if (scenario_starts(sim, name) != ok || counts.ok != ok || counts.other != other)
        fail_msg("%s: %zu starts, %zu ok rows and %zu others; expected %zu and %zu", name,
                 scenario_starts(sim, name), counts.ok, counts.other, ok, other);
    assert_false(has_lost_skip(sim->nodes[sim->node_count - 1]));
}

static void count_findings(const struct control_reply *reply, void *context)
{
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.finding_count; i++)
        *(size_t *)context += reply->is.status.findings[i].topic == CONTROL_OF_JOB;
}

static size_t count_job_findings(struct sim_node *node)
{
    size_t count = 0;
    scenario_request(node, &(struct control_request){.kind = CONTROL_STATUS}, count_findings, &count);
    return count;
}

static bool shows_output(struct sim_node *node, const char *job)
{
    bool is_found = false;
    struct sim_answer *answer =
        sim_client_request(node->sim, node, &(struct control_request){.kind = CONTROL_LOGS, .job = job});
    for (size_t i = 0; i < answer->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply;
        sim_answer_get(answer, i, &arena, &reply);
        is_found |= reply.kind == CONTROL_REPLY_LOG && reply.is.log.stream == 1;
    }
    sim_answer_free(answer);
    return is_found;
}

static void replace_worker(size_t peer_count, uint64_t idle_ms, uint64_t offline_ms)
{
    char name[NAME_SIZE];
    snprintf(name, sizeof name, "n%zu", peer_count + 1);
    struct sim *sim = begin_with_late_worker(9, peer_count, name);
    struct sim_node *old = sim->nodes[peer_count], *new = sim->nodes[peer_count + 1];
    define_up(sim);
    define_triggered(sim, (struct sim_job){.node = name, .work = {"say=100"}});
    define(sim, (struct sim_job){.name = "once",
                                 .at_ms = sim_wall_ms(sim) + 8000,
                                 .node = name,
                                 .work = {"for=500", "say=100"}});
    trigger_all(sim);
    sim_run(sim, idle_ms);
    define(sim, (struct sim_job){.name = "unrun", .at_ms = sim_wall_ms(sim) + 8000, .node = name});
    sim_node_power_cut(old);
    if (offline_ms)
        trigger_all(sim);
    sim_run(sim, offline_ms);
    scenario_expel(sim->nodes[0], old);
    join_late_worker(sim);
    sim_run(sim, MINUTES(3));
    sim_node_kill_network(new);
    sim_run(sim, MINUTES(3));
    const bool has_expired = offline_ms > HOURS(1);
    for (size_t i = 0; i < COUNT_OF(TRIGGERED); i++)
        expect_rows(sim, TRIGGERED[i], offline_ms && !has_expired ? 2 : 1, has_expired);
    expect_rows(sim, "once", 1, 0);
    assert_true(shows_output(sim->nodes[0], "main/once"));
    assert_false(shows_output(new, "main/once"));
    expect_rows(sim, "unrun", !has_expired, has_expired);
    scenario_end(sim);
}

static void replacement_repeats_nothing(void **state)
{
    (void)state;
    replace_worker(1, 0, 0);
    replace_worker(4, 0, 0);
}

static void replacement_repeats_nothing_after_a_while(void **state)
{
    (void)state;
    replace_worker(1, MINUTES(20), 0);
    replace_worker(1, MINUTES(100), 0);
}

static void replacement_runs_what_was_left(void **state)
{
    (void)state;
    replace_worker(1, 0, SECONDS(20));
    replace_worker(4, MINUTES(1), SECONDS(20));
}

static void what_expired_before_the_replacement_gets_a_row(void **state)
{
    (void)state;
    replace_worker(1, MINUTES(1), MINUTES(130));
}

// Has `up` end `count` times while n2 is offline. `down` is pinned to n2, and has a window of 90 minutes.
static struct sim *begin_with_unreceived_results(size_t count)
{
    struct sim *sim = begin_with_late_worker(9, 1, "n2");
    define_up(sim);
    define(sim, (struct sim_job){.name = "down",
                                 .waits = &AFTER_UP,
                                 .node = "n2",
                                 .busy = DEFINITION_BUSY_QUEUE,
                                 .catch_up_within_ms = MINUTES(90)});
    sim_run(sim, MINUTES(1));
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, MINUTES(5));
    for (size_t i = 0; i < count; i++) {
        scenario_run_now(sim->nodes[0], "up");
        sim_run(sim, SECONDS(2));
    }
    return sim;
}

static void old_results_reach_the_replacement(void **state)
{
    (void)state;
    struct sim *sim = begin_with_unreceived_results(BACKLOG_HEAD_COUNT + 2);
    sim_run(sim, MINUTES(65));
    scenario_expel(sim->nodes[0], sim->nodes[1]);
    join_late_worker(sim);
    sim_run(sim, MINUTES(5));
    expect_rows(sim, "down", BACKLOG_HEAD_COUNT + 2, 0);
    scenario_end(sim);
}

static void old_results_reach_a_returning_worker(void **state)
{
    (void)state;
    struct sim *sim = begin_with_unreceived_results(2);
    sim_run(sim, MINUTES(65));
    sim_node_kill_network(sim->nodes[0]);
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "down"), 2);
    scenario_end(sim);
}

static void old_results_that_have_run_are_not_repeated(void **state)
{
    (void)state;
    struct sim *sim = begin_with_late_worker(9, 3, "n4");
    define_up(sim);
    define(sim, (struct sim_job){.name = "down",
                                 .waits = &AFTER_UP,
                                 .node = "n4",
                                 .work = {"for=10000"},
                                 .busy = DEFINITION_BUSY_QUEUE,
                                 .catch_up = DEFINITION_CATCH_UP_ALL});
    for (size_t i = 0; i < 4; i++) {
        sim_run(sim, SECONDS(40));
        if (i == 2)
            sim_node_power_cut(sim->nodes[3]);
        scenario_run_now(sim->nodes[0], "up");
    }
    sim_run(sim, MINUTES(65));
    scenario_expel(sim->nodes[0], sim->nodes[3]);
    join_late_worker(sim);
    sim_run(sim, MINUTES(3));
    expect_rows(sim, "down", 4, 0);
    scenario_end(sim);
}

static void old_results_that_expire_in_the_handover_get_a_row(void **state)
{
    (void)state;
    struct sim *sim = begin_with_unreceived_results(1);
    sim_run(sim, MINUTES(90) - SECONDS(20));
    scenario_expel(sim->nodes[0], sim->nodes[1]);
    join_late_worker(sim);
    sim_run(sim, HOURS(22));
    expect_rows(sim, "down", 0, 1);
    assert_int_equal(count_job_findings(sim->nodes[0]), 1);
    scenario_end(sim);
}

static void newly_pinned_worker_repeats_nothing(void **state)
{
    (void)state;
    static const char *const nodes[] = {"n1", "n4", "n5", "n6"};
    struct sim *sim = begin(10);
    define_up(sim);
    for (size_t i = 0; i < COUNT_OF(nodes); i++) {
        const struct sim_job job = {.node = nodes[i]};
        scenario_partition(sim, PEERS,
                           WORKERS); // until every peer has the edits, so that none ignores the worker
        define_triggered(sim, job);
        sim_run(sim, SECONDS(1));
        sim_net_heal_all(sim);
        sim_run(sim, SECONDS(10));
        trigger_all(sim);
        for (size_t k = 0; k < COUNT_OF(TRIGGERED); k++)
            expect_rows(sim, TRIGGERED[k], i + 1, 0);
    }
    scenario_end(sim);
}

static void joining_creates_no_past(void **state)
{
    (void)state;
    struct sim *sim = begin_with_late_worker(11, 1, "n3");
    define_up(sim);
    define_triggered(sim, (struct sim_job){.spread = DEFINITION_SPREAD_ALL});
    trigger_all(sim);
    sim_run(sim, MINUTES(2));
    join_late_worker(sim);
    sim_run(sim, MINUTES(2));
    for (size_t i = 0; i < COUNT_OF(TRIGGERED); i++)
        assert_int_equal(scenario_starts(sim, TRIGGERED[i]), 2);
    trigger_all(sim);
    for (size_t i = 0; i < COUNT_OF(TRIGGERED); i++)
        assert_int_equal(scenario_starts(sim, TRIGGERED[i]), 5);
    scenario_end(sim);
}

static uint64_t count_rejected(const struct sim *sim)
{
    uint64_t count = 0;
    for (size_t i = 0; i < NODE_COUNT; i++)
        count += sim_report_status(sim->nodes[i]).rejected_count;
    return count;
}

static void idle_fleet_sends_nothing_over_links(void **state)
{
    (void)state;
    struct sim *sim = begin(8);
    const uint64_t rejected = count_rejected(sim); // datagrams refused during the start
    define(sim, (struct sim_job){.name = "pinned", .every_ms = HOURS(1), .node = "n4"});
    define(sim, (struct sim_job){.name = "all", .every_ms = HOURS(1), .spread = DEFINITION_SPREAD_ALL});
    define(sim, (struct sim_job){.name = "handed", .every_ms = HOURS(1), .where = {&NUMBER_5, 1}});
    scenario_run_now(sim->nodes[0], "pinned");
    scenario_run_now(sim->nodes[0], "all");
    scenario_run_now(sim->nodes[0], "handed");
    sim_run(sim, SECONDS(20));
    assert_int_equal(count_rejected(sim), rejected);
    sim_node_kill_network(sim->nodes[4]); // starts a round of anti-entropy
    sim_run(sim, MINUTES(10));
    const uint64_t bytes = sim->net->stream_bytes;
    sim_run(sim, MINUTES(10));
    assert_int_equal(sim->net->stream_bytes, bytes);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(workers_run_and_store_only_what_is_meant_for_them),
        cmocka_unit_test(isolated_worker_fires_its_own_tasks_and_reports_later),
        cmocka_unit_test(run_on_a_worker_survives_its_owner),
        cmocka_unit_test(run_moves_when_its_worker_dies),
        cmocka_unit_test(fan_outs_dependencies_and_manual_runs_reach_workers),
        cmocka_unit_test(peer_grants_the_permits_of_workers),
        cmocka_unit_test(edits_move_a_job_between_workers_and_peers),
        cmocka_unit_test(replacement_repeats_nothing),
        cmocka_unit_test(replacement_repeats_nothing_after_a_while),
        cmocka_unit_test(replacement_runs_what_was_left),
        cmocka_unit_test(what_expired_before_the_replacement_gets_a_row),
        cmocka_unit_test(old_results_reach_the_replacement),
        cmocka_unit_test(old_results_reach_a_returning_worker),
        cmocka_unit_test(old_results_that_have_run_are_not_repeated),
        cmocka_unit_test(old_results_that_expire_in_the_handover_get_a_row),
        cmocka_unit_test(newly_pinned_worker_repeats_nothing),
        cmocka_unit_test(joining_creates_no_past),
        cmocka_unit_test(idle_fleet_sends_nothing_over_links),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
