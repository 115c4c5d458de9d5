#include "node/core/triggers/sources/job_completions.h"

#include "crdt/directory.h"
#include "crdt/directory_node.h"
#include "node/core/event.h"
#include "node/core/job/event_log.h"
#include "node/core/job/jobs.h"
#include "node/core/membership/fleet.h"
#include "node/core/replication/replication.h"
#include "node/core/state/outbox.h"
#include "node/core/state/runner_feed.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "node/ledger/attempts.h"
#include "node/ledger/occurrence.h"
#include "node/ledger/retry.h"
#include "proto/base/sorted.h"
#include "proto/local/runner_frame.h"

#include <stdlib.h>
#include <string.h>

#define KEEP_MS   (25 * 3600 * 1000LL) // retention of results; a claimed run may be queued for a day
#define RECENT_MS (60 * 1000LL)        // older results are not mentioned in the event log

static void item_free(struct completions_item *item)
{
    buffer_deinit(&item->envelope);
    free(item);
}

static void clear_downstreams(struct completions *ends)
{
    for (size_t i = 0; i < ends->downstream_count; i++)
        buffer_deinit(&ends->downstreams[i].patterns);
    ends->downstream_count = 0;
}

void completions_deinit(struct completions *ends)
{
    for (size_t i = 0; i < ends->count; i++)
        item_free(ends->items[i]);
    clear_downstreams(ends);
    free(ends->items);
    free(ends->downstreams);
    *ends = (struct completions){0};
}

// --- downstream jobs ---

static void add_downstream(struct completions *ends, struct job *job,
                           const struct definition_trigger *trigger)
{
    struct completions_downstream *downstream =
        APPEND(ends->downstreams, ends->downstream_count, ends->downstream_capacity);
    *downstream = (struct completions_downstream){
        .job = job, .outcome = trigger->outcome, .wants_all = trigger->all && trigger->latest};
    for (size_t i = 0; i < trigger->job_count; i++)
        buffer_add(&downstream->patterns, trigger->jobs[i], strlen(trigger->jobs[i]) + 1);
}

void completions_refresh(struct trigger_sources *sources)
{
    struct completions *ends = &sources->completions;
    if (!ends->is_stale)
        return;
    ends->is_stale = false;
    clear_downstreams(ends);
    for (size_t i = 0; i < sources->jobs->count; i++) {
        struct job *job = sources->jobs->items[i];
        const struct definition *definition =
            job->spec.has_dependencies ? jobs_definition(sources->jobs, job) : NULL;
        for (size_t k = 0; definition && k < definition->trigger_count; k++)
            if (definition->triggers[k].kind == DEFINITION_AFTER)
                add_downstream(ends, job, &definition->triggers[k]);
    }
}

static bool is_hook(const struct trigger_sources *sources, const char *name)
{
    const struct job *job = jobs_find(sources->jobs, name);
    return job && job->row && job->spec.is_hook;
}

static bool is_wanted(const struct completions_downstream *downstream, const char *job, bool is_of_hook,
                      enum ledger_status status)
{
    const struct definition_trigger outcome = {.outcome = downstream->outcome};
    const char *pattern = (const char *)downstream->patterns.data;
    const char *end = pattern + downstream->patterns.size;
    if ((!downstream->wants_all && !upstream_fits(&outcome, status)) ||
        strcmp(downstream->job->name, job) == 0)
        return false;
    for (; pattern < end; pattern += strlen(pattern) + 1)
        if (upstream_matches(pattern, job, is_of_hook))
            return true;
    return false;
}

// --- storing completions ---

static void remove_first(struct completions *ends)
{
    ends->size -= ends->items[0]->envelope.size;
    item_free(ends->items[0]);
    SORTED_REMOVE(ends->items, ends->count, 0);
}

// Returns true if the same job has a newer completion. The newest is kept for triggers that use `latest`.
static bool is_superseded(const struct completions *ends, const struct completions_item *item)
{
    for (size_t i = 0; i < ends->count; i++)
        if (ends->items[i]->end.ended_ms > item->end.ended_ms &&
            strcmp(ends->items[i]->occurrence.job, item->occurrence.job) == 0)
            return true;
    return false;
}

