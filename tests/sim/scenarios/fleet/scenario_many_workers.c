// scenario_many_workers.c - peers answer for a fleet of workers that are too many to ask.
#include "node/core/jobs/job/alert_policy.h"
#include "node/core/jobs/job/job_health.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/ledger/attempt_table.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/sim/world/sim_protocol.h"

#include <string.h>

enum { PEER_COUNT = 5, WORKER_COUNT = WORKER_ASKED_COUNT_MAX + 8, NODE_COUNT = PEER_COUNT + WORKER_COUNT };

static struct traffic {
    struct node_id asked[WORKER_COUNT]; // the workers that got a query or a subscription
    size_t asked_count;
    size_t report_count;                // health reports from workers
    size_t digest_count;                // queries that said which records their sender has
    size_t request_count, lookup_count; // takeover requests that were built, and rows searched for an attempt
    bool loses_reports;
} traffic;

bool __real_links_send(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes body);
bool __wrap_links_send(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes body);
bool __wrap_links_send(struct net *net, const struct node_id *node, enum message_type type, struct bytes body)
{
    const struct sim_protocol_hop hop = sim_protocol_hop(net, node);
    const bool is_report = type == MESSAGE_HEALTH && hop.is_from_worker;
    if ((message_is_query((uint8_t)type) || type == MESSAGE_WATCH) && hop.is_to_worker &&
        !node_id_is_among(node, traffic.asked, traffic.asked_count))
        traffic.asked[traffic.asked_count++] = *node;
    traffic.report_count += is_report;
    struct message_query query;
    traffic.digest_count +=
        type == MESSAGE_QUERY_RUNS && !message_query_decode(type, body, &query) && query.known_digest;
    return (is_report && traffic.loses_reports) || __real_links_send(net, node, type, body);
}

void __real_takeover_events_free(struct message_takeover_job *),
    __wrap_takeover_events_free(struct message_takeover_job *);
struct attempt *__real_attempts_find_attempt(const struct attempts_row *, const struct run_id *);
struct attempt *__wrap_attempts_find_attempt(const struct attempts_row *, const struct run_id *);

void __wrap_takeover_events_free(struct message_takeover_job *request)
{
    traffic.request_count++;
    __real_takeover_events_free(request);
}

struct attempt *__wrap_attempts_find_attempt(const struct attempts_row *row, const struct run_id *run)
{
    traffic.lookup_count++;
    return __real_attempts_find_attempt(row, run);
}

struct result {
    size_t asked, unasked;       // workers
    size_t ok, running, unknown; // tasks
    size_t problems, output_bytes, dropped, failing, healthy;
    enum health_state health;
    enum ledger_status last_status;
    enum reason_code problem;
    char run[2 * RUN_ID_SIZE + 1];
};

static void add_reply(struct result *result, const struct control_reply *reply)
{
    if (reply->kind == CONTROL_REPLY_RUN && reply->is.run.is_task) {
        result->ok += reply->is.run.status == LEDGER_OK;
        result->running += reason_code(reply->is.run.reason) == REASON_RUNNING;
        result->unknown += reason_code(reply->is.run.reason) == REASON_CLAIMED_ON_WORKER;
        if (strcmp(reply->is.run.node, "n20") == 0)
            hex_encode(reply->is.run.run.b, RUN_ID_SIZE, result->run);
    } else if (reply->kind == CONTROL_REPLY_JOB && strcmp(reply->is.job.job, "main/work") == 0) {
        result->health = reply->is.job.health;
        result->last_status = reply->is.job.last_status;
        result->problem = reason_code(reply->is.job.problem);
    } else if (reply->kind == CONTROL_REPLY_HEALTH && strcmp(reply->is.health.job, "main/work") == 0) {
        result->failing = reply->is.health.failing;
        result->healthy = reply->is.health.healthy_count;
    }
    result->problems += reply->kind == CONTROL_REPLY_STATUS ? reply->is.status.problem_count : 0;
    result->output_bytes += reply->kind == CONTROL_REPLY_LOG ? reply->is.log.data.size : 0;
    result->dropped += reply->kind == CONTROL_REPLY_WATCH && reply->is.watch.dropped_count;
}

static struct result finish(struct sim_answer *answer)
{
    struct result result = {.asked = traffic.asked_count, .unasked = answer->unasked_count};
    for (size_t i = 0; i < answer->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply;
        sim_answer_get(answer, i, &arena, &reply);
        add_reply(&result, &reply);
    }
    sim_client_hang_up(answer->node->sim, answer);
    return result;
}

