// scenario_webhooks.c - deliveries through two gateways: copies, failover, expiry, edits and forgeries.
#include "crdt/hlc_stamp.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_protocol.h"

static const struct definition_trigger EVENT = {.kind = DEFINITION_EVENT, .name = "main/deploy"};
static const struct sim_job DEPLOY = {
    .name = "deploy", .waits = &EVENT, .webhook = {.gateways = "n1,n2", .port = 5281}};

static struct sim *begin(size_t node_count, const struct sim_job *job)
{
    struct sim *sim = scenario_begin(7, node_count, "2026-09-22 10:00:20");
    scenario_define(sim->nodes[0], job);
    sim_run(sim, MINUTES(11));
    return sim;
}

static struct sim_answer *post(struct sim_node *node, uint8_t id)
{
    return sim_client_post(node, (struct webhook_report){.job = "main/deploy", .id = {{id}}});
}

static bool deliver(struct sim_node *node, uint8_t id)
{
    return sim_client_response(node->sim, post(node, id)) == WEBHOOK_ACCEPTED;
}

static void deliver_to_both(struct sim *sim, uint8_t id)
{
    struct sim_answer *first = post(sim->nodes[0], id);
    assert_true(deliver(sim->nodes[1], id));
    assert_int_equal(sim_client_response(sim, first), WEBHOOK_ACCEPTED);
}

static void add_run(const struct control_reply *reply, void *count)
{
    if (reply->kind == CONTROL_REPLY_RUN && !reply->is.run.is_task)
        *(uint64_t *)count += MAX_OF(reply->is.run.count, UINT64_C(1));
}

// Returns the number of runs in the history, whatever their outcome.
static uint64_t count_runs(struct sim_node *node)
{
    const struct control_request request = {
        .kind = CONTROL_RUNS, .job = "main/deploy", .run = "", .limit = 100};
    uint64_t count = 0;
    scenario_request(node, &request, add_run, &count);
    return count;
}

static void simultaneous_copies_run_once_across_a_failover(void **state)
{
    (void)state;
    struct sim *sim = begin(5, &DEPLOY);
    for (uint8_t id = 1; id <= 10; id++) {
        deliver_to_both(sim, id);
        sim_run(sim, SECONDS(10));
        assert_int_equal(scenario_starts(sim, "deploy"), id);
    }
    sim_node_power_cut(scenario_owner(sim, "deploy"));
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "deploy"), 10);
    assert_int_equal(count_runs(scenario_owner(sim, "deploy")), 10);
    scenario_end(sim);
}

static void all_nodes_choose_the_same_copy(void **state)
{
    (void)state;
    struct sim_job job = DEPLOY;
    job.spread = DEFINITION_SPREAD_ALL;
    struct sim *sim = begin(3, &job);
    deliver_to_both(sim, 1);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "deploy"), 3);
    assert_int_equal(count_runs(sim->nodes[2]), 1);
    scenario_end(sim);
}

static void a_late_copy_starts_nothing_and_the_id_lasts_a_day(void **state)
{
    (void)state;
    struct sim_job job = DEPLOY;
    job.node = "n2";
    struct sim *sim = begin(2, &job);
    sim_net_isolate(sim, 0);
    assert_true(deliver(sim->nodes[0], 1));
    sim_run(sim, MINUTES(10));
    assert_true(deliver(sim->nodes[1], 1));
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "deploy"), 1);
    sim_net_heal_all(sim);
    sim_run(sim, HOURS(2));
    assert_int_equal(count_runs(sim->nodes[1]), 1);
    sim_node_power_cut(sim->nodes[0]);
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, HOURS(21));
    sim_node_switch_on(sim->nodes[0]);
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(30));
    assert_false(deliver(sim->nodes[0], 1));
    sim_run(sim, MINUTES(40));
    assert_int_equal(scenario_starts(sim, "deploy"), 1);
    assert_true(deliver(sim->nodes[0], 1));
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "deploy"), 2);
    scenario_end(sim);
}

static struct sim_answer *replay(struct sim_node *node, uint8_t id)
{
    return sim_client_post(
        node, (struct webhook_report){.job = "main/deploy", .id = {{id}}, .signed_hash = {{0, 1}}});
}

