// retired_causes.c - finds the events, member changes and upstream results that fired a trigger of a retired
// schedule (retired_schedules.h) and may have no record.
//
// The next schedule takes only causes that arise after it. The job's owner counts those that it saw waiting
// (triggers/dropped_causes.h). That leaves the ones that arose while the job had no owner, or that reached
// the owner after the edit. Each gets a skip record under its own occurrence id, so a result from a node that
// did run it outranks the record. The same holds for the open keys of a join that the next schedule lacks,
// and for the run requests of a deleted job.
#include "node/core/membership/fleet_membership.h"

#include "crdt/directory_node.h"
#include "crdt/event_set.h"
#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "node/calendar/due_times.h"
#include "node/calendar/join_window.h"
#include "node/calendar/trigger_error.h"
#include "node/core/ingest/ingest.h"
#include "node/core/job/blackout_state.h"
#include "node/core/job/jobs.h"
#include "node/core/reconcile/inquiry_rule.h"
#include "node/core/reconcile/retired_schedules.h"
#include "node/core/scheduler/failover_recovery.h"
#include "node/core/state/self.h"
#include "node/core/triggers/dropped_causes.h"
#include "node/core/triggers/event_trigger.h"
#include "node/core/triggers/sources/job_completions.h"
#include "node/core/triggers/sources/local_cause.h"
#include "node/core/triggers/sources/member_events.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/core/triggers/sources/targeted_chain.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "node/core/triggers/triggers.h"
#include "node/ledger/occurrence_id.h"
#include "proto/record/definition.h"

// A webhook's event that expired longer ago than this is kept only for its delivery id
enum { EXPIRED_MS = 120 * 1000 };

struct collection { // one trigger whose causes are being collected
    struct ingest *ingest;
    struct retired_item *item;
    const struct job *former;
    const struct definition_trigger *trigger;
    uint16_t index;
    const struct zone *zone;
    bool is_quarantined;
    uint64_t delay_ms; // until this node's turn
};

static bool is_in_schedule(const struct retired_item *item, int64_t at_ms)
{
    return at_ms > item->since_ms && at_ms <= item->until_ms;
}

static bool is_in_memory(const struct ingest *ingest, const struct retired_item *item,
                         const struct attempts_key *key)
{
    const struct job *job = jobs_find_incarnation(ingest->jobs, item->job, item->incarnation);
    return job && attempts_is_known(&job->attempts, key);
}

// Opens an inquiry that writes a skip record for the cause, unless it has a run. If `excuse` is not NULL, the
// record is `skipped` with that packed reason.
static void add_cause(const struct collection *of, const struct hash *id, struct inquiry_cause cause,
                      const char *excuse)
{
    struct retired_item *item = of->item;
    const struct attempts_key key = cause_key(of->ingest->sources, of->former, of->index, id);
    const uint64_t hash = attempts_key_hash(item->job, item->incarnation, &key);
    struct blackout *blackout = NULL;
    if (is_in_memory(of->ingest, item, &key) || hash_index_get(&item->asked, hash) ||
        (!of->is_quarantined &&
         blackout_open(of->former->former, of->zone, &blackout, &(struct trigger_error){0}) == DUE_REFUSED))
        return;
    const struct job *current = jobs_find(of->ingest->jobs, item->job);
    const struct ledger_skip end = dropped_end_outcome(item->is_deleted, current && current->spec.is_paused);
    const char *limit = blackout ? due_limit(blackout->limits, cause.at_ms) : NULL;
    const struct ledger_occurrence run = jobs_occurrence(of->former, &key);
    cause.since_ms = cause.since_ms ? cause.since_ms : cause.at_ms;
    cause.status = limit || excuse ? LEDGER_SKIPPED : end.status;
    // If the schedule's end is unknown, only another node's task shows that it was still in force
    cause.condition = item->is_end_unknown ? INQUIRY_IF_ELSEWHERE
                      : item->is_per_node  ? INQUIRY_IF_NOT_HERE
                                           : INQUIRY_IF_NOWHERE;
    cause.origin = INQUIRY_RETIRED;
    hash_index_put(&item->asked, hash, 1);
    inquiry_open_cause(of->ingest->self, &run, &cause,
                       limit    ? limit
                       : excuse ? excuse
                                : end.reason,
                       of->delay_ms);
    blackout_free(blackout);
}