static void evict_old(struct trigger_sources *sources)
{
    struct completions *ends = &sources->completions;
    while (ends->count && (ends->count >= COMPLETIONS_COUNT_MAX || ends->size > COMPLETIONS_SIZE_MAX ||
                           (ends->items[0]->end.ended_ms < sources->self->wall_ms - KEEP_MS &&
                            is_superseded(ends, ends->items[0]))))
        remove_first(ends);
}

static bool is_stored(const struct completions *ends, const struct event_row *row)
{
    for (size_t i = ends->count; i-- > 0;)
        if (ends->items[i]->index == row->index && hash_equal(&ends->items[i]->record, &row->record))
            return true;
    return false;
}

static void add_item(struct trigger_sources *sources, const struct event_row *row,
                     const struct completions_item *fields)
{
    struct completions *ends = &sources->completions;
    evict_old(sources);
    struct completions_item *item = base_alloc(1, sizeof *item);
    *item = *fields;
    item->record = row->record;
    item->index = row->index;
    item->signer = row->signer;
    item->serial = ++ends->serial;
    buffer_add(&item->envelope, row->envelope.data, row->envelope.size);
    item->end.job = item->occurrence.job;
    item->end.occurrence = occurrence_id_of(&item->occurrence);
    item->end.due_ms = item->occurrence.due_ms;
    item->end.cause = item->occurrence.cause;
    *APPEND(ends->items, ends->count, ends->capacity) = item;
    ends->size += item->envelope.size;
}

// Returns false for a failure that will be retried. A fan-out run is always final: only its tasks are
// retried.
static bool is_final(const struct trigger_sources *sources, const struct completions_item *item)
{
    const struct job *job = jobs_find(sources->jobs, item->occurrence.job);
    const struct definition *definition = job ? jobs_definition(sources->jobs, job) : NULL;
    return !item->attempt || item->end.status == LEDGER_OK || !definition || definition->parts.kind ||
           !retry_is_wanted(definition, item->attempt, item->end.status, item->end.ended_ms);
}

// Logs an upstream failure for each downstream job that names the upstream job exactly and needs it to
// succeed.
static void log_not_triggered(struct trigger_sources *sources, const struct completions_item *fields)
{
    const char *upstream = fields->occurrence.job;
    bool should_log = sources->self->is_ready && fields->end.ended_ms > sources->self->wall_ms - RECENT_MS &&
                      fields->end.status != LEDGER_OK && is_final(sources, fields);
    for (size_t i = 0; should_log && i < sources->completions.downstream_count; i++) {
        const struct completions_downstream *downstream = &sources->completions.downstreams[i];
        const char *pattern = (const char *)downstream->patterns.data;
        const char *end = pattern + downstream->patterns.size;
        bool is_named = false;
        for (; pattern < end; pattern += strlen(pattern) + 1)
            is_named |= strcmp(pattern, upstream) == 0;
        if (is_named && downstream->outcome == DEFINITION_OUTCOME_OK &&
            downstream->job->ownership.role == OWNER_STATE_OWNER)
            event_log_add(sources->self, downstream->job, NULL, REASON_LOG_UPSTREAM_NOT_OK, upstream,
                          ledger_status_text(fields->end.status));
    }
}

void completions_add(struct trigger_sources *sources, const struct event_row *row)
{
    bool is_result = row->kind == EVENT_ROW_RESULT, is_awaited = false;
    const struct ledger_result *result = &row->is.result;
    const struct ledger_skip *skip = &row->is.skip;
    const struct completions_item fields = {.occurrence = is_result ? result->occurrence : skip->occurrence,
                                            .end = {.status = is_result ? result->status : skip->status,
                                                    .ended_ms = is_result ? result->ended_ms : skip->at_ms},
                                            .attempt = is_result ? MAX_OF(result->attempt, 1U) : 0};
    bool of_hook = is_hook(sources, fields.occurrence.job);
    completions_refresh(sources);
    if (!sources->completions.downstream_count ||
        jobs_is_task(jobs_find(sources->jobs, fields.occurrence.job), &fields.occurrence.target))
        return; // downstream jobs depend on a fan-out run, not on its tasks
    for (size_t i = 0; i < sources->completions.downstream_count; i++)
        is_awaited |= is_wanted(&sources->completions.downstreams[i], fields.occurrence.job, of_hook,
                                fields.end.status);
    if (is_awaited && !is_stored(&sources->completions, row))
        add_item(sources, row, &fields);
    log_not_triggered(sources, &fields);
}

