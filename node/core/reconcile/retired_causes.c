#include "node/core/reconcile/retired_causes.h"
#include "node/core/backlog/backlog.h"
#include "node/core/membership/fleet_membership.h"

#include "crdt/directory_node.h"
#include "crdt/event_set.h"
#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "node/calendar/due_times.h"
#include "node/calendar/join_window.h"
#include "node/calendar/trigger_error.h"
#include "node/core/ingest/ingest.h"
#include "node/core/job/jobs.h"
#include "node/core/reconcile/retired_schedules.h"
#include "node/core/state/self.h"
#include "node/core/triggers/event_trigger.h"
#include "node/core/triggers/sources/event_throttle.h"
#include "node/core/triggers/sources/job_completions.h"
#include "node/core/triggers/sources/local_cause.h"
#include "node/core/triggers/sources/member_events.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "node/core/triggers/triggers.h"
#include "node/ledger/history_display_rows.h"
#include "proto/base/sorted_array.h"
#include "proto/record/definition.h"

#define DAY_MS (24 * 3600 * 1000LL)
// Time for which a cause stays listed after its source is gone. It covers the wait for offline nodes.
#define KEEP_MS (2LL * EVIDENCE_WAIT_MS)

struct collection { // one trigger whose causes are being collected
    struct ingest *ingest;
    struct retired_item *item;
    const struct job *former;
    const struct definition_trigger *trigger;
    uint16_t index;
};

static int compare_with_key(const void *element, const void *key)
{
    return attempts_key_compare(&((const struct retired_cause *)element)->key, key);
}

static bool is_in_schedule(const struct retired_item *item, int64_t at_ms)
{
    return at_ms > item->since_ms && at_ms <= item->until_ms;
}

static bool is_in_memory(const struct ingest *ingest, const struct retired_item *item,
                         const struct attempts_key *key)
{
    const struct job *job = jobs_find(ingest->jobs, item->job);
    return job && job->incarnation == item->incarnation && attempts_is_known(&job->attempts, key);
}

bool retired_causes_may_be_waiting(const struct ingest *ingest, const struct retired_item *item)
{
    const struct job *job = jobs_find(ingest->jobs, item->job);
    if (!job || !job->row || job->incarnation != item->incarnation)
        return false;
    for (size_t i = 0;
         !item->is_per_node && job->ownership.role != OWNER_STATE_OWNER && i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        const struct attempt *open = due->skip ? NULL : attempts_open_attempt(due);
        if (open && attempts_is_event(&due->key) && due->key.schedule_version == item->schedule_version &&
            (fleet_is_offline(ingest->fleet, &open->epoch.node) ||
             evidence_is_delivering(ingest->jobs, &open->epoch.node)))
            return true;
    }
    return backlog_has_schedule(job, item->schedule_version);
}

void retired_causes_add(struct ingest *ingest, struct retired_item *item, struct retired_cause cause)
{
    struct retired_causes *causes = &item->causes;
    size_t at;
    cause.forget_ms = MAX_OF(cause.forget_ms, ingest->self->wall_ms) + KEEP_MS;
    if (!sorted_find(SORTED(causes->items, causes->count, compare_with_key), &cause.key, &at))
        *SORTED_INSERT(causes->items, causes->count, causes->capacity, at) = cause;
    causes->items[at].is_settled |= is_in_memory(ingest, item, &cause.key);
}

static void add_cause(const struct collection *of, const struct hash *id, struct retired_cause cause)
{
    cause.key = cause_key(of->ingest->sources, of->former, of->index, id);
    retired_causes_add(of->ingest, of->item, cause);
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
    AUTO_FREE struct event_throttle_item *items = base_alloc(set->count + 1, sizeof *items);
    size_t count = 0;
    for (size_t i = 0; i < set->count; i++) {
        const struct event_set_item *event = set->items[i];
        if (event->stamp <= of->former->former->since || stamp_wall_ms(event->stamp) < of->item->since_ms ||
            stamp_wall_ms(event->stamp) > of->item->until_ms || is_of_successor(of, event) ||
            !event_trigger_matches(of->ingest->self, of->former->former, of->trigger, event))
            continue;
        const struct attempts_key key =
            cause_key(of->ingest->sources, of->former, of->index, &event->id.hash);
        events[count] = event;
        items[count++] = (struct event_throttle_item){.at_ms = stamp_wall_ms(event->stamp),
                                                      .is_started = is_in_memory(of->ingest, of->item, &key)};
    }
    const struct event_throttle_rules rules = {of->trigger->quiet_ms, of->trigger->throttle_ms, INT64_MIN,
                                               SIZE_MAX};
    (void)event_throttle_decide(items, count, &rules, INT64_MAX);
    for (size_t i = 0; i < count; i++)
        add_cause(of, &events[i]->id.hash,
                  (struct retired_cause){.root = {.time_ms = items[i].at_ms, .cause = events[i]->id.hash},
                                         .at_ms = items[i].at_ms,
                                         .forget_ms = events[i]->expires_ms,
                                         .is_throttled = items[i].decision == EVENT_THROTTLE_THROTTLED,
                                         .is_settled = items[i].decision == EVENT_THROTTLE_ABSORBED});
}

