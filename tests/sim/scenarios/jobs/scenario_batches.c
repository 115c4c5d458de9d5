// scenario_batches.c - batches under faults and over long times. Each task takes a whole node.
#include "tests/sim/world/scenario.h"

#include "proto/record/transient_job.h"
#include "tests/sim/world/sim_inspect.h"

enum { CHUNK_COUNT = 2, CHUNK_TASK_COUNT = 20, TASK_COUNT = CHUNK_COUNT * CHUNK_TASK_COUNT };
#define BEGIN "2026-09-22 10:00:00"

static char names[CHUNK_COUNT][NAME_SIZE];

// Submits the first `chunk_count` chunks. The tasks of the second have a higher priority.
static void submit(struct sim *sim, struct sim_job job, uint32_t chunk_count)
{
    static struct task_list_item tasks[CHUNK_COUNT][CHUNK_TASK_COUNT];
    job.demand = sim->nodes[0]->capacity;
    job.parts = (struct spread){.kind = SPREAD_TASKS, .count = CHUNK_TASK_COUNT};
    job.batch = (struct task_list){.name = "sim", .total_count = TASK_COUNT, .count = CHUNK_TASK_COUNT};
    for (uint32_t i = 0; i < chunk_count; i++) {
        for (uint32_t k = 0; k < CHUNK_TASK_COUNT; k++)
            tasks[i][k] = (struct task_list_item){.number = i * CHUNK_TASK_COUNT + k + 1, .priority = i};
        transient_name("sim", i, sim_wall_ms(sim) + TRANSIENT_SPAN_MS_MAX, names[i]);
        job.name = names[i];
        job.batch.items = tasks[i];
        scenario_define(sim->nodes[0], &job);
        scenario_run_now(sim->nodes[0], names[i]);
    }
}

static void keep_batch(const struct control_reply *reply, void *batch)
{
    if (reply->kind == CONTROL_REPLY_BATCH)
        *(struct control_batch *)batch = reply->is.batch;
}

static struct control_batch progress(struct sim *sim)
{
    struct control_batch batch = {0};
    scenario_request(scenario_other(sim, NULL),
                     &(struct control_request){.kind = CONTROL_BATCHES, .job = "main/sim"}, keep_batch,
                     &batch);
    return batch;
}

static void end_with_all_ok(struct sim *sim, size_t repeat_count)
{
    assert_int_equal(progress(sim).ok_count, TASK_COUNT);
    assert_int_equal(sim->check->start_count, TASK_COUNT + repeat_count);
    scenario_end(sim);
}

static void quiet_fleet_works_in_order_and_ends_as_predicted(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 5, BEGIN);
    sim_run(sim, MINUTES(10));
    submit(sim, (struct sim_job){.work = {"for=10000"}}, CHUNK_COUNT);
    sim_run(sim, SECONDS(36));
    const struct control_batch midway = progress(sim);
    assert_int_equal(midway.running_count, 5);
    assert_int_equal(scenario_starts(sim, names[1]), CHUNK_TASK_COUNT);
    assert_int_equal(scenario_starts(sim, names[0]), 0);
    sim_run(sim, SECONDS(50));
    assert_in_range(progress(sim).ended_ms, midway.predicted_end_ms - 10000, midway.predicted_end_ms + 10000);
    end_with_all_ok(sim, 0);
}

static void tasks_on_workers_that_are_not_asked_count_as_running(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(1, 1, TASK_COUNT - 3, BEGIN);
    sim_run(sim, SECONDS(15));
    submit(sim, (struct sim_job){.workers = DEFINITION_WORKERS_YES, .work = {"for=20000"}}, CHUNK_COUNT);
    sim_run(sim, SECONDS(15));
    assert_int_equal(sim->check->start_count, sim->node_count);
    assert_int_equal(progress(sim).running_count, sim->node_count);
    assert_int_equal(progress(sim).waiting_count, 2);
    sim_run(sim, SECONDS(40));
    end_with_all_ok(sim, 0);
}

