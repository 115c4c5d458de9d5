// scenario_deliveries.c - each accepted webhook request runs once and in order, for every placement and
// disturbance. SIM_SEED replays one combination, and SIM_SEEDS sets how many are tried.
#include "node/ledger/backlog_row.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inject.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_protocol.h"
#include "tests/sim/world/sim_votes.h"

#include <stdlib.h>
#include <string.h>

enum placement {
    ANY,
    PINNED,
    ON_WORKER,
    PINNED_TO_WORKER,
    EACH,
    SHARDS,
    ROLLOUT,
    AT_MOST_ONCE,
    PLACEMENT_COUNT
};
enum disturbance {
    CALM,
    PAUSE,
    EDIT,
    NEW_GATEWAY,
    LOSE_TWO,
    POWER_CUT,
    RESTARTS,
    STALE_OWNER,
    CUT_GATEWAY,
    DISTURBANCE_COUNT
};
enum { PEER_COUNT = 5, NODE_COUNT = 7, COUNT = 90, COUNT_MAX = 1024 };

static const struct label EDGE = {"kind", "edge"};

struct trial {
    struct sim_witness witness;
    struct sim *sim;
    struct sim_job job;
    struct definition_trigger trigger;
    struct hash causes[COUNT_MAX]; // in the order in which they were first written
    size_t count;
    bool had_offline_node;
    const struct sim_node *failing; // where every first attempt fails, or NULL
};

static void on_write(struct sim_witness *witness, const struct sim_node *node,
                     const struct effect_write *write)
{
    struct trial *trial = CONTAINER_OF(witness, struct trial, witness);
    struct backlog_row row;
    (void)node;
    if (write->kind == EFFECT_WRITE_BACKLOG && backlog_row_decode(write->value, &row) &&
        !FIND_BY(trial->causes, trial->count, b, &row.key.cause.b))
        trial->causes[trial->count++] = row.key.cause;
}

static void on_frame(struct sim_witness *witness, const struct sim_node *node, const struct frame *frame)
{
    (void)witness, (void)node, (void)frame;
}

static void on_start(struct sim_witness *witness, const struct sim_node *node, struct sim_run *run,
                     const struct ledger_occurrence *occurrence)
{
    const struct trial *trial = CONTAINER_OF(witness, struct trial, witness);
    run->work.exit_code = trial->job.retry_times && run->start.attempt == 1 &&
                          (occurrence->cause.b[0] < 32 || node == trial->failing);
}

static void begin(struct trial *trial, uint64_t seed)
{
    struct sim *sim = trial->sim =
        scenario_begin_with_workers(seed, PEER_COUNT, NODE_COUNT - PEER_COUNT, "2026-09-22 10:00:00");
    trial->witness = (struct sim_witness){.on_frame = on_frame, .on_start = on_start, .on_write = on_write};
    sim->witness = &trial->witness;
    trial->trigger.kind = DEFINITION_EVENT;
    trial->trigger.name = "main/job";
    trial->job.name = "job";
    trial->job.waits = &trial->trigger;
    trial->job.work[0] = "for=1000";
    trial->job.webhook = (struct definition_webhook){.gateways = "n1", .port = 5281};
    scenario_relabel(sim->nodes[0], sim->nodes[PEER_COUNT], true, EDGE);
    if (trial->job.guarantee)
        assert_int_equal(sim_client_put(sim, sim->nodes[0],
                                        sim_votes_sign_list(sim->nodes[0], (1U << PEER_COUNT) - 1, false)),
                         SIM_PUT_ADDED);
    scenario_define(sim->nodes[0], &trial->job);
    sim_run(sim, MINUTES(2));
}

static enum webhook_outcome post(struct trial *trial, size_t size)
{
    static uint8_t data[LIMIT_PAYLOAD_SIZE_MAX];
    struct webhook_report report = {.job = "main/job", .id = {{1}}, .data = {data, size, size}};
    bytes_store(trial->count, data, 4);
    bytes_store(trial->count, report.id.b + 1, 4);
    return sim_client_response(
        trial->sim, sim_client_post(trial->sim->nodes[trial->job.webhook.gateways[1] - '1'], report));
}