static struct result request(struct sim_node *node, struct control_request sent)
{
    const uint64_t end_ms = node->sim->now_ms + MINUTES(1);
    traffic.asked_count = 0;
    struct sim_answer *answer = sim_client_send(node->sim, node, &sent);
    while (!answer->is_done)
        assert_true(sim_step(node->sim) && node->sim->now_ms < end_ms);
    return finish(answer);
}

#define ASK(node, ...) request(node, (struct control_request){.kind = __VA_ARGS__})
#define WORK           .job = "main/work"

static struct sim *begin(uint64_t seed)
{
    traffic = (struct traffic){0};
    struct sim *sim = scenario_begin_with_workers(seed, PEER_COUNT, WORKER_COUNT, "2026-09-22 10:00:00");
    sim_run(sim, SECONDS(10));
    return sim;
}

static void define(struct sim *sim, struct sim_job job)
{
    job.name = "work";
    job.every_ms = HOURS(24 * 30);
    job.workers = DEFINITION_WORKERS_YES;
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(5));
}

static void queries_reach_a_bounded_number_of_workers(void **state)
{
    (void)state;
    struct sim *sim = begin(1);
    struct sim_node *peer = sim->nodes[0];
    char id[2 * HASH_SIZE + 1];
    define(sim, (struct sim_job){.spread = DEFINITION_SPREAD_ALL, .work = {"for=20000", "say=100"}});
    scenario_define(peer, &(struct sim_job){.name = "private", .every_ms = HOURS(24 * 30)});
    // All workers have just booted, and may still hold records.
    assert_int_equal(ASK(peer, CONTROL_RUNS, WORK).asked, WORKER_ASKED_COUNT_MAX);
    assert_int_equal(ASK(peer, CONTROL_RUNS, .job = "main/private", .node = "n20").asked, 0);
    sim_run(sim, MINUTES(1));
    const struct sim_record record = sim_job_run(sim, "work");
    hex_encode(record.id.hash.b, HASH_SIZE, id);
    assert_int_equal(sim_client_put(sim, peer, record), SIM_PUT_ADDED);
    sim_run(sim, SECONDS(8));
    struct result result = ASK(peer, CONTROL_LOGS, WORK);
    assert_int_equal(result.asked, WORKER_ASKED_COUNT_MAX);
    assert_int_equal(result.running, PEER_COUNT + WORKER_ASKED_COUNT_MAX);
    assert_int_equal(result.unknown, WORKER_COUNT - WORKER_ASKED_COUNT_MAX);
    assert_int_equal(result.unasked, result.unknown);
    assert_int_equal(ASK(peer, CONTROL_RUNS, WORK, .node = "n20").asked, 1);
    assert_int_equal(ASK(peer, CONTROL_QUEUE).unasked, WORKER_COUNT);
    assert_int_equal(ASK(peer, CONTROL_QUEUE, .names = (const char *[]){"n20"}, .name_count = 1).asked, 1);
    struct sim_answer *watch = sim_client_send(sim, peer, &(struct control_request){.kind = CONTROL_WATCH});
    result = ASK(peer, CONTROL_WAIT, .run = id);
    assert_int_equal(result.ok, NODE_COUNT);
    assert_int_equal(result.asked, 0);
    const struct result output = ASK(peer, CONTROL_LOGS, WORK, .run = result.run);
    assert_int_equal(output.output_bytes, 100);
    assert_int_equal(output.asked, 0);
    sim_run(sim, SECONDS(1));
    assert_true(finish(watch).dropped);
    traffic.digest_count = 0;
    assert_int_equal(ASK(peer, CONTROL_RUNS, WORK, .limit = 1).ok, NODE_COUNT);
    assert_true(traffic.digest_count);
    static const enum control_request_kind KINDS[] = {CONTROL_STATUS,  CONTROL_JOBS,      CONTROL_JOB,
                                                      CONTROL_RUNS,    CONTROL_LOGS,      CONTROL_QUEUE,
                                                      CONTROL_METRICS, CONTROL_EVENT_LOG, CONTROL_COUNTS};
    for (size_t i = 0; i < COUNT_OF(KINDS) * PEER_COUNT; i++) {
        assert_int_equal(ASK(sim->nodes[i % PEER_COUNT], KINDS[i / PEER_COUNT], .folds_last = true).asked, 0);
        assert_int_equal(ASK(sim->nodes[i % PEER_COUNT], KINDS[i / PEER_COUNT], WORK).asked, 0);
    }
    assert_int_equal(ASK(peer, CONTROL_WHY, WORK, .run = result.run).asked, 1);
    assert_int_equal(ASK(peer, CONTROL_METRICS).healthy, NODE_COUNT);
    assert_int_equal(traffic.report_count, 0);
    scenario_end(sim);
}

