// scenario_node_runs.c - runs of a job on every node: their outcome, their downstream jobs, and later labels.
#include "node/core/jobs/job/run_record.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inject.h"
#include "tests/sim/world/sim_inspect.h"

#include <string.h>

static const char *const DUMP[] = {"main/dump"}, *const PACK[] = {"main/pack"};
static const struct definition_trigger AFTER_DUMP = {.kind = DEFINITION_AFTER, .jobs = DUMP, .job_count = 1};
static const struct definition_trigger AFTER_PACK = {.kind = DEFINITION_AFTER, .jobs = PACK, .job_count = 1};
static const struct definition_trigger AFTER_BAD_DUMP = {
    .kind = DEFINITION_AFTER, .jobs = DUMP, .job_count = 1, .outcome = DEFINITION_OUTCOME_NOT_OK};
static const struct label SENSOR = {"role", "sensor"};

struct report { // the newest run in an answer
    enum ledger_status status;
    struct reason_text reason;
    size_t run_count, task_count;
};

static void collect(const struct control_reply *reply, void *context)
{
    struct report *report = context;
    const struct control_run *run = &reply->is.run;
    if (reply->kind == CONTROL_REPLY_WHY && !report->run_count++)
        *report = (struct report){reply->is.why.status, reason_text(reply->is.why.reason), 1, 0};
    if (reply->kind != CONTROL_REPLY_RUN)
        return;
    if (run->is_task)
        report->task_count += report->run_count <= 1;
    else if (!report->run_count++)
        *report = (struct report){run->status, reason_text(run->reason), 1, 0};
}

// Like scenario_request(), but also accepts an answer that is incomplete because a node is offline.
static struct report ask(struct sim_node *node, struct control_request request)
{
    struct report report = {0};
    request.job = request.job ? request.job : "main/dump";
    struct sim_answer *answer = sim_client_request(node->sim, node, &request);
    assert_true(answer->is_done);
    for (size_t i = 0; i < answer->count; i++) {
        struct arena arena = {0};
        struct control_reply reply;
        sim_answer_get(answer, i, &arena, &reply);
        collect(&reply, &report);
        arena_deinit(&arena);
    }
    sim_answer_free(answer);
    return report;
}

// Asserts that `runs` and `why` give this outcome of the last run on every node that is up.
static void assert_run(struct sim *sim, enum ledger_status status, const char *reason)
{
    static const enum control_request_kind kinds[] = {CONTROL_RUNS, CONTROL_WHY};
    for (size_t i = 0; i < 2 * sim->node_count; i++) {
        if (!sim_inspect_has_process(sim->nodes[i / 2]))
            continue;
        const struct report report = ask(sim->nodes[i / 2], (struct control_request){.kind = kinds[i % 2]});
        assert_string_equal(report.reason.text, reason);
        assert_int_equal(report.status, status);
        assert_int_equal(report.task_count, sim->node_count);
    }
}

static void find_subject(const struct control_reply *reply, void *context)
{
    const char **wanted = context;
    for (size_t i = 0; *wanted && reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.finding_count;
         i++)
        if (strcmp(reply->is.status.findings[i].subject, *wanted) == 0)
            *wanted = NULL;
}

static bool is_in_status(struct sim_node *node, const char *job)
{
    scenario_request(node, &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""},
                     find_subject, &job);
    return !job;
}

// Starts four nodes with `dump` on each, due every ten minutes from 10:10 on, and two downstream jobs.
static struct sim *begin(uint64_t seed, struct sim_job dump)
{
    struct sim *sim = scenario_begin(seed, 4, "2026-09-22 10:08:20");
    dump.name = "dump";
    dump.every_ms = MINUTES(10);
    dump.spread = DEFINITION_SPREAD_ALL;
    scenario_define(sim->nodes[0], &dump);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "merge", .waits = &AFTER_DUMP});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "warn", .waits = &AFTER_BAD_DUMP});
    return sim;
}

