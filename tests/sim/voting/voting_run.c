#include "tests/sim/voting/voting_run.h"

#include "node/core/core_state.h"
#include "tests/sim/voting/voting_world.h"

#include <stdio.h>
#include <stdlib.h>

#define START_WALL_MS INT64_C(1790000400000) // on a full minute

enum {
    TICK_MS = 100, // shorter than any restart, so that voting_observe() misses none
    JOIN_MS = 8000,
    WARM_UP_MS = 30000,
    IDLE_MS = 11 * 60000,
    BUSY_MS = 3 * 60000,
    QUIET_MS = 75000, // the run ends when nothing has started for this long
};

static_assert((int)VOTING_TOTAL_COUNT <= SIM_WORLD_TOTALS_MAX, "the result has space for all totals");

const char *voting_total_text(enum voting_total total)
{
    static const char *const TEXTS[] = {
        [VOTING_RUNS] = "at-most-once runs",
        [VOTING_STARTED] = "runs that started",
        [VOTING_DEMANDED] = "runs that had to start",
        [VOTING_CONTENDED] = "unsharded runs that several nodes tried to start",
        [VOTING_BLOCKED] = "blocked runs",
        [VOTING_LOST] = "lost runs",
        [VOTING_LOST_UNSTARTED] = "lost runs that never started",
        [VOTING_STARTS] = "starts, with shards and retries",
        [VOTING_DUPLICATES] = "duplicates",
        [VOTING_IDLE_FLEETS] = "fleets that were idle for ten minutes first",
        [VOTING_FORGOTTEN] = "votes dropped from a full store",
        [VOTING_MINORITIES] = "minorities offered to a runner",
        [VOTING_AIMED] = "faults aimed at a ballot, vote or start",
        [VOTING_PARTITIONS] = "partitions",
        [VOTING_ONE_WAY_CUTS] = "one-way cuts",
        [VOTING_CRASHES] = "crashes",
        [VOTING_POWER_CUTS] = "power cuts",
        [VOTING_FREEZES] = "stopped or suspended nodes",
        [VOTING_FULL_DISKS] = "full disks",
        [VOTING_RESTORES] = "restored disks",
        [VOTING_CLOCK_JUMPS] = "clock jumps",
        [VOTING_LIST_CHANGES] = "list changes",
        [VOTING_EDITS] = "edits",
        [VOTING_PAUSES] = "pauses",
    };
    return TEXTS[total];
}

unsigned voting_pick(struct voting_world *world, unsigned set, int count)
{
    while (__builtin_popcount(set) > count)
        set &= ~(1U << sim_random(world->sim, world->sim->node_count));
    return set;
}

struct sim_node *voting_pick_node(struct voting_world *world, unsigned set)
{
    return set ? world->sim->nodes[__builtin_ctz(voting_pick(world, set, 1))] : NULL;
}

bool voting_is_majority(unsigned nodes, unsigned voters)
{
    return 2 * __builtin_popcount(nodes & voters) > __builtin_popcount(voters);
}

// --- jobs ---

static void add_run(struct voting_job *job, struct voting_occurrence run)
{
    *APPEND(job->runs, job->run_count, job->run_capacity) = run;
}

static void draw_schedule(struct voting_world *world, struct voting_job *job)
{
    struct sim_job *options = &job->options;
    if (job->trigger == BY_ONE_TIME) {
        options->at_ms = world->from_ms + (int64_t)SECONDS(sim_random(world->sim, BUSY_MS / 1000));
        add_run(job, (struct voting_occurrence){.date_ms = options->at_ms, .ready_ms = options->at_ms});
        return;
    }
    static const unsigned PERIODS_S[] = {1, 1, 1, 1, 1, 2, 3, 15};
    const unsigned period_s =
        job == world->jobs ? 10 : PERIODS_S[sim_random(world->sim, COUNT_OF(PERIODS_S))];
    snprintf(job->cron, sizeof job->cron, "*/%u * * * * *", period_s);
    options->cron = job->trigger == BY_CRON ? job->cron : NULL;
    options->every_ms = SECONDS(period_s);
    options->anchor_ms =
        world->from_ms + (options->cron ? 0 : (int64_t)SECONDS(sim_random(world->sim, period_s)));
    options->not_before_ms = world->from_ms;
    options->not_after_ms = world->until_ms;
    for (int64_t due_ms = options->anchor_ms; due_ms <= world->until_ms; due_ms += (int64_t)options->every_ms)
        add_run(job, (struct voting_occurrence){.date_ms = due_ms, .ready_ms = due_ms});
}

