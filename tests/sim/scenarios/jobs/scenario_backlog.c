// scenario_backlog.c - accepted work waits until it runs or is cancelled, and runs in order.
#include "node/core/jobs/causes/backlog.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inject.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/sim/world/sim_report.h"

#include <stdlib.h>
#include <string.h>

enum kind { EVENT, UPSTREAM, REQUEST, KIND_COUNT };
enum disturbance { CALM, FAILOVER, POWER_CUT, EDIT, DISTURBANCE_COUNT };

enum { RUN_MS = 10000, COUNT = 2 * BACKLOG_HEAD_COUNT + 40 };

static const char *const UP[] = {"main/up"};
static const struct definition_trigger AFTER = {.kind = DEFINITION_AFTER, .jobs = UP, .job_count = 1};
static const struct definition_trigger ON_GO = {.kind = DEFINITION_EVENT, .name = "main/go"};
static const struct definition_trigger ON_OTHER = {.kind = DEFINITION_EVENT, .name = "main/other"};

struct trial {
    struct sim *sim;
    enum kind kind;
    struct sim_job job;
    struct hash *causes; // owned, in order
    size_t count, capacity;
};

static struct trial begin(enum kind kind, size_t node_count, struct sim_job job)
{
    struct trial trial = {
        .sim = scenario_begin(1, node_count, "2026-09-22 10:00:00"), .kind = kind, .job = job};
    trial.job.name = "job";
    trial.job.waits = kind == UPSTREAM ? &AFTER : &ON_GO;
    trial.job.rate = kind == UPSTREAM ? 0 : LIMIT_RATE_MAX;
    trial.job.work[0] = job.work[0] ? job.work[0] : "for=10000";
    scenario_define(trial.sim->nodes[0],
                    &(struct sim_job){.name = "up", .every_ms = HOURS(240), .work = {"for=10"}});
    scenario_define(trial.sim->nodes[0], &trial.job);
    sim_run(trial.sim, SECONDS(40));
    return trial;
}

static void end(struct trial *trial)
{
    free(trial->causes);
    scenario_end(trial->sim);
}

static void cause_runs(struct trial *trial, size_t count)
{
    struct sim *sim = trial->sim;
    for (size_t i = 0; i < count; i++) {
        const struct sim_record record = trial->kind == EVENT
                                             ? sim_job_emit(sim, "go", HOURS(24))
                                             : sim_job_run(sim, trial->kind == UPSTREAM ? "up" : "job");
        struct hash cause = record.id.hash;
        assert_int_equal(sim_client_put(sim, sim->nodes[0], record), SIM_PUT_ADDED);
        sim_run(sim, 200);
        for (size_t k = sim->check->start_count; trial->kind == UPSTREAM && k-- > 0;)
            if (hash_equal(&sim->check->starts[k].cause, &record.id.hash))
                cause = sim->check->starts[k].occurrence;
        *APPEND(trial->causes, trial->count, trial->capacity) = cause;
    }
    sim_run(sim, SECONDS(5));
}

static void print_failure(const struct control_reply *reply, void *context)
{
    (void)context;
    if (reply->kind == CONTROL_REPLY_RUN && reply->is.run.status != LEDGER_OK)
        print_error("%s: %s\n", ledger_status_text(reply->is.run.status),
                    reason_text(reply->is.run.reason).text);
}

// Checks that the causes from `first` on have succeeded in order. `node` is SIZE_MAX for any node.
static void assert_in_order(const struct trial *trial, size_t first, size_t node)
{
    const struct sim_check *check = trial->sim->check;
    size_t next = first;
    bool is_ordered = true;
    assert_string_equal(trial->sim->failure, "");
    for (const struct sim_start *start = check->starts; start < check->starts + check->start_count; start++) {
        if (strcmp(start->job, "main/job") != 0 || start->status != LEDGER_OK ||
            (node != SIZE_MAX && start->node != node) || spread_task_of(&start->target).number > 1)
            continue;
        if (next >= trial->count || !hash_equal(&start->cause, &trial->causes[next]))
            is_ordered = false;
        next++;
    }
    if (next != trial->count)
        scenario_request(
            trial->sim->nodes[trial->sim->node_count - 1],
            &(struct control_request){.kind = CONTROL_RUNS, .job = "main/job", .run = "", .limit = 1000},
            print_failure, NULL);
    assert_int_equal(next, trial->count);
    assert_true(is_ordered);
}