static void post_many(struct trial *trial, size_t count)
{
    for (size_t i = 0; i < count; i++)
        assert_int_equal(post(trial, i % 8 ? 40 : 9000), WEBHOOK_ACCEPTED);
}

static size_t count_stored(struct sim_node *node)
{
    int64_t count = 0;
    assert_int_equal(database_number(&node->disk.database, "SELECT COUNT(*) FROM delivery WHERE NOT is_done",
                                     NULL, &count),
                     0);
    return (size_t)count;
}

// Runs until no node that is on has a delivery left, or for at most 20 minutes. Returns how many are left.
static size_t drain(struct sim *sim)
{
    size_t left = 1;
    for (size_t round = 0; left && round < 60; round++) {
        sim_run(sim, SECONDS(20));
        left = 0;
        for (size_t i = 0; i < NODE_COUNT; i++)
            left += sim->nodes[i]->is_on ? count_stored(sim->nodes[i]) : 0;
    }
    return left;
}

static void switch_all_on(struct sim *sim)
{
    for (size_t i = 0; i < NODE_COUNT; i++)
        if (!sim->nodes[i]->is_on)
            sim_node_switch_on(sim->nodes[i]);
}

static struct sim_job job_for(enum placement placement)
{
    return (struct sim_job){
        .node = placement == PINNED             ? "n3"
                : placement == PINNED_TO_WORKER ? "n7"
                                                : NULL,
        .where = {&EDGE, placement == ON_WORKER},
        .workers = placement >= ON_WORKER && placement <= EACH ? DEFINITION_WORKERS_YES : 0,
        .spread = placement == EACH ? DEFINITION_SPREAD_ALL : 0,
        .parts = placement == SHARDS    ? (struct spread){.kind = SPREAD_SHARDS, .count = 2}
                 : placement == ROLLOUT ? (struct spread){.kind = SPREAD_ROLLING, .batch_count = 3}
                                        : (struct spread){0},
        .guarantee = placement == AT_MOST_ONCE ? DEFINITION_AT_MOST_ONCE : 0};
}

static void edit(struct trial *trial, enum disturbance disturbance)
{
    struct sim *sim = trial->sim;
    if (disturbance == PAUSE) {
        scenario_pause(sim->nodes[0], "job");
        sim_run(sim, SECONDS(15));
        const size_t count = scenario_starts(sim, "job");
        post_many(trial, 5);
        sim_run(sim, MINUTES(2));
        assert_int_equal(scenario_starts(sim, "job"), count);
        scenario_resume(sim->nodes[0], "job");
        return;
    }
    static const struct definition_trigger OTHER = {.kind = DEFINITION_EVENT, .name = "main/other"};
    if (disturbance == EDIT)
        trial->job.waits = &OTHER;
    else
        trial->job.webhook = (struct definition_webhook){
            .gateways = "n2", .former_gateways = "n1@1800000000000", .port = 5281};
    scenario_define(sim->nodes[1], &trial->job);
    sim_run(sim, SECONDS(5));
}

static void disturb(struct trial *trial, enum disturbance disturbance)
{
    struct sim *sim = trial->sim;
    struct sim_node *owner = scenario_owner(sim, "job");
    owner = owner ? owner : sim->nodes[NODE_COUNT - 1];
    if (disturbance >= PAUSE && disturbance <= NEW_GATEWAY)
        edit(trial, disturbance);
    for (size_t i = 0; i < NODE_COUNT; i++) {
        if (disturbance == POWER_CUT || (disturbance == LOSE_TWO && i == 0) ||
            ((disturbance == LOSE_TWO || disturbance == STALE_OWNER) && sim->nodes[i] == owner))
            sim_node_power_cut(sim->nodes[i]);
        if (disturbance == RESTARTS) {
            sim_node_kill_network(sim->nodes[i]);
            sim_run(sim, sim_random(sim, 6000));
        }
    }
    if (disturbance == CUT_GATEWAY) {
        drain(sim);
        sim_net_isolate(sim, 0);
        post_many(trial, COUNT / 3);
        sim_run(sim, SECONDS(5));
        sim_net_heal_all(sim);
    }
    if (disturbance == STALE_OWNER && sim->nodes[0]->is_on)
        post_many(trial, COUNT / 3);
    if (disturbance == LOSE_TWO || disturbance == STALE_OWNER) {
        if (trial->job.node)
            sim_run(sim, MINUTES(2));
        else
            assert_true(drain(sim) <= (trial->job.parts.kind == SPREAD_ROLLING ? 4 * (size_t)PEER_COUNT : 0));
    }
    switch_all_on(sim);
    sim_run(sim, SECONDS(20));
}

