// scenario_chain_runs.c - a chain run gives every step an outcome, runs its clean-up once in each pass, and
// ends as a whole.
//
//     stop --> left ----> merge --> start (any)
//          \-> right --/        \-> sweep (any, a join of left, right and merge)
#include "tests/sim/world/scenario.h"

#include <string.h>

enum step { STOP, LEFT, RIGHT, MERGE, START, SWEEP, STEP_COUNT };
static const char *const NAMES[] = {"main/stop",  "main/left",  "main/right",
                                    "main/merge", "main/start", "main/sweep"};
static const struct definition_trigger TRIGGERS[] = {
    {DEFINITION_EVENT, .name = "main/go"},
    {DEFINITION_AFTER, .jobs = &NAMES[STOP], .job_count = 1},
    {DEFINITION_AFTER, .jobs = &NAMES[STOP], .job_count = 1},
    {DEFINITION_AFTER, .jobs = &NAMES[LEFT], .job_count = 2, .all = true},
    {DEFINITION_AFTER, .jobs = &NAMES[MERGE], .job_count = 1, .outcome = DEFINITION_OUTCOME_ANY},
    {DEFINITION_AFTER, .jobs = &NAMES[LEFT], .job_count = 3, .all = true, .outcome = DEFINITION_OUTCOME_ANY}};

static struct sim_job job_of(enum step step, bool fails)
{
    return (struct sim_job){.name = name_short_job(NAMES[step]),
                            .waits = &TRIGGERS[step],
                            .work = {step == RIGHT ? "for=20000" : "for=4000", fails ? "exit=1" : NULL}};
}

static void define(struct sim *sim, struct sim_job job)
{
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(1));
}

static void put(struct sim *sim, struct sim_record record, uint64_t then_ms)
{
    assert_int_equal(sim_client_put(sim, sim->nodes[0], record), SIM_PUT_ADDED);
    sim_run(sim, then_ms);
}

// Bit i of `failing` and of `spread` stands for step i.
static struct sim *begin(unsigned failing, unsigned spread)
{
    struct sim *sim = scenario_begin(1, 4, "2026-09-22 10:00:00");
    for (enum step step = STOP; step < STEP_COUNT; step++) {
        struct sim_job job = job_of(step, failing >> step & 1);
        job.spread = spread >> step & 1 ? DEFINITION_SPREAD_ALL : job.spread;
        define(sim, job);
    }
    sim_run(sim, SECONDS(10));
    return sim;
}

// Returns the first row, whose texts are not valid. `ret_letters` gets one letter for each step's outcome.
static struct control_run ask(struct sim *sim, struct control_request request, char *ret_letters)
{
    struct sim_answer *answer = sim_client_request(sim, scenario_other(sim, NULL), &request);
    struct control_run first = {0};
    for (size_t i = 0; i < answer->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply = {0};
        sim_answer_get(answer, i, &arena, &reply);
        const struct control_run *row = &reply.is.run;
        first = i || reply.kind != CONTROL_REPLY_RUN ? first : *row;
        for (size_t k = 0; ret_letters && reply.kind == CONTROL_REPLY_RUN && k < STEP_COUNT; k++)
            if (strcmp(row->job, NAMES[k]) == 0)
                ret_letters[k] = *(row->step == CONTROL_STEP_NOT_REACHED ? "-"
                                   : row->status                         ? ledger_status_text(row->status)
                                                                         : ".");
    }
    sim_answer_free(answer);
    return first;
}

static struct control_run last_run(struct sim *sim, enum step step)
{
    return ask(sim, (struct control_request){.kind = CONTROL_RUNS, .job = NAMES[step]}, NULL);
}

static void assert_starts(const struct sim *sim, const char *digits)
{
    char seen[STEP_COUNT + 1] = "";
    for (size_t i = 0; i < STEP_COUNT; i++)
        seen[i] = (char)('0' + scenario_starts(sim, name_short_job(NAMES[i])));
    assert_string_equal(seen, digits);
}

