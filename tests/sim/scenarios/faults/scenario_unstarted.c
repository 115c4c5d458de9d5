// scenario_unstarted.c - a claim is not a start: work that never started survives power cuts and orderly
// stops.
#include "tests/sim/world/scenario.h"

#include "proto/record/transient_job.h"

enum { PEER_COUNT = 3, WORKER_COUNT = 6, TASK_COUNT = 12, REQUEST_COUNT = 6 };
#define BEGIN "2026-09-22 10:00:00"

static const struct label EDGE = {"kind", "edge"};
static const struct definition_trigger HOOK = {.kind = DEFINITION_EVENT, .name = "main/job"};
static struct sim_node *executor; // of the latest start

static void on_frame(struct sim_witness *witness, const struct sim_node *node, const struct frame *frame)
{
    (void)witness, (void)node, (void)frame;
}

static void on_start(struct sim_witness *witness, const struct sim_node *node, struct sim_run *run,
                     const struct ledger_occurrence *occurrence)
{
    (void)witness, (void)run, (void)occurrence;
    executor = (struct sim_node *)(uintptr_t)node;
}

static struct sim *begin(size_t worker_count)
{
    static struct sim_witness witness = {.on_frame = on_frame, .on_start = on_start};
    struct sim *sim = scenario_begin_with_workers(1, PEER_COUNT, worker_count, BEGIN);
    sim->witness = &witness;
    for (size_t i = PEER_COUNT; i < sim->node_count; i++)
        scenario_relabel(sim->nodes[0], sim->nodes[i], true, EDGE);
    sim_run(sim, MINUTES(1));
    return sim;
}

static void submit(struct sim *sim, struct sim_job job, uint32_t count)
{
    static struct task_list_item tasks[TASK_COUNT];
    static char name[NAME_SIZE];
    for (uint32_t i = 0; i < count; i++)
        tasks[i].number = i + 1;
    transient_name("sim", 0, sim_wall_ms(sim) + TRANSIENT_SPAN_MS_MAX, name);
    job.name = name;
    job.workers = DEFINITION_WORKERS_YES;
    job.where = (struct labels){&EDGE, 1};
    job.parts = (struct spread){.kind = SPREAD_TASKS, .count = count};
    job.batch = (struct task_list){.name = "sim", .total_count = count, .count = count, .items = tasks};
    scenario_define(sim->nodes[0], &job);
    scenario_run_now(sim->nodes[0], name);
    sim_run(sim, SECONDS(5));
}

static void keep_batch(const struct control_reply *reply, void *batch)
{
    if (reply->kind == CONTROL_REPLY_BATCH)
        *(struct control_batch *)batch = reply->is.batch;
}

static void end_batch(struct sim *sim, size_t ok_count, size_t start_count)
{
    struct control_batch batch = {0};
    sim_run(sim, MINUTES(6));
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_BATCHES, .job = "main/sim"},
                     keep_batch, &batch);
    assert_int_not_equal(batch.status, LEDGER_OPEN);
    assert_int_equal(batch.ok_count, ok_count);
    assert_int_equal(sim->check->start_count, start_count);
    scenario_end(sim);
}

static void for_workers(struct sim *sim, void (*act)(struct sim_node *node), uint64_t then_ms)
{
    for (size_t i = PEER_COUNT; i < sim->node_count; i++)
        act(sim->nodes[i]);
    sim_run(sim, then_ms);
}

static void power_cut_of_the_site_costs_one_attempt(void **state)
{
    (void)state;
    struct sim *sim = begin(WORKER_COUNT);
    submit(sim, (struct sim_job){.work = {"for=20000"}}, TASK_COUNT);
    const size_t running_count = sim->check->start_count;
    for_workers(sim, sim_node_power_cut, MINUTES(2));
    for_workers(sim, sim_node_switch_on, 0);
    end_batch(sim, TASK_COUNT, TASK_COUNT + running_count);
}

// Returns a fleet whose only worker has a task in its queue, behind another job.
static struct sim *queue_task(struct sim_job job)
{
    struct sim *sim = begin(1);
    struct sim_node *worker = sim->nodes[PEER_COUNT];
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "hog",
                                                     .at_ms = sim_wall_ms(sim) + 9000,
                                                     .node = worker->identity->name,
                                                     .on_lost = DEFINITION_ON_LOST_REPORT,
                                                     .workers = DEFINITION_WORKERS_YES,
                                                     .demand = worker->capacity,
                                                     .work = {"for=3600000"}});
    sim_run(sim, SECONDS(15));
    assert_int_equal(scenario_starts(sim, "hog"), 1);
    submit(sim, job, 1);
    assert_int_equal(sim->check->start_count, 1);
    return sim;
}