static void assert_downstream(const struct sim *sim, size_t merges, size_t warnings)
{
    assert_int_equal(scenario_starts(sim, "merge"), merges);
    assert_int_equal(scenario_starts(sim, "warn"), warnings);
}

static void downstream_job_runs_once_after_the_last_node(void **state)
{
    (void)state;
    struct sim *sim = begin(1, (struct sim_job){.work = {"for=1000", "spread=60000"}});
    scenario_until(sim, "2026-09-22 10:11:05");
    assert_downstream(sim, 1, 0);
    assert_string_equal(sim->check->starts[4].job, "main/merge");
    for (size_t i = 0; i < 4; i++)
        assert_in_range(sim->check->starts[4].started_ms, sim->check->starts[i].ended_ms, UINT64_MAX);
    assert_run(sim, LEDGER_OK, "4 of 4 nodes ok");
    scenario_run_now(sim->nodes[1], "dump");
    sim_run(sim, SECONDS(70));
    assert_downstream(sim, 2, 0);
    assert_run(sim, LEDGER_OK, "4 of 4 nodes ok");
    scenario_end(sim);
}

static void one_failed_node_fails_the_run(void **state)
{
    (void)state;
    struct sim *sim = begin(2, (struct sim_job){.work = {"for=1000", "failing-node=3"}});
    scenario_until(sim, "2026-09-22 10:21:00");
    assert_run(sim, LEDGER_FAILED, "1 of 4 nodes failed");
    assert_downstream(sim, 0, 2);
    struct control_request request = {.kind = CONTROL_RUNS, .failed = true};
    for (size_t i = 0; i < 4; i++) {
        request.node = sim->nodes[i]->identity->name;
        assert_int_equal(ask(sim->nodes[0], request).run_count, i == 2 ? 2 : 0);
    }
    assert_int_equal(
        ask(sim->nodes[0], (struct control_request){.kind = CONTROL_LOGS, .failed = true}).task_count, 1);
    scenario_end(sim);
}

static void run_is_open_until_its_retries_end(void **state)
{
    (void)state;
    struct sim *sim =
        begin(3, (struct sim_job){.work = {"fails=1"}, .retry_times = 1, .retry_delay_ms = MINUTES(2)});
    scenario_until(sim, "2026-09-22 10:11:30");
    assert_run(sim, LEDGER_OPEN, "0 ok, 4 in progress");
    assert_downstream(sim, 0, 0);
    scenario_until(sim, "2026-09-22 10:13:00");
    assert_downstream(sim, 1, 0);
    scenario_end(sim);
}

// Each node in turn is the offline one, so that one of them is the replica that writes the summaries.
static void offline_node_is_awaited_until_its_window_closes(void **state)
{
    (void)state;
    for (size_t i = 0; i < 4; i++) {
        struct sim *sim = begin(4, (struct sim_job){.catch_up_within_ms = MINUTES(5)});
        sim_run(sim, SECONDS(10));
        sim_node_kill(sim->nodes[i]);
        scenario_until(sim, "2026-09-22 10:12:00");
        assert_run(sim, LEDGER_MISSED, "3 ok, 1 offline");
        assert_downstream(sim, 0, 0);
        sim_node_start(sim->nodes[i]);
        scenario_until(sim, "2026-09-22 10:14:00");
        assert_downstream(sim, 1, 0);
        sim_node_kill(sim->nodes[i]);
        scenario_until(sim, "2026-09-22 10:24:50");
        assert_downstream(sim, 1, 0);
        scenario_until(sim, "2026-09-22 10:36:00");
        assert_downstream(sim, 1, 2);
        sim_node_start(sim->nodes[i]);
        sim_run(sim, MINUTES(2));
        assert_run(sim, LEDGER_MISSED, "1 of 4 nodes did not finish");
        assert_downstream(sim, 1, 2);
        scenario_end(sim);
    }
}

