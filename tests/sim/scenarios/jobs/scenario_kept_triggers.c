// scenario_kept_triggers.c - what waits for a trigger when an edit keeps, moves, limits or removes it.
#include "tests/sim/world/scenario.h"

#include "proto/reason/reason.h"

static const char *const UPSTREAMS[] = {"main/a", "main/b"};
static const struct definition_trigger ON_GO = {.kind = DEFINITION_EVENT, .name = "main/go"},
                                       ON_OTHER = {.kind = DEFINITION_EVENT, .name = "main/other"},
                                       AFTER_A = {.kind = DEFINITION_AFTER,
                                                  .jobs = UPSTREAMS,
                                                  .job_count = 1},
                                       JOIN = {.kind = DEFINITION_AFTER,
                                               .jobs = UPSTREAMS,
                                               .job_count = 2,
                                               .all = true};

static void define(struct sim *sim, struct sim_job job)
{
    job.name = job.name ? job.name : "work";
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, SECONDS(5));
}

// Starts two nodes at 10:00. The event `go` runs the job `a` on the first.
static struct sim *begin(struct sim_job job, bool has_worker)
{
    struct sim *sim = scenario_begin_with_workers(5, 2U - has_worker, has_worker, "2026-09-22 10:00:00");
    define(sim, (struct sim_job){.name = "a", .waits = &ON_GO, .node = "n1", .work = {"for=10"}});
    define(sim, job);
    return sim;
}

static void emit(struct sim *sim, size_t count)
{
    for (; count; count--, sim_run(sim, SECONDS(2)))
        assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_emit(sim, "go", MINUTES(10))),
                         SIM_PUT_ADDED);
}

// Starts the second node, after stopping it if need be.
static void restart(struct sim *sim)
{
    if (sim_node_is_up(sim->nodes[1]))
        sim_node_kill(sim->nodes[1]);
    sim_node_start(sim->nodes[1]);
    sim_run(sim, MINUTES(1));
}

static void add_run(const struct control_reply *reply, void *counts)
{
    if (reply->kind == CONTROL_REPLY_RUN && !reply->is.run.is_task)
        ((uint64_t *)counts)[reply->is.run.status] += MAX_OF(reply->is.run.count, UINT64_C(1));
}

struct tally {
    uint64_t started, skipped, missed;
};

// Compares the job's starts and rows, and ends the simulation.
static void finish(struct sim *sim, unsigned variant, struct tally wanted)
{
    const struct control_request request = {
        .kind = CONTROL_RUNS, .job = "main/work", .run = "", .limit = 100};
    uint64_t counts[LEDGER_OK + 1] = {0};
    scenario_request(sim->nodes[1], &request, add_run, counts);
    const uint64_t missed = counts[LEDGER_MISSED] + counts[LEDGER_BLOCKED];
    if (scenario_starts(sim, "work") != wanted.started || counts[LEDGER_SKIPPED] != wanted.skipped ||
        missed != wanted.missed || counts[LEDGER_DENIED] || counts[LEDGER_LOST])
        fail_msg("variant %u: %zu started, %d skipped, %d missed, %d denied, %d lost", variant,
                 scenario_starts(sim, "work"), (int)counts[LEDGER_SKIPPED], (int)missed,
                 (int)counts[LEDGER_DENIED], (int)counts[LEDGER_LOST]);
    scenario_end(sim);
}

enum edit { ADD_TRIGGER, REMOVE_TRIGGER, ADD_BLACKOUT, SET_END, EDIT_COUNT };

