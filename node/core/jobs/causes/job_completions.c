#include "node/core/jobs/causes/job_completions.h"

#include "crdt/hlc_stamp.h"
#include "node/calendar/due_times.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/run_record.h"
#include "node/core/jobs/job/run_version.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/finished_causes.h"
#include "node/ledger/row_accessors.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>
#include <string.h>

// How long upstream results are kept; the run that they trigger may be queued for a day
#define KEEP_MS (25 * 3600 * 1000LL)

enum { PATTERNS_PER_SCORE = 4 }; // estimated pattern matches in the time of one owner-ranking hash

static void item_free(struct completions_item *item)
{
    buffer_deinit(&item->envelope);
    free(item);
}

static void clear_downstreams(struct completions *store)
{
    for (size_t i = 0; i < store->downstream_count; i++)
        buffer_deinit(&store->downstreams[i].patterns);
    for (size_t i = 0; i < store->replaced_count; i++)
        buffer_deinit(&store->replaced[i].patterns);
    hash_index_deinit(&store->cycles);
    hash_index_deinit(&store->hooked);
    store->knows_hooked = false;
    name_index_deinit(&store->index);
    name_index_deinit(&store->replaced_index);
    store->downstream_count = store->replaced_count = 0;
}

void completions_deinit(struct completions *store)
{
    for (size_t i = 0; i < store->count; i++)
        item_free(store->items[i]);
    clear_downstreams(store);
    free(store->items);
    free(store->downstreams);
    free(store->replaced);
    free(store->woken);
    *store = (struct completions){0};
}

// --- downstream jobs ---

static struct completions_downstream make_downstream(struct job *job, const struct definition *definition,
                                                     size_t index)
{
    const struct definition_trigger *trigger = &definition->triggers[index];
    const struct trigger_id id = trigger_id_at(definition, index);
    struct completions_downstream downstream = {.job = job,
                                                .schedule_version = id.schedule_version,
                                                .outcome = trigger->outcome,
                                                .trigger = id.number,
                                                .is_step = upstream_is_step(trigger),
                                                .allows_workers = definition_allows_workers(definition)};
    downstream.has_rates = !trigger->all && (trigger->job_count > 1 || strpbrk(trigger->jobs[0], "*?[")) &&
                           definition_rate(definition, trigger) != DEFINITION_RATE_NONE;
    for (size_t i = 0; i < trigger->job_count; i++)
        buffer_add(&downstream.patterns, trigger->jobs[i], strlen(trigger->jobs[i]) + 1);
    return downstream;
}

static void add_replaced(struct trigger_sources *sources, struct job *job, struct share_accounts *weights)
{
    struct completions *store = &sources->completions;
    for (size_t i = 0; i < jobs_definition(sources->jobs, job)->replaced_count; i++) {
        CLEANUP(run_version_deinit) struct run_version version = {0};
        if (!run_version_init_charged(&version, sources->jobs, job, i, weights) ||
            version.definition->schedule_version == job->spec.schedule_version)
            continue;
        for (size_t k = 0; k < version.definition->trigger_count; k++)
            if (version.definition->triggers[k].kind == DEFINITION_AFTER &&
                !jobs_find_trigger(job, trigger_id_at(version.definition, k).schedule_version,
                                   trigger_id_at(version.definition, k).number))
                *APPEND(store->replaced, store->replaced_count, store->replaced_capacity) =
                    make_downstream(job, version.definition, k);
    }
}

static void build_index(const struct completions_downstream *list, size_t count, struct name_index *index)
{
    for (size_t i = 0; i < count; i++) {
        const char *patterns = (const char *)list[i].patterns.data;
        for (size_t at = 0; at < list[i].patterns.size; at += strlen(patterns + at) + 1)
            name_index_add(index, patterns + at, i);
    }
    name_index_sort(index);
}

void completions_wake(struct trigger_sources *sources, const char *job)
{
    struct completions *store = &sources->completions;
    size_t at;
    if (!sorted_find(SORTED(store->woken, store->woken_count, sorted_by_text), job, &at))
        memcpy(SORTED_INSERT(store->woken, store->woken_count, store->woken_capacity, at), job, strlen(job));
}