// --- delivering results to downstream owners ---

struct holders {
    struct node_id *ids; // owned
    size_t count, capacity;
};

static void add_holder(struct holders *holders, const struct node_id *id)
{
    if (!node_id_is_among(id, holders->ids, holders->count))
        *APPEND(holders->ids, holders->count, holders->capacity) = *id;
}

// Adds the job's owner and replicas to `holders` and, for a per-node job, every node that runs it.
static void add_holders_of(struct trigger_sources *sources, const struct job *job, struct holders *holders)
{
    struct node_id replicas[REPLICATION_HOLDER_MAX];
    const char *name = job->name;
    size_t count = replication_find_holders(sources->ledger, &name, 1, replicas);
    for (size_t i = 0; i < count; i++)
        add_holder(holders, &replicas[i]);
    for (const struct directory_node *node = NULL;
         job->spec.is_per_node && (node = directory_next(&sources->self->directory, node));)
        if (!node->is_revoked && fleet_is_counted(sources->fleet, &node->id) &&
            jobs_runs_on(sources->jobs, job, &node->id) && !node_id_equal(&node->id, &sources->self->id))
            add_holder(holders, &node->id);
}

void completions_offer(struct trigger_sources *sources, const struct hash *record, struct bytes envelope)
{
    const struct completions *ends = &sources->completions;
    struct holders holders = {0};
    for (size_t i = 0; i < ends->downstream_count; i++) {
        bool is_awaited = false;
        for (size_t k = ends->count; !is_awaited && k-- > 0;) {
            const struct completions_item *item = ends->items[k];
            const char *of = item->occurrence.job;
            is_awaited = hash_equal(&item->record, record) &&
                         is_wanted(&ends->downstreams[i], of, is_hook(sources, of), item->end.status);
        }
        if (is_awaited)
            add_holders_of(sources, ends->downstreams[i].job, &holders);
    }
    if (holders.count)
        replication_record_at(sources->ledger, record, envelope, holders.ids, holders.count);
    free(holders.ids);
}

void completions_offer_again(struct trigger_sources *sources, const struct job *job)
{
    const struct completions *ends = &sources->completions;
    completions_refresh(sources);
    for (size_t i = 0; i < ends->count; i++) {
        const struct completions_item *item = ends->items[i];
        bool is_recent = item->end.ended_ms > sources->self->wall_ms - COMPLETIONS_WINDOW_MS;
        bool is_same = i > 0 && hash_equal(&ends->items[i - 1]->record, &item->record);
        if (is_recent && !is_same && strcmp(item->occurrence.job, job->name) == 0)
            completions_offer(sources, &item->record, buffer_view(&item->envelope));
    }
}

// --- matching dependencies ---

static bool is_named(const struct definition *definition, const char *downstream, const char *job,
                     bool is_hook)
{
    bool is_named = false;
    for (size_t i = 0; definition && i < definition->trigger_count; i++)
        is_named |= definition->triggers[i].kind == DEFINITION_AFTER &&
                    upstream_is_named(&definition->triggers[i], downstream, job, is_hook);
    return is_named;
}

void completions_view_init(struct completions_view *view, const struct trigger_sources *sources,
                           const struct job *job)
{
    const struct completions *ends = &sources->completions;
    *view = (struct completions_view){.ends = base_alloc(ends->count + 1, sizeof *view->ends),
                                      .items = base_alloc(ends->count + 1, sizeof *view->items)};
    for (size_t i = 0; i < ends->count; i++) {
        const struct completions_item *item = ends->items[i];
        bool of_hook = is_hook(sources, item->occurrence.job);
        if (!is_final(sources, item) ||
            !is_named(jobs_definition(sources->jobs, job), job->name, item->occurrence.job, of_hook))
            continue;
        view->ends[view->count] = item->end;
        view->ends[view->count].is_hook = of_hook;
        view->items[view->count++] = item;
    }
}

