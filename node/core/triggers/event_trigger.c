#include "node/core/triggers/event_trigger.h"

#include "crdt/directory_node.h"
#include "crdt/event_set.h"
#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "node/core/job/jobs.h"
#include "node/core/job/open_occurrences.h"
#include "node/core/scheduler/blackout_skip.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/scheduler/suspension_skips.h"
#include "node/core/state/self.h"
#include "node/core/triggers/dropped_causes.h"
#include "node/core/triggers/sources/custom_events.h"
#include "node/core/triggers/sources/event_throttle.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "node/ledger/attempts_and_outcomes.h"
#include "proto/base/ids.h"
#include "proto/base/name_validation.h"
#include "proto/reason/reason.h"
#include "proto/record/authority_records.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"

#include <stdlib.h>
#include <string.h>

enum {
    // How long each node of a `spread: all` job waits for another gateway's copy of a delivery, so that all
    // nodes choose the same one
    COPY_WAIT_MS = 2000,
    EXPIRED_MS = 120 * 1000, // an event that expired longer ago than this is kept only for its delivery id
};

// --- matching events to a trigger ---

static bool is_from(const struct self *self, const struct definition *definition,
                    const struct definition_trigger *trigger, const struct event_set_item *item)
{
    if (!item->is_from_node)
        return trigger->from != DEFINITION_FROM_NODES;
    const struct directory_node *node = directory_find(&self->directory, &item->signer);
    return trigger->from != DEFINITION_FROM_OPERATORS && node &&
           directory_node_fires(node, definition, trigger);
}

static bool is_from_gateway(const struct self *self, const struct definition *definition,
                            const struct definition_trigger *trigger, const struct event_set_item *item)
{
    return item->is_webhook && directory_node_delivers(directory_find(&self->directory, &item->signer),
                                                       item->name, definition, trigger);
}

// Returns true if a gateway accepted the same delivery earlier. Two gateways both accept one if neither has
// the other's event yet.
static bool is_repetition(const struct self *self, const struct definition *definition,
                          const struct definition_trigger *trigger, const struct event_set_item *item)
{
    for (const struct event_set_item *copy = item->next_copy; copy != item; copy = copy->next_copy) {
        const bool is_earlier = copy->stamp != item->stamp
                                    ? copy->stamp < item->stamp
                                    : id_compare(&copy->id, &item->id, sizeof item->id) < 0;
        if (is_earlier && is_from_gateway(self, definition, trigger, copy))
            return true;
    }
    return false;
}

// Returns true if a later copy of the delivery arrived first and has a run, or if an earlier one may still
// arrive.
static bool yields_to_copy(struct schedule *schedule, const struct job *job, uint16_t trigger,
                           const struct event_set_item *item)
{
    if (!item->is_webhook || hash_is_zero(&item->delivery))
        return false;
    for (const struct event_set_item *copy = item->next_copy; copy != item; copy = copy->next_copy)
        if (copy->is_webhook && cause_is_known(schedule->sources, job, trigger, &copy->id.hash))
            return true;
    const int64_t wait_ms = stamp_wall_ms(item->stamp) + COPY_WAIT_MS - schedule->self->wall_ms;
    if (wait_ms <= 0 || !job->spec.is_per_node ||
        !strchr(jobs_definition(schedule->jobs, job)->webhook.gateways, ','))
        return false;
    sources_check_at(schedule->sources, schedule->self->now_ms + (uint64_t)wait_ms);
    return true;
}

bool event_trigger_matches(const struct self *self, const struct definition *definition,
                           const struct definition_trigger *trigger, const struct event_set_item *event)
{
    if (event->is_webhook)
        return event->expires_ms > self->wall_ms - EXPIRED_MS &&
               is_from_gateway(self, definition, trigger, event) &&
               !is_repetition(self, definition, trigger, event);
    return !event->is_denied && name_glob(trigger->name, event->name) &&
           is_from(self, definition, trigger, event);
}

