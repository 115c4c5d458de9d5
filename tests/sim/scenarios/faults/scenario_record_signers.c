// scenario_record_signers.c - a record counts only from a node that has a say on its job, and moving a job
// neither repeats a run nor loses one.
#include "tests/sim/world/scenario.h"

#include "proto/reason/reason.h"
#include "proto/record/authority_records.h"
#include "tests/sim/world/sim_malicious.h"

#include <string.h>

static const char *const BUILD[] = {"main/build"};
static const struct definition_trigger AFTER_BUILD = {
    .kind = DEFINITION_AFTER, .jobs = BUILD, .job_count = 1};
static const struct label PRODUCTION = {"tier", "production"};

static void search_status(const struct control_reply *reply, void *context)
{
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.problem_count; i++)
        if (reason_code(reply->is.status.problems[i]) == REASON_FINDING_RECORDS_IGNORED)
            reason_append(context, reply->is.status.problems[i]);
}

// Asserts that `status` names `signer` as a node whose records are ignored, or names none if that is NULL.
static void assert_reported(struct sim_node *node, const struct sim_node *signer)
{
    struct reason finding = {0};
    scenario_request(node, &(struct control_request){.kind = CONTROL_STATUS}, search_status, &finding);
    if (signer)
        assert_string_equal(reason_string(finding.packed, "node").text, signer->identity->name);
    else
        assert_string_equal(finding.packed, "");
}

static void set_node(struct sim_node *node, uint64_t serial, const struct label *label, bool is_worker)
{
    struct node_record record = {.node_key = node->identity->signer.key,
                                 .labels = {label, label != NULL},
                                 .weight = 100,
                                 .is_worker = is_worker,
                                 .serial = serial,
                                 .at_ms = sim_wall_ms(node->sim),
                                 .authority_number = 1};
    struct sim_record signed_ = {0};
    CLEANUP(buffer_deinit) struct buffer body = {0};
    memcpy(record.name, node->identity->name, sizeof record.name);
    memset(record.salt, (int)(node->index + 1), sizeof record.salt);
    node_record_encode(&record, &body);
    signed_.id =
        envelope_sign(&node->sim->fleet->operator_, ENVELOPE_NODE, buffer_view(&body), &signed_.envelope);
    assert_int_equal(sim_client_put(node->sim, node, signed_), SIM_PUT_ADDED);
}

static void set_label(struct sim_node *node, uint64_t serial, const struct label *label)
{
    set_node(node, serial, label, false);
}

static void forge_success(struct sim_node *forger, struct sim_node *to, const char *job)
{
    const struct ledger_result result = {.occurrence = sim_malicious_due(forger, job, sim_wall_ms(to->sim))};
    sim_malicious_result(forger, to, &result);
    sim_run(to->sim, SECONDS(15));
}

static void forged_task_result_does_not_pass_the_canary(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 3, "2026-09-22 10:00:00");
    const struct sim_job job = {.name = "work",
                                .at_ms = scenario_time("2026-09-22 10:01:00"),
                                .parts = {.kind = SPREAD_ROLLING, .canary_count = 1},
                                .work = {"for=40000", "exit=1"}};
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 10:01:05");
    struct sim_node *owner = scenario_owner(sim, "work"), *canary = sim->nodes[sim->check->starts[0].node];
    struct sim_node *forger = sim->nodes[0];
    while (forger == owner || forger == canary)
        forger = sim->nodes[forger->index + 1];
    struct ledger_result result = {.occurrence = sim_malicious_due(forger, "main/work", job.at_ms)};
    result.occurrence.target = canary->identity->id;
    for (size_t i = 0; i < sim->node_count; i++)
        sim_malicious_result(forger, sim->nodes[i], &result);
    sim_run(sim, MINUTES(2));
    assert_reported(owner, forger);
    sim_node_kill_network(owner); // the record is then loaded from disk
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "work"), 1);
    scenario_end(sim);
}

static void bystander_ends_no_waiting_due_time(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 2, "2026-09-22 10:00:00");
    struct sim_node *owner = sim->nodes[0], *forger = sim->nodes[1];
    scenario_define(
        owner, &(struct sim_job){.name = "tick", .every_ms = MINUTES(1), .jitter_ms = 50000, .node = "n1"});
    scenario_until(sim, "2026-09-22 10:01:00");
    for (size_t i = 0; i < 4; i++) {
        const struct ledger_occurrence due = sim_malicious_due(forger, "main/tick", sim_wall_ms(sim));
        if (i % 2)
            sim_malicious_result(forger, owner, &(struct ledger_result){.occurrence = due});
        else
            sim_malicious_skip(forger, owner,
                               &(struct ledger_skip){.occurrence = due, .status = LEDGER_SKIPPED});
        sim_run(sim, MINUTES(1));
    }
    sim_run(sim, SECONDS(55));
    assert_int_equal(scenario_starts(sim, "tick"), 5);
    assert_reported(owner, forger);
    scenario_expel(owner, forger);
    assert_reported(owner, NULL);
    scenario_end(sim);
}

// Starts a fleet in which `build` may run on the nodes with the label PRODUCTION: n1, and n2 if
// `is_selected`.
static struct sim *begin_chain(bool is_selected)
{
    struct sim *sim = scenario_begin(1, 2, "2026-09-22 10:00:00");
    set_label(sim->nodes[0], 2, &PRODUCTION);
    set_label(sim->nodes[1], 2, is_selected ? &PRODUCTION : NULL);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "build",
                                                     .at_ms = scenario_time("2026-12-01 00:00:00"),
                                                     .where = {&PRODUCTION, 1}});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "deploy", .waits = &AFTER_BUILD, .node = "n1"});
    sim_run(sim, SECONDS(10));
    return sim;
}

