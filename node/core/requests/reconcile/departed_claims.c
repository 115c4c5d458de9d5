// departed_claims.c - closes the claims that no owner is responsible for.
//
// A node has departed if it was expelled or replaced, has left, or has been offline for EVIDENCE_WAIT_MS. The
// owner of a job closes such a node's claims (scheduler/failover_recovery.h). But a job that runs on every
// node has no owner other than the node itself, and a deleted job has none at all.
//
// After a node departs, and after startup if one has, each node therefore examines those jobs.
// It reads the open claims from its own disk, asks the online nodes about each, and records `lost` if none
// knows an outcome. A result that arrives later outranks that. A deletion or the removal of a trigger
// has the same effect, without the wait for a departure.
#include "crdt/directory_node.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "crdt/table_job_merge.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/evidence.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/jobs/run/skip_writer.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/reconcile/inquiry_rule.h"
#include "node/core/requests/runs/run_tally.h"
#include "proto/reason/reason.h"

enum {
    SEARCH_COUNT_MAX = 1000 * 1000, // above any job's history
    START_MS = 180 * 1000,          // after this, an online node that does not run its claim has abandoned it
    RETRY_MS = 15 * 1000,
    LEFT_MS = 60 * 1000, // also limits how often a node that keeps leaving can have all jobs searched
};

static bool has_departed(const struct ingest *ingest, const struct directory_node *node)
{
    if (!node || node_id_equal(&node->id, &ingest->self->id))
        return false;
    const uint64_t wait_ms =
        fleet_state_of(ingest->fleet, &node->id) == FLEET_LEFT ? LEFT_MS : EVIDENCE_WAIT_MS;
    return node->is_revoked || (fleet_is_offline(ingest->fleet, &node->id) &&
                                fleet_silent_ms(ingest->fleet, &node->id) >= wait_ms);
}

// Returns true unless all claims that the job ever had are in the care of its owner.
static bool may_lack_owner(const struct ingest *ingest, const char *name)
{
    const struct job *job = jobs_find(ingest->jobs, name);
    return !job || !job->row || job->spec.is_per_node || job->incarnation > 1 ||
           job->spec.schedule_version > 1;
}

void departed_claims_survey(struct ingest *ingest)
{
    size_t count = 0;
    for (const struct directory_node *node = NULL; (node = directory_next(&ingest->self->directory, node));)
        count += has_departed(ingest, node);
    for (const struct table_job *row = NULL; count > ingest->self->inquiries.survey.departed_count &&
                                             (row = table_next_job(&ingest->self->table, row));) {
        const struct table_job_key key = table_job_get_key(row);
        char name[NAME_JOB_SIZE];
        name_join_job(key.namespace_name, key.name, name);
        if (may_lack_owner(ingest, name))
            inquiry_open_claims(ingest->self, name);
    }
    ingest->self->inquiries.survey.departed_count = count;
}

// Returns the departed node that claimed the occurrence last, if it is open and has no owner. Else returns
// NULL.
static const struct directory_node *find_departed(const struct ingest *ingest, const struct history_item *due)
{
    if (history_status(due) != LEDGER_OPEN || !due->run_count)
        return NULL;
    for (size_t i = 0; i < due->run_count; i++)
        if (!has_departed(ingest, directory_find(&ingest->self->directory, &due->runs[i].executor)))
            return NULL;
    const struct job *job = jobs_find(ingest->jobs, due->job);
    const bool has_owner =
        job && job->row && job->incarnation == due->incarnation &&
        (run_target_of(&due->key.target) == RUN_ANY_NODE || jobs_is_task(job, &due->key.target));
    return has_owner ? NULL : directory_find(&ingest->self->directory, &history_last_run(due)->executor);
}

static bool is_foreign_task(const struct ingest *ingest, const struct attempts_key *key)
{
    return run_target_of(&key->target) != RUN_ANY_NODE && !node_id_equal(&key->target, &ingest->self->id);
}

static bool has_restarted(const struct ingest *ingest, const struct history_run *run)
{
    const uint64_t generation = node_id_equal(&run->executor, &ingest->self->id)
                                    ? ingest->self->generation
                                    : fleet_generation(ingest->fleet, &run->executor);
    return run->generation && run->generation < generation;
}

// Returns true for an open claim of a deleted job, or of a removed trigger if the owner does not track it.
static bool is_left_over(const struct ingest *ingest, const struct history_item *due)
{
    const struct job *job = jobs_find_incarnation(ingest->jobs, due->job, due->incarnation);
    const struct attempts_key *key = &due->key;
    if (history_status(due) != LEDGER_OPEN || !due->run_count)
        return false;
    // Another node closes its own task, unless it may have lost the claim with its disk.
    if (is_foreign_task(ingest, key) &&
        !(run_target_of(&key->target) == RUN_ONE_NODE &&
          (fleet_is_offline(ingest->fleet, &key->target) || has_restarted(ingest, history_last_run(due)))))
        return false;
    if (!job || !job->row) {
        const struct table_job *row = jobs_row(ingest->jobs, due->job);
        return row && row->incarnation > due->incarnation;
    }
    return key->schedule_version < job->spec.schedule_version && run_kind_of_key(key) == RUN_CALENDAR &&
           !jobs_find_trigger(job, key->schedule_version, key->trigger) &&
           !attempts_find(&job->attempts, key);
}

