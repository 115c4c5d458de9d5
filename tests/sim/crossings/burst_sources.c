// burst_sources.c - makes the causes of a burst run, and recognizes them in the commands that start.
#include "node/core/core_state.h"
#include "node/ledger/boot_cause.h"
#include "tests/sim/crossings/aging.h"
#include "tests/sim/crossings/burst_world.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/world/sim_client.h"
#include "tests/sim/world/sim_host.h"

#include <string.h>

enum { EVENT_TTL_MS = 3600 * 1000, OFFER_MS = 500 };

// `node` is NULL unless the cause concerns only that node.
static struct burst_source *add_cause(struct burst_world *world, enum burst_trigger trigger, struct hash id,
                                      const struct sim_node *node)
{
    struct burst_history *history = &world->history;
    const size_t at = history->cause_count++;
    unsigned tasks = history->placement == PLACE_SHARDS ? (1U << CROSSING_SHARD_COUNT) - 1 : 1;
    if (history->placement == PLACE_ALL)
        tasks = node ? 1U << node->index : (1U << BURST_SOURCE_NODE) - 1;
    assert(at < BURST_CAUSE_COUNT_MAX);
    history->causes[at] = (struct burst_cause){trigger, (int64_t)world->sim->now_ms, tasks};
    world->sources[at] = (struct burst_source){.id = id};
    if (world->job.retry_times && sim_chance(world->sim, 600))
        world->sources[at].failing_tasks = (unsigned)sim_random(world->sim, 1U << BURST_SOURCE_NODE);
    sim_log(world->sim, "witness: cause %zu%s", at, trigger == BY_REQUEST ? ", a manual run" : "");
    return &world->sources[at];
}

static struct burst_source *find_source(struct burst_world *world, const struct hash *id)
{
    return FIND_BY(world->sources, world->history.cause_count, id, id);
}

void burst_submit(struct burst_world *world, struct sim_record record)
{
    if (sim_client_put(world->sim, world->console, record) != SIM_PUT_ADDED)
        sim_fail(world->sim, "a record of the operator is not accepted");
}

// --- the runner's side of files ---

// Offers what has started, and the oldest file that has not. Each file fills a batch.
static void offer(struct burst_world *world)
{
    struct sim_runner *runner = &world->victim->runner;
    bool has_unstarted = false;
    for (struct burst_source *source = world->sources; source < world->sources + world->history.cause_count;
         source++) {

        if (!world->victim->core || has_unstarted || source->progress == FRAME_BATCH_KEPT)
            continue;
        has_unstarted = source->progress == FRAME_BATCH_WAITING;
        sim_host_offer_files(runner, world->job.name, &source->id, source->progress);
    }
}

static void tick(struct sim *sim, void *context, uint64_t number)
{
    offer(context);
    sim_after(sim, OFFER_MS, tick, context, number);
}

static void cancel_offers(struct burst_world *world, int64_t until_wall_ms)
{
    for (size_t i = 0; i < world->history.cause_count; i++)
        if (world->sources[i].progress != FRAME_BATCH_KEPT &&
            world->sim->start_wall_ms + world->history.causes[i].at_ms <= until_wall_ms)
            world->sources[i].progress = FRAME_BATCH_CANCELLED;
    offer(world);
}

static void on_frame(struct sim_witness *witness, const struct sim_node *node, const struct frame *frame)
{
    struct burst_world *world = CONTAINER_OF(witness, struct burst_world, witness);
    if (world->trigger != BY_FILE || node != world->victim)
        return;
    struct burst_source *source = find_source(world, &frame->cause);
    if (frame->kind == FRAME_FILE_CANCEL)
        cancel_offers(world, frame->start.due_ms);
    if (frame->kind != FRAME_SETTLED || !source || source->progress == FRAME_BATCH_KEPT)
        return;
    const bool is_returned =
        !frame->ok && (source->progress == FRAME_BATCH_WAITING || source->progress == FRAME_BATCH_STARTED);
    source->progress = is_returned ? FRAME_BATCH_WAITING : FRAME_BATCH_KEPT;
    source->id.b[2] += is_returned; // a new token
}

// --- the other sources ---

// Delivers twice, as a sender does that has missed the response.
static void deliver_webhook(struct burst_world *world)
{
    struct sim_node *gateway = world->sim->nodes[BURST_SOURCE_NODE];
    const struct webhook_report report = {.job = "main/job",
                                          .id = {{1, (uint8_t)world->history.cause_count}}};
    struct sim_answer *first = sim_client_post(gateway, report), *second = sim_client_post(gateway, report);
    const enum webhook_outcome outcome = sim_client_response(world->sim, first);
    if (sim_client_response(world->sim, second) != WEBHOOK_DUPLICATE || outcome != WEBHOOK_ACCEPTED)
        sim_fail(world->sim, "the gateway refuses a delivery");
}

static void on_write(struct sim_witness *witness, const struct sim_node *node,
                     const struct effect_write *write)
{
    struct burst_world *world = CONTAINER_OF(witness, struct burst_world, witness);
    struct backlog_row row;
    aging_on_write(witness, node, write);
    if (world->trigger == BY_WEBHOOK && node->index == BURST_SOURCE_NODE &&
        write->kind == EFFECT_WRITE_BACKLOG && backlog_row_decode(write->value, &row) &&
        row.kind == BACKLOG_DELIVERY && !find_source(world, &row.key.cause))
        add_cause(world, BY_WEBHOOK, row.key.cause, NULL);
}