static void result_that_overtakes_a_label_counts_later(void **state)
{
    (void)state;
    struct sim *sim = begin_chain(false);
    forge_success(sim->nodes[1], sim->nodes[0], "main/build");
    assert_int_equal(scenario_starts(sim, "deploy"), 0);
    assert_reported(sim->nodes[0], sim->nodes[1]);
    set_label(sim->nodes[1], 3, &PRODUCTION);
    sim_run(sim, SECONDS(5));
    assert_int_equal(scenario_starts(sim, "deploy"), 1);
    assert_reported(sim->nodes[0], NULL);
    scenario_end(sim);
}

static void relabelled_node_loses_its_say_after_a_day(void **state)
{
    (void)state;
    struct sim *sim = begin_chain(true);
    set_label(sim->nodes[1], 3, NULL);
    sim_run(sim, MINUTES(1));
    forge_success(sim->nodes[1], sim->nodes[0], "main/build");
    assert_int_equal(scenario_starts(sim, "deploy"), 1);
    sim_node_power_cut(sim->nodes[0]);
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, HOURS(25));
    sim_node_switch_on(sim->nodes[0]);
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(1));
    forge_success(sim->nodes[1], sim->nodes[0], "main/build");
    assert_int_equal(scenario_starts(sim, "deploy"), 1);
    assert_reported(sim->nodes[0], sim->nodes[1]);
    scenario_end(sim);
}

// n2 loses its label or becomes a worker. That leaves it a say on `build`, but none on a job added
// afterwards.
static void check_later_job(bool is_demoted)
{
    static const char *const LATER[] = {"main/later"};
    static const struct definition_trigger AFTER_LATER = {
        .kind = DEFINITION_AFTER, .jobs = LATER, .job_count = 1};
    struct sim *sim = begin_chain(true);
    struct sim_node *peer = sim->nodes[0], *forger = sim->nodes[1];
    struct sim_job later = {
        .name = "later", .at_ms = scenario_time("2026-12-01 00:00:00"), .where = {&PRODUCTION, !is_demoted}};
    set_node(forger, 3, is_demoted ? &PRODUCTION : NULL, is_demoted);
    sim_run(sim, SECONDS(5));
    scenario_define(peer, &later);
    scenario_define(peer, &(struct sim_job){.name = "publish", .waits = &AFTER_LATER, .node = "n1"});
    sim_run(sim, SECONDS(10));
    forge_success(forger, peer, "main/later");
    later.at_ms += (int64_t)HOURS(1); // a new schedule hides when the job was added
    scenario_define(peer, &later);
    sim_run(sim, SECONDS(10));
    forge_success(forger, peer, "main/later");
    assert_int_equal(scenario_starts(sim, "publish"), 0);
    assert_reported(peer, forger);
    forge_success(forger, peer, "main/build");
    assert_int_equal(scenario_starts(sim, "deploy"), 1);
    scenario_end(sim);
}

static void former_label_gives_no_say_on_a_later_job(void **state)
{
    (void)state;
    check_later_job(false);
}

static void former_role_gives_no_say_on_a_later_job(void **state)
{
    (void)state;
    check_later_job(true);
}

static void deleted_job_gives_no_say_on_its_successor(void **state)
{
    (void)state;
    struct sim *sim = begin_chain(true);
    scenario_delete(sim->nodes[0], "build");
    sim_run(sim, SECONDS(5));
    scenario_define(
        sim->nodes[0],
        &(struct sim_job){.name = "build", .at_ms = scenario_time("2026-12-01 00:00:00"), .node = "n1"});
    sim_run(sim, SECONDS(10));
    forge_success(sim->nodes[1], sim->nodes[0], "main/build");
    assert_int_equal(scenario_starts(sim, "deploy"), 0);
    assert_reported(sim->nodes[0], sim->nodes[1]);
    scenario_end(sim);
}

// The job moves to n3, which was offline all along and so never learns the version that selected n1.
static void moved_job_repeats_nothing_and_keeps_its_history(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 3, "2026-09-22 10:00:00");
    struct sim_job job = {
        .name = "build", .every_ms = MINUTES(1), .catch_up = DEFINITION_CATCH_UP_ALL, .node = "n1"};
    sim_node_power_cut(sim->nodes[2]);
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 10:05:10");
    job.node = "n3";
    scenario_define(sim->nodes[0], &job);
    sim_node_switch_on(sim->nodes[2]);
    scenario_until(sim, "2026-09-22 10:10:30");
    assert_int_equal(scenario_starts(sim, "build"), 10);
    for (size_t i = 0; i < sim->node_count; i++) {
        scenario_all(sim->nodes[i], "build", LEDGER_OK);
        assert_reported(sim->nodes[i], NULL);
    }
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(forged_task_result_does_not_pass_the_canary),
        cmocka_unit_test(bystander_ends_no_waiting_due_time),
        cmocka_unit_test(result_that_overtakes_a_label_counts_later),
        cmocka_unit_test(relabelled_node_loses_its_say_after_a_day),
        cmocka_unit_test(former_label_gives_no_say_on_a_later_job),
        cmocka_unit_test(former_role_gives_no_say_on_a_later_job),
        cmocka_unit_test(deleted_job_gives_no_say_on_its_successor),
        cmocka_unit_test(moved_job_repeats_nothing_and_keeps_its_history),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
