#include "node/core/requests/reconcile/split_retry.h"

#include "crdt/job_table.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/ledger/history_rows.h"
#include "proto/record/definition.h"

#include <string.h>

// Returns true if a success of the retried job is the only way to trigger the run: each job in between has
// one trigger, which names one upstream job.
static bool follows_only_success(const struct jobs *jobs, const struct history_item *run,
                                 const struct run_request *request)
{
    CLEANUP(run_version_deinit) struct run_version version = {0};
    char retried[NAME_JOB_SIZE];
    name_join_job(request->namespace_name, request->name, retried);
    const struct job *job = jobs_find(jobs, run->job);
    const struct definition_trigger *trigger =
        job ? run_version_init_trigger(&version, jobs, job, &run->key) : NULL;
    // The bound ends the walk in a cycle
    for (size_t i = 0;
         i < jobs->count && trigger && trigger->kind == DEFINITION_AFTER && trigger->job_count == 1; i++) {
        if (strcmp(trigger->jobs[0], retried) == 0)
            return trigger->outcome == DEFINITION_OUTCOME_OK;
        job = jobs_find(jobs, trigger->jobs[0]);
        const struct definition *upstream = job ? jobs_definition(jobs, job) : NULL;
        trigger = upstream && upstream->trigger_count == 1 ? upstream->triggers : NULL;
    }
    return false;
}

bool split_retry_is_possible(const struct ingest *ingest, const struct history_item *run)
{
    const struct table_run_request *row = jobs_find_request(ingest->jobs, &run->root.request);
    bool lacks_tasks = false;
    for (size_t i = 1; row && i <= run->task_count; i++)
        lacks_tasks |= run[i].is_derived;
    return lacks_tasks && run_request_is_retry(&row->body);
}

// Returns true if `task` belongs to the original run, has succeeded, and started after the retry was
// requested. A task that started before that cannot have followed this retry.
static bool has_completed_original(const struct history_item *task, const struct history_item *run,
                                   const struct run_request *request)
{
    return task->incarnation == run->incarnation && task->key.trigger == run->key.trigger &&
           task->root.time_ms == run->root.time_ms && hash_equal(&task->root.cause, &run->root.cause) &&
           !hash_equal(&task->root.request, &run->root.request) && task->run_count &&
           history_status(task) == LEDGER_OK &&
           history_deciding_run(task)->started_ms >= request->not_before_ms;
}

bool split_retry_has_succeeded(const struct ingest *ingest, const struct history *history,
                               const struct history_item *run)
{
    const struct table_run_request *row = jobs_find_request(ingest->jobs, &run->root.request);
    if (!row)
        return false;
    // With several paths, a task counts only if a skip record shows that it waited for a retry
    const bool is_only_path = follows_only_success(ingest->jobs, run, &row->body);
    for (const struct history_item *task = run + 1; task <= run + run->task_count; task++) {
        bool is_ok = history_status(task) == LEDGER_OK;
        for (size_t i = 0; task->is_derived && !is_ok && i < history->count; i++) {
            const struct history_item *other = &history->items[i];
            is_ok = node_id_equal(&other->key.target, &task->key.target) &&
                    (is_only_path || other->was_withheld) && has_completed_original(other, run, &row->body);
        }
        if (!is_ok)
            return false;
    }
    return true;
}
