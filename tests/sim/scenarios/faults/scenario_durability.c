// scenario_durability.c - power cuts, reboots and slow disks during a run: what is repeated, what is listed
// as a duplicate, what output survives, and when the poison-job guard acts.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect_job.h"

#define BEGIN "2026-09-22 10:00:20"
#define DUE   "2026-09-22 10:01:00"

static bool has_started(struct sim *sim, void *count)
{
    return sim->check->start_count >= *(size_t *)count;
}

// Runs the simulation until the next start, and returns its node.
static struct sim_node *await_start(struct sim *sim)
{
    size_t count = sim->check->start_count + 1;
    (void)scenario_wait(sim, has_started, &count, MINUTES(2));
    return sim->nodes[sim->check->starts[count - 1].node];
}

static void switch_all_on(struct sim *sim)
{
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
}

// Runs the simulation, and restores the power of each machine within 10 s.
static void run_with_reboots(struct sim *sim, uint64_t for_ms)
{
    for (uint64_t ms = 0; ms < for_ms; ms += SECONDS(10)) {
        sim_run(sim, SECONDS(10));
        switch_all_on(sim);
    }
}

// Returns the number of rows of `runs --duplicates`.
static size_t listed(struct sim_node *node, const char *job)
{
    const struct control_request request = {
        .kind = CONTROL_RUNS, .job = job, .limit = 100, .duplicates = true};
    struct sim_answer *answer = sim_client_request(node->sim, node, &request);
    size_t count = answer->count;
    sim_answer_free(answer);
    return count;
}

static size_t count_warnings(const struct sim *sim, const char *name)
{
    size_t count = 0;
    for (size_t i = 0; i < sim->node_count; i++)
        count += sim_inspect_has_job(sim->nodes[i], name) && sim_inspect_job(sim->nodes[i], name).has_warning;
    return count;
}

static void job_that_cuts_its_power_is_repeated_only_as_allowed(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct sim *sim = scenario_begin(seed, 1, BEGIN);
        bool reports = seed % 2;
        const struct sim_job job = {.name = "relay",
                                    .at_ms = scenario_time(DUE),
                                    .on_lost = reports ? DEFINITION_ON_LOST_REPORT : DEFINITION_ON_LOST_RERUN,
                                    .work = {"for=1", "deadly"}};
        scenario_define(sim->nodes[0], &job);
        run_with_reboots(sim, MINUTES(5));
        assert_int_equal(scenario_starts(sim, "relay"), reports ? 1 : 3);
        assert_int_equal(listed(sim->nodes[0], "main/relay"), reports ? 0 : 3);
        scenario_all(sim->nodes[0], "relay", LEDGER_LOST);
        scenario_end(sim);
    }
}

static void boot_loop_ends_after_three_crashes(void **state)
{
    (void)state;
    static const struct definition_trigger boot = {.kind = DEFINITION_BOOT};
    const struct sim_job jobs[] = {
        {.name = "relay", .every_ms = SECONDS(1)},
        {.name = "relay", .every_ms = SECONDS(30), .on_lost = DEFINITION_ON_LOST_REPORT},
        {.name = "relay", .waits = &boot, .spread = DEFINITION_SPREAD_ALL}};
    for (size_t i = 0; i < COUNT_OF(jobs); i++) {
        struct sim *sim = scenario_begin(7 + i, 1, BEGIN);
        struct sim_job job = jobs[i];
        job.work[0] = "for=1";
        job.work[1] = "deadly";
        scenario_define(sim->nodes[0], &job);
        sim_node_power_cut(sim->nodes[0]);
        run_with_reboots(sim, MINUTES(6));
        assert_int_equal(scenario_starts(sim, "relay"), 3);
        scenario_end(sim);
    }
}

