#include "node/core/scheduler/self_pause.h"

#include "crdt/hlc_stamp.h"
#include "crdt/table_job.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/job/jobs.h"
#include "node/ledger/row.h"
#include "node/ledger/circuit_breaker.h"
#include "node/core/membership/fleet.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/scheduler/suspension.h"
#include "node/core/clock/clock_trust.h"
#include "node/core/state/outbox.h"
#include "node/core/state/query_id.h"
#include "node/core/state/self.h"
#include "proto/record/definition.h"
#include "proto/base/sorted.h"

#include <stdio.h>

static void read_disk(struct schedule *schedule, struct job *job)
{
    const struct effect_query query = {.query = query_id_new(schedule->self, QUERY_CIRCUIT_BREAKER),
                                       .kind = EFFECT_QUERY_RUNS,
                                       .job = job->name,
                                       .limit = STREAK_COUNT_MAX};
    struct self_pause_reading *reading =
        APPEND(schedule->breaker_reads, schedule->breaker_read_count, schedule->breaker_read_capacity);
    reading->query = job->streak->query = query.query;
    snprintf(reading->job, sizeof reading->job, "%s", job->name);
    outbox_query(&schedule->self->outbox, &query);
}

void self_pause_update(struct schedule *schedule, struct job *job)
{
    if (!job->row || !job->row->active || !job->spec.has_circuit_breaker) {
        streak_free(job->streak);
        job->streak = NULL;
        return;
    }
    if (!job->streak)
        job->streak = base_alloc(1, sizeof *job->streak);
    job->streak->since_ms = MAX_OF(stamp_wall_ms(job->row->active->stamp), jobs_resumed_ms(job));
    if (job->tenure.role != TENURE_OWNER || !schedule->self->is_ready)
        return;
    if (clock_is_sure(schedule->self))
        streak_correct(job->streak, schedule->self->wall_ms + CLOCK_FAR_MS);
    if (!job->streak->is_read && !job->streak->query)
        read_disk(schedule, job);
}

int64_t self_pause_ms(const struct schedule *schedule, const struct job *job)
{
    if (!job->streak || !job->streak->is_read || job->tenure.role != TENURE_OWNER)
        return 0;
    return streak_paused_ms(job->streak, jobs_definition(schedule->jobs, job), &job->attempts);
}

static int by_query(const void *element, const void *key)
{
    uint64_t mine = ((const struct self_pause_reading *)element)->query, wanted = *(const uint64_t *)key;
    return (mine > wanted) - (mine < wanted);
}

static bool find_reading(const struct schedule *schedule, uint64_t query, size_t *ret_at)
{
    return sorted_find(SORTED(schedule->breaker_reads, schedule->breaker_read_count, by_query), &query,
                       ret_at);
}

// Returns the job that the query was for, or NULL if it has since been deleted or changed.
static struct job *job_of(const struct schedule *schedule, const struct self_pause_reading *reading)
{
    struct job *job = jobs_find(schedule->jobs, reading->job);
    return job && job->streak && job->streak->query == reading->query ? job : NULL;
}

// Returns true if the row counts toward the breaker. For a per-node job, each node counts only its own runs.
static bool is_counted(const struct schedule *schedule, const struct job *job, const struct event_row *row)
{
    const struct ledger_occurrence *occurrence = row_occurrence(row);
    const struct node_id target = jobs_target(schedule->jobs, job);
    return occurrence && occurrence->life == job->life && node_id_equal(&occurrence->target, &target) &&
           (job->spec.is_per_node ? node_id_equal(&row->signer, &target)
                                  : !fleet_is_expelled(schedule->fleet, &row->signer));
}

bool self_pause_row(struct schedule *schedule, uint64_t query, const struct event_row *row)
{
    size_t at;
    if (!find_reading(schedule, query, &at))
        return false;
    struct job *job = job_of(schedule, &schedule->breaker_reads[at]);
    if (!job || !is_counted(schedule, job, row))
        return true;
    if (row->kind == EVENT_ROW_RESULT)
        streak_result(job->streak, &row->is.result);
    if (row->kind == EVENT_ROW_VERDICT)
        streak_verdict(job->streak, &row->is.verdict);
    return true;
}

bool self_pause_rows_done(struct schedule *schedule, uint64_t query)
{
    size_t at;
    if (!find_reading(schedule, query, &at))
        return false;
    struct job *job = job_of(schedule, &schedule->breaker_reads[at]);
    SORTED_REMOVE(schedule->breaker_reads, schedule->breaker_read_count, at);
    if (!job)
        return true;
    job->streak->query = 0;
    job->streak->is_read = true;
    stall_update(schedule, job);
    schedule_job(schedule, job);
    return true;
}
