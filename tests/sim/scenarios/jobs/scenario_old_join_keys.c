// scenario_old_join_keys.c - joins whose keys outlive the results in memory, or the history on disk.
#include "tests/sim/world/scenario.h"

static const char *const A[] = {"main/a"}, *const B[] = {"main/b"}, *const BOTH[] = {"main/a", "main/b"};

static const struct definition_trigger AFTER_A = {.kind = DEFINITION_AFTER, .jobs = A, .job_count = 1};
static const struct definition_trigger AFTER_B = {.kind = DEFINITION_AFTER, .jobs = B, .job_count = 1};

static int64_t first_ms(void)
{
    return scenario_time("2026-09-22 10:01:00");
}

static struct definition_trigger by_window(uint64_t period_ms)
{
    return (struct definition_trigger){.kind = DEFINITION_AFTER,
                                       .jobs = BOTH,
                                       .job_count = 2,
                                       .all = true,
                                       .period_ms = period_ms,
                                       .anchor_ms = first_ms()};
}

static struct sim *begin(size_t node_count)
{
    struct sim *sim = scenario_begin(1, node_count, "2026-09-22 10:00:50");
    for (size_t i = 0; i < node_count; i++)
        sim->nodes[i]->disk.prunes = true;
    return sim;
}

// The job's anchor counts from first_ms().
static void define(struct sim *sim, struct sim_job job)
{
    job.anchor_ms += job.every_ms ? first_ms() : 0;
    scenario_define(sim->nodes[0], &job);
}

static void reboot_all(struct sim *sim)
{
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_power_cut(sim->nodes[i]);
    sim_run(sim, SECONDS(1));
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, SECONDS(20));
}

struct tally {
    enum ledger_status status;
    size_t count;
};

static void count_row(const struct control_reply *reply, void *context)
{
    struct tally *tally = context;
    if (reply->kind == CONTROL_REPLY_RUN && reply->is.run.status == tally->status)
        tally->count += (size_t)reply->is.run.count;
}

static size_t count_runs(struct sim_node *node, enum ledger_status status)
{
    struct tally tally = {.status = status};
    scenario_request(node, &(struct control_request){.kind = CONTROL_RUNS, .job = "main/join", .limit = 500},
                     count_row, &tally);
    return tally.count;
}

static void offer_of_open_keys_repeats_no_other_job(void **state)
{
    (void)state;
    const struct definition_trigger window = by_window(MINUTES(1));
    struct sim_job follower = {
        .name = "follower", .waits = &AFTER_A, .catch_up_within_ms = HOURS(24), .node = "n1"};
    struct sim *sim = begin(2);
    define(sim, (struct sim_job){.name = "a", .every_ms = MINUTES(1)});
    define(sim, (struct sim_job){.name = "b", .every_ms = MINUTES(1), .work = {"exit=1"}});
    define(sim, (struct sim_job){.name = "join", .waits = &window});
    define(sim, follower);
    sim_run(sim, MINUTES(150)); // more than a restart loads
    follower.node = "n2";       // whose runner has not seen the earlier starts
    define(sim, follower);
    sim_run(sim, SECONDS(5));
    reboot_all(sim);
    sim_run(sim, SECONDS(200));
    assert_int_equal(scenario_starts(sim, "follower"), scenario_starts(sim, "a"));
    scenario_end(sim);
}

static void run_with_a_day_old_result_fails_over(void **state)
{
    (void)state;
    const struct definition_trigger window = by_window(HOURS(72));
    struct sim *sim = begin(2);
    define(sim, (struct sim_job){.name = "a", .every_ms = HOURS(72)});
    define(sim, (struct sim_job){.name = "b", .every_ms = HOURS(72), .anchor_ms = HOURS(26) + SECONDS(400)});
    define(sim, (struct sim_job){.name = "join", .waits = &window, .work = {"for=300000"}});
    sim_run(sim, SECONDS(200));
    for (size_t i = 0; i < sim->node_count; i++) // cheaper than waiting
        sim_node_step_clock(sim->nodes[i], HOURS(26));
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "join"), 1);
    sim_node_power_cut(scenario_owner(sim, "join"));
    sim_run(sim, MINUTES(15));
    assert_int_equal(scenario_starts(sim, "join"), 2);
    scenario_end(sim);
}