static void assert_chain(struct sim *sim, enum ledger_status status, const char *letters)
{
    char seen[] = "      ";
    const struct control_request request = {
        .kind = CONTROL_CHAIN, .job = NAMES[STOP], .root = last_run(sim, STOP).root};
    const struct control_run chain = ask(sim, request, seen);
    assert_string_equal(seen, letters);
    assert_int_equal(chain.status, status);
}

static void retry(struct sim *sim, enum step step, uint64_t then_ms)
{
    const struct control_run run = last_run(sim, step);
    struct ledger_root root = run.status == LEDGER_OK ? run.root : control_run_next_round(&run);
    root.pass.is_repeat |= run.status == LEDGER_OK;
    put(sim, sim_job_retry(sim, name_short_job(NAMES[step]), &root), then_ms);
}

static void go(struct sim *sim, uint64_t then_ms)
{
    put(sim, sim_job_emit(sim, "go", HOURS(1)), then_ms);
}

static void clean_up_waits_for_the_other_branch_and_runs_in_each_pass(void **state)
{
    (void)state;
    struct sim *sim = begin(1 << LEFT, 0);
    go(sim, SECONDS(20));
    assert_starts(sim, "111000");
    assert_chain(sim, LEDGER_OPEN, "of....");
    sim_run(sim, SECONDS(12));
    assert_starts(sim, "111011");
    assert_chain(sim, LEDGER_FAILED, "ofo-oo");
    retry(sim, LEFT, SECONDS(15));
    assert_starts(sim, "121022");
    define(sim, job_of(LEFT, false));
    retry(sim, LEFT, SECONDS(6));
    assert_chain(sim, LEDGER_OPEN, "ooo...");
    sim_run(sim, MINUTES(1));
    assert_starts(sim, "131133");
    assert_chain(sim, LEDGER_OK, "oooooo");
    scenario_end(sim);
}

static void two_retries_share_one_clean_up_also_days_later(void **state)
{
    (void)state;
    struct sim *sim = begin(1 << LEFT | 1 << RIGHT, 0);
    go(sim, MINUTES(2));
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_kill(sim->nodes[i]);
    sim_run(sim, HOURS(50));
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_start(sim->nodes[i]);
    sim_run(sim, MINUTES(1));
    define(sim, job_of(LEFT, false));
    define(sim, job_of(RIGHT, false));
    retry(sim, RIGHT, SECONDS(1));
    retry(sim, LEFT, SECONDS(15));
    assert_starts(sim, "122011");
    sim_run(sim, MINUTES(1));
    assert_starts(sim, "122122");
    assert_chain(sim, LEDGER_OK, "oooooo");
    scenario_end(sim);
}

static void repeat_waits_for_every_branch_behind_it(void **state)
{
    (void)state;
    struct sim *sim = begin(1 << LEFT, 0);
    go(sim, MINUTES(1));
    define(sim, job_of(LEFT, false));
    retry(sim, STOP, SECONDS(20));
    assert_starts(sim, "222011");
    sim_run(sim, SECONDS(30));
    assert_starts(sim, "222122");
    retry(sim, LEFT, SECONDS(30));
    assert_starts(sim, "232233");
    assert_chain(sim, LEDGER_OK, "oooooo");
    scenario_end(sim);
}

static void cancelled_chain_cleans_up_and_can_be_continued(void **state)
{
    (void)state;
    struct sim *sim = begin(0, 0);
    go(sim, SECONDS(2));
    const int64_t root_ms = last_run(sim, STOP).root.time_ms;
    put(sim, sim_job_cancel_step(sim, "left", root_ms), 0);
    put(sim, sim_job_cancel_step(sim, "merge", root_ms), SECONDS(5));
    put(sim, sim_job_cancel_step(sim, "right", root_ms), SECONDS(12));
    assert_starts(sim, "101011");
    assert_chain(sim, LEDGER_CANCELLED, "occ-oo");
    retry(sim, LEFT, 0);
    retry(sim, RIGHT, MINUTES(1));
    assert_chain(sim, LEDGER_OK, "oooooo");
    scenario_end(sim);
}

