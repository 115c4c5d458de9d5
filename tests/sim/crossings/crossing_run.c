#include "tests/sim/crossings/crossing_run.h"

#include "tests/sim/crossings/aging.h"
#include "tests/sim/crossings/crossing_check.h"
#include "tests/sim/crossings/crossing_world.h"
#include "tests/sim/crossings/reference_model.h"
#include "tests/sim/world/scenario.h"

#include <stdlib.h>

#define START_WALL_MS INT64_C(1790000400000) // on a full minute

enum {
    JOIN_MS = 8000,
    EVENT_TTL_MS = 3600 * 1000,
    QUIET_MS = 40000, // the run ends when no command has run for this long, and every grace is over
    END_MS = 90 * 60 * 1000,
    LASTING_EVENT_SEEDS = 3, // one seed in this many has no events that expire during the outage
    DEFAULT_GRACE_SEEDS = 5, // one seed in this many leaves out --expect-within
};

struct disturbance {
    size_t job;
    struct crossing_span span;
    bool has_begun, has_ended;
};

// Returns a node for the operator to use. Records that only the node that goes down has would wait for it.
static struct sim_node *pick_node(struct crossing_world *world)
{
    size_t node = world->history.down_node;
    while (node == world->history.down_node)
        node = (size_t)sim_random(world->sim, CROSSING_NODE_COUNT);
    return world->sim->nodes[node];
}

static size_t pick_bit(struct sim *sim, unsigned set)
{
    size_t bit = 0;
    do
        bit = (size_t)sim_random(sim, CROSSING_NODE_COUNT);
    while (!(set >> bit & 1));
    return bit;
}

static void submit(struct crossing_world *world, struct sim_record record)
{
    if (sim_client_put(world->sim, pick_node(world), record) != SIM_PUT_ADDED)
        sim_fail(world->sim, "a record of the operator is not accepted");
}

static int64_t now_ms(const struct crossing_world *world)
{
    return (int64_t)world->sim->now_ms;
}

static void run_until(struct crossing_world *world, int64_t until_ms)
{
    struct sim *sim = world->sim;
    while (now_ms(world) < until_ms && !sim->failure[0]) {
        sim_run(sim, (uint64_t)MAX_OF(MIN_OF(until_ms, world->next_poll_ms) - now_ms(world), 0));
        if (now_ms(world) < world->next_poll_ms)
            continue;
        world->next_poll_ms += CROSSING_POLL_MS;
        crossing_poll_status(world, pick_node(world));
    }
}

// --- triggers ---

// Fires the first job, unless a schedule does that.
static void fire(struct crossing_world *world, size_t round)
{
    struct crossing_job *job = &world->history.jobs[0];
    if (job->trigger <= ON_ONE_TIME)
        return;
    job->fired_ms[round] = now_ms(world);
    if (job->trigger == ON_FILE) {
        const bool is_odd = round == world->odd_round && job->placement == PLACE_ALL;
        crossing_change_file(world, round, is_odd ? world->odd_task : pick_bit(world->sim, job->nodes));
        return;
    }
    const struct crossing_span outage = world->history.outage;
    const bool is_brief = job->trigger == ON_EVENT && world->has_brief_events &&
                          outage.from_ms != CROSSING_NEVER && outage.until_ms == CROSSING_NEVER;
    job->brief_rounds |= (unsigned)is_brief << round;
    const struct sim_node *signer = round % 2 ? world->sim->nodes[0] : NULL; // else the operator
    const struct sim_record record =
        job->trigger == ON_EVENT
            ? sim_job_emit_as(world->sim, signer, "go", is_brief ? CROSSING_BRIEF_MS : EVENT_TTL_MS)
            : sim_job_run(world->sim, "a");
    crossing_add_cause(world, &record.id.hash, round);
    submit(world, record);
}

// --- disturbances ---

// Most disturbances begin around a firing or during its runs, where most can go wrong.
static struct disturbance draw_disturbance(struct crossing_world *world, size_t focus)
{
    struct sim *sim = world->sim;
    const enum crossing_disturbance kind = world->crossing.values[CROSSING_DISTURBANCE];
    struct disturbance disturbance = {.span.from_ms = world->history.jobs[0].fired_ms[focus]};
    if (sim_chance(sim, kind == DISTURB_EDIT ? 600 : 250))
        disturbance.job = (size_t)sim_random(sim, world->history.job_count);
    if (kind == DISTURB_EDIT && world->history.jobs[disturbance.job].parents) // its runs come later
        disturbance.span.from_ms += (int64_t)sim_between(sim, 5000, 8000 * (disturbance.job + 1));
    disturbance.span.from_ms += sim_chance(sim, 700) ? (int64_t)sim_random(sim, 10000) - 2200
                                                     : (int64_t)sim_random(sim, 70000) - 30000;
    disturbance.span.until_ms =
        disturbance.span.from_ms +
        (int64_t)(kind == DISTURB_RESTART ? sim_between(sim, 1500, 12000) : sim_between(sim, 30000, 170000));
    return disturbance;
}