void completions_refresh(struct trigger_sources *sources)
{
    struct completions *store = &sources->completions;
    if (!store->is_stale)
        return;
    CLEANUP(share_deinit) struct share_accounts weights = {0};
    store->is_stale = false;
    clear_downstreams(store);
    JOBS_FOR_EACH (i, sources->jobs) {
        struct job *job = sources->jobs->items[i];
        const struct definition *definition =
            job->spec.has_dependencies ? jobs_definition(sources->jobs, job) : NULL;
        for (size_t k = 0; definition && k < definition->trigger_count; k++)
            if (definition->triggers[k].kind == DEFINITION_AFTER)
                *APPEND(store->downstreams, store->downstream_count, store->downstream_capacity) =
                    make_downstream(job, definition, k);
        if (job->spec.had_dependencies)
            add_replaced(sources, job, &weights);
    }
    build_index(store->downstreams, store->downstream_count, &store->index);
    build_index(store->replaced, store->replaced_count, &store->replaced_index);
}

static bool is_wanted(const struct completions_downstream *downstream, const char *job, bool is_of_hook,
                      enum ledger_status status)
{
    const struct definition_trigger outcome = {.outcome = downstream->outcome};
    const char *pattern = (const char *)downstream->patterns.data;
    const char *end = pattern + downstream->patterns.size;
    if (!upstream_fits(&outcome, status) || strcmp(downstream->job->name, job) == 0)
        return false;
    for (; pattern < end; pattern += strlen(pattern) + 1)
        if (upstream_matches(pattern, job, is_of_hook))
            return true;
    return false;
}

bool completions_follows(const struct completions_downstream *downstream, const char *job, bool is_of_hook)
{
    return is_wanted(downstream, job, is_of_hook, LEDGER_OK) ||
           is_wanted(downstream, job, is_of_hook, LEDGER_FAILED);
}

bool completions_is_awaited(struct trigger_sources *sources, const char *job, enum ledger_status status)
{
    const struct completions *store = &sources->completions;
    completions_refresh(sources);
    NAME_INDEX_FOR_EACH (i, &store->index, job)
        if (is_wanted(&store->downstreams[i], job, completions_is_hook(sources, job), status))
            return true;
    return false;
}

bool completions_is_upstream(struct trigger_sources *sources, const char *job, bool is_by_name)
{
    const struct completions *store = &sources->completions;
    completions_refresh(sources);
    sources->self->effort.scores += store->downstream_count / PATTERNS_PER_SCORE;
    NAME_INDEX_FOR_EACH (i, &store->index, job)
        if (completions_follows(&store->downstreams[i], job, is_by_name))
            return true;
    return false;
}

bool completions_may_reach_worker(struct trigger_sources *sources, const char *job)
{
    const struct completions *store = &sources->completions;
    completions_refresh(sources);
    NAME_INDEX_FOR_EACH (i, &store->index, job)
        if (store->downstreams[i].allows_workers && completions_follows(&store->downstreams[i], job, false))
            return true;
    return false;
}

size_t completions_count_own_downstream(struct trigger_sources *sources, const struct job *job)
{
    size_t count = 0;
    completions_refresh(sources);
    NAME_INDEX_FOR_EACH (i, &sources->completions.index, job->name)
        count += node_id_equal(&sources->completions.downstreams[i].job->spec.signer, &job->spec.signer);
    return count;
}

bool completions_is_wanted(const struct trigger_sources *sources,
                           const struct completions_downstream *downstream,
                           const struct completions_item *item)
{
    const char *job = item->occurrence.job;
    // A node that follows summaries needs an unsuccessful one too, to skip its task (dead_path.c)
    const bool may_skip = item->is_summary && downstream->job->spec.is_per_node;
    return is_wanted(downstream, job, completions_is_hook(sources, job), item->result.status) ||
           completions_takes_all(sources, downstream, job) ||
           (may_skip && is_wanted(downstream, job, completions_is_hook(sources, job), LEDGER_OK));
}

static bool was_awaited(const struct trigger_sources *sources, const char *job, enum ledger_status status)
{
    const struct completions *store = &sources->completions;
    NAME_INDEX_FOR_EACH (i, &store->replaced_index, job)
        if (is_wanted(&store->replaced[i], job, completions_is_hook(sources, job), status))
            return true;
    return false;
}

