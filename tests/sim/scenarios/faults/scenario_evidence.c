// scenario_evidence.c - a node that lacks a job's records repeats nothing and loses nothing (rule 13).
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"

#include "node/core/jobs/job/open_occurrences.h"
#include "proto/local/control_protocol.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_trust.h"

#include <string.h>

#define START "2026-09-22 10:00:00"
// A fleet this old no longer asks every node in a takeover, and its links have been closed as idle
#define QUIET_MS MINUTES(62)

static const char *const UPSTREAM[] = {"main/daily"};
static const struct definition_trigger AFTER = {.kind = DEFINITION_AFTER, .jobs = UPSTREAM, .job_count = 1};
static const struct definition_trigger ON_DEPLOY = {.kind = DEFINITION_EVENT, .name = "main/deploy"};

static struct sim_job daily_in(const struct sim *sim, const char *name, uint64_t delay_ms)
{
    return (struct sim_job){.name = name,
                            .every_ms = HOURS(24),
                            .anchor_ms = sim_wall_ms(sim) + (int64_t)delay_ms,
                            .work = {"for=300"}};
}

static void define_daily(struct sim *sim, uint64_t delay_ms)
{
    const struct sim_job job = daily_in(sim, "daily", delay_ms);
    scenario_define(sim->nodes[0], &job);
}

static void emit(struct sim_node *node)
{
    assert_int_equal(sim_client_put(node->sim, node, sim_job_emit(node->sim, "deploy", HOURS(1))),
                     SIM_PUT_ADDED);
}

// Runs one job of each kind to its end. Returns the number of starts.
static size_t finish_every_kind(struct sim *sim)
{
    struct sim_job jobs[] = {
        daily_in(sim, "daily", SECONDS(20)),     daily_in(sim, "shards", SECONDS(20)),
        daily_in(sim, "rollout", SECONDS(20)),   daily_in(sim, "retried", SECONDS(20)),
        daily_in(sim, "manual", HOURS(12)),      {.name = "once", .at_ms = sim_wall_ms(sim) + 20000},
        {.name = "deploy", .waits = &ON_DEPLOY}, {.name = "upload", .waits = &AFTER},
    };
    jobs[1].parts = (struct spread){.kind = SPREAD_SHARDS, .count = 3};
    jobs[2].parts = (struct spread){.kind = SPREAD_ROLLING, .batch_count = 2};
    jobs[3].work[1] = "exit=1";
    jobs[3].retry_times = 1;
    jobs[3].retry_delay_ms = 2000;
    for (size_t i = 0; i < COUNT_OF(jobs); i++)
        scenario_define(sim->nodes[0], &jobs[i]);
    sim_run(sim, SECONDS(3));
    emit(sim->nodes[0]);
    scenario_run_now(sim->nodes[0], "manual");
    const int64_t now_ms = sim_wall_ms(sim);
    assert_int_equal(sim_client_put(sim, sim->nodes[0],
                                    sim_job_backfill(sim, "manual", now_ms - (int64_t)HOURS(48), now_ms)),
                     SIM_PUT_ADDED);
    sim_run(sim, SECONDS(60));
    for (size_t i = 0; i < COUNT_OF(jobs); i++)
        assert_true(scenario_starts(sim, jobs[i].name) > 0);
    return sim->check->start_count;
}

struct rows {
    size_t by_status[LEDGER_OK + 1];
    enum reason_code reason; // of the newest row
    size_t count;
};

static void add_row(const struct control_reply *reply, void *context)
{
    struct rows *rows = context;
    if (reply->kind != CONTROL_REPLY_RUN)
        return;
    if (!rows->count++)
        rows->reason = reason_code(reply->is.run.reason);
    rows->by_status[reply->is.run.status] += (size_t)reply->is.run.count;
}

static struct rows rows_of(struct sim_node *node, const char *job)
{
    struct rows rows = {0};
    scenario_request(node, &(struct control_request){.kind = CONTROL_RUNS, .job = job, .limit = 1000},
                     add_row, &rows);
    return rows;
}