static void steps_stay_what_they_were(void **state)
{
    (void)state;
    struct sim *sim = begin(0, 0);
    scenario_delete(sim->nodes[0], "sweep");
    sim_run(sim, SECONDS(2));
    go(sim, SECONDS(10));
    scenario_delete(sim->nodes[0], "start");
    sim_run(sim, SECONDS(30));
    define(sim, job_of(SWEEP, false));
    assert_chain(sim, LEDGER_CANCELLED, "ooooc ");
    scenario_delete(sim->nodes[0], "merge");
    scenario_delete(sim->nodes[0], "sweep");
    assert_chain(sim, LEDGER_CANCELLED, "ooooc ");
    scenario_end(sim);
}

static void removing_a_step_turns_no_failure_into_a_success(void **state)
{
    (void)state;
    struct definition_trigger either = TRIGGERS[MERGE];
    struct sim *sim = begin(0, 0);
    either.all = false;
    define(sim, (struct sim_job){.name = "merge", .waits = &either, .work = {"exit=1"}});
    go(sim, SECONDS(15));
    define(sim, (struct sim_job){.name = "merge", .waits = &either});
    sim_run(sim, SECONDS(30));
    struct control_request request = {
        .kind = CONTROL_CHAIN, .job = NAMES[START], .root = last_run(sim, STOP).root};
    scenario_delete(sim->nodes[0], "left");
    assert_int_equal(ask(sim, request, NULL).status, LEDGER_FAILED);
    scenario_delete(sim->nodes[0], "merge");
    assert_int_equal(ask(sim, request, NULL).status, LEDGER_FAILED);
    scenario_end(sim);
}

static void branch_not_taken_is_no_failure(void **state)
{
    (void)state;
    struct definition_trigger on_failure[] = {TRIGGERS[LEFT], TRIGGERS[START]};
    struct sim *sim = begin(0, 0);
    on_failure[0].outcome = on_failure[1].outcome = DEFINITION_OUTCOME_NOT_OK;
    define(sim, (struct sim_job){.name = "left", .waits = &on_failure[0]});
    define(sim, (struct sim_job){.name = "start", .waits = &on_failure[1]});
    go(sim, MINUTES(1));
    assert_starts(sim, "101001");
    assert_chain(sim, LEDGER_OK, "o-o--o");
    scenario_end(sim);
}

static void serial_chain_queues_events_and_skips_due_times(void **state)
{
    (void)state;
    struct sim *sim = begin(0, 0);
    struct sim_job first = job_of(STOP, false);
    first.is_serial_chain = true;
    define(sim, first);
    go(sim, 0);
    go(sim, SECONDS(30));
    assert_starts(sim, "111111");
    sim_run(sim, SECONDS(50));
    assert_starts(sim, "222222");
    first.waits = NULL;
    first.every_ms = SECONDS(15);
    first.not_after_ms = sim_wall_ms(sim) + (int64_t)SECONDS(44);
    define(sim, first);
    sim_run(sim, MINUTES(1));
    assert_starts(sim, "333333");
    scenario_end(sim);
}

static void steps_on_every_node_clean_up_too(void **state)
{
    (void)state;
    static const struct {
        unsigned spread;
        const char *failed, *retried;
    } CASES[] = {{0x3f, "444044", "484488"},
                 {1 << MERGE, "111011", "121422"},
                 {1 << LEFT | 1 << MERGE, "141011", "181422"},
                 {1 << LEFT | 1 << START, "141041", "181182"}};
    for (size_t i = 0; i < COUNT_OF(CASES); i++) {
        struct sim *sim = begin(1 << LEFT, CASES[i].spread);
        struct sim_job left = job_of(LEFT, false);
        go(sim, SECONDS(20));
        assert_int_equal(scenario_starts(sim, "start"), 0);
        sim_run(sim, SECONDS(30));
        assert_starts(sim, CASES[i].failed);
        assert_chain(sim, LEDGER_FAILED, "ofo-oo");
        left.spread = CASES[i].spread & 1 << LEFT ? DEFINITION_SPREAD_ALL : left.spread;
        define(sim, left);
        retry(sim, LEFT, SECONDS(40));
        assert_starts(sim, CASES[i].retried);
        assert_chain(sim, LEDGER_OK, "oooooo");
        scenario_end(sim);
    }
}

