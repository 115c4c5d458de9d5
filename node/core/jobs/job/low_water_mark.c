#include "node/core/jobs/job/low_water_mark.h"

#include "node/calendar/due_times.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/ledger/history_end.h"

#define MODULE low_water_mark

// A run is filed under its owner's clock, which may be behind the clock that dated its cause
enum { SKEW_MS = 5000 };

static void raise_mark(const struct jobs *jobs, struct job *job, int64_t mark_ms)
{
    const struct definition *definition = jobs_definition(jobs, job);
    OWN(job, low_water_ms) = MAX_OF(job->low_water_ms, mark_ms);
    for (size_t i = 0; i < job->trigger_count; i++)
        if (due_has_calendar(trigger_by_number(definition, i)) || trigger_by_number(definition, i)->from_end)
            cursor_merge(&job->triggers[i], mark_ms);
}

bool low_water_spares_waiting(const struct job *job)
{
    return job->spec.has_event_trigger || job->spec.fanout_kind;
}

bool low_water_spares_cause(const struct jobs *jobs, const struct hash *cause)
{
    return event_set_find(&jobs->self->events, cause) || jobs_find_request(jobs, cause);
}

void low_water_note_gap(struct job *job, int64_t until_ms)
{
    OWN(job, gap_ms) = MAX_OF(job->gap_ms, until_ms);
}

static void read_mark(struct jobs *jobs, const struct job *job)
{
    jobs->low_water_reads++;
    const struct effect_query query = {.kind = EFFECT_QUERY_CAUSE, .job = job->name, .wants_end = true};
    disk_read_start(jobs->self, &query, jobs->low_water_read);
}

void low_water_load(struct jobs *jobs, struct bytes encoded)
{
    struct history_end end = {0};
    history_end_merge(&end, encoded, clock_horizon_ms(jobs->self));
    struct job *job = jobs_find(jobs, end.job);
    // What peers have not copied of a per-node job says nothing about this node's own tasks
    if (job && !(job->spec.is_per_node && end.limit == HISTORY_NOT_COPIED))
        raise_mark(jobs, job, end.deleted_ms);
    if (job && end.limit != HISTORY_NOT_COPIED)
        low_water_note_gap(job, end.deleted_ms);
}

static void store_omitted(struct jobs *jobs, const char *name, int64_t omitted_ms)
{
    outbox_write(&jobs->self->outbox, &(struct effect_write){.kind = EFFECT_WRITE_OMITTED,
                                                             .class = EFFECT_WRITE_MUST,
                                                             .can_wait = true,
                                                             .job = name,
                                                             .before_ms = omitted_ms});
}

void low_water_adopt(struct jobs *jobs, struct job *job, int64_t mark_ms)
{
    if (mark_ms > job->gap_ms && low_water_spares_waiting(job)) // this node may have pruned as far
        read_mark(jobs, job);
    if (mark_ms <= job->low_water_ms || mark_ms > jobs->self->wall_ms)
        return;
    raise_mark(jobs, job, mark_ms);
    store_omitted(jobs, job->name, mark_ms);
}

void low_water_note_omitted(struct jobs *jobs, const char *name, int64_t omitted_ms)
{
    if (omitted_ms <= 0 || omitted_ms > jobs->self->wall_ms || !jobs_row(jobs, name))
        return;
    store_omitted(jobs, name, omitted_ms);
    // Calendar triggers have their cursors, and an owner has the mark from its takeover.
    const struct job *job = jobs_find(jobs, name);
    if (job && job->spec.has_event_trigger && job->ownership.role != OWNER_STATE_OWNER &&
        omitted_ms > job->low_water_ms)
        read_mark(jobs, job);
}

static bool is_covered(const struct jobs *jobs, int64_t mark_ms, int64_t at_ms)
{
    const bool is_recent = at_ms > jobs->self->wall_ms - CLOCK_HORIZON_MS;
    return mark_ms && at_ms <= mark_ms + (is_recent ? 0 : SKEW_MS);
}

bool low_water_covers(const struct jobs *jobs, const struct job *job, int64_t at_ms)
{
    return is_covered(jobs, job->low_water_ms, at_ms);
}

bool low_water_covers_waiting(const struct jobs *jobs, const struct job *job, int64_t at_ms)
{
    return is_covered(jobs, MIN_OF(job->low_water_ms, job->gap_ms), at_ms);
}
