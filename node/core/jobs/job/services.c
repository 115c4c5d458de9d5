#include "node/core/jobs/job/services.h"

#include "crdt/hlc_stamp.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/live_runs.h"
#include "node/ledger/run_outcome.h"
#include "proto/record/secret_record.h"

enum {
    PREDECESSOR_MS = 5000, // time for a node to report the old copy of a service that was added again
    DOUBLING_COUNT_MAX = 8,
    EXCUSED_LOSS_COUNT = 3, // runs in a row that may end with their node before the service is blamed
};

// Returns the wall time of the last edit or resume, or 0 if a clock that was far ahead signed it.
static int64_t changed_ms(const struct jobs *jobs, const struct job *job)
{
    const int64_t at_ms = MAX_OF(stamp_wall_ms(jobs_definition(jobs, job)->stamp), jobs_resumed_ms(job));
    return at_ms <= jobs->self->wall_ms + SERVICES_DELAY_MS_MAX ? at_ms : 0;
}

static enum ledger_status status_of(const struct jobs *jobs, const struct job *job,
                                    const struct attempts_row *due)
{
    return run_task_of_attempts(jobs_definition(jobs, job), due).status;
}

// Counts the latest runs that ended early, back to a stable or cancelled run, an edit or a resume.
static unsigned count_short_runs(const struct jobs *jobs, const struct job *job)
{
    const int64_t since_ms = changed_ms(jobs, job);
    unsigned count = 0, lost_count = 0;
    for (size_t i = job->attempts.count; i-- > 0 && count < DOUBLING_COUNT_MAX;) {
        const struct attempts_row *due = &job->attempts.items[i];
        const enum ledger_status status = status_of(jobs, job, due);
        const int64_t end_ms = status == LEDGER_OPEN ? jobs->self->wall_ms : due->settled_ms;
        if (status != LEDGER_OPEN && end_ms < due->key.due_ms)
            break; // the clock was set back, so the duration is unknown
        if (due->key.due_ms <= since_ms || status == LEDGER_CANCELLED ||
            end_ms - MAX_OF(due->key.due_ms, attempts_first_claimed_ms(due)) >= SERVICES_STABLE_MS)
            break;
        count += status == LEDGER_LOST ? ++lost_count > EXCUSED_LOSS_COUNT : status != LEDGER_OPEN;
    }
    return count;
}

int64_t services_added_again_ms(const struct jobs *jobs, const struct job *job)
{
    return job->spec.is_service && job->incarnation > 1
               ? MIN_OF(stamp_wall_ms(job->spec.since), changed_ms(jobs, job))
               : 0;
}

int64_t services_restart_ms(const struct jobs *jobs, const struct job *job, int64_t end_ms)
{
    const int64_t delay_ms = (LIMIT_PERIOD_MS_MIN << count_short_runs(jobs, job)) / 2;
    // A due time before an edit would start the replaced version.
    return MAX_OF(end_ms + MIN_OF(delay_ms, (int64_t)SERVICES_DELAY_MS_MAX),
                  MAX_OF(changed_ms(jobs, job) + 1, services_added_again_ms(jobs, job) + PREDECESSOR_MS));
}

// Returns true if the latest finished run got as far as its command, or went down with its node.
static bool was_executed(const struct jobs *jobs, const struct job *job)
{
    enum ledger_status status = LEDGER_OPEN;
    for (size_t i = job->attempts.count; status == LEDGER_OPEN && i-- > 0;)
        status = status_of(jobs, job, &job->attempts.items[i]);
    return status == LEDGER_LOST || status >= LEDGER_TIMEOUT;
}

// Returns the uptime of the copy that an executor has reported, or 0. The ledger may have it as lost.
static int64_t reported_uptime_ms(const struct jobs *jobs, const struct job *job)
{
    const struct live_run *copy = live_runs_find_oldest(jobs, job, LIVE_RUN_RUNNING);
    return copy ? (int64_t)jobs->self->now_ms - copy->started_ms : 0;
}

