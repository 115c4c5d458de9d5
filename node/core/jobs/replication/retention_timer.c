#include "node/core/jobs/replication/retention_timer.h"

#include "crdt/job_table.h"
#include "crdt/table_job_merge.h"
#include "node/core/effect.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/low_water_mark.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/job/run_record.h"
#include "node/core/jobs/replication/jobs_retention.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/ledger/run_outcome.h"

// Returns true if the job's outcomes reach this node. Otherwise a claim that seems open may have ended long
// ago.
static bool gets_outcomes(const struct ledger *ledger, const struct job *job)
{
    return job->run_count || job->pending.count || job->evidence.replica_ms || job->spec.is_per_node ||
           owner_is_replica(ledger->jobs, job);
}

// Returns true if the run keeps the job's low-water mark below it while it is unfinished.
static bool holds_mark(const struct job *job, const struct attempts_key *key)
{
    return !key->due_ms || job->spec.fanout_kind;
}

// Returns the time under which the job's oldest run with a pending retry is filed, or 0. Only the record of
// the failure tells the next owner about that retry (ledger/retry_backoff.h). An unfinished triggered run
// counts too, to stay above the low-water mark, and so does a fan-out, whose finished tasks must not start
// again, and a run on all nodes, whose summary needs them.
static int64_t hold_ms(const struct ledger *ledger, const struct job *job)
{
    const int64_t expired_ms =
        ledger->self->wall_ms - INT64_C(2) * 24 * 3600 * 1000; // a day each to wait and to run
    const struct definition *definition = job ? jobs_definition(ledger->jobs, job) : NULL;
    int64_t oldest_ms = INT64_MAX;
    for (size_t i = 0; definition && i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        const int64_t filed_ms = due->key.due_ms ? due->key.due_ms : attempts_first_claimed_ms(due);
        const struct run_task task = run_task_of_attempts(definition, due);
        const bool is_fanout = task.next.open && attempts_next_task(&job->attempts, &due->key, NULL) &&
                               due->earliest_claim_ms > ledger->self->wall_ms - LIMIT_ROLLOUT_MS_MAX;
        const bool is_recent = task.next.open && holds_mark(job, &due->key) && filed_ms > expired_ms &&
                               !jobs_is_task(job, &due->key.target);
        const bool is_open = (is_fanout || is_recent) && gets_outcomes(ledger, job);
        if (filed_ms && (is_open || (task.is_retrying && task.next.start_ms > expired_ms)))
            oldest_ms = MIN_OF(oldest_ms, filed_ms);
    }
    for (const struct inquiry *run = NULL;
         definition && (run = inquiry_next(ledger->self, INQUIRY_SUMMARY, job->name, run));) {
        const struct summaries_item *item = run->detail;
        if (item->began_ms && !item->is_done)
            oldest_ms = MIN_OF(oldest_ms, item->began_ms);
    }
    return oldest_ms == INT64_MAX ? 0 : oldest_ms;
}

// Returns the time of the oldest claim whose outcome this node still expects, or INT64_MAX. It may store
// others, as a former replica or because they share a record with later ones. Those would stay open for ever.
static int64_t awaited_since_ms(const struct ledger *ledger, const struct job *job)
{
    if (!gets_outcomes(ledger, job))
        return INT64_MAX;
    int64_t oldest_ms = INT64_MAX;
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        const bool is_awaited = jobs_is_task(job, &due->key.target)
                                    ? attempts_find_assigned(due)
                                    : run_task_of_attempts(jobs_definition(ledger->jobs, job), due).next.open;
        if (is_awaited)
            oldest_ms = MIN_OF(oldest_ms, due->earliest_claim_ms);
    }
    return oldest_ms;
}

// Forgets the triggered runs and fan-outs below the low-water mark that a replica has pruned, or whose
// results may have been sent while it was not listening. The owner closes such a run only if it lacks the
// result too.
static void forget_pruned(const struct ledger *ledger, struct job *job)
{
    if (!job || !job->low_water_ms || job->ownership.role != OWNER_STATE_NONE || job->spec.is_per_node)
        return;
    const int64_t unseen_ms = evidence_receiving_since_ms(ledger->jobs, job, &job->ownership.promised.node);
    const int64_t mark_ms = MIN_OF(job->low_water_ms, MAX_OF(job->gap_ms, unseen_ms));
    for (size_t i = job->run_count || job->pending.count ? 0 : job->attempts.count; i-- > 0;) {
        const struct attempts_row due = job->attempts.items[i];
        if (holds_mark(job, &due.key) && due.attempt_count &&
            MAX_OF(due.key.due_ms, due.earliest_claim_ms) <= mark_ms &&
            run_status_so_far(&due) == LEDGER_OPEN && !attempts_find_assigned(&due) &&
            !low_water_spares_cause(ledger->jobs, &due.key.cause))
            attempts_remove(&job->attempts, &due.key);
    }
}

void retention_trim(struct ledger *ledger, struct trigger_sources *sources, const char *name)
{
    CLEANUP(buffer_deinit) struct buffer needed = {0};
    completions_list_needed(sources, name, &needed);
    struct job *job = jobs_find(ledger->jobs, name);
    forget_pruned(ledger, job);
    const struct jobs_retention history = jobs_retention(ledger->jobs, name);
    const struct effect_write write = {.kind = EFFECT_WRITE_RETAIN,
                                       .class = EFFECT_WRITE_MUST,
                                       .job = name,
                                       .value = buffer_view(&needed),
                                       .before_ms = history.since_ms,
                                       .after_ms = hold_ms(ledger, job),
                                       .holds_all = job && (job->spec.fanout_kind || job->spec.is_per_node),
                                       .claimed_before_ms =
                                           job && job->row ? awaited_since_ms(ledger, job) : 0,
                                       .keep_runs = history.drop_runs,
                                       .wall_ms = ledger->self->wall_ms};
    if (history.since_ms || history.drop_runs)
        outbox_write(&ledger->self->outbox, &write);
}

// Advances to the job that follows `last` in the job table. The position is remembered as a job name rather
// than a pointer, because table rows may be freed before the next call.
static const struct table_job *advance(struct ledger *ledger, const struct table_job *last)
{
    const struct table_job *row = table_next_job(&ledger->self->table, last);
    ledger->retention.next[0] = 0;
    if (row)
        table_job_get_name(row, ledger->retention.next);
    return row;
}

void retention_trim_next(struct ledger *ledger, struct trigger_sources *sources)
{
    const char *name = ledger->retention.next;
    size_t count =
        MIN_OF(ledger->self->table.jobs.count / RETENTION_ROUND_MINUTES + 1, (size_t)RETENTION_COUNT_MAX);
    const struct table_job *row = *name ? jobs_row(ledger->jobs, name) : NULL;
    for (row = row ? row : advance(ledger, NULL); row && count--; row = advance(ledger, row))
        if (retention_is_long_deleted(ledger, row))
            retention_forget(ledger, name);
        else
            retention_trim(ledger, sources, name);
}
