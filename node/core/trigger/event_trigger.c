#include "node/core/trigger/event_trigger.h"

#include "crdt/directory.h"
#include "crdt/directory_node.h"
#include "crdt/event_set.h"
#include "crdt/stamp.h"
#include "node/core/calendar/duration.h"
#include "node/core/cause/cause.h"
#include "node/core/cause/causes.h"
#include "node/core/cause/emissions.h"
#include "node/core/cause/event_fate.h"
#include "node/core/effect.h"
#include "node/core/job/jobs.h"
#include "node/core/job/story.h"
#include "node/core/ledger/known.h"
#include "node/core/schedule/barred.h"
#include "node/core/schedule/schedule.h"
#include "node/core/schedule/stall.h"
#include "node/core/self/outbox.h"
#include "node/core/self/self.h"
#include "proto/authority.h"
#include "proto/definition.h"
#include "proto/ids.h"
#include "proto/ledger.h"
#include "proto/name.h"
#include "proto/reason.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

// --- which of them a trigger listens to ---

static bool is_from(const struct schedule *schedule, const struct definition_trigger *trigger,
                    const struct event_set_item *item)
{
    if (!item->is_of_node)
        return trigger->from != DEFINITION_FROM_NODES;
    const struct directory_node *node = directory_find(&schedule->self->directory, &item->signer);
    return trigger->from != DEFINITION_FROM_OPERATORS && node &&
           labels_cover(&node->labels, &trigger->where) &&
           (!trigger->node[0] || strcmp(trigger->node, node->name) == 0);
}

static bool fits(const struct schedule *schedule, const struct job *job, uint16_t index,
                 const struct event_set_item *item)
{
    const struct definition_trigger *trigger = &jobs_definition(schedule->jobs, job)->triggers[index];
    return !item->is_denied && item->stamp > job->spec.since && item->expires_ms > schedule->self->wall_ms &&
           name_fits(trigger->name, item->name) && is_from(schedule, trigger, item);
}

// What the ledger knows of this trigger: when it last started, and how many did lately.
static struct event_fate_rules rules_of(const struct schedule *schedule, const struct job *job,
                                        uint16_t index)
{
    const struct definition_trigger *trigger = &jobs_definition(schedule->jobs, job)->triggers[index];
    struct event_fate_rules rules = {
        .quiet_ms = trigger->quiet_ms, .throttle_ms = trigger->throttle_ms, .last_ms = INT64_MIN};
    size_t most = event_fate_per_hour(trigger->throttle_ms);
    for (size_t i = 0; i < job->known.count; i++) {
        const struct known_due *due = &job->known.items[i];
        if (!cause_is_of(job, due, index))
            continue;
        const struct event_set_item *item = event_set_find(&schedule->self->events, &due->key.cause);
        rules.last_ms =
            MAX_OF(rules.last_ms, item ? stamp_wall_ms(item->stamp) : due->attempts[0].claimed_ms);
    }
    rules.room = most - MIN_OF(cause_count_lately(schedule->causes, job, index), most);
    return rules;
}

struct listening {                        // of one trigger, at one look
    const struct event_set_item **events; // owned
    struct event_fate_item *items;        // owned
    size_t count;
    int64_t look_ms; // wall: when one that waits may start; INT64_MAX: none waits
};

static void listening_deinit(struct listening *heard)
{
    free(heard->events);
    free(heard->items);
}

// The events that fit, each with its fate.
static void listen(struct schedule *schedule, struct job *job, uint16_t trigger, struct listening *ret)
{
    const struct event_set *set = &schedule->self->events;
    ret->events = base_alloc(set->count + 1, sizeof *ret->events);
    ret->items = base_alloc(set->count + 1, sizeof *ret->items);
    ret->count = 0;
    for (size_t i = 0; i < set->count; i++) {
        const struct event_set_item *item = set->items[i];
        if (!fits(schedule, job, trigger, item) ||
            barred_is(schedule, job, trigger, stamp_wall_ms(item->stamp)))
            continue;
        ret->events[ret->count] = item;
        ret->items[ret->count++] = (struct event_fate_item){
            .at_ms = stamp_wall_ms(item->stamp),
            .is_started = cause_is_known(schedule->causes, job, trigger, &item->id.hash)};
    }
    const struct event_fate_rules rules = rules_of(schedule, job, trigger);
    ret->look_ms = event_fate_judge(ret->items, ret->count, &rules, schedule->self->wall_ms);
}

static void write_stretch(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    struct trigger_state *slot = &job->triggers[trigger];
    uint64_t throttle_ms = jobs_definition(schedule->jobs, job)->triggers[trigger].throttle_ms;
    int64_t length_ms = slot->drops.last_ms - slot->drops.first_ms;
    const struct reason reason = throttle_ms ? reason_make(REASON_EVENT_THROTTLED, throttle_ms)
                                             : reason_make(REASON_EVENT_RATE_LIMIT, EVENT_FATE_PER_HOUR);
    const struct known_key key = schedule_key(schedule, job, slot, slot->drops.first_ms);
    const struct ledger_verdict shape = {
        .count = MIN_OF(slot->drops.count, (uint64_t)length_ms + 1), // one a millisecond
        .status = throttle_ms ? LEDGER_SKIPPED : LEDGER_MISSED,
        .reason = reason.packed};
    schedule_verdict(schedule, job, &key, slot->drops.last_ms, &shape);
    cursor_merge(&slot->cursor, slot->drops.last_ms);
    slot->drops.reported_ms = schedule->self->now_ms;
}

static bool is_unwritten(const struct trigger_state *slot)
{
    return slot->drops.last_ms > slot->cursor.decided_ms;
}