// The machine stays up, as when a job brings down the container that the agent runs in.
static void job_that_kills_its_agent_is_stopped_after_three_deaths(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(10, 1, BEGIN);
    const struct sim_job job = {.name = "relay", .every_ms = SECONDS(10), .work = {"for=9000"}};
    scenario_define(sim->nodes[0], &job);
    for (size_t deaths = 0, s = 0; s < 180; s++) {
        sim_run(sim, SECONDS(1));
        if (scenario_starts(sim, "relay") == deaths)
            continue;
        deaths = scenario_starts(sim, "relay");
        sim_node_kill(sim->nodes[0]);
        sim_node_start(sim->nodes[0]);
    }
    assert_int_equal(scenario_starts(sim, "relay"), 3);
    scenario_end(sim);
}

static void rerun_after_a_death_is_listed_before_the_node_returns(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(11, 5, BEGIN);
    const struct sim_job job = {.name = "once", .at_ms = scenario_time(DUE), .work = {"for=5000"}};
    scenario_define(sim->nodes[0], &job);
    struct sim_node *first = await_start(sim);
    sim_node_power_cut(first);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "once"), 2);
    assert_int_equal(listed(scenario_other(sim, first), "main/once"), 2);
    run_with_reboots(sim, MINUTES(1));
    assert_int_equal(listed(first, "main/once"), 2);
    scenario_end(sim);
}

static void claim_that_never_started_is_no_duplicate(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(12, 3, BEGIN);
    const struct sim_job job = {.name = "once", .at_ms = scenario_time(DUE), .work = {"for=5000"}};
    scenario_define(sim->nodes[0], &job);
    scenario_until(sim, "2026-09-22 10:00:59");
    struct sim_node *owner = scenario_owner(sim, "once");
    sim_node_power_cut(owner);
    sim_run(sim, MINUTES(1));
    run_with_reboots(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "once"), 1);
    assert_int_equal(listed(owner, "main/once"), 0);
    scenario_end(sim);
}

static void repeat_of_a_failed_run_is_listed_but_its_retry_is_not(void **state)
{
    (void)state;
    for (int is_cut = 0; is_cut < 2; is_cut++) {
        struct sim *sim = scenario_begin(13, 3, BEGIN);
        const struct sim_job job = {.name = "once",
                                    .at_ms = scenario_time(DUE),
                                    .retry_times = !is_cut,
                                    .work = {"for=2000", "fails=1"}};
        scenario_define(sim->nodes[0], &job);
        struct sim_node *first = await_start(sim);
        if (is_cut)
            scenario_partition(sim, 1u << first->index, 7u & ~(1u << first->index));
        sim_run(sim, MINUTES(1));
        sim_net_heal_all(sim);
        sim_run(sim, MINUTES(1));
        assert_int_equal(scenario_starts(sim, "once"), 2);
        assert_int_equal(listed(first, "main/once"), is_cut ? 2 : 0);
        scenario_end(sim);
    }
}

static void orderly_shutdowns_do_not_trip_the_guard(void **state)
{
    (void)state;
    for (uint64_t seed = 21; seed < 25; seed++) {
        struct sim *sim = scenario_begin(seed, 5, BEGIN);
        const struct sim_job job = {.name = "report", .every_ms = SECONDS(20), .work = {"for=15000"}};
        scenario_define(sim->nodes[0], &job);
        for (int i = 0; i < 2; i++) {
            struct sim_node *node = await_start(sim);
            sim_run(sim, SECONDS(1));
            sim_node_shut_down(node);
        }
        if (seed % 2)
            switch_all_on(sim);
        size_t before = scenario_starts(sim, "report");
        sim_run(sim, SECONDS(120));
        assert_true(scenario_starts(sim, "report") >= before + 5);
        assert_int_equal(count_warnings(sim, "main/report"), 0);
        scenario_end(sim);
    }
}