static void summary_survives_a_restart_of_any_node(void **state)
{
    (void)state;
    for (size_t i = 0; i < 8; i++) {
        struct sim *sim = begin(5, (struct sim_job){.work = {"for=1000"}});
        scenario_until(sim, "2026-09-22 10:10:01");
        sim_run(sim, i / 4 ? SECONDS(20) : 150);
        sim_node_kill(sim->nodes[i % 4]);
        sim_run(sim, SECONDS(2));
        sim_node_start(sim->nodes[i % 4]);
        sim_run(sim, MINUTES(3));
        assert_downstream(sim, 1, 0);
        scenario_end(sim);
    }
}

static void job_on_every_node_follows_node_by_node(void **state)
{
    (void)state;
    for (size_t failing = 0; failing < 2; failing++) {
        struct sim *sim =
            begin(6, (struct sim_job){.work = {"spread=30000", failing ? "failing-node=2" : NULL}});
        scenario_define(
            sim->nodes[0],
            &(struct sim_job){.name = "pack", .waits = &AFTER_DUMP, .spread = DEFINITION_SPREAD_ALL});
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "ship", .waits = &AFTER_PACK});
        scenario_until(sim, "2026-09-22 10:15:00");
        assert_int_equal(scenario_starts(sim, "pack"), 4 - failing);
        assert_int_equal(scenario_starts(sim, "ship"), 1 - failing);
        scenario_end(sim);
    }
}

static void step_after_a_failed_task_ends_at_once(void **state)
{
    (void)state;
    static const char *const SEAL[] = {"main/seal"};
    static const struct definition_trigger AFTER_BAD_SEAL = {
        .kind = DEFINITION_AFTER, .jobs = SEAL, .job_count = 1, .outcome = DEFINITION_OUTCOME_NOT_OK};
    for (size_t all_fail = 0; all_fail < 2; all_fail++) {
        struct sim *sim =
            begin(6, (struct sim_job){.work = {"spread=30000", all_fail ? "exit=1" : "failing-node=2"}});
        const struct sim_job steps[] = {
            {.name = "pack", .waits = &AFTER_DUMP, .spread = DEFINITION_SPREAD_ALL},
            {.name = "seal", .waits = &AFTER_PACK, .spread = DEFINITION_SPREAD_ALL},
            {.name = "hook", .waits = &AFTER_BAD_SEAL}};
        for (size_t i = 0; i < COUNT_OF(steps); i++)
            scenario_define(sim->nodes[0], &steps[i]);
        scenario_until(sim, "2026-09-22 10:11:00");
        for (size_t i = 0; i < 2; i++) {
            const struct report report =
                ask(sim->nodes[0],
                    (struct control_request){.kind = CONTROL_RUNS, .job = i ? "main/seal" : "main/pack"});
            assert_int_equal(report.status, LEDGER_SKIPPED);
            assert_int_equal(report.task_count, all_fail ? 0 : 4);
        }
        assert_int_equal(scenario_starts(sim, "seal"), all_fail ? 0 : 3);
        assert_int_equal(scenario_starts(sim, "hook"),
                         1); // also if the failure has kept it from beginning anywhere
        scenario_until(sim, "2026-09-22 10:39:00");
        assert_false(is_in_status(sim->nodes[1], "main/pack"));
        scenario_end(sim);
    }
}

static void assert_last(struct sim *sim, const char *job, enum ledger_status status)
{
    const struct report report =
        ask(sim->nodes[0], (struct control_request){.kind = CONTROL_RUNS, .job = job});
    assert_int_equal(report.status, status);
    assert_int_equal(report.task_count, 4);
}