static bool matches_event(const struct schedule *schedule, const struct job *job, uint16_t index,
                          const struct event_set_item *item)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    const struct definition_trigger *trigger = &definition->triggers[index];
    return item->stamp > job->spec.since && item->expires_ms > schedule->self->wall_ms &&
           event_trigger_matches(schedule->self, definition, trigger, item) &&
           stamp_wall_ms(item->stamp) >= cause_earliest_ms(schedule->jobs, job);
}

// Builds the throttling rules from the trigger's settings, its last start and its number of recent starts.
static struct event_throttle_rules rules_of(const struct schedule *schedule, const struct job *job,
                                            uint16_t index)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    const struct definition_trigger *trigger = &definition->triggers[index];
    struct event_throttle_rules rules = {
        .quiet_ms = trigger->quiet_ms, .throttle_ms = trigger->throttle_ms, .last_ms = INT64_MIN};
    size_t max = definition_rate(definition, trigger);
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (!cause_is_of(job, due, index))
            continue;
        const struct event_set_item *item = event_set_find(&schedule->self->events, &due->key.cause);
        rules.last_ms =
            MAX_OF(rules.last_ms, item ? stamp_wall_ms(item->stamp) : attempts_first_claimed_ms(due));
    }
    rules.budget = max - MIN_OF(cause_count_recent(schedule->sources, job, index), max);
    return rules;
}

struct matches {                          // the events that match one trigger in one scan
    const struct event_set_item **events; // owned
    struct event_throttle_item *items;    // owned
    size_t count;
    int64_t next_ms; // wall time at which a waiting event may start, or INT64_MAX if none waits
};

static void matches_deinit(struct matches *found)
{
    free(found->events);
    free(found->items);
}

// Collects the matching events and decides for each whether it starts, waits or is dropped.
static void collect_matches(struct schedule *schedule, struct job *job, uint16_t trigger, struct matches *ret)
{
    const struct event_set *set = &schedule->self->events;
    ret->events = base_alloc(set->count + 1, sizeof *ret->events);
    ret->items = base_alloc(set->count + 1, sizeof *ret->items);
    ret->count = 0;
    for (size_t i = 0; i < set->count; i++) {
        const struct event_set_item *item = set->items[i];
        if (!matches_event(schedule, job, trigger, item) || yields_to_copy(schedule, job, trigger, item) ||
            blackout_skip_check(schedule, job, trigger, stamp_wall_ms(item->stamp)))
            continue;
        ret->events[ret->count] = item;
        ret->items[ret->count++] = (struct event_throttle_item){
            .at_ms = stamp_wall_ms(item->stamp),
            .is_started = cause_is_known(schedule->sources, job, trigger, &item->id.hash)};
    }
    const struct event_throttle_rules rules = rules_of(schedule, job, trigger);
    ret->next_ms = event_throttle_decide(ret->items, ret->count, &rules, schedule->self->wall_ms);
}

// Returns true if the event may have been handled by a node whose records we lack (job/evidence.h).
static bool is_in_doubt(struct schedule *schedule, struct job *job, uint16_t trigger,
                        const struct event_set_item *event)
{
    const struct attempts_key key = cause_key(schedule->sources, job, trigger, &event->id.hash);
    return open_hold_cause(schedule->jobs, job, &key, stamp_wall_ms(event->stamp), event->expires_ms);
}

static bool is_expiring(const struct schedule *schedule, const struct event_set_item *event)
{
    return event->expires_ms <= schedule->self->wall_ms + (int64_t)CUSTOM_EVENTS_LAST_MS;
}

// Returns true if the event will never start a run: it was throttled, or it is about to expire while still
// waiting for the hourly limit.
static bool is_dropped(const struct schedule *schedule, const struct matches *found, size_t index)
{
    enum event_throttle decision = found->items[index].decision;
    return decision == EVENT_THROTTLE_THROTTLED ||
           (decision == EVENT_THROTTLE_CAPPED && is_expiring(schedule, found->events[index]));
}