static int64_t count_rows(struct sim_node *node)
{
    int64_t count = 0;
    assert_int_equal(database_number(&node->disk.database, "SELECT COUNT(*) FROM backlog", NULL, &count), 0);
    return count;
}

static void cut_power(struct sim *sim)
{
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_power_cut(sim->nodes[i]);
    sim_run(sim, HOURS(3));
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
}

static void work_off(enum kind kind, enum disturbance disturbance, struct sim_job job)
{
    const bool is_per_node = job.spread == DEFINITION_SPREAD_ALL;
    // The poison-job guard would take the death of two nodes with a shard each for the job's doing
    struct trial trial = begin(kind, job.parts.kind && disturbance == POWER_CUT ? 1 : 3, job);
    struct sim *sim = trial.sim;
    print_message("kind %d, disturbance %d\n", kind, disturbance);
    cause_runs(&trial, COUNT);
    sim_run(sim, MINUTES(11) + SECONDS(5));
    trial.job.waits = &ON_OTHER;
    if (disturbance == FAILOVER)
        sim_node_power_cut(is_per_node ? sim->nodes[0] : scenario_owner(sim, "job"));
    else if (disturbance == POWER_CUT)
        cut_power(sim);
    else if (disturbance == EDIT)
        scenario_define(sim->nodes[0], &trial.job);
    sim_run(sim, (uint64_t)COUNT * RUN_MS - MINUTES(7));
    assert_in_order(&trial, 0, is_per_node ? 2 : SIZE_MAX);
    for (size_t i = 0; i < sim->node_count; i++)
        assert_true(!sim->nodes[i]->is_on || count_rows(sim->nodes[i]) == 0);
    end(&trial);
}

static void work_off_all(struct sim_job job)
{
    for (unsigned i = 0; i < (unsigned)KIND_COUNT * DISTURBANCE_COUNT; i++)
        work_off(i % KIND_COUNT, i / KIND_COUNT, job);
}

static void every_cause_runs_in_order(void **state)
{
    (void)state;
    work_off_all((struct sim_job){0});
}

static void every_cause_runs_in_order_on_every_node(void **state)
{
    (void)state;
    work_off_all((struct sim_job){.spread = DEFINITION_SPREAD_ALL});
}

static void every_cause_runs_in_order_in_shards(void **state)
{
    (void)state;
    work_off_all((struct sim_job){.parts = {.kind = SPREAD_SHARDS, .count = 2}});
}

static void backlog_outlasts_the_cache_of_results(void **state)
{
    (void)state;
    struct trial trial = begin(UPSTREAM, 1, (struct sim_job){.work = {"for=2000"}});
    cause_runs(&trial, COMPLETIONS_COUNT_MAX + 600);
    assert_true(count_rows(trial.sim->nodes[0]) > COMPLETIONS_COUNT_MAX);
    sim_run(trial.sim, trial.count * 2000);
    assert_in_order(&trial, 0, SIZE_MAX);
    end(&trial);
}