static struct collection collection_of(struct ingest *ingest, const struct retired_view *view,
                                       uint16_t trigger)
{
    return (struct collection){ingest,  view->item, &view->job,           &view->definition.triggers[trigger],
                               trigger, view->zone, view->is_quarantined, 0};
}

void retired_causes_add(struct ingest *ingest, const struct retired_view *view,
                        const struct attempts_key *key, struct inquiry_cause cause)
{
    const struct collection of = collection_of(ingest, view, key->trigger);
    add_cause(&of, &key->cause, cause, NULL);
}

// Returns true if the event came after the edit, which may have been within the same millisecond.
static bool is_of_successor(const struct collection *of, const struct event_set_item *event)
{
    const struct job *job = jobs_find(of->ingest->jobs, of->item->job);
    return job && job->row && event->stamp > job->spec.since;
}

static void collect_events(const struct collection *of)
{
    const struct event_set *set = &of->ingest->self->events;
    AUTO_FREE const struct event_set_item **events = base_alloc(set->count + 1, sizeof *events);
    int64_t started_ms = 0; // time of the latest event that started a run, or would have
    size_t count = 0;
    for (size_t i = 0; i < set->count; i++) {
        const struct event_set_item *event = set->items[i];
        if (event->stamp <= of->former->former->since || stamp_wall_ms(event->stamp) < of->item->since_ms ||
            stamp_wall_ms(event->stamp) > of->item->until_ms || is_of_successor(of, event) ||
            (event->is_webhook && event->expires_ms <= of->ingest->self->wall_ms - EXPIRED_MS) ||
            !event_trigger_matches(of->ingest->self, of->former->former, of->trigger, event))
            continue;
        const struct attempts_key key =
            cause_key(of->ingest->sources, of->former, of->index, &event->id.hash);
        events[count++] = event;
        if (is_in_memory(of->ingest, of->item, &key))
            started_ms = stamp_wall_ms(event->stamp);
    }
    const uint64_t quiet_ms = of->trigger->quiet_ms, throttle_ms = of->trigger->throttle_ms;
    const struct reason throttled = reason_make(REASON_EVENT_THROTTLED, throttle_ms);
    for (size_t i = 0; i < count; i++) {
        const int64_t at_ms = stamp_wall_ms(events[i]->stamp);
        if (quiet_ms && i + 1 < count && (uint64_t)(stamp_wall_ms(events[i + 1]->stamp) - at_ms) <= quiet_ms)
            continue; // only the last event of a burst is owed a run
        const bool is_throttled = started_ms && (uint64_t)MAX_OF(at_ms - started_ms, 0) < throttle_ms;
        if (!is_throttled)
            started_ms = at_ms;
        add_cause(
            of, &events[i]->id.hash,
            (struct inquiry_cause){.root = {.time_ms = at_ms, .cause = events[i]->id.hash}, .at_ms = at_ms},
            is_throttled ? throttled.packed : NULL);
    }
}

static void collect_members(const struct collection *of)
{
    const struct member_events *events = &of->ingest->sources->member_events;
    for (size_t i = 0; i < events->change_count; i++) {
        const struct member_events_change *change = &events->changes[i];
        if (is_in_schedule(of->item, change->at_ms) &&
            triggers_matches_member(of->ingest->self, of->former->former, of->trigger, change))
            add_cause(of, &change->cause,
                      (struct inquiry_cause){.root.cause = change->cause, .at_ms = change->at_ms}, NULL);
    }
}

static enum targeted_share find_share(const struct collection *of, const struct ledger_root *root)
{
    const struct targeted_step step = {of->former, of->trigger, .is_retired = true};
    return targeted_chain_share(of->ingest->jobs, root, &step, &of->ingest->self->id);
}

