#include "node/cli/client/upstream_runs.h"

#include "node/calendar/join_window.h"
#include "node/cli/client/run_search.h"
#include "node/cli/jobfile/zone_file.h"
#include "node/ledger/run_kind.h"
#include "node/ledger/run_outcome.h"

#include <stdio.h>
#include <string.h>

// Describes the last run of a row.
static struct upstream_result result_of(const struct control_run *row)
{
    return (struct upstream_result){.root = ledger_root_of(&row->root, row->count > 1 ? row->last_due_ms : 0),
                                    .ended_ms = MAX_OF(row->ended_ms, row->last_due_ms)};
}

static bool has_key(const struct control_run *row, const struct upstream_key *key)
{
    const struct upstream_result result = result_of(row);
    if (row->count <= 1)
        return upstream_has_key(&result, key);
    return ledger_root_is_calendar(&key->root) && row->last_due_ms >= key->root.time_ms &&
           row->due_ms < MAX_OF(key->end_ms, key->root.time_ms + 1);
}

static struct upstream_result find_latest(struct client *client, const struct definition_trigger *trigger,
                                          int64_t until_ms)
{
    struct upstream_result latest = {0};
    struct control_reply reply;
    int64_t latest_ms = 0;
    for (size_t i = 0; i < trigger->job_count; i++) {
        struct control_request request = run_search_period(trigger->jobs[i], 0, until_ms);
        request.limit = 1;
        client_send(client, &request);
        while (client_next(client, CONTROL_REPLY_RUN, &reply))
            if (!reply.is.run.is_task && reply.is.run.last_due_ms > latest_ms) {
                latest_ms = reply.is.run.last_due_ms;
                latest = result_of(&reply.is.run);
            }
    }
    return latest;
}

static void consider(const struct upstream_trigger *of, const struct control_run *row, const char *node,
                     const struct upstream_key *key, struct upstream_run *best)
{
    const bool fits = upstream_fits(of->trigger, run_status_of_reply(row));
    if (!has_key(row, key) || !upstream_is_named(of->trigger, of->downstream, row->job, false) ||
        (best->is_found && (best->is_task != row->is_task ? best->is_task
                            : best->fits != fits          ? best->fits
                                                          : best->listed_ms >= row->due_ms)))
        return;
    // Only the node of a task takes that task's files directly.
    const bool is_indexed = row->task_count || (run_target_of(&row->target) != RUN_ANY_NODE &&
                                                !(node && strcmp(node, row->node) == 0));
    const bool has_due_time = ledger_root_is_calendar(&row->root) && row->root.time_ms == row->due_ms;
    *best = (struct upstream_run){.is_found = true,
                                  .fits = fits,
                                  .is_task = row->is_task,
                                  .status = run_status_of_reply(row),
                                  .run = row->has_run && row->count <= 1 ? row->run : (struct run_id){{0}},
                                  .cause = row->cause,
                                  .listed_ms = row->due_ms,
                                  .files = is_indexed ? row->task_index : row->files,
                                  .has_task_files = row->files.size_bytes > 0,
                                  .due_ms = has_due_time ? MAX_OF(row->due_ms, key->root.time_ms) : 0,
                                  .ended_ms = row->ended_ms ? row->ended_ms : row->last_due_ms};
    snprintf(best->job, sizeof best->job, "%s", row->job);
}

static struct trigger *open_window(const struct definition *definition,
                                   const struct definition_trigger *trigger)
{
    struct zone_file zone;
    struct trigger *window = NULL;
    struct trigger_error error;
    char why[ZONE_FILE_WHY_SIZE];
    if (!window_is_set(trigger) || !zone_file_open_typed(definition->zone, &zone, why) ||
        window_compile(definition, trigger, zone.zone, &window, &error))
        return NULL;
    return window;
}

void upstream_runs_find(struct client *client, const struct upstream_runs_query *query,
                        struct upstream_runs *ret)
{
    const struct definition_trigger *trigger = &query->definition->triggers[query->trigger];
    struct trigger *window = open_window(query->definition, trigger);
    char job[NAME_JOB_SIZE];
    name_join_job(query->definition->namespace_name, query->definition->name, job);
    const struct upstream_trigger of = {.downstream = job,
                                        .trigger = trigger,
                                        .index = trigger_id_at(query->definition, query->trigger).number,
                                        .window = window};
    const struct upstream_result deciding =
        query->root ? (struct upstream_result){.root = *query->root, .ended_ms = query->until_ms}
                    : find_latest(client, trigger, query->until_ms);
    const bool is_named = trigger->all || (trigger->job_count == 1 && !strpbrk(trigger->jobs[0], "*?"));
    *ret = (struct upstream_runs){.key = upstream_key_of(&of, &deciding),
                                  .count = trigger->all ? trigger->job_count : 1,
                                  .is_complete = true};
    ret->cause = upstream_join_cause(&of, &ret->key);
    for (size_t i = 0; i < ret->count; i++) {
        struct control_reply reply;
        bool is_chosen = false; // the run whose tasks follow
        snprintf(ret->items[i].job, NAME_JOB_SIZE, "%s", trigger->jobs[i]);
        struct control_request request = run_search_root(
            is_named ? trigger->jobs[i] : "", ret->key.root.time_ms, ret->key.end_ms, query->until_ms);
        request.omits_later_rounds = trigger->outcome != DEFINITION_OUTCOME_OK; // each round has its own run
        client_send(client, &request);
        while (client_next(client, CONTROL_REPLY_RUN, &reply)) {
            const struct control_run *row = &reply.is.run;
            ret->has_node_runs |= row->is_per_node && row->is_task && has_key(row, &ret->key);
            if (!row->is_task || (row->is_per_node && query->node && strcmp(row->node, query->node) == 0))
                consider(&of, row, query->node, &ret->key, &ret->items[i]);
            if (!row->is_task)
                is_chosen =
                    row->due_ms == ret->items[i].listed_ms && strcmp(row->job, ret->items[i].job) == 0;
            else if (is_chosen && !ret->items[i].is_task)
                ret->items[i].has_task_files |= row->files.size_bytes > 0;
        }
        ret->is_complete &= ret->items[i].fits;
    }
    trigger_free(window);
}
