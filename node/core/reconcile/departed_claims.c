// departed_claims.c - closes the claims of departed nodes that no owner is responsible for.
//
// A node has departed if it was expelled or replaced, or has been offline for EVIDENCE_WAIT_MS. The owner of
// a job closes such a node's claims (scheduler/failover_recovery.h). But a job that runs on every node has no
// owner other than the node itself, and a deleted job has none at all.
//
// After a node departs, and after startup if one has, each node therefore examines those jobs.
// It reads the open claims from its own disk, asks the online nodes about each, and records `lost` if none
// knows an outcome. A result that arrives later outranks that.
#include "crdt/directory_node.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "crdt/table_job_merge.h"
#include "node/core/job/evidence.h"
#include "node/core/job/jobs.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/reconcile/inquiry_rule.h"
#include "node/core/run/skip_writer.h"
#include "node/core/state/self.h"
#include "proto/reason/reason.h"

enum {
    SEARCH_COUNT_MAX = 1000 * 1000, // above any job's history
    // Time for the departed node's last records to arrive. Each node adds up to the same again, so that the
    // replicas seldom close a claim twice.
    DELAY_MS = 10 * 1000,
    RETRY_MS = 60 * 1000,
};

static bool has_departed(const struct api *api, const struct directory_node *node)
{
    return node && !node_id_equal(&node->id, &api->self->id) &&
           (node->is_revoked || (fleet_is_offline(api->fleet, &node->id) &&
                                 fleet_silent_ms(api->fleet, &node->id) >= EVIDENCE_WAIT_MS));
}

// Returns true unless all claims that the job ever had are in the care of its owner.
static bool may_lack_owner(const struct api *api, const char *name)
{
    const struct job *job = jobs_find(api->jobs, name);
    return !job || !job->row || job->spec.is_per_node || job->incarnation > 1 ||
           job->spec.schedule_version > 1;
}

// Opens the inquiry for the first such job after `row`, so that they take turns.
static void open_next_job(struct api *api, const struct table_job *row, uint64_t delay_ms)
{
    struct ledger_occurrence subject = {0};
    while ((row = table_next_job(&api->self->table, row))) {
        const struct table_job_key key = table_job_get_key(row);
        name_join_job(key.namespace_name, key.name, subject.job);
        if (may_lack_owner(api, subject.job)) {
            inquiry_open(api->self, INQUIRY_JOB_CLAIMS, &subject, delay_ms, 0);
            return;
        }
    }
}

void departed_claims_survey(struct api *api)
{
    size_t count = 0;
    for (const struct directory_node *node = NULL; (node = directory_next(&api->self->directory, node));)
        count += has_departed(api, node);
    if (count > api->survey.departed_count)
        open_next_job(api, NULL, DELAY_MS + api->self->id.b[0] * (uint64_t)DELAY_MS / 256);
    api->survey.departed_count = count;
}

// Returns the departed node that claimed the occurrence last, if it is open and has no owner. Else returns
// NULL.
static const struct directory_node *find_departed(const struct api *api, const struct history_item *due)
{
    if (history_status(due) != LEDGER_OPEN || !due->run_count)
        return NULL;
    for (size_t i = 0; i < due->run_count; i++)
        if (!has_departed(api, directory_find(&api->self->directory, &due->runs[i].executor)))
            return NULL;
    const struct job *job = jobs_find(api->jobs, due->job);
    const bool has_owner =
        job && job->row && job->incarnation == due->incarnation &&
        (run_target_of(&due->key.target) == RUN_ANY_NODE || jobs_is_task(job, &due->key.target));
    return has_owner ? NULL : directory_find(&api->self->directory, &due->runs[due->run_count - 1].executor);
}

static void close_claim(struct api *api, const struct history_item *due, const struct directory_node *node)
{
    const struct reason reason = node->is_revoked ? reason_make(REASON_EXECUTOR_EXPELLED)
                                                  : reason_make(REASON_EXECUTOR_DIED, node->name);
    const struct ledger_skip skip = {.occurrence = attempts_occurrence(due->job, due->incarnation, &due->key),
                                     .root = due->root,
                                     .last_due_ms = due->key.due_ms,
                                     .count = 1,
                                     .status = LEDGER_LOST,
                                     .reason = reason.packed};
    skip_write(api->runs, NULL, skip, (struct skip_options){0});
}

static enum inquiry_next_step ask_disk(struct api *api, struct inquiry *inquiry, struct inquiry_query *query)
{
    open_next_job(api, jobs_row(api->jobs, inquiry->subject.job), 0);
    *query = (struct inquiry_query){
        {.kind = EFFECT_QUERY_OPEN, .job = inquiry->subject.job, .limit = SEARCH_COUNT_MAX}, QUERY_LOCAL};
    return INQUIRY_ASK;
}

static enum inquiry_next_step ask_fleet(struct api *api, struct inquiry *inquiry, struct inquiry_query *query)
{
    (void)query;
    return inquiry->subject.due_ms > api->self->wall_ms ? INQUIRY_WAIT : INQUIRY_ASK;
}

static enum inquiry_next_step judge(struct api *api, struct inquiry *inquiry, struct answer *answer)
{
    for (size_t i = 0; i < answer->history.count; i++) {
        const struct history_item *due = &answer->history.items[i];
        const struct directory_node *node = find_departed(api, due);
        const struct attempts_key key = attempts_parent_of(&due->key); // one query serves all tasks of a run
        const struct ledger_occurrence run = attempts_occurrence(due->job, due->incarnation, &key);
        if (node && inquiry->kind == INQUIRY_JOB_CLAIMS)
            inquiry_open(api->self, INQUIRY_CLAIM, &run, 0, 0);
        else if (node && inquiry_find(api->self, INQUIRY_CLAIM, &run) == inquiry)
            close_claim(api, due, node);
    }
    return INQUIRY_SETTLED;
}

const struct inquiry_rule JOB_CLAIMS_RULE = {ask_disk, judge, .parallel_count = 1};
const struct inquiry_rule CLAIM_RULE = {ask_fleet,
                                        judge,
                                        .patience_count = UINT32_MAX,
                                        .parallel_count = 1,
                                        .wait_min_ms = RETRY_MS,
                                        .wait_max_ms = RETRY_MS};
