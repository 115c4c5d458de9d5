#include "node/core/triggers/sources/custom_events.h"

#include "crdt/authority_log.h"
#include "crdt/event_set.h"
#include "node/core/clock/clock_trust.h"
#include "node/core/effect.h"
#include "node/core/membership/fleet.h"
#include "node/core/state/outbox.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/trigger_sources.h"

static struct event_set_trust trust_of(const struct trigger_sources *causes)
{
    return (struct event_set_trust){&causes->self->authority, &causes->self->directory};
}

static void drop_from_disk(struct trigger_sources *causes)
{
    struct record_id dropped;
    while (event_set_pop_dropped(&causes->self->events, &dropped)) {
        const struct effect_write write = {
            .kind = EFFECT_WRITE_RECORD_DROP, .class = EFFECT_WRITE_MUST, .record = dropped.hash};
        outbox_write(&causes->self->outbox, &write);
    }
}

static void warn_full(struct trigger_sources *causes)
{
    struct custom_events *emissions = &causes->custom_events;
    if (emissions->warned_ms && causes->self->now_ms - emissions->warned_ms < CUSTOM_EVENTS_REPORT_MS)
        return;
    emissions->warned_ms = causes->self->now_ms;
    outbox_notice(&causes->self->outbox, EFFECT_WARNING,
                  "too many unexpired events (%zu); rejecting new events from the busiest sender",
                  causes->self->events.count);
}

int custom_events_add(struct trigger_sources *causes, struct bytes envelope, enum ingest_origin origin,
                      struct ingest_result *note)
{
    struct event_set *set = &causes->self->events;
    const struct event_set_trust trust = trust_of(causes);
    int outcome = origin == INGEST_DISK ? event_set_restore(set, &trust, envelope)
                  : origin == INGEST_CLIENT
                      ? event_set_submit(set, &trust, envelope, causes->self->wall_ms, &note->id)
                      : event_set_add(set, &trust, envelope, &note->id);
    drop_from_disk(causes);
    note->text = event_set_outcome_text(outcome);
    switch (outcome) {
    case 0:
        if (causes->self->is_ready) // evaluate triggers now, unless that was done a moment ago
            sources_check_at(causes, MAX_OF(causes->self->now_ms,
                                            causes->custom_events.checked_ms + CUSTOM_EVENTS_CHECK_MS));
        return 0;
    case EVENT_SET_KNOWN:
        return INGEST_KNOWN;
    case EVENT_SET_SIGNER_UNKNOWN:
    case EVENT_SET_LOG_BEHIND:
        return INGEST_SIGNER_UNKNOWN;
    case EVENT_SET_FULL:
        warn_full(causes);
        return INGEST_REFUSED;
    default:
        return INGEST_REFUSED;
    }
}

void custom_events_recheck(struct trigger_sources *causes)
{
    const struct event_set_trust trust = trust_of(causes);
    event_set_recheck(&causes->self->events, &trust);
    drop_from_disk(causes);
}

void custom_events_tick(struct trigger_sources *causes)
{
    event_set_prune(&causes->self->events, clock_aging_ms(causes->self));
    drop_from_disk(causes);
}

struct reason custom_events_explain(const struct trigger_sources *causes, const struct hash *cause)
{
    const struct event_set_item *item = event_set_find(&causes->self->events, cause);
    const struct authority_log_operator *operator_ =
        item && !item->is_of_node ? authority_log_find_operator(&causes->self->authority, &item->signer)
                                  : NULL;
    if (!item)
        return reason_make(REASON_BY_EXPIRED_EVENT);
    return reason_make(REASON_BY_EVENT, item->name,
                       operator_ ? operator_->name : fleet_node_name(causes->fleet, &item->signer));
}
