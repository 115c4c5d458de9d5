#include "node/core/jobs/causes/custom_events.h"

#include "crdt/authority_log.h"
#include "crdt/event_set.h"
#include "node/core/effect.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/jobs.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/time_units.h"

#include <stdlib.h>

static struct event_set_trust trust_of(const struct trigger_sources *sources)
{
    return (struct event_set_trust){&sources->self->authority, &sources->self->directory,
                                    &sources->self->table};
}

static void drop_from_disk(struct trigger_sources *sources)
{
    for (struct record_id dropped; event_set_pop_dropped(&sources->self->events, &dropped);) {
        const struct effect_write write = {
            .kind = EFFECT_WRITE_RECORD_DROP, .class = EFFECT_WRITE_MUST, .record = dropped.hash};
        outbox_write(&sources->self->outbox, &write);
    }
}

static void warn_full(struct trigger_sources *sources)
{
    struct custom_events *events = &sources->custom_events;
    if (events->warned_ms && sources->self->now_ms - events->warned_ms < CUSTOM_EVENTS_REPORT_MS)
        return;
    events->warned_ms = sources->self->now_ms;
    outbox_notice(&sources->self->outbox, EFFECT_WARNING,
                  "too many unexpired events (%zu); rejecting new events from the busiest sender",
                  sources->self->events.count);
}

// Returns true if a node of version 1.0 would drop the event. Those count all webhooks of a gateway as one
// signer, and all classes together.
static bool is_too_many_for_old_nodes(const struct trigger_sources *sources, struct bytes record)
{
    const struct event_set *set = &sources->self->events;
    struct envelope envelope;
    size_t own_count = 0, count = 0;
    if (set->count < EVENT_SET_SIGNER_COUNT_MAX || envelope_parse(record, &envelope))
        return false;
    for (size_t i = 0; i < set->count; i++) {
        own_count += node_id_equal(&set->items[i]->signer, &envelope.signer);
        count += !set->items[i]->is_from_worker;
    }
    if (own_count < EVENT_SET_SIGNER_COUNT_MAX && count < LIMIT_EVENT_COUNT_MAX)
        return false;
    for (const struct directory_node *node = NULL; (node = directory_next(&sources->self->directory, node));)
        if (fleet_lacks_feature(sources->fleet, &node->id, FEATURES_FAIR_SHARES) &&
            fleet_is_counted(sources->fleet, &node->id))
            return true;
    return false;
}

int custom_events_add(struct trigger_sources *sources, struct bytes envelope, enum ingest_origin origin,
                      struct ingest_result *result)
{
    struct custom_events *events = &sources->custom_events;
    struct event_set *set = &sources->self->events;
    const struct event_set_trust trust = trust_of(sources);
    if (origin == INGEST_CLIENT && is_too_many_for_old_nodes(sources, envelope)) {
        result->text = "too many unexpired events for the nodes of version 1.0; wait, or upgrade them";
        return INGEST_REFUSED;
    }
    set->store_bytes = sources->self->store_space.size_max_bytes;
    int outcome = origin == INGEST_DISK ? event_set_restore(set, &trust, envelope)
                  : origin == INGEST_CLIENT
                      ? event_set_submit(set, &trust, envelope, sources->self->wall_ms, &result->id)
                      : event_set_add(set, &trust, envelope, &result->id);
    drop_from_disk(sources);
    result->text = event_set_outcome_text(outcome);
    switch (outcome) {
    case 0:
        if (sources->self->is_ready)
            *APPEND(events->arrived, events->arrived_count, events->arrived_capacity) = result->id.hash;
        return 0;
    case EVENT_SET_KNOWN:
        return INGEST_KNOWN;
    case EVENT_SET_SIGNER_UNKNOWN:
    case EVENT_SET_LOG_BEHIND:
        return INGEST_SIGNER_UNKNOWN;
    case EVENT_SET_FULL:
        warn_full(sources);
        return INGEST_REFUSED;
    default:
        return INGEST_REFUSED;
    }
}

void custom_events_recheck(struct trigger_sources *sources)
{
    const struct event_set_trust trust = trust_of(sources);
    event_set_recheck(&sources->self->events, &trust);
    drop_from_disk(sources);
}

