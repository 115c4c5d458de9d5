#include "tests/sim/crossings/burst_run.h"

#include "tests/sim/crossings/aging.h"
#include "tests/sim/crossings/burst_world.h"
#include "tests/sim/world/scenario.h"

#include <stdio.h>
#include <stdlib.h>

#define START_WALL_MS INT64_C(1790000400000)

enum {
    JOIN_MS = 8000,
    FIRING_COUNT = 8,
    GAP_MS = 10000, // between two firings; long enough for a node's death to be noticed
    STEP_MS = 200,
    QUIET_MS = 30000,     // the run ends when no command has run for this long
    PATIENCE_MS = 180000, // or for this long, if the model expects another
};

static const char *const UPSTREAM[] = {"main/up"};
static const struct {
    const char *name;
    size_t placement_count; // how many of PLACEMENTS `katydid add` accepts
    struct definition_trigger waits;
} TRIGGERS[BURST_TRIGGER_COUNT] = {
    [BY_EVENT] = {"event", 4, {.kind = DEFINITION_EVENT, .name = "main/go"}},
    [BY_WEBHOOK] = {"webhook", 4, {.kind = DEFINITION_EVENT, .name = "main/job"}},
    [BY_REQUEST] = {"manual", 4, {.kind = DEFINITION_EVENT, .name = "main/never"}},
    [BY_UPSTREAM] = {"upstream", 4, {.kind = DEFINITION_AFTER, .jobs = UPSTREAM, .job_count = 1}},
    [BY_MEMBER] = {"member",
                   3,
                   {.kind = DEFINITION_MEMBER,
                    .node = "n4",
                    .changes = DEFINITION_MEMBER_JOIN | DEFINITION_MEMBER_DEAD}},
    [BY_BOOT] = {"boot", 2, {.kind = DEFINITION_BOOT}},
    [BY_FILE] = {"file", 2, {.kind = DEFINITION_FILE, .path = "/spool", .changes = DEFINITION_FILE_CREATE}},
    [BY_STREAM] = {"stream", 2, {.kind = DEFINITION_STREAM, .command = "subscribe"}},
};
static const enum crossing_placement PLACEMENTS[] = {PLACE_PINNED, PLACE_ALL, PLACE_ANY, PLACE_SHARDS};
static const char *const FAULTS[BURST_FAULT_COUNT] = {
    "undisturbed", "edit",     "pause",     "partition", "network process crash",
    "agent crash", "shutdown", "power cut", "fleet off"};

static int64_t now_ms(const struct burst_world *world)
{
    return (int64_t)world->sim->now_ms;
}

static void define_jobs(struct burst_world *world)
{
    struct sim *sim = world->sim;
    struct burst_history *history = &world->history;
    struct sim_job *job = &world->job;
    // In a partition, a job that is not tied to a node may run on both sides
    history->placement = PLACEMENTS[sim_random(
        sim, history->fault == BURST_PARTITION ? 2 : TRIGGERS[world->trigger].placement_count)];
    world->waits = TRIGGERS[world->trigger].waits;
    if (world->trigger == BY_BOOT && sim_chance(sim, 500))
        world->waits.delay_ms = 4 * GAP_MS;
    history->boot_delay_ms = (int64_t)world->waits.delay_ms;
    *job = (struct sim_job){.name = "job", .waits = &world->waits};
    if (history->placement == PLACE_PINNED)
        job->node = world->victim->identity->name;
    else
        job->not_node = "n4";
    if (history->placement == PLACE_ALL)
        job->spread = DEFINITION_SPREAD_ALL;
    if (history->placement == PLACE_SHARDS)
        job->parts = (struct spread){.kind = SPREAD_SHARDS, .count = CROSSING_SHARD_COUNT};
    if (world->trigger == BY_WEBHOOK)
        job->webhook = (struct definition_webhook){.gateways = "n4", .port = 5281};
    if (sim_chance(sim, 500)) {
        job->retry_times = 3;
        job->retry_delay_ms = GAP_MS;
    }
    if (world->trigger == BY_UPSTREAM)
        burst_submit(world, sim_job_define(sim, &(struct sim_job){.name = "up",
                                                                  .waits = &TRIGGERS[BY_REQUEST].waits,
                                                                  .node = "n4",
                                                                  .work = {"for=10"}}));
    aging_shorten_history(sim, job);
    burst_submit(world, sim_job_define(sim, job));
}