static void choose_down_node(struct crossing_world *world, const struct disturbance *disturbance)
{
    const struct sim_node *owner = scenario_owner(world->sim, world->definitions[disturbance->job].job.name);
    const bool wants_owner =
        world->crossing.values[CROSSING_DISTURBANCE] == DISTURB_FAILOVER || sim_chance(world->sim, 300);
    world->history.down_node = owner && wants_owner
                                   ? owner->index
                                   : pick_bit(world->sim, world->history.jobs[disturbance->job].nodes);
}

// Changes the command. Half of the edits also move the trigger, with the same due times.
static void edit(struct crossing_world *world, size_t job)
{
    struct crossing_definition *definition = &world->definitions[job];
    definition->job.work[0] = "edited";
    definition->job.has_idle_trigger = sim_chance(world->sim, 500);
    if (definition->job.has_idle_trigger &&
        now_ms(world) % 2) // an earlier start makes a calendar trigger new
        definition->job.not_before_ms = MAX_OF(definition->job.not_before_ms, START_WALL_MS) - 1;
    const struct sim_record record = sim_job_define(world->sim, &definition->job);
    definition->edited_id = record.id.hash;
    world->history.jobs[job].edited_ms = now_ms(world);
    submit(world, record);
}

static void take_down(struct crossing_world *world, enum crossing_disturbance kind)
{
    static void (*const restarts[])(struct sim_node *) = {sim_node_shut_down, sim_node_power_cut,
                                                          sim_node_kill, sim_node_kill_network};
    struct sim_node *node = world->sim->nodes[world->history.down_node];
    world->history.outage.from_ms = now_ms(world);
    sim_check_disturbed(world->sim);
    if (kind == DISTURB_RESTART)
        restarts[sim_random(world->sim, COUNT_OF(restarts))](node);
    else if (kind == DISTURB_FAILOVER)
        sim_node_power_cut(node);
    else
        sim_node_shut_down(node);
}

static void begin_disturbance(struct crossing_world *world, size_t job)
{
    const enum crossing_disturbance kind = world->crossing.values[CROSSING_DISTURBANCE];
    sim_log(world->sim, "witness: %s, aimed at %s", crossing_value_name(CROSSING_DISTURBANCE, kind),
            world->history.jobs[job].name);
    if (kind == DISTURB_EDIT) {
        edit(world, job);
    } else if (kind == DISTURB_PAUSE) {
        world->history.jobs[job].pause.from_ms = now_ms(world);
        submit(world, sim_job_pause(world->sim, world->definitions[job].job.name));
    } else if (kind != DISTURB_NONE) {
        take_down(world, kind);
    }
}

static void end_disturbance(struct crossing_world *world, size_t job)
{
    struct sim_node *node = world->sim->nodes[world->history.down_node];
    sim_log(world->sim, "witness: the disturbance ends");
    if (world->history.jobs[job].pause.from_ms != CROSSING_NEVER) {
        world->history.jobs[job].pause.until_ms = now_ms(world);
        submit(world, sim_job_resume(world->sim, world->definitions[job].job.name, NULL));
    }
    if (world->history.outage.from_ms == CROSSING_NEVER)
        return;
    world->history.outage.until_ms = now_ms(world);
    if (node->is_on)
        sim_node_start(node);
    else
        sim_node_switch_on(node);
}

// Runs until `until_ms`, and begins and ends the disturbance on the way.
static void advance(struct crossing_world *world, struct disturbance *disturbance, int64_t until_ms)
{
    if (!disturbance->has_begun && disturbance->span.from_ms <= until_ms) {
        run_until(world, disturbance->span.from_ms);
        begin_disturbance(world, disturbance->job);
        disturbance->has_begun = true;
    }
    if (!disturbance->has_ended && disturbance->span.until_ms <= until_ms) {
        run_until(world, disturbance->span.until_ms);
        end_disturbance(world, disturbance->job);
        disturbance->has_ended = true;
    }
    run_until(world, until_ms);
}

// --- the run ---

static void settle(struct crossing_world *world)
{
    while (!world->sim->failure[0] && now_ms(world) < END_MS) {
        int64_t busy_ms = 0;
        crossing_update_attempts(world);
        for (size_t i = 0; i < world->history.attempt_count; i++)
            busy_ms = MAX_OF(busy_ms, world->history.attempts[i].ended_ms);
        if (now_ms(world) > busy_ms + QUIET_MS && now_ms(world) > crossing_last_deadline_ms(&world->history))
            return;
        run_until(world, now_ms(world) + CROSSING_POLL_MS);
    }
}

