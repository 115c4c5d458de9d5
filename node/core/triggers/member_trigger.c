// member_trigger.c - starts jobs when a node joins, leaves or dies.
#include "node/core/triggers/triggers.h"

#include "crdt/directory_node.h"
#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "node/core/job/event_log.h"
#include "node/core/job/jobs.h"
#include "node/core/job/open_occurrences.h"
#include "node/core/scheduler/blackout_skip.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/event_throttle.h"
#include "node/core/triggers/sources/member_events.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "proto/record/authority_records.h"
#include "proto/record/definition.h"

#include <string.h>

enum { CAP_LOG_INTERVAL_MS = 60000 };

static bool matches_change(const struct schedule *schedule, const struct job *job, uint16_t index,
                           const struct member_events_change *change)
{
    const struct definition_trigger *trigger = &jobs_definition(schedule->jobs, job)->triggers[index];
    const struct directory_node *node = directory_find(&schedule->self->directory, &change->member.node);
    return node && (trigger->changes & change->member.change) &&
           change->at_ms > stamp_wall_ms(job->spec.since) &&
           schedule->self->now_ms - change->at_now_ms <= MEMBER_EVENTS_NEW_MS &&
           labels_cover(&node->labels, &trigger->where) &&
           (!trigger->node[0] || strcmp(trigger->node, node->name) == 0);
}

static void log_capped(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    struct trigger_state *state = &job->triggers[trigger];
    if (state->drops.reported_ms && schedule->self->now_ms - state->drops.reported_ms < CAP_LOG_INTERVAL_MS)
        return;
    state->drops.reported_ms = schedule->self->now_ms;
    event_log_add(schedule->self, job, NULL, REASON_LOG_MEMBER_RATE_LIMIT, EVENT_THROTTLE_PER_HOUR);
}

// Starts one run for each recent member change (sources/member_events.h) that matches the trigger, up to
// EVENT_THROTTLE_PER_HOUR per hour.
void triggers_scan_members(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    const struct member_events *events = &schedule->sources->member_events;
    if (!events->change_count || job->ownership.role != OWNER_STATE_OWNER)
        return;
    size_t recent_count = cause_count_recent(schedule->sources, job, trigger);
    for (size_t i = 0; i < events->change_count; i++) {
        const struct member_events_change *change = &events->changes[i];
        if (!matches_change(schedule, job, trigger, change) ||
            cause_is_known(schedule->sources, job, trigger, &change->cause) ||
            blackout_skip_check(schedule, job, trigger, change->at_ms))
            continue;
        const struct attempts_key key = cause_key(schedule->sources, job, trigger, &change->cause);
        if (open_hold_cause(schedule->jobs, job, &key, change->at_ms, change->at_ms + MEMBER_EVENTS_NEW_MS))
            continue;
        if (recent_count >= EVENT_THROTTLE_PER_HOUR) {
            log_capped(schedule, job, trigger);
            return;
        }
        recent_count += schedule_fire(schedule, job, trigger, &change->cause);
    }
}