// `dump` fails on one node. A backfill then completes the window, in the second round after a restart.
static void join_after_a_failed_task_ends_at_once_and_can_still_run(void **state)
{
    (void)state;
    static const char *const BOTH[] = {"main/dump", "main/scan"};
    static const struct definition_trigger JOIN = {
        .kind = DEFINITION_AFTER, .jobs = BOTH, .job_count = 2, .all = true, .expression = "*/10 * * * *"};
    const int64_t due_ms = scenario_time("2026-09-22 10:10:00");
    for (int restarts = 0; restarts < 2; restarts++) {
        struct sim *sim = begin(6, (struct sim_job){.work = {"failing-node=2"}});
        const struct sim_job steps[] = {
            {.name = "scan", .every_ms = MINUTES(10), .spread = DEFINITION_SPREAD_ALL},
            {.name = "pack", .waits = &JOIN, .spread = DEFINITION_SPREAD_ALL},
            {.name = "seal", .waits = &AFTER_PACK, .spread = DEFINITION_SPREAD_ALL},
            {.name = "ship", .waits = &AFTER_PACK}};
        for (size_t i = 0; i < COUNT_OF(steps); i++)
            scenario_define(sim->nodes[0], &steps[i]);
        scenario_until(sim, "2026-09-22 10:10:30");
        assert_last(sim, "main/pack", LEDGER_SKIPPED);
        assert_last(sim, "main/seal", LEDGER_SKIPPED);
        if (restarts) {
            sim_node_kill(sim->nodes[1]);
            sim_node_start(sim->nodes[1]);
        }
        scenario_define(
            sim->nodes[0],
            &(struct sim_job){.name = "dump", .every_ms = MINUTES(10), .spread = DEFINITION_SPREAD_ALL});
        sim_run(sim, SECONDS(30));
        assert_int_equal(scenario_starts(sim, "ship"), 0);
        assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_backfill(sim, "dump", due_ms, due_ms)),
                         SIM_PUT_ADDED);
        sim_run(sim, SECONDS(30));
        assert_last(sim, "main/pack", LEDGER_OK);
        assert_last(sim, "main/seal", LEDGER_OK);
        assert_int_equal(scenario_starts(sim, "pack"), 4);
        assert_int_equal(scenario_starts(sim, "seal"), 4);
        assert_int_equal(scenario_starts(sim, "ship"), 1);
        scenario_end(sim);
    }
}

static void run_with_an_offline_node_is_among_the_failed(void **state)
{
    (void)state;
    struct sim *sim = begin(4, (struct sim_job){0});
    scenario_until(sim, "2026-09-22 10:11:00");
    sim_node_kill(sim->nodes[3]);
    scenario_until(sim, "2026-09-22 10:31:00");
    for (size_t i = 0; i < 4; i++) {
        const struct report report =
            ask(sim->nodes[0], (struct control_request){.kind = CONTROL_RUNS,
                                                        .job = i % 2 ? "" : NULL,
                                                        .failed = true,
                                                        .until_ms = i / 2 ? sim_wall_ms(sim) : 0});
        assert_int_equal(report.run_count, 2);
        assert_int_equal(report.task_count, 1);
        assert_string_equal(report.reason.text, "3 ok, 1 offline");
    }
    scenario_end(sim);
}

// The list is as good as full, and 200 runs wait for an offline node.
static void runs_without_room_in_memory_get_their_summary(void **state)
{
    (void)state;
    static const struct definition_trigger ON_GO = {.kind = DEFINITION_EVENT, .name = "main/go"};
    struct sim *sim = scenario_begin(4, 2, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "dump",
                                                     .waits = &ON_GO,
                                                     .rate = 1000,
                                                     .spread = DEFINITION_SPREAD_ALL,
                                                     .work = {"for=10"}});
    scenario_define(
        sim->nodes[0],
        &(struct sim_job){.name = "merge",
                          .waits = &(struct definition_trigger){.kind = DEFINITION_AFTER,
                                                                .jobs = AFTER_DUMP.jobs,
                                                                .job_count = 1,
                                                                .outcome = DEFINITION_OUTCOME_ANY},
                          .work = {"for=10"}});
    sim_run(sim, MINUTES(1));
    sim_node_power_cut(sim->nodes[1]);
    sim_inject_awaited_summaries(sim->nodes[0], SUMMARIES_COUNT_MAX);
    for (size_t i = 0; i < 200; i++) {
        assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_emit(sim, "go", MINUTES(10))),
                         SIM_PUT_ADDED);
        sim_run(sim, SECONDS(1));
    }
    assert_int_equal(sim_inspect_count(sim->nodes[0], SIM_COUNT_AWAITED_SUMMARIES),
                     SUMMARIES_COUNT_MAX + SUMMARIES_JOB_COUNT);
    sim_run(sim, MINUTES(15));
    assert_int_equal(scenario_starts(sim, "merge"), 200);
    assert_int_equal(sim_inspect_count(sim->nodes[0], SIM_COUNT_AWAITED_SUMMARIES), SUMMARIES_COUNT_MAX);
    scenario_end(sim);
}

