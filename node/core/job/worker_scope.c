#include "node/core/job/worker_scope.h"

#include "node/core/job/jobs.h"
#include "node/core/job/signer_check.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/state/self.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/arena.h"
#include "proto/record/definition.h"

#include <stdio.h>

bool worker_may_speak(const struct jobs *jobs, const struct node_id *node, uint8_t type, const char *job)
{
    const enum worker_rule rule = worker_rule_from(jobs->fleet, node, WORKER_MESSAGE, type);
    return rule == WORKER_ALLOWED ||
           (rule == WORKER_OWN && signer_check_executor(jobs, job, node) == SIGNER_SELECTED);
}

bool worker_is_heard(const struct jobs *jobs, const struct node_id *from, uint8_t type, const char *job)
{
    if (worker_may_speak(jobs, from, type, job))
        return true;
    // The worker may know an edit that is still on its way here, so `status` judges the job again.
    struct worker_refusal *entry = worker_refusals_get(jobs->fleet, from);
    jobs->self->rejected++;
    if (!entry->job[0] || jobs->self->now_ms - entry->job_ms > WORKER_REPORT_MS ||
        signer_check_executor(jobs, entry->job, from) != SIGNER_REFUSED) {
        snprintf(entry->job, sizeof entry->job, "%s", job);
        entry->job_ms = jobs->self->now_ms;
    }
    return false;
}

bool worker_may_be_asked(const struct jobs *jobs, const struct node_id *node, uint8_t type, const char *job)
{
    const enum worker_rule rule = worker_rule_to(jobs->fleet, node, type);
    if (rule != WORKER_OWN || !job[0])
        return rule != WORKER_REFUSED;
    const enum signer_verdict verdict = signer_check_executor(jobs, job, node);
    return verdict == SIGNER_SELECTED || verdict == SIGNER_HISTORY_ONLY;
}

// Returns true if a row that another node signed is about the worker's own task, and holds no result.
static bool is_about(const struct jobs *jobs, const struct node_id *worker, const struct event_row *row)
{
    if (row->kind == EVENT_ROW_CLAIM)
        return node_id_equal(&row->is.claim.executor, worker);
    if (row->kind != EVENT_ROW_SKIP)
        return false;
    const struct job *job = jobs_find(jobs, row_job(row));
    const bool is_pinned = job && job->row && job->row->active && jobs_definition(jobs, job)->node[0];
    return node_id_equal(&row->is.skip.occurrence.target, worker) ||
           (is_pinned && jobs_runs_on(jobs, job, worker));
}

bool worker_may_read(const struct jobs *jobs, const struct node_id *node, uint8_t type, struct bytes record)
{
    const enum worker_rule rule = worker_rule_to(jobs->fleet, node, type);
    if (rule != WORKER_OWN)
        return rule == WORKER_ALLOWED;
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct row_list items;
    struct event_row row = {0};
    if (envelope_parse(record, &envelope))
        return false;
    if (node_id_equal(&envelope.signer, node))
        return true;
    if (row_list_decode(&envelope, &arena, &items))
        return false;
    for (size_t i = 0; i < items.count; i++) {
        row_list_get(&items, i, &row);
        if (!is_about(jobs, node, &row))
            return false;
    }
    return true;
}
