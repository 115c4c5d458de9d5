// scenario_clock_steps_before_start.c - the clock is set while a run waits for its turn, its runner or its
// votes.
#include "tests/sim/scenarios/faults/staged_faults.h"

#include "tests/sim/world/sim_votes.h"

static const struct definition_trigger ON_GO = {.kind = DEFINITION_EVENT, .name = "main/go"};
static const int64_t TWO_MONTHS_MS = HOURS(60 * 24);

static struct sim *begin(size_t node_count, const struct sim_job *job)
{
    struct sim *sim = scenario_begin(1, node_count, AT("10:00:00"));
    scenario_define(sim->nodes[0], job);
    sim_run(sim, SECONDS(10));
    return sim;
}

static void start_is_repeated_if_the_clock_goes_back_before_the_runner_checks_it(void **state)
{
    (void)state;
    struct sim *sim = begin(1, &(struct sim_job){.name = "work", .every_ms = MINUTES(1)});
    await_start_request(sim, MINUTES(1));
    sim_node_step_clock(sim->nodes[0], -(int64_t)SECONDS(20));
    sim_run(sim, SECONDS(15));
    assert_int_equal(scenario_starts(sim, "work"), 0);
    sim_run(sim, SECONDS(15));
    assert_int_equal(scenario_starts(sim, "work"), 1);
    assert_int_equal(count_runs(sim->nodes[0], LEDGER_OK), 1);
    scenario_end(sim);
}

// --- due times that pile up after their claim ---

// Its due times are claimed ten seconds at a time.
static const struct sim_job FREQUENT = {.name = "work",
                                        .every_ms = SECONDS(2),
                                        .catch_up = DEFINITION_CATCH_UP_ALL,
                                        .catch_up_within_ms = HOURS(1),
                                        .work = {"for=300"}};

// Sets the clock forward, `after_ms` after a start, to just past the second due time from there. Repeats that
// at each position in a block of claims.
static void expect_all_due_times_to_run(const struct sim_job *job, uint64_t after_ms)
{
    for (uint64_t position = 0; position < 5; position++) {
        struct sim *sim = begin(1, job);
        sim_run(sim, position * job->every_ms);
        struct sim_node *node = await_start(sim, SECONDS(5));
        const int64_t second_ms = sim_check_last_start(sim, "work")->due_ms + 2 * (int64_t)job->every_ms;
        sim_run(sim, after_ms);
        sim_node_step_clock(node, second_ms + 1 - sim_node_wall_ms(node));
        sim_run(sim, SECONDS(20));
        scenario_all(node, "work", LEDGER_OK);
        scenario_end(sim);
    }
}

static void punctual_due_time_waits_for_one_that_was_held_back(void **state)
{
    (void)state;
    expect_all_due_times_to_run(&FREQUENT, SECONDS(1));
}

// Lateness counts from the due time, also if the start was planned for later.
static void postponed_due_time_waits_for_a_punctual_run_once_the_next_has_come(void **state)
{
    (void)state;
    struct sim_job job = FREQUENT;
    job.jitter_ms = SECONDS(1);
    expect_all_due_times_to_run(&job, 100);
}

// --- causes that expire by a wrong clock ---

static const struct sim_job ON_N1 = {.name = "work", .waits = &ON_GO, .node = "n1", .work = {"for=5000"}};

enum { CAUSE_COUNT = 3 }; // one runs at once; a run request and an event wait

// Lets n1, which is cut off, take an event and a run request for expired while a pause holds them.
static struct sim *begin_with_false_expiry(size_t node_count)
{
    struct sim *sim = begin(node_count, &ON_N1);
    struct sim_node *owner = sim->nodes[0];
    for (size_t i = 0; i < CAUSE_COUNT; i++)
        submit(owner, i % 2 ? sim_job_run_within(sim, "work", HOURS(1)) : sim_job_emit(sim, "go", HOURS(1)));
    sim_run(sim, SECONDS(2));
    scenario_pause(owner, "work");
    sim_run(sim, SECONDS(10));
    sim_net_isolate(sim, 0);
    sim_node_power_cut(owner);
    sim_node_step_clock(owner, TWO_MONTHS_MS);
    sim_node_switch_on(owner);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "work"), 1);
    assert_int_equal(count_runs(owner, LEDGER_MISSED), CAUSE_COUNT - 1);
    return sim;
}

static void expect_all_causes_to_run(struct sim_node *node)
{
    scenario_resume(node, "work");
    sim_run(node->sim, MINUTES(1));
    assert_int_equal(scenario_starts(node->sim, "work"), CAUSE_COUNT);
    assert_int_equal(count_runs(node, LEDGER_OK), CAUSE_COUNT);
    scenario_end(node->sim);
}

static void false_expiry_from_a_peer_stops_no_run(void **state)
{
    (void)state;
    struct sim *sim = begin_with_false_expiry(3);
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(1));
    struct sim_job job = ON_N1;
    job.node = "n2";
    scenario_define(sim->nodes[1], &job);
    sim_run(sim, SECONDS(10));
    expect_all_causes_to_run(sim->nodes[1]);
}

static void false_expiry_on_disk_stops_no_run(void **state)
{
    (void)state;
    struct sim *sim = begin_with_false_expiry(1);
    sim_node_step_clock(sim->nodes[0], -TWO_MONTHS_MS);
    sim_run(sim, MINUTES(1));
    expect_all_causes_to_run(sim->nodes[0]);
}