static void downstream_job_runs_after_each_quiet_run(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(7, 3, "2026-09-22 10:00:20");
    scenario_define(
        sim->nodes[0],
        &(struct sim_job){.name = "merge", .waits = &AFTER_DUMP, .node = sim->nodes[1]->identity->name});
    scenario_define(
        sim->nodes[0],
        &(struct sim_job){.name = "dump", .every_ms = 2000, .node = sim->nodes[1]->identity->name});
    scenario_until(sim, "2026-09-22 10:01:01");
    assert_true(scenario_starts(sim, "dump") >= 15);
    assert_int_equal(scenario_starts(sim, "merge"), scenario_starts(sim, "dump"));
    scenario_end(sim);
}

// The upstream job's node has not heard of the downstream job, so it coalesces its results.
static void coalesced_range_counts_as_each_of_its_runs(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(8, 2, "2026-09-22 10:00:20");
    scenario_define(
        sim->nodes[0],
        &(struct sim_job){.name = "dump", .every_ms = 2000, .node = sim->nodes[1]->identity->name});
    sim_run(sim, SECONDS(5));
    scenario_partition(sim, 1, 2);
    scenario_until(sim, "2026-09-22 10:01:01");
    const size_t before = scenario_starts(sim, "dump");
    scenario_define(
        sim->nodes[0],
        &(struct sim_job){.name = "merge", .waits = &AFTER_DUMP, .node = sim->nodes[0]->identity->name});
    scenario_until(sim, "2026-09-22 10:01:31");
    sim_net_heal_all(sim);
    scenario_until(sim, "2026-09-22 10:02:41");
    assert_int_equal(scenario_starts(sim, "merge"), scenario_starts(sim, "dump") - before);
    scenario_end(sim);
}

static void set_label(struct sim_node *node, uint64_t serial, const struct label *label)
{
    struct node_record record = {.node_key = node->identity->signer.key,
                                 .labels = {label, label != NULL},
                                 .weight = 100,
                                 .serial = serial,
                                 .at_ms = sim_wall_ms(node->sim),
                                 .authority_number = 1};
    struct sim_record signed_ = {0};
    struct buffer body = {0};
    memcpy(record.name, node->identity->name, sizeof record.name);
    memset(record.salt, (int)(node->index + 1), sizeof record.salt);
    node_record_encode(&record, &body);
    signed_.id =
        envelope_sign(&node->sim->fleet->operator_, ENVELOPE_NODE, buffer_view(&body), &signed_.envelope);
    buffer_deinit(&body);
    assert_int_equal(sim_client_put(node->sim, node, signed_), SIM_PUT_ADDED);
}

static void assert_no_past(struct sim *sim, size_t starts)
{
    for (size_t restarts = 0; restarts < 2; restarts++) {
        sim_run(sim, SECONDS(30));
        assert_int_equal(scenario_starts(sim, "dump"), starts);
        const struct report report = ask(sim->nodes[0], (struct control_request){.kind = CONTROL_RUNS});
        assert_int_equal(report.status, LEDGER_OK);
        assert_int_equal(
            ask(sim->nodes[0], (struct control_request){.kind = CONTROL_RUNS, .failed = true}).run_count, 0);
        sim_node_kill(sim->nodes[1]);
        sim_node_start(sim->nodes[1]);
    }
}