static void waiting_work_runs_once_after_an_unrelated_edit(void **state)
{
    (void)state;
    const int64_t due_ms = scenario_time("2026-09-22 10:01:00");
    const struct sim_job jobs[] = {
        {.waits = &ON_GO},
        {.waits = &AFTER_A},
        {.waits = &JOIN},
        {.at_ms = due_ms},
        {.every_ms = HOURS(1), .anchor_ms = due_ms},
        {.cron = "1 10 * * *", .due_ms = &due_ms, .due_count = 1, .catch_up = DEFINITION_CATCH_UP_ALL}};
    for (unsigned variant = 0; variant < COUNT_OF(jobs) * EDIT_COUNT; variant++) {
        const enum edit edit = variant % EDIT_COUNT;
        const unsigned place = variant + variant / EDIT_COUNT;
        struct sim_job job = jobs[variant / EDIT_COUNT % COUNT_OF(jobs)];
        job.node = "n2";
        job.workers = DEFINITION_WORKERS_YES;
        job.spread = place & 1 ? DEFINITION_SPREAD_ALL : job.spread;
        job.has_idle_trigger = edit == REMOVE_TRIGGER;
        struct sim *sim = begin(job, place & 2);
        define(sim, (struct sim_job){
                        .name = "b", .waits = &ON_GO, .node = "n2", .workers = DEFINITION_WORKERS_YES});
        sim_node_kill(sim->nodes[1]);
        emit(sim, 1);
        sim_run(sim, MINUTES(2));
        job.has_idle_trigger = edit == ADD_TRIGGER;
        job.blackout_minute = 50;
        job.blackout_ms = edit == ADD_BLACKOUT ? MINUTES(1) : 0;
        job.not_after_ms = edit == SET_END ? due_ms + (int64_t)HOURS(9) : 0;
        define(sim, job);
        restart(sim);
        restart(sim);
        finish(sim, variant, (struct tally){.started = 1});
    }
}

// Three causes meet a limit, which an edit then lifts. The node sees them before the edit, or only after it.
static void eased_limit_starts_nothing_that_it_has_excluded(void **state)
{
    (void)state;
    struct definition_trigger throttled = ON_GO, debounced = ON_GO;
    throttled.throttle_ms = debounced.quiet_ms = SECONDS(20);
    const struct {
        struct sim_job job;
        struct tally tally; // with one more cause after the edit
    } limits[] = {{{.waits = &throttled}, {2, 2, 0}},
                  {{.waits = &debounced}, {2, 0, 0}},
                  {{.waits = &ON_GO, .blackout_minute = 1, .blackout_ms = MINUTES(9)}, {1, 3, 0}},
                  {{.waits = &AFTER_A, .not_before_ms = scenario_time("2026-09-22 11:00:00")}, {1, 3, 0}}};
    for (unsigned variant = 0; variant < 4 * COUNT_OF(limits); variant++) {
        struct sim_job job = limits[variant / 4].job;
        job.node = "n2";
        job.spread = variant & 2 ? DEFINITION_SPREAD_ALL : job.spread;
        job.busy = DEFINITION_BUSY_QUEUE;
        struct sim *sim = begin(job, false);
        sim_run(sim, MINUTES(1));
        if (variant & 1)
            sim_node_kill(sim->nodes[1]);
        emit(sim, 3);
        sim_run(sim, SECONDS(30));
        job.waits = job.waits == &AFTER_A ? &AFTER_A : &ON_GO;
        job.blackout_ms = 0;
        job.not_before_ms = 0;
        define(sim, job);
        restart(sim);
        emit(sim, 1);
        sim_run(sim, SECONDS(10));
        restart(sim);
        sim_node_kill(sim->nodes[1]);
        sim_run(sim, MINUTES(10)); // the events expire
        restart(sim);
        finish(sim, variant, limits[variant / 4].tally);
    }
}

