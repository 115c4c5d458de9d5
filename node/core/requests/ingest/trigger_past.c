#include "node/core/requests/ingest/trigger_past.h"

#include "crdt/directory_node.h"
#include "crdt/hlc_stamp.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/job/evidence.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/core/jobs/replication/ledger_writer.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/scheduling/scheduler/schedule.h"

void trigger_past_pass_over(struct ingest *ingest, struct job *job, struct trigger_state *state,
                            uint64_t since)
{
    cursor_merge(state, MIN_OF(stamp_wall_ms(since), ingest->self->wall_ms));
    ledger_writer_cursor(ingest->ledger, job, state->trigger, state->cursor.decided_ms);
    cursor_mark_written(state);
}

uint64_t trigger_past_followed_until(const struct ingest *ingest, const struct job *job,
                                     uint64_t schedule_version)
{
    const struct table_record *active = job->row->active;
    bool is_back = schedule_version < job->spec.schedule_version;
    uint64_t deleted = 0;
    for (const struct table_record *record = NULL; (record = table_job_next_record(job->row, record));) {
        is_back |= record != active && record->schedule_tag == active->schedule_tag;
        if (record->kind == TABLE_RECORD_DELETE && record->incarnation == active->incarnation + 1)
            deleted = record->stamp;
        // A revocation has voided a concurrent `add`, and with it this node's memory of its own tasks.
        if (job->spec.is_per_node && !job->spec.schedule_version && record->kind == TABLE_RECORD_DEFINITION &&
            record->incarnation == active->incarnation && !table_record_counts(record))
            return stamp_of_wall_ms(ingest->self->wall_ms);
    }
    return deleted ? deleted : is_back && job->spec.schedule_version ? job->spec.since : 0;
}

// Leaves the past due times of a schedule that arrives late to a query of the fleet. They may have run in
// another partition, and this node's takeover has asked only about the schedule that it knew then.
static void hold_past(struct ingest *ingest, struct job *job, struct trigger_state *state)
{
    const int64_t wall_ms = ingest->self->wall_ms;
    if (job->ownership.role == OWNER_STATE_NONE ||
        stamp_wall_ms(jobs_since(job, state->trigger)) > wall_ms - EVIDENCE_RETURN_MS)
        return;
    if (!state->end_period_ms)
        open_hold_until(ingest->jobs, job, state, wall_ms);
    else if (state->cursor.decided_ms + state->end_period_ms < wall_ms)
        cursor_merge(state, wall_ms); // a run of the fixed delay may have ended just now
}

// Records this node's tasks as skipped for the time in which it followed edits that a revocation has voided.
// Other nodes may have run theirs, and those runs would wait for this node for good.
static void skip_voided(struct ingest *ingest, struct job *job, const struct trigger_state *state)
{
    const struct ledger_skip skip = {.status = LEDGER_SKIPPED,
                                     .reason = REASON_CONST(SCHEDULE_CHANGED_AFTER_CLAIM)};
    int64_t from_ms = INT64_MAX;
    for (const struct table_record *record = NULL; (record = table_job_next_record(job->row, record));)
        if (record->kind == TABLE_RECORD_DEFINITION && !table_record_counts(record) &&
            record->stamp > job->spec.since && record->schedule_tag != job->spec.schedule_tag)
            from_ms = MIN_OF(from_ms, stamp_wall_ms(record->stamp));
    from_ms = MAX_OF(MAX_OF(from_ms, job->low_water_ms), cause_earliest_ms(ingest->jobs, job));
    if (from_ms >= state->cursor.decided_ms)
        return;
    struct trigger_state past = *state;
    cursor_reset(&past, from_ms);
    (void)schedule_skip_until(ingest->schedule, job, &past, state->cursor.decided_ms, &skip);
}

void trigger_past_settle(struct ingest *ingest, struct job *job, const struct definition *definition,
                         uint32_t kept)
{
    if (job->spec.is_per_node &&
        !(ingest->self->is_ready && jobs_runs_on(ingest->jobs, job, &ingest->self->id)))
        return;
    // An attached worker has not seen the versions that excluded it.
    const bool has_missed_edits =
        definition->nodes_since && fleet_is_attached(ingest->fleet, &ingest->self->id);
    for (size_t i = 0; i < job->trigger_count; i++) {
        const bool is_kept = kept >> i & 1;
        const bool may_be_selected = is_kept || has_missed_edits;
        if (job->spec.is_per_node && may_be_selected && !job->ranking.records_skips)
            trigger_past_pass_over(ingest, job, &job->triggers[i], definition->nodes_since);
        if (!is_kept && job->spec.is_per_node)
            skip_voided(ingest, job, &job->triggers[i]);
        else if (!is_kept)
            hold_past(ingest, job, &job->triggers[i]);
    }
}