// Two nodes that fall silent one after the other look like victims of the job until they answer again.
static void guard_lifts_when_partitions_heal(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(31, 5, BEGIN);
    const struct sim_job job = {.name = "report", .every_ms = MINUTES(1), .work = {"for=50000"}};
    scenario_define(sim->nodes[0], &job);
    for (int i = 0; i < 2; i++) {
        unsigned node = 1u << await_start(sim)->index;
        sim_run(sim, SECONDS(1));
        scenario_partition(sim, node, 31u & ~node);
    }
    sim_run(sim, MINUTES(2));
    assert_int_equal(count_warnings(sim, "main/report"), 1);
    sim_net_heal_all(sim);
    sim_run(sim, SECONDS(40));
    assert_int_equal(count_warnings(sim, "main/report"), 0);
    size_t before = scenario_starts(sim, "report");
    sim_run(sim, MINUTES(3));
    assert_int_equal(scenario_starts(sim, "report"), before + 3);
    scenario_end(sim);
}

static void one_partition_during_a_sharded_run_does_not_trip_the_guard(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(32, 5, BEGIN);
    const struct sim_job job = {.name = "shards",
                                .every_ms = MINUTES(1),
                                .parts = {.kind = SPREAD_SHARDS, .count = 10},
                                .on_lost = DEFINITION_ON_LOST_REPORT,
                                .work = {"for=20000"}};
    scenario_define(sim->nodes[0], &job);
    (void)await_start(sim);
    sim_run(sim, SECONDS(3));
    unsigned owner = 1u << scenario_owner(sim, "shards")->index;
    scenario_partition(sim, owner, 31u & ~owner);
    sim_run(sim, MINUTES(2));
    assert_int_equal(count_warnings(sim, "main/shards"), 0);
    scenario_end(sim);
}

// Asserts that the answer to a `logs` request is the simulated job's output, byte for byte.
static void assert_whole(const struct sim_answer *answer, uint64_t size_bytes)
{
    uint64_t at = 0;
    assert_true(answer->is_done);
    assert_int_equal(answer->exit_status, 0);
    for (size_t i = 0; i < answer->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply;
        sim_answer_get(answer, i, &arena, &reply);
        assert_int_equal(reply.is.log.offset, at);
        for (size_t k = 0; k < reply.is.log.data.size; k++, at++)
            assert_int_equal(reply.is.log.data.data[k], at % 64 == 63 ? '\n' : 'a' + at % 26);
    }
    assert_int_equal(at, size_bytes);
}

// The disk stalls and the network process dies, either during the run or just after its end.
static void output_survives_a_stalled_disk_and_a_crash(void **state)
{
    (void)state;
    const struct control_request request = {.kind = CONTROL_LOGS, .job = "main/talk"};
    const struct control_request follow = {.kind = CONTROL_LOGS, .job = "main/talk", .follow = true};
    for (uint64_t stall_s = 5; stall_s <= 9; stall_s += 2) {
        struct sim *sim = scenario_begin(40 + stall_s, 3, BEGIN);
        const struct sim_job job = {
            .name = "talk", .at_ms = scenario_time(DUE), .work = {"for=8000", "say=400"}};
        scenario_define(sim->nodes[0], &job);
        struct sim_node *node = await_start(sim);
        const struct sim_disk healthy = node->disk;
        sim_run(sim, 500);
        node->disk.min_ms = node->disk.max_ms = MINUTES(1);
        sim_run(sim, SECONDS(stall_s));
        sim_node_kill_network(node);
        node->disk.min_ms = healthy.min_ms;
        node->disk.max_ms = healthy.max_ms;
        sim_run(sim, MINUTES(1));
        for (size_t i = 0; i < sim->node_count; i++) {
            struct sim_answer *answer = sim_client_request(sim, sim->nodes[i], i ? &request : &follow);
            assert_whole(answer, 400);
            sim_answer_free(answer);
        }
        scenario_end(sim);
    }
}

