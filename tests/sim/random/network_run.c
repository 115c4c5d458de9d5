#include "tests/sim/random/network_run.h"

#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/invariants/sim_failover.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    SECOND_MS = 1000,
    DAY_S = 24 * 3600,
    REQUEST_VALID_MS = 600 * SECOND_MS, // as in sim_job_run()
    IDLE_MIN_MS = 70 * SECOND_MS,       // longer than the idle time of a link
    IDLE_MAX_MS = 240 * SECOND_MS,
    LONG_IDLE_MS = 660 * SECOND_MS, // longer than a run request is valid
    ROUNDS_MAX = 3,
};

static const char *const UPSTREAM[] = {"main/manual", "main/daily", "main/sparse"};
static const struct definition_trigger ON_EVENT = {.kind = DEFINITION_EVENT, .name = "main/go"};
static const struct definition_trigger AFTER[] = {
    {.kind = DEFINITION_AFTER, .jobs = &UPSTREAM[0], .job_count = 1},
    {.kind = DEFINITION_AFTER, .jobs = &UPSTREAM[1], .job_count = 1},
    {.kind = DEFINITION_AFTER, .jobs = &UPSTREAM[2], .job_count = 1}};

// --- jobs ---

// Adds a short job without a trigger. Finish it with define_job().
static struct random_job *add_job(struct random_run *world, const char *name)
{
    struct sim *sim = world->sim;
    assert(world->job_count < COUNT_OF(world->jobs));
    struct random_job *entry = &world->jobs[world->job_count];
    snprintf(entry->name, sizeof entry->name, "%s", name);
    entry->job = (struct sim_job){.name = entry->name, .work = {"for=50", "spread=900"}, .grace_ms = 2000};
    entry->job.on_lost = sim_chance(sim, 250) ? DEFINITION_ON_LOST_REPORT : DEFINITION_ON_LOST_RERUN;
    if (sim_chance(sim, 250)) {
        snprintf(entry->node, sizeof entry->node, "%s", random_node(world)->identity->name);
        entry->job.node = entry->node;
    }
    return entry;
}

static void define_job(struct random_run *world, struct random_job *entry)
{
    sim_log(world->sim, "the operator adds %s, on %s%s", entry->name,
            entry->job.node ? entry->node : "any node",
            entry->job.on_lost == DEFINITION_ON_LOST_REPORT ? ", without reruns" : "");
    random_submit(world, sim_job_define(world->sim, &entry->job));
    world->job_count++;
}

// Lets some jobs fail, with or without a retry.
static void add_failures(struct sim *sim, struct sim_job *job)
{
    if (!sim_chance(sim, 300))
        return;
    job->work[2] = "fails=1";
    job->retry_times = (uint32_t)sim_random(sim, 2);
    job->retry_delay_ms = 2 * SECOND_MS;
}

static void define_daily_job(struct random_run *world)
{
    struct sim *sim = world->sim;
    struct random_job *entry = add_job(world, "daily");
    int64_t *due_ms = base_alloc(1, sizeof *due_ms);
    int64_t due_s = sim_wall_ms(sim) / 1000 + (int64_t)sim_between(sim, 20, 200);
    unsigned of_day_s = (unsigned)(due_s % DAY_S);
    *due_ms = due_s * 1000;
    world->due_times = base_resize(world->due_times, world->due_times_count + 1, sizeof(int64_t *));
    world->due_times[world->due_times_count++] = due_ms;
    snprintf(entry->cron, sizeof entry->cron, "%u %u %u * * *", of_day_s % 60, of_day_s / 60 % 60,
             of_day_s / 3600);
    entry->job.cron = entry->cron;
    entry->job.due_ms = due_ms;
    entry->job.due_count = 1;
    add_failures(sim, &entry->job);
    define_job(world, entry);
}

static void define_interval_job(struct random_run *world, const char *name, uint64_t every_ms)
{
    struct sim *sim = world->sim;
    struct random_job *entry = add_job(world, name);
    entry->job.every_ms = every_ms;
    entry->job.anchor_ms = (int64_t)sim_random(sim, every_ms);
    entry->job.catch_up = (enum definition_catch_up)sim_random(sim, 3);
    if (entry->job.catch_up == DEFINITION_CATCH_UP_ALL) // otherwise a backlog delays later due times
        entry->job.busy = DEFINITION_BUSY_ALLOW;
    if (every_ms >= 60 * SECOND_MS && sim_chance(sim, 500))
        entry->job.work[0] = "for=15000";
    if (every_ms >= 60 * SECOND_MS)
        add_failures(sim, &entry->job);
    define_job(world, entry);
}

static void define_one_time_job(struct random_run *world, const char *name)
{
    struct random_job *entry = add_job(world, name);
    entry->job.at_ms = sim_wall_ms(world->sim) + (int64_t)sim_between(world->sim, 20000, 120000);
    add_failures(world->sim, &entry->job);
    define_job(world, entry);
}

// Defines a job that waits for `trigger`, or only for manual runs if that is NULL.
static void define_triggered_job(struct random_run *world, const char *name,
                                 const struct definition_trigger *trigger)
{
    struct random_job *entry = add_job(world, name);
    entry->job.waits = trigger;
    entry->job.at_ms = trigger ? 0 : sim_wall_ms(world->sim) + (int64_t)DAY_S * 1000;
    entry->job.busy = DEFINITION_BUSY_ALLOW; // several causes may arrive together after a partition
    define_job(world, entry);
}

