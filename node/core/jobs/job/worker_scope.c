#include "node/core/jobs/job/worker_scope.h"

#include "crdt/directory_node.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/upstream_fan_in.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/signer_check.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/arena.h"

#include <stdio.h>

bool worker_are_many(const struct jobs *jobs, const struct job *job)
{
    size_t count = 0;
    for (const struct directory_node *node = NULL;
         count <= WORKER_ASKED_COUNT_MAX && (node = directory_next(&jobs->self->directory, node));)
        count += node->is_attached && !node->is_revoked && (!job || jobs_runs_on(jobs, job, &node->id));
    return count > WORKER_ASKED_COUNT_MAX;
}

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
    if (signer_was_unaware(jobs, job, from, NULL))
        return false;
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

static bool is_pinned_to(const struct jobs *jobs, const char *name, const struct node_id *worker)
{
    const struct job *job = jobs_find(jobs, name);
    return job && job->row && job->row->active && jobs_definition(jobs, job)->node[0] &&
           jobs_runs_on(jobs, job, worker);
}

// Returns true if the worker needs a row that `signer`, another node, has signed. The owner of a pinned job
// needs the outcomes of earlier owners, or it would repeat their runs. It gets no claims of a peer: the
// result may share its record with other jobs, and a claim without its result would count as a lost run.
static bool is_needed(const struct jobs *jobs, const struct node_id *worker, const struct node_id *signer,
                      const struct event_row *row)
{
    const struct ledger_occurrence *of = row_occurrence(row);
    if (!of || row_is_private(row))
        return false;
    const bool is_pinned = is_pinned_to(jobs, of->job, worker);
    if (row->kind == EVENT_ROW_SKIP)
        return is_pinned || node_id_equal(&of->target, worker);
    const bool is_inherited = is_pinned && run_target_of(&of->target) == RUN_ANY_NODE;
    if (row->kind == EVENT_ROW_RESULT)
        return is_inherited;
    const struct directory_node *node = directory_find(&jobs->self->directory, signer);
    return node_id_equal(&row->is.claim.executor, worker) ||
           (is_inherited && node && !directory_node_may_admit(node));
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
        if (!is_needed(jobs, node, &envelope.signer, &row))
            return false;
    }
    return true;
}

static bool takes_content(const struct definition *taker, const char *job, unsigned kinds)
{
    return (kinds & WORKER_TAKES_FILES && upstream_gives_files(taker, job)) ||
           (kinds & WORKER_TAKES_LISTS && definition_has_each(taker) && strcmp(taker->each.job, job) == 0);
}

void worker_list_attachments(const struct jobs *jobs, const struct node_id *node, const char *job,
                             struct buffer *out)
{
    const struct directory_node *worker = directory_find(&jobs->self->directory, node);
    const struct table_job *row = worker ? jobs_row(jobs, job) : NULL;
    for (const struct table_record *record = row ? row->records : NULL; record; record = record->next) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        const struct definition version = table_record_as_definition(record, &arena);
        if (version.files.attached.size_bytes && directory_node_is_selected(worker, &version))
            buffer_add(out, &version.files.attached.hash, HASH_SIZE);
    }
}

bool worker_may_know_files(const struct jobs *jobs, const struct node_id *node, const char *job,
                           const struct hash *content)
{
    CLEANUP(buffer_deinit) struct buffer own = {0};
    if (!fleet_is_worker(jobs->fleet, node))
        return true;
    worker_list_attachments(jobs, node, job, &own);
    for (size_t at = 0; at < own.size; at += HASH_SIZE)
        if (memcmp(own.data + at, content, HASH_SIZE) == 0)
            return true;
    return false;
}

bool worker_only_takes_files(const struct jobs *jobs, const struct node_id *node, const char *job)
{
    return !worker_may_speak(jobs, node, MESSAGE_CHUNK_WANT, job) &&
           worker_takes(jobs, node, job, WORKER_TAKES_FILES | WORKER_TAKES_LISTS);
}

bool worker_takes(const struct jobs *jobs, const struct node_id *node, const char *job, unsigned kinds)
{
    for (size_t i = 0; i < jobs->count; i++) {
        const struct job *taker = jobs->items[i];
        if ((taker->spec.takes_upstream_files || taker->spec.has_each) && taker->row &&
            !taker->spec.is_denied && takes_content(jobs_definition(jobs, taker), job, kinds) &&
            worker_may_speak(jobs, node, MESSAGE_CHUNK_WANT, taker->name))
            return true;
    }
    return false;
}