static void followers_get_all_of_the_output(void **state)
{
    (void)state;
    const struct control_request follow = {.kind = CONTROL_LOGS, .job = "main/talk", .follow = true};
    struct sim *sim = scenario_begin(51, 3, BEGIN);
    const struct sim_job job = {.name = "talk", .at_ms = scenario_time(DUE), .work = {"for=400", "say=400"}};
    struct sim_answer *answers[40];
    scenario_define(sim->nodes[0], &job);
    (void)await_start(sim);
    sim_run(sim, 100);
    for (size_t i = 0; i < COUNT_OF(answers); i++) {
        answers[i] = sim_client_send(sim, sim->nodes[i % 3], &follow);
        sim_run(sim, 8);
    }
    sim_run(sim, SECONDS(10));
    for (size_t i = 0; i < COUNT_OF(answers); i++) {
        assert_whole(answers[i], 400);
        sim_client_hang_up(sim, answers[i]);
    }
    scenario_end(sim);
}

static bool writes_series(struct sim *sim, void *context)
{
    (void)context;
    for (const struct request *request = sim->nodes[0]->disk.in_flight.first; request;
         request = request->next)
        if (request->write.joins_previous)
            return true;
    return false;
}

// Cuts the power when only `count` of the ledger records in flight are stored. Returns false if those are
// all.
static bool tear_series(struct sim_node *node, size_t count)
{
    struct request_list stored = {0};
    while (node->disk.in_flight.first && count) {
        count -= node->disk.in_flight.first->write.kind == EFFECT_WRITE_LEDGER;
        request_add(&stored, request_pop(&node->disk.in_flight));
    }
    const bool is_torn = writes_series(node->sim, NULL);
    request_drop_all(&node->disk.in_flight);
    request_drop_all(&node->disk.queued);
    request_move(&stored, &node->disk.in_flight);
    sim_disk_flush(&node->disk);
    sim_node_power_cut(node);
    return is_torn;
}

// A full disk stores the records of one step in several transactions. The node has no replica, and catches up
// on due times before, in and after a blackout.
static void power_cut_between_the_records_of_a_step_hides_no_due_time(void **state)
{
    (void)state;
    static const enum definition_catch_up policies[] = {DEFINITION_CATCH_UP_LAST, DEFINITION_CATCH_UP_ALL};
    for (size_t i = 0; i < COUNT_OF(policies); i++) {
        bool is_torn = true;
        for (size_t count = 1; is_torn; count++) {
            struct sim *sim = scenario_begin(1, 1, BEGIN);
            struct sim_node *node = sim->nodes[0];
            scenario_define(node, &(struct sim_job){.name = "poll",
                                                    .every_ms = MINUTES(1),
                                                    .catch_up = policies[i],
                                                    .blackout_minute = 4,
                                                    .blackout_ms = MINUTES(2)});
            sim_run(sim, MINUTES(1));
            sim_node_power_cut(node);
            sim_run(sim, MINUTES(7));
            sim_node_switch_on(node);
            (void)scenario_wait(sim, writes_series, NULL, MINUTES(2));
            is_torn = tear_series(node, count);
            sim_node_switch_on(node);
            sim_run(sim, MINUTES(3));
            assert_true(scenario_count(node, "poll", LEDGER_SKIPPED) >= 2);
            scenario_end(sim);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(job_that_cuts_its_power_is_repeated_only_as_allowed),
        cmocka_unit_test(boot_loop_ends_after_three_crashes),
        cmocka_unit_test(job_that_kills_its_agent_is_stopped_after_three_deaths),
        cmocka_unit_test(rerun_after_a_death_is_listed_before_the_node_returns),
        cmocka_unit_test(claim_that_never_started_is_no_duplicate),
        cmocka_unit_test(repeat_of_a_failed_run_is_listed_but_its_retry_is_not),
        cmocka_unit_test(orderly_shutdowns_do_not_trip_the_guard),
        cmocka_unit_test(guard_lifts_when_partitions_heal),
        cmocka_unit_test(one_partition_during_a_sharded_run_does_not_trip_the_guard),
        cmocka_unit_test(output_survives_a_stalled_disk_and_a_crash),
        cmocka_unit_test(power_cut_between_the_records_of_a_step_hides_no_due_time),
        cmocka_unit_test(followers_get_all_of_the_output),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