static void set_up(struct burst_world *world)
{
    struct sim *sim = world->sim;
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, JOIN_MS);
    world->console = world->victim = sim->nodes[sim_random(sim, BURST_SOURCE_NODE)];
    define_jobs(world);
    sim_run(sim, MODEL_SETTLE_MS);
    struct sim_node *owner = scenario_owner(sim, world->job.name);
    if (owner && owner->index != BURST_SOURCE_NODE && !world->job.node && sim_chance(sim, 800))
        world->victim = owner;
    world->console = sim->nodes[(world->victim->index + 1) % BURST_SOURCE_NODE];
    burst_witness_init(world);
    aging_begin(sim);
    if (world->trigger != BY_BOOT)
        return;
    sim_node_shut_down(world->victim);
    for (uint64_t count = sim_random(sim, 3); count > 0; count--) { // the boot's run has to wait for these
        burst_fire(world, BY_REQUEST);
        sim_run(sim, GAP_MS);
    }
    burst_switch_on(world, world->victim);
}

// --- faults ---

static void take_down(struct burst_world *world, struct sim_node *node)
{
    static void (*const STOPS[BURST_FAULT_COUNT])(struct sim_node *) = {
        [BURST_NETWORK_CRASH] = sim_node_kill_network,
        [BURST_AGENT_CRASH] = sim_node_kill,
        [BURST_SHUTDOWN] = sim_node_shut_down,
        [BURST_POWER_CUT] = sim_node_power_cut,
        [BURST_FLEET_OFF] = sim_node_power_cut};
    world->history.down_nodes |= 1U << node->index;
    sim_check_disturbed(world->sim);
    if (world->history.fault == BURST_PARTITION)
        sim_net_isolate(world->sim, node->index);
    else
        STOPS[world->history.fault](node);
}

static void begin_fault(struct burst_world *world)
{
    struct sim *sim = world->sim;
    const enum burst_fault fault = world->history.fault;
    sim_log(sim, "witness: %s of %s", FAULTS[fault], world->victim->identity->name);
    world->history.span.from_ms = now_ms(world);
    if (fault == BURST_EDIT) {
        world->job.work[0] = "edited";
        world->job.has_idle_trigger = true;
        const struct sim_record record = sim_job_define(sim, &world->job);
        world->edited_id = record.id.hash;
        burst_submit(world, record);
    }
    if (fault == BURST_PAUSE)
        burst_submit(world, sim_job_pause(sim, world->job.name));
    for (size_t i = 0; fault >= BURST_PARTITION && i < BURST_SOURCE_NODE; i++)
        if (fault == BURST_FLEET_OFF || i == world->victim->index)
            take_down(world, sim->nodes[i]);
}

static void end_fault(struct burst_world *world)
{
    struct sim *sim = world->sim;
    sim_log(sim, "witness: the fault ends");
    world->history.span.until_ms = now_ms(world);
    if (world->history.fault == BURST_PAUSE)
        burst_submit(world, sim_job_resume(sim, world->job.name, NULL));
    sim_net_heal_all(sim);
    for (size_t i = 0; i < BURST_SOURCE_NODE; i++) {
        if (sim->nodes[i]->is_on)
            sim_node_start(sim->nodes[i]);
        else
            burst_switch_on(world, sim->nodes[i]);
    }
    if (world->history.fault == BURST_FLEET_OFF)
        sim_run(sim, MODEL_RACE_MS); // until the operator can use a node
}

// --- the run ---

// Files are not mixed with manual runs, because they join the job's line only when their turn is near.
static void fire(struct burst_world *world)
{
    const bool is_manual =
        world->trigger == BY_BOOT || (world->trigger != BY_FILE && sim_chance(world->sim, 150));
    burst_fire(world, is_manual ? BY_REQUEST : world->trigger);
}

static void play(struct burst_world *world)
{
    struct sim *sim = world->sim;
    struct burst_history *history = &world->history;
    const bool is_brief = history->fault == BURST_NETWORK_CRASH || sim_chance(sim, 400);
    int64_t fire_ms = now_ms(world) + STEP_MS;
    const int64_t from_ms = fire_ms + (int64_t)sim_random(sim, (FIRING_COUNT + 1) * GAP_MS);
    const int64_t until_ms =
        from_ms + (int64_t)(is_brief ? sim_between(sim, 2000, 6000) : sim_between(sim, 25000, 110000));
    int64_t cancel_ms =
        sim_chance(sim, 500) ? MAX_OF(fire_ms, from_ms - GAP_MS) + (int64_t)sim_random(sim, 4 * GAP_MS) : 0;
    for (size_t left = FIRING_COUNT;
         !sim->failure[0] && (left || cancel_ms || history->span.until_ms == CROSSING_NEVER);) {
        sim_run(sim, STEP_MS);
        if (history->span.from_ms == CROSSING_NEVER && now_ms(world) >= from_ms) {
            begin_fault(world);
        } else if (history->span.until_ms == CROSSING_NEVER && now_ms(world) >= until_ms) {
            end_fault(world);
        } else if (world->console->is_on && cancel_ms && now_ms(world) >= cancel_ms) {
            sim_log(sim, "witness: cancel");
            history->cancelled_ms = now_ms(world);
            cancel_ms = 0;
            burst_submit(world, sim_job_cancel(sim, world->job.name));
        } else if (world->console->is_on && left && now_ms(world) >= fire_ms) {
            fire(world);
            fire_ms = now_ms(world) + (world->trigger == BY_MEMBER || sim_chance(sim, 700) ? GAP_MS : 0);
            left--;
        }
    }
}