// Adds this node's task of a dependent run, unless a run request has limited that run to other nodes.
static void add_dependent_task(const struct collection *of, const struct hash *id, struct inquiry_cause cause,
                               enum targeted_share share)
{
    if (share != TARGETED_LEFT_OUT)
        add_cause(of, id, cause, share == TARGETED_UNKNOWN ? REASON_CONST(REQUESTED_NODES_UNKNOWN) : NULL);
}

// Records the run that the upstream result `item` has triggered. After an edit of the upstream job, this node
// may follow summaries instead of its own tasks, so a summary counts only if the request included this node.
// A summary that arrived before the edit was examined then, and leaves no doubt to record.
static void add_upstream(const struct collection *of, const struct completions_item *item,
                         const struct completions_found *found)
{
    const enum targeted_share share = item->is_summary ? find_share(of, &found->root) : TARGETED_INCLUDED;
    const bool was_examined = item->arrived_ms && item->arrived_ms < of->item->until_ms;
    if (share != TARGETED_UNKNOWN || !was_examined)
        add_dependent_task(of, &found->cause,
                           (struct inquiry_cause){.root = found->root, .at_ms = item->result.ended_ms},
                           share);
}

static void collect_upstream(const struct collection *of)
{
    CLEANUP(completions_view_deinit) struct completions_view view = {0};
    struct trigger *window = NULL;
    struct trigger_error error;
    if (window_is_set(of->trigger) &&
        (of->is_quarantined || window_compile(of->former->former, of->trigger, of->zone, &window, &error)))
        return;
    const struct upstream_trigger upstream = {of->item->job, of->trigger, of->index, window,
                                              of->item->since_ms};
    completions_view_init(&view, of->ingest->sources, of->former, NULL);
    for (size_t i = 0; i < view.count; i++) {
        struct completions_found found;
        const struct upstream_result *result = &view.results[i];
        if (view.items[i]->is_recalled || !is_in_schedule(of->item, result->ended_ms) ||
            !completions_find(&upstream, &view, i, &found) ||
            completions_last_end_ms(&view, &found) != result->ended_ms)
            continue;
        found.root = targeted_chain_root(&upstream, &view, found.chosen, found.count);
        add_upstream(of, view.items[i], &found);
    }
    trigger_free(window);
}

static void open_search(const struct collection *of, enum inquiry_kind kind)
{
    const struct attempts_key key =
        cause_key(of->ingest->sources, of->former, of->index, &(struct hash){{0}});
    const struct ledger_occurrence subject = jobs_occurrence(of->former, &key);
    if (of->item->is_closed[of->index])
        return;
    inquiry_open(of->ingest->self, kind, &subject, of->delay_ms, 0);
    of->item->needs_end = true;
}

// Returns the trigger's join, unless the job's present schedule has the same one and so takes its keys over.
static struct join *find_ended_join(const struct collection *of)
{
    if (of->trigger->kind != DEFINITION_AFTER || !of->trigger->all)
        return NULL;
    struct trigger_sources *sources = of->ingest->sources;
    const struct job *job = jobs_find(of->ingest->jobs, of->item->job);
    const uint64_t id = joins_id(sources, of->former, of->index);
    if (job && job->row && of->index < job->trigger_count && joins_id(sources, job, of->index) == id)
        return NULL;
    return stored_joins_get(sources, id);
}

void retired_causes_release(struct ingest *ingest, const struct retired_view *view)
{
    for (uint16_t i = 0; view->item->is_collected && i < view->item->trigger_count; i++) {
        const struct collection of = collection_of(ingest, view, i);
        struct join *join = find_ended_join(&of);
        if (join)
            stored_joins_clear(ingest->sources, join);
    }
}

static void collect_open_keys(const struct collection *of)
{
    const struct join *join = find_ended_join(of);
    if (!join)
        return;
    for (size_t i = 0; i < join->count; i++)
        if (join->keys[i].is_own && joins_is_open(&join->keys[i], of->trigger))
            add_cause(of, &join->keys[i].cause,
                      (struct inquiry_cause){.root = join->keys[i].key.root, .at_ms = of->item->until_ms},
                      NULL);
    open_search(of, INQUIRY_ENDED_JOIN);
}

