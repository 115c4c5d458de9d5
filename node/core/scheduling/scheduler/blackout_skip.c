#include "node/core/scheduling/scheduler/blackout_skip.h"

#include "node/calendar/due_times.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/blackout_state.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/scheduler/suspension_skips.h"
#include "proto/record/ledger_records.h"

static void write_range(struct schedule *schedule, struct job *job, struct trigger_state *state)
{
    const struct ledger_skip skip = {.status = LEDGER_SKIPPED, .reason = state->blackout->reason};
    schedule_write_range(schedule, job, state, &state->blackout->range, &skip);
}

static void end_range(struct schedule *schedule, struct job *job, struct trigger_state *state)
{
    struct blackout *blackout = state->blackout;
    if (blackout->range.written_count < blackout->range.count && job->ownership.role == OWNER_STATE_OWNER)
        write_range(schedule, job, state);
    blackout->range = (struct skip_range){0};
}

void blackout_skip_flush(struct schedule *schedule, struct job *job)
{
    for (size_t i = 0; i < job->trigger_count; i++)
        if (job->triggers[i].blackout)
            end_range(schedule, job, &job->triggers[i]);
}

bool blackout_skip_check(struct schedule *schedule, struct job *job, uint16_t trigger, int64_t at_ms)
{
    const char *reason = blackout_reason(job, trigger, at_ms);
    if (!reason)
        return false;
    struct trigger_state *state = &job->triggers[trigger];
    struct blackout *blackout = state->blackout;
    if (at_ms <= state->cursor.decided_ms || (blackout->range.count && at_ms <= blackout->range.last_ms))
        return true;
    if (blackout->range.count && blackout->reason != reason)
        end_range(schedule, job, state);
    if (!blackout->range.count) {
        blackout->range.first_ms = at_ms;
        blackout->write_ms = schedule->self->wall_ms + SUSPENSION_FIRST_MS;
    }
    blackout->reason = reason;
    blackout->range.last_ms = at_ms;
    blackout->range.count++;
    return true;
}

static void update_range(struct schedule *schedule, struct job *job, struct trigger_state *state)
{
    struct blackout *blackout = state->blackout;
    if (job->ownership.role != OWNER_STATE_OWNER ||
        due_limit(blackout->limits, schedule->self->wall_ms) != blackout->reason) {
        end_range(schedule, job, state);
    } else if (schedule->self->wall_ms >= blackout->write_ms &&
               blackout->range.written_count < blackout->range.count) {
        blackout->write_ms = suspension_next_write_ms(blackout->range.first_ms, schedule->self->wall_ms);
        write_range(schedule, job, state);
    }
}

uint64_t blackout_skip_maintain(struct schedule *schedule, struct job *job)
{
    uint64_t next_ms = UINT64_MAX;
    for (size_t i = 0; job->row && i < job->trigger_count; i++) {
        if (!job->triggers[i].blackout || !job->triggers[i].blackout->range.count)
            continue;
        update_range(schedule, job, &job->triggers[i]);
        next_ms = 0;
    }
    return next_ms;
}
