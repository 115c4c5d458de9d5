// scenario_absent_peer.c - the causes of a serial job run in order and once while a peer is out of reach.
#include "node/ledger/backlog_row.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_votes.h"

#include <string.h>

enum source { WEBHOOK, EVENT, MANUAL, SOURCE_COUNT };

static const struct label EDGE = {"kind", "edge"};

struct trial {
    struct sim_witness witness;
    struct sim *sim;
    struct sim_job job;
    enum source source;
    uint64_t valid_ms; // of an event or run request
    struct hash causes[64];
    size_t count;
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
    (void)witness, (void)node, (void)run, (void)occurrence;
}

// n1 is the gateway, and the last node is a worker.
static struct sim *begin(struct trial *trial, size_t peer_count)
{
    static const struct definition_trigger TRIGGER = {.kind = DEFINITION_EVENT, .name = "main/job"};
    struct sim *sim = trial->sim = scenario_begin_with_workers(1, peer_count, 1, "2026-09-22 10:00:00");
    trial->witness = (struct sim_witness){.on_frame = on_frame, .on_start = on_start, .on_write = on_write};
    sim->witness = &trial->witness;
    trial->valid_ms = HOURS(1);
    trial->job.name = "job";
    trial->job.waits = &TRIGGER;
    trial->job.work[0] = "for=5000";
    trial->job.webhook = (struct definition_webhook){.gateways = "n1", .port = 5281};
    scenario_relabel(sim->nodes[0], sim->nodes[peer_count], true, EDGE);
    if (trial->job.guarantee)
        assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_votes_sign_list(sim->nodes[0], 7, false)),
                         SIM_PUT_ADDED);
    scenario_define(sim->nodes[0], &trial->job);
    sim_run(sim, MINUTES(1));
    return sim;
}

static void add_causes(struct trial *trial, size_t count)
{
    struct sim *sim = trial->sim;
    for (; count > 0; count--, sim_run(sim, 20)) {
        if (trial->source == WEBHOOK) {
            const struct webhook_report report = {.job = "main/job"};
            assert_int_equal(sim_client_response(sim, sim_client_post(sim->nodes[0], report)),
                             WEBHOOK_ACCEPTED);
            continue;
        }
        const struct sim_record record = trial->source == EVENT
                                             ? sim_job_emit(sim, "job", trial->valid_ms)
                                             : sim_job_run_within(sim, "job", trial->valid_ms);
        trial->causes[trial->count++] = record.id.hash;
        assert_int_equal(sim_client_put(sim, sim->nodes[0], record), SIM_PUT_ADDED);
    }
}

struct report {
    size_t waiting_count;
    struct reason problem;
    bool has_problem;
};

static void read_reply(const struct control_reply *reply, void *context)
{
    struct report *report = context;
    report->waiting_count +=
        reply->kind == CONTROL_REPLY_QUEUE_ENTRY && reply->is.queue_entry.state == CONTROL_WAITING;
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.finding_count; i++)
        report->has_problem |= strstr(reason_text(reply->is.status.findings[i].text).text,
                                      reason_text(report->problem.packed).text) != NULL;
}

static size_t count_waiting(struct sim_node *node)
{
    struct report report = {0};
    scenario_request(node, &(struct control_request){.kind = CONTROL_QUEUE, .job = ""}, read_reply, &report);
    return report.waiting_count;
}

static bool has_problem(struct sim_node *node, struct reason problem)
{
    struct report report = {.problem = problem};
    scenario_request(node, &(struct control_request){.kind = CONTROL_STATUS, .job = ""}, read_reply, &report);
    return report.has_problem;
}

// Asserts that exactly the causes from index `first` on have succeeded, once and in order.
static void end_in_order(struct trial *trial, size_t first)
{
    const struct sim_check *check = trial->sim->check;
    const size_t task_count = MAX_OF(trial->job.parts.count, 1U);
    size_t count = first * task_count;
    for (size_t i = 0; i < check->start_count; i++)
        if (check->starts[i].status == LEDGER_OK)
            assert_true(hash_equal(&check->starts[i].cause, &trial->causes[count++ / task_count]));
    assert_int_equal(count, trial->count * task_count);
    scenario_end(trial->sim);
}