static void find_doubt(const struct control_reply *reply, void *context)
{
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.problem_count; i++)
        *(bool *)context |= reason_find(reply->is.status.problems[i], REASON_EARLIER_RUNS_UNKNOWN) != NULL;
    if (reply->kind == CONTROL_REPLY_WHY)
        *(bool *)context = reason_code(reply->is.why.reason) == REASON_MAY_HAVE_RUN;
}

static bool shows_doubt(struct sim_node *node, enum control_request_kind kind, const char *job)
{
    bool is_shown = false;
    scenario_request(node, &(struct control_request){.kind = kind, .job = job}, find_doubt, &is_shown);
    return is_shown;
}

// Checks that nothing ran again, that no run was written off, and that nothing is left open.
static void expect_settled(struct sim *sim, size_t start_count)
{
    sim_run(sim, MINUTES(2));
    assert_int_equal(sim->check->start_count, start_count);
    for (size_t i = 0; i < sim->node_count; i++) {
        assert_false(sim_inspect_has_doubts(sim->nodes[i]));
        const struct rows rows = rows_of(sim->nodes[i], "");
        assert_int_equal(
            rows.by_status[LEDGER_OPEN] + rows.by_status[LEDGER_MISSED] + rows.by_status[LEDGER_LOST], 0);
    }
    scenario_end(sim);
}

static void isolate_all(struct sim *sim)
{
    for (size_t i = 0; i < sim->node_count; i++)
        scenario_partition(sim, 1u << i, ((1u << sim->node_count) - 1) & ~(1u << i));
}

// Returns the job's replicas as a bit mask of nodes.
static unsigned replicas_of(struct sim *sim, const char *name)
{
    unsigned mask = 0;
    for (size_t i = 0; i < sim->node_count; i++)
        if (sim_inspect_has_process(sim->nodes[i]) && sim_inspect_is_replica(sim->nodes[i], name))
            mask |= 1u << i;
    return mask;
}

static struct sim_node *first_of(struct sim *sim, unsigned mask)
{
    return sim->nodes[__builtin_ctz(mask)];
}

static void for_each(struct sim *sim, unsigned mask, void (*act)(struct sim_node *node))
{
    for (size_t i = 0; i < sim->node_count; i++)
        if (mask >> i & 1)
            act(sim->nodes[i]);
}

// --- nothing repeats ---

static void switch_outage_repeats_nothing(void **state)
{
    (void)state;
    for (size_t count = 4; count <= 5; count++) {
        struct sim *sim = scenario_begin(count, count, START);
        sim_run(sim, count == 5 ? QUIET_MS : 0);
        const size_t start_count = finish_every_kind(sim);
        for (int round = 0; round < 2; round++) {
            isolate_all(sim);
            sim_run(sim, SECONDS(40));
            sim_net_heal_all(sim);
            sim_run(sim, round ? 0 : MINUTES(11));
        }
        expect_settled(sim, start_count);
    }
}

static void ignorant_nodes_do_not_vouch_for_each_other(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 6, START);
    const size_t start_count = finish_every_kind(sim);
    const unsigned replicas = replicas_of(sim, "main/daily"), others = 63 & ~replicas;
    scenario_partition(sim, replicas, others);
    sim_run(sim, MINUTES(2));
    for (int round = 0; round < 2; round++) { // the job moves on among them, and all of them reboot
        struct sim_node *node = first_of(sim, others);
        for_each(sim, round ? others : 1u << node->index, sim_node_power_cut);
        sim_run(sim, SECONDS(40));
        for_each(sim, round ? others : 1u << node->index, sim_node_switch_on);
        sim_run(sim, MINUTES(1));
    }
    sim_net_heal_all(sim);
    expect_settled(sim, start_count);
}

static void flapping_link_repeats_nothing(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(4, 5, START);
    const size_t start_count = finish_every_kind(sim);
    for (uint64_t round = 0; round < 12; round++) {
        isolate_all(sim);
        sim_run(sim, SECONDS(9 + round * 2));
        sim_net_heal_all(sim);
        sim_run(sim, 300 + round * 400);
    }
    expect_settled(sim, start_count);
}