bool completions_awaits(const struct completions_downstream *downstream, const struct job *job)
{
    return outcomes_of(job)->last.status != LEDGER_OPEN &&
           is_wanted(downstream, job->name, job->spec.is_hook, outcomes_of(job)->last.status);
}

int64_t completions_window_ms(const struct jobs *jobs, const struct job *job)
{
    const int64_t within_ms = definition_upstream_window_ms(jobs_definition(jobs, job));
    return within_ms ? within_ms : 60 * 1000;
}

// --- storing completions ---

// Returns the key of the run that the item starts, or helps to start, through this trigger.
static struct attempts_key key_after(const struct trigger_sources *sources,
                                     const struct completions_downstream *downstream,
                                     const struct completions_item *item)
{
    const struct job *job = downstream->job;
    struct attempts_key key = {.schedule_version = downstream->schedule_version,
                               .trigger = downstream->trigger,
                               .target = jobs_target(sources->jobs, job),
                               .cause = upstream_single_cause(downstream->outcome, &item->result)};
    if (jobs_find_trigger(job, key.schedule_version, key.trigger) && job->triggers[key.trigger].join) {
        const struct upstream_trigger of = completions_trigger(sources, job, key.trigger);
        const struct upstream_key shared = upstream_key_of(&of, &item->result);
        key.cause = upstream_join_cause(&of, &shared);
    }
    return key;
}

bool completions_is_needed_by(const struct trigger_sources *sources, const struct job *job,
                              const struct attempts_key *run)
{
    const struct attempts_row *row = attempts_find(&job->attempts, run);
    return row && run_task_of_attempts(jobs_definition(sources->jobs, job), row).status == LEDGER_OPEN;
}

static bool needs_item(const struct trigger_sources *sources, const struct completions_downstream *downstream,
                       const struct completions_item *item)
{
    const struct attempts_key key = key_after(sources, downstream, item);
    return completions_is_needed_by(sources, downstream->job, &key);
}

// Returns true if a run that the item has triggered is claimed and may still need it for a start.
static bool has_open_run(const struct trigger_sources *sources, const struct completions_item *item)
{
    const struct completions *store = &sources->completions;
    NAME_INDEX_FOR_EACH (i, &store->index, item->occurrence.job)
        if (needs_item(sources, &store->downstreams[i], item))
            return true;
    NAME_INDEX_FOR_EACH (i, &store->replaced_index, item->occurrence.job)
        if (needs_item(sources, &store->replaced[i], item))
            return true;
    return false;
}

void completions_list_needed(struct trigger_sources *sources, const char *job, struct buffer *out)
{
    completions_refresh(sources);
    for (size_t i = 0; i < sources->completions.count; i++) {
        const struct completions_item *item = sources->completions.items[i];
        if (strcmp(item->occurrence.job, job) == 0 && has_open_run(sources, item))
            buffer_add(out, &item->record, sizeof item->record);
    }
}

size_t completions_count_needed(const struct trigger_sources *sources,
                                const struct completions_downstream *downstream, const char *job)
{
    size_t count = 0;
    for (size_t i = 0; i < sources->completions.count; i++) {
        const struct completions_item *item = sources->completions.items[i];
        count += strcmp(item->occurrence.job, job) == 0 && needs_item(sources, downstream, item);
    }
    return count;
}

// Returns true if all runs that the item triggers have ended a while ago, and nothing else refers to it.
static bool is_consumed(const struct trigger_sources *sources, const struct completions_item *item)
{
    const struct completions *store = &sources->completions;
    bool has_run = false;
    NAME_INDEX_FOR_EACH (i, &store->index, item->occurrence.job) {
        const struct completions_downstream *downstream = &store->downstreams[i];
        if (!completions_is_wanted(sources, downstream, item))
            continue;
        has_run = true;
        const struct attempts_key key = key_after(sources, downstream, item);
        // Other nodes may still need the result for their tasks, and a rate per upstream job is counted by
        // results
        if (!finished_find(downstream->job->attempts.finished, &key) || downstream->has_rates ||
            (downstream->job->spec.is_per_node && run_target_of(&item->occurrence.target) == RUN_ANY_NODE))
            return false;
    }
    return has_run && !has_open_run(sources, item);
}