static void a_signed_request_runs_once_even_if_it_fails(void **state)
{
    (void)state;
    for (size_t is_spread = 0; is_spread < 2; is_spread++) {
        struct sim_job job = DEPLOY;
        job.work[0] = "exit=1";
        if (is_spread)
            job.spread = DEFINITION_SPREAD_ALL;
        struct sim *sim = begin(2, &job);
        struct sim_answer *answers[] = {replay(sim->nodes[0], 1), replay(sim->nodes[1], 2),
                                        replay(sim->nodes[0], 3)};
        for (size_t i = 0; i < COUNT_OF(answers); i++)
            assert_int_equal(sim_client_response(sim, answers[i]),
                             i < 2 ? WEBHOOK_ACCEPTED : WEBHOOK_DUPLICATE);
        sim_run(sim, MINUTES(1));
        assert_int_equal(sim_client_response(sim, replay(sim->nodes[0], 1)), WEBHOOK_DUPLICATE);
        sim_node_power_cut(sim->nodes[0]);
        sim_node_power_cut(sim->nodes[1]);
        sim_run(sim, HOURS(45 * 24));
        sim_node_switch_on(sim->nodes[0]);
        sim_node_switch_on(sim->nodes[1]);
        sim_run(sim, HOURS(2));
        assert_true(deliver(sim->nodes[1], 4)); // prunes the ids
        assert_int_equal(sim_client_response(sim, replay(sim->nodes[1], 5)), WEBHOOK_DUPLICATE);
        sim_run(sim, MINUTES(1));
        assert_int_equal(scenario_starts(sim, "deploy"), is_spread ? 4 : 2);
        scenario_end(sim);
    }
}

static void the_owner_drops_a_replay_at_a_new_gateway(void **state)
{
    (void)state;
    struct sim_job job = DEPLOY;
    job.node = job.webhook.gateways = "n1";
    struct sim *sim = begin(2, &job);
    sim_node_power_cut(sim->nodes[1]);
    assert_int_equal(sim_client_response(sim, replay(sim->nodes[0], 1)), WEBHOOK_ACCEPTED);
    sim_run(sim, MINUTES(5));
    job.webhook.gateways = "n2";
    scenario_define(sim->nodes[0], &job);
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(11));
    assert_int_equal(sim_client_response(sim, replay(sim->nodes[1], 2)), WEBHOOK_ACCEPTED);
    assert_true(deliver(sim->nodes[1], 3));
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "deploy"), 2);
    scenario_end(sim);
}

static void copy_reason(const struct control_reply *reply, void *reason)
{
    if (reply->kind == CONTROL_REPLY_RUN)
        reason_append(reason, reply->is.run.reason);
}

// Each node is the gateway once, so some gateways are no replicas and do not see the results.
static void a_repetition_runs_only_after_a_failure(void **state)
{
    (void)state;
    for (size_t i = 0; i < 5; i++) {
        struct sim_job job = DEPLOY;
        const char name[] = {'n', (char)('1' + i), 0};
        job.webhook.gateways = name;
        job.work[0] = "for=5000";
        job.work[1] = "exit=1";
        struct sim *sim = begin(5, &job);
        for (size_t round = 1; round <= 4; round++) {
            if (round == 3) {
                job.work[1] = NULL;
                scenario_define(sim->nodes[0], &job);
                sim_run(sim, SECONDS(5));
            }
            (void)deliver(sim->nodes[i], 1);
            sim_run(sim, SECONDS(1));
            assert_false(deliver(sim->nodes[i], 1));
            sim_run(sim, SECONDS(20));
            assert_int_equal(scenario_starts(sim, "deploy"), MIN_OF(round, (size_t)3));
        }
        scenario_end(sim);
    }
}