static void nodes_dying_in_turn_repeat_nothing(void **state)
{
    (void)state;
    for (uint64_t pause_s = 1; pause_s < 60; pause_s *= 7) {
        struct sim *sim = scenario_begin(pause_s, 5, START);
        const size_t start_count = finish_every_kind(sim);
        for (size_t i = 0; i < 5; i++) {
            sim_node_power_cut(sim->nodes[i]);
            sim_run(sim, SECONDS(pause_s));
        }
        for (size_t i = 0; i < 5; i++) {
            sim_node_switch_on(sim->nodes[i]);
            sim_run(sim, SECONDS(25));
        }
        expect_settled(sim, start_count);
    }
}

// The replica stored the claim but was off when the run ended.
static void stale_replica_does_not_repeat_a_claimed_run(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 3, START);
    struct sim_job job = daily_in(sim, "daily", SECONDS(40));
    job.work[0] = "for=30000";
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(55));
    struct sim_node *stale = scenario_other(sim, scenario_owner(sim, "daily"));
    sim_node_power_cut(stale);
    sim_run(sim, MINUTES(2));
    isolate_all(sim);
    sim_node_switch_on(stale);
    sim_run(sim, MINUTES(1));
    assert_int_equal(rows_of(stale, "main/daily").reason, REASON_EARLIER_RUNS_UNKNOWN);
    sim_net_heal_all(sim);
    expect_settled(sim, 1);
}

// The other node repeated the run that the shutdown had ended.
static void boot_without_network_does_not_repeat_a_stopped_run(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(17, 2, START);
    struct sim_job job = daily_in(sim, "daily", SECONDS(40));
    job.work[0] = "for=30000";
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(55));
    struct sim_node *owner = scenario_owner(sim, "daily");
    sim_node_shut_down(owner);
    sim_run(sim, MINUTES(2));
    isolate_all(sim);
    sim_node_switch_on(owner);
    sim_run(sim, MINUTES(1));
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "daily"), 2);
    scenario_end(sim);
}

static void boot_without_network_days_later_repeats_nothing(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(6, 2, START);
    define_daily(sim, MINUTES(5));
    sim_run(sim, MINUTES(1));
    for_each(sim, 3, sim_node_power_cut);
    sim_run(sim, HOURS(72));
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(6));
    assert_int_equal(scenario_starts(sim, "daily"), 1);
    isolate_all(sim);
    sim_node_switch_on(sim->nodes[0]);
    sim_run(sim, MINUTES(2));
    assert_int_equal(rows_of(sim->nodes[0], "main/daily").by_status[LEDGER_OPEN], 4);
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "daily"), 1);
    assert_int_equal(scenario_count(sim->nodes[0], "daily", LEDGER_MISSED), 3);
    scenario_end(sim);
}

static void job_moved_by_an_edit_repeats_nothing(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(7, 6, START);
    sim_run(sim, QUIET_MS);
    struct sim_job job = daily_in(sim, "daily", SECONDS(20));
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(1));
    const unsigned replicas = replicas_of(sim, "main/daily"), others = 63 & ~replicas;
    scenario_partition(sim, replicas, others);
    job.node = first_of(sim, others)->identity->name;
    scenario_define(first_of(sim, others), &job);
    sim_run(sim, MINUTES(1));
    sim_net_heal_all(sim);
    expect_settled(sim, 1);
}

static void interval_from_the_end_does_not_start_early(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(8, 5, START);
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "poll", .every_ms = MINUTES(5), .from_end = true});
    sim_run(sim, MINUTES(6));
    const unsigned replicas = replicas_of(sim, "main/poll");
    for_each(sim, replicas, sim_node_power_cut);
    sim_run(sim, MINUTES(3));
    assert_int_equal(scenario_starts(sim, "poll"), 1);
    sim_run(sim, MINUTES(3));
    assert_int_equal(scenario_starts(sim, "poll"), 2);
    scenario_end(sim);
}

