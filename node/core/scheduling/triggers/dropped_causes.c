#include "node/core/scheduling/triggers/dropped_causes.h"

#include "node/core/effect.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/blackout_state.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/scheduler/suspension_skips.h"
#include "proto/base/sorted_array.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"

#include <stdlib.h>

#define MODULE dropped_causes

// Events that a trigger dropped because of a throttle, a rate limit or a blackout.
struct trigger_drops {
    uint64_t reported_ms; // monotonic time of the last report of drops, or 0 if none; limits the report rate
    struct skip_range range;
    uint64_t limited_ms;  // monotonic time at which a run last waited for the rate limit
    uint64_t throttle_ms; // the trigger's settings at the last drop; an edit may have replaced them since
    uint32_t rate;
    const char *blackout; // the range's reason if it comes from blackout_reason(), otherwise NULL
    int64_t write_ms;     // wall time at which such a range is written next
};

int64_t dropped_until_ms(const struct trigger_state *state)
{
    return MAX_OF(state->drops ? state->drops->range.last_ms : 0, state->cursor.decided_ms);
}

static bool is_unwritten(const struct trigger_state *state)
{
    return state->drops && state->drops->range.count > state->drops->range.written_count;
}

static void write_range(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    struct trigger_state *state = &job->triggers[trigger];
    if (!is_unwritten(state))
        return;
    // While events also wait for the rate limit, either can be the cause, and `missed` is the safer outcome
    const bool is_throttled = state->drops->throttle_ms && !state->warning;
    const struct reason reason = is_throttled ? reason_make(REASON_EVENT_THROTTLED, state->drops->throttle_ms)
                                              : reason_make(REASON_RATE_EXPIRED, state->drops->rate);
    const char *blackout = state->drops->blackout;
    const struct ledger_skip skip = {.status = blackout || is_throttled ? LEDGER_SKIPPED : LEDGER_MISSED,
                                     .reason = blackout ? blackout : reason.packed};
    schedule_write_range(schedule, job, state, &state->drops->range, &skip);
    if (blackout)
        state->drops->write_ms =
            suspension_next_write_ms(state->drops->range.first_ms, schedule->self->wall_ms);
    else
        state->drops->reported_ms = schedule->self->now_ms;
}

// Returns the rate for which a cause waits. A trigger without one has the default in a cycle or beside 1.0.
static uint32_t applied_rate(const struct definition *definition, const struct definition_trigger *trigger)
{
    const uint32_t rate = definition_rate(definition, trigger);
    return rate == DEFINITION_RATE_NONE ? definition_default_rate(trigger) : rate;
}

void dropped_add(struct schedule *schedule, struct job *job, uint16_t trigger, int64_t at_ms)
{
    struct trigger_state *state = &job->triggers[trigger];
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    const uint64_t throttle_ms = trigger_by_number(definition, trigger)->throttle_ms;
    const uint32_t rate = applied_rate(definition, trigger_by_number(definition, trigger));
    const int64_t gap_ms = (int64_t)MAX_OF(throttle_ms, (uint64_t)DROPPED_REWRITE_MS);
    if (at_ms < evidence_cause_horizon_ms(schedule->jobs, job))
        return;
    if (!ON_DEMAND(OWN(state, drops))->range.count || state->drops->blackout ||
        at_ms - state->drops->range.last_ms > gap_ms ||
        at_ms - state->drops->range.first_ms > DROPPED_RANGE_MS) {
        write_range(schedule, job, trigger);
        // `reported_ms` becomes 0, so that the record of the new range is written immediately
        *OWN(state, drops) =
            (struct trigger_drops){.range.first_ms = at_ms, .limited_ms = state->drops->limited_ms};
    }
    state->drops->range.count++;
    state->drops->range.last_ms = at_ms;
    state->drops->throttle_ms = throttle_ms;
    state->drops->rate = rate;
}

