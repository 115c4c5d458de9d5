#include "node/core/reconcile/split_retry.h"

#include "crdt/job_table.h"
#include "node/core/api/api.h"
#include "node/core/job/jobs.h"
#include "node/core/job/node_chain.h"
#include "node/core/job/run_version.h"
#include "node/core/triggers/sources/upstream_fan_in.h"
#include "node/ledger/history_rows.h"
#include "proto/record/definition.h"

// Returns true if the trigger fires on the retried job's failures too. It then never waits for a retry.
static bool takes_failures(const struct job *job, const struct definition_trigger *trigger,
                           const struct job *retried)
{
    return trigger->kind == DEFINITION_AFTER && trigger->outcome != DEFINITION_OUTCOME_OK &&
           upstream_is_named(trigger, job->name, retried->name, retried->spec.is_hook);
}

// Returns true if the original run of this job had to wait for the retry on the nodes that had failed.
// Otherwise its tasks may have followed the failure, and say nothing about the retry.
static bool awaits_retry(const struct jobs *jobs, const struct history_item *run,
                         const struct run_request *request)
{
    CLEANUP(run_version_deinit) struct run_version version = {0};
    CLEANUP(node_chain_deinit) struct node_chain chain = {0};
    char name[NAME_JOB_SIZE];
    name_join_job(request->namespace_name, request->name, name);
    const struct job *job = jobs_find(jobs, run->job), *retried = jobs_find(jobs, name);
    const struct definition_trigger *trigger = run_version_init_trigger(&version, jobs, job, &run->key);
    if (!trigger || !retried || takes_failures(job, trigger, retried))
        return false;
    node_chain_add(&chain, jobs, job, trigger, NULL);
    for (size_t i = 0; i < chain.count; i++) {
        const struct definition *definition = jobs_definition(jobs, chain.items[i]);
        for (size_t k = 0; k < definition->trigger_count; k++)
            if (takes_failures(chain.items[i], &definition->triggers[k], retried))
                return false;
    }
    return true;
}

bool split_retry_is_possible(const struct api *api, const struct history_item *run)
{
    const struct table_run_request *row = jobs_find_request(api->jobs, &run->root.request);
    bool lacks_tasks = false;
    for (size_t i = 1; row && i <= run->task_count; i++)
        lacks_tasks |= run[i].is_derived;
    return lacks_tasks && run_request_is_retry(&row->body) && awaits_retry(api->jobs, run, &row->body);
}

// Returns true if `task` is a success of the original run that began after the retry was requested. An
// earlier one followed an earlier retry.
static bool has_completed_original(const struct history_item *task, const struct history_item *run,
                                   const struct run_request *request)
{
    return task->incarnation == run->incarnation && task->key.trigger == run->key.trigger &&
           task->root.time_ms == run->root.time_ms && hash_equal(&task->root.cause, &run->root.cause) &&
           !hash_equal(&task->root.request, &run->root.request) && task->run_count &&
           history_status(task) == LEDGER_OK &&
           history_deciding_run(task)->started_ms >= request->not_before_ms;
}

bool split_retry_has_succeeded(const struct api *api, const struct history *history,
                               const struct history_item *run)
{
    const struct table_run_request *row = jobs_find_request(api->jobs, &run->root.request);
    for (const struct history_item *task = run + 1; row && task <= run + run->task_count; task++) {
        bool is_ok = history_status(task) == LEDGER_OK;
        for (size_t i = 0; task->is_derived && !is_ok && i < history->count; i++)
            is_ok = node_id_equal(&history->items[i].key.target, &task->key.target) &&
                    has_completed_original(&history->items[i], run, &row->body);
        if (!is_ok)
            return false;
    }
    return row != NULL;
}