static bool follows_own_task(const struct collection *of, const struct job *upstream)
{
    return upstream->row && upstream->spec.is_per_node &&
           upstream_is_named(of->trigger, of->item->job, upstream->name, upstream->spec.is_hook) &&
           jobs_runs_on(of->ingest->jobs, upstream, &of->ingest->self->id);
}

// Returns true if an upstream task is unfinished on this node, so that other nodes may be a step ahead.
static bool awaits_own_task(const struct collection *of)
{
    const struct jobs *jobs = of->ingest->jobs;
    for (size_t i = 0; of->trigger->kind == DEFINITION_AFTER && i < jobs->count; i++)
        if ((jobs->items[i]->run_count || jobs->items[i]->pending.count) &&
            follows_own_task(of, jobs->items[i]))
            return true;
    return false;
}

// Returns true if the job's present schedule follows this node's tasks of `upstream`.
static bool is_still_followed(const struct collection *of, const struct job *upstream)
{
    const struct job *job = jobs_find(of->ingest->jobs, of->item->job);
    const struct definition *current = job && job->row ? jobs_definition(of->ingest->jobs, job) : NULL;
    for (size_t i = 0; current && job->spec.is_per_node && i < current->trigger_count; i++)
        if (current->triggers[i].kind == DEFINITION_AFTER &&
            upstream_is_named(&current->triggers[i], job->name, upstream->name, upstream->spec.is_hook))
            return true;
    return false;
}

// Returns true if this node owes a task to each run that the trigger has started on another node, and can no
// longer start it.
static bool has_lost_tasks(const struct collection *of)
{
    const struct jobs *jobs = of->ingest->jobs;
    if (of->trigger->kind != DEFINITION_AFTER)
        return false;
    JOBS_FOR_EACH (i, jobs)
        if (follows_own_task(of, jobs->items[i]) &&
            (of->trigger->outcome == DEFINITION_OUTCOME_NOT_OK || is_still_followed(of, jobs->items[i])))
            return false;
    return !local_cause_find_origin(jobs, of->former, of->trigger, &of->ingest->self->id);
}

// Each node of a per-node job records its own task, if the request was meant for it.
static void collect_requests(struct ingest *ingest, const struct retired_view *view, uint64_t delay_ms)
{
    struct retired_item *item = view->item;
    const int64_t since_ms = MAX_OF(MAX_OF(item->since_ms, stamp_wall_ms(view->definition.nodes_since)),
                                    cause_earliest_ms(ingest->jobs, &view->job));
    for (const struct table_run_request *row = NULL;
         (row = table_next_request_of(&ingest->self->table, item->job, RUN_REQUEST_RUN, row));) {
        const struct attempts_key key = {.trigger = OCCURRENCE_RUN_REQUEST,
                                         .target = jobs_target(ingest->jobs, &view->job),
                                         .cause = row->record->id.hash};
        const uint64_t hash = attempts_key_hash(item->job, item->incarnation, &key);
        const int64_t at_ms = stamp_wall_ms(row->body.stamp);
        if (row->body.incarnation != item->incarnation || table_run_request_is_denied(row) ||
            hash_index_get(&item->asked, hash) ||
            (item->is_per_node && (at_ms < since_ms || !recovery_targets_self(ingest->schedule, &row->body))))
            continue;
        const struct ledger_occurrence run = jobs_occurrence(&view->job, &key);
        const struct inquiry_cause cause = {.root = cause_root(ingest->sources, &view->job, &key),
                                            .at_ms = at_ms,
                                            .since_ms = at_ms,
                                            .status = LEDGER_CANCELLED,
                                            .condition =
                                                item->is_per_node ? INQUIRY_IF_NOT_HERE : INQUIRY_IF_NOWHERE,
                                            .origin = INQUIRY_UNCLAIMED};
        hash_index_put(&item->asked, hash, 1);
        inquiry_open_cause(ingest->self, &run, &cause, REASON_CONST(JOB_DELETED), delay_ms);
    }
}