static void lifted_blackout_costs_no_cause_from_outside_it(void **state)
{
    (void)state;
    for (unsigned is_overtaken = 0; is_overtaken < 2; is_overtaken++) {
        struct sim_job job = {
            .waits = &ON_GO, .node = "n2", .blackout_minute = 50, .blackout_ms = MINUTES(1)};
        struct sim *sim = begin(job, false);
        const struct sim_record late = sim_job_emit(sim, "go", HOURS(1));
        sim_run(sim, SECONDS(10));
        emit(sim, is_overtaken);
        job.blackout_ms = 0;
        define(sim, job);
        assert_int_equal(sim_client_put(sim, sim->nodes[0], late), SIM_PUT_ADDED);
        sim_run(sim, MINUTES(1));
        finish(sim, is_overtaken, (struct tally){.started = 1 + is_overtaken});
    }
}

static void due_time_that_new_dates_exclude_is_recorded(void **state)
{
    (void)state;
    const int64_t due_ms = scenario_time("2026-09-22 10:01:00");
    for (unsigned variant = 0; variant < 4; variant++) {
        struct sim_job job = {.every_ms = HOURS(1), .anchor_ms = due_ms, .node = "n2"};
        job.spread = variant & 2 ? DEFINITION_SPREAD_ALL : job.spread;
        struct sim *sim = begin(job, false);
        sim_node_kill(sim->nodes[1]);
        sim_run(sim, MINUTES(2));
        job.not_before_ms = variant & 1 ? due_ms + 1 : 0;
        job.not_after_ms = variant & 1 ? 0 : due_ms - 1;
        define(sim, job);
        restart(sim);
        finish(sim, variant, (struct tally){.missed = 1});
    }
}

static void removed_trigger_records_what_waits(void **state)
{
    (void)state;
    for (unsigned variant = 0; variant < 3; variant++) {
        struct sim_job job = {
            .waits = variant & 1 ? &AFTER_A : &ON_GO, .node = "n2", .rate = 1, .has_idle_trigger = true};
        struct sim *sim = begin(job, false);
        if (variant & 2) {
            sim_node_kill(sim->nodes[1]);
            sim_run(sim, MINUTES(1));
        }
        emit(sim, 3);
        job.waits = &ON_OTHER;
        define(sim, job);
        restart(sim);
        finish(sim, variant,
               variant & 2 ? (struct tally){.missed = 3} : (struct tally){.started = 1, .missed = 2});
    }
}

// Of three results under `ok`, two wait for their turn when it becomes `not-ok`. A fourth never counts.
static void changed_outcome_applies_to_later_results(void **state)
{
    (void)state;
    struct definition_trigger trigger = AFTER_A;
    const struct sim_job job = {.waits = &trigger,
                                .node = "n2",
                                .spread = DEFINITION_SPREAD_ALL,
                                .busy = DEFINITION_BUSY_QUEUE,
                                .work = {"for=15000"}};
    struct sim *sim = begin(job, false);
    emit(sim, 3);
    trigger.outcome = DEFINITION_OUTCOME_NOT_OK;
    define(sim, job);
    emit(sim, 1);
    sim_run(sim, MINUTES(1));
    trigger.outcome = DEFINITION_OUTCOME_ANY;
    define(sim, job);
    restart(sim);
    finish(sim, 0, (struct tally){.started = 3});
}

static void vacant_number_is_filled_or_deleted(void **state)
{
    (void)state;
    struct sim_job job = {.every_ms = HOURS(1), .has_idle_trigger = true};
    struct sim *sim = begin(job, false);
    for (size_t i = 0; i < 3; i++) {
        job.has_idle_trigger = !job.has_idle_trigger;
        define(sim, job);
        restart(sim);
    }
    scenario_delete(sim->nodes[0], "work");
    sim_run(sim, MINUTES(1));
    scenario_end(sim);
}

