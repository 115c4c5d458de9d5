#include "node/core/schedule/barred.h"

#include "node/core/calendar/due.h"
#include "node/core/client/answer.h"
#include "node/core/job/blackout.h"
#include "node/core/job/jobs.h"
#include "node/core/ledger/known.h"
#include "node/core/replication/ledger_writer.h"
#include "node/core/schedule/schedule.h"
#include "node/core/schedule/stall.h"
#include "node/core/self/self.h"
#include "proto/ledger.h"

static void write_stretch(struct schedule *schedule, struct job *job, struct trigger_state *slot)
{
    struct blackout *barred = slot->barred;
    assert(barred->written < barred->count && barred->first_ms <= barred->last_ms);
    const struct known_key key = schedule_key(schedule, job, slot, barred->first_ms);
    struct ledger_verdict verdict = {
        .occurrence = jobs_occurrence(job, &key),
        .last_due_ms = MAX_OF(barred->last_ms, barred->first_ms + (int64_t)barred->count - 1),
        .count = barred->count,
        .status = LEDGER_SKIPPED,
        .reason = barred->reason,
        .at_ms = schedule->self->wall_ms};
    ledger_writer_write_verdict(schedule->ledger, &verdict);
    // The meter has had what was written before.
    *meter_outcome(&schedule->self->meter, verdict.status, verdict.reason) -= barred->written;
    watch_verdict(&schedule->answers->watch, job, &verdict);
    barred->written = barred->count;
    cursor_merge(&slot->cursor, barred->last_ms);
}

static void end_stretch(struct schedule *schedule, struct job *job, struct trigger_state *slot)
{
    struct blackout *barred = slot->barred;
    if (barred->written < barred->count && job->tenure.role == TENURE_OWNER)
        write_stretch(schedule, job, slot);
    barred->count = barred->written = 0;
}

bool barred_is(struct schedule *schedule, struct job *job, uint16_t trigger, int64_t at_ms)
{
    const char *reason = blackout_reason(job, trigger, at_ms);
    if (!reason)
        return false;
    struct trigger_state *slot = &job->triggers[trigger];
    struct blackout *barred = slot->barred;
    if (at_ms <= slot->cursor.decided_ms || (barred->count && at_ms <= barred->last_ms))
        return true;
    if (barred->count && barred->reason != reason)
        end_stretch(schedule, job, slot);
    if (!barred->count) {
        barred->first_ms = at_ms;
        barred->write_ms = schedule->self->wall_ms + STALL_FIRST_MS;
    }
    barred->reason = reason;
    barred->last_ms = at_ms;
    barred->count++;
    return true;
}

static void look(struct schedule *schedule, struct job *job, struct trigger_state *slot)
{
    struct blackout *barred = slot->barred;
    if (!barred->count)
        return;
    if (job->tenure.role != TENURE_OWNER ||
        due_limit(barred->limits, schedule->self->wall_ms) != barred->reason) {
        end_stretch(schedule, job, slot);
    } else if (schedule->self->wall_ms >= barred->write_ms && barred->written < barred->count) {
        barred->write_ms = stall_next_write_ms(barred->first_ms, schedule->self->wall_ms);
        write_stretch(schedule, job, slot);
    }
}

void barred_tick(struct schedule *schedule, struct job *job)
{
    for (size_t i = 0; job->row && i < job->trigger_count; i++)
        if (job->triggers[i].barred)
            look(schedule, job, &job->triggers[i]);
}