// Each owner in turn dies, until a node takes over that has seen none of the runs. Or the owner forgets them.
static void finished_runs_leave_memory_and_are_not_repeated(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 4; i++) {
        struct trial trial = begin(i % 2 ? UPSTREAM : EVENT, 5, (struct sim_job){.work = {"for=10"}});
        cause_runs(&trial, 4 * JOBS_SETTLED_KEEP_COUNT);
        struct sim_node *owner = scenario_owner(trial.sim, "job");
        assert_int_equal(sim_inspect_job(owner, "main/job").occurrence_count, JOBS_SETTLED_KEEP_COUNT);
        assert_in_range(sim_inspect_count(owner, SIM_COUNT_UPSTREAM_RESULTS), 0, 2 * JOBS_SETTLED_KEEP_COUNT);
        assert_int_equal(sim_inspect_triggered_count(owner, "main/job"), trial.count);
        if (i / 2) {
            sim_inject_forget_causes(owner, "main/job");
            sim_inject_repeat_causes(owner, "main/job");
            sim_run(trial.sim, SECONDS(10));
            assert_int_equal(sim_inspect_job(owner, "main/job").failure_due_ms, 0);
        }
        for (size_t k = 0; !(i / 2) && k < 3; k++) {
            sim_node_power_cut(scenario_owner(trial.sim, "job"));
            sim_run(trial.sim, SECONDS(20));
        }
        assert_in_order(&trial, 0, SIZE_MAX);
        end(&trial);
    }
}

// The requests and events are offered again, first to the cache and then to the disk.
static void manual_and_sharded_runs_leave_memory_too(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        struct sim_job definition = {.work = {"for=10"}};
        if (i) {
            definition.parts.kind = SPREAD_SHARDS;
            definition.parts.count = 2;
        }
        struct trial trial = begin(i ? EVENT : REQUEST, 3, definition);
        cause_runs(&trial, 2 * JOBS_SETTLED_KEEP_COUNT);
        sim_run(trial.sim, MINUTES(30));
        struct sim_node *owner = scenario_owner(trial.sim, "job");
        assert_int_equal(sim_inspect_job(owner, "main/job").occurrence_count, JOBS_SETTLED_KEEP_COUNT);
        for (unsigned k = 0; k < 2; k++) {
            sim_inject_repeat_causes(owner, "main/job");
            sim_inject_repeat_requests(owner, "main/job");
            sim_run(trial.sim, MINUTES(1));
            sim_inject_forget_causes(owner, "main/job");
        }
        assert_int_equal(sim_inspect_job(owner, "main/job").failure_due_ms, 0);
        assert_in_order(&trial, 0, SIZE_MAX);
        end(&trial);
    }
}

static void run_that_starts_at_once_writes_no_row(void **state)
{
    (void)state;
    for (enum kind kind = 0; kind < KIND_COUNT; kind++) {
        struct trial trial = begin(kind, 3, (struct sim_job){0});
        cause_runs(&trial, 1);
        for (size_t i = 0; i < trial.sim->node_count; i++)
            assert_int_equal(count_rows(trial.sim->nodes[i]), 0);
        end(&trial);
    }
}

// The owner dies during the pause. The three causes from within it are skipped.
static void pause_holds_what_was_accepted_before_it(void **state)
{
    (void)state;
    for (enum kind kind = 0; kind < KIND_COUNT; kind++) {
        struct trial trial = begin(kind, 3, (struct sim_job){.work = {"for=2000"}});
        struct sim *sim = trial.sim;
        cause_runs(&trial, BACKLOG_HEAD_COUNT + 40);
        assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_pause(sim, "job")), SIM_PUT_ADDED);
        sim_run(sim, SECONDS(5));
        const size_t start_count = scenario_starts(sim, "job");
        cause_runs(&trial, 3);
        trial.count -= 3;
        sim_run(sim, MINUTES(15));
        struct sim_node *owner = scenario_owner(sim, "job");
        sim_node_power_cut(owner);
        sim_run(sim, MINUTES(1));
        assert_int_equal(scenario_starts(sim, "job"), start_count);
        assert_int_equal(sim_client_put(sim, scenario_other(sim, owner), sim_job_resume(sim, "job", NULL)),
                         SIM_PUT_ADDED);
        sim_run(sim, MINUTES(4));
        assert_in_order(&trial, 0, SIZE_MAX);
        end(&trial);
    }
}