static bool is_expiring(const struct schedule *schedule, const struct event_set_item *event)
{
    return event->expires_ms <= schedule->self->wall_ms + (int64_t)EMISSIONS_LAST_MS;
}

// It never starts: another one did too shortly before, or there was no room until it expired.
static bool is_lost(const struct schedule *schedule, const struct listening *heard, size_t index)
{
    enum event_fate fate = heard->items[index].fate;
    return fate == EVENT_FATE_THROTTLED ||
           (fate == EVENT_FATE_CAPPED && is_expiring(schedule, heard->events[index]));
}

static void begin_stretch(struct schedule *schedule, struct job *job, uint16_t trigger, int64_t at_ms)
{
    struct trigger_state *slot = &job->triggers[trigger];
    if (is_unwritten(slot))
        write_stretch(schedule, job, trigger);
    slot->drops.first_ms = at_ms;
    slot->drops.count = 0;
    slot->drops.reported_ms = 0; // to be written at once
}

// Those that were too many: one range for a stretch of them, written at once and again while it grows. The
// slot's cursor says up to when they are told of, so the next owner goes on there.
static void settle_lost(struct schedule *schedule, struct job *job, uint16_t trigger,
                        const struct listening *heard)
{
    struct trigger_state *slot = &job->triggers[trigger];
    uint64_t throttle_ms = jobs_definition(schedule->jobs, job)->triggers[trigger].throttle_ms;
    int64_t gap_ms = (int64_t)MAX_OF(throttle_ms, (uint64_t)EMISSIONS_TELL_MS);
    slot->drops.last_ms = MAX_OF(slot->drops.last_ms, slot->cursor.decided_ms);
    for (size_t i = 0; i < heard->count; i++) {
        int64_t at_ms = heard->items[i].at_ms;
        if (at_ms <= slot->drops.last_ms || !is_lost(schedule, heard, i))
            continue;
        if (!slot->drops.count || at_ms - slot->drops.last_ms > gap_ms ||
            at_ms - slot->drops.first_ms > (int64_t)EMISSIONS_STRETCH_MS)
            begin_stretch(schedule, job, trigger, at_ms);
        slot->drops.count++;
        slot->drops.last_ms = at_ms;
    }
    if (is_unwritten(slot) &&
        (!slot->drops.reported_ms || schedule->self->now_ms - slot->drops.reported_ms >= EMISSIONS_TELL_MS))
        write_stretch(schedule, job, trigger);
}

// Those that wait for room in the hour are a trouble of the job, said once.
static void tell_capped(struct schedule *schedule, struct job *job, uint16_t trigger,
                        const struct listening *heard)
{
    const struct definition_trigger *of = &jobs_definition(schedule->jobs, job)->triggers[trigger];
    struct reason reason = {0};
    bool is_capped = false;
    for (size_t i = 0; i < heard->count; i++)
        is_capped |= heard->items[i].fate == EVENT_FATE_CAPPED;
    if (is_capped)
        reason = reason_make(REASON_EVENTS_QUEUED, event_fate_per_hour(of->throttle_ms), of->name);
    if (!jobs_set_trouble(&job->triggers[trigger], reason.packed))
        return;
    story_write(schedule->self, job, NULL, is_capped ? reason.packed : REASON_CONST(LOG_EVENTS_RESUMED));
    if (is_capped)
        outbox_notice(&schedule->self->outbox, EFFECT_WARNING, "job %s: %s", job->name,
                      reason_text(reason.packed).text);
}

static void forget_told(struct trigger_state *slot)
{
    slot->drops.last_ms = 0;
    slot->drops.count = 0;
    (void)jobs_set_trouble(slot, "");
}

// While no node can run the job its events wait. Who settles it gives an outcome to those that expire.
static void close_blocked(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    struct listening heard;
    if (!schedule->self->events.count || !stall_may_settle(schedule, job) ||
        schedule_is_possible(schedule, job))
        return;
    listen(schedule, job, trigger, &heard);
    for (size_t i = 0; i < heard.count; i++) {
        const struct known_key key = cause_key(schedule->causes, job, trigger, &heard.events[i]->id.hash);
        enum event_fate fate = heard.items[i].fate;
        if ((fate == EVENT_FATE_STARTS || fate == EVENT_FATE_WAITS) && is_expiring(schedule, heard.events[i]))
            schedule_close(schedule, job, &key, job->stall->status, job->stall->reason);
    }
    listening_deinit(&heard);
}

void event_trigger_look(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    struct listening heard;
    struct trigger_state *slot = &job->triggers[trigger];
    schedule->causes->emissions.looked_ms = schedule->self->now_ms;
    close_blocked(schedule, job, trigger);
    if (job->tenure.role != TENURE_OWNER) {
        if (!node_id_equal(&job->tenure.promised.node, &schedule->self->id))
            forget_told(slot); // it is the next owner's to say
        return;
    }
    if (!schedule->self->events.count && !slot->trouble && !is_unwritten(slot))
        return;
    listen(schedule, job, trigger, &heard);
    if (heard.look_ms != INT64_MAX)
        causes_look_at(schedule->causes,
                       schedule->self->now_ms + (uint64_t)(heard.look_ms - schedule->self->wall_ms) + 1);
    settle_lost(schedule, job, trigger, &heard);
    tell_capped(schedule, job, trigger, &heard);
    for (size_t i = 0; i < heard.count; i++)
        if (heard.items[i].fate == EVENT_FATE_STARTS)
            (void)schedule_occur(schedule, job, trigger, &heard.events[i]->id.hash);
    listening_deinit(&heard);
}