static void alert_is_not_sent_again(void **state)
{
    (void)state;
    static const struct definition_trigger of_jobs = {.kind = DEFINITION_ALERT,
                                                      .changes = DEFINITION_OF_JOBS};
    struct sim *sim = scenario_begin(9, 5, START);
    struct sim_job job = daily_in(sim, "daily", SECONDS(20));
    job.work[1] = "exit=1";
    scenario_define(sim->nodes[0], &job);
    for (int i = 0; i < 4; i++) // some channel has no replica on the node that owns the job
        scenario_define(sim->nodes[0], &(struct sim_job){.name = (const char *[]){"a", "b", "c", "d"}[i],
                                                         .waits = &of_jobs});
    sim_run(sim, MINUTES(2));
    assert_int_equal(sim->check->start_count, 5);
    isolate_all(sim);
    sim_run(sim, MINUTES(3));
    sim_net_heal_all(sim);
    expect_settled(sim, 5);
}

// --- nothing is lost ---

static void new_work_runs_without_the_replicas(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(10, 5, START);
    define_daily(sim, SECONDS(62));
    sim_run(sim, MINUTES(1));
    const unsigned replicas = replicas_of(sim, "main/daily");
    for_each(sim, replicas, sim_node_power_cut);
    scenario_run_now(first_of(sim, 31 & ~replicas), "daily");
    sim_run(sim, SECONDS(30));
    const struct rows rows = rows_of(first_of(sim, 31 & ~replicas), "main/daily");
    assert_int_equal(rows.by_status[LEDGER_OK] + rows.by_status[LEDGER_SKIPPED], 2);
    assert_true(scenario_starts(sim, "daily") > 0);
    scenario_end(sim);
}

// Switches a fleet off over a due time, and one node on again.
static struct sim *miss_a_due_time(uint64_t seed, size_t count)
{
    struct sim *sim = scenario_begin(seed, count, START);
    define_daily(sim, MINUTES(2));
    sim_run(sim, MINUTES(1));
    for_each(sim, (1u << count) - 1, sim_node_power_cut);
    sim_run(sim, MINUTES(3));
    sim_node_switch_on(sim->nodes[0]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "daily"), 0);
    assert_int_equal(rows_of(sim->nodes[0], "main/daily").reason, REASON_MAY_HAVE_RUN);
    assert_true(shows_doubt(sim->nodes[0], CONTROL_STATUS, ""));
    assert_true(shows_doubt(sim->nodes[0], CONTROL_WHY, "main/daily"));
    return sim;
}

static void due_time_is_caught_up_when_all_are_back(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct sim *sim = miss_a_due_time(seed, 5);
        sim_node_kill_network(sim->nodes[0]);
        for (size_t i = 1; i < 5; i++) {
            sim_run(sim, SECONDS(20 * seed));
            sim_node_switch_on(sim->nodes[i]);
        }
        sim_run(sim, SECONDS(15));
        assert_int_equal(scenario_starts(sim, "daily"), 1);
        expect_settled(sim, 1);
    }
}

enum change { CHANGE_NONE, CHANGE_PAUSE, CHANGE_COMMAND, CHANGE_SCHEDULE, CHANGE_RECREATE, CHANGE_COUNT };

static void apply_change(struct sim_node *node, struct sim_job job, enum change change)
{
    if (change == CHANGE_PAUSE) {
        (void)scenario_pause(node, job.name);
        sim_run(node->sim, SECONDS(5));
        scenario_resume(node, job.name);
    }
    if (change == CHANGE_RECREATE)
        scenario_delete(node, job.name);
    job.work[0] = "for=400";
    job.anchor_ms += change >= CHANGE_SCHEDULE ? (int64_t)HOURS(12) : 0;
    if (change >= CHANGE_COMMAND)
        scenario_define(node, &job);
}