static void later_label_creates_no_past(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(9, 2, "2026-09-22 10:08:20");
    struct sim_job dump = {
        .name = "dump", .every_ms = MINUTES(10), .spread = DEFINITION_SPREAD_ALL, .where = {&SENSOR, 1}};
    set_label(sim->nodes[0], 2, &SENSOR);
    scenario_define(sim->nodes[0], &dump);
    scenario_until(sim, "2026-09-22 10:22:00");
    set_label(sim->nodes[1], 2, &SENSOR);
    assert_no_past(sim, 2);
    scenario_until(sim, "2026-09-22 10:31:00");
    assert_run(sim, LEDGER_OK, "2 of 2 nodes ok");
    set_label(sim->nodes[1], 3, NULL);
    scenario_until(sim, "2026-09-22 10:52:00");
    set_label(sim->nodes[1], 4, &SENSOR);
    assert_no_past(sim, 6);
    scenario_end(sim);
}

// The runner watches the files of every job whose definition it has.
static void later_label_starts_the_file_watcher(void **state)
{
    (void)state;
    static const struct definition_trigger ON_FILE = {
        .kind = DEFINITION_FILE, .path = "/spool", .changes = DEFINITION_FILE_CREATE};
    struct sim *sim = scenario_begin(11, 2, "2026-09-22 10:08:20");
    const struct sim_job dump = {
        .name = "dump", .waits = &ON_FILE, .spread = DEFINITION_SPREAD_ALL, .where = {&SENSOR, 1}};
    scenario_define(sim->nodes[0], &dump);
    sim_run(sim, SECONDS(10));
    assert_null(sim_runner_find_definition(&sim->nodes[1]->runner, "dump"));
    set_label(sim->nodes[1], 2, &SENSOR);
    sim_run(sim, SECONDS(1));
    assert_non_null(sim_runner_find_definition(&sim->nodes[1]->runner, "dump"));
    scenario_end(sim);
}

static void wider_selector_creates_no_past(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(10, 2, "2026-09-22 10:08:20");
    struct sim_job dump = {
        .name = "dump", .every_ms = MINUTES(10), .spread = DEFINITION_SPREAD_ALL, .where = {&SENSOR, 1}};
    set_label(sim->nodes[0], 2, &SENSOR);
    scenario_define(sim->nodes[0], &dump);
    scenario_until(sim, "2026-09-22 10:22:00");
    dump.where.count = 0;
    scenario_define(sim->nodes[0], &dump);
    assert_no_past(sim, 2);
    scenario_until(sim, "2026-09-22 10:31:00");
    assert_run(sim, LEDGER_OK, "2 of 2 nodes ok");
    scenario_end(sim);
}

static void find_failing(const struct control_reply *reply, void *context)
{
    if (reply->kind == CONTROL_REPLY_HEALTH && strcmp(reply->is.health.job, "main/dump") == 0)
        *(uint32_t *)context = reply->is.health.failing_count;
}

// Asserts that status and metrics on every node that is up show `count` nodes on which `dump` has failed.
static void assert_failing(struct sim *sim, uint32_t count)
{
    for (size_t i = 0; i < sim->node_count; i++) {
        uint32_t failing_count = 0;
        if (!sim_inspect_has_process(sim->nodes[i]))
            continue;
        assert_int_equal(is_in_status(sim->nodes[i], "main/dump"), count > 0);
        scenario_request(sim->nodes[i],
                         &(struct control_request){.kind = CONTROL_METRICS, .job = "", .run = ""},
                         find_failing, &failing_count);
        assert_int_equal(failing_count, count);
    }
}