// Returns the outcome of such a claim, or LEDGER_OPEN if it runs or may still start.
static enum ledger_status judge_left_over(const struct ingest *ingest, const struct answer *answer,
                                          const struct history_item *due)
{
    enum ledger_status status = LEDGER_MISSED;
    for (const struct history_run *run = due->runs; run < due->runs + due->run_count; run++) {
        const int64_t claimed_ms =
            run->claimed_ms > ingest->self->wall_ms + CLOCK_FAR_MS ? 0 : run->claimed_ms;
        if (answer_is_live(answer, &run->run) || runs_has(ingest->runs, &run->run))
            return LEDGER_OPEN;
        const bool is_offline = fleet_is_offline(ingest->fleet, &run->executor),
                   may_start = ingest->self->wall_ms < MAX_OF(due->key.due_ms, claimed_ms) + START_MS;
        if (is_foreign_task(ingest, &due->key) && (is_offline || may_start))
            return LEDGER_OPEN;
        if (is_offline || is_foreign_task(ingest, &due->key))
            status = LEDGER_LOST;
        else if (may_start && !has_restarted(ingest, run))
            return LEDGER_OPEN;
    }
    return status;
}

static void close_claim(struct ingest *ingest, const struct history_item *due, enum ledger_status status)
{
    const struct node_id *node = &history_last_run(due)->executor;
    const enum reason_code code = fleet_state_of(ingest->fleet, node) == FLEET_LEFT ? REASON_EXECUTOR_LEFT
                                  : status == LEDGER_LOST                           ? REASON_EXECUTOR_DIED
                                                                                    : REASON_CLAIM_ABANDONED;
    const struct reason reason = fleet_is_expelled(ingest->fleet, node)
                                     ? reason_make(REASON_EXECUTOR_EXPELLED)
                                     : reason_make(code, fleet_node_name(ingest->fleet, node));
    const struct ledger_skip skip = {.occurrence = attempts_occurrence(due->job, due->incarnation, &due->key),
                                     .root = due->root,
                                     .last_due_ms = due->key.due_ms,
                                     .count = 1,
                                     .status = status,
                                     .reason = reason.packed};
    skip_write(ingest->runs, NULL, skip, (struct skip_options){0});
}

static enum inquiry_next_step ask_disk(struct ingest *ingest, struct inquiry *inquiry,
                                       struct inquiry_query *query)
{
    (void)ingest;
    *query = (struct inquiry_query){
        {.kind = EFFECT_QUERY_OPEN, .job = inquiry->subject.job, .limit = SEARCH_COUNT_MAX},
        .reach = QUERY_LOCAL};
    return INQUIRY_ASK;
}

static enum inquiry_next_step ask_fleet(struct ingest *ingest, struct inquiry *inquiry,
                                        struct inquiry_query *query)
{
    (void)query;
    return inquiry->subject.due_ms > ingest->self->wall_ms ? INQUIRY_WAIT : INQUIRY_ASK;
}

static enum inquiry_next_step judge(struct ingest *ingest, struct inquiry *inquiry, struct answer *answer)
{
    enum inquiry_next_step next = INQUIRY_SETTLED;
    if (inquiry->subject.due_ms) // a skip record for a range may cover the claim
        tally_clip(ingest, &answer->history, inquiry->subject.due_ms - 1, inquiry->subject.due_ms);
    for (size_t i = 0; i < answer->history.count; i++) {
        const struct history_item *due = &answer->history.items[i];
        const struct directory_node *node = find_departed(ingest, due);
        const struct attempts_key key = attempts_parent_of(&due->key); // one query serves all tasks of a run
        const struct ledger_occurrence run = attempts_occurrence(due->job, due->incarnation, &key);
        if (!node && !is_left_over(ingest, due))
            continue;
        if (inquiry->kind == INQUIRY_JOB_CLAIMS)
            inquiry_open(ingest->self, INQUIRY_CLAIM, &run, 0, 0);
        if (inquiry_find(ingest->self, INQUIRY_CLAIM, &run) != inquiry)
            continue;
        const enum ledger_status status = node ? LEDGER_LOST : judge_left_over(ingest, answer, due);
        if (status == LEDGER_OPEN)
            next = INQUIRY_WAIT;
        else
            close_claim(ingest, due, status);
    }
    return next;
}

const struct inquiry_rule JOB_CLAIMS_RULE = {ask_disk, judge, .parallel_count = 1};
const struct inquiry_rule CLAIM_RULE = {ask_fleet,
                                        judge,
                                        .patience_count = UINT32_MAX,
                                        .parallel_count = 1,
                                        .wait_min_ms = RETRY_MS,
                                        .wait_max_ms = 40 * RETRY_MS};
