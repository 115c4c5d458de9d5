// scenario_removed_nodes.c - a node leaves a `--spread all` job while a run still waits for its task.
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/ledger/row_accessors.h"
#include "tests/sim/scenarios/jobs/missed_work.h"
#include "tests/sim/world/sim_host.h"
#include "tests/sim/world/sim_malicious.h"
#include "tests/sim/world/sim_report.h"

static const struct label EDGE = {"edge", "yes"};
static const struct definition_trigger AFTER_ANY = {
    .kind = DEFINITION_AFTER, .jobs = WORK, .job_count = 1, .outcome = DEFINITION_OUTCOME_ANY};

enum way { BY_EDIT, BY_LABEL, BY_EXPULSION, BY_LEAVING };

struct stage {
    struct sim *sim;
    struct sim_job job;
    bool is_worker; // n3
};

// Defines `work` on three nodes, `ship` after its success and `tidy` after any outcome.
static struct stage begin_stage(struct sim_job job, bool is_worker)
{
    struct sim *sim = scenario_begin_with_workers(3, 3 - is_worker, is_worker, "2026-09-22 10:00:00");
    job.where = (struct labels){.items = &EDGE, .count = 1};
    job.workers = DEFINITION_WORKERS_YES;
    for (size_t i = 0; i < 3; i++)
        scenario_relabel(sim->nodes[0], sim->nodes[i], is_worker && i == 2, EDGE);
    scenario_define(sim->nodes[0], &job);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "ship", .waits = &AFTER_WORK, .node = "n1"});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "tidy", .waits = &AFTER_ANY, .node = "n1"});
    sim_run(sim, SECONDS(10));
    return (struct stage){sim, job, is_worker};
}

static void remove_n3(struct stage *stage, enum way way)
{
    struct sim_node *const *nodes = stage->sim->nodes;
    stage->job.not_node = "n3";
    if (way == BY_EDIT)
        scenario_define(nodes[0], &stage->job);
    else if (way == BY_LABEL)
        scenario_relabel(nodes[0], nodes[2], stage->is_worker, (struct label){"edge", "no"});
    else if (way == BY_EXPULSION)
        scenario_expel(nodes[0], nodes[2]);
    else
        sim_answer_free(
            sim_client_request(stage->sim, nodes[2], &(struct control_request){.kind = CONTROL_LEAVE}));
    sim_run(stage->sim, way == BY_EXPULSION ? SECONDS(40) : way == BY_LEAVING ? MINUTES(3) : MINUTES(6));
}

// Checks that the chain has stopped, and that `status` says so also without its dropped events.
static void assert_stopped(struct sim *sim, size_t tidy_count, size_t ship_count)
{
    assert_int_equal(scenario_starts(sim, "tidy"), tidy_count);
    assert_int_equal(scenario_starts(sim, "ship"), ship_count);
    dismiss(sim);
    assert_true(ask(sim->nodes[0], CONTROL_STATUS).is_named);
}

static void assert_next_run_clears(struct sim *sim)
{
    const size_t ship_count = scenario_starts(sim, "ship");
    emit(sim, "go", HOURS(1));
    sim_run(sim, SECONDS(20));
    assert_int_equal(scenario_starts(sim, "ship"), ship_count + 1);
    assert_false(ask(sim->nodes[0], CONTROL_STATUS).is_named);
}

// The run has waited for so long that it is checked only every few minutes.
static void offline_node_is_not_awaited(void **state)
{
    (void)state;
    for (int i = 0; i < 6; i++) {
        struct stage stage = begin_stage(EVERYWHERE, i % 2);
        sim_node_kill(stage.sim->nodes[2]);
        emit(stage.sim, "go", HOURS(5));
        sim_run(stage.sim, MINUTES(12));
        assert_int_equal(scenario_starts(stage.sim, "tidy"), 0);
        remove_n3(&stage, (enum way)(i / 2));
        assert_one_run(stage.sim, LEDGER_MISSED, 3);
        assert_stopped(stage.sim, 1, 0);
        assert_next_run_clears(stage.sim);
        scenario_end(stage.sim);
    }
}