// A node that was off over a due time boots without network, and the jobs are changed there.
static void change_while_open(enum change change, bool has_run)
{
    struct sim *sim = scenario_begin(20 + change, 4, START);
    struct sim_job jobs[] = {daily_in(sim, "daily", MINUTES(2)), daily_in(sim, "shards", MINUTES(2)),
                             daily_in(sim, "rollout", MINUTES(2))};
    jobs[1].parts = (struct spread){.kind = SPREAD_SHARDS, .count = 3};
    jobs[2].parts = (struct spread){.kind = SPREAD_ROLLING, .batch_count = 2};
    for (size_t i = 0; i < COUNT_OF(jobs); i++)
        scenario_define(sim->nodes[0], &jobs[i]);
    sim_run(sim, MINUTES(1));
    for_each(sim, has_run ? 1 : 15, sim_node_power_cut);
    sim_run(sim, MINUTES(3));
    const size_t start_count = sim->check->start_count;
    sim_net_isolate(sim, 0);
    sim_node_switch_on(sim->nodes[0]);
    sim_run(sim, MINUTES(1));
    for (size_t i = 0; i < COUNT_OF(jobs); i++)
        apply_change(sim->nodes[0], jobs[i], change);
    sim_run(sim, MINUTES(1));
    assert_int_equal(sim->check->start_count, start_count);
    sim_net_heal_all(sim);
    for_each(sim, has_run ? 0 : 14, sim_node_switch_on);
    sim_run(sim, MINUTES(10));
    const bool is_missed = !has_run && change >= CHANGE_SCHEDULE;
    // The node that was off gets its task of the rollout when it returns, unless the job was deleted
    const bool lacks_task = has_run && change == CHANGE_RECREATE;
    assert_int_equal(start_count, has_run ? 1 + 3 + 3 : 0);
    assert_int_equal(sim->check->start_count, is_missed ? 0 : 1 + 3 + 4 - lacks_task);
    const struct rows rows = rows_of(sim->nodes[1], "");
    assert_int_equal(rows.by_status[LEDGER_OPEN] + rows.by_status[LEDGER_LOST], 0);
    assert_int_equal(rows.by_status[LEDGER_MISSED], is_missed ? COUNT_OF(jobs) : lacks_task);
    scenario_end(sim);
}

static void changing_a_job_with_open_due_times_loses_none(void **state)
{
    (void)state;
    for (enum change change = 0; change < CHANGE_COUNT; change++) {
        change_while_open(change, true);
        change_while_open(change, false);
    }
}

static void expelling_the_last_witness_closes_it_as_unknown(void **state)
{
    (void)state;
    struct sim *sim = miss_a_due_time(11, 2);
    struct sim_record record = {0};
    const struct authority_entry entry =
        support_revoke(SIM_FLEET_FIRST_SEED + 1, (uint64_t)sim_wall_ms(sim) << 16);
    record.id =
        support_sign_entry(&sim->fleet->root, 2, &sim->fleet->records[1].id.hash, entry, &record.envelope);
    assert_int_equal(sim_client_put(sim, sim->nodes[0], record), SIM_PUT_ADDED);
    sim_run(sim, SECONDS(10));
    const struct rows rows = rows_of(sim->nodes[0], "main/daily");
    assert_int_equal(rows.by_status[LEDGER_LOST], 1);
    assert_int_equal(rows.reason, REASON_OUTCOME_UNKNOWN);
    assert_false(shows_doubt(sim->nodes[0], CONTROL_STATUS, ""));
    scenario_end(sim);
}

static void it_is_closed_as_unknown_after_a_day(void **state)
{
    (void)state;
    struct sim *sim = miss_a_due_time(12, 2);
    sim_run(sim, HOURS(23));
    assert_int_equal(rows_of(sim->nodes[0], "main/daily").by_status[LEDGER_OPEN], 1);
    sim_run(sim, HOURS(1) + MINUTES(10));
    const struct rows rows = rows_of(sim->nodes[0], "main/daily");
    assert_int_equal(rows.by_status[LEDGER_LOST], 1);
    assert_int_equal(rows.by_status[LEDGER_OK], 1);
    scenario_end(sim);
}