static void sender_is_refused_at_the_bound_and_all_accepted_events_run(void **state)
{
    (void)state;
    struct trial trial = begin(EVENT, 1, (struct sim_job){.work = {"for=1000"}});
    struct sim *sim = trial.sim;
    size_t count = 0;
    sim_inject_store_limit(sim->nodes[0], 32 * 1024);
    while (sim_client_put(sim, sim->nodes[0], sim_job_emit(sim, "go", MINUTES(5))) == SIM_PUT_ADDED)
        assert_true(++count < 200);
    sim_run(sim, MINUTES(8));
    assert_int_equal(scenario_starts(sim, "job"), count);
    cause_runs(&trial, 1);
    end(&trial);
}

static void retry_keeps_its_place(void **state)
{
    (void)state;
    for (enum kind kind = 0; kind < KIND_COUNT; kind++) {
        struct trial trial =
            begin(kind, 3,
                  (struct sim_job){
                      .retry_times = 1, .retry_delay_ms = SECONDS(20), .work = {"for=100", "fails=1"}});
        cause_runs(&trial, 5);
        assert_int_equal(scenario_starts(trial.sim, "job"), 1);
        sim_run(trial.sim, MINUTES(4));
        assert_in_order(&trial, 0, SIZE_MAX);
        end(&trial);
    }
}

static void later_run_replaces_a_retry_if_the_job_asks_for_that(void **state)
{
    (void)state;
    struct trial trial = begin(EVENT, 1,
                               (struct sim_job){.busy = DEFINITION_BUSY_REPLACE,
                                                .retry_times = 1,
                                                .retry_delay_ms = SECONDS(20),
                                                .work = {"for=100", "fails=1"}});
    cause_runs(&trial, 2);
    sim_run(trial.sim, MINUTES(1));
    assert_in_order(&trial, 1, SIZE_MAX);
    end(&trial);
}

// Node 3 is off or cut off while the causes and the cancellation are issued.
static void cancellation_covers_all_earlier_causes_and_no_later_one(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 2 * KIND_COUNT; i++) {
        struct trial trial =
            begin(i / 2, 3, (struct sim_job){.spread = DEFINITION_SPREAD_ALL, .work = {"for=60000"}});
        struct sim *sim = trial.sim;
        print_message("case %u\n", i);
        sim_net_isolate(sim, 2);
        if (i % 2)
            sim_node_power_cut(sim->nodes[2]);
        sim_run(sim, SECONDS(30));
        cause_runs(&trial, COUNT);
        scenario_cancel(sim->nodes[0], "job");
        sim_run(sim, SECONDS(5));
        cause_runs(&trial, 1);
        sim_net_heal_all(sim);
        if (i % 2)
            sim_node_switch_on(sim->nodes[2]);
        sim_run(sim, MINUTES(3));
        assert_int_equal(scenario_starts(sim, "job"), 2 + 3);
        for (size_t node = 0; node < 3; node++)
            assert_in_order(&trial, COUNT, node);
        end(&trial);
    }
}

struct listing {
    uint32_t waiting_count, listed_count;
};

static void count_waiting(const struct control_reply *reply, void *context)
{
    struct listing *listing = context;
    if (reply->kind == CONTROL_REPLY_QUEUE)
        listing->waiting_count += reply->is.queue.waiting;
    else if (reply->kind == CONTROL_REPLY_QUEUE_ENTRY)
        listing->listed_count += reason_code(reply->is.queue_entry.waits_for) == REASON_WAITS_FOR_TURN;
}

static void queue_shows_what_waits_and_why(void **state)
{
    (void)state;
    struct listing listing = {0};
    struct trial trial = begin(EVENT, 3, (struct sim_job){.work = {"for=600000"}});
    cause_runs(&trial, COUNT);
    scenario_request(scenario_other(trial.sim, scenario_owner(trial.sim, "job")),
                     &(struct control_request){.kind = CONTROL_QUEUE, .job = "", .run = "", .limit = 11},
                     count_waiting, &listing);
    assert_int_equal(listing.waiting_count, COUNT - 1);
    assert_int_equal(listing.listed_count, 10);
    scenario_delete(trial.sim->nodes[0], "job");
    sim_run(trial.sim, SECONDS(5));
    for (size_t i = 0; i < trial.sim->node_count; i++)
        assert_int_equal(count_rows(trial.sim->nodes[i]), 0);
    end(&trial);
}