// Like queue_task(), but the worker has just lost power.
static struct sim *lose_queued_task(struct sim_job job)
{
    struct sim *sim = queue_task(job);
    for_workers(sim, sim_node_power_cut, MINUTES(20));
    sim_node_switch_on(sim->nodes[PEER_COUNT]);
    return sim;
}

static void node_that_has_left_is_not_awaited(void **state)
{
    (void)state;
    struct sim *sim = queue_task((struct sim_job){.on_lost = DEFINITION_ON_LOST_REPORT});
    sim_answer_free(
        sim_client_request(sim, sim->nodes[PEER_COUNT], &(struct control_request){.kind = CONTROL_LEAVE}));
    end_batch(sim, 0, 1);
}

static void unstarted_attempt_leaves_all_retries(void **state)
{
    (void)state;
    end_batch(lose_queued_task((struct sim_job){.retry_times = 1, .work = {"exit=1"}}), 0, 1 + 2);
}

static void returning_node_reopens_what_it_never_started(void **state)
{
    (void)state;
    end_batch(lose_queued_task((struct sim_job){.on_lost = DEFINITION_ON_LOST_REPORT}), 1, 1 + 1);
}

static bool has_started(struct sim *sim, void *context)
{
    (void)context;
    return sim->check->start_count > 1;
}

static void unconfirmed_start_is_not_repeated(void **state)
{
    (void)state;
    struct sim *sim =
        lose_queued_task((struct sim_job){.on_lost = DEFINITION_ON_LOST_REPORT, .work = {"for=20000"}});
    scenario_wait(sim, has_started, NULL, MINUTES(5));
    for_workers(sim, sim_node_power_cut, MINUTES(1));
    for_workers(sim, sim_node_switch_on, 0);
    end_batch(sim, 0, 1 + 1);
}

// A confirmed start is lost at once, whereas a mere claim would wait for its node.
static void restarted_replicas_learn_of_a_start_again(void **state)
{
    (void)state;
    struct sim *sim = begin(1);
    submit(sim, (struct sim_job){.on_lost = DEFINITION_ON_LOST_REPORT, .work = {"for=3600000"}}, 1);
    sim_run(sim, SECONDS(130));
    for (size_t i = 0; i < PEER_COUNT; i++) {
        sim_node_kill_network(sim->nodes[i]);
        sim_run(sim, SECONDS(40));
    }
    for_workers(sim, sim_node_power_cut, 0);
    end_batch(sim, 0, 1);
}

static void orderly_stops_cost_no_attempt(void **state)
{
    (void)state;
    enum { STOP_COUNT = 9 };
    struct sim *sim = begin(1);
    submit(sim, (struct sim_job){.retry_times = 1, .work = {"for=100000", "exit=1"}}, 1);
    for (size_t i = 0; i < STOP_COUNT; i++) {
        for_workers(sim, sim_node_shut_down, SECONDS(20));
        for_workers(sim, sim_node_switch_on, SECONDS(50));
    }
    end_batch(sim, 0, STOP_COUNT + 2);
}

// Returns three peers, of which one runs the first of the requests.
static struct sim *begin_requests(enum definition_on_lost on_lost)
{
    struct sim *sim = begin(0);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "job",
                                                     .waits = &HOOK,
                                                     .on_lost = on_lost,
                                                     .work = {"for=40000"},
                                                     .webhook = {.gateways = "n3", .port = 5281}});
    sim_run(sim, MINUTES(1));
    for (uint8_t i = 1; i <= REQUEST_COUNT; i++) {
        const struct webhook_report request = {.job = "main/job", .id = {{i}}};
        assert_int_equal(sim_client_response(sim, sim_client_post(sim->nodes[2], request)), WEBHOOK_ACCEPTED);
    }
    sim_run(sim, SECONDS(3));
    return sim;
}

static void expect_starts(struct sim *sim, size_t count)
{
    sim_run(sim, MINUTES(12));
    assert_int_equal(scenario_starts(sim, "job"), count);
}

static void death_loses_only_the_running_request(void **state)
{
    (void)state;
    struct sim *sim = begin_requests(DEFINITION_ON_LOST_REPORT);
    sim_node_power_cut(executor);
    expect_starts(sim, REQUEST_COUNT);
    scenario_end(sim);
}

// The owner claims manual runs as they come, so the others cannot tell whether it has started them.
static void claims_of_a_dead_node_hold_up_later_runs_for_minutes(void **state)
{
    (void)state;
    for (int returns = 0; returns < 2; returns++) {
        struct sim *sim = begin(0);
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "job",
                                                         .waits = &HOOK,
                                                         .on_lost = DEFINITION_ON_LOST_REPORT,
                                                         .work = {"for=40000"}});
        for (int i = 0; i < 3; i++) {
            scenario_run_now(sim->nodes[0], "job");
            sim_run(sim, SECONDS(5));
        }
        sim_node_power_cut(executor);
        sim_run(sim, SECONDS(20));
        scenario_run_now(scenario_other(sim, NULL), "job");
        sim_run(sim, MINUTES(1));
        assert_int_equal(scenario_starts(sim, "job"), 1);
        if (returns)
            sim_node_switch_on(executor);
        expect_starts(sim, returns ? 4 : 2);
        scenario_end(sim);
    }
}