void completions_view_deinit(struct completions_view *view)
{
    free(view->ends);
    free(view->items);
}

bool completions_find(const struct upstream_trigger *of, const struct completions_view *view, size_t newest,
                      struct completions_found *ret)
{
    struct upstream_result chosen[LIMIT_UPSTREAM_COUNT_MAX];
    ret->count = upstream_choose(of, view->ends, view->count, newest, ret->chosen);
    for (size_t i = 0; i < ret->count; i++)
        chosen[i] = view->ends[ret->chosen[i]];
    return ret->count && upstream_cause(of, chosen, ret->count, &ret->cause);
}

bool completions_has_pending(const struct trigger_sources *sources)
{
    return sources->completions.processed != sources->completions.serial;
}

// --- proving and explaining an occurrence ---

// Finds the completions that triggered this occurrence. The caller must free `view`, even on failure.
static bool find_upstreams(const struct trigger_sources *sources, const struct job *job,
                           const struct attempts_key *key, struct completions_view *view,
                           struct completions_found *ret)
{
    completions_view_init(view, sources, job);
    const struct definition *definition = jobs_definition(sources->jobs, job);
    if (!definition || key->trigger >= definition->trigger_count ||
        definition->triggers[key->trigger].kind != DEFINITION_AFTER)
        return false;
    const struct upstream_trigger of = {job->name, &definition->triggers[key->trigger], key->trigger};
    for (size_t i = view->count; i-- > 0;)
        if (completions_find(&of, view, i, ret) && hash_equal(&ret->cause, &key->cause))
            return true;
    return false;
}

bool completions_prove(struct trigger_sources *sources, const struct job *job, const struct attempts_key *key)
{
    struct completions_view view;
    struct completions_found found;
    bool is_found = find_upstreams(sources, job, key, &view, &found);
    for (size_t i = 0; is_found && i < found.count; i++) {
        const struct completions_item *item = view.items[found.chosen[i]];
        if (!node_id_equal(&item->signer, &sources->self->id))
            runner_feed_node(sources->self, &item->signer);
        const struct frame frame = {.kind = FRAME_PROOF,
                                    .cause = key->cause,
                                    .upstream_index = (uint8_t)i,
                                    .index = (uint16_t)item->index,
                                    .data = buffer_view(&item->envelope)};
        outbox_frame(&sources->self->outbox, &frame);
    }
    completions_view_deinit(&view);
    return is_found;
}

bool completions_send(struct trigger_sources *sources, const struct job *job, const struct attempts_key *key,
                      const struct node_id *to)
{
    struct completions_view view;
    struct completions_found found;
    bool is_found = find_upstreams(sources, job, key, &view, &found);
    for (size_t i = 0; to && is_found && i < found.count; i++) {
        const struct bytes envelope = buffer_view(&view.items[found.chosen[i]]->envelope);
        (void)replication_send(sources->ledger, to, &envelope, 1);
    }
    completions_view_deinit(&view);
    return is_found;
}

struct reason completions_explain(const struct trigger_sources *sources, const struct job *job,
                                  const struct attempts_key *key)
{
    struct completions_view view;
    struct completions_found found;
    struct reason reason = {0};
    bool is_found = find_upstreams(sources, job, key, &view, &found);
    for (size_t i = 0; is_found && i < found.count; i++) {
        const struct upstream_result *end = &view.ends[found.chosen[i]];
        reason_append(
            &reason,
            reason_make(REASON_BY_UPSTREAM, end->job, ledger_status_text(end->status), end->due_ms).packed);
    }
    completions_view_deinit(&view);
    return reason.packed[0] ? reason : reason_make(REASON_BY_SOME_UPSTREAM);
}
