#include "node/core/reconcile/offline_tasks.h"

#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "node/core/job/job_outcomes.h"
#include "node/core/job/jobs.h"
#include "node/core/job/owner_ranking.h"
#include "node/core/job/run_version.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/reconcile/inquiry_rule.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/job_completions.h"
#include "proto/base/hash_index.h"

#include <stdlib.h>
#include <string.h>

enum {
    TURN_MS = 30 * 1000, // between the replicas, so that only one of them writes the records
    SLEEP_MAX_MS = 10 * 60 * 1000,
};

// The detail of INQUIRY_OFFLINE_TASKS. Its subject is the run, or the job for its latest dependent run.
struct offline_run {
    struct ledger_occurrence run;
    struct inquiry_cause cause;
    bool is_dependent;
};

void offline_tasks_inquire(struct self *self, const struct ledger_occurrence *run,
                           const struct inquiry_cause *cause, uint64_t delay_ms)
{
    struct offline_run *of = inquiry_open(self, INQUIRY_OFFLINE_TASKS, run, delay_ms, sizeof *of)->detail;
    *of = (struct offline_run){*run, *cause, false};
}

void offline_tasks_note_claim(struct jobs *jobs, const struct job *job, const struct ledger_claim *claim)
{
    struct self *self = jobs->self;
    const struct attempts_key key = attempts_key_of(&claim->occurrence, claim->occurrence.due_ms);
    if (!job->row || !job->spec.is_per_node || !job->spec.has_dependencies ||
        fleet_is_worker(jobs->fleet, &self->id) ||
        run_version_trigger_kind(jobs, job, &key) != DEFINITION_AFTER)
        return;
    const struct ledger_occurrence subject = inquiry_about(job->name);
    const int64_t at_ms = MIN_OF(claim->triggered_ms ? claim->triggered_ms : claim->at_ms, self->wall_ms),
                  expires_ms =
                      at_ms + MAX_OF(completions_window_ms(jobs, job), (int64_t)COMPLETIONS_WINDOW_MS);
    struct offline_run *of = inquiry_open(self, INQUIRY_OFFLINE_TASKS, &subject,
                                          (uint64_t)MAX_OF(expires_ms - self->wall_ms, TURN_MS), sizeof *of)
                                 ->detail;
    if (hash_equal(&of->run.cause, &key.cause) ? at_ms >= of->cause.at_ms : at_ms < of->cause.at_ms)
        return;
    *of = (struct offline_run){claim->occurrence,
                               {.root = claim->root,
                                .at_ms = at_ms,
                                .since_ms = at_ms,
                                .expires_ms = expires_ms,
                                .status = LEDGER_MISSED,
                                .condition = INQUIRY_IF_NOWHERE,
                                .origin = INQUIRY_EXPIRED},
                               true};
    of->run.target = (struct node_id){{0}};
}

static const struct job *job_of(const struct ingest *ingest, const struct offline_run *of)
{
    const struct job *job = jobs_find_incarnation(ingest->jobs, of->run.job, of->run.incarnation);
    return job && job->row ? job : NULL;
}

// Returns true if a pause or a cancellation covers the run.
static bool is_excused(const struct ingest *ingest, const struct job *job, const struct inquiry_cause *cause)
{
    const struct table_record *pause =
        table_job_find_ended_pause(job->row, cause->at_ms, ingest->self->wall_ms, &(int64_t){0});
    return inquiry_expiry_status(ingest, job, cause) != LEDGER_MISSED ||
           (pause && stamp_wall_ms(pause->stamp) <= cause->at_ms);
}

static bool may_have_missed(const struct ingest *ingest, const struct job *job, const struct offline_run *of,
                            const struct node_id *node)
{
    const struct job_node_outcomes *own = outcomes_find_node(job, node);
    if (own && (own->good_ms >= of->cause.at_ms || own->outage.due_ms > own->good_ms))
        return false;
    const bool was_offline = of->is_dependent ? inquiry_was_offline(ingest, node, of->cause.at_ms)
                                              : fleet_is_worker(ingest->fleet, node) &&
                                                    inquiry_was_offline(ingest, node, of->cause.expires_ms);
    return was_offline && !fleet_may_sleep(ingest->fleet, node) && jobs_runs_on(ingest->jobs, job, node);
}

