// scenario_offline_edits.c - a job is edited while one of its nodes is offline or lags behind the others.
#include "tests/sim/world/scenario.h"

#include "proto/reason/reason.h"

#include <string.h>

static const char *const DUMP[] = {"main/dump"}, *const PACK[] = {"main/pack"};
static const struct definition_trigger ON_DEPLOY = {.kind = DEFINITION_EVENT, .name = "main/deploy"};
static const struct definition_trigger AFTER_DUMP = {.kind = DEFINITION_AFTER, .jobs = DUMP, .job_count = 1};
static const struct definition_trigger AFTER_PACK = {.kind = DEFINITION_AFTER, .jobs = PACK, .job_count = 1};

struct report { // a job's number of runs, and the newest one
    size_t run_count;
    struct control_run row; // without its texts
    bool names_version;
};

// Asks `node`, and accepts an answer that is incomplete because another node is offline.
static struct report ask(struct sim_node *node, struct control_request request)
{
    struct report report = {0};
    struct sim_answer *answer = sim_client_request(node->sim, node, &request);
    assert_true(answer->is_done);
    for (size_t i = 0; i < answer->count; i++) {
        struct arena arena = {0};
        struct control_reply reply;
        sim_answer_get(answer, i, &arena, &reply);
        if (reply.kind == CONTROL_REPLY_RUN && !reply.is.run.is_task && !report.run_count++) {
            report.row = reply.is.run;
            report.names_version = reason_find(reply.is.run.reason, REASON_RAN_LATER_VERSION) != NULL;
        }
        if (reply.kind == CONTROL_REPLY_WHY)
            report.row.status = reply.is.why.status;
        for (size_t k = 0; reply.kind == CONTROL_REPLY_STATUS && k < reply.is.status.finding_count; k++)
            report.run_count += strcmp(reply.is.status.findings[k].subject, request.run) == 0;
        arena_deinit(&arena);
    }
    sim_answer_free(answer);
    return report;
}

static struct report runs_of(struct sim_node *node, const char *job)
{
    return ask(node, (struct control_request){.kind = CONTROL_RUNS, .job = job});
}

static bool is_in_status(struct sim_node *node, const char *job)
{
    return ask(node, (struct control_request){.kind = CONTROL_STATUS, .job = "", .run = job}).run_count > 0;
}

// Changes the job's command and returns the id of the new version.
static struct hash edit(struct sim *sim, const char *name, const char *work)
{
    struct sim_job job = sim_jobs_find(sim, name)->job;
    job.work[0] = work;
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(5));
    return sim_jobs_find(sim, name)->definition;
}

// Gives the job a new schedule version with the same triggers.
static void reschedule(struct sim *sim, const char *name)
{
    struct sim_job job = sim_jobs_find(sim, name)->job;
    job.not_before_ms = scenario_time("2026-09-22 09:00:00");
    scenario_define(sim->nodes[0], &job);
}

static const struct hash *last_version(const struct sim *sim)
{
    return &sim->check->starts[sim->check->start_count - 1].definition;
}

enum cause { BY_EVENT, BY_UPSTREAM, BY_CALENDAR, CAUSE_COUNT };

// Defines `work` on the last of three nodes, stops that node and runs until 10:02.
static struct sim *begin_offline(enum cause cause)
{
    static const struct definition_trigger *const TRIGGERS[CAUSE_COUNT] = {&ON_DEPLOY, &AFTER_DUMP};
    struct sim *sim = scenario_begin(3, 3, "2026-09-22 10:00:00");
    const int64_t due_ms = scenario_time("2026-09-22 10:02:00");
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "dump", .at_ms = due_ms, .work = {"for=10"}});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "work",
                                                     .node = sim->nodes[2]->identity->name,
                                                     .waits = TRIGGERS[cause],
                                                     .at_ms = TRIGGERS[cause] ? 0 : due_ms});
    sim_run(sim, SECONDS(10));
    sim_node_kill(sim->nodes[2]);
    return sim;
}

static void trigger_at_two(struct sim *sim)
{
    scenario_until(sim, "2026-09-22 10:02:00");
    assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_emit(sim, "deploy", HOURS(1))),
                     SIM_PUT_ADDED);
    sim_run(sim, MINUTES(1));
}

static void bring_back(struct sim *sim)
{
    scenario_until(sim, "2026-09-22 10:06:00");
    sim_node_start(sim->nodes[2]);
    sim_run(sim, MINUTES(3));
}

static void assert_due_at_two(struct sim *sim, enum ledger_status status)
{
    const int64_t due_ms = scenario_time("2026-09-22 10:02:00");
    const struct report report = runs_of(sim->nodes[0], "main/work");
    assert_int_equal(report.run_count, 1);
    assert_int_equal(report.row.status, status);
    assert_in_range(report.row.triggered_ms, due_ms, due_ms + 999);
    const struct control_request why = {.kind = CONTROL_WHY, .job = "main/work", .at_ms = due_ms};
    assert_int_equal(ask(sim->nodes[0], why).row.status, status);
}