static void node_that_is_long_offline_does_not_prevent_catch_up(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(13, 2, START);
    define_daily(sim, MINUTES(13));
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, MINUTES(12));
    sim_node_power_cut(sim->nodes[0]);
    sim_run(sim, MINUTES(3));
    sim_node_switch_on(sim->nodes[0]);
    sim_run(sim, SECONDS(20));
    assert_int_equal(scenario_starts(sim, "daily"), 1);
    scenario_end(sim);
}

static void pinned_and_per_node_jobs_catch_up_alone(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(14, 5, START);
    struct sim_job pinned = daily_in(sim, "pinned", MINUTES(2)), each = daily_in(sim, "each", MINUTES(2));
    pinned.node = "n1";
    each.spread = DEFINITION_SPREAD_ALL;
    scenario_define(sim->nodes[0], &pinned);
    scenario_define(sim->nodes[0], &each);
    sim_run(sim, MINUTES(1));
    for_each(sim, 31, sim_node_power_cut);
    sim_run(sim, MINUTES(3));
    sim_node_switch_on(sim->nodes[0]);
    sim_run(sim, SECONDS(25));
    assert_int_equal(scenario_starts(sim, "pinned"), 1);
    assert_int_equal(scenario_starts(sim, "each"), 1);
    scenario_end(sim);
}

// The other side of the partition finished the work. The owner gets the requests before it gets the records.
static void work_from_a_healed_partition_is_not_repeated(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct sim *sim = scenario_begin(seed, 2 + seed % 2, START);
        define_daily(sim, HOURS(12));
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "deploy", .waits = &ON_DEPLOY});
        sim_run(sim, MINUTES(1));
        isolate_all(sim);
        sim_run(sim, SECONDS(30));
        for (size_t i = 0; i < sim->node_count; i++) {
            scenario_run_now(sim->nodes[i], "daily");
            emit(sim->nodes[i]);
            sim_run(sim, SECONDS(20));
        }
        sim_net_heal_all(sim);
        expect_settled(sim, 2 * sim->node_count);
    }
}

// Probes get through for minutes, but no record does.
static void contact_without_links_proves_nothing(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct sim *sim = scenario_begin(seed, 2, START);
        define_daily(sim, MINUTES(2));
        sim_run(sim, MINUTES(1));
        struct sim_node *witness = sim->nodes[seed % 2], *late = scenario_other(sim, witness);
        sim_node_power_cut(late);
        sim_run(sim, MINUTES(2));
        sim_net_block_tcp(sim, late->index);
        sim_node_switch_on(late);
        sim_run(sim, MINUTES(2));
        sim_node_power_cut(witness);
        sim_run(sim, MINUTES(1));
        sim_net_heal_all(sim);
        sim_node_switch_on(witness);
        expect_settled(sim, 1);
    }
}

// The downstream job ran. Its next owner learns of the upstream result too late, and of nothing else.
static void late_upstream_result_does_not_deny_a_run(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(15, 3, START);
    struct sim_job daily = daily_in(sim, "daily", MINUTES(2));
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "upload", .waits = &AFTER});
    sim_run(sim, SECONDS(5));
    struct sim_node *absent = scenario_owner(sim, "upload");
    daily.node = scenario_other(sim, absent)->identity->name;
    scenario_define(sim->nodes[0], &daily);
    sim_run(sim, MINUTES(1));
    sim_net_isolate(sim, absent->index);
    sim_run(sim, MINUTES(70));
    sim_net_heal_all(sim);
    expect_settled(sim, 2);
}

static void find_full_list(const struct control_reply *reply, void *context)
{
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.problem_count; i++)
        *(bool *)context |= reason_find(reply->is.status.problems[i], REASON_OPEN_LIST_FULL) != NULL;
}

