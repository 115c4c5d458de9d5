// takeover_unsettled.c - finds the due times without a final outcome, which a takeover asks about.
#include "node/core/jobs/job/executor_placement.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/ownership/takeover.h"
#include "node/ledger/run_outcome.h"

enum { GAP_MS = 60 * 1000 }; // open due times that are further apart get separate ranges, while many are free

bool takeover_is_running_here(const struct takeovers *takeovers, const struct attempts_row *due)
{
    for (size_t i = 0; i < due->attempt_count; i++)
        if (runs_has(takeovers->runs, &due->attempts[i].run))
            return true;
    return false;
}

bool takeover_is_unsettled(const struct takeovers *takeovers, const struct job *job,
                           const struct attempts_row *due)
{
    const struct definition *definition = job->row ? jobs_definition(takeovers->jobs, job) : NULL;
    return run_task_of_attempts(definition, due).status == LEDGER_OPEN ||
           takeover_is_running_here(takeovers, due);
}

size_t takeover_find_open(const struct takeovers *takeovers, const struct job *job,
                          struct message_range out[MESSAGE_RANGE_MAX])
{
    size_t count = 0;
    bool is_adjacent = false; // true if the previous due time was unfinished too, so that its range continues
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (run_kind_of_key(&due->key) != RUN_CALENDAR)
            continue;
        bool is_open = takeover_is_unsettled(takeovers, job, due);
        // The table lacks the runs that were evicted or never arrived, and a reply would bring all of those.
        if (is_adjacent && count < MESSAGE_RANGE_MAX / 2 && due->key.due_ms > out[count - 1].last_ms + GAP_MS)
            is_adjacent = false;
        if (is_open && !is_adjacent && count < MESSAGE_RANGE_MAX)
            out[count++].first_ms = due->key.due_ms;
        if (is_open) {
            // The table is sorted by due time
            assert(count > 0 && out[count - 1].first_ms <= due->key.due_ms);
            out[count - 1].last_ms = due->key.due_ms;
        }
        is_adjacent = is_open;
    }
    return count;
}

bool takeover_has_new_open(const struct takeovers *takeovers, const struct job *job)
{
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (attempts_is_unqueried(&job->attempts, due, &job->ownership.epoch) &&
            takeover_is_unsettled(takeovers, job, due))
            return true;
    }
    return false;
}

bool takeover_has_declined(const struct takeovers *takeovers, const struct job *job)
{
    for (size_t i = 0; i < job->attempts.count; i++)
        if (placement_is_declined(takeovers->jobs, job, &job->attempts.items[i]))
            return true;
    return false;
}