static void returning_node_runs_the_version_of_the_due_time(void **state)
{
    (void)state;
    for (enum cause cause = BY_EVENT; cause < CAUSE_COUNT; cause++) {
        struct sim *sim = begin_offline(cause);
        const struct hash first = sim_jobs_find(sim, "work")->definition;
        trigger_at_two(sim);
        (void)edit(sim, "work", "for=1");
        (void)edit(sim, "work", "for=2");
        bring_back(sim);
        assert_int_equal(scenario_starts(sim, "work"), 1);
        assert_true(hash_equal(last_version(sim), &first));
        assert_false(runs_of(sim->nodes[0], "main/work").names_version);
        assert_due_at_two(sim, LEDGER_OK);
        scenario_end(sim);
    }
}

// The node has never seen the version of the event, or the operator has paused the job for the edit.
static void run_names_its_version_if_that_is_a_later_one(void **state)
{
    (void)state;
    for (int is_paused = 0; is_paused < 2; is_paused++) {
        struct sim *sim = begin_offline(BY_EVENT);
        if (!is_paused)
            (void)edit(sim, "work", "for=1");
        trigger_at_two(sim);
        if (is_paused)
            (void)scenario_pause(sim->nodes[0], "work");
        const struct hash last = edit(sim, "work", "for=2");
        if (is_paused)
            scenario_resume(sim->nodes[0], "work");
        bring_back(sim);
        assert_true(hash_equal(last_version(sim), &last));
        assert_true(runs_of(sim->nodes[0], "main/work").names_version);
        scenario_end(sim);
    }
}

static void missed_row_has_the_time_of_its_cause(void **state)
{
    (void)state;
    struct sim *sim = begin_offline(BY_EVENT);
    trigger_at_two(sim);
    struct sim_job job = sim_jobs_find(sim, "work")->job;
    job.waits = &(const struct definition_trigger){.kind = DEFINITION_EVENT, .name = "main/other"};
    scenario_define(sim->nodes[0], &job);
    bring_back(sim);
    assert_due_at_two(sim, LEDGER_MISSED);
    scenario_end(sim);
}

// Starts four nodes. `dump` is due at 10:02, and `pack` follows it on every node.
static struct sim *begin_chain(struct sim_job dump)
{
    struct sim *sim = scenario_begin(6, 4, "2026-09-22 10:00:00");
    dump.name = "dump";
    dump.at_ms = scenario_time("2026-09-22 10:02:00");
    scenario_define(sim->nodes[0], &dump);
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "pack", .waits = &AFTER_DUMP, .spread = DEFINITION_SPREAD_ALL});
    sim_run(sim, SECONDS(10));
    return sim;
}

static void remove_dependency(struct sim *sim)
{
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "pack", .waits = &ON_DEPLOY, .spread = DEFINITION_SPREAD_ALL});
}

static void assert_one_run(struct sim *sim, const char *job, enum ledger_status status)
{
    const struct report report = runs_of(sim->nodes[0], job);
    assert_int_equal(report.run_count, 1);
    assert_int_equal(report.row.task_count, 4);
    assert_int_equal(report.row.status, status);
}

enum mishap { NONE, RESTARTS, PEERS_LEAVE, PER_NODE_UPSTREAM, MISHAP_COUNT };

static void offline_node_misses_the_run_from_before_the_edit(void **state)
{
    (void)state;
    for (enum mishap mishap = NONE; mishap < MISHAP_COUNT; mishap++) {
        struct sim *sim =
            begin_chain((struct sim_job){.spread = mishap == PER_NODE_UPSTREAM ? DEFINITION_SPREAD_ALL : 0});
        struct sim_node *node = sim->nodes[3];
        sim_node_kill(node);
        scenario_until(sim, "2026-09-22 10:04:00");
        remove_dependency(sim);
        sim_run(sim, MINUTES(1));
        assert_one_run(sim, "main/pack", LEDGER_MISSED);
        sim_node_start(node);
        sim_run(sim, SECONDS(6));
        if (mishap == RESTARTS) {
            sim_node_kill(node);
            sim_node_start(node);
        }
        for (size_t i = 0; mishap == PEERS_LEAVE && i < 3; i++)
            sim_node_kill(sim->nodes[i]);
        sim_run(sim, MINUTES(2));
        for (size_t i = 0; mishap == PEERS_LEAVE && i < 3; i++)
            sim_node_start(sim->nodes[i]);
        sim_run(sim, MINUTES(4));
        assert_one_run(sim, "main/pack", LEDGER_MISSED);
        assert_true(is_in_status(node, "main/pack"));
        scenario_end(sim);
    }
}

// Runs until `pack` has started on three of the four nodes.
static struct sim *begin_with_a_late_node(void)
{
    struct sim *sim =
        begin_chain((struct sim_job){.spread = DEFINITION_SPREAD_ALL, .work = {"spread=600000"}});
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "seal", .waits = &AFTER_PACK, .spread = DEFINITION_SPREAD_ALL});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "ship", .waits = &AFTER_PACK});
    while (scenario_starts(sim, "seal") < 3)
        sim_run(sim, SECONDS(1));
    return sim;
}