static void remove_item(struct trigger_sources *sources, size_t at)
{
    struct completions *store = &sources->completions;
    store->before_eviction(sources, store->items[at]->occurrence.job);
    store->size -= store->items[at]->envelope.size;
    item_free(store->items[at]);
    SORTED_REMOVE(store->items, store->count, at);
}

// Looks at a few items for each new one, like the hand of the CLOCK algorithm.
static void evict_consumed(struct trigger_sources *sources)
{
    struct completions *store = &sources->completions;
    for (size_t i = 0; i < 4 && store->count > JOBS_SETTLED_KEEP_COUNT; i++) {
        store->hand %= store->count - JOBS_SETTLED_KEEP_COUNT;
        if (is_consumed(sources, store->items[store->hand]))
            remove_item(sources, store->hand);
        else
            store->hand++;
    }
}

// Removes the oldest items while there are too many or they are too old, except those that a claimed run
// needs.
static void evict_old(struct trigger_sources *sources)
{
    struct completions *store = &sources->completions;
    size_t at = 0, pinned_size = 0;
    while (at < store->count &&
           (store->count - at >= COMPLETIONS_COUNT_MAX || store->size - pinned_size > COMPLETIONS_SIZE_MAX ||
            MAX_OF(store->items[at]->result.ended_ms, store->items[at]->arrived_ms) <
                sources->self->wall_ms - KEEP_MS)) {
        struct completions_item *item = store->items[at];
        if (has_open_run(sources, item)) {
            pinned_size += item->envelope.size;
            at++;
            continue;
        }
        remove_item(sources, at);
    }
}

static bool is_stored(const struct completions *store, const struct event_row *row, uint32_t position)
{
    for (size_t i = store->count; i-- > 0;)
        if (store->items[i]->index == row->index && store->items[i]->position == position &&
            hash_equal(&store->items[i]->record, &row->record))
            return true;
    return false;
}

uint64_t completions_origin_of(const char *upstream)
{
    static const uint8_t key[16]; // a collision only makes two jobs share a rate
    return short_hash(key, bytes_of_text(upstream)) | 1;
}

// Returns true if this node runs the item's job as one of all nodes, or did before an edit, a deletion or new
// labels.
static bool had_own_task(const struct trigger_sources *sources, const struct completions_item *item)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct table_record *record =
        table_find_record(&sources->self->table, &(struct record_id){item->definition});
    const struct directory_node *self = directory_find(&sources->self->directory, &sources->self->id);
    const struct job *job = jobs_find_present(sources->jobs, item->occurrence.job);
    struct definition version;
    if (!self)
        return false;
    if (job && job->spec.is_per_node && directory_node_is_selected(self, jobs_definition(sources->jobs, job)))
        return jobs_runs_on(sources->jobs, job, &self->id);
    if (!item->is_summary || !record ||
        definition_decode(table_record_envelope(record).body, &arena, &version))
        return false;
    const struct directory_node then = directory_node_at(self, item->result.ended_ms);
    return directory_node_is_selected(&then, &version);
}

static void add_item(struct trigger_sources *sources, const struct event_row *row,
                     const struct completions_item *fields)
{
    struct completions *store = &sources->completions;
    evict_consumed(sources);
    evict_old(sources);
    struct completions_item *item = base_alloc(1, sizeof *item);
    *item = *fields;
    item->record = row->record;
    item->index = row->index;
    item->signer = row->signer;
    item->arrived_ms = sources->self->is_ready ? sources->self->wall_ms : 0;
    item->origin = completions_origin_of(item->occurrence.job);
    item->serial = ++store->serial;
    buffer_add(&item->envelope, row->envelope.data, row->envelope.size);
    item->result = upstream_result_of(row);
    item->result.job = item->occurrence.job;
    item->result.status = fields->result.status;
    *APPEND(store->items, store->count, store->capacity) = item;
    store->size += item->envelope.size;
    NAME_INDEX_FOR_EACH (i, &store->index, item->occurrence.job)
        completions_wake(sources, store->downstreams[i].job->name);
}

// Returns true if some job depends on `job`, with any outcome, and already did at wall time `at_ms`.
static bool has_downstream(const struct trigger_sources *sources, const struct job *job, int64_t at_ms)
{
    NAME_INDEX_FOR_EACH (i, &sources->completions.index, job->name) {
        const struct completions_downstream *downstream = &sources->completions.downstreams[i];
        if (at_ms > stamp_wall_ms(jobs_since(downstream->job, downstream->trigger)) &&
            completions_follows(downstream, job->name, job->spec.is_hook))
            return true;
    }
    return false;
}