static void dependency_cycle_keeps_the_default_rate(void **state)
{
    (void)state;
    static const char *const JOB[] = {"main/job"};
    static const struct definition_trigger BACK = {.kind = DEFINITION_AFTER, .jobs = JOB, .job_count = 1};
    struct trial trial = begin(UPSTREAM, 1, (struct sim_job){.work = {"for=10"}});
    scenario_define(trial.sim->nodes[0], &(struct sim_job){.name = "up", .waits = &BACK, .work = {"for=10"}});
    cause_runs(&trial, 1);
    sim_run(trial.sim, MINUTES(1));
    assert_int_equal(scenario_starts(trial.sim, "job"), DEFINITION_RATE_DEFAULT);
    end(&trial);
}

static void throttled_events_count_once_in_the_metrics(void **state)
{
    (void)state;
    static const struct definition_trigger THROTTLED = {
        .kind = DEFINITION_EVENT, .name = "main/go", .throttle_ms = HOURS(1)};
    struct trial trial = begin(EVENT, 1, (struct sim_job){0});
    trial.job.waits = &THROTTLED;
    scenario_define(trial.sim->nodes[0], &trial.job);
    for (int i = 0; i < 40; i++)
        cause_runs(&trial, 1);
    sim_run(trial.sim, MINUTES(2));
    assert_int_equal(sim_report_outcome_count(trial.sim->nodes[0], LEDGER_SKIPPED,
                                              reason_make(REASON_EVENT_THROTTLED, HOURS(1)).packed),
                     39);
    end(&trial);
}

static void member_change_that_waits_for_the_rate_survives_a_restart(void **state)
{
    (void)state;
    static const struct definition_trigger ON_MEMBER = {
        .kind = DEFINITION_MEMBER, .changes = DEFINITION_MEMBER_JOIN | DEFINITION_MEMBER_DEAD};
    struct sim *sim = scenario_begin(1, 2, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "job", .waits = &ON_MEMBER, .node = "n1", .rate = 1});
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, MINUTES(57));
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "job"), 1);
    sim_node_kill(sim->nodes[0]);
    sim_node_start(sim->nodes[0]);
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "job"), 2);
    scenario_end(sim);
}

// The first owner's own death runs on its successor, and uses up the rate. It never sees its own return.
static void member_change_that_waits_for_the_rate_survives_a_handover(void **state)
{
    (void)state;
    static const struct definition_trigger ON_MEMBER = {
        .kind = DEFINITION_MEMBER, .changes = DEFINITION_MEMBER_JOIN | DEFINITION_MEMBER_DEAD};
    struct sim *sim = scenario_begin(1, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "job", .waits = &ON_MEMBER, .rate = 1});
    sim_run(sim, SECONDS(10));
    struct sim_node *owner = scenario_owner(sim, "job");
    sim_node_power_cut(owner);
    sim_run(sim, MINUTES(57));
    sim_node_switch_on(owner);
    sim_run(sim, MINUTES(1));
    assert_ptr_equal(scenario_owner(sim, "job"), owner);
    sim_run(sim, MINUTES(5));
    assert_int_equal(scenario_starts(sim, "job"), 2);
    scenario_end(sim);
}

static void idle_job_rests(void **state)
{
    (void)state;
    struct trial trial = begin(EVENT, 3, (struct sim_job){0});
    cause_runs(&trial, 1);
    sim_run(trial.sim, MINUTES(2));
    for (size_t i = 0; i < trial.sim->node_count; i++)
        assert_int_equal(sim_inspect_visit_count(trial.sim->nodes[i], MINUTES(1)), 0);
    end(&trial);
}