bool retired_causes_collect(struct ingest *ingest, const struct retired_view *view, uint64_t delay_ms)
{
    struct retired_item *item = view->item;
    if (item->is_deleted && delay_ms != UINT64_MAX)
        collect_requests(ingest, view, delay_ms);
    for (uint16_t i = 0; delay_ms != UINT64_MAX && i < item->trigger_count; i++) {
        struct collection of = collection_of(ingest, view, i);
        of.delay_ms = delay_ms;
        if (item->has_upstream && !item->is_collected && (item->was_missed || awaits_own_task(&of)) &&
            has_lost_tasks(&of))
            open_search(&of, INQUIRY_LOST_TASKS);
        if (!item->is_collected)
            collect_open_keys(&of);
        if (of.trigger->kind == DEFINITION_EVENT)
            collect_events(&of);
        else if (of.trigger->kind == DEFINITION_MEMBER)
            collect_members(&of);
        else if (of.trigger->kind == DEFINITION_AFTER)
            collect_upstream(&of);
    }
    item->is_collected |= delay_ms != UINT64_MAX;
    return due_count_kind(&view->definition, DEFINITION_EVENT) ||
           due_count_kind(&view->definition, DEFINITION_MEMBER) ||
           due_count_kind(&view->definition, DEFINITION_AFTER);
}

// --- upstream results for which only other nodes ran their task ---
//
// A node that was offline until after the edit is no longer sent those results, and one whose own upstream
// task ends after the edit may no longer follow it.

static enum inquiry_next_step ask(struct api *api, struct inquiry *inquiry, struct inquiry_query *query)
{
    query->filter = inquiry_page(inquiry, inquiry->subject.job, api->self->wall_ms);
    return INQUIRY_ASK;
}

static enum inquiry_next_step judge(struct api *api, struct inquiry *inquiry, struct answer *answer)
{
    CLEANUP(retired_view_deinit) struct retired_view view = {0};
    const struct ledger_occurrence *of = &inquiry->subject;
    if (retired_view_init(&view, api->ingest, of))
        return INQUIRY_SETTLED;
    const int64_t since_ms =
        MAX_OF(MAX_OF(view.item->since_ms, stamp_wall_ms(view.definition.nodes_since)),
               directory_node_joined_ms(directory_find(&api->self->directory, &api->self->id)));
    const struct collection collection = collection_of(api->ingest, &view, of->trigger);
    const bool has_more = inquiry_turn_page(inquiry, &answer->history);
    bool was_present = false;
    for (size_t i = 0; i < answer->history.count; i++) {
        const struct history_item *row = &answer->history.items[i];
        const int64_t at_ms =
            MIN_OF(row->triggered_ms ? row->triggered_ms : history_time_ms(row), view.item->until_ms);
        if (!row->run_count || at_ms <= since_ms || row->incarnation != of->incarnation ||
            row->key.schedule_version != of->schedule_version || row->key.trigger != of->trigger ||
            run_kind_of_key(&row->key) != RUN_EVENT)
            continue;
        // The local disk reaches further back than the page
        was_present |= node_id_equal(&row->key.target, &api->self->id) && at_ms >= inquiry->page_ms &&
                       at_ms < view.item->until_ms;
        add_dependent_task(&collection, &row->key.cause,
                           (struct inquiry_cause){.root = row->root, .at_ms = at_ms},
                           find_share(&collection, &row->root));
    }
    if (has_more && !was_present && inquiry->page_ms > since_ms)
        return INQUIRY_ASK;
    return answer->unreachable_count ? INQUIRY_WAIT : INQUIRY_SETTLED;
}

const struct inquiry_rule LOST_TASKS_RULE = {ask, judge, .parallel_count = 1, .wait_min_ms = RETIRED_NEXT_MS,
                                             .wait_max_ms = EVIDENCE_WAIT_MS};