static void print_failure(const struct control_reply *reply, void *context)
{
    (void)context;
    if (reply->kind == CONTROL_REPLY_RUN && reply->is.run.status != LEDGER_OK &&
        reply->is.run.status != LEDGER_FAILED)
        print_error("%s: %s\n", ledger_status_text(reply->is.run.status),
                    reason_text(reply->is.run.reason).text);
}

// Returns true if each request has succeeded in `task_count` tasks, once and in order. A power cut may repeat
// a run whose result it has erased, and ends one that is at most once.
static bool has_run_all(const struct trial *trial, size_t task_count, bool has_cut_power)
{
    const struct sim_check *check = trial->sim->check;
    size_t odd_count = 0;
    uint64_t previous_ms = 0;

    for (size_t i = 0; i < trial->count; i++) {
        size_t count = 0;
        uint64_t first_ms = UINT64_MAX;
        bool is_interrupted = false;
        for (const struct sim_start *start = check->starts; start < check->starts + check->start_count;
             start++) {
            if (!hash_equal(&start->cause, &trial->causes[i]))
                continue;
            count += start->status == LEDGER_OK;
            is_interrupted |= start->is_lost || start->is_end_lost;
            first_ms = MIN_OF(first_ms, start->started_ms);
        }
        const bool is_excused = has_cut_power && (trial->job.guarantee ? !count : count > task_count) &&
                                (is_interrupted || odd_count++ < 1);
        // A rollout gives up on an offline node when the next one is due.
        const bool is_superseded =
            trial->job.parts.kind == SPREAD_ROLLING && trial->had_offline_node && count && count < task_count;
        if ((count != task_count && !is_excused && !is_superseded) ||
            (first_ms < previous_ms && !trial->job.max_parallel)) {
            print_error("request %zu has %zu successes, and first started at %llu ms\n", i, count,
                        (unsigned long long)first_ms);
            scenario_request(
                trial->sim->nodes[0],
                &(struct control_request){.kind = CONTROL_RUNS, .job = "main/job", .limit = 1000},
                print_failure, NULL);
            return false;
        }
        previous_ms = count ? first_ms : previous_ms;
    }
    return true;
}

static bool run_combination(uint64_t seed)
{
    static const size_t TASK_COUNTS[PLACEMENT_COUNT] = {1, 1, 1, 1, NODE_COUNT, 2, PEER_COUNT, 1};
    const enum placement placement = (enum placement)(seed % PLACEMENT_COUNT);
    const enum disturbance disturbance = (enum disturbance)(seed % DISTURBANCE_COUNT);
    struct trial trial = {.job = job_for(placement), .had_offline_node = disturbance >= LOSE_TWO};
    trial.job.retry_times = seed % 5 < 2;

    trial.job.retry_delay_ms = 2000 * (uint64_t)trial.job.retry_times;
    trial.job.keep_runs = seed % 7 < 2 ? 3 : 0;
    trial.job.max_parallel = seed % 11 < 3 ? 4 : 0;
    begin(&trial, seed);
    post_many(&trial, COUNT);
    sim_run(trial.sim, sim_random(trial.sim, 10000));
    disturb(&trial, disturbance);
    post_many(&trial, 3);
    const size_t left = drain(trial.sim);
    const bool is_right =
        has_run_all(&trial, TASK_COUNTS[placement],
                    disturbance == LOSE_TWO || disturbance == POWER_CUT || disturbance == STALE_OWNER) &&
        !left && !trial.sim->failure[0];
    if (!is_right)
        print_error("SIM_SEED=%llu: placement %d, disturbance %d, %zu left %s\n", (unsigned long long)seed,
                    placement, disturbance, left, trial.sim->failure);
    sim_free(trial.sim);
    return is_right;
}

