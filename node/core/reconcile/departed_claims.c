#include "node/core/reconcile/departed_claims.h"

#include "crdt/directory_node.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "crdt/table_job_merge.h"
#include "node/core/effect.h"
#include "node/core/ingest/ingest.h"
#include "node/core/job/evidence.h"
#include "node/core/job/jobs.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/query/history_query.h"
#include "node/core/query/pending_answer.h"
#include "node/core/replication/ledger_writer.h"
#include "node/core/run/skip_writer.h"
#include "node/core/state/self.h"
#include "proto/reason/reason.h"

#include <stdlib.h>
#include <string.h>

static answer_callback on_history;

enum { SEARCH_COUNT_MAX = 1000 * 1000 }; // newest records of a job that are searched for open claims

void departed_deinit(struct departed_claims *departed)
{
    free(departed->items);
    *departed = (struct departed_claims){0};
}

static bool has_departed(const struct ingest *ingest, const struct directory_node *node)
{
    return node && !node_id_equal(&node->id, &ingest->self->id) &&
           (node->is_revoked || (fleet_is_offline(ingest->fleet, &node->id) &&
                                 fleet_silent_ms(ingest->fleet, &node->id) >= EVIDENCE_WAIT_MS));
}

static void plan_sweep(struct ingest *ingest, uint64_t delay_ms)
{
    const uint64_t at_ms =
        ingest->self->now_ms + delay_ms + ingest->self->id.b[0] * (uint64_t)DEPARTED_DELAY_MS / 256;
    struct departed_claims *departed = &ingest->departed;
    departed->sweep_ms = departed->sweep_ms ? MIN_OF(departed->sweep_ms, at_ms) : at_ms;
}

// --- queries ---

// Returns true unless all claims that the job ever had are in the care of its owner.
static bool may_lack_owner(const struct ingest *ingest, const char *name)
{
    const struct job *job = jobs_find(ingest->jobs, name);
    return !job || !job->row || job->spec.is_per_node || job->incarnation > 1 ||
           job->spec.schedule_version > 1;
}

// Advances to the next job in name order that needs a sweep. Returns false after the last.
static bool next_job(struct ingest *ingest)
{
    char *name = ingest->departed.job;
    const struct table_job *row = name[0] ? jobs_row(ingest->jobs, name) : NULL;
    while ((row = table_next_job(&ingest->self->table, row))) {
        const struct table_job_key key = table_job_get_key(row);
        name_join_job(key.namespace_name, key.name, name);
        if (may_lack_owner(ingest, name))
            return true;
    }
    name[0] = '\0';
    return false;
}

// Asks the fleet about the next claim, or else the local disk for the open claims of the next job.
static void query_next(struct ingest *ingest)
{
    struct departed_claims *departed = &ingest->departed;
    departed->is_sweeping = departed->count || next_job(ingest);
    if (!departed->is_sweeping)
        return;
    struct effect_query query = {.kind = EFFECT_QUERY_OPEN, .limit = SEARCH_COUNT_MAX};
    if (departed->count) {
        const struct attempts_key *key = &departed->items[departed->count - 1].key;
        query = hash_is_zero(&key->cause)
                    ? (struct effect_query){.kind = EFFECT_QUERY_DUE,
                                            .since_ms = key->due_ms,
                                            .until_ms = key->due_ms}
                    : (struct effect_query){.kind = EFFECT_QUERY_CAUSE, .cause = key->cause};
    }
    query.job = departed->job;
    query_start(ingest, query, departed->count ? QUERY_FLEET : QUERY_LOCAL, on_history, ingest);
}

void departed_tick(struct ingest *ingest)
{
    struct departed_claims *departed = &ingest->departed;
    size_t count = 0;
    if (!fleet_scan_is_due(ingest->fleet, &departed->count_ms))
        return;
    for (const struct directory_node *node = NULL; (node = directory_next(&ingest->self->directory, node));)
        count += has_departed(ingest, node);
    if (count > departed->node_count)
        plan_sweep(ingest, DEPARTED_DELAY_MS);
    departed->node_count = count;
    if (departed->is_sweeping || !departed->sweep_ms || ingest->self->now_ms < departed->sweep_ms ||
        !fleet_is_settled(ingest->fleet) || ingest->self->is_expelled)
        return;
    departed->sweep_ms = 0;
    query_next(ingest);
}

// --- replies ---

// Returns the departed node that claimed the occurrence last, if it is open and has no owner. Else returns
// NULL.
static const struct directory_node *find_departed(const struct ingest *ingest, const struct history_item *due)
{
    if (history_status(due) != LEDGER_OPEN || !due->run_count || strcmp(due->job, ingest->departed.job) != 0)
        return NULL;
    for (size_t i = 0; i < due->run_count; i++)
        if (!has_departed(ingest, directory_find(&ingest->self->directory, &due->runs[i].executor)))
            return NULL;
    const struct job *job = jobs_find(ingest->jobs, due->job);
    const bool has_owner = job && job->row && job->incarnation == due->incarnation &&
                           (node_id_is_zero(&due->key.target) || jobs_is_task(job, &due->key.target));
    return has_owner ? NULL
                     : directory_find(&ingest->self->directory, &due->runs[due->run_count - 1].executor);
}

static void list_claims(struct ingest *ingest, const struct history *history)
{
    struct departed_claims *departed = &ingest->departed;
    for (const struct history_item *due = history->items; due && due < history->items + history->count; due++)
        if (find_departed(ingest, due))
            *APPEND(departed->items, departed->count, departed->capacity) =
                (struct departed_claim){due->incarnation, due->key};
}

static void close_claim(struct ingest *ingest, const struct history_item *due,
                        const struct directory_node *node)
{
    const struct reason reason = node->is_revoked ? reason_make(REASON_EXECUTOR_EXPELLED)
                                                  : reason_make(REASON_EXECUTOR_DIED, node->name);
    const struct ledger_skip skip = {.occurrence = attempts_occurrence(due->job, due->incarnation, &due->key),
                                     .root = due->root,
                                     .last_due_ms = due->key.due_ms,
                                     .count = 1,
                                     .status = LEDGER_LOST,
                                     .reason = reason.packed};
    skip_write(ingest->runs, NULL, skip, (struct skip_options){0});
}

static void check_claim(struct ingest *ingest, const struct departed_claim *claim,
                        const struct answer *answer)
{
    if (!query_is_complete(ingest, answer) || claim->key.due_ms > ingest->self->wall_ms) {
        plan_sweep(ingest, DEPARTED_RETRY_MS);
        return;
    }
    for (size_t i = 0; i < answer->history.count; i++) {
        const struct history_item *due = &answer->history.items[i];
        const struct directory_node *node = find_departed(ingest, due);
        if (node && due->incarnation == claim->incarnation &&
            attempts_key_compare(&due->key, &claim->key) == 0)
            close_claim(ingest, due, node);
    }
}

static void on_history(void *context, struct answer *answer)
{
    struct ingest *ingest = context;
    struct departed_claims *departed = &ingest->departed;
    history_sort(&answer->history);
    if (departed->count)
        check_claim(ingest, &departed->items[--departed->count], answer);
    else
        list_claims(ingest, &answer->history);
    query_next(ingest);
}