static void any_node_may_die_during_any_step(void **state)
{
    (void)state;
    static const uint64_t AT_MS[] = {2000, 7900, 23900, 26000};
    for (size_t i = 0; i < 4 * COUNT_OF(AT_MS); i++) {
        struct sim *sim = begin(1 << LEFT, 0);
        go(sim, AT_MS[i / 4]);
        sim_node_kill(sim->nodes[i % 4]);
        sim_run(sim, SECONDS(90));
        assert_chain(sim, LEDGER_FAILED, "ofo-oo");
        assert_in_range(scenario_starts(sim, "start"), 1, 2);
        scenario_end(sim);
    }
}

static void step_on_an_offline_node_is_passed_over(void **state)
{
    (void)state;
    struct sim *sim = begin(1 << STOP, 0);
    struct sim_job left = job_of(LEFT, false);
    left.node = "n4";
    define(sim, left);
    go(sim, SECONDS(3));
    sim_node_power_cut(sim->nodes[3]);
    sim_run(sim, MINUTES(2));
    assert_chain(sim, LEDGER_FAILED, "f---oo");
    scenario_end(sim);
}

static void serial_chain_waits_for_the_retry_of_a_later_step(void **state)
{
    (void)state;
    struct sim *sim = begin(1 << RIGHT, 0);
    struct sim_job first = job_of(STOP, false);
    first.is_serial_chain = true;
    define(sim, first);
    go(sim, MINUTES(1));
    retry(sim, RIGHT, SECONDS(1));
    go(sim, SECONDS(15));
    assert_starts(sim, "112011");
    sim_run(sim, MINUTES(1));
    assert_starts(sim, "223033");
    scenario_end(sim);
}

static void chain_run_that_is_cancelled_in_the_queue_has_no_clean_up(void **state)
{
    (void)state;
    struct sim *sim = begin(0, 0);
    struct sim_job first = job_of(STOP, false);
    first.is_serial_chain = true;
    define(sim, first);
    go(sim, SECONDS(6));
    go(sim, SECONDS(2));
    put(sim, sim_job_cancel_step(sim, "stop", last_run(sim, STOP).root.time_ms), MINUTES(1));
    assert_starts(sim, "111111");
    assert_int_equal(last_run(sim, STOP).status, LEDGER_CANCELLED);
    scenario_end(sim);
}

static void failure_handler_is_passed_over_after_a_successful_retry(void **state)
{
    (void)state;
    struct definition_trigger on_failure = TRIGGERS[LEFT];
    struct sim *sim = begin(1 << STOP, 0);
    on_failure.outcome = DEFINITION_OUTCOME_NOT_OK;
    define(sim, (struct sim_job){.name = "left", .waits = &on_failure});
    go(sim, MINUTES(1));
    define(sim, job_of(STOP, false));
    retry(sim, STOP, MINUTES(1));
    assert_chain(sim, LEDGER_OK, "o-oooo"); // the join has had a success of each input
    scenario_end(sim);
}

static void step_that_an_edit_cuts_off_is_no_success(void **state)
{
    (void)state;
    static const char *const INPUTS[] = {"main/right", "main/extra"};
    const struct definition_trigger join = {DEFINITION_AFTER, .jobs = INPUTS, .job_count = 2, .all = true};
    struct sim *sim = begin(0, 0);
    go(sim, SECONDS(5));
    define(sim, (struct sim_job){.name = "extra", .waits = &TRIGGERS[LEFT]});
    sim_run(sim, SECONDS(5));
    define(sim, (struct sim_job){.name = "merge", .waits = &join});
    sim_run(sim, SECONDS(10));
    assert_starts(sim, "111000");
    sim_run(sim, MINUTES(1));
    assert_chain(sim, LEDGER_MISSED, "ooo-oo");
    assert_starts(sim, "111011");
    scenario_end(sim);
}