static void assert_health(struct sim *sim, enum health_state health)
{
    for (size_t i = 0; i < PEER_COUNT; i++) {
        if (!sim_inspect_has_process(sim->nodes[i]))
            continue;
        const struct result result = ASK(sim->nodes[i], CONTROL_JOBS);
        assert_int_equal(result.health, health);
        assert_int_equal(result.asked, 0);
        assert_true(health != HEALTH_OVERDUE || result.problem == REASON_OVERDUE);
        assert_int_equal(ASK(sim->nodes[i], CONTROL_METRICS).failing, health_is_bad(health));
    }
}

static size_t count_alerts(const struct sim *sim, enum alert_kind kind)
{
    size_t count = 0;
    struct alert alert;
    for (size_t i = 0; i < sim->check->start_count; i++)
        count += strcmp(sim->check->starts[i].job, "main/phone") == 0 &&
                 alert_decode(&sim->check->starts[i].cause, &alert) && alert.kind == kind;
    return count;
}

static struct sim_node *find_peer(struct sim *sim, bool is_replica)
{
    size_t i = 0;
    while (sim_inspect_is_replica(sim->nodes[i], "main/work") != is_replica)
        i++;
    return sim->nodes[i];
}

// No record shows that a task hangs, and the channel is on a peer that the worker does not report to.
static void a_hung_task_is_reported_despite_losses_and_restarts(void **state)
{
    (void)state;
    static const struct definition_trigger OF_JOBS = {
        .kind = DEFINITION_ALERT, .changes = DEFINITION_OF_JOBS, .delay_ms = MINUTES(2)};
    struct sim *sim = begin(2);
    define(sim, (struct sim_job){.spread = DEFINITION_SPREAD_ALL,
                                 .expect_within_ms = SECONDS(20),
                                 .work = {"for=200000"}});
    const struct sim_node *outsider = find_peer(sim, false);
    const char *name = outsider->identity->name;
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "phone", .waits = &OF_JOBS, .node = name});
    assert_int_equal(
        sim_client_put(sim, sim->nodes[0], sim_job_run_on(sim, "work", &sim->nodes[20]->identity->id)),
        SIM_PUT_ADDED);
    traffic.loses_reports = true;
    sim_run(sim, SECONDS(35));
    assert_true(traffic.report_count);
    traffic.loses_reports = false;
    sim_run(sim, SECONDS(65));
    assert_health(sim, HEALTH_OVERDUE);
    assert_int_equal(ASK(sim->nodes[0], CONTROL_STATUS).problems, 1);
    assert_int_equal(count_alerts(sim, ALERT_FAILING), 1);
    for (size_t i = 0; i < PEER_COUNT; i++)
        sim_node_kill(sim->nodes[i]);
    for (size_t i = 0; i < PEER_COUNT; i++)
        sim_node_start(sim->nodes[i]);
    sim_run(sim, SECONDS(40));
    assert_health(sim, HEALTH_OVERDUE);
    sim_node_kill(find_peer(sim, true));
    sim_run(sim, SECONDS(30));
    assert_health(sim, HEALTH_OVERDUE);
    sim_run(sim, SECONDS(40));
    assert_health(sim, HEALTH_OK);
    sim_run(sim, HEALTH_KEEP_MS);
    traffic.report_count = 0;
    sim_run(sim, SECONDS(65));
    assert_int_equal(traffic.report_count, 0);
    assert_int_equal(count_alerts(sim, ALERT_FAILING), 1);
    assert_int_equal(count_alerts(sim, ALERT_RECOVERED), 1);
    scenario_end(sim);
}