// The node may sleep, so the job never becomes overdue on it.
static struct sim *begin_with_failed_offline_node(uint64_t seed)
{
    struct sim *sim = begin(seed, (struct sim_job){.work = {"for=1000", "failing-node=3"}});
    scenario_allow_sleep(sim->nodes[2]);
    scenario_until(sim, "2026-09-22 10:11:00");
    assert_failing(sim, 1);
    sim_node_kill(sim->nodes[2]);
    scenario_until(sim, "2026-09-22 10:13:00");
    assert_failing(sim, 1);
    return sim;
}

static void failure_of_an_offline_node_stays_until_it_succeeds(void **state)
{
    (void)state;
    struct sim *sim = begin_with_failed_offline_node(2);
    scenario_define(
        sim->nodes[0],
        &(struct sim_job){.name = "dump", .every_ms = MINUTES(10), .spread = DEFINITION_SPREAD_ALL});
    scenario_until(sim, "2026-09-22 23:01:00"); // the failure is now too old to be loaded at a start
    for (size_t i = 0; i < 4; i++)
        if (i != 2) {
            sim_node_kill(sim->nodes[i]);
            sim_node_start(sim->nodes[i]);
        }
    scenario_until(sim, "2026-09-22 23:05:00");
    assert_failing(sim, 1);
    sim_node_start(sim->nodes[2]);
    scenario_until(sim, "2026-09-22 23:11:00");
    assert_failing(sim, 0);
    sim_node_kill(sim->nodes[2]);
    scenario_until(sim, "2026-09-22 23:14:00");
    assert_failing(sim, 0);
    scenario_end(sim);
}

static void failure_of_an_offline_node_ends_when_it_no_longer_matches(void **state)
{
    (void)state;
    struct sim *sim = begin_with_failed_offline_node(3);
    set_label(sim->nodes[0], 2, &SENSOR);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "dump",
                                                     .every_ms = MINUTES(10),
                                                     .spread = DEFINITION_SPREAD_ALL,
                                                     .where = {&SENSOR, 1}});
    sim_run(sim, SECONDS(10));
    assert_failing(sim, 0);
    scenario_end(sim);
}

static void count_folded(const struct control_reply *reply, void *context)
{
    struct report *report = context;
    if (reply->kind != CONTROL_REPLY_JOB)
        return;
    report->run_count++;
    report->task_count += reply->is.job.last_task_count;
    const bool is_per_node =
        strcmp(reply->is.job.job, "main/dump") == 0 || strcmp(reply->is.job.job, "main/zip") == 0;
    assert_int_equal(reply->is.job.is_last_incomplete, is_per_node && !reply->is.job.last_task_count);
    if (reply->is.job.last_task_count)
        assert_string_equal(reason_text(reply->is.job.last_reason).text, "1 of 4 nodes failed");
}

static void assert_listed(struct sim_node *node, struct control_request request, size_t jobs, size_t folded)
{
    struct report report = {0};
    request.job = request.job ? request.job : "";
    request.run = "";
    request.folds_last = true;
    scenario_request(node, &request, count_folded, &report);
    assert_int_equal(report.run_count, jobs);
    assert_int_equal(report.task_count, 4 * folded);
}

static void job_listing_folds_the_last_run_of_each_job(void **state)
{
    (void)state;
    struct sim_job job = {.work = {"for=1000", "failing-node=3"}};
    struct sim *sim = begin(2, job);
    struct sim_node *node = sim->nodes[1];
    job.name = "zip";
    job.every_ms = MINUTES(10);
    job.spread = DEFINITION_SPREAD_ALL;
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 10:11:00");
    assert_listed(node, (struct control_request){.kind = CONTROL_JOBS}, 4, 2);
    assert_listed(node, (struct control_request){.kind = CONTROL_JOBS, .limit = 1}, 1, 1);
    assert_listed(node, (struct control_request){.kind = CONTROL_JOBS, .at_ms = LIMIT_WALL_MS_MAX}, 2, 2);
    assert_listed(node, (struct control_request){.kind = CONTROL_JOBS, .local = true}, 4, 0);
    assert_listed(node, (struct control_request){.kind = CONTROL_JOB, .job = "main/zip"}, 1, 1);
    scenario_end(sim);
}