// All three peers lose power, and n3 stays off.
static void cut_power(struct sim *sim)
{
    sim_run(sim, SECONDS(3));
    for (size_t i = 0; i < 3; i++)
        sim_node_power_cut(sim->nodes[i]);
    sim_run(sim, SECONDS(10));
    sim_node_switch_on(sim->nodes[0]);
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, SECONDS(20));
}

// One old cause is only a claim. Of five, some are still in the backlog.
static void new_cause_waits_for_those_in_doubt(void **state)
{
    (void)state;
    for (size_t i = 0; i < 4 * (size_t)SOURCE_COUNT; i++) {
        struct trial trial = {.source = (enum source)(i / 4), .job.prefer = "n1"};
        struct sim *sim = begin(&trial, 3);
        const enum reason_code code =
            trial.source == WEBHOOK ? REASON_DELIVERIES_IN_DOUBT : REASON_EARLIER_RUNS_UNKNOWN;
        add_causes(&trial, i & 1 ? 5 : 1);
        cut_power(sim);
        trial.source = i & 2 ? (trial.source + 1) % SOURCE_COUNT : trial.source;
        add_causes(&trial, 1);
        sim_run(sim, MINUTES(1));
        assert_int_equal(count_waiting(sim->nodes[1]), trial.count);
        assert_true(has_problem(sim->nodes[0], reason_make(code, "n3")));
        sim_node_switch_on(sim->nodes[2]);
        sim_run(sim, SECONDS(80));
        end_in_order(&trial, 0);
    }
}

// Old webhook requests then run. Old events and manual runs stay open.
static void dead_peer_holds_the_job_up_for_minutes(void **state)
{
    (void)state;
    for (enum source source = 0; source < SOURCE_COUNT; source++) {
        struct trial trial = {.source = source, .job.prefer = "n1"};
        struct sim *sim = begin(&trial, 3);
        add_causes(&trial, 5);
        cut_power(sim);
        trial.valid_ms = SECONDS(30); // the wait must not cost the new cause its run
        add_causes(&trial, 1);
        sim_run(sim, MINUTES(4));
        end_in_order(&trial, source == WEBHOOK ? 0 : 5);
    }
}

static void unclaimed_cause_in_doubt_lets_no_later_one_expire(void **state)
{
    (void)state;
    for (enum source source = EVENT; source < SOURCE_COUNT; source++) {
        struct trial trial = {.source = source, .job.prefer = "n1"};
        struct sim *sim = begin(&trial, 3);
        const struct sim_record old =
            source == EVENT ? sim_job_emit(sim, "job", HOURS(1)) : sim_job_run_within(sim, "job", HOURS(1));
        trial.causes[trial.count++] = old.id.hash;
        cut_power(sim);
        assert_int_equal(sim_client_put(sim, sim->nodes[0], old), SIM_PUT_ADDED);
        trial.valid_ms = SECONDS(30);
        add_causes(&trial, 1);
        sim_run(sim, SECONDS(20));
        assert_int_equal(count_waiting(sim->nodes[0]), 2);
        sim_run(sim, MINUTES(3));
        end_in_order(&trial, 1);
    }
}

static void queue_shows_what_waits_for_a_device_after_a_reboot(void **state)
{
    (void)state;
    for (enum source source = 0; source < SOURCE_COUNT; source++) {
        struct trial trial = {.source = source, .job = {.node = "n4", .workers = DEFINITION_WORKERS_YES}};
        struct sim *sim = begin(&trial, 3);
        sim_node_power_cut(sim->nodes[3]);
        sim_run(sim, SECONDS(30));
        add_causes(&trial, 4);
        cut_power(sim);
        assert_int_equal(count_waiting(sim->nodes[0]), 4);
        sim_node_switch_on(sim->nodes[3]);
        sim_run(sim, MINUTES(2));
        end_in_order(&trial, 0);
    }
}