static void busy_node_gets_no_task(void **state)
{
    (void)state;
    for (size_t i = 0; i < 3; i++) { // one of them is the owner
        struct sim *sim = scenario_begin(2, 3, BEGIN);
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "hog",
                                                         .at_ms = sim_wall_ms(sim) + 9000,
                                                         .node = sim->nodes[i]->identity->name,
                                                         .demand = sim->nodes[i]->capacity,
                                                         .work = {"for=3600000"}});
        sim_run(sim, SECONDS(20));
        submit(sim, (struct sim_job){.work = {"for=1000"}}, CHUNK_COUNT);
        sim_run(sim, SECONDS(30));
        end_with_all_ok(sim, 1);
    }
}

static void death_of_any_node_repeats_only_its_task(void **state)
{
    (void)state;
    for (size_t i = 0; i < 4; i++) {
        struct sim *sim = scenario_begin(3, 4, BEGIN);
        sim_run(sim, MINUTES(1));
        submit(sim, (struct sim_job){.work = {"for=10000"}}, CHUNK_COUNT);
        sim_run(sim, SECONDS(26));
        sim_node_power_cut(sim->nodes[i]);
        sim_run(sim, SECONDS(140));
        assert_int_equal(progress(sim).status, LEDGER_OK);
        sim_node_switch_on(sim->nodes[i]);
        sim_run(sim, MINUTES(1));
        end_with_all_ok(sim, 1);
    }
}

static void disturb(struct sim *sim)
{
    const size_t number = sim_random(sim, 4);
    struct sim_node *owner = scenario_owner(sim, names[0]);
    struct sim_node *node = owner && sim_random(sim, 2) ? owner : sim->nodes[number];
    const uint64_t kind = sim_random(sim, 4), for_ms = sim_random(sim, SECONDS(25));
    if (kind == 0) {
        sim_node_kill_network(node);
    } else if (kind == 1) {
        sim_node_power_cut(node);
        sim_run(sim, for_ms);
        sim_node_switch_on(node);
    } else if (kind == 2) {
        sim_node_sleep(node);
        sim_run(sim, for_ms);
        sim_node_wake(node);
    } else {
        scenario_partition(sim, 1U << number, 15U & ~(1U << number));
        sim_run(sim, for_ms);
        sim_net_heal_all(sim);
    }
}

static void every_task_ends_under_random_faults(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct sim *sim = scenario_begin(seed, 4, BEGIN);
        submit(sim, (struct sim_job){.work = {"for=2000", "spread=9000"}}, CHUNK_COUNT);
        for (int i = 0; i < 4; i++) {
            sim_run(sim, SECONDS(2) + sim_random(sim, SECONDS(12)));
            disturb(sim);
        }
        sim_run(sim, MINUTES(2));
        const struct control_batch batch = progress(sim);
        assert_int_equal(batch.ok_count + batch.failed_count, TASK_COUNT);
        assert_in_range(batch.failed_count, 0, 2); // lost with two nodes
        scenario_end(sim);
    }
}

static void batch_continues_after_a_day_without_power(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(4, 2, BEGIN);
    submit(sim, (struct sim_job){.work = {"for=10000"}}, CHUNK_COUNT);
    sim_run(sim, SECONDS(56));
    for (size_t i = 0; i < 2; i++)
        sim_node_power_cut(sim->nodes[i]);
    sim_run(sim, HOURS(30));
    for (size_t i = 0; i < 2; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, MINUTES(5));
    end_with_all_ok(sim, 2);
}

static void cancel_holds_after_a_failover(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 3, BEGIN);
    sim_run(sim, MINUTES(1));
    submit(sim, (struct sim_job){.work = {"for=600000"}}, CHUNK_COUNT);
    sim_run(sim, SECONDS(9));
    sim_node_power_cut(scenario_owner(sim, names[0]));
    for (size_t i = 0; i < CHUNK_COUNT; i++)
        scenario_cancel(scenario_other(sim, NULL), names[i]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(progress(sim).status, LEDGER_CANCELLED);
    assert_int_equal(sim->check->start_count, 3);
    scenario_end(sim);
}

static void peer_feeds_workers_and_waits_for_their_return(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(6, 1, 2, BEGIN);
    sim_run(sim, MINUTES(1));
    submit(sim,
           (struct sim_job){.workers = DEFINITION_WORKERS_YES,
                            .not_node = sim->nodes[0]->identity->name,
                            .work = {"for=10000"}},
           CHUNK_COUNT);
    sim_run(sim, SECONDS(26));
    assert_int_equal(progress(sim).running_count, 2);
    for (size_t i = 1; i < 3; i++)
        sim_node_power_cut(sim->nodes[i]);
    sim_run(sim, MINUTES(15));
    for (size_t i = 1; i < 3; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, MINUTES(5));
    // A task is lost if its second node died too.
    assert_in_range(progress(sim).failed_count, 0, 2);
    assert_int_equal(progress(sim).ok_count + progress(sim).failed_count, TASK_COUNT);
    scenario_end(sim);
}