// Returns the nodes that may need a record, as far as memory tells. The caller frees the array.
static struct node_id *find_nodes(const struct ingest *ingest, const struct offline_run *of,
                                  size_t *ret_count)
{
    const struct job *job = job_of(ingest, of);
    size_t count = 0;
    struct node_id *nodes = job && !is_excused(ingest, job, &of->cause)
                                ? inquiry_find_expected(ingest, &of->run, &of->cause, &count)
                                : NULL;
    *ret_count = 0;
    for (size_t i = 0; i < count; i++)
        if (may_have_missed(ingest, job, of, &nodes[i]))
            nodes[(*ret_count)++] = nodes[i];
    return nodes;
}

// Returns INQUIRY_ASK once this replica is to examine a dependent run.
static enum inquiry_next_step await_turn(const struct ingest *ingest, struct inquiry *inquiry)
{
    const struct offline_run *of = inquiry->detail;
    const struct job *job = job_of(ingest, of);
    struct owner_rank rank = {0};
    if (job)
        owner_rank(ingest->jobs, job, NULL, 0, &rank);
    for (size_t i = 0; i < rank.count; i++) {
        const int64_t left_ms = of->cause.expires_ms + (int64_t)i * TURN_MS - ingest->self->wall_ms;
        if (!node_id_equal(&rank.nodes[i], &ingest->self->id))
            continue;
        if (left_ms < 0)
            return INQUIRY_ASK;
        // Opening it again keeps it, without the short pauses of INQUIRY_WAIT. The wall clock may be stepped.
        inquiry_open(ingest->self, inquiry->kind, &inquiry->subject,
                     (uint64_t)MIN_OF(left_ms + 1, (int64_t)SLEEP_MAX_MS), 0);
        break;
    }
    return INQUIRY_SETTLED;
}

static enum inquiry_next_step ask(struct ingest *ingest, struct inquiry *inquiry, struct inquiry_query *query)
{
    const struct offline_run *of = inquiry->detail;
    const struct inquiry_queue *tasks = &ingest->self->inquiries.queues[INQUIRY_CAUSE];
    const enum inquiry_next_step turn = of->is_dependent ? await_turn(ingest, inquiry) : INQUIRY_ASK;
    size_t count = 0;
    if (turn != INQUIRY_ASK)
        return turn;
    // The tasks of one run are settled before the next run is read. Their records mostly make that needless.
    if (tasks->first || tasks->asking_count)
        return INQUIRY_WAIT;
    free(find_nodes(ingest, of, &count));
    if (!count)
        return INQUIRY_SETTLED;
    query->filter.cause = of->run.cause;
    return of->cause.origin == INQUIRY_UNSEEN &&
                   inquiry_awaits_replica(ingest->jobs, job_of(ingest, of), of->cause.at_ms)
               ? INQUIRY_WAIT
               : INQUIRY_ASK;
}

static enum inquiry_next_step judge(struct ingest *ingest, struct inquiry *inquiry, struct answer *answer)
{
    CLEANUP(hash_index_deinit) struct hash_index recorded = {0};
    const struct offline_run *of = inquiry->detail;
    struct ledger_occurrence task = of->run;
    size_t count = 0;
    if (inquiry->state == INQUIRY_OUTDATED) // the answer may be about an earlier run
        return INQUIRY_WAIT;
    for (size_t i = 0; i < answer->history.count; i++)
        hash_index_put(&recorded, bytes_load(answer->history.items[i].key.target.b, 8), 1);
    AUTO_FREE struct node_id *nodes = find_nodes(ingest, of, &count);
    for (size_t i = 0; i < count; i++) {
        task.target = nodes[i];
        if (!hash_index_get(&recorded, bytes_load(task.target.b, 8)))
            inquiry_open_cause(ingest->self, &task, &of->cause, REASON_CONST(EXPIRED_WHILE_OFFLINE), 0);
    }
    return INQUIRY_SETTLED;
}

const struct inquiry_rule OFFLINE_TASKS_RULE = {
    ask, judge, .patience_count = 1, .parallel_count = 1, .wait_min_ms = 1000, .wait_max_ms = TURN_MS};