static void node_that_died_in_its_task_is_not_awaited(void **state)
{
    (void)state;
    struct sim_job job = EVERYWHERE;
    job.work[0] = "for=100000";
    job.work[1] = "slow-node=3";
    struct stage stage = begin_stage(job, false);
    emit(stage.sim, "go", HOURS(5));
    sim_node_kill(stage.sim->nodes[2]);
    sim_run(stage.sim, MINUTES(1));
    remove_n3(&stage, BY_EDIT);
    assert_stopped(stage.sim, 1, 0);
    bring_back_after(stage.sim, 0);
    sim_run(stage.sim, MINUTES(4));
    assert_int_not_equal(ask(stage.sim->nodes[0], CONTROL_RUNS).status, LEDGER_OPEN);
    dismiss(stage.sim); // the event that n3 has lost
    assert_next_run_clears(stage.sim);
    restart_all(stage.sim);
    assert_named(stage.sim, false);
    scenario_end(stage.sim);
}

static void run_after_the_removal_makes_up_for_the_one_that_still_waits(void **state)
{
    (void)state;
    struct stage stage = begin_stage(EVERYWHERE, false);
    sim_node_kill(stage.sim->nodes[2]);
    emit(stage.sim, "go", HOURS(5));
    stage.job.not_node = "n3";
    scenario_define(stage.sim->nodes[0], &stage.job);
    sim_run(stage.sim, SECONDS(20));
    emit(stage.sim, "go", HOURS(5));
    sim_run(stage.sim, MINUTES(6));
    assert_int_equal(scenario_starts(stage.sim, "tidy"), 2);
    assert_int_equal(scenario_starts(stage.sim, "ship"), 1);
    assert_false(ask(stage.sim->nodes[0], CONTROL_STATUS).is_named);
    scenario_end(stage.sim);
}

static void node_that_is_selected_again_completes_the_run(void **state)
{
    (void)state;
    struct stage stage = begin_stage(EVERYWHERE, false);
    sim_node_kill(stage.sim->nodes[2]);
    emit(stage.sim, "go", HOURS(5));
    remove_n3(&stage, BY_LABEL);
    scenario_relabel(stage.sim->nodes[0], stage.sim->nodes[2], false, EDGE);
    bring_back_after(stage.sim, 0);
    assert_int_equal(scenario_starts(stage.sim, "work"), 3);
    assert_int_equal(scenario_starts(stage.sim, "ship"), 1);
    assert_named(stage.sim, false);
    scenario_end(stage.sim);
}

// The task that runs goes on. The one behind it never starts.
static void online_node_closes_its_queued_task(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        struct sim_job job = EVERYWHERE;
        job.work[0] = "for=30000";
        job.work[1] = "slow-node=3";
        struct stage stage = begin_stage(job, i % 2);
        emit(stage.sim, "go", HOURS(5));
        emit(stage.sim, "go", HOURS(5));
        remove_n3(&stage, (enum way)(i / 2));
        assert_int_equal(scenario_starts(stage.sim, "work"), 5);
        assert_int_equal(ask(stage.sim->nodes[0], CONTROL_RUNS).status, LEDGER_MISSED);
        assert_stopped(stage.sim, 2, 1);
        assert_next_run_clears(stage.sim);
        scenario_end(stage.sim);
    }
}

// The node runs one task, has claimed two, and has yet to claim the last.
static void node_that_leaves_is_not_awaited(void **state)
{
    (void)state;
    for (int is_worker = 0; is_worker < 2; is_worker++) {
        struct sim_job job = EVERYWHERE;
        job.work[0] = "for=100000";
        job.work[1] = "slow-node=3";
        struct stage stage = begin_stage(job, is_worker);
        for (int i = 0; i < 4; i++)
            emit(stage.sim, "go", HOURS(5));
        sim_run(stage.sim, SECONDS(15));
        remove_n3(&stage, BY_LEAVING);
        assert_stopped(stage.sim, 4, 0);
        assert_next_run_clears(stage.sim);
        scenario_end(stage.sim);
    }
}

static void online_node_closes_its_retry(void **state)
{
    (void)state;
    struct sim_job job = EVERYWHERE;
    job.work[0] = "failing-node=3";
    job.retry_times = 3;
    job.retry_delay_ms = MINUTES(5);
    struct stage stage = begin_stage(job, false);
    emit(stage.sim, "go", HOURS(5));
    remove_n3(&stage, BY_EDIT);
    assert_one_run(stage.sim, LEDGER_FAILED, 3);
    assert_stopped(stage.sim, 1, 0);
    scenario_end(stage.sim);
}