// The partition ends during the backlog, or long after it.
static void bystander_leaves_requests_alone(void **state)
{
    (void)state;
    static const struct {
        size_t peer_count;
        uint64_t cut_s;
    } CASES[] = {{2, 40}, {3, 25}, {3, 47}, {3, 400}};
    for (size_t i = 0; i < COUNT_OF(CASES); i++) {
        struct trial trial = {.job.prefer = "n1"};
        struct sim *sim = begin(&trial, CASES[i].peer_count);
        add_causes(&trial, 15);
        sim_net_isolate(sim, 1);
        sim_run(sim, SECONDS(CASES[i].cut_s));
        assert_true(has_problem(sim->nodes[1], reason_make(REASON_DELIVERIES_CUT_OFF, "n1")));
        sim_net_heal_all(sim);
        sim_run(sim, MINUTES(2));
        end_in_order(&trial, 0);
    }
}

static void survivor_of_two_peers_takes_over_after_minutes(void **state)
{
    (void)state;
    struct trial trial = {.job.prefer = "n1"};
    struct sim *sim = begin(&trial, 2);
    add_causes(&trial, 5);
    sim_node_power_cut(sim->nodes[0]);
    sim_run(sim, MINUTES(4));
    end_in_order(&trial, 0);
}

static void survive_two_of_three(void (*fault)(struct sim_node *), uint64_t within_ms)
{
    struct trial trial = {.job.prefer = "n2"};
    struct sim *sim = begin(&trial, 3);
    add_causes(&trial, 5);
    fault(sim->nodes[0]);
    fault(sim->nodes[1]);
    sim_run(sim, within_ms);
    end_in_order(&trial, 0);
}

static void survivor_of_three_peers_takes_over(void **state)
{
    (void)state;
    survive_two_of_three(sim_node_kill, MINUTES(4));
    survive_two_of_three(sim_node_power_cut, MINUTES(12));
}

static void pinned_node_carries_on_alone(void **state)
{
    (void)state;
    for (size_t i = 2; i < 4; i++) {
        struct trial trial = {.job = {.node = i == 2 ? "n3" : "n4", .workers = DEFINITION_WORKERS_YES}};
        struct sim *sim = begin(&trial, 3);
        add_causes(&trial, 10);
        sim_run(sim, SECONDS(2));
        sim_net_isolate(sim, i);
        sim_run(sim, MINUTES(1));
        end_in_order(&trial, 0);
    }
}

// n2 abstains on the old requests until n3 is back. The job runs on its owner, on a worker, or in shards.
static void run_without_votes_keeps_its_place_for_minutes(void **state)
{
    (void)state;
    const struct sim_job jobs[] = {{.prefer = "n1"},
                                   {.where = {&EDGE, 1}, .workers = DEFINITION_WORKERS_YES},
                                   {.parts = {.kind = SPREAD_SHARDS, .count = 2}}};
    for (size_t i = 0; i < 2 * COUNT_OF(jobs); i++) {
        struct trial trial = {.job = jobs[i / 2]};
        trial.job.guarantee = DEFINITION_AT_MOST_ONCE;
        struct sim *sim = begin(&trial, 3);
        scenario_pause(sim->nodes[0], "job");
        sim_run(sim, SECONDS(5));
        add_causes(&trial, 5);
        sim_node_power_cut(sim->nodes[2]);
        sim_run(sim, SECONDS(10));
        sim_node_kill_network(sim->nodes[1]);
        sim_run(sim, SECONDS(10));
        scenario_resume(sim->nodes[0], "job");
        add_causes(&trial, 1);
        sim_run(sim, SECONDS(90));
        if (i & 1)
            sim_node_switch_on(sim->nodes[2]);
        sim_run(sim, MINUTES(3));
        end_in_order(&trial, i & 1 ? 0 : 5);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(new_cause_waits_for_those_in_doubt),
        cmocka_unit_test(dead_peer_holds_the_job_up_for_minutes),
        cmocka_unit_test(unclaimed_cause_in_doubt_lets_no_later_one_expire),
        cmocka_unit_test(queue_shows_what_waits_for_a_device_after_a_reboot),
        cmocka_unit_test(bystander_leaves_requests_alone),
        cmocka_unit_test(survivor_of_two_peers_takes_over_after_minutes),
        cmocka_unit_test(survivor_of_three_peers_takes_over),
        cmocka_unit_test(pinned_node_carries_on_alone),
        cmocka_unit_test(run_without_votes_keeps_its_place_for_minutes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