static void play(struct crossing_world *world)
{
    struct sim *sim = world->sim;
    const size_t focus = (size_t)sim_between(sim, 1, 2);
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, JOIN_MS);
    crossing_label_nodes(world);
    crossing_draw_jobs(world, focus);
    const struct crossing_job *first = &world->history.jobs[0];
    world->odd_round = first->trigger == ON_ONE_TIME || sim_chance(sim, 500)
                           ? focus
                           : (size_t)sim_between(sim, focus - 1, focus + 1);
    world->odd_task =
        pick_bit(sim, first->placement == PLACE_ALL ? first->nodes : model_tasks(&world->history, 0, 0));
    for (size_t i = 0; i < world->history.job_count; i++)
        submit(world, sim_job_define(sim, &world->definitions[i].job));
    world->next_poll_ms = CROSSING_ROUND_MS - (int64_t)sim_random(sim, CROSSING_POLL_MS);
    run_until(world, CROSSING_ROUND_MS / 2);
    struct disturbance disturbance = draw_disturbance(world, focus);
    choose_down_node(world, &disturbance);
    for (size_t round = 0; round < CROSSING_ROUND_COUNT; round++) {
        if (first->fired_ms[round] == CROSSING_NEVER)
            continue;
        advance(world, &disturbance, first->fired_ms[round]);
        fire(world, round);
    }
    advance(world, &disturbance, MAX_OF(disturbance.span.until_ms, now_ms(world)) + QUIET_MS);
    settle(world);
}

// Returns true if `status` names the first job, and one of its tasks has failed.
static bool ends_failed(const struct crossing_history *history)
{
    bool has_failed = false;
    for (struct model_task task = {0}; task.round < CROSSING_ROUND_COUNT; task.round++)
        for (task.task = 0; task.task < CROSSING_NODE_COUNT; task.task++)
            has_failed |= model_progress_of(history, task).has_failed;
    return has_failed && history->polls[history->poll_count - 1].named & 1;
}

// Adds or removes `--spread all` after a failure, and restarts every node. `status` must still name the job.
// Changed files are left out, because they may start again under the new placement.
static void check_placement_edit(struct crossing_world *world)
{
    const struct crossing_history *history = &world->history;
    struct sim_job *job = &world->definitions[0].job;
    if (world->sim->failure[0] || history->jobs[0].trigger > ON_REQUEST || !ends_failed(history))
        return;
    job->spread = job->spread == DEFINITION_SPREAD_ALL ? 0 : DEFINITION_SPREAD_ALL;
    job->parts = (struct spread){0};
    job->retry_on = DEFINITION_RETRY_ON_ANY;
    submit(world, sim_job_define(world->sim, job));
    run_until(world, now_ms(world) + QUIET_MS);
    sim_check_disturbed(world->sim);
    for (size_t i = 0; i < CROSSING_NODE_COUNT; i++) {
        sim_node_kill(world->sim->nodes[i]);
        sim_node_start(world->sim->nodes[i]);
    }
    sim_run(world->sim, QUIET_MS);
    crossing_poll_status(world, pick_node(world));
    if (!sim_rule(world->sim, SIM_RULE_REPORTED, history->polls[history->poll_count - 1].named & 1))
        sim_fail(world->sim, "%s has failed, but status does not name it after an edit of its placement",
                 history->jobs[0].name);
}

struct sim_world_result crossing_run(uint64_t seed)
{
    struct crossing_world *world = base_alloc(1, sizeof *world);
    world->sim = sim_new(seed, CROSSING_NODE_COUNT, START_WALL_MS);
    world->crossing = crossing_case_of(seed);
    world->history.outage = (struct crossing_span){CROSSING_NEVER, CROSSING_NEVER};
    world->history.has_default_grace = seed % DEFAULT_GRACE_SEEDS == 0;
    world->has_brief_events = seed % LASTING_EVENT_SEEDS != 0;
    crossing_witness_init(world);
    aging_begin(world->sim);
    world->sim->witness->on_write = aging_on_write;
    play(world);
    if (!world->sim->failure[0])
        crossing_check(world, pick_node(world));
    if (aging_applies(world->sim))
        aging_play(world->sim);
    else
        check_placement_edit(world);
    struct sim_world_result result = sim_world_result_of(world->sim);
    result.job_count = world->history.job_count;
    result.fault_count = world->crossing.values[CROSSING_DISTURBANCE] != DISTURB_NONE;
    crossing_case_text(&world->crossing, result.summary, sizeof result.summary);
    sim_free(world->sim);
    free(world->history.attempts);
    free(world->history.polls);
    free(world->causes);
    free(world->batches);
    free(world);
    return result;
}