static void check_second_start_after_a_reboot(struct sim_job join)
{
    const struct definition_trigger window = by_window(HOURS(72));
    struct sim *sim = begin(1);
    join.name = "join";
    join.waits = &window;
    define(sim, (struct sim_job){.name = "a", .every_ms = HOURS(72), .keep_ms = MINUTES(10)});
    define(sim, (struct sim_job){.name = "b", .every_ms = HOURS(72), .anchor_ms = MINUTES(30)});
    define(sim, join);
    sim_run(sim, MINUTES(32));
    assert_int_equal(scenario_starts(sim, "join"), 1);
    reboot_all(sim);
    sim_run(sim, MINUTES(15));
    assert_int_equal(scenario_starts(sim, "join"), 2);
    scenario_end(sim);
}

static void run_with_a_pruned_result_is_rerun_after_a_reboot(void **state)
{
    (void)state;
    check_second_start_after_a_reboot((struct sim_job){.work = {"for=300000"}});
}

static void run_with_a_pruned_result_is_retried_after_a_reboot(void **state)
{
    (void)state;
    check_second_start_after_a_reboot(
        (struct sim_job){.work = {"fails=1"}, .retry_times = 1, .retry_delay_ms = MINUTES(5)});
}

static void reboot_after_an_edit_loses_no_open_key(void **state)
{
    (void)state;
    const struct definition_trigger window = by_window(MINUTES(1));
    struct sim *sim = begin(1);
    define(sim, (struct sim_job){.name = "a", .every_ms = MINUTES(1), .keep_runs = 4});
    define(sim, (struct sim_job){.name = "b", .every_ms = MINUTES(1), .work = {"exit=1"}});
    define(sim, (struct sim_job){.name = "join", .waits = &window});
    sim_run(sim, MINUTES(30));
    define(sim, (struct sim_job){.name = "join", .waits = &AFTER_B});
    sim_run(sim, SECONDS(1));
    reboot_all(sim);
    sim_run(sim, MINUTES(15));
    assert_int_equal(count_runs(sim->nodes[0], LEDGER_MISSED), 30);
    scenario_end(sim);
}

static void backfill_six_windows(struct sim *sim, const char *job)
{
    assert_int_equal(sim_client_put(sim, sim->nodes[0],
                                    sim_job_backfill(sim, job, first_ms(), first_ms() + (int64_t)MINUTES(5))),
                     SIM_PUT_ADDED);
    sim_run(sim, MINUTES(2));
}

// The join has run for each window, but has kept only its last runs.
static struct sim *begin_with_pruned_runs(const struct definition_trigger *window)
{
    struct sim *sim = begin(1);
    define(sim, (struct sim_job){.name = "a", .every_ms = MINUTES(1)});
    define(sim, (struct sim_job){.name = "b", .every_ms = MINUTES(1)});
    define(sim, (struct sim_job){.name = "join", .waits = window, .keep_runs = 4});
    sim_run(sim, MINUTES(30));
    reboot_all(sim);
    return sim;
}

static void backfill_does_not_repeat_a_pruned_run(void **state)
{
    (void)state;
    const struct definition_trigger window = by_window(MINUTES(1));
    struct sim *sim = begin_with_pruned_runs(&window);
    backfill_six_windows(sim, "a");
    backfill_six_windows(sim, "b");
    assert_int_equal(scenario_starts(sim, "join"), scenario_starts(sim, "a") - 6);
    scenario_end(sim);
}

static void backfill_does_not_make_a_pruned_run_missed(void **state)
{
    (void)state;
    const struct definition_trigger window = by_window(MINUTES(1));
    struct sim *sim = begin_with_pruned_runs(&window);
    backfill_six_windows(sim, "a");
    define(sim, (struct sim_job){.name = "join", .waits = &AFTER_B});
    sim_run(sim, MINUTES(1));
    assert_int_equal(count_runs(sim->nodes[0], LEDGER_MISSED), 0);
    scenario_end(sim);
}

static const char *const SOURCE[] = {"main/source"};
static const struct definition_trigger AFTER_SOURCE = {
    .kind = DEFINITION_AFTER, .jobs = SOURCE, .job_count = 1};
static const struct definition_trigger BY_ROOT = {
    .kind = DEFINITION_AFTER, .jobs = BOTH, .job_count = 2, .all = true};

static void define_diamond(struct sim *sim, const char *work)
{
    define(sim, (struct sim_job){.name = "source", .every_ms = MINUTES(1)});
    define(sim, (struct sim_job){.name = "a", .waits = &AFTER_SOURCE, .work = {work}, .keep_runs = 4});
    define(sim, (struct sim_job){.name = "b", .waits = &AFTER_SOURCE, .work = {work}, .keep_runs = 4});
    define(sim, (struct sim_job){.name = "join", .waits = &BY_ROOT, .keep_runs = 4});
}