static void guard_holds_requests_and_discards_none(void **state)
{
    (void)state;
    enum { RETURN, RESUME, HOUR, WAY_COUNT };
    for (int way = 0; way < WAY_COUNT; way++) {
        struct sim *sim = begin_requests(DEFINITION_ON_LOST_RERUN);
        sim_node_power_cut(executor);
        sim_run(sim, SECONDS(30));
        sim_node_power_cut(executor);
        expect_starts(sim, 2);
        if (way == RESUME)
            scenario_pause(scenario_other(sim, NULL), "job");
        sim_run(sim, SECONDS(3));
        if (way == RETURN)
            sim_node_switch_on(executor);
        else if (way == RESUME)
            scenario_resume(scenario_other(sim, NULL), "job");
        else
            sim_run(sim, MINUTES(48));
        expect_starts(sim, 2 + REQUEST_COUNT);
        scenario_end(sim);
    }
}

static bool has_executor(struct sim *sim, void *context)
{
    (void)sim, (void)context;
    return executor;
}

static void command_that_kills_at_once_takes_down_two_nodes(void **state)
{
    (void)state;
    struct sim *sim = begin(WORKER_COUNT);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "job",
                                                     .at_ms = sim_wall_ms(sim) + 9000,
                                                     .workers = DEFINITION_WORKERS_YES,
                                                     .where = {&EDGE, 1},
                                                     .work = {"for=40000"}});
    for (int i = 0; i < 2; i++) {
        executor = NULL;
        scenario_wait(sim, has_executor, NULL, MINUTES(5));
        sim_node_power_cut(executor);
    }
    expect_starts(sim, 2);
    scenario_end(sim);
}

static void add_size(const struct control_reply *reply, void *size)
{
    *(size_t *)size += reply->kind == CONTROL_REPLY_LOG ? reply->is.log.data.size : 0;
}

static void request_that_a_rebooted_node_reports_lost_keeps_its_data(void **state)
{
    (void)state;
    struct sim *sim = begin(1);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "job",
                                                     .waits = &HOOK,
                                                     .on_lost = DEFINITION_ON_LOST_REPORT,
                                                     .workers = DEFINITION_WORKERS_YES,
                                                     .where = {&EDGE, 1},
                                                     .work = {"for=40000"},
                                                     .webhook = {.gateways = "n3", .port = 5281}});
    sim_run(sim, MINUTES(1));
    struct webhook_report request = {.job = "main/job"};
    buffer_add(&request.data, "body", 4);
    executor = NULL;
    struct sim_answer *answer = sim_client_post(sim->nodes[2], request);
    buffer_deinit(&request.data);
    scenario_wait(sim, has_executor, NULL, MINUTES(1));
    for_workers(sim, sim_node_power_cut, MINUTES(1));
    for_workers(sim, sim_node_switch_on, 0);
    assert_int_equal(sim_client_response(sim, answer), WEBHOOK_ACCEPTED);
    expect_starts(sim, 1);
    char cause[2 * HASH_SIZE + 1];
    size_t size = 0;
    hex_encode(sim->check->starts[0].cause.b, HASH_SIZE, cause);
    scenario_request(sim->nodes[0],
                     &(struct control_request){.kind = CONTROL_DATA, .job = "main/job", .run = cause},
                     add_size, &size);
    assert_int_equal(size, 4);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(power_cut_of_the_site_costs_one_attempt),
        cmocka_unit_test(node_that_has_left_is_not_awaited),
        cmocka_unit_test(unstarted_attempt_leaves_all_retries),
        cmocka_unit_test(returning_node_reopens_what_it_never_started),
        cmocka_unit_test(unconfirmed_start_is_not_repeated),
        cmocka_unit_test(restarted_replicas_learn_of_a_start_again),
        cmocka_unit_test(orderly_stops_cost_no_attempt),
        cmocka_unit_test(death_loses_only_the_running_request),
        cmocka_unit_test(claims_of_a_dead_node_hold_up_later_runs_for_minutes),
        cmocka_unit_test(guard_holds_requests_and_discards_none),
        cmocka_unit_test(command_that_kills_at_once_takes_down_two_nodes),
        cmocka_unit_test(request_that_a_rebooted_node_reports_lost_keeps_its_data),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