static void stopped_rollout_ends_its_chain_run(void **state)
{
    (void)state;
    struct sim *sim = begin(0, 0);
    struct sim_job left = job_of(LEFT, true);
    left.parts.kind = SPREAD_ROLLING;
    define(sim, left);
    go(sim, MINUTES(1));
    assert_chain(sim, LEDGER_FAILED, "ofo-oo");
    scenario_end(sim);
}

static void cancelled_step_on_an_offline_node_is_cleaned_up(void **state)
{
    (void)state;
    struct sim *sim = begin(0, 0);
    struct sim_job left = job_of(LEFT, false);
    left.node = "n4";
    define(sim, left);
    sim_node_power_cut(sim->nodes[3]);
    sim_run(sim, MINUTES(1));
    go(sim, MINUTES(1));
    put(sim, sim_job_cancel_step(sim, "left", last_run(sim, STOP).root.time_ms), MINUTES(1));
    assert_chain(sim, LEDGER_CANCELLED, "oco-oo");
    sim_node_start(sim->nodes[3]);
    sim_run(sim, MINUTES(2));
    assert_starts(sim, "101011");
    scenario_end(sim);
}

static void removed_step_is_cleaned_up_after_all_else(void **state)
{
    (void)state;
    static const struct {
        enum step step;
        unsigned spread;
        uint64_t at_ms;
        const char *letters, *starts;
    } CASES[] = {{LEFT, 0, 1000, "oco-oo", "101011"},
                 {MERGE, 0, 1000, "ooocoo", "111011"},
                 {MERGE, 0, 12000, "ooocoo", "111011"},
                 {RIGHT, 0, 12000, "oooooo", "111111"},
                 {RIGHT, 1 << RIGHT, 12000, "ooc-oo", "114011"},
                 {LEFT, 0x3f, 1000, "oco-oo", "404044"},
                 {MERGE, 0x3f, 12000, "ooocoo", "444044"}};
    for (size_t i = 0; i < COUNT_OF(CASES); i++) {
        struct sim *sim = begin(0, CASES[i].spread);
        go(sim, CASES[i].at_ms);
        scenario_delete(sim->nodes[0], name_short_job(NAMES[CASES[i].step]));
        sim_run(sim, SECONDS(22) - CASES[i].at_ms);
        assert_int_equal(scenario_starts(sim, "start"), 0);
        sim_run(sim, SECONDS(20));
        assert_starts(sim, CASES[i].starts);
        assert_chain(sim, strchr(CASES[i].letters, 'c') ? LEDGER_CANCELLED : LEDGER_OK, CASES[i].letters);
        scenario_end(sim);
    }
}

// As by `rm` and `apply`, while the step runs.
static void step_that_is_added_again_leaves_no_chain_run_open(void **state)
{
    (void)state;
    static const struct {
        enum step step;
        unsigned spread;
        uint64_t at_ms;
        const char *letters, *starts;
    } CASES[] = {{STOP, 0, 2000, "oooooo", "111111"},
                 {LEFT, 0, 6000, "oooooo", "111111"},
                 {STOP, 0x3f, 2000, "c---oo", "400044"},
                 {LEFT, 0x3f, 6000, "oco-oo", "444044"}};
    for (size_t i = 0; i < COUNT_OF(CASES); i++) {
        struct sim *sim = begin(0, CASES[i].spread);
        const struct sim_job job = sim_jobs_find(sim, name_short_job(NAMES[CASES[i].step]))->job;
        go(sim, CASES[i].at_ms);
        scenario_delete(sim->nodes[0], job.name);
        define(sim, job);
        sim_run(sim, MINUTES(1));
        assert_starts(sim, CASES[i].starts);
        assert_chain(sim, CASES[i].spread ? LEDGER_CANCELLED : LEDGER_OK, CASES[i].letters);
        scenario_end(sim);
    }
}