static void define_first_jobs(struct random_run *world)
{
    struct sim *sim = world->sim;
    define_triggered_job(world, "manual", NULL);
    define_triggered_job(world, "event", &ON_EVENT);
    define_triggered_job(world, "after", &AFTER[sim_random(sim, COUNT_OF(AFTER))]);
    define_daily_job(world);
    define_interval_job(world, "sparse", SECOND_MS * sim_between(sim, 120, 400));
    if (sim_chance(sim, 400))
        define_interval_job(world, "often", SECOND_MS * (sim_chance(sim, 500) ? 10 : 60));
}

// Adds a job to a fleet that has been idle, when no links are open any more.
static void define_late_job(struct random_run *world, unsigned round)
{
    char name[8];
    snprintf(name, sizeof name, "late-%u", round % 10);
    if (sim_chance(world->sim, 300))
        define_interval_job(world, name, 5 * SECOND_MS);
    else
        define_one_time_job(world, name);
}

// Submits a manual run or an event to one node. Nothing is expected if that node does not accept it.
static void submit_request(struct network_run *run)
{
    struct sim *sim = run->world->sim;
    bool is_event = sim_chance(sim, 500);
    struct sim_record record =
        is_event ? sim_job_emit(sim, "go", REQUEST_VALID_MS) : sim_job_run(sim, "manual");
    const struct network_request request = {is_event ? "event" : "manual", record.id.hash, sim->now_ms};
    if (sim_client_put(sim, random_node(run->world), record) == SIM_PUT_ADDED &&
        run->request_count < NETWORK_REQUESTS_MAX)
        run->requests[run->request_count++] = request;
}

// --- phases ---

static void run_idle_period(struct network_run *run, unsigned round)
{
    struct sim *sim = run->world->sim;
    sim_run(sim, sim_chance(sim, 80) ? LONG_IDLE_MS : sim_between(sim, IDLE_MIN_MS, IDLE_MAX_MS));
    if (sim_chance(sim, 600)) {
        define_late_job(run->world, round);
        sim_run(sim, SIM_FAILOVER_RECOVERY_MS);
    }
    for (uint64_t left = sim_random(sim, 3); left > 0; left--)
        submit_request(run);
    if (sim_chance(sim, 300))
        random_check(run->world);
    sim_run(sim, sim_random(sim, sim_chance(sim, 500) ? 20 * SECOND_MS : 2 * IDLE_MIN_MS));
}

static void run_episode(struct network_run *run)
{
    static const uint64_t lengths_ms[] = {3000, 25000, 60000, 120000};
    struct sim *sim = run->world->sim;
    for (uint64_t left = sim_chance(sim, 600) ? 1 : sim_between(sim, 2, 3); left > 0; left--) {
        network_inject_fault(run);
        uint64_t for_ms = lengths_ms[sim_random(sim, COUNT_OF(lengths_ms))];
        sim_run(sim, sim_random(sim, for_ms / 4));
        if (sim_chance(sim, 500))
            sim_failover_check_status(random_node(run->world));
        if (sim_chance(sim, 300))
            submit_request(run);
        sim_run(sim, sim_between(sim, for_ms / 2, for_ms));
    }
    network_end_faults(run);
}

static void check_executions(struct network_run *run)
{
    struct random_run *world = run->world;
    struct sim *sim = world->sim;
    sim_failover_check_repeats(sim);
    for (size_t i = 0; i < world->job_count; i++) {
        const struct sim_name *name = sim_jobs_find(sim, world->jobs[i].name);
        const struct definition_trigger *trigger = name->job.waits;
        sim_failover_check_due_times(sim, name, sim->now_ms - SIM_FAILOVER_LATE_MS);
        if (trigger && trigger->kind == DEFINITION_AFTER)
            sim_failover_check_downstream(sim, name, sim_jobs_find(sim, name_short_job(trigger->jobs[0])),
                                          world->end_ms);
    }
    for (const struct network_request *at = run->requests; at < run->requests + run->request_count; at++)
        sim_failover_check_request(sim, sim_jobs_find(sim, at->job), &at->cause, at->at_ms,
                                   at->at_ms + REQUEST_VALID_MS);
}

static void start_fleet(struct network_run *run)
{
    struct sim *sim = run->world->sim;
    run->world->joined_count = sim->node_count;
    sim->check->is_strict = true;
    random_choose_profiles(run->world);
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
    if (sim_chance(sim, 300)) // the conditions arise in a running fleet
        sim_run(sim, 10 * SECOND_MS);
    network_choose_conditions(run);
    sim_connectivity_start(sim);
    // Conditions that arise in a running fleet break its connections, like any later fault.
    sim->check->connectivity.items[0].is_fault = sim->now_ms && run->world->faults;
    sim_run(sim, sim_between(sim, SIM_FAILOVER_RECOVERY_MS, IDLE_MIN_MS));
}

void network_run(struct random_run *world, uint64_t seed, int64_t start_wall_ms)
{
    struct network_run run = {.world = world};
    size_t spread = (size_t)(seed * 0x9e3779b97f4a7c15 >> 40) % (NETWORK_NODES_MAX - NETWORK_NODES_MIN + 1);
    struct sim *sim = world->sim =
        sim_new(seed, world->wanted_count ? world->wanted_count : NETWORK_NODES_MIN + spread, start_wall_ms);
    start_fleet(&run);
    define_first_jobs(world);
    for (unsigned round = (unsigned)sim_between(sim, 1, ROUNDS_MAX); round > 0; round--) {
        run_idle_period(&run, round);
        run_episode(&run);
    }
    world->end_ms = sim->now_ms;
    sim_log(sim, "faults end");
    sim_run(sim, RANDOM_RECOVERY_MS + sim_check_slowness_ms(sim));
    check_executions(&run);
    for (size_t i = 0; i < world->job_count && !sim->failure[0]; i++)
        sim_failover_check_duplicates(random_node(world), sim_jobs_find(sim, world->jobs[i].name));
    random_final_check(world);
}