static void late_task_stays_in_its_run_after_an_edit(void **state)
{
    (void)state;
    struct sim *sim = begin_with_a_late_node();
    reschedule(sim, "pack");
    while (scenario_starts(sim, "pack") < 4) {
        assert_int_equal(scenario_starts(sim, "ship"), 0);
        sim_run(sim, 100);
    }
    sim_run(sim, HOURS(2));
    assert_one_run(sim, "main/pack", LEDGER_OK);
    assert_one_run(sim, "main/seal", LEDGER_OK);
    assert_int_equal(scenario_starts(sim, "ship"), 1);
    scenario_end(sim);
}

static void late_task_is_missed_if_its_dependency_is_removed(void **state)
{
    (void)state;
    struct sim *sim = begin_with_a_late_node();
    remove_dependency(sim);
    sim_run(sim, MINUTES(15));
    assert_one_run(sim, "main/pack", LEDGER_MISSED);
    assert_int_equal(scenario_starts(sim, "ship"), 0);
    assert_true(is_in_status(sim->nodes[0], "main/pack"));
    scenario_end(sim);
}

// The job's only node may sleep, and stops after its result has reached the replicas but before the summary.
static void success_without_a_summary_is_in_status(void **state)
{
    (void)state;
    for (int returns = 0; returns < 2; returns++) {
        struct sim *sim = scenario_begin(6, 3, "2026-09-22 10:00:00");
        struct sim_node *node = sim->nodes[2];
        scenario_allow_sleep(node);
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "dump",
                                                         .at_ms = scenario_time("2026-09-22 10:02:00"),
                                                         .spread = DEFINITION_SPREAD_ALL,
                                                         .node = node->identity->name,
                                                         .work = {"for=1000"}});
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "ship", .waits = &AFTER_DUMP});
        scenario_until(sim, "2026-09-22 10:02:01");
        sim_run(sim, 150);
        sim_node_kill(node);
        sim_run(sim, MINUTES(5));
        assert_int_equal(scenario_starts(sim, "ship"), 0);
        assert_true(is_in_status(sim->nodes[0], "main/dump"));
        sim_run(sim, returns ? MINUTES(5) : HOURS(26));
        sim_node_start(node);
        sim_run(sim, MINUTES(5));
        assert_int_equal(scenario_starts(sim, "ship"), returns);
        assert_int_equal(is_in_status(sim->nodes[0], "main/dump"), !returns);
        scenario_end(sim);
    }
}

static void run_that_loses_its_summary_to_an_edit_is_in_status(void **state)
{
    (void)state;
    for (int has_ended = 0; has_ended < 2; has_ended++) {
        struct sim *sim =
            begin_chain((struct sim_job){.spread = DEFINITION_SPREAD_ALL, .work = {"for=60000"}});
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "ship", .waits = &AFTER_DUMP});
        scenario_until(sim, has_ended ? "2026-09-22 10:04:00" : "2026-09-22 10:02:30");
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "dump", .waits = &ON_DEPLOY});
        sim_run(sim, MINUTES(3));
        assert_int_equal(scenario_starts(sim, "ship"), has_ended);
        assert_int_equal(is_in_status(sim->nodes[0], "main/dump"), !has_ended);
        scenario_end(sim);
    }
}

static void manual_run_keeps_its_version_through_an_edit_of_the_triggers(void **state)
{
    (void)state;
    for (int is_replaced = 0; is_replaced < 2; is_replaced++) {
        struct sim *sim = begin_offline(BY_EVENT);
        struct sim_job job = sim_jobs_find(sim, "work")->job;
        const struct hash first = sim_jobs_find(sim, "work")->definition;
        scenario_until(sim, "2026-09-22 10:04:00");
        scenario_run_now(sim->nodes[0], "work");
        sim_run(sim, SECONDS(5));
        job.has_idle_trigger = !is_replaced;
        job.waits = is_replaced ? &AFTER_PACK : job.waits;
        scenario_define(sim->nodes[0], &job);
        bring_back(sim);
        assert_int_equal(scenario_starts(sim, "work"), 1);
        assert_true(hash_equal(last_version(sim), &first));
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(returning_node_runs_the_version_of_the_due_time),
        cmocka_unit_test(run_names_its_version_if_that_is_a_later_one),
        cmocka_unit_test(missed_row_has_the_time_of_its_cause),
        cmocka_unit_test(offline_node_misses_the_run_from_before_the_edit),
        cmocka_unit_test(late_task_stays_in_its_run_after_an_edit),
        cmocka_unit_test(late_task_is_missed_if_its_dependency_is_removed),
        cmocka_unit_test(success_without_a_summary_is_in_status),
        cmocka_unit_test(run_that_loses_its_summary_to_an_edit_is_in_status),
        cmocka_unit_test(manual_run_keeps_its_version_through_an_edit_of_the_triggers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
