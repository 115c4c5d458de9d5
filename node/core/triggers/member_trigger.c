// member_trigger.c - starts jobs when a node joins, leaves or dies.
#include "node/core/triggers/triggers.h"

#include "crdt/directory_node.h"
#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "node/core/backlog/backlog_admission.h"
#include "node/core/job/jobs.h"
#include "node/core/job/low_water_mark.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/member_events.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/core/triggers/sources/trigger_sources.h"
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
    return triggers_matches_member(schedule->self, definition, &definition->triggers[index], change) &&
           change->at_ms > stamp_wall_ms(job->spec.since) &&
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

void triggers_list_members(struct schedule *schedule, struct job *job)
{
    const struct member_events *events = &schedule->sources->member_events;
    for (uint16_t i = 0; events->change_count && backlog_is_responsible(job) && i < job->trigger_count; i++) {
        const bool is_member = cause_trigger_kind(schedule->sources, job, i) == DEFINITION_MEMBER;
        for (size_t k = 0; is_member && k < events->change_count; k++) {
            const struct member_events_change *change = &events->changes[k];
            const int64_t seen_ms =
                schedule->self->wall_ms - (int64_t)(schedule->self->now_ms - change->at_now_ms);
            if (matches_change(schedule, job, i, change))
                backlog_add(&schedule->backlogs, job,
                            (struct backlog_row){.kind = BACKLOG_MEMBER,
                                                 .key = cause_key(schedule->sources, job, i, &change->cause),
                                                 .stamp = stamp_of_wall_ms(change->at_ms),
                                                 .expires_ms = seen_ms + MEMBER_EVENTS_NEW_MS,
                                                 .last_ms = seen_ms + DEFINITION_WAIT_LIMIT_MS_MAX,
                                                 .expired = REASON_CONST(CAUSE_EXPIRED),
                                                 .proof = bytes_of(change->record, sizeof change->record)});
        }
    }
}