// The first three jobs form a triangle: "after" depends on "first", and "join" on both. In half of the fleets
// "first" is an ordinary job, which runs on each side of a partition.
static void draw_job(struct voting_world *world, size_t index)
{
    static const struct {
        const char *name;
        enum voting_trigger trigger;
    } JOBS[VOTING_JOB_COUNT] = {{"first", BY_INTERVAL},  {"after", BY_UPSTREAM}, {"join", BY_JOIN},
                                {"event", BY_EVENT},     {"manual", BY_REQUEST}, {"once", BY_ONE_TIME},
                                {"cron-a", BY_CRON},     {"cron-b", BY_CRON},    {"every-a", BY_INTERVAL},
                                {"every-b", BY_INTERVAL}};
    static const char *const UPSTREAM[] = {"main/first", "main/after"};
    static const struct definition_trigger TRIGGERS[] = {
        [BY_EVENT] = {.kind = DEFINITION_EVENT, .name = "main/go"},
        [BY_REQUEST] = {.kind = DEFINITION_EVENT, .name = "main/never"},
        [BY_UPSTREAM] = {.kind = DEFINITION_AFTER, .jobs = UPSTREAM, .job_count = 1},
        [BY_JOIN] = {.kind = DEFINITION_AFTER, .jobs = UPSTREAM, .job_count = 2, .all = true}};
    struct sim *sim = world->sim;
    struct voting_job *job = &world->jobs[index];
    struct sim_job *options = &job->options;
    *job = (struct voting_job){.trigger = JOBS[index].trigger,
                               .options.name = JOBS[index].name,
                               .nodes = world->all,
                               .next_ms = world->from_ms};
    options->guarantee = index || sim_chance(sim, 500) ? DEFINITION_AT_MOST_ONCE : DEFINITION_AT_LEAST_ONCE;
    options->catch_up = (enum definition_catch_up)sim_random(sim, 3);
    options->busy = sim_chance(sim, 300) ? DEFINITION_BUSY_QUEUE : DEFINITION_BUSY_DEFAULT;
    if (sim_chance(sim, 500)) {
        options->retry_times = 2;
        options->retry_delay_ms = 300;
        options->retry_on = sim_chance(sim, 500) ? DEFINITION_RETRY_ON_OTHER : DEFINITION_RETRY_ON_ANY;
    }
    if (sim_chance(sim, 150)) {
        const struct sim_node *node = voting_pick_node(world, world->all);
        job->nodes = 1U << node->index;
        options->node = node->identity->name;
        options->retry_on = DEFINITION_RETRY_ON_ANY;
    } else if (sim_chance(sim, job->trigger <= BY_CRON ? 50 : 150)) {
        options->parts = (struct spread){.kind = SPREAD_SHARDS, .count = 2};
    }
    if (job->trigger <= BY_ONE_TIME) {
        draw_schedule(world, job);
        return;
    }
    options->waits = &TRIGGERS[job->trigger];
    options->rate = 3600;
    for (size_t i = 0; job->trigger >= BY_UPSTREAM && i < world->jobs[0].run_count; i++)
        add_run(job, (struct voting_occurrence){.date_ms = world->jobs[0].runs[i].date_ms});
}

// Emits the job's event or requests a run, if it is time to.
static void fire(struct voting_world *world, struct voting_job *job)
{
    struct sim *sim = world->sim;
    const int64_t wall_ms = sim_wall_ms(sim);
    if ((job->trigger != BY_EVENT && job->trigger != BY_REQUEST) || wall_ms < job->next_ms ||
        wall_ms > world->until_ms)
        return;
    struct sim_node *node = voting_pick_node(world, voting_healthy_nodes(world));
    job->next_ms = wall_ms + (int64_t)sim_between(sim, 1000, 25000);
    if (!node)
        return;
    const struct sim_record record =
        job->trigger == BY_EVENT ? sim_job_emit(sim, "go", HOURS(1)) : sim_job_run(sim, job->options.name);
    *APPEND(world->causes, world->cause_count, world->cause_capacity) =
        (struct voting_cause){record.id.hash, wall_ms};
    add_run(job, (struct voting_occurrence){.date_ms = wall_ms, .origin = 1U << node->index});
    if (sim_client_put(sim, node, record) == SIM_PUT_ADDED)
        job->runs[job->run_count - 1].ready_ms = wall_ms;
}

// --- the run ---

// Makes the store of each new process count as nearly full, so that low-water marks rise within a minute.
static void fill_vote_stores(struct voting_world *world)
{
    for (size_t i = 0; world->vote_limit && i < world->sim->node_count; i++) {
        const struct sim_node *node = world->sim->nodes[i];
        if (node->core && world->nodes[i].filled_process != node->process)
            node->core->voter.store.count += VOTE_STORE_COUNT_MAX - world->vote_limit;
        world->nodes[i].filled_process = node->process;
    }
}