static void settle(struct burst_world *world)
{
    const struct burst_history *history = &world->history;
    const int64_t played_ms = now_ms(world) + history->boot_delay_ms;
    for (int64_t until_ms = CROSSING_NEVER; !world->sim->failure[0] && now_ms(world) < until_ms;) {
        sim_run(world->sim, GAP_MS);
        burst_update_attempts(world);
        until_ms = played_ms;
        for (size_t i = 0; i < history->attempt_count; i++)
            until_ms = MAX_OF(until_ms, history->attempts[i].ended_ms);
        until_ms += burst_model_is_waiting(history) ? PATIENCE_MS : QUIET_MS;
    }
}

struct listing {
    size_t closed_count, open_count;
};

static void list(struct burst_world *world, const struct control_request *request, struct listing *listing)
{
    struct sim_answer *answer = sim_client_request(world->sim, world->console, request);
    for (size_t i = 0; i < answer->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply = {0};
        sim_answer_get(answer, i, &arena, &reply);
        const struct control_run *row = &reply.is.run;
        if (reply.kind == CONTROL_REPLY_QUEUE)
            listing->open_count += reply.is.queue.waiting;
        if (reply.kind != CONTROL_REPLY_RUN)
            continue;
        sim_log(world->sim, "runs: %s on %s: %s %s", row->task_text, row->node,
                ledger_status_text(row->status), reason_text(row->reason).text);
        listing->open_count += row->status == LEDGER_OPEN && row->has_run;
        listing->closed_count += row->is_task ? 0 : (size_t)MAX_OF(row->count, 1U);
    }
    sim_answer_free(answer);
}

static void check(struct burst_world *world)
{
    struct listing listing = {0};
    const size_t count = aging_applies(world->sim) ? 0 : burst_model_count_outcomes(&world->history);
    if (!aging_applies(world->sim))
        list(world, &(struct control_request){.kind = CONTROL_RUNS, .job = "main/job", .limit = 1000},
             &listing);
    list(world, &(struct control_request){.kind = CONTROL_QUEUE, .limit = 1000}, &listing);
    burst_model_check(&world->history, world->sim);
    if (!sim_rule(world->sim, SIM_RULE_ACCEPTED, !listing.open_count && listing.closed_count >= count))
        sim_fail(world->sim, "%zu causes have %zu rows, and %zu runs are still open or queued", count,
                 listing.closed_count, listing.open_count);
}

struct sim_world_result burst_run(uint64_t seed)
{
    struct burst_world world = {
        .sim = sim_new(seed, CROSSING_NODE_COUNT, START_WALL_MS),
        .trigger = (enum burst_trigger)(seed % BURST_TRIGGER_COUNT),
        .history = {.fault = (enum burst_fault)(seed / BURST_TRIGGER_COUNT % BURST_FAULT_COUNT),
                    .span = {CROSSING_NEVER, CROSSING_NEVER},
                    .cancelled_ms = CROSSING_NEVER}};
    struct burst_history *history = &world.history;
    if (world.trigger == BY_MEMBER && history->fault == BURST_PARTITION)
        history->fault = BURST_POWER_CUT; // a partition is a member change of its own
    set_up(&world);
    play(&world);
    settle(&world);
    if (!world.sim->failure[0])
        check(&world);
    aging_play(world.sim);
    struct sim_world_result result = sim_world_result_of(world.sim);
    result.job_count = 1U + (world.trigger == BY_UPSTREAM);
    result.fault_count = history->fault != BURST_CALM;
    snprintf(result.summary, sizeof result.summary, "%s, %s, %s%s%s", TRIGGERS[world.trigger].name,
             crossing_value_name(CROSSING_PLACEMENT, history->placement), FAULTS[history->fault],
             world.job.retry_times ? ", retry" : "",
             history->cancelled_ms != CROSSING_NEVER ? ", cancel" : "");
    sim_free(world.sim);
    free(history->attempts);
    return result;
}