// The node has claimed due times ahead: one of a slow schedule, or a block of a fast one.
static void later_due_times_succeed_without_the_node(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        const int64_t first_ms = scenario_time("2026-09-22 10:02:00");
        const struct sim_job job = {.name = "work",
                                    .every_ms = i / 2 ? SECONDS(2) : SECONDS(20),
                                    .anchor_ms = first_ms,
                                    .spread = DEFINITION_SPREAD_ALL,
                                    .not_before_ms = first_ms - 1,
                                    .not_after_ms = first_ms + (int64_t)SECONDS(21)};
        struct stage stage = begin_stage(job, i % 2);
        sim_run(stage.sim, (uint64_t)(first_ms - sim_node_wall_ms(stage.sim->nodes[0])) - 1000);
        remove_n3(&stage, BY_EDIT);
        assert_int_equal(scenario_starts(stage.sim, "ship"), i / 2 ? 11 : 2);
        assert_int_equal(ask(stage.sim->nodes[0], CONTROL_RUNS).status, LEDGER_OK);
        assert_false(ask(stage.sim->nodes[0], CONTROL_STATUS).is_named);
        scenario_end(stage.sim);
    }
}

// The node has claimed a block of due times ahead.
static void due_times_after_leaving_succeed(void **state)
{
    (void)state;
    for (int is_worker = 0; is_worker < 2; is_worker++) {
        const int64_t first_ms = scenario_time("2026-09-22 10:02:00");
        const struct sim_job job = {.name = "work",
                                    .every_ms = SECONDS(2),
                                    .anchor_ms = first_ms,
                                    .spread = DEFINITION_SPREAD_ALL,
                                    .not_before_ms = first_ms - 1,
                                    .not_after_ms = first_ms + (int64_t)SECONDS(21)};
        struct stage stage = begin_stage(job, is_worker);
        scenario_until(stage.sim, "2026-09-22 10:02:01");
        remove_n3(&stage, BY_LEAVING);
        assert_int_equal(scenario_starts(stage.sim, "ship"), 11);
        assert_false(ask(stage.sim->nodes[0], CONTROL_STATUS).is_named);
        scenario_end(stage.sim);
    }
}

static void drain_n3(struct sim *sim, bool undo)
{
    const struct control_request request = {.kind = CONTROL_DRAIN, .now = true, .undo = undo};
    sim_answer_free(sim_client_request(sim, sim->nodes[2], &request));
}

static void drain_that_stops_a_scheduled_chain_is_reported(void **state)
{
    (void)state;
    for (int is_worker = 0; is_worker < 2; is_worker++) {
        const struct sim_job job = {.name = "work",
                                    .every_ms = MINUTES(1),
                                    .anchor_ms = scenario_time("2026-09-22 10:01:00"),
                                    .spread = DEFINITION_SPREAD_ALL};
        struct sim *sim = begin_stage(job, is_worker).sim;
        scenario_until(sim, "2026-09-22 10:01:30");
        drain_n3(sim, false);
        assert_named(sim, false);
        scenario_until(sim, "2026-09-22 10:05:10");
        assert_stopped(sim, 5, 1);
        drain_n3(sim, true);
        scenario_until(sim, "2026-09-22 10:06:10");
        assert_int_equal(scenario_starts(sim, "ship"), 2);
        assert_named(sim, false);
        scenario_end(sim);
    }
}

// The report ends with the held task's success, or when no job waits any more.
static void drain_that_holds_a_triggered_chain_is_reported(void **state)
{
    (void)state;
    for (int is_deleted = 0; is_deleted < 2; is_deleted++) {
        struct sim *sim = begin_stage(EVERYWHERE, false).sim;
        drain_n3(sim, false);
        emit(sim, "go", HOURS(1));
        sim_run(sim, SECONDS(20));
        assert_named(sim, true);
        for (int i = 0; is_deleted && i < 2; i++)
            scenario_delete(sim->nodes[0], i ? "ship" : "tidy");
        sim_run(sim, SECONDS(5));
        drain_n3(sim, true);
        sim_run(sim, SECONDS(20));
        assert_named(sim, false);
        scenario_end(sim);
    }
}