static void status_says_when_not_all_open_events_are_listed(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(16, 5, START);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "deploy", .waits = &ON_DEPLOY});
    sim_run(sim, MINUTES(1));
    struct sim_node *node = first_of(sim, 31 & ~replicas_of(sim, "main/deploy"));
    for (size_t i = 0; i <= OPEN_CAUSE_MAX; i++) {
        if (i < 50) // stay below the hourly limit on events
            emit(node);
        else
            scenario_run_now(node, "deploy");
        sim_run(sim, SECONDS(3));
    }
    isolate_all(sim);
    sim_run(sim, MINUTES(1));
    bool is_shown = false;
    scenario_request(node, &(struct control_request){.kind = CONTROL_STATUS, .job = ""}, find_full_list,
                     &is_shown);
    assert_true(is_shown);
    sim_net_heal_all(sim);
    expect_settled(sim, OPEN_CAUSE_MAX + 1);
}

// A node that ran one task has a record with the run's cause, but knows nothing about the other tasks.
static void task_executor_that_boots_alone_repeats_no_other_task(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(31, 6, START);
    struct sim_job jobs[] = {daily_in(sim, "manual", HOURS(12)),
                             {.name = "deploy", .waits = &ON_DEPLOY},
                             {.name = "upload", .waits = &AFTER},
                             daily_in(sim, "rollout", SECONDS(20))};
    define_daily(sim, SECONDS(20));
    for (size_t i = 0; i < COUNT_OF(jobs); i++) {
        jobs[i].parts = (struct spread){.kind = SPREAD_ROLLING, .batch_count = 1};
        scenario_define(sim->nodes[0], &jobs[i]);
    }
    sim_run(sim, SECONDS(10));
    emit(sim->nodes[0]);
    scenario_run_now(sim->nodes[0], "manual");
    sim_run(sim, SECONDS(40));
    const size_t start_count = sim->check->start_count;
    assert_int_equal(start_count, 1 + 6 * COUNT_OF(jobs));
    for (size_t i = 0; i < sim->node_count; i++) {
        sim_node_power_cut(sim->nodes[i]);
        sim_net_isolate(sim, i);
        sim_node_switch_on(sim->nodes[i]);
    }
    sim_run(sim, SECONDS(30));
    assert_int_equal(sim->check->start_count, start_count);
    for (size_t i = 0; i < sim->node_count; i++)
        assert_int_equal(rows_of(sim->nodes[i], "").by_status[LEDGER_MISSED], 0);
    sim_net_heal_all(sim);
    expect_settled(sim, start_count);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(task_executor_that_boots_alone_repeats_no_other_task),
        cmocka_unit_test(switch_outage_repeats_nothing),
        cmocka_unit_test(ignorant_nodes_do_not_vouch_for_each_other),
        cmocka_unit_test(flapping_link_repeats_nothing),
        cmocka_unit_test(work_from_a_healed_partition_is_not_repeated),
        cmocka_unit_test(contact_without_links_proves_nothing),
        cmocka_unit_test(late_upstream_result_does_not_deny_a_run),
        cmocka_unit_test(nodes_dying_in_turn_repeat_nothing),
        cmocka_unit_test(stale_replica_does_not_repeat_a_claimed_run),
        cmocka_unit_test(boot_without_network_does_not_repeat_a_stopped_run),
        cmocka_unit_test(boot_without_network_days_later_repeats_nothing),
        cmocka_unit_test(job_moved_by_an_edit_repeats_nothing),
        cmocka_unit_test(interval_from_the_end_does_not_start_early),
        cmocka_unit_test(alert_is_not_sent_again),
        cmocka_unit_test(new_work_runs_without_the_replicas),
        cmocka_unit_test(due_time_is_caught_up_when_all_are_back),
        cmocka_unit_test(changing_a_job_with_open_due_times_loses_none),
        cmocka_unit_test(expelling_the_last_witness_closes_it_as_unknown),
        cmocka_unit_test(it_is_closed_as_unknown_after_a_day),
        cmocka_unit_test(node_that_is_long_offline_does_not_prevent_catch_up),
        cmocka_unit_test(pinned_and_per_node_jobs_catch_up_alone),
        cmocka_unit_test(status_says_when_not_all_open_events_are_listed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