// Returns true if the record only says that the task's chain has not begun, or that it waits for the end of a
// drain.
static bool is_untriggered(const struct event_row *row)
{
    return row->kind == EVENT_ROW_SKIP && attempts_is_provisional(row->is.skip.reason) &&
           !reason_find(row->is.skip.reason, REASON_STEP_BLOCKED) &&
           !reason_find(row->is.skip.reason, REASON_STEP_NOT_TAKEN);
}

// Returns true if other nodes may have started their tasks well before this one was skipped.
static bool may_lag(const struct trigger_sources *sources, const struct ledger_occurrence *task)
{
    const struct job *job = jobs_find(sources->jobs, task->job);
    const struct attempts_key key = attempts_key_of(task, task->due_ms);
    const struct attempts_row *due = job ? attempts_find(&job->attempts, &key) : NULL;
    return (due && due->attempt_count) ||
           (job && job->row && run_version_trigger_kind(sources->jobs, job, &key) == DEFINITION_AFTER);
}

static bool follows_tasks(struct trigger_sources *sources, const struct completions_downstream *downstream,
                          const char *job)
{
    return downstream->job->spec.is_per_node &&
           is_wanted(downstream, job, completions_is_hook(sources, job), LEDGER_OK);
}

// Returns true if this node's task, or a summary, may have ended otherwise than the tasks of other nodes, and
// a per-node job follows it. That job's task is then closed (dead_path.c). A pause or blackout holds
// on all nodes alike, unless it finds a task that lags behind the others.
static bool may_leave_task_open(struct trigger_sources *sources, const struct event_row *row)
{
    const char *job = row_occurrence(row)->job;
    if (row->kind == EVENT_ROW_SKIP) {
        const enum reason_class class = reason_class(row->is.skip.reason);
        const bool is_suspended = class == REASON_CLASS_PAUSED || class == REASON_CLASS_BLACKOUT;
        if (is_suspended && !may_lag(sources, row_occurrence(row)))
            return false;
    }
    NAME_INDEX_FOR_EACH (i, &sources->completions.index, job)
        if (follows_tasks(sources, &sources->completions.downstreams[i], job))
            return true;
    return false;
}

// Returns true if the task was still running when an edit removed `--spread all` from its job.
static bool has_outlived_spread(const struct trigger_sources *sources, const struct job *job,
                                const struct event_row *row)
{
    CLEANUP(run_version_deinit) struct run_version version = {0};
    const struct attempts_key key = attempts_key_of(row_occurrence(row), row_occurrence(row)->due_ms);
    return row->kind == EVENT_ROW_RESULT && row_written_ms(row) > stamp_wall_ms(job->spec.since) &&
           run_version_init_trigger(&version, sources->jobs, job, &key) &&
           version.definition->spread == DEFINITION_SPREAD_ALL;
}

// Handles the end of one task, which does not end its run. Returns true if it is this node's task of a
// per-node job, which other per-node jobs follow.
static bool add_task(struct trigger_sources *sources, const struct event_row *row)
{
    const struct ledger_occurrence *task = row_occurrence(row);
    const struct job *job = jobs_find_incarnation(sources->jobs, task->job, task->incarnation);
    if (!job || !job->row || !node_id_equal(&task->target, &row->signer) ||
        !(job->spec.is_per_node || has_outlived_spread(sources, job, row)))
        return false;
    struct ledger_occurrence run = *task;
    run.target = (struct node_id){{0}};
    const bool has_begun = !is_untriggered(row) || inquiry_find(sources->self, INQUIRY_SUMMARY, &run);
    if (has_begun && row_written_ms(row) > sources->self->wall_ms - KEEP_MS &&
        has_downstream(sources, job, row_written_ms(row)))
        summaries_note(sources->self, row);
    return job->spec.is_per_node && node_id_equal(&task->target, &sources->self->id);
}