void voting_advance(struct voting_world *world, uint64_t for_ms)
{
    struct sim *sim = world->sim;
    const uint64_t end_ms = sim->now_ms + for_ms;
    voting_observe(world);
    while (sim->now_ms < end_ms && !sim->failure[0]) {
        sim_run(sim, MIN_OF(end_ms - sim->now_ms, (uint64_t)TICK_MS));
        voting_observe(world);
        fill_vote_stores(world);
        for (size_t i = 0; i < VOTING_JOB_COUNT; i++)
            fire(world, &world->jobs[i]);
    }
}

static void begin(struct voting_world *world)
{
    struct sim *sim = world->sim;
    const bool is_idle = sim_chance(sim, 100), has_skew = sim_chance(sim, 300);
    world->all = (1U << sim->node_count) - 1;
    world->totals[VOTING_IDLE_FLEETS] = is_idle;
    world->from_ms = START_WALL_MS + (is_idle ? IDLE_MS : WARM_UP_MS);
    world->until_ms = world->from_ms + BUSY_MS;
    world->vote_limit = sim_chance(sim, 250) ? 40 : 0;
    if (sim_chance(sim, 300))
        sim->net->max_ms = 40;
    for (size_t i = 0; i < sim->node_count; i++) {
        struct sim_node *node = sim->nodes[i];
        node->wall_offset_ms = world->nodes[i].skew_ms =
            has_skew ? (int64_t)sim_random(sim, VOTING_SKEW_MS) : 0;
        if (sim_chance(sim, 200))
            node->disk.max_ms = 80;
        sim_node_switch_on(node);
    }
    voting_advance(world, JOIN_MS);
    voting_set_voters(world, sim->nodes[0]);
    for (size_t i = 0; i < VOTING_JOB_COUNT; i++) {
        const struct sim_job *options = &world->jobs[i].options;
        draw_job(world, i);
        sim_log(sim,
                "witness: main/%s: every %llu ms, nodes %#x, catch-up %d, busy %d, %u retries, %u shards",
                options->name, (unsigned long long)options->every_ms, world->jobs[i].nodes, options->catch_up,
                options->busy, options->retry_times, options->parts.count);
        if (sim_client_put(sim, sim->nodes[0], sim_job_define(sim, options)) != SIM_PUT_ADDED)
            sim_fail(sim, "the job %s is refused", options->name);
    }
    voting_advance(world, (uint64_t)(world->from_ms - sim_wall_ms(sim)) + sim_random(sim, 15000) - 3000);
}

static void settle(struct voting_world *world)
{
    const struct sim *sim = world->sim;
    const struct sim_check *check = sim->check;
    voting_advance(world, QUIET_MS);
    while (!sim->failure[0] && check->start_count &&
           check->starts[check->start_count - 1].started_ms + QUIET_MS > sim->now_ms)
        voting_advance(world, 1000);
}

struct sim_world_result voting_run(uint64_t seed)
{
    static const size_t SIZES[] = {3, 4, 5, 3, 6, 3, 4, 5, 3, VOTING_NODE_COUNT_MAX};
    struct sim *sim = sim_new(seed, SIZES[seed % COUNT_OF(SIZES)], START_WALL_MS);
    struct voting_world world = {.sim = sim};
    voting_witness_init(&world);
    begin(&world);
    while (!sim->failure[0] && sim_wall_ms(sim) < world.until_ms - VOTING_SETTLE_MS)
        voting_play_episode(&world);
    settle(&world);
    if (!sim->failure[0])
        voting_check(&world);
    struct sim_world_result result = sim_world_result_of(sim);
    result.job_count = VOTING_JOB_COUNT;
    world.totals[VOTING_DUPLICATES] = result.duplicate_count = sim->broken_rule == SIM_RULE_ONCE;
    memcpy(result.totals, world.totals, sizeof world.totals);
    for (size_t i = VOTING_PARTITIONS; i < VOTING_TOTAL_COUNT; i++)
        result.fault_count += (size_t)world.totals[i];
    snprintf(result.summary, sizeof result.summary, "%llu aimed",
             (unsigned long long)world.totals[VOTING_AIMED]);
    sim_free(sim);
    for (size_t i = 0; i < VOTING_JOB_COUNT; i++)
        free(world.jobs[i].runs);
    free(world.networks);
    free(world.causes);
    free(world.votes);
    return result;
}