static void mistype_label(const struct stage *stage, uint64_t for_ms)
{
    struct sim_node *const *nodes = stage->sim->nodes;
    scenario_relabel(nodes[0], nodes[2], stage->is_worker, (struct label){"edge", "yse"});
    sim_run(stage->sim, for_ms);
    scenario_relabel(nodes[0], nodes[2], stage->is_worker, EDGE);
}

static void queued_tasks_outlast_a_typo(void **state)
{
    (void)state;
    for (int is_worker = 0; is_worker < 2; is_worker++) {
        struct sim_job job = EVERYWHERE;
        job.work[0] = "for=30000";
        job.work[1] = "slow-node=3";
        struct stage stage = begin_stage(job, is_worker);
        for (int i = 0; i < 5; i++)
            emit(stage.sim, "go", HOURS(5));
        mistype_label(&stage, MINUTES(3));
        sim_run(stage.sim, MINUTES(7));
        assert_int_equal(scenario_starts(stage.sim, "work"), 15);
        assert_int_equal(scenario_starts(stage.sim, "ship"), 5);
        assert_named(stage.sim, false);
        scenario_end(stage.sim);
    }
}

// The user may have repeated the missed tasks by then.
static void missed_tasks_stay_missed_when_the_node_is_selected_again(void **state)
{
    (void)state;
    for (int is_worker = 0; is_worker < 2; is_worker++) {
        struct sim_job job = EVERYWHERE;
        job.work[0] = "for=30000";
        job.work[1] = "slow-node=3";
        struct stage stage = begin_stage(job, is_worker);
        for (int i = 0; i < 3; i++)
            emit(stage.sim, "go", HOURS(5));
        mistype_label(&stage, MINUTES(7));
        sim_run(stage.sim, MINUTES(7));
        assert_int_equal(scenario_starts(stage.sim, "work"), 7);
        scenario_end(stage.sim);
    }
}

static void cancellation_reaches_a_removed_node(void **state)
{
    (void)state;
    for (int is_worker = 0; is_worker < 2; is_worker++) {
        struct sim_job job = EVERYWHERE;
        job.work[0] = "for=30000";
        job.work[1] = "slow-node=3";
        struct stage stage = begin_stage(job, is_worker);
        emit(stage.sim, "go", HOURS(5));
        emit(stage.sim, "go", HOURS(5));
        scenario_relabel(stage.sim->nodes[0], stage.sim->nodes[2], is_worker, (struct label){"edge", "no"});
        sim_run(stage.sim, MINUTES(1));
        scenario_cancel(stage.sim->nodes[0], "work");
        sim_run(stage.sim, MINUTES(6));
        assert_int_equal(ask(stage.sim->nodes[0], CONTROL_RUNS).status, LEDGER_CANCELLED);
        assert_false(ask(stage.sim->nodes[0], CONTROL_STATUS).is_named);
        scenario_end(stage.sim);
    }
}

static void due_time_outlasts_a_typo_just_before_it(void **state)
{
    (void)state;
    for (int is_worker = 0; is_worker < 2; is_worker++) {
        const struct sim_job job = {
            .name = "work", .at_ms = scenario_time("2026-09-22 10:02:00"), .spread = DEFINITION_SPREAD_ALL};
        struct stage stage = begin_stage(job, is_worker);
        sim_run(stage.sim, (uint64_t)(job.at_ms - sim_node_wall_ms(stage.sim->nodes[0])) - 1800);
        mistype_label(&stage, 1100);
        sim_run(stage.sim, MINUTES(1));
        assert_int_equal(scenario_starts(stage.sim, "work"), 3);
        assert_int_equal(scenario_starts(stage.sim, "ship"), 1);
        scenario_end(stage.sim);
    }
}

static void removed_node_closes_its_tasks_after_a_restart(void **state)
{
    (void)state;
    for (int is_worker = 0; is_worker < 2; is_worker++) {
        struct sim_job job = EVERYWHERE;
        job.work[0] = "for=30000";
        job.work[1] = "slow-node=3";
        struct stage stage = begin_stage(job, is_worker);
        emit(stage.sim, "go", HOURS(5));
        emit(stage.sim, "go", HOURS(5));
        scenario_relabel(stage.sim->nodes[0], stage.sim->nodes[2], is_worker, (struct label){"edge", "no"});
        sim_run(stage.sim, MINUTES(1));
        sim_node_kill(stage.sim->nodes[2]);
        bring_back_after(stage.sim, SECONDS(5));
        sim_run(stage.sim, MINUTES(5));
        assert_int_not_equal(ask(stage.sim->nodes[0], CONTROL_RUNS).status, LEDGER_OPEN);
        assert_stopped(stage.sim, 2, 1);
        scenario_end(stage.sim);
    }
}