static void collect_members(const struct collection *of)
{
    const struct member_events *events = &of->ingest->sources->member_events;
    for (size_t i = 0; i < events->change_count; i++) {
        const struct member_events_change *change = &events->changes[i];
        if (is_in_schedule(of->item, change->at_ms) &&
            triggers_matches_member(of->ingest->self, of->former->former, of->trigger, change))
            add_cause(of, &change->cause,
                      (struct retired_cause){.root.cause = change->cause, .at_ms = change->at_ms});
    }
}

static void collect_upstream(const struct collection *of, const struct zone *zone)
{
    CLEANUP(completions_view_deinit) struct completions_view view = {0};
    struct trigger *window = NULL;
    struct trigger_error error;
    if (window_is_set(of->trigger) && window_compile(of->former->former, of->trigger, zone, &window, &error))
        return;
    const struct upstream_trigger upstream = {of->item->job, of->trigger, of->index, window,
                                              of->item->since_ms};
    completions_view_init(&view, of->ingest->sources, of->former);
    for (size_t i = 0; i < view.count; i++) {
        struct completions_found found;
        const struct upstream_result *result = &view.results[i];
        if (!view.items[i]->is_recalled && is_in_schedule(of->item, result->ended_ms) &&
            completions_find(&upstream, &view, i, &found) &&
            completions_last_end_ms(&view, &found) == result->ended_ms)
            add_cause(of, &found.cause,
                      (struct retired_cause){.root = upstream_key_of(&upstream, result).root,
                                             .at_ms = result->ended_ms});
    }
    trigger_free(window);
}

bool retired_causes_is_join_continued(const struct ingest *ingest, const struct job *former, uint16_t trigger)
{
    const struct job *job = jobs_find(ingest->jobs, former->name);
    return job && job->row && trigger < job->trigger_count &&
           stored_joins_id(ingest->sources, job, trigger) ==
               stored_joins_id(ingest->sources, former, trigger);
}