struct completions_item completions_item_of(const struct event_row *row)
{
    bool is_result = row->kind == EVENT_ROW_RESULT;
    const struct ledger_result *result = &row->is.result;
    const struct ledger_skip *skip = &row->is.skip;
    return (struct completions_item){.occurrence = is_result ? result->occurrence : skip->occurrence,
                                     .result = {.status = is_result ? result->status : skip->status,
                                                .ended_ms = is_result ? result->ended_ms : skip->at_ms},
                                     .attempt = is_result ? MAX_OF(result->attempt, 1U) : 0,
                                     .waived_count = is_result ? result->waived_count : 0,
                                     .definition = is_result ? result->definition : (struct hash){{0}},
                                     .is_summary = row_is_summary(row)};
}

static void add_run(struct trigger_sources *sources, const struct event_row *row, uint32_t position)
{
    if (row_is_private(row) || (row->kind == EVENT_ROW_SKIP && attempts_is_unowed(row->is.skip.reason)))
        return;
    struct completions_item fields = completions_item_of(row);
    fields.position = position;
    const bool is_task = run_target_of(&fields.occurrence.target) != RUN_ANY_NODE;
    if (is_task && !add_task(sources, row))
        return;
    fields.had_own_task = !is_task &&
                          !(row->kind == EVENT_ROW_SKIP && upstream_is_cut_off(row->is.skip.reason)) &&
                          had_own_task(sources, &fields);
    if (fields.is_summary && fields.result.status == LEDGER_OK) // any other outcome may still rise
        summaries_note_success(sources->jobs, &fields.occurrence, fields.result.ended_ms);
    if (is_untriggered(row)) // no outcome, so that it fires no trigger
        fields.result.status = LEDGER_OPEN;
    if ((completions_is_awaited(sources, fields.occurrence.job, fields.result.status) ||
         was_awaited(sources, fields.occurrence.job, fields.result.status) ||
         completions_ends_step(sources, row) ||
         (completions_is_per_node(&fields) && may_leave_task_open(sources, row))) &&
        !is_stored(&sources->completions, row, position))
        add_item(sources, row, &fields);
}

// Stores the later due times of a skip record for a range of this node's tasks, as far as a downstream run
// may still wait for them. They only close downstream tasks. They trigger nothing, because a runner can
// verify only the first due time of a range.
static void add_skipped_range(struct trigger_sources *sources, const struct event_row *row)
{
    const struct ledger_skip *skip = &row->is.skip;
    const struct ledger_occurrence *first = &skip->occurrence;
    const struct job *job = jobs_find_incarnation(sources->jobs, first->job, first->incarnation);
    if (!job || !job->row || !jobs_find_trigger(job, first->schedule_version, first->trigger) ||
        !job->triggers[first->trigger].compiled || run_kind_of(first) != RUN_CALENDAR ||
        !node_id_equal(&first->target, &sources->self->id) ||
        !node_id_equal(&row->signer, &sources->self->id) || !may_leave_task_open(sources, row))
        return;
    const bool would_trigger = completions_is_awaited(sources, job->name, skip->status) ||
                               was_awaited(sources, job->name, skip->status);
    struct event_row single = *row;
    int64_t due_ms = MAX_OF(first->due_ms, skip->at_ms - COMPLETIONS_WINDOW_MS);
    for (uint32_t i = 1;
         due_next(job->triggers[first->trigger].compiled, due_ms, &due_ms) && due_ms <= skip->last_due_ms;
         i++) {
        single.is.skip.occurrence.due_ms = due_ms;
        const struct completions_item fields = {
            .occurrence = single.is.skip.occurrence,
            .result = {.status = would_trigger ? LEDGER_OPEN : skip->status, .ended_ms = skip->at_ms},
            .position = i};
        if (!is_stored(&sources->completions, row, i))
            add_item(sources, &single, &fields);
    }
}

void completions_add(struct trigger_sources *sources, const struct event_row *row)
{
    struct event_row single;
    completions_refresh(sources);
    if (sources->completions.rewired_ms &&
        row_written_ms(row) >
            MAX_OF(sources->completions.rewired_ms - 1000, sources->self->wall_ms - COMPLETIONS_WINDOW_MS))
        completions_check_rewired(sources, row);
    const bool is_used = sources->completions.downstream_count || sources->completions.replaced_count;
    for (uint32_t i = 0; is_used && row_single(row, i, &single); i++)
        add_run(sources, &single, i);
    if (is_used && row->kind == EVENT_ROW_SKIP && row->is.skip.count > 1)
        add_skipped_range(sources, row);
}