static void run_that_waits_for_a_condition_keeps_its_place(void **state)
{
    (void)state;
    static const struct conditions_item on_mains = {.kind = CONDITIONS_MAINS};
    for (enum kind kind = 0; kind < KIND_COUNT; kind++) {
        struct trial trial =
            begin(kind, 1, (struct sim_job){.when = {&on_mains, 1}, .wait_limit_ms = HOURS(1)});
        struct sim_runner *runner = &trial.sim->nodes[0]->runner;
        runner->when_rule = FRAME_RULE_NOT_NOW;
        runner->when_reading = REASON_CONST(ON_BATTERY);
        cause_runs(&trial, 2);
        sim_run(trial.sim, MINUTES(5));
        runner->when_rule = 0;
        cause_runs(&trial, 1);
        sim_run(trial.sim, MINUTES(2));
        assert_in_order(&trial, 0, SIZE_MAX);
        end(&trial);
    }
}

static void backlog_survives_an_edit_while_its_node_is_offline(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 2 * KIND_COUNT; i++) {
        struct trial trial = begin(i % KIND_COUNT, 2, (struct sim_job){.node = "n2"});
        cause_runs(&trial, 8);
        sim_run(trial.sim, SECONDS(10));
        sim_node_kill(trial.sim->nodes[1]);
        trial.job.waits = &ON_OTHER;
        scenario_define(trial.sim->nodes[0], &trial.job);
        sim_run(trial.sim, i < KIND_COUNT ? SECONDS(4) : MINUTES(1));
        sim_node_start(trial.sim->nodes[1]);
        sim_run(trial.sim, MINUTES(3));
        assert_in_order(&trial, 0, SIZE_MAX);
        end(&trial);
    }
}

static void later_causes_wait_for_an_old_backlog_after_a_restart(void **state)
{
    (void)state;
    struct trial trial = begin(
        UPSTREAM, 2, (struct sim_job){.node = "n2", .catch_up_within_ms = SECONDS(5), .work = {"for=3000"}});
    cause_runs(&trial, 12);
    sim_run(trial.sim, SECONDS(6));
    sim_node_kill(trial.sim->nodes[1]);
    sim_node_start(trial.sim->nodes[1]);
    sim_run(trial.sim, SECONDS(15));
    cause_runs(&trial, 1);
    trial.kind = REQUEST;
    cause_runs(&trial, 1);
    sim_run(trial.sim, MINUTES(2));
    assert_in_order(&trial, 0, SIZE_MAX);
    end(&trial);
}

static void total_limit_includes_the_wait_for_a_turn(void **state)
{
    (void)state;
    struct trial trial = begin(EVENT, 1, (struct sim_job){.total_limit_ms = SECONDS(15)});
    cause_runs(&trial, 10);
    sim_run(trial.sim, SECONDS(11));
    const size_t count = scenario_starts(trial.sim, "job");
    sim_run(trial.sim, MINUTES(2));
    assert_int_equal(scenario_starts(trial.sim, "job"), count);
    end(&trial);
}

// Every claimed run is examined whenever one ends, so claiming a whole backlog takes quadratic time.
static void limits_apply_to_a_long_backlog_without_claiming_it(void **state)
{
    (void)state;
    enum { CAUSE_COUNT = SCHEDULE_QUEUE_MAX + COUNT };
    const struct sim_job jobs[] = {{.wait_limit_ms = MINUTES(5)}, {.total_limit_ms = MINUTES(5)}};
    for (size_t i = 0; i < COUNT_OF(jobs); i++) {
        struct trial trial = begin(EVENT, 1, jobs[i]);
        struct sim_node *node = trial.sim->nodes[0];
        cause_runs(&trial, CAUSE_COUNT);
        const size_t claimed_count = sim_inspect_job(node, "main/job").claimed_count;
        assert_in_range(claimed_count, 1, jobs[i].wait_limit_ms ? 2 : SCHEDULE_QUEUE_MAX + 2);
        sim_run(trial.sim, MINUTES(5) - SECONDS(3));
        const size_t count = scenario_starts(trial.sim, "job");
        // One starts every 10 s, up to 5 minutes after the last event. The total limit cuts runs short.
        assert_in_range(count, 35, jobs[i].wait_limit_ms ? 40 : CAUSE_COUNT - 1);
        sim_run(trial.sim, MINUTES(10));
        assert_int_equal(scenario_starts(trial.sim, "job"), count);
        const struct reason reason = jobs[i].wait_limit_ms
                                         ? reason_make(REASON_WAIT_LIMIT_PREVIOUS_RUN, MINUTES(5))
                                         : reason_make(REASON_TOTAL_LIMIT_BEFORE_START);
        assert_int_equal(sim_report_outcome_count(node, LEDGER_MISSED, reason.packed), CAUSE_COUNT - count);
        end(&trial);
    }
}