static void collect_open_keys(const struct collection *of)
{
    const struct stored_joins *stored = &of->ingest->sources->stored_joins;
    const uint64_t id = stored_joins_id(of->ingest->sources, of->former, of->index);
    const size_t count =
        retired_causes_is_join_continued(of->ingest, of->former, of->index) ? 0 : stored->count;
    for (size_t i = 0; i < count; i++) {
        const struct stored_joins_key *key = &stored->keys[i];
        if (key->join == id && key->schedule_version == of->item->schedule_version)
            add_cause(of, &key->cause,
                      (struct retired_cause){
                          .root = key->root, .at_ms = of->item->until_ms, .opened_ms = of->item->until_ms});
    }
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

// A node that was cut off brings its events along for as long as they are valid. Upstream results and member
// changes are of interest only when they are fresh.
static int64_t arrival_until_ms(const struct retired_item *item, enum definition_trigger_kind kind)
{
    if (kind == DEFINITION_EVENT)
        return item->until_ms + RETIRED_DAYS * DAY_MS;
    return kind == DEFINITION_AFTER || kind == DEFINITION_MEMBER ? item->until_ms + COMPLETIONS_WINDOW_MS : 0;
}

int64_t retired_causes_until_ms(const struct retired_item *item, const struct job *former)
{
    int64_t until_ms = 0;
    for (size_t i = 0; i < item->trigger_count; i++)
        until_ms = MAX_OF(until_ms, arrival_until_ms(item, former->former->triggers[i].kind));
    return until_ms;
}

void retired_causes_collect(struct ingest *ingest, struct retired_item *item, const struct job *former,
                            const struct zone *zone)
{
    struct retired_causes *causes = &item->causes;
    size_t kept = 0;
    for (size_t i = 0; i < causes->count; i++)
        if (causes->items[i].forget_ms > ingest->self->wall_ms)
            causes->items[kept++] = causes->items[i];
    causes->count = kept;
    for (uint16_t i = 0; i < item->trigger_count; i++) {
        const struct collection of = {ingest, item, former, &former->former->triggers[i], i};
        if (item->has_upstream && !item->is_collected && !item->is_closed[i])
            item->was_missed |= awaits_own_task(&of) && has_lost_tasks(&of);
        if (of.trigger->kind == DEFINITION_AFTER && of.trigger->all)
            collect_open_keys(&of);
        if (of.trigger->kind == DEFINITION_EVENT)
            collect_events(&of);
        else if (item->is_collected && ingest->self->wall_ms > arrival_until_ms(item, of.trigger->kind))
            continue;
        else if (of.trigger->kind == DEFINITION_MEMBER)
            collect_members(&of);
        else if (of.trigger->kind == DEFINITION_AFTER)
            collect_upstream(&of, zone);
    }
    item->is_collected = true;
}

void retired_causes_collect_missed(struct ingest *ingest, struct retired_item *item, const struct job *former,
                                   const struct history *history)
{
    const struct directory_node *self = directory_find(&ingest->self->directory, &ingest->self->id);
    int64_t since_ms = MAX_OF(item->since_ms, item->until_ms - RETIRED_MISSED_MS);
    since_ms = MAX_OF(since_ms, stamp_wall_ms(former->former->nodes_since));
    since_ms = MAX_OF(since_ms, self ? directory_node_joined_ms(self) : 0);
    for (uint16_t i = 0; i < item->trigger_count; i++) {
        const struct collection of = {ingest, item, former, &former->former->triggers[i], i};
        const size_t count = has_lost_tasks(&of) ? history->count : 0;
        for (size_t k = 0; k < count; k++) {
            const struct history_item *row = &history->items[k];
            const int64_t at_ms =
                MIN_OF(row->triggered_ms ? row->triggered_ms : history_time_ms(row), item->until_ms);
            if (row->run_count && at_ms > since_ms && row->incarnation == item->incarnation &&
                row->key.schedule_version == item->schedule_version && row->key.trigger == i &&
                attempts_is_event(&row->key) && hash_is_zero(&row->root.request))
                add_cause(&of, &row->key.cause, (struct retired_cause){.root = row->root, .at_ms = at_ms});
        }
    }
}

int64_t retired_causes_known_since_ms(const struct ingest *ingest, const char *job,
                                      const struct history *history, size_t limit)
{
    const struct jobs_retention retention = jobs_retention(ingest->jobs, job);
    int64_t oldest_ms = INT64_MAX;
    if ((!retention.keep_runs || history->count < retention.keep_runs) && (!limit || history->count < limit))
        return retention.since_ms;
    for (size_t i = 0; i < history->count; i++)
        oldest_ms = MIN_OF(oldest_ms, history_time_ms(&history->items[i]));
    return MAX_OF(retention.since_ms, oldest_ms);
}

// Returns the wall time since which the cause may have a record.
static int64_t first_ms_of(const struct retired_cause *cause)
{
    return cause->opened_ms ? cause->opened_ms : cause->at_ms;
}

// Returns true if the row is the cause's run on any node, or a skip record with a count that covers its time.
static bool is_about(const struct history_item *row, const struct retired_cause *cause)
{
    if (cause->opened_ms) // a join's key outlasts schedules, and no count includes it while it is open
        return row->key.trigger == cause->key.trigger && hash_equal(&row->key.cause, &cause->key.cause) &&
               (row->run_count || !attempts_is_provisional(row->reason) ||
                row->key.schedule_version == cause->key.schedule_version);
    return row->key.schedule_version == cause->key.schedule_version &&
           row->key.trigger == cause->key.trigger &&
           (hash_is_zero(&row->key.cause)
                ? row->key.due_ms <= cause->at_ms && cause->at_ms <= row->last_due_ms
                : hash_equal(&row->key.cause, &cause->key.cause));
}

void retired_causes_match(struct ingest *ingest, struct retired_item *item, const struct history *history,
                          bool is_complete)
{
    const int64_t since_ms = retired_causes_known_since_ms(ingest, item->job, history, 0);
    for (size_t i = 0; i < item->causes.count; i++) {
        struct retired_cause *cause = &item->causes.items[i];
        bool is_seen = false;
        for (size_t k = 0; k < history->count && !cause->is_settled; k++) {
            const struct history_item *row = &history->items[k];
            if (row->incarnation != item->incarnation || !is_about(row, cause))
                continue;
            is_seen = true;
            cause->is_settled = !item->is_per_node || node_id_equal(&row->key.target, &cause->key.target);
        }
        // If the schedule's end is unknown, only another node's task shows that it was still in force
        cause->is_settled |=
            first_ms_of(cause) < since_ms || (is_complete && item->is_end_unknown && !is_seen);
    }
}

int64_t retired_causes_first_ms(const struct retired_causes *causes)
{
    int64_t first_ms = INT64_MAX;
    for (size_t i = 0; i < causes->count; i++)
        if (!causes->items[i].is_settled)
            first_ms = MIN_OF(first_ms, first_ms_of(&causes->items[i]));
    return first_ms;
}