static void missing_chunk_keeps_the_batch_open(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(7, 1, BEGIN);
    submit(sim, (struct sim_job){.work = {"for=10"}}, 1);
    sim_run(sim, SECONDS(20));
    const struct control_batch batch = progress(sim);
    assert_int_equal(batch.ok_count, CHUNK_TASK_COUNT);
    assert_int_equal(batch.missing_count, CHUNK_TASK_COUNT);
    assert_int_equal(batch.status, LEDGER_OPEN);
    scenario_end(sim);
}

static void serial_batch_runs_in_order(void **state)
{
    (void)state;
    for (uint32_t retries = 0; retries < 2; retries++) {
        struct sim *sim = scenario_begin(21, 3, BEGIN);
        submit(sim,
               (struct sim_job){.work = {"for=300", retries ? "fails=1" : NULL},
                                .retry_times = retries,
                                .retry_delay_ms = 1000,
                                .group = {.name = "tape", .limit = 1}},
               CHUNK_COUNT);
        sim_run(sim, SECONDS(retries ? 150 : 40));
        for (size_t i = 0; i < sim->check->start_count; i++)
            assert_int_equal(spread_task_of(&sim->check->starts[i].target).number,
                             i / (retries + 1) % CHUNK_TASK_COUNT + 1);
        end_with_all_ok(sim, retries ? TASK_COUNT : 0);
    }
}

static void change(struct sim *sim, size_t chunk, struct task_change tasks, int64_t until_ms)
{
    const struct sim_record record = sim_job_change_tasks(sim, names[chunk], tasks, until_ms);
    assert_int_equal(sim_client_put(sim, scenario_other(sim, NULL), record), SIM_PUT_ADDED);
}

static void change_all(struct sim *sim, enum task_change_kind kind, int64_t until_ms)
{
    for (size_t i = 0; i < CHUNK_COUNT; i++)
        change(sim, i, (struct task_change){kind, 1, CHUNK_TASK_COUNT, 0}, until_ms);
}

static void changes_of_tasks_hold_under_random_faults(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct sim *sim = scenario_begin(seed, 4, BEGIN);
        sim_run(sim, SECONDS(20));
        submit(sim, (struct sim_job){.work = {"for=5000"}}, CHUNK_COUNT);
        sim_run(sim, SECONDS(3));
        change_all(sim, TASK_CHANGE_PAUSE, 0);
        sim_run(sim, SECONDS(10));
        const size_t start_count = sim->check->start_count;
        disturb(sim);
        sim_run(sim, SECONDS(5));
        change(sim, 0, (struct task_change){TASK_CHANGE_CANCEL, 3, 5, 0}, 0);
        change(sim, 0, (struct task_change){TASK_CHANGE_PRIORITY, 9, 9, 90}, 0);
        disturb(sim);
        sim_run(sim, SECONDS(40));
        assert_int_equal(sim->check->start_count, start_count);
        assert_int_equal(progress(sim).paused_count, TASK_COUNT - start_count - 3);
        change_all(sim, TASK_CHANGE_RESUME, 0);
        sim_run(sim, SECONDS(8));
        assert_true(scenario_starts(sim, names[0]) >= 1 && scenario_starts(sim, names[1]) < CHUNK_TASK_COUNT);
        sim_run(sim, SECONDS(60));
        assert_int_equal(progress(sim).cancelled_count, 3);
        assert_int_equal(progress(sim).ok_count, TASK_COUNT - 3);
        assert_int_equal(sim->check->start_count, TASK_COUNT - 3);
        scenario_end(sim);
    }
}