static void backfill_two_steps_upstream_does_not_repeat_a_pruned_run(void **state)
{
    (void)state;
    struct sim *sim = begin(1);
    define_diamond(sim, NULL);
    sim_run(sim, MINUTES(30));
    reboot_all(sim);
    backfill_six_windows(sim, "source");
    assert_int_equal(scenario_starts(sim, "join"), scenario_starts(sim, "a") - 6);
    assert_int_equal(count_runs(sim->nodes[0], LEDGER_SKIPPED) + count_runs(sim->nodes[0], LEDGER_DENIED), 0);
    scenario_end(sim);
}

static void node_that_never_saw_the_pruned_runs_records_their_backfill_as_skipped(void **state)
{
    (void)state;
    struct sim *sim = begin(2);
    sim_node_power_cut(sim->nodes[1]);
    define_diamond(sim, NULL);
    sim_run(sim, MINUTES(70)); // the upstream results of the last hour are offered again
    sim_node_switch_on(sim->nodes[1]);
    define(sim, (struct sim_job){.name = "join", .waits = &BY_ROOT, .node = "n2"});
    sim_run(sim, MINUTES(3));
    const size_t skipped_count = count_runs(sim->nodes[0], LEDGER_SKIPPED);
    backfill_six_windows(sim, "source");
    assert_int_equal(scenario_starts(sim, "join"), scenario_starts(sim, "a") - 6);
    assert_int_equal(count_runs(sim->nodes[0], LEDGER_SKIPPED), skipped_count + 6);
    scenario_end(sim);
}

// The new owner gets more open keys than it keeps of those below its low-water mark.
static void backfill_behind_many_spare_keys_gets_records(void **state)
{
    (void)state;
    const struct definition_trigger window = by_window(MINUTES(1));
    struct sim *sim = begin(2);
    sim_node_power_cut(sim->nodes[1]);
    define(sim, (struct sim_job){.name = "a", .every_ms = MINUTES(1)});
    define(sim, (struct sim_job){.name = "b", .every_ms = MINUTES(1), .work = {"exit=1"}});
    define(sim, (struct sim_job){.name = "join", .waits = &window, .keep_runs = 4});
    sim_run(sim, MINUTES(140));
    define(sim, (struct sim_job){.name = "b", .every_ms = MINUTES(1)});
    sim_run(sim, MINUTES(30));
    sim_node_switch_on(sim->nodes[1]);
    define(sim, (struct sim_job){.name = "join", .waits = &window, .node = "n2"});
    sim_run(sim, MINUTES(3));
    sim->nodes[1]->disk.min_ms = sim->nodes[1]->disk.max_ms = 400; // a review is then due when a read ends
    const size_t before = count_runs(sim->nodes[0], LEDGER_SKIPPED) + scenario_starts(sim, "join");
    assert_int_equal(
        sim_client_put(sim, sim->nodes[0],
                       sim_job_backfill(sim, "b", first_ms(), first_ms() + (int64_t)MINUTES(29))),
        SIM_PUT_ADDED);
    sim_run(sim, MINUTES(3));
    assert_int_equal(count_runs(sim->nodes[0], LEDGER_SKIPPED) + scenario_starts(sim, "join"),
                     before + 30 + 3);
    scenario_end(sim);
}

// The steps take longer than the schedule's period, so the roots are soon older than the join's history.
static void late_chains_below_the_low_water_mark_run(void **state)
{
    (void)state;
    struct sim *sim = begin(2);
    define_diamond(sim, "for=100000");
    sim_run(sim, MINUTES(40));
    scenario_pause(sim->nodes[0], "source");
    reboot_all(sim);
    sim_run(sim, MINUTES(35));
    assert_int_equal(scenario_starts(sim, "join"), scenario_starts(sim, "source"));
    scenario_end(sim);
}

static void window_that_outlasts_the_history_runs_once(void **state)
{
    (void)state;
    const struct definition_trigger window = by_window(HOURS(1));
    struct sim *sim = begin(1);
    define(sim, (struct sim_job){.name = "a", .every_ms = MINUTES(5), .keep_ms = MINUTES(10)});
    define(sim, (struct sim_job){.name = "b", .every_ms = MINUTES(5), .keep_ms = MINUTES(10)});
    define(sim, (struct sim_job){.name = "join", .waits = &window, .keep_ms = MINUTES(10)});
    sim_run(sim, MINUTES(40));
    reboot_all(sim);
    sim_run(sim, MINUTES(25));
    assert_int_equal(scenario_starts(sim, "join"), 2);
    scenario_end(sim);
}

