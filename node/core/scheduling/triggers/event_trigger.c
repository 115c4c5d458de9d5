#include "node/core/scheduling/triggers/event_trigger.h"

#include "crdt/directory_node.h"
#include "crdt/event_match.h"
#include "crdt/event_set.h"
#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/custom_events.h"
#include "node/core/jobs/causes/pinned_share.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/blackout_state.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/scheduling/backlog/backlog_admission.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/triggers/delivery_runs.h"
#include "node/ledger/attempt_table.h"
#include "proto/base/ids.h"
#include "proto/reason/reason.h"
#include "proto/record/authority_records.h"
#include "proto/record/change_records.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"

// --- matching events to a trigger ---

// Returns true if a gateway accepted the same delivery earlier. Two gateways both accept one if neither has
// the other's event yet.
static bool is_repetition(const struct self *self, const struct definition *definition,
                          const struct definition_trigger *trigger, const struct event_set_item *item)
{
    for (const struct event_set_item *copy = item->next_copy; copy != item; copy = copy->next_copy) {
        const bool is_earlier = copy->stamp != item->stamp
                                    ? copy->stamp < item->stamp
                                    : id_compare(&copy->id, &item->id, sizeof item->id) < 0;
        if (is_earlier && copy->is_webhook && event_fires(&self->directory, definition, trigger, copy))
            return true;
    }
    return false;
}

bool event_trigger_matches(const struct self *self, const struct definition *definition,
                           const struct definition_trigger *trigger, const struct event_set_item *event)
{
    return event_fires(&self->directory, definition, trigger, event) &&
           !(event->is_webhook && is_repetition(self, definition, trigger, event));
}

static bool matches_event(const struct schedule *schedule, const struct job *job, uint16_t index,
                          const struct event_set_item *item)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    const struct definition_trigger *trigger = trigger_by_number(definition, index);
    return item->stamp > jobs_since(job, index) && item->expires_ms > schedule->self->wall_ms &&
           event_trigger_matches(schedule->self, definition, trigger, item) &&
           cause_reaches_node(schedule->jobs, job, stamp_wall_ms(item->stamp));
}

// --- listing events ---

bool event_trigger_is_debounced(const struct jobs *jobs, const struct job *job, uint16_t index,
                                const struct event_set_item *event, int64_t valid_ms)
{
    const struct event_set *set = &jobs->self->events;
    const struct definition *definition = jobs_definition(jobs, job);
    const struct definition_trigger *trigger = trigger_by_number(definition, index);
    CLEANUP(run_version_deinit) struct run_version former = {0};
    uint64_t quiet_ms = trigger->quiet_ms;
    if (event->stamp < definition->relaxed_since &&
        run_version_init_at(&former, jobs, job, stamp_wall_ms(event->stamp)))
        quiet_ms = MAX_OF(quiet_ms, trigger_by_number(former.definition, index)->quiet_ms);
    // The search goes forward, so that those of all events together pass each event once.
    for (size_t i = quiet_ms ? event_set_index_after(set, event) : set->count; i < set->count; i++) {
        const struct event_set_item *later = set->items[i];
        const int64_t at_ms = stamp_wall_ms(later->stamp);
        if (at_ms - stamp_wall_ms(event->stamp) > (int64_t)quiet_ms)
            break;
        if (later->expires_ms > valid_ms && event_trigger_matches(jobs->self, definition, trigger, later) &&
            !blackout_reason(job, index, at_ms))
            return true;
    }
    return false;
}

static bool is_due(struct schedule *schedule, const struct job *job, const struct backlog_row *row)
{
    const struct event_set_item *event = event_set_find(&schedule->self->events, &row->key.cause);
    const uint16_t trigger = row->key.trigger;
    if (!event || event->expires_ms <= schedule->self->wall_ms ||
        !jobs_find_trigger(job, row->key.schedule_version, row->key.trigger) ||
        cause_trigger_kind(schedule->sources, job, trigger) != DEFINITION_EVENT)
        return true; // it still needs an outcome
    // A later copy of the delivery may have arrived first
    for (const struct event_set_item *copy = event->next_copy; copy != event; copy = copy->next_copy)
        if (event->is_webhook && copy->is_webhook &&
            cause_is_known(schedule->sources, job, trigger, &copy->id.hash))
            return false;
    return matches_event(schedule, job, trigger, event) &&
           (blackout_reason(job, trigger, stamp_wall_ms(event->stamp)) || // which then decides
            !event_trigger_is_debounced(schedule->jobs, job, trigger, event, schedule->self->wall_ms));
}

const struct backlog_source EVENT_TRIGGER_SOURCE = {.is_paced = true, .is_due = is_due};

static void list_event(struct schedule *schedule, struct job *job, const struct event_set_item *event)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    for (uint16_t i = 0; i < job->trigger_count; i++) {
        if (trigger_by_number(definition, i)->kind != DEFINITION_EVENT ||
            !matches_event(schedule, job, i, event))
            continue;
        const int64_t start_ms =
            delivery_runs_start_ms(definition, trigger_by_number(definition, i), event->stamp,
                                   event->is_webhook && event->has_delivery);
        backlog_add(&schedule->backlogs, job,
                    (struct backlog_row){.kind = BACKLOG_EVENT,
                                         .key = cause_key(schedule->sources, job, i, &event->id.hash),
                                         .stamp = event->stamp,
                                         .not_before_ms = start_ms,
                                         .expires_ms = event->expires_ms,
                                         .expired = REASON_CONST(CAUSE_EXPIRED)});
    }
}

void event_trigger_list(struct schedule *schedule, struct job *job)
{
    for (size_t i = 0; i < schedule->self->events.count; i++)
        list_event(schedule, job, schedule->self->events.items[i]);
}