// One side of a partition replaces the trigger. The other keeps it, and wins.
static void trigger_that_a_concurrent_edit_brings_back_repeats_nothing(void **state)
{
    (void)state;
    struct sim_job job = {.name = "work",
                          .every_ms = MINUTES(1),
                          .node = "n2",
                          .spread = DEFINITION_SPREAD_ALL,
                          .catch_up = DEFINITION_CATCH_UP_ALL};
    struct sim *sim = begin(job, false);
    scenario_until(sim, "2026-09-22 12:00:10");
    scenario_partition(sim, 1, 2);
    struct sim_name *name = sim_jobs_find(sim, "work"), base = *name;
    name->body = (struct buffer){0};
    scenario_define(
        sim->nodes[1],
        &(struct sim_job){.name = "work", .waits = &ON_OTHER, .node = "n2", .spread = job.spread});
    buffer_deinit(&name->body);
    *name = base;
    sim_run(sim, MINUTES(1));
    job.has_idle_trigger = true;
    define(sim, job);
    sim_net_heal_all(sim);
    scenario_until(sim, "2026-09-22 12:03:30");
    finish(sim, 0, (struct tally){.started = 123});
}

static void removed_trigger_misses_nothing_during_a_blackout(void **state)
{
    (void)state;
    struct sim_job job = {.every_ms = MINUTES(1),
                          .node = "n2",
                          .spread = DEFINITION_SPREAD_ALL,
                          .blackout_minute = 1,
                          .blackout_ms = MINUTES(9)};
    struct sim *sim = begin(job, false);
    sim_node_kill(sim->nodes[1]);
    scenario_until(sim, "2026-09-22 10:04:30");
    job.every_ms = HOURS(1);
    define(sim, job);
    restart(sim);
    finish(sim, 0, (struct tally){.skipped = 4});
}

static void backfill_waits_through_an_edit(void **state)
{
    (void)state;
    struct sim_job job = {.every_ms = HOURS(1), .node = "n2", .has_idle_trigger = true};
    struct sim *sim = begin(job, false);
    sim_node_kill(sim->nodes[1]);
    const struct sim_record request =
        sim_job_backfill(sim, "work", sim_wall_ms(sim) - (int64_t)HOURS(3), sim_wall_ms(sim));
    assert_int_equal(sim_client_put(sim, sim->nodes[0], request), SIM_PUT_ADDED);
    job.has_idle_trigger = false;
    define(sim, job);
    restart(sim);
    restart(sim);
    finish(sim, 0, (struct tally){.started = 3});
}

static void copy_due(const struct control_reply *reply, void *due_ms)
{
    if (reply->kind == CONTROL_REPLY_WHY && reason_code(reply->is.why.reason) != REASON_WHY_BEFORE_SCHEDULE)
        *(int64_t *)due_ms = reply->is.why.due_ms;
}

static void why_explains_a_due_time_from_before_the_edit(void **state)
{
    (void)state;
    struct sim_job job = {.at_ms = scenario_time("2026-09-22 10:01:00"),
                          .node = "absent",
                          .spread = DEFINITION_SPREAD_ALL,
                          .has_idle_trigger = true};
    struct sim *sim = begin(job, false);
    int64_t due_ms = 0;
    sim_run(sim, MINUTES(1));
    job.has_idle_trigger = false;
    define(sim, job);
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_WHY, .job = "main/work"},
                     copy_due, &due_ms);
    assert_int_equal(due_ms, job.at_ms);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(waiting_work_runs_once_after_an_unrelated_edit),
        cmocka_unit_test(eased_limit_starts_nothing_that_it_has_excluded),
        cmocka_unit_test(lifted_blackout_costs_no_cause_from_outside_it),
        cmocka_unit_test(due_time_that_new_dates_exclude_is_recorded),
        cmocka_unit_test(removed_trigger_records_what_waits),
        cmocka_unit_test(changed_outcome_applies_to_later_results),
        cmocka_unit_test(vacant_number_is_filled_or_deleted),
        cmocka_unit_test(trigger_that_a_concurrent_edit_brings_back_repeats_nothing),
        cmocka_unit_test(removed_trigger_misses_nothing_during_a_blackout),
        cmocka_unit_test(backfill_waits_through_an_edit),
        cmocka_unit_test(why_explains_a_due_time_from_before_the_edit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