enum {
    KEEP_MS = 40 * 1000, // after an event's expiry; normally enough for reconcile/unstarted_runs.c to see it
    SURVEY_WAIT_MS = 1000,
};

// Keeps the events that may still need a skip record, so that a restart opens their inquiries again.
static void keep_inquired(struct self *self)
{
    for (const struct inquiry *inquiry = tree_find_first(&self->inquiries.all); inquiry;
         inquiry = tree_find_after(&self->inquiries.all, inquiry))
        if ((inquiry->kind == INQUIRY_CAUSE || inquiry->kind == INQUIRY_RUN_RECORD) &&
            event_set_find(&self->events, &inquiry->subject.cause))
            event_set_keep(&self->events, &inquiry->subject.cause);
}

// Keeps the events of the job's unfinished runs, because the runner must see one for each retry and task.
static void keep_needed(struct trigger_sources *sources, const struct job *job)
{
    struct self *self = sources->self;
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *run = &job->attempts.items[i];
        if (!run_task_may_be_open(run) || !event_set_find(&self->events, &run->key.cause))
            continue;
        const struct run_task task = run_task_of_attempts(jobs_definition(sources->jobs, job), run);
        const struct attempt *ended = attempts_last_ended(run);
        // A loss is dated by its node's return, which may be too late for the runner
        const int64_t start_ms =
            ended && ended->status != LEDGER_LOST ? task.next.start_ms : run->earliest_claim_ms;
        if (task.status == LEDGER_OPEN && start_ms > self->wall_ms - DEFINITION_WAIT_LIMIT_MS_MAX)
            event_set_keep(&self->events, &run->key.cause);
    }
}

// Counts the events that have left this worker's view, and so are retired although they have not expired. Its
// own do that all the time, and are not worth the flash wear of an erasure.
static size_t count_withdrawn(const struct self *self, int64_t wall_ms)
{
    size_t count = 0;
    for (size_t i = 0; i < self->events.retired_count; i++)
        count += self->events.retired[i]->expires_ms > wall_ms &&
                 !node_id_equal(&self->events.retired[i]->signer, &self->id);
    return count;
}

static void prune(void *context, struct timeout *timer)
{
    struct trigger_sources *sources = context;
    struct self *self = sources->self;
    const int64_t until_ms = clock_aging_ms(self) - KEEP_MS;
    if (until_ms > self->inquiries.surveyed_ms && self->events.count) {
        timer_start_lazy(&self->timers, timer, self->now_ms + SURVEY_WAIT_MS, prune, sources);
        return;
    }
    keep_inquired(self);
    for (size_t i = 0; self->events.by_id.count && i < sources->jobs->count; i++)
        if (sources->jobs->items[i]->spec.has_event_trigger)
            keep_needed(sources, sources->jobs->items[i]);
    const size_t withdrawn_count = count_withdrawn(self, until_ms);
    event_set_prune(&self->events, until_ms);
    drop_from_disk(sources);
    if (count_withdrawn(self, until_ms) < withdrawn_count)
        outbox_write_meta(&self->outbox, EFFECT_ERASE_META, bytes_of_text("1"));
    // The set changes only at whole minutes.
    timer_start_lazy(&self->timers, timer, self->now_ms + (uint64_t)(MINUTE_MS - until_ms % MINUTE_MS), prune,
                     sources);
}

void custom_events_start_pruning(struct trigger_sources *sources)
{
    timer_start_lazy(&sources->self->timers, &sources->custom_events.timer, 0, prune, sources);
}

struct reason custom_events_explain(const struct trigger_sources *sources, const struct hash *cause)
{
    const struct event_set_item *item = event_set_find(&sources->self->events, cause);
    if (!item)
        return reason_make(REASON_BY_EXPIRED_EVENT);
    const struct authority_log_operator *operator_ =
        item->is_from_node ? NULL : authority_log_find_operator(&sources->self->authority, &item->signer);
    return reason_make(REASON_BY_EVENT, item->name,
                       operator_ ? operator_->name : fleet_node_name(sources->fleet, &item->signer));
}

void custom_events_deinit(struct custom_events *events)
{
    name_index_deinit(&events->index);
    free(events->arrived);
}