static void record_dropped(struct schedule *schedule, struct job *job, uint16_t trigger,
                           const struct matches *found)
{
    const int64_t counted_ms = dropped_until_ms(&job->triggers[trigger]);
    for (size_t i = 0; i < found->count; i++)
        if (found->items[i].at_ms > counted_ms && is_dropped(schedule, found, i))
            dropped_add(schedule, job, trigger, found->items[i].at_ms);
    dropped_flush(schedule, job, trigger);
}

// Sets or clears the job's warning that events are waiting for the hourly limit.
static void report_capped(struct schedule *schedule, struct job *job, uint16_t trigger,
                          const struct matches *found)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    const struct definition_trigger *settings = &definition->triggers[trigger];
    struct reason reason = {0};
    bool is_capped = false;
    for (size_t i = 0; i < found->count; i++)
        is_capped |= found->items[i].decision == EVENT_THROTTLE_CAPPED;
    if (is_capped)
        reason = reason_make(REASON_EVENTS_QUEUED, definition_rate(definition, settings), settings->name);
    dropped_report_waiting(schedule, job, trigger, reason.packed);
}

// While the job cannot run, records an outcome for each event that is about to expire without having started
// a run. The other events keep waiting.
static void close_blocked(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    CLEANUP(matches_deinit) struct matches found = {0};
    if (!schedule->self->events.count || !suspension_may_settle(schedule, job) ||
        schedule_can_claim(schedule, job))
        return;
    collect_matches(schedule, job, trigger, &found);
    for (size_t i = 0; i < found.count; i++) {
        const struct attempts_key key = cause_key(schedule->sources, job, trigger, &found.events[i]->id.hash);
        enum event_throttle decision = found.items[i].decision;
        if ((decision == EVENT_THROTTLE_STARTS || decision == EVENT_THROTTLE_WAITS) &&
            is_expiring(schedule, found.events[i]) && !is_in_doubt(schedule, job, trigger, found.events[i]))
            schedule_close(schedule, job, &key, job->suspension->status, job->suspension->reason);
    }
}

// Keeps the runs of unexpired events in memory, so that those events do not fire the trigger again.
static void keep_runs(const struct schedule *schedule, struct job *job)
{
    for (size_t i = 0; i < job->attempts.count && !job->attempts.items[i].key.due_ms; i++) {
        struct attempts_row *due = &job->attempts.items[i];
        const struct event_set_item *event =
            due->needed_ms ? NULL : event_set_find(&schedule->self->events, &due->key.cause);
        if (event)
            due->needed_ms = event->expires_ms;
    }
}

void event_trigger_scan(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    CLEANUP(matches_deinit) struct matches found = {0};
    struct trigger_state *state = &job->triggers[trigger];
    schedule->sources->custom_events.checked_ms = schedule->self->now_ms;
    keep_runs(schedule, job);
    close_blocked(schedule, job, trigger);
    if (dropped_leave_to_owner(schedule, job, trigger))
        return;
    dropped_clear_waiting(state);
    if (!schedule->self->events.count && !state->warning && !dropped_is_unwritten(state))
        return;
    collect_matches(schedule, job, trigger, &found);
    if (found.next_ms != INT64_MAX)
        sources_check_at(schedule->sources,
                         schedule->self->now_ms + (uint64_t)(found.next_ms - schedule->self->wall_ms) + 1);
    record_dropped(schedule, job, trigger, &found);
    report_capped(schedule, job, trigger, &found);
    for (size_t i = 0; i < found.count; i++) {
        const enum event_throttle decision = found.items[i].decision;
        bool is_waiting = decision == EVENT_THROTTLE_WAITS ||
                          (decision == EVENT_THROTTLE_CAPPED && !is_dropped(schedule, &found, i));
        if (decision == EVENT_THROTTLE_STARTS && !is_in_doubt(schedule, job, trigger, found.events[i]))
            is_waiting = !schedule_fire(schedule, job, trigger, &found.events[i]->id.hash);
        if (is_waiting)
            dropped_add_waiting(state, &found.events[i]->id.hash, found.items[i].at_ms);
    }
}