static void post(struct sim *sim, uint8_t id)
{
    struct sim_answer *answer =
        sim_client_post(sim->nodes[0], (struct webhook_report){.job = "main/work", .id = {{id}}});
    assert_int_equal(sim_client_response(sim, answer), WEBHOOK_ACCEPTED);
}

static const struct definition_trigger HOOK = {.kind = DEFINITION_EVENT, .name = "main/work"};
static const struct sim_job HOOKED = {.name = "work",
                                      .waits = &HOOK,
                                      .work = {"for=5000"},
                                      .node = "n3",
                                      .spread = DEFINITION_SPREAD_ALL,
                                      .webhook = {.gateways = "n1", .port = 5281}};

// The node has claimed only the first few of the 8 requests.
static struct stage begin_with_requests(bool is_worker)
{
    struct stage stage = begin_stage(HOOKED, is_worker);
    for (uint8_t id = 1; id <= 8; id++)
        post(stage.sim, id);
    sim_run(stage.sim, SECONDS(1));
    return stage;
}

static void assert_requests(struct sim *sim, size_t run_count, enum ledger_status status, size_t start_count)
{
    sim_run(sim, MINUTES(7));
    const struct report report = ask(sim->nodes[0], CONTROL_RUNS);
    assert_int_equal(report.run_count, run_count);
    assert_int_equal(report.status, status);
    assert_int_equal(scenario_starts(sim, "work"), start_count);
}

static void waiting_requests_outlast_a_typo(void **state)
{
    (void)state;
    for (int is_worker = 0; is_worker < 2; is_worker++) {
        struct stage stage = begin_with_requests(is_worker);
        mistype_label(&stage, MINUTES(2));
        assert_requests(stage.sim, 8, LEDGER_OK, 8);
        scenario_end(stage.sim);
    }
}

// They do not start when the job is moved back either.
static void each_waiting_request_is_missed_once(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        const bool has_manual_run = i / 2;
        struct stage stage = begin_with_requests(i % 2);
        if (has_manual_run)
            assert_int_equal(
                sim_client_put(stage.sim, stage.sim->nodes[0],
                               sim_job_run_on(stage.sim, "work", &stage.sim->nodes[2]->identity->id)),
                SIM_PUT_ADDED);
        sim_run(stage.sim, SECONDS(1));
        for (int is_back = 0; is_back < 2; is_back++) {
            stage.job.node = is_back ? "n3" : "n2";
            scenario_define(stage.sim->nodes[0], &stage.job);
            assert_requests(stage.sim, 8 + has_manual_run, LEDGER_MISSED, 1);
        }
        scenario_end(stage.sim);
    }
}

// The node has claimed none of them.
static void requests_of_a_paused_job_outlast_a_typo(void **state)
{
    (void)state;
    for (int is_worker = 0; is_worker < 2; is_worker++) {
        struct stage stage = begin_stage(HOOKED, is_worker);
        scenario_pause(stage.sim->nodes[0], "work");
        sim_run(stage.sim, SECONDS(3));
        post(stage.sim, 1);
        post(stage.sim, 2);
        sim_run(stage.sim, SECONDS(3));
        mistype_label(&stage, MINUTES(2));
        scenario_resume(stage.sim->nodes[0], "work");
        assert_requests(stage.sim, 2, LEDGER_OK, 2);
        scenario_end(stage.sim);
    }
}

static void cancelled_requests_get_no_further_row(void **state)
{
    (void)state;
    for (int is_worker = 0; is_worker < 2; is_worker++) {
        struct stage stage = begin_with_requests(is_worker);
        stage.job.node = "n2";
        scenario_define(stage.sim->nodes[0], &stage.job);
        sim_run(stage.sim, SECONDS(40));
        scenario_cancel(stage.sim->nodes[0], "work");
        assert_requests(stage.sim, 8, LEDGER_CANCELLED, 1);
        assert_false(ask(stage.sim->nodes[0], CONTROL_STATUS).is_named);
        scenario_end(stage.sim);
    }
}