static void failures_and_recoveries_show_without_a_channel(void **state)
{
    (void)state;
    struct sim *sim = begin(3);
    for (size_t i = 0; i < 4; i++) {
        const bool fails = i % 2 == 0, is_pinned = i < 2;
        define(sim, (struct sim_job){.node = is_pinned ? "n20" : NULL,
                                     .spread = is_pinned ? 0 : DEFINITION_SPREAD_ALL,
                                     .work = {fails ? "exit=1" : "exit=0"}});
        assert_int_equal(
            sim_client_put(sim, sim->nodes[0], sim_job_run_on(sim, "work", &sim->nodes[19]->identity->id)),
            SIM_PUT_ADDED);
        sim_run(sim, SECONDS(5));
        assert_health(sim, fails ? HEALTH_FAILED : HEALTH_OK);
        assert_int_equal(ASK(find_peer(sim, false), CONTROL_JOBS).last_status,
                         fails ? LEDGER_FAILED : LEDGER_OK);
        assert_int_equal(ASK(find_peer(sim, false), CONTROL_STATUS).problems, fails);
    }
    scenario_end(sim);
}

static void only_peers_judge_whether_an_upstream_job_exists(void **state)
{
    (void)state;
    static const char *const UPSTREAM[] = {"main/private"};
    static const struct definition_trigger AFTER = {
        .kind = DEFINITION_AFTER, .jobs = UPSTREAM, .job_count = 1, .outcome = DEFINITION_OUTCOME_OK};
    struct sim *sim = scenario_begin_with_workers(4, PEER_COUNT, 1, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "private", .every_ms = HOURS(24 * 30)});
    scenario_define(
        sim->nodes[0],
        &(struct sim_job){.name = "work", .waits = &AFTER, .node = "n6", .workers = DEFINITION_WORKERS_YES});
    sim_run(sim, SECONDS(20));
    assert_int_equal(ASK(sim->nodes[0], CONTROL_METRICS).failing, 0);
    scenario_delete(sim->nodes[0], "private");
    sim_run(sim, SECONDS(5));
    assert_int_equal(ASK(sim->nodes[0], CONTROL_METRICS).failing, 1);
    scenario_end(sim);
}

// The peer takes the workers of the others for dead, although they answer it.
static void a_peer_that_is_cut_off_does_not_flood_workers(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(5, PEER_COUNT, 4, "2026-09-22 10:00:00");
    sim_run(sim, SECONDS(10));
    for (size_t i = 1; i < PEER_COUNT; i++)
        sim_net_cut_wire(sim, 0, i);
    sim_run(sim, SECONDS(40));
    for (size_t i = PEER_COUNT; i < sim->node_count; i++)
        sim->nodes[i]->wire_bytes = 0;
    sim_run(sim, SECONDS(20));
    for (size_t i = PEER_COUNT; i < sim->node_count; i++)
        assert_in_range(sim->nodes[i]->wire_bytes / 20, 1, 2000);
    sim_net_heal_all(sim);
    sim_run(sim, SECONDS(30));
    scenario_end(sim);
}

// Building a request visits all tasks, so one for each executor would make the step quadratic.
static void steps_are_linear_when_a_rollout_loses_its_owner(void **state)
{
    (void)state;
    struct sim *sim = begin(1);
    size_t request_count = 0, lookup_count = 0;
    define(sim,
           (struct sim_job){.parts = {.kind = SPREAD_ROLLING, .batch_percent = 100}, .work = {"for=60000"}});
    scenario_run_now(sim->nodes[0], "work");
    sim_run(sim, SECONDS(5));
    assert_int_equal(scenario_starts(sim, "work"), NODE_COUNT);
    sim_node_power_cut(scenario_owner(sim, "work"));
    for (const uint64_t end_ms = sim->now_ms + SECONDS(20); sim->now_ms < end_ms;) {
        traffic.request_count = traffic.lookup_count = 0;
        assert_true(sim_step(sim));
        request_count = MAX_OF(request_count, traffic.request_count);
        lookup_count = MAX_OF(lookup_count, traffic.lookup_count);
    }
    print_message("in one step: %zu requests, %zu lookups\n", request_count, lookup_count);
    assert_int_equal(request_count, 1);
    assert_in_range(lookup_count, 1, 8 * NODE_COUNT);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(steps_are_linear_when_a_rollout_loses_its_owner),
        cmocka_unit_test(queries_reach_a_bounded_number_of_workers),
        cmocka_unit_test(a_hung_task_is_reported_despite_losses_and_restarts),
        cmocka_unit_test(failures_and_recoveries_show_without_a_channel),
        cmocka_unit_test(only_peers_judge_whether_an_upstream_job_exists),
        cmocka_unit_test(a_peer_that_is_cut_off_does_not_flood_workers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