// The voters restart, so that several claims wait for votes. Then the owner fails, and hands them to others.
static void voted_requests_keep_their_order_on_another_executor(void **state)
{
    (void)state;
    struct trial trial = {.job = job_for(AT_MOST_ONCE)};
    trial.job.retry_times = 1;
    trial.job.retry_delay_ms = 2000;
    begin(&trial, 1);
    post_many(&trial, 40);
    for (size_t i = 0; i < PEER_COUNT; i++) {
        sim_node_kill_network(trial.sim->nodes[i]);
        sim_run(trial.sim, SECONDS(2));
    }
    sim_run(trial.sim, SECONDS(20));
    trial.failing = scenario_owner(trial.sim, "job");
    assert_int_equal(drain(trial.sim), 0);
    assert_true(has_run_all(&trial, 1, false));
    sim_free(trial.sim);
}

static void every_request_runs_once_and_in_order(void **state)
{
    (void)state;
    const char *first = getenv("SIM_SEED"), *given = getenv("SIM_SEEDS");
    size_t wrong_count = 0;
    const uint64_t count = given   ? strtoull(given, NULL, 10)
                           : first ? 1
                                   : (unsigned)PLACEMENT_COUNT * DISTURBANCE_COUNT;
    for (uint64_t i = 0; i < count; i++)
        wrong_count += !run_combination(i + (first ? strtoull(first, NULL, 10) : 0));
    assert_int_equal(wrong_count, 0);
}

static void only_a_full_share_refuses_and_a_cancellation_frees_it(void **state)
{
    (void)state;
    struct trial trial = {0};
    begin(&trial, 1);
    struct sim_node *gateway = trial.sim->nodes[0];
    sim_inject_store_limit(gateway, 400 * 1000);
    scenario_pause(gateway, "job");
    sim_run(trial.sim, SECONDS(5));
    while (post(&trial, 232) == WEBHOOK_ACCEPTED)
        continue;
    assert_int_equal(trial.count, 200);
    assert_int_equal(post(&trial, 0), WEBHOOK_TOO_MANY_EVENTS);
    struct sim_job other = trial.job;
    other.name = "other";
    scenario_define(gateway, &other);
    assert_int_equal(sim_client_response(
                         trial.sim, sim_client_post(gateway, (struct webhook_report){.job = "main/other"})),
                     WEBHOOK_ACCEPTED);
    sim_run(trial.sim, SECONDS(1));
    scenario_cancel(gateway, "job");
    assert_int_equal(drain(trial.sim), 0);
    post_many(&trial, 3);
    scenario_delete(gateway, "job");
    assert_int_equal(drain(trial.sim), 0);
    assert_int_equal(sim_inspect_count(gateway, SIM_COUNT_INBOXES), 1);
    assert_int_equal(trial.sim->check->start_count, 1);
    scenario_end(trial.sim);
}

static void count_missed(const struct control_reply *reply, void *count)
{
    *(size_t *)count += reply->kind == CONTROL_REPLY_RUN && reply->is.run.status == LEDGER_MISSED;
}

static size_t missed_count(struct sim *sim)
{
    size_t count = 0;
    scenario_request(sim->nodes[0],
                     &(struct control_request){.kind = CONTROL_RUNS, .job = "main/job", .limit = 50},
                     count_missed, &count);
    return count;
}

static void failed_read_does_not_hide_orphaned_requests(void **state)
{
    (void)state;
    struct trial trial = {0};
    begin(&trial, 1);
    scenario_pause(trial.sim->nodes[0], "job");
    sim_run(trial.sim, SECONDS(5));
    post_many(&trial, 3);
    trial.job.webhook = (struct definition_webhook){0};
    scenario_define(trial.sim->nodes[1], &trial.job);
    for (size_t i = 0; i < NODE_COUNT; i++)
        trial.sim->nodes[i]->disk.failing_queries = UINT64_C(1) << EFFECT_QUERY_BACKLOG;
    sim_run(trial.sim, SECONDS(10));
    for (size_t i = 0; i < NODE_COUNT; i++)
        trial.sim->nodes[i]->disk.failing_queries = 0;
    assert_int_equal(drain(trial.sim), 0);
    assert_int_equal(missed_count(trial.sim), 1);
    scenario_end(trial.sim);
}