// The event has no claim yet, so the false expiry is the first record of its run.
static void run_after_a_false_expiry_is_listed_at_its_real_time(void **state)
{
    (void)state;
    struct definition_trigger debounced = ON_GO;
    debounced.quiet_ms = MINUTES(3);
    struct sim *sim = begin(1, &(struct sim_job){.name = "work", .waits = &debounced});
    struct sim_node *node = sim->nodes[0];
    submit(node, sim_job_emit(sim, "go", HOURS(1)));
    sim_run(sim, SECONDS(10));
    sim_node_step_clock(node, TWO_MONTHS_MS);
    sim_run(sim, MINUTES(1));
    assert_int_equal(count_runs(node, LEDGER_MISSED), 1);
    sim_node_step_clock(node, -TWO_MONTHS_MS);
    sim_run(sim, MINUTES(3));
    assert_int_equal(scenario_starts(sim, "work"), 1);
    assert_int_equal(count_runs(node, LEDGER_OK), 1);
    scenario_end(sim);
}

// --- at-most-once runs ---

// Starts three nodes that all vote.
static struct sim *begin_with_voters(const struct sim_job *job)
{
    struct sim *sim = scenario_begin(1, 3, AT("10:00:00"));
    submit(sim->nodes[0], sim_votes_sign_list(sim->nodes[0], 7, false));
    scenario_until(sim, AT("10:00:50"));
    scenario_define(sim->nodes[0], job);
    sim_run(sim, SECONDS(10));
    return sim;
}

// The run that n2 began too early must neither hold up the attempt that n1 sends, nor start without n1.
static void early_run_gives_way_to_an_attempt_from_the_new_owner(void **state)
{
    (void)state;
    struct sim_job job = {.name = "work",
                          .every_ms = HOURS(1),
                          .anchor_ms = MINUTES(3),
                          .prefer = "n2",
                          .guarantee = DEFINITION_AT_MOST_ONCE,
                          .work = {"for=100"}};
    struct sim *sim = begin_with_voters(&job);
    struct sim_node *early = sim->nodes[1];
    sim_node_step_clock(early, SECONDS(50));
    sim_run(sim, SECONDS(10));
    sim->net->min_ms = sim->net->max_ms = 10;
    await_start_request(sim, MINUTES(2));
    sim_run(sim, 15); // the pre-vote has begun
    sim_node_step_clock(early, -(int64_t)SECONDS(50));
    sim_run(sim, SECONDS(10));
    job.prefer = "n1";
    scenario_define(sim->nodes[0], &job);
    submit(sim->nodes[0], sim_job_run_on(sim, "work", &early->identity->id));
    assert_ptr_equal(await_start(sim, SECONDS(15)), early);
    assert_ptr_equal(await_start(sim, MINUTES(1)), sim->nodes[0]);
    sim_run(sim, SECONDS(30));
    assert_int_equal(scenario_starts(sim, "work"), 2);
    assert_int_equal(count_runs(sim->nodes[0], LEDGER_OK), 2);
    scenario_end(sim);
}

// Starts a cron job that only n3 may run, and returns when n3 asks its runner for the start.
static struct sim *begin_start_on_n3(void)
{
    static int64_t due_ms;
    due_ms = scenario_time(AT("10:02:00"));
    struct sim *sim = begin_with_voters(&(struct sim_job){.name = "work",
                                                          .cron = "2 * * * *",
                                                          .due_ms = &due_ms,
                                                          .due_count = 1,
                                                          .node = "n3",
                                                          .guarantee = DEFINITION_AT_MOST_ONCE});
    await_start_request(sim, MINUTES(2));
    return sim;
}

static void run_that_collects_votes_waits_until_its_node_trusts_its_clock_again(void **state)
{
    (void)state;
    struct sim *sim = begin_start_on_n3();
    sim_net_block_tcp(sim, 2); // holds the votes up, but not the comparison of clocks
    sim_run(sim, 200);
    sim_node_step_clock(sim->nodes[2], MINUTES(10));
    sim_run(sim, SECONDS(8));
    sim_net_heal_all(sim);
    sim_run(sim, SECONDS(20));
    assert_int_equal(scenario_starts(sim, "work"), 0);
    sim_node_step_clock(sim->nodes[2], -(int64_t)MINUTES(10));
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "work"), 1);
    assert_int_equal(count_runs(sim->nodes[0], LEDGER_OK), 1);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(start_is_repeated_if_the_clock_goes_back_before_the_runner_checks_it),
        cmocka_unit_test(punctual_due_time_waits_for_one_that_was_held_back),
        cmocka_unit_test(postponed_due_time_waits_for_a_punctual_run_once_the_next_has_come),
        cmocka_unit_test(false_expiry_from_a_peer_stops_no_run),
        cmocka_unit_test(false_expiry_on_disk_stops_no_run),
        cmocka_unit_test(run_after_a_false_expiry_is_listed_at_its_real_time),
        cmocka_unit_test(early_run_gives_way_to_an_attempt_from_the_new_owner),
        cmocka_unit_test(run_that_collects_votes_waits_until_its_node_trusts_its_clock_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