static void claimed_tasks_and_retries_outlast_a_pause_of_a_day(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(8, 1, BEGIN);
    submit(sim, (struct sim_job){.work = {"for=1000", "fails=1"}, .retry_times = 1, .retry_delay_ms = 5000},
           CHUNK_COUNT);
    sim_run(sim, SECONDS(4));
    change_all(sim, TASK_CHANGE_PAUSE, sim_wall_ms(sim) + (int64_t)HOURS(30));
    sim_run(sim, SECONDS(10));
    const size_t start_count = sim->check->start_count;
    sim_node_sleep(sim->nodes[0]);
    sim_run(sim, HOURS(30) - MINUTES(1));
    sim_node_wake(sim->nodes[0]);
    sim_run(sim, SECONDS(40));
    assert_int_equal(sim->check->start_count, start_count);
    sim_run(sim, MINUTES(2));
    end_with_all_ok(sim, TASK_COUNT);
}

static void count_waiting_retries(const struct control_reply *reply, void *count)
{
    *(size_t *)count += reply->kind == CONTROL_REPLY_BATCH_TASK &&
                        reason_code(reply->is.batch_task.reason) == REASON_WAITS_FOR_RETRY;
}

static void task_says_that_it_waits_for_a_retry(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(8, 1, BEGIN);
    size_t count = 0;
    submit(sim, (struct sim_job){.work = {"for=1000", "fails=1"}, .retry_times = 1, .retry_delay_ms = 60000},
           1);
    sim_run(sim, SECONDS(10));
    scenario_request(sim->nodes[0],
                     &(struct control_request){.kind = CONTROL_BATCHES, .job = "main/sim", .tasks = true},
                     count_waiting_retries, &count);
    assert_int_not_equal(count, 0);
    scenario_end(sim);
}

static void count_failed_batches(const struct control_reply *reply, void *count)
{
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.finding_count; i++)
        *(size_t *)count += reason_code(reply->is.status.findings[i].text) == REASON_FINDING_BATCH_FAILED;
}

static void every_node_gets_counts_without_records(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 5, BEGIN);
    sim_run(sim, MINUTES(1));
    submit(sim, (struct sim_job){.work = {"for=100", "fails=1"}}, CHUNK_COUNT);
    sim_run(sim, SECONDS(40));
    for (size_t i = 0; i < sim->node_count; i++) {
        struct sim_node *node = sim->nodes[i];
        struct control_batch batch = {0};
        const uint64_t before_bytes = sim_inspect_received_bytes(node, MESSAGE_REPLY);
        scenario_request(node, &(struct control_request){.kind = CONTROL_BATCHES}, keep_batch, &batch);
        assert_int_equal(batch.failed_count, TASK_COUNT);
        assert_in_range(sim_inspect_received_bytes(node, MESSAGE_REPLY) - before_bytes, 0, 1000);
    }
    scenario_end(sim);
}

static void status_reports_a_failed_batch_when_any_node_has_just_died(void **state)
{
    (void)state;
    for (size_t i = 0; i < 3; i++) {
        struct sim *sim = scenario_begin(1, 3, BEGIN);
        size_t count = 0;
        submit(sim, (struct sim_job){.work = {"for=100", "fails=1"}}, CHUNK_COUNT);
        sim_run(sim, SECONDS(40));
        sim_node_power_cut(sim->nodes[i]);
        scenario_request(scenario_other(sim, NULL), &(struct control_request){.kind = CONTROL_STATUS},
                         count_failed_batches, &count);
        assert_int_equal(count, 1);
        assert_int_equal(progress(sim).failed_count, TASK_COUNT);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(quiet_fleet_works_in_order_and_ends_as_predicted),
        cmocka_unit_test(tasks_on_workers_that_are_not_asked_count_as_running),
        cmocka_unit_test(every_node_gets_counts_without_records),
        cmocka_unit_test(status_reports_a_failed_batch_when_any_node_has_just_died),
        cmocka_unit_test(busy_node_gets_no_task),
        cmocka_unit_test(death_of_any_node_repeats_only_its_task),
        cmocka_unit_test(every_task_ends_under_random_faults),
        cmocka_unit_test(batch_continues_after_a_day_without_power),
        cmocka_unit_test(cancel_holds_after_a_failover),
        cmocka_unit_test(task_says_that_it_waits_for_a_retry),
        cmocka_unit_test(peer_feeds_workers_and_waits_for_their_return),
        cmocka_unit_test(missing_chunk_keeps_the_batch_open),
        cmocka_unit_test(serial_batch_runs_in_order),
        cmocka_unit_test(changes_of_tasks_hold_under_random_faults),
        cmocka_unit_test(claimed_tasks_and_retries_outlast_a_pause_of_a_day),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