// Not a join, but a plain dependency.
static void check_second_start_with_an_old_result(struct sim_job job, uint64_t keep_ms, uint64_t after_ms)
{
    struct sim *sim = begin(1);
    job.name = "follower";
    job.waits = &AFTER_A;
    // A restart loads the newest 512 records however old they are
    define(sim, (struct sim_job){.name = "noise", .every_ms = SECONDS(20), .work = {"exit=1"}});
    define(sim, (struct sim_job){.name = "a", .every_ms = HOURS(72), .keep_ms = keep_ms});
    define(sim, job);
    sim_run(sim, after_ms);
    reboot_all(sim);
    sim_run(sim, MINUTES(40));
    assert_int_equal(scenario_starts(sim, "follower"), 2);
    scenario_end(sim);
}

static void dependent_run_is_retried_after_its_result_was_pruned(void **state)
{
    (void)state;
    check_second_start_with_an_old_result(
        (struct sim_job){.work = {"fails=1"}, .retry_times = 1, .retry_delay_ms = MINUTES(50)}, MINUTES(10),
        MINUTES(24));
}

static void dependent_run_is_rerun_after_its_result_was_pruned(void **state)
{
    (void)state;
    check_second_start_with_an_old_result((struct sim_job){.work = {"for=1800000"}}, MINUTES(10),
                                          MINUTES(24));
}

static void dependent_run_is_retried_hours_after_its_result(void **state)
{
    (void)state;
    check_second_start_with_an_old_result((struct sim_job){.work = {"fails=1", "for=10800000"},
                                                           .retry_times = 1,
                                                           .retry_delay_ms = MINUTES(10)},
                                          0, MINUTES(182));
}

static void retry_that_has_waited_for_hours_survives_a_reboot(void **state)
{
    (void)state;
    check_second_start_with_an_old_result(
        (struct sim_job){.work = {"fails=1"}, .retry_times = 1, .retry_delay_ms = MINUTES(200)}, 0,
        MINUTES(182));
}

// A restart recalls more windows of `a` than of `b`.
static void window_in_a_blackout_is_not_also_missed(void **state)
{
    (void)state;
    const struct definition_trigger window = by_window(MINUTES(10));
    struct sim *sim = begin(1);
    define(sim, (struct sim_job){.name = "a", .every_ms = MINUTES(10)});
    define(sim, (struct sim_job){.name = "b", .every_ms = SECONDS(30)});
    define(sim, (struct sim_job){
                    .name = "join", .waits = &window, .blackout_minute = 5, .blackout_ms = MINUTES(20)});
    sim_run(sim, MINUTES(213));
    reboot_all(sim);
    sim_run(sim, MINUTES(3));
    define(sim, (struct sim_job){.name = "join", .waits = &AFTER_B});
    sim_run(sim, MINUTES(2));
    assert_int_equal(count_runs(sim->nodes[0], LEDGER_MISSED), 0);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(offer_of_open_keys_repeats_no_other_job),
        cmocka_unit_test(run_with_a_day_old_result_fails_over),
        cmocka_unit_test(run_with_a_pruned_result_is_rerun_after_a_reboot),
        cmocka_unit_test(run_with_a_pruned_result_is_retried_after_a_reboot),
        cmocka_unit_test(reboot_after_an_edit_loses_no_open_key),
        cmocka_unit_test(backfill_does_not_repeat_a_pruned_run),
        cmocka_unit_test(backfill_does_not_make_a_pruned_run_missed),
        cmocka_unit_test(backfill_two_steps_upstream_does_not_repeat_a_pruned_run),
        cmocka_unit_test(node_that_never_saw_the_pruned_runs_records_their_backfill_as_skipped),
        cmocka_unit_test(backfill_behind_many_spare_keys_gets_records),
        cmocka_unit_test(late_chains_below_the_low_water_mark_run),
        cmocka_unit_test(window_that_outlasts_the_history_runs_once),
        cmocka_unit_test(dependent_run_is_retried_after_its_result_was_pruned),
        cmocka_unit_test(dependent_run_is_rerun_after_its_result_was_pruned),
        cmocka_unit_test(dependent_run_is_retried_hours_after_its_result),
        cmocka_unit_test(retry_that_has_waited_for_hours_survives_a_reboot),
        cmocka_unit_test(window_in_a_blackout_is_not_also_missed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