static bool is_kept_trigger(const struct definition *present, const struct definition *job, size_t position)
{
    const struct trigger_id id = trigger_id_at(job, position), old_id = trigger_id_of(present, id.number);
    const struct definition_trigger *old = trigger_by_number(present, id.number);
    return old->kind == DEFINITION_EVENT && old_id.schedule_version == id.schedule_version &&
           old_id.since <= id.since && strcmp(old->name, job->triggers[position].name) == 0;
}

uint32_t event_trigger_find_backdated(const struct self *self, const struct definition *job)
{
    struct table_job *row = table_find_job(&self->table, job->namespace_name, job->name);
    const struct definition *present =
        row && row->incarnation == job->incarnation ? table_definition(&self->table, row) : NULL;
    const uint64_t newest = self->events.count ? self->events.items[self->events.count - 1]->stamp : 0;
    uint32_t positions = 0;
    for (size_t i = 0; i < job->trigger_count; i++)
        if (job->triggers[i].kind == DEFINITION_EVENT && trigger_id_at(job, i).since < newest &&
            !(present && is_kept_trigger(present, job, i)))
            positions |= 1U << i;
    return positions;
}

uint64_t event_trigger_count_backdated(const struct self *self, const struct definition *job,
                                       uint32_t positions)
{
    uint64_t count = 0;
    for (size_t k = 0; k < job->trigger_count; k++) {
        if (!(positions >> k & 1))
            continue;
        const char *pattern = job->triggers[k].name;
        const size_t literal_size = strcspn(pattern, "*?");
        const uint64_t since = trigger_id_at(job, k).since;
        for (size_t i = self->events.count; i-- && self->events.items[i]->stamp > since;)
            count +=
                strncmp(pattern, self->events.items[i]->name, literal_size + !pattern[literal_size]) == 0;
    }
    return count;
}

// --- the index of listeners ---

const struct name_index *event_trigger_listeners(struct schedule *schedule)
{
    struct custom_events *events = &schedule->sources->custom_events;
    const struct jobs *jobs = schedule->jobs;
    if (!events->is_index_stale)
        return &events->index;
    name_index_deinit(&events->index);
    JOBS_FOR_EACH (i, jobs) {
        const struct job *job = jobs->items[i];
        const struct definition *definition = job->spec.has_event_trigger ? jobs_definition(jobs, job) : NULL;
        for (size_t k = 0; definition && k < definition->trigger_count; k++)
            if (definition->triggers[k].kind == DEFINITION_EVENT)
                name_index_add(&events->index, definition->triggers[k].name, job->index);
    }
    name_index_sort(&events->index);
    events->is_index_stale = false;
    return &events->index;
}

// Returns true if the event would add to what fills its signer's share of the disk.
static bool feeds_full_job(struct schedule *schedule, const struct envelope *envelope)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct event_record event;
    char name[NAME_JOB_SIZE];
    if (!backlog_share_has_limits(&schedule->backlogs, &envelope->signer) ||
        event_record_decode(envelope->body, &arena, &event))
        return false;
    name_join_job(event.namespace_name, event.name, name);
    NAME_INDEX_FOR_EACH (k, event_trigger_listeners(schedule), name) {
        const struct job *job = schedule->jobs->by_index[k];
        if (node_id_equal(&job->spec.signer, &envelope->signer) &&
            backlog_share_reaches(&schedule->backlogs, job, BACKLOG_SHARE_USED_UP))
            return true;
    }
    name_join_job(event.namespace_name, "", name);
    return pinned_share_reaches(&schedule->backlogs, &envelope->signer, name, BACKLOG_SHARE_USED_UP);
}

int event_trigger_add(struct schedule *schedule, const struct envelope *envelope, enum ingest_origin origin,
                      struct ingest_result *result)
{
    struct self *self = schedule->self;
    if (origin == INGEST_CLIENT &&
        table_shares_must_wait(&self->table.shares, &self->authority, &envelope->signer, NULL)) {
        result->text = SHARE_PACE.refusal;
        return INGEST_REFUSED;
    }
    if (origin == INGEST_CLIENT && feeds_full_job(schedule, envelope)) {
        result->text = SHARE_BACKLOG.refusal;
        return INGEST_REFUSED;
    }
    const int outcome = custom_events_add(schedule->sources, envelope->raw, origin, result);
    const struct event_set_item *event =
        !outcome && origin == INGEST_CLIENT ? event_set_find(&self->events, &result->id.hash) : NULL;
    if (event && !event->is_webhook)
        NAME_INDEX_FOR_EACH (k, event_trigger_listeners(schedule), event->name)
            if (node_id_equal(&schedule->jobs->by_index[k]->spec.signer, &envelope->signer))
                table_shares_add_runs(&self->table.shares, &self->authority, &envelope->signer, 1);
    return outcome;
}

static void notify(struct schedule *schedule, struct job *job, const struct event_set_item *event)
{
    JOBS_WORK_ON(schedule->jobs, job);
    if (job && backlog_is_responsible(job))
        list_event(schedule, job, event);
}

void event_trigger_list_arrived(struct schedule *schedule)
{
    struct custom_events *events = &schedule->sources->custom_events;
    for (size_t i = 0; i < events->arrived_count; i++) {
        const struct event_set_item *event = event_set_find(&schedule->self->events, &events->arrived[i]);
        if (event && event->is_webhook) // it bears the name of its job
            notify(schedule, jobs_find(schedule->jobs, event->name), event);
        else if (event)
            NAME_INDEX_FOR_EACH (k, event_trigger_listeners(schedule), event->name)
                notify(schedule, schedule->jobs->by_index[k], event);
    }
    events->arrived_count = 0;
}
