#include "node/core/jobs/job/start_time_jitter.h"

#include "crdt/job_table.h"
#include "node/calendar/due_times.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/run_version.h"
#include "node/ledger/attempt_table.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"

bool start_time_is_caught_up(const struct attempts_key *key, int64_t claimed_ms)
{
    return key->due_ms && run_kind_of_key(key) == RUN_CALENDAR &&
           key->due_ms + START_TIME_LATE_MS < claimed_ms;
}

// Returns the wall time at which the occurrence became due, or INT64_MAX if the occurrence is unknown.
static int64_t became_due_ms(const struct jobs *jobs, const struct job *job, const struct attempts_key *key)
{
    if (run_kind_of_key(key) == RUN_CALENDAR)
        return key->due_ms;
    const struct attempts_row *due = attempts_find(&job->attempts, key);
    int64_t first_ms = INT64_MAX;
    for (size_t i = 0; due && i < due->attempt_count; i++) {
        const struct attempt *attempt = &due->attempts[i];
        int64_t at_ms = attempt->claimed_ms ? attempt->claimed_ms : attempt->ended_ms;
        first_ms = MIN_OF(first_ms, at_ms);
    }
    // The request may be so old that the table has dropped it
    const struct table_run_request *request = jobs_find_request(jobs, &key->cause);
    return MAX_OF(first_ms, request ? request->body.not_before_ms : 0);
}

int64_t start_time_limit_ms(const struct jobs *jobs, const struct job *job, const struct attempts_key *key)
{
    CLEANUP(run_version_deinit) struct run_version version = {0};
    int64_t limit_ms =
        run_version_init(&version, jobs, job, key, 1) ? (int64_t)version.definition->total_limit_ms : 0;
    int64_t due_ms = limit_ms ? became_due_ms(jobs, job, key) : INT64_MAX;
    return due_ms == INT64_MAX ? INT64_MAX : due_ms + limit_ms;
}

int64_t start_time_deadline_ms(const struct jobs *jobs, const struct job *job, const struct attempts_key *key)
{
    CLEANUP(run_version_deinit) struct run_version version = {0};
    bool has_trigger =
        key->due_ms && run_kind_of_key(key) == RUN_CALENDAR && run_version_init(&version, jobs, job, key, 1);
    uint64_t expires_ms = has_trigger ? trigger_by_number(version.definition, key->trigger)->expires_ms : 0;
    int64_t limit_ms = start_time_limit_ms(jobs, job, key);
    return expires_ms ? MIN_OF(key->due_ms + (int64_t)expires_ms, limit_ms) : limit_ms;
}

bool start_time_is_expired(const struct jobs *jobs, const struct job *job, const struct attempts_key *key)
{
    const struct attempts_row *due = attempts_find(&job->attempts, key);
    bool has_started = due && attempts_last_ended(due);
    return jobs->self->wall_ms >
           (has_started ? start_time_limit_ms(jobs, job, key) : start_time_deadline_ms(jobs, job, key));
}

const char *start_time_why_expired(const struct jobs *jobs, const struct job *job,
                                   const struct attempts_key *key)
{
    return jobs->self->wall_ms > start_time_limit_ms(jobs, job, key) ? REASON_CONST(TOTAL_LIMIT_BEFORE_START)
                                                                     : REASON_CONST(DEADLINE_PASSED);
}

// Caps a start delay, `span_ms`, at half of the time between `from_ms` and the occurrence's start deadline.
static uint64_t bounded_ms(const struct jobs *jobs, const struct job *job, const struct attempts_key *key,
                           int64_t from_ms, uint64_t span_ms)
{
    int64_t left_ms = MAX_OF(start_time_deadline_ms(jobs, job, key) - MAX_OF(from_ms, 0), 0);
    return MIN_OF(span_ms, (uint64_t)left_ms / 2);
}

int64_t start_time_first_ms(const struct jobs *jobs, const struct job *job, const struct attempts_key *key,
                            int64_t claimed_ms)
{
    if (!key->due_ms || run_kind_of_key(key) != RUN_CALENDAR)
        return claimed_ms;
    uint64_t jitter_ms = bounded_ms(jobs, job, key, key->due_ms, jobs_definition(jobs, job)->jitter_ms);
    return key->due_ms + due_offset_ms(jitter_ms, job->name, &key->target);
}

int64_t start_time_ms(const struct jobs *jobs, const struct job *job, const struct attempts_key *key,
                      int64_t claimed_ms)
{
    int64_t first_ms = start_time_first_ms(jobs, job, key, claimed_ms);
    if (!start_time_is_caught_up(key, claimed_ms))
        return first_ms;
    uint64_t spread_ms =
        bounded_ms(jobs, job, key, claimed_ms, jobs_definition(jobs, job)->catch_up_spread_ms);
    return MAX_OF(first_ms, claimed_ms + due_offset_ms(spread_ms, job->name, &jobs->self->id));
}
