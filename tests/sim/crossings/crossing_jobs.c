// crossing_jobs.c - turns a case into jobs, each described once for the model and once for the fleet.
#include "proto/record/authority_records.h"
#include "tests/sim/crossings/aging.h"
#include "tests/sim/crossings/crossing_world.h"
#include "tests/sim/world/sim_client.h"

#include <stdio.h>
#include <string.h>

enum {
    LABELLED_NODES = 1 << 1 | 1 << 2,
    PARTNER_SECOND = 20, // the other parent of a window join is due this much into each round
    RETRY_DELAY_MS = 3000,
    ROLLING_WAIT_MS = 1500,
};

static const struct label ROLE = {"role", "worker"};
static const char *const NAMES[CROSSING_JOB_COUNT_MAX] = {"main/a", "main/b", "main/c", "main/d", "main/e"};

// The upstream jobs of each job, as bit sets. The diamond's branches are a-b-c-e and a-d-e.
static const struct {
    size_t job_count;
    unsigned parents[CROSSING_JOB_COUNT_MAX];
} SHAPES[] = {[SHAPE_NONE] = {1, {0}},
              [SHAPE_CHAIN] = {3, {0, 1, 2}},
              [SHAPE_DIAMOND] = {5, {0, 1, 2, 1, 4 | 8}},
              [SHAPE_WINDOW] = {3, {0, 0, 1 | 2}}};

void crossing_label_nodes(struct crossing_world *world)
{
    struct sim *sim = world->sim;
    for (size_t i = 0; i < sim->node_count; i++) {
        if (!(LABELLED_NODES >> i & 1))
            continue;
        const struct sim_identity *identity = sim->nodes[i]->identity;
        struct node_record node = {.node_key = identity->signer.key,
                                   .labels = {&ROLE, 1},
                                   .weight = 100,
                                   .serial = 2,
                                   .authority_number = 1};
        struct sim_record record = {0};
        CLEANUP(buffer_deinit) struct buffer body = {0};
        memcpy(node.name, identity->name, sizeof node.name);
        memset(node.salt, (int)(i + 1), sizeof node.salt);
        node_record_encode(&node, &body);
        record.id =
            envelope_sign(&sim->fleet->operator_, ENVELOPE_NODE, buffer_view(&body), &record.envelope);
        if (sim_client_put(sim, sim->nodes[0], record) != SIM_PUT_ADDED)
            sim_fail(sim, "the label of %s is refused", identity->name);
    }
}

static void place(struct sim *sim, struct crossing_job *job, struct crossing_definition *definition)
{
    struct sim_job *options = &definition->job;
    job->nodes = (1U << CROSSING_NODE_COUNT) - 1;
    if (job->placement == PLACE_PINNED) {
        const size_t node = (size_t)sim_random(sim, CROSSING_NODE_COUNT);
        job->nodes = 1U << node;
        memcpy(definition->node, sim->nodes[node]->identity->name, sizeof definition->node);
        options->node = definition->node;
    } else if (job->placement == PLACE_LABELS || (job->placement != PLACE_ANY && sim_chance(sim, 250))) {
        job->nodes = LABELLED_NODES;
        options->where = (struct labels){&ROLE, 1};
    }
    if (job->placement == PLACE_ALL)
        options->spread = DEFINITION_SPREAD_ALL;
    if (job->placement == PLACE_SHARDS)
        options->parts = (struct spread){.kind = SPREAD_SHARDS, .count = CROSSING_SHARD_COUNT};
    if (job->placement == PLACE_ROLLING)
        options->parts = (struct spread){
            .kind = SPREAD_ROLLING, .canary_count = 1, .batch_count = 1, .wait_ms = ROLLING_WAIT_MS};
}

static void set_policies(const struct crossing_job *job, struct sim_job *options)
{
    static const enum definition_busy busy[] = {[WHEN_BUSY_QUEUE] = DEFINITION_BUSY_QUEUE,
                                                [WHEN_BUSY_SKIP] = DEFINITION_BUSY_SKIP,
                                                [WHEN_BUSY_REPLACE] = DEFINITION_BUSY_REPLACE,
                                                [WHEN_BUSY_ALLOW] = DEFINITION_BUSY_ALLOW};
    static const enum definition_catch_up catch_up[] = {[CATCHES_UP_LAST] = DEFINITION_CATCH_UP_LAST,
                                                        [CATCHES_UP_NONE] = DEFINITION_CATCH_UP_NONE,
                                                        [CATCHES_UP_ALL] = DEFINITION_CATCH_UP_ALL};
    options->busy = job->parents ? DEFINITION_BUSY_DEFAULT : busy[job->busy];
    options->catch_up = catch_up[job->catch_up];
    options->retry_times = job->retry == RETRIES_NONE ? 0 : CROSSING_RETRY_COUNT;
    options->retry_delay_ms = job->retry == RETRIES_NONE ? 0 : RETRY_DELAY_MS;
    options->retry_on = job->retry == RETRIES_ELSEWHERE ? DEFINITION_RETRY_ON_OTHER : DEFINITION_RETRY_ON_ANY;
}