static void cancel_ends_the_wait_for_an_offline_node(void **state)
{
    (void)state;
    struct sim *sim = begin(0, 1 << LEFT);
    sim_node_power_cut(sim->nodes[3]);
    sim_run(sim, MINUTES(1));
    go(sim, MINUTES(10));
    assert_starts(sim, "131000");
    put(sim, sim_job_cancel_step(sim, "left", last_run(sim, STOP).root.time_ms), SECONDS(20));
    assert_starts(sim, "131011");
    sim_node_start(sim->nodes[3]);
    sim_run(sim, MINUTES(2));
    assert_starts(sim, "131011");
    scenario_end(sim);
}

static void node_of_a_pinned_step_may_die_for_good(void **state)
{
    (void)state;
    static const struct {
        enum step step;
        uint64_t at_ms;
        enum ledger_status status;
        const char *letters;
    } CASES[] = {{RIGHT, 10000, LEDGER_LOST, "ool-oo"},     {RIGHT, 10000, LEDGER_CANCELLED, "ooc-oo"},
                 {STOP, 2000, LEDGER_LOST, "l---oo"},       {STOP, 2000, LEDGER_CANCELLED, "c---oo"},
                 {RIGHT, 1000, LEDGER_CANCELLED, "ooc-oo"}, {RIGHT, 1000, LEDGER_BLOCKED, "oob-oo"}};
    for (size_t i = 0; i < COUNT_OF(CASES); i++) {
        struct sim *sim = begin(0, 0);
        struct sim_job pinned = job_of(CASES[i].step, false);
        pinned.node = "n4";

        pinned.time_limit_ms = MINUTES(2);
        pinned.catch_up_within_ms = MINUTES(3);
        define(sim, pinned);
        sim_run(sim, SECONDS(5));
        go(sim, CASES[i].at_ms);
        sim_node_kill(sim->nodes[3]);
        sim_run(sim, MINUTES(2));
        assert_int_equal(scenario_starts(sim, "start"), 0);
        if (CASES[i].status == LEDGER_CANCELLED)
            put(sim, sim_job_cancel_step(sim, pinned.name, last_run(sim, STOP).root.time_ms), SECONDS(30));
        else
            sim_run(sim, MINUTES(2));
        assert_chain(sim, CASES[i].status, CASES[i].letters);
        sim_node_start(sim->nodes[3]);
        sim_run(sim, MINUTES(2));
        assert_int_equal(scenario_starts(sim, "merge"), 0);
        assert_int_equal(scenario_starts(sim, "start"), 1);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(clean_up_waits_for_the_other_branch_and_runs_in_each_pass),
        cmocka_unit_test(two_retries_share_one_clean_up_also_days_later),
        cmocka_unit_test(repeat_waits_for_every_branch_behind_it),
        cmocka_unit_test(cancelled_chain_cleans_up_and_can_be_continued),
        cmocka_unit_test(steps_stay_what_they_were),
        cmocka_unit_test(removed_step_is_cleaned_up_after_all_else),
        cmocka_unit_test(step_that_is_added_again_leaves_no_chain_run_open),
        cmocka_unit_test(cancel_ends_the_wait_for_an_offline_node),
        cmocka_unit_test(node_of_a_pinned_step_may_die_for_good),
        cmocka_unit_test(removing_a_step_turns_no_failure_into_a_success),
        cmocka_unit_test(branch_not_taken_is_no_failure),
        cmocka_unit_test(serial_chain_queues_events_and_skips_due_times),
        cmocka_unit_test(steps_on_every_node_clean_up_too),
        cmocka_unit_test(any_node_may_die_during_any_step),
        cmocka_unit_test(serial_chain_waits_for_the_retry_of_a_later_step),
        cmocka_unit_test(chain_run_that_is_cancelled_in_the_queue_has_no_clean_up),
        cmocka_unit_test(failure_handler_is_passed_over_after_a_successful_retry),
        cmocka_unit_test(step_that_an_edit_cuts_off_is_no_success),
        cmocka_unit_test(stopped_rollout_ends_its_chain_run),
        cmocka_unit_test(cancelled_step_on_an_offline_node_is_cleaned_up),
        cmocka_unit_test(step_on_an_offline_node_is_passed_over),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
