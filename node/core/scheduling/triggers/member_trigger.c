// member_trigger.c - starts jobs when a node joins, leaves or dies.
#include "node/core/scheduling/triggers/triggers.h"

#include "crdt/directory_node.h"
#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/member_events.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/low_water_mark.h"
#include "node/core/scheduling/backlog/backlog_admission.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "proto/peer/member_change_message.h"
#include "proto/record/definition.h"

bool triggers_matches_member(const struct self *self, const struct definition *definition,
                             const struct definition_trigger *trigger,
                             const struct member_events_change *change)
{
    const struct directory_node *node = directory_find(&self->directory, &change->member.node);
    return node && change->is_seen && (trigger->changes & change->member.change) &&
           directory_node_fires(node, definition, trigger);
}

static bool matches_change(const struct schedule *schedule, const struct job *job, uint16_t index,
                           const struct member_events_change *change)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    return triggers_matches_member(schedule->self, definition, trigger_by_number(definition, index),
                                   change) &&
           change->at_ms > stamp_wall_ms(jobs_since(job, index)) &&
           !low_water_covers(schedule->jobs, job, change->at_ms) &&
           schedule->self->now_ms - change->at_now_ms <= MEMBER_EVENTS_NEW_MS;
}

static void restore(struct schedule *schedule, const struct job *job, const struct backlog_row *row)
{
    (void)job;
    member_events_restore(schedule->sources, &row->key.cause, row->proof, stamp_wall_ms(row->stamp));
}

const struct backlog_source TRIGGERS_MEMBER_SOURCE = {
    .is_paced = true, .claims_early = true, .may_cross_edit = true, .restore = restore};

// `seen_ms` is the Unix time from which the run's wait counts.
static void list_change(struct schedule *schedule, struct job *job, uint16_t index,
                        const struct member_events_change *change, int64_t seen_ms)
{
    if (matches_change(schedule, job, index, change))
        backlog_add(&schedule->backlogs, job,
                    (struct backlog_row){.kind = BACKLOG_MEMBER,
                                         .key = cause_key(schedule->sources, job, index, &change->cause),
                                         .stamp = stamp_of_wall_ms(change->at_ms),
                                         .expires_ms = seen_ms + MEMBER_EVENTS_NEW_MS,
                                         .last_ms = seen_ms + DEFINITION_WAIT_LIMIT_MS_MAX,
                                         .expired = REASON_CONST(CAUSE_EXPIRED),
                                         .proof = bytes_of(change->record, sizeof change->record)});
}

void triggers_list_members(struct schedule *schedule, struct job *job)
{
    const struct self *self = schedule->self;
    const struct member_events *events = &schedule->sources->member_events;
    for (uint16_t i = 0; events->change_count && backlog_is_responsible(job) && i < job->trigger_count; i++) {
        const bool is_member = cause_trigger_kind(schedule->sources, job, i) == DEFINITION_MEMBER;
        for (size_t k = 0; is_member && k < events->change_count; k++)
            list_change(schedule, job, i, &events->changes[k],
                        self->wall_ms - (int64_t)(self->now_ms - events->changes[k].at_now_ms));
    }
}

// Returns false if the sender has to keep its member changes, and offer them again.
static bool takes_offers(const struct job *job)
{
    uint64_t count = 0;
    for (size_t i = 0; job->backlog && i < job->backlog->lane_count; i++)
        if (job->backlog->lanes[i].edge.kind == BACKLOG_MEMBER)
            count += job->backlog->lanes[i].count + job->backlog->lanes[i].tail_count;
    return job->ownership.role != OWNER_STATE_NONE && !job->spec.is_per_node &&
           count < MEMBER_EVENTS_COUNT_MAX;
}

bool triggers_receive_member(struct schedule *schedule, const struct node_id *from, struct bytes body)
{
    const struct self *self = schedule->self;
    struct member_change_message message;
    struct member_events_change change = {.at_now_ms = self->now_ms, .is_seen = true};
    if (!member_change_message_decode(body, &message) ||
        !member_change_decode(bytes_of(message.change, sizeof message.change), &message.cause,
                              &change.member))
        return false;
    struct job *job = self->is_ready ? jobs_find(schedule->jobs, message.job) : NULL;
    const struct member_events_change *own = member_events_find(schedule->sources, &message.cause);
    if (!job || !job->row || !takes_offers(job) || !jobs_may_own(schedule->jobs, job, from))
        return true;
    change.cause = message.cause;
    change.at_ms =
        own ? own->at_ms : MIN_OF((int64_t)message.at_ms, self->wall_ms); // the time is part of a row's key
    member_change_encode(&change.member, change.record);
    for (uint16_t i = 0; i < job->trigger_count; i++)
        if (cause_trigger_kind(schedule->sources, job, i) == DEFINITION_MEMBER)
            list_change(schedule, job, i, &change, change.at_ms);
    return true;
}