bool dropped_by_blackout(struct schedule *schedule, struct job *job, uint16_t trigger, int64_t at_ms)
{
    struct trigger_state *state = &job->triggers[trigger];
    const char *reason = blackout_reason(job, trigger, at_ms);
    if (!reason || at_ms <= dropped_until_ms(state))
        return reason != NULL;
    if (ON_DEMAND(OWN(state, drops))->blackout != reason || !state->drops->range.count) {
        write_range(schedule, job, trigger);
        state->drops->range = (struct skip_range){.first_ms = at_ms};
        state->drops->blackout = reason;
        state->drops->write_ms = schedule->self->wall_ms + SUSPENSION_FIRST_MS;
    }
    state->drops->range.count++;
    state->drops->range.last_ms = at_ms;
    return true;
}

void dropped_end_schedule(struct schedule *schedule, struct job *job)
{
    for (uint16_t i = 0; i < job->trigger_count && job->ownership.role == OWNER_STATE_OWNER; i++)
        write_range(schedule, job, i);
}

void dropped_flush(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    const struct trigger_state *state = &job->triggers[trigger];
    if (is_unwritten(state) && !state->drops->blackout &&
        (!state->drops->reported_ms ||
         schedule->self->now_ms - state->drops->reported_ms >= DROPPED_REWRITE_MS))
        write_range(schedule, job, trigger);
}

void dropped_warn_of_rate(struct schedule *schedule, struct job *job, const struct backlog_row *row)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    const struct definition_trigger *trigger = trigger_by_number(definition, row->key.trigger);
    const uint32_t rate = applied_rate(definition, trigger);
    struct trigger_state *state = &job->triggers[row->key.trigger];
    struct reason reason = row->kind == BACKLOG_EVENT
                               ? reason_make(REASON_EVENTS_QUEUED, rate, trigger->name)
                               : reason_make(REASON_RATE_WAITING,
                                             row->kind == BACKLOG_UPSTREAM && row->origin
                                                 ? reason_string(row->expired, "upstream").text
                                                 : "",
                                             rate);
    if (row->kind == BACKLOG_UPSTREAM)
        reason_append(&reason, reason_make(REASON_SEE_RUNS, job->name).packed);
    ON_DEMAND(OWN(state, drops))->limited_ms = schedule->self->now_ms;
    if (!state->warning && jobs_set_warning(state, reason.packed))
        event_log_announce(schedule->self, EFFECT_WARNING, job, NULL, reason.packed);
}

static void end_warning(struct schedule *schedule, struct job *job, struct trigger_state *state)
{
    const uint64_t now_ms = schedule->self->now_ms;
    // Lost runs of a dependent job stay in view for an hour, because no sender has seen them fail
    const bool has_lost = state->drops->reported_ms &&
                          now_ms < state->drops->reported_ms + DROPPED_RANGE_MS && job->spec.has_dependencies;
    if (now_ms > state->drops->limited_ms + DROPPED_WARNING_MS && !has_lost && jobs_set_warning(state, ""))
        event_log_add(schedule->self, job, NULL, REASON_LOG_EVENTS_RESUMED);
}

uint64_t dropped_maintain(struct schedule *schedule, struct job *job)
{
    uint64_t next_ms = UINT64_MAX;
    for (uint16_t i = 0; job->row && i < job->trigger_count; i++) {
        struct trigger_state *state = &job->triggers[i];
        const char *blackout = state->drops && state->drops->range.count ? state->drops->blackout : NULL;
        if (state->drops && backlog_is_responsible(job)) {
            const bool is_over = blackout && blackout_reason(job, i, schedule->self->wall_ms) != blackout;
            if (is_over || (blackout && schedule->self->wall_ms >= state->drops->write_ms))
                write_range(schedule, job, i);
            if (is_over)
                state->drops->range = (struct skip_range){0};
            dropped_flush(schedule, job, i);
            end_warning(schedule, job, state);
        } else if (blackout ||
                   (state->drops && !node_id_equal(&job->ownership.promised.node, &schedule->self->id))) {
            free(state->drops);
            OWN(state, drops) = NULL;
            (void)jobs_set_warning(state, "");
        }
        if (blackout || (state->drops && is_unwritten(state)))
            next_ms = blackout ? 0 : MIN_OF(next_ms, state->drops->reported_ms + DROPPED_REWRITE_MS);
    }
    return next_ms;
}