bool completions_has_pending(const struct trigger_sources *sources)
{
    return sources->completions.woken_count > 0;
}

// --- proofs in the backlog ---

void completions_save(const struct completions_item *item, struct buffer *out)
{
    buffer_add(out, &item->record, sizeof item->record);
    buffer_add_u32(out, item->index);
    buffer_add_u32(out, item->position);
    buffer_add_u32(out, (uint32_t)item->envelope.size);
    buffer_add(out, item->envelope.data, item->envelope.size);
}

uint32_t completions_read_proof(struct reader *reader, struct event_row *ret_row)
{
    reader_copy(reader, &ret_row->record, sizeof ret_row->record);
    ret_row->index = reader_u32(reader);
    const uint32_t position = reader_u32(reader);
    ret_row->envelope = reader_bytes(reader, reader_u32(reader));
    return position;
}

bool completions_read_first(struct bytes proof, struct arena *arena, struct event_row *ret_result)
{
    struct event_row record = {0};
    const uint32_t position = completions_read_proof(&(struct reader){.rest = proof}, &record);
    return row_decode(arena, &record) && row_single(&record, position, ret_result);
}

static void mark_recalled(struct completions *store, uint64_t after_serial, int64_t before_ms)
{
    for (size_t i = store->count; i-- > 0 && store->items[i]->serial > after_serial;)
        store->items[i]->is_recalled = store->items[i]->result.ended_ms < before_ms;
}

void completions_recall(struct trigger_sources *sources, const struct event_row *row)
{
    const uint64_t serial = sources->completions.serial;
    if ((row->kind == EVENT_ROW_RESULT || row->kind == EVENT_ROW_SKIP) &&
        !fleet_is_expelled(sources->fleet, &row->signer))
        completions_add(sources, row);
    mark_recalled(&sources->completions, serial, sources->self->wall_ms - COMPLETIONS_WINDOW_MS);
}

void completions_restore(struct trigger_sources *sources, struct bytes proof)
{
    struct completions *store = &sources->completions;
    const uint64_t serial = store->serial;
    completions_refresh(sources);
    for (struct reader reader = reader_of(proof); reader_has_more(&reader);) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct event_row row = {0}, single;
        const uint32_t position = completions_read_proof(&reader, &row);
        if (!is_stored(store, &row, position) && row_decode(&arena, &row) &&
            row_single(&row, position, &single))
            add_run(sources, &single, position);
    }
    mark_recalled(store, serial, INT64_MAX);
}

static uint64_t cycle_key(const struct job *job, uint64_t origin)
{
    return origin + job->index;
}

// A breadth-first search along the triggers. Notes each upstream job through which it returns.
static void search_cycles(struct completions *store, const struct job *job)
{
    CLEANUP(hash_index_deinit) struct hash_index seen = {0};
    AUTO_FREE const struct job **reached = base_alloc(store->downstream_count + 1, sizeof *reached);
    bool has_cycle = false;
    reached[0] = job;
    for (size_t next = 0; next <= seen.count; next++)
        NAME_INDEX_FOR_EACH (i, &store->index, reached[next]->name) {
            const struct completions_downstream *to = &store->downstreams[i];
            if (hash_index_get(&seen, to->job->index) ||
                !completions_follows(to, reached[next]->name, reached[next]->spec.is_hook))
                continue;
            if (to->job == job) {
                has_cycle = true;
                hash_index_put(&store->cycles, cycle_key(job, completions_origin_of(reached[next]->name)), 2);
            } else {
                hash_index_put(&seen, to->job->index, 1);
                reached[seen.count] = to->job;
            }
        }
    hash_index_put(&store->cycles, cycle_key(job, 0), 1 + has_cycle);
}

bool completions_is_in_cycle(struct trigger_sources *sources, const struct job *job, uint64_t origin)
{
    struct completions *store = &sources->completions;
    completions_refresh(sources);
    if (!hash_index_get(&store->cycles, cycle_key(job, 0)))
        search_cycles(store, job);
    return hash_index_get(&store->cycles, cycle_key(job, origin)) > 1;
}