static void an_accepted_delivery_that_cannot_run_gets_a_record(void **state)
{
    (void)state;
    struct sim_job job = DEPLOY;
    job.node = "n3";
    struct sim *sim = begin(3, &job);
    sim_node_power_cut(sim->nodes[2]);
    sim_run(sim, MINUTES(2));
    deliver_to_both(sim, 1);
    sim_run(sim, MINUTES(65));
    assert_true(deliver(sim->nodes[0], 2));
    sim_run(sim, MINUTES(1));
    job.webhook = (struct definition_webhook){0};
    scenario_define(sim->nodes[0], &job);
    sim_node_switch_on(sim->nodes[2]);
    sim_run(sim, MINUTES(10));
    assert_int_equal(scenario_starts(sim, "deploy"), 0);
    struct reason reason = {0};
    scenario_request(sim->nodes[0],
                     &(struct control_request){.kind = CONTROL_RUNS, .job = "main/deploy", .limit = 9},
                     copy_reason, &reason);
    assert_int_equal(count_runs(sim->nodes[0]), 1);
    assert_string_equal(reason.packed, reason_make(REASON_DELIVERIES_ORPHANED, "deploy", 3).packed);
    scenario_end(sim);
}

static void another_node_can_neither_forge_nor_suppress_a_delivery(void **state)
{
    (void)state;
    struct sim *sim = begin(3, &DEPLOY);
    CLEANUP(buffer_deinit) struct buffer body = {0}, envelope = {0};
    const struct webhook_report report = {.job = "main/deploy", .id = {{1}}};
    assert_false(deliver(sim->nodes[2], 1));
    struct event_record event = sim_protocol_webhook_event(sim->nodes[0], &report);
    event.stamp = stamp_of_wall_ms(sim_wall_ms(sim));
    event_record_encode(&event, &body);
    envelope_sign(&sim->nodes[2]->identity->signer, ENVELOPE_EVENT, buffer_view(&body), &envelope);
    const struct bytes record = buffer_view(&envelope);
    const struct control_request put = {
        .kind = CONTROL_PUT, .job = "", .run = "", .records = &record, .record_count = 1};
    sim_node_step(sim->nodes[2], &(struct event){.kind = EVENT_CONTROL,
                                                 .is.control = {.client = UINT32_MAX, .request = put}});
    sim_run(sim, MINUTES(1));
    assert_int_equal(sim_inspect_count(sim->nodes[0], SIM_COUNT_EVENTS), 1);
    assert_int_equal(count_runs(sim->nodes[0]), 0);
    assert_true(deliver(sim->nodes[0], 1));
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "deploy"), 1);
    scenario_end(sim);
}

static void waiting_requests_keep_their_version_if_a_trigger_is_put_in_front(void **state)
{
    (void)state;
    struct sim_job job = DEPLOY;
    job.work[0] = "for=20000";
    struct sim *sim = begin(3, &job);
    const struct hash first = sim_jobs_find(sim, "deploy")->definition;
    for (uint8_t id = 1; id <= 8; id++)
        assert_true(deliver(sim->nodes[0], id));
    job.has_idle_trigger = true;
    for (job.keep_runs = 100; job.keep_runs < 102; job.keep_runs++) { // a further edit changes nothing
        sim_run(sim, SECONDS(5));
        scenario_define(sim->nodes[0], &job);
    }
    sim_run(sim, SECONDS(5));
    assert_true(deliver(sim->nodes[0], 9));
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "deploy"), 9);
    for (size_t i = 0; i < 9; i++)
        assert_int_equal(hash_equal(&sim->check->starts[i].definition, &first), i < 8);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(simultaneous_copies_run_once_across_a_failover),
        cmocka_unit_test(all_nodes_choose_the_same_copy),
        cmocka_unit_test(a_repetition_runs_only_after_a_failure),
        cmocka_unit_test(a_signed_request_runs_once_even_if_it_fails),
        cmocka_unit_test(the_owner_drops_a_replay_at_a_new_gateway),
        cmocka_unit_test(a_late_copy_starts_nothing_and_the_id_lasts_a_day),
        cmocka_unit_test(an_accepted_delivery_that_cannot_run_gets_a_record),
        cmocka_unit_test(another_node_can_neither_forge_nor_suppress_a_delivery),
        cmocka_unit_test(waiting_requests_keep_their_version_if_a_trigger_is_put_in_front),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