// Makes the job fire `second` seconds into each of the rounds.
static void set_firings(const struct sim *sim, struct crossing_job *job,
                        struct crossing_definition *definition, unsigned rounds, unsigned second)
{
    struct sim_job *options = &definition->job;
    size_t count = 0;
    for (size_t round = 0; round < CROSSING_ROUND_COUNT; round++) {
        if (!(rounds >> round & 1))
            continue;
        job->fired_ms[round] = (int64_t)(round + 1) * CROSSING_ROUND_MS + (int64_t)second * 1000;
        definition->due_ms[count++] = sim->start_wall_ms + job->fired_ms[round];
    }
    snprintf(definition->cron, sizeof definition->cron, "%u * * * * *", second);
    if (job->trigger == ON_CRON || job->trigger == ON_INTERVAL) {
        options->every_ms = CROSSING_ROUND_MS;
        options->anchor_ms = definition->due_ms[0];
        options->cron = job->trigger == ON_CRON ? definition->cron : NULL;
        options->not_before_ms = definition->due_ms[0];
        options->not_after_ms = definition->due_ms[count - 1];
    } else if (job->trigger == ON_ONE_TIME) {
        options->at_ms = definition->due_ms[0];
    } else if (job->trigger == ON_FILE) {
        definition->trigger = (struct definition_trigger){
            .kind = DEFINITION_FILE, .path = "/spool", .changes = DEFINITION_FILE_CREATE};
        options->waits = &definition->trigger;
    } else { // a job needs a trigger even for manual runs; nothing emits the event then
        definition->trigger = (struct definition_trigger){
            .kind = DEFINITION_EVENT, .name = "main/go", .from = DEFINITION_FROM_ANY};
        options->waits = &definition->trigger;
    }
}

static void set_parents(const struct crossing_job *job, struct crossing_definition *definition)
{
    struct definition_trigger *trigger = &definition->trigger;
    *trigger = (struct definition_trigger){.kind = DEFINITION_AFTER, .jobs = definition->parents};
    for (size_t i = 0; i < CROSSING_JOB_COUNT_MAX; i++)
        if (job->parents >> i & 1)
            definition->parents[trigger->job_count++] = NAMES[i];
    trigger->all = trigger->job_count > 1;
    trigger->expression = job->has_window ? "* * * * *" : NULL;
    definition->job.waits = trigger;
}

static struct crossing_job draw_job(struct crossing_world *world, size_t index)
{
    const uint8_t *values = world->crossing.values;
    struct crossing_job job = {.name = NAMES[index],
                               .parents = SHAPES[values[CROSSING_SHAPE]].parents[index],
                               .pause = {CROSSING_NEVER, CROSSING_NEVER},
                               .edited_ms = CROSSING_NEVER};
    for (size_t round = 0; round < CROSSING_ROUND_COUNT; round++)
        job.fired_ms[round] = CROSSING_NEVER;
    if (index == 0) {
        job.trigger = values[CROSSING_TRIGGER];
        job.placement = values[CROSSING_PLACEMENT];
        job.busy = values[CROSSING_BUSY];
        job.retry = values[CROSSING_RETRY];
        job.catch_up = values[CROSSING_CATCH_UP];
        return job;
    }
    job.trigger = job.parents ? ON_UPSTREAM : ON_CRON;
    job.has_window = job.parents && values[CROSSING_SHAPE] == SHAPE_WINDOW;
    if (job.parents &&
        values[CROSSING_DISTURBANCE] == DISTURB_EDIT) // so that an edit can meet a waiting retry
        job.retry = RETRIES_ANYWHERE;
    if (sim_chance(world->sim, 600))
        job.placement =
            (enum crossing_placement)sim_random(world->sim, crossing_value_count(CROSSING_PLACEMENT));
    if (values[CROSSING_PLACEMENT] == PLACE_ALL && sim_chance(world->sim, 300))
        job.placement = PLACE_ALL;
    return job;
}

void crossing_draw_jobs(struct crossing_world *world, size_t focus)
{
    struct sim *sim = world->sim;
    const bool is_once = world->crossing.values[CROSSING_TRIGGER] == ON_ONE_TIME;
    const unsigned rounds = is_once ? 1U << focus : (1U << CROSSING_ROUND_COUNT) - 1;
    world->history.job_count = SHAPES[world->crossing.values[CROSSING_SHAPE]].job_count;
    for (size_t i = 0; i < world->history.job_count; i++) {
        struct crossing_job *job = &world->history.jobs[i];
        struct crossing_definition *definition = &world->definitions[i];
        *job = draw_job(world, i);
        definition->job =
            (struct sim_job){.name = strchr(job->name, '/') + 1,
                             .expect_within_ms = world->history.has_default_grace ? 0 : CROSSING_GRACE_MS};
        place(sim, job, definition);
        sim_log(sim, "witness: %s runs as %s on nodes %#x", job->name,
                crossing_value_name(CROSSING_PLACEMENT, job->placement), job->nodes);
        set_policies(job, &definition->job);
        aging_shorten_history(sim, &definition->job);
        if (job->parents)
            set_parents(job, definition);
        else
            set_firings(sim, job, definition, rounds, i ? PARTNER_SECOND : (unsigned)sim_between(sim, 0, 5));
    }
}