static size_t replaced_count;

static void check_record(struct sim_witness *witness, const struct sim_node *node,
                         const struct effect_write *write)
{
    (void)witness, (void)node;
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct row_list rows;
    struct event_row row = {0};
    if (envelope_parse(write->envelope, &envelope) || row_list_decode(&envelope, &arena, &rows))
        return;
    for (size_t i = 0; i < rows.count; i++) {
        row_list_get(&rows, i, &row);
        if (row.kind != EVENT_ROW_SKIP || reason_code(row.is.skip.reason) != REASON_NODES_REPLACED)
            continue;
        replaced_count++;
        assert_true(row.is.skip.cause_record.size);
    }
}

static void ignore_frame(struct sim_witness *witness, const struct sim_node *node, const struct frame *frame)
{
    (void)witness, (void)node, (void)frame;
}

static void ignore_start(struct sim_witness *witness, const struct sim_node *node, struct sim_run *run,
                         const struct ledger_occurrence *occurrence)
{
    (void)witness, (void)node, (void)run, (void)occurrence;
}

// `retry` takes the request's data from that record.
static void record_of_a_missed_request_has_its_data_on_a_slow_link(void **state)
{
    (void)state;
    struct stage stage = begin_with_requests(true);
    stage.job.node = "n2";
    scenario_define(stage.sim->nodes[0], &stage.job);
    stage.sim->witness = &(struct sim_witness){ignore_frame, ignore_start, .on_write = check_record};
    stage.sim->net->min_ms = stage.sim->net->max_ms = 150;
    sim_run(stage.sim, MINUTES(7));
    assert_true(replaced_count);
    scenario_end(stage.sim);
}

// On a slow link, seconds pass between the decision that a request is missed and its record.
static void request_outlasts_a_power_cut_before_its_record(void **state)
{
    (void)state;
    struct stage stage = begin_with_requests(true);
    struct sim *sim = stage.sim;
    stage.job.node = "n2";
    scenario_define(sim->nodes[0], &stage.job);
    sim->witness = &(struct sim_witness){ignore_frame, ignore_start, .on_write = check_record};
    sim->net->min_ms = sim->net->max_ms = 400;
    sim_run(sim, MINUTES(4));
    for (replaced_count = 0; !replaced_count;)
        sim_run(sim, 10);
    restart_all(sim);
    assert_requests(sim, 8, LEDGER_MISSED, 1);
    scenario_end(sim);
}

// One line has run, two are claimed, and one row counts the other two.
static void lines_that_wait_on_a_worker_are_missed(void **state)
{
    (void)state;
    static const struct definition_trigger LINES = {.kind = DEFINITION_STREAM, .command = "subscribe"};
    struct stage stage = begin_stage(
        (struct sim_job){
            .name = "work", .waits = &LINES, .work = {"for=5000"}, .spread = DEFINITION_SPREAD_ALL},
        true);
    for (uint8_t line = 'a'; line <= 'e'; line++)
        sim_host_print_line(&stage.sim->nodes[2]->runner, "work", bytes_of(&line, 1));
    sim_run(stage.sim, SECONDS(2));
    remove_n3(&stage, BY_EDIT);
    assert_requests(stage.sim, 4, LEDGER_MISSED, 1);
    scenario_end(stage.sim);
}

// The job is moved before the death of its only node is noticed. The request that has run gets no second row.
static void webhook_request_for_a_dying_node_is_missed(void **state)
{
    (void)state;
    for (int is_worker = 0; is_worker < 2; is_worker++) {
        struct stage stage = begin_stage(HOOKED, is_worker);
        post(stage.sim, 1);
        sim_run(stage.sim, SECONDS(10));
        sim_node_power_cut(stage.sim->nodes[2]);
        post(stage.sim, 2);
        stage.job.node = "n2";
        scenario_define(stage.sim->nodes[0], &stage.job);
        sim_run(stage.sim, MINUTES(1));
        sim_node_switch_on(stage.sim->nodes[2]);
        sim_run(stage.sim, MINUTES(6));
        const struct report report = ask(stage.sim->nodes[0], CONTROL_RUNS);
        assert_int_equal(report.run_count, 2);
        assert_int_equal(report.status, LEDGER_MISSED);
        assert_int_equal(scenario_starts(stage.sim, "work"), 1);
        scenario_end(stage.sim);
    }
}