static void versions_do_not_go_back_after_many_edits(void **state)
{
    (void)state;
    struct trial trial = begin(EVENT, 1, (struct sim_job){0});
    cause_runs(&trial, 8);
    for (unsigned left = LIMIT_REPLACED_COUNT_MAX + 3; left-- > 0;) {
        trial.job.work[0] = left ? "exit=1" : "for=10";
        scenario_define(trial.sim->nodes[0], &trial.job);
    }
    sim_run(trial.sim, MINUTES(1));
    assert_in_order(&trial, 0, SIZE_MAX);
    end(&trial);
}

// The node keeps running the job's schedule while it is cut off.
static void request_that_arrives_hours_late_runs_once(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 2, "2026-09-22 10:00:00");
    sim->nodes[0]->disk.prunes = sim->nodes[1]->disk.prunes = true;
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "job",
                                                     .every_ms = MINUTES(10),
                                                     .keep_runs = 2,
                                                     .spread = DEFINITION_SPREAD_ALL});
    sim_run(sim, SECONDS(5));
    sim_net_isolate(sim, 1);
    assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_run_within(sim, "job", HOURS(24))),
                     SIM_PUT_ADDED);
    sim_run(sim, HOURS(3));
    sim_net_heal_all(sim);
    sim_run(sim, HOURS(1));
    cut_power(sim);
    sim_run(sim, MINUTES(2));
    size_t counts[2] = {0};
    for (size_t i = 0; i < sim->check->start_count; i++)
        counts[sim->check->starts[i].node] += !hash_is_zero(&sim->check->starts[i].cause);
    assert_int_equal(counts[0], 1);
    assert_int_equal(counts[1], 1);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_cause_runs_in_order),
        cmocka_unit_test(every_cause_runs_in_order_on_every_node),
        cmocka_unit_test(every_cause_runs_in_order_in_shards),
        cmocka_unit_test(backlog_outlasts_the_cache_of_results),
        cmocka_unit_test(manual_and_sharded_runs_leave_memory_too),
        cmocka_unit_test(run_that_starts_at_once_writes_no_row),
        cmocka_unit_test(member_change_that_waits_for_the_rate_survives_a_handover),
        cmocka_unit_test(idle_job_rests),
        cmocka_unit_test(request_that_arrives_hours_late_runs_once),
        cmocka_unit_test(member_change_that_waits_for_the_rate_survives_a_restart),
        cmocka_unit_test(retry_keeps_its_place),
        cmocka_unit_test(pause_holds_what_was_accepted_before_it),
        cmocka_unit_test(sender_is_refused_at_the_bound_and_all_accepted_events_run),
        cmocka_unit_test(finished_runs_leave_memory_and_are_not_repeated),
        cmocka_unit_test(run_that_waits_for_a_condition_keeps_its_place),
        cmocka_unit_test(backlog_survives_an_edit_while_its_node_is_offline),
        cmocka_unit_test(later_causes_wait_for_an_old_backlog_after_a_restart),
        cmocka_unit_test(total_limit_includes_the_wait_for_a_turn),
        cmocka_unit_test(limits_apply_to_a_long_backlog_without_claiming_it),
        cmocka_unit_test(versions_do_not_go_back_after_many_edits),
        cmocka_unit_test(later_run_replaces_a_retry_if_the_job_asks_for_that),
        cmocka_unit_test(cancellation_covers_all_earlier_causes_and_no_later_one),
        cmocka_unit_test(queue_shows_what_waits_and_why),
        cmocka_unit_test(dependency_cycle_keeps_the_default_rate),
        cmocka_unit_test(throttled_events_count_once_in_the_metrics),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