static void change_member(struct burst_world *world)
{
    struct sim_node *node = world->sim->nodes[BURST_SOURCE_NODE];
    struct burst_source *source = add_cause(world, BY_MEMBER, (struct hash){{0}}, NULL);
    source->is_join = !node->is_on;
    if (node->is_on)
        sim_node_power_cut(node);
    else
        sim_node_switch_on(node);
    while (node->is_on && !node->core && sim_step(world->sim))
        continue;
    source->generation = node->generation;
}

void burst_switch_on(struct burst_world *world, struct sim_node *node)
{
    uint8_t boot[BOOT_ID_SIZE];
    sim_node_switch_on(node);
    sim_node_boot_id(node, boot);
    if (world->trigger == BY_BOOT &&
        (world->job.node ? node == world->victim : node->index != BURST_SOURCE_NODE))
        add_cause(world, BY_BOOT, boot_cause(boot, &node->identity->id), node);
}

void burst_fire(struct burst_world *world, enum burst_trigger trigger)
{
    struct sim *sim = world->sim;
    assert(trigger != BY_BOOT);
    if (trigger == BY_EVENT || trigger == BY_REQUEST) {
        const struct sim_record record =
            trigger == BY_EVENT ? sim_job_emit(sim, "go", EVENT_TTL_MS) : sim_job_run(sim, world->job.name);
        add_cause(world, trigger, record.id.hash, NULL);
        burst_submit(world, record);
    } else if (trigger == BY_UPSTREAM) {
        burst_submit(world, sim_job_run(sim, "up"));
    } else if (trigger == BY_WEBHOOK) {
        deliver_webhook(world);
    } else if (trigger == BY_MEMBER) {
        change_member(world);
    } else if (world->victim->runner.is_running) {
        const struct hash id = {{1, (uint8_t)world->history.cause_count}};
        add_cause(world, trigger, id, world->victim);
        if (trigger == BY_STREAM)
            sim_host_print_line(&world->victim->runner, world->job.name, bytes_of(&id, sizeof id));
    }
}

// --- the witness ---

static struct burst_source *find_change(struct burst_world *world, const struct frame_member *member)
{
    for (struct burst_source *source = world->sources; source < world->sources + world->history.cause_count;
         source++)
        if (source->generation == member->generation &&
            source->is_join == (member->change == DEFINITION_MEMBER_JOIN))
            return source;
    return NULL;
}

// A line is known by the data that its command gets.
static struct burst_source *find_cause(struct burst_world *world, const struct sim_node *node, struct hash id)
{
    const struct bytes line = sim_host_event_data(&node->runner, &id);
    if (world->trigger == BY_STREAM && line.size == sizeof id)
        memcpy(&id, line.data, sizeof id);
    return find_source(world, &id);
}

static void on_start(struct sim_witness *witness, const struct sim_node *node, struct sim_run *run,
                     const struct ledger_occurrence *occurrence)
{
    struct burst_world *world = CONTAINER_OF(witness, struct burst_world, witness);
    struct burst_history *history = &world->history;
    if (strcmp(occurrence->job, "main/up") == 0) {
        if (!find_source(world, &run->occurrence))
            add_cause(world, BY_UPSTREAM, run->occurrence, NULL);
        return;
    }
    struct burst_source *source = run->start.member.change ? find_change(world, &run->start.member)
                                                           : find_cause(world, node, occurrence->cause);
    if (!source) {
        sim_fail(world->sim, "%s starts the job for no known cause", node->identity->name);
        return;
    }
    const struct crossing_attempt attempt = {
        .round = (size_t)(source - world->sources),
        .node = node->index,
        .task = history->placement == PLACE_ALL      ? node->index
                : history->placement == PLACE_SHARDS ? run->start.task.number - 1U
                                                     : 0,
        .started_ms = (int64_t)run->started_ms,
        .is_edited = hash_equal(&run->start.definition, &world->edited_id)};
    *APPEND(history->attempts, history->attempt_count, history->attempt_capacity) = attempt;
    const bool fails = source->failing_tasks >> attempt.task & 1;
    run->work = (struct sim_work){
        .for_ms = fails ? BURST_WORK_MS / 4 : BURST_WORK_MS, .spread_ms = 2000, .exit_code = fails};
    source->failing_tasks &= ~(1U << attempt.task);
    source->progress = FRAME_BATCH_STARTED;
    sim_log(world->sim, "witness: cause %zu, task %zu starts on %s%s", attempt.round, attempt.task,
            node->identity->name, fails ? ", and will fail" : "");
}

void burst_witness_init(struct burst_world *world)
{
    world->witness = (struct sim_witness){.on_frame = on_frame, .on_start = on_start, .on_write = on_write};
    world->sim->witness = &world->witness;
    if (world->trigger == BY_FILE)
        tick(world->sim, world, 0);
}

void burst_update_attempts(struct burst_world *world)
{
    const struct sim_start *start = world->sim->check->starts;
    for (size_t i = 0; i < world->history.attempt_count; i++, start++) {
        while (strcmp(start->job, "main/up") == 0)
            start++;
        world->history.attempts[i].end = start->status == LEDGER_OK ? END_OK
                                         : start->ended_ms          ? END_FAILED
                                                                    : END_RUNNING;
        world->history.attempts[i].ended_ms = start->ended_ms ? (int64_t)start->ended_ms : CROSSING_NEVER;
    }
}
