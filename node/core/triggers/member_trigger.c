// member_trigger.c - starts jobs when a node joins, leaves or dies.
#include "node/core/triggers/triggers.h"

#include "crdt/directory_node.h"
#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "node/core/job/jobs.h"
#include "node/core/job/low_water_mark.h"
#include "node/core/job/open_occurrences.h"
#include "node/core/scheduler/blackout_skip.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/scheduler/suspension_skips.h"
#include "node/core/state/self.h"
#include "node/core/triggers/dropped_causes.h"
#include "node/core/triggers/sources/member_events.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "proto/record/authority_records.h"
#include "proto/record/definition.h"

enum { LAST_MS = 5000 }; // a change that still waits this close to its expiry is given up

bool triggers_matches_member(const struct self *self, const struct definition *definition,
                             const struct definition_trigger *trigger,
                             const struct member_events_change *change)
{
    const struct directory_node *node = directory_find(&self->directory, &change->member.node);
    return node && (trigger->changes & change->member.change) &&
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

// While the job is blocked, records each change that is about to expire without having started a run.
static void close_blocked(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    const struct member_events *events = &schedule->sources->member_events;
    if (!suspension_may_settle(schedule, job) || job->suspension->status != LEDGER_BLOCKED)
        return;
    for (size_t i = 0; i < events->change_count; i++) {
        const struct member_events_change *change = &events->changes[i];
        const struct attempts_key key = cause_key(schedule->sources, job, trigger, &change->cause);
        if (schedule->self->now_ms - change->at_now_ms >= MEMBER_EVENTS_NEW_MS - LAST_MS &&
            matches_change(schedule, job, trigger, change) &&
            !cause_is_known(schedule->sources, job, trigger, &change->cause) &&
            !blackout_skip_check(schedule, job, trigger, change->at_ms) &&
            !cause_ran_before_edit(job, &key) &&
            !open_hold_cause(schedule->jobs, job, &key, change->at_ms, change->at_ms + MEMBER_EVENTS_NEW_MS))
            schedule_close(schedule, job, &key, LEDGER_BLOCKED, job->suspension->reason);
    }
}

// Starts one run for each recent member change (sources/member_events.h) that matches the trigger. Changes
// beyond the job's rate wait, and are recorded as missed if they expire.
void triggers_scan_members(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    const struct member_events *events = &schedule->sources->member_events;
    struct trigger_state *state = &job->triggers[trigger];
    close_blocked(schedule, job, trigger);
    if (dropped_leave_to_owner(schedule, job, trigger))
        return;
    dropped_clear_waiting(state);
    if (!events->change_count && !state->warning && !dropped_is_unwritten(state))
        return;
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    const uint32_t rate = definition_rate(definition, &definition->triggers[trigger]);
    const int64_t counted_ms = dropped_until_ms(state);
    size_t recent_count = cause_count_recent(schedule->sources, job, trigger);
    for (size_t i = 0; i < events->change_count; i++) {
        const struct member_events_change *change = &events->changes[i];
        if (!matches_change(schedule, job, trigger, change) ||
            cause_is_known(schedule->sources, job, trigger, &change->cause) ||
            blackout_skip_check(schedule, job, trigger, change->at_ms))
            continue;
        const struct attempts_key key = cause_key(schedule->sources, job, trigger, &change->cause);
        if (cause_ran_before_edit(job, &key) ||
            open_hold_cause(schedule->jobs, job, &key, change->at_ms, change->at_ms + MEMBER_EVENTS_NEW_MS))
            continue;
        if (recent_count < rate)
            recent_count += schedule_fire(schedule, job, trigger, &change->cause);
        else if (schedule->self->now_ms - change->at_now_ms < MEMBER_EVENTS_NEW_MS - LAST_MS)
            dropped_add_waiting(state, &change->cause, change->at_ms);
        else if (change->at_ms > counted_ms)
            dropped_add(schedule, job, trigger, change->at_ms);
    }
    dropped_flush(schedule, job, trigger);
    dropped_report_waiting(schedule, job, trigger,
                           state->waiting.count ? reason_make(REASON_RATE_WAITING, "", rate).packed : "");
}