static void debounce_and_throttle_see_beyond_a_page(void **state)
{
    (void)state;
    for (size_t i = 0; i < 2; i++) {
        struct trial trial = {.trigger = {.quiet_ms = i ? 0 : 5000, .throttle_ms = i ? MINUTES(1) : 0}};
        begin(&trial, 1);
        scenario_pause(trial.sim->nodes[0], "job");
        sim_run(trial.sim, SECONDS(5));
        post_many(&trial, 200);
        sim_run(trial.sim, MINUTES(2));
        post_many(&trial, 200);
        scenario_resume(trial.sim->nodes[0], "job");
        assert_int_equal(drain(trial.sim), 0);
        assert_int_equal(trial.sim->check->start_count, 2);
        for (size_t k = 0; k < 2; k++)
            assert_true(
                hash_equal(&trial.sim->check->starts[k].cause, &trial.causes[200 * k + (i ? 0 : 199)]));
        scenario_end(trial.sim);
    }
}

static void other_nodes_get_no_copy_and_cannot_settle(void **state)
{
    (void)state;
    struct trial trial = {.job.node = "n3"};
    size_t holder_count = 0;
    begin(&trial, 1);
    struct sim *sim = trial.sim;
    scenario_pause(sim->nodes[0], "job");
    sim_run(sim, SECONDS(5));
    post_many(&trial, 5);
    sim_run(sim, MINUTES(1));
    for (size_t i = 0; i < NODE_COUNT; i++) {
        holder_count += count_stored(sim->nodes[i]) > 0;
        for (size_t k = 0; i != 0 && i != 2 && i < PEER_COUNT && k < PEER_COUNT; k++)
            if (k != i)
                sim_protocol_claim_settled(sim->nodes[i], sim->nodes[k], sim->nodes[0]);
    }
    assert_in_range(holder_count, 3, 4);
    sim_run(sim, MINUTES(1));
    scenario_resume(sim->nodes[0], "job");
    sim_run(sim, MINUTES(1));
    assert_true(has_run_all(&trial, 1, false));
    scenario_end(sim);
}

static void requests_wait_for_a_month_and_are_then_recorded_and_forgotten(void **state)
{
    (void)state;
    for (uint64_t days = 29; days < 40; days += 10) {
        struct trial trial = {0};
        begin(&trial, 1);
        struct sim *sim = trial.sim;
        post_many(&trial, 5);
        scenario_pause(sim->nodes[0], "job");
        sim_run(sim, SECONDS(5));
        for (size_t i = 0; i < NODE_COUNT; i++)
            sim_node_power_cut(sim->nodes[i]);
        sim_run(sim, HOURS(24 * days));
        switch_all_on(sim);
        sim_run(sim, MINUTES(1));
        scenario_resume(sim->nodes[0], "job");
        assert_int_equal(drain(sim), 0);
        assert_int_equal(sim->check->start_count, days < 30 ? 5 : 1);
        struct sim_answer *runs = sim_client_request(
            sim, sim->nodes[0],
            &(struct control_request){.kind = CONTROL_RUNS, .job = "main/job", .limit = 9});
        assert_true(runs->count >= 4);
        sim_answer_free(runs);
        sim_node_set_time_source(sim->nodes[0], true);
        sim_run(sim, MINUTES(62));
        assert_int_equal(sim_inspect_count(sim->nodes[0], SIM_COUNT_DELIVERY_IDS), days < 30);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_request_runs_once_and_in_order),
        cmocka_unit_test(voted_requests_keep_their_order_on_another_executor),
        cmocka_unit_test(only_a_full_share_refuses_and_a_cancellation_frees_it),
        cmocka_unit_test(failed_read_does_not_hide_orphaned_requests),
        cmocka_unit_test(debounce_and_throttle_see_beyond_a_page),
        cmocka_unit_test(other_nodes_get_no_copy_and_cannot_settle),
        cmocka_unit_test(requests_wait_for_a_month_and_are_then_recorded_and_forgotten),
    };
    if (getenv("SIM_SEED"))
        cmocka_set_test_filter("every_*");
    return cmocka_run_group_tests(tests, NULL, NULL);
}