bool services_is_crash_looping(const struct jobs *jobs, const struct job *job)
{
    return job->spec.is_service && !job->spec.is_paused &&
           reported_uptime_ms(jobs, job) < SERVICES_STABLE_MS &&
           count_short_runs(jobs, job) >= SERVICES_CRASH_LOOP_COUNT && was_executed(jobs, job);
}

int64_t services_up_since_ms(const struct jobs *jobs, const struct job *job)
{
    if (!job->spec.is_service || !job->attempts.count || services_is_crash_looping(jobs, job))
        return 0;
    // Runs without a due time, such as fill-in runs after the clock was set back, are first in the table.
    for (size_t i = 0; i < job->attempts.count && !job->attempts.items[i].key.due_ms; i++)
        if (status_of(jobs, job, &job->attempts.items[i]) == LEDGER_OPEN)
            return attempts_first_claimed_ms(&job->attempts.items[i]);
    const struct attempts_row *last = &job->attempts.items[job->attempts.count - 1];
    return status_of(jobs, job, last) == LEDGER_OPEN || reported_uptime_ms(jobs, job) ? last->key.due_ms : 0;
}

bool services_missed_pause(const struct jobs *jobs, const struct job *job, const struct attempts_key *key)
{
    return key->due_ms && key->due_ms < MIN_OF(jobs_resumed_ms(job), changed_ms(jobs, job));
}

// --- what a restart applies ---

// Returns the stamp at which the value of the definition's secret `index` was set, or 0 if there is none.
static uint64_t value_stamp(const struct jobs *jobs, const struct definition *definition, size_t index)
{
    struct table_job *entry =
        table_find_secret(&jobs->self->table, definition->namespace_name, definition->secrets[index].name);
    const struct table_job_page *page = table_job_page(entry, &jobs->self->id);
    return !page ? 0 : page->secret.value_stamp ? page->secret.value_stamp : page->secret.stamp;
}

uint64_t services_secrets_stamp(const struct jobs *jobs, const struct definition *definition,
                                int64_t until_ms)
{
    uint64_t newest = 0;
    for (size_t i = 0; i < definition->secret_count; i++) {
        const uint64_t stamp = value_stamp(jobs, definition, i);
        newest = MAX_OF(newest, stamp_wall_ms(stamp) <= until_ms ? stamp : 0);
    }
    return newest;
}

int64_t services_revised_ms(const struct jobs *jobs, const struct job *job)
{
    const struct definition *definition = jobs_definition(jobs, job);
    return stamp_wall_ms(MAX_OF(definition->stamp, services_secrets_stamp(jobs, definition, INT64_MAX)));
}

// --- nodes of version 1.0 ---

bool services_node_reports(const struct jobs *jobs, const struct node_id *node)
{
    return !fleet_lacks_feature(jobs->fleet, node, FEATURES_LIVE_RUNS);
}

bool services_newest_wins(const struct jobs *jobs, const struct job *job)
{
    for (const struct directory_node *node = NULL; (node = directory_next(&jobs->self->directory, node));)
        if (!services_node_reports(jobs, &node->id) && !fleet_is_offline(jobs->fleet, &node->id) &&
            (!node->is_worker || jobs_runs_on(jobs, job, &node->id)))
            return true;
    return false;
}

bool services_is_superseded(const struct job *job, const struct attempts_key *key, const struct run_id *run)
{
    // A fill-in run has no due time to compare, so only its own record can show that it was given up.
    const struct attempts_row *own = key->due_ms ? NULL : attempts_find(&job->attempts, key);
    if (own)
        return own->skip != LEDGER_OPEN;
    for (size_t i = job->attempts.count; key->due_ms && i-- > 0;) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (due->key.due_ms < key->due_ms || attempts_key_compare_series(&due->key, key) != 0)
            continue;
        const struct attempt *open = attempts_open_attempt(due);
        return due->key.due_ms > key->due_ms || due->skip != LEDGER_OPEN ||
               (open && !run_id_equal(&open->run, run));
    }
    return false;
}