static void status_explains_a_job_that_is_narrowed_to_one_worker(void **state)
{
    (void)state;
    struct sim_job job = EVERYWHERE;
    job.node = "n3";
    struct stage stage = begin_stage(job, true);
    emit(stage.sim, "go", HOURS(1));
    sim_run(stage.sim, MINUTES(5));
    assert_non_null(
        reason_find(sim_report_job(stage.sim->nodes[0], WORK[0]).problem.packed, REASON_SUMMARY_ON_WORKER));
    scenario_end(stage.sim);
}

// A worker claims thousands of runs of its own job. Without its record, the run of `work` would forget n3.
static void flood_of_another_job_hides_no_expelled_node(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(3, 3, 1, "2026-09-22 10:00:00");
    struct sim_node *worker = sim->nodes[3];
    scenario_define(sim->nodes[0], &EVERYWHERE);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "ship", .waits = &AFTER_WORK});
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "ping",
                                                     .every_ms = HOURS(24),
                                                     .spread = DEFINITION_SPREAD_ALL,
                                                     .workers = DEFINITION_WORKERS_YES});
    sim_run(sim, SECONDS(10));
    sim_node_kill(sim->nodes[2]);
    sim_run(sim, SECONDS(15));
    const int64_t first_ms = sim_node_wall_ms(worker) + (int64_t)SECONDS(50);
    for (int i = 0; i < 4200; i++) {
        struct ledger_claim claim = {.occurrence = sim_malicious_due(worker, "main/ping", first_ms + i)};
        claim.occurrence.target = worker->identity->id;
        sim_malicious_claim(worker, sim->nodes[0], &claim);
        sim_malicious_claim(worker, sim->nodes[1], &claim);
        sim_run(sim, 1);
    }
    emit(sim, "go", HOURS(1));
    sim_run(sim, SECONDS(20));
    scenario_expel(sim->nodes[0], sim->nodes[2]);
    sim_run(sim, MINUTES(1));
    assert_one_run(sim, LEDGER_MISSED, 3);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(offline_node_is_not_awaited),
        cmocka_unit_test(node_that_died_in_its_task_is_not_awaited),
        cmocka_unit_test(run_after_the_removal_makes_up_for_the_one_that_still_waits),
        cmocka_unit_test(node_that_is_selected_again_completes_the_run),
        cmocka_unit_test(online_node_closes_its_queued_task),
        cmocka_unit_test(node_that_leaves_is_not_awaited),
        cmocka_unit_test(online_node_closes_its_retry),
        cmocka_unit_test(later_due_times_succeed_without_the_node),
        cmocka_unit_test(due_times_after_leaving_succeed),
        cmocka_unit_test(drain_that_stops_a_scheduled_chain_is_reported),
        cmocka_unit_test(drain_that_holds_a_triggered_chain_is_reported),
        cmocka_unit_test(queued_tasks_outlast_a_typo),
        cmocka_unit_test(missed_tasks_stay_missed_when_the_node_is_selected_again),
        cmocka_unit_test(cancellation_reaches_a_removed_node),
        cmocka_unit_test(due_time_outlasts_a_typo_just_before_it),
        cmocka_unit_test(removed_node_closes_its_tasks_after_a_restart),
        cmocka_unit_test(waiting_requests_outlast_a_typo),
        cmocka_unit_test(each_waiting_request_is_missed_once),
        cmocka_unit_test(requests_of_a_paused_job_outlast_a_typo),
        cmocka_unit_test(cancelled_requests_get_no_further_row),
        cmocka_unit_test(record_of_a_missed_request_has_its_data_on_a_slow_link),
        cmocka_unit_test(request_outlasts_a_power_cut_before_its_record),
        cmocka_unit_test(lines_that_wait_on_a_worker_are_missed),
        cmocka_unit_test(webhook_request_for_a_dying_node_is_missed),
        cmocka_unit_test(status_explains_a_job_that_is_narrowed_to_one_worker),
        cmocka_unit_test(flood_of_another_job_hides_no_expelled_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