static void copy_job(const struct control_reply *reply, void *context)
{
    if (reply->kind == CONTROL_REPLY_JOB)
        *(struct control_job *)context = reply->is.job;
}

static void success_on_one_node_is_not_the_last_run(void **state)
{
    (void)state;
    struct sim *sim = begin(1, (struct sim_job){.work = {"for=1000", "spread=60000"}});
    const struct control_request request = {
        .kind = CONTROL_JOB, .job = "main/dump", .run = "", .folds_last = true};
    size_t incomplete_count = 0;
    scenario_until(sim, "2026-09-22 10:10:00");
    for (size_t i = 0; i < 14; i++) {
        struct control_job job = {0};
        sim_run(sim, SECONDS(5));
        scenario_request(sim->nodes[0], &request, copy_job, &job);
        incomplete_count += job.is_last_incomplete;
        if (job.last_status == LEDGER_OK && !job.is_last_incomplete)
            assert_run(sim, LEDGER_OK, "4 of 4 nodes ok");
    }
    assert_in_range(incomplete_count, 1, 12);
    scenario_end(sim);
}

static void long_missed_range_closes_every_downstream_task(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 1, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0];
    scenario_define(
        node, &(struct sim_job){.name = "dump", .every_ms = SECONDS(10), .spread = DEFINITION_SPREAD_ALL});
    scenario_define(node,
                    &(struct sim_job){.name = "pack", .waits = &AFTER_DUMP, .spread = DEFINITION_SPREAD_ALL});
    sim_run(sim, SECONDS(15));
    int64_t count = 0;
    scenario_define(node, &(struct sim_job){.name = "dump",
                                            .every_ms = SECONDS(1),
                                            .spread = DEFINITION_SPREAD_ALL,
                                            .work = {"for=10"}});
    sim_run(sim, SECONDS(15));
    sim_node_power_cut(node);
    sim_run(sim, MINUTES(45));
    sim_node_switch_on(node);
    sim_run(sim, SECONDS(15));
    assert_int_equal(database_number(&node->disk.database,
                                     "SELECT COUNT(*) FROM item WHERE job = 'main/pack' AND run IS NULL",
                                     NULL, &count),
                     0);
    assert_in_range(count, 45 * 60 - 20, 45 * 60 + 20);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(downstream_job_runs_once_after_the_last_node),
        cmocka_unit_test(one_failed_node_fails_the_run),
        cmocka_unit_test(job_listing_folds_the_last_run_of_each_job),
        cmocka_unit_test(success_on_one_node_is_not_the_last_run),
        cmocka_unit_test(failure_of_an_offline_node_stays_until_it_succeeds),
        cmocka_unit_test(failure_of_an_offline_node_ends_when_it_no_longer_matches),
        cmocka_unit_test(run_is_open_until_its_retries_end),
        cmocka_unit_test(offline_node_is_awaited_until_its_window_closes),
        cmocka_unit_test(summary_survives_a_restart_of_any_node),
        cmocka_unit_test(job_on_every_node_follows_node_by_node),
        cmocka_unit_test(step_after_a_failed_task_ends_at_once),
        cmocka_unit_test(join_after_a_failed_task_ends_at_once_and_can_still_run),
        cmocka_unit_test(run_with_an_offline_node_is_among_the_failed),
        cmocka_unit_test(runs_without_room_in_memory_get_their_summary),
        cmocka_unit_test(downstream_job_runs_after_each_quiet_run),
        cmocka_unit_test(coalesced_range_counts_as_each_of_its_runs),
        cmocka_unit_test(long_missed_range_closes_every_downstream_task),
        cmocka_unit_test(later_label_creates_no_past),
        cmocka_unit_test(later_label_starts_the_file_watcher),
        cmocka_unit_test(wider_selector_creates_no_past),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
