// late_tasks.c - raises the outcome of a fan-out run (scheduler/fanout.h) whose tasks have all succeeded
// after it was closed.
//
// A task that was given up as lost may have run on, beyond a partition. Its success outranks the loss, and
// the run must follow, or its downstream jobs would never start. The other tasks have left memory by then, so
// the history decides. The job's owner writes a further attempt of the run. The other replicas watch until
// they see that, in case they take over.
#include "node/core/jobs/content/task_index.h"

#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/jobs/replication/ledger_writer.h"
#include "node/core/requests/reconcile/inquiry_rule.h"
#include "node/core/requests/runs/run_tally.h"
#include "node/ledger/collection_failure.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/run_outcome.h"

#include <string.h>

enum { WAIT_MIN_MS = 2000, WAIT_MAX_MS = 60 * 1000, WATCH_MS = 3600 * 1000 };
enum { STEP_LOCAL, STEP_FLEET }; // another owner may have raised the run already

static struct job *find_job(const struct ingest *ingest, const struct ledger_occurrence *run)
{
    struct job *job = jobs_find_incarnation(ingest->jobs, run->job, run->incarnation);
    return job && job->row && job->spec.fanout_kind && owner_is_replica(ingest->jobs, job) ? job : NULL;
}

// Returns the attempt that has closed the run for tasks that failed or did not finish, if they have all
// succeeded since. Otherwise returns NULL.
static const struct history_run *find_outdated(const struct history_item *run)
{
    const struct history_run *last = run->run_count ? &run->runs[run->run_count - 1] : NULL;
    const struct history_run *closed = last ? history_deciding_run(run) : NULL;
    if (!closed || closed->attempt != last->attempt || closed->attempt == LIMIT_ATTEMPT_MAX ||
        !ledger_status_is(closed->status, LEDGER_IS_PROBLEM) ||
        (reason_code(closed->reason) != REASON_TASKS_FAILED &&
         reason_code(closed->reason) != REASON_TASKS_UNFINISHED))
        return NULL;
    const int64_t total = reason_number(closed->reason, "total");
    int64_t ok_count = 0;
    for (size_t i = 1; i <= run->task_count; i++)
        ok_count += history_status(&run[i]) == LEDGER_OK;
    return ok_count == (int64_t)run->task_count && ok_count >= total && total > 0 ? closed : NULL;
}

static void write_success(struct ingest *ingest, struct job *job, const struct history_item *run,
                          const struct history_run *closed)
{
    const struct self *self = ingest->self;
    const struct ledger_occurrence occurrence = attempts_occurrence(run->job, run->incarnation, &run->key);
    const struct occurrence_id id = occurrence_id_of(&occurrence);
    const struct run_outcome outcome = tally_outcome(ingest, run);
    struct reason reason = run_outcome_explain(&outcome, reason_string(closed->reason, "unit").text);
    int64_t ended_ms = closed->ended_ms; // the catch-up window of the downstream jobs counts from the end
    for (size_t i = 1; i <= run->task_count; i++) {
        const struct history_run *success = history_deciding_run(&run[i]);
        ended_ms = MAX_OF(ended_ms, success ? success->ended_ms : 0);
        if (success && collection_failure_find(success->reason) && !collection_failure_find(reason.packed))
            reason_append(&reason, REASON_CONST(COLLECT_IN_TASK));
    }
    const struct ledger_result result = {.occurrence = occurrence,
                                         .root = occurrence.due_ms ? (struct ledger_root){0} : run->root,
                                         .run =
                                             run_id_of(&id, &self->id, self->generation, closed->attempt + 1),
                                         .attempt = closed->attempt + 1,
                                         .status = LEDGER_OK,
                                         .files = task_index_store_run(&ingest->ledger->contents, job, run),
                                         .reason = reason.packed,
                                         .started_ms = closed->started_ms,
                                         .ended_ms = ended_ms,
                                         .exit_code = -1,
                                         .count = 1,
                                         .generation = self->generation,
                                         .definition = job->spec.definition_id};
    ledger_writer_apply_result(ingest->jobs, job, &result, &self->id);
    ledger_writer_write_result(ingest->ledger, &result);
    subscriptions_result(&ingest->answers->watch, job, &result);
}

static enum inquiry_next_step ask(struct ingest *ingest, struct inquiry *inquiry, struct inquiry_query *query)
{
    query->reach = inquiry->step == STEP_LOCAL ? QUERY_LOCAL : QUERY_FLEET;
    return find_job(ingest, &inquiry->subject) ? INQUIRY_ASK : INQUIRY_SETTLED;
}

static enum inquiry_next_step judge(struct ingest *ingest, struct inquiry *inquiry, struct answer *answer)
{
    const struct ledger_occurrence *of = &inquiry->subject;
    const struct attempts_key key = attempts_key_of(of, of->due_ms);
    struct job *job = find_job(ingest, of);
    for (size_t i = 0; job && i < answer->history.count; i++) {
        const struct history_item *run = &answer->history.items[i];
        const bool is_subject = strcmp(run->job, of->job) == 0 && run->incarnation == of->incarnation &&
                                attempts_key_compare(&run->key, &key) == 0;
        const struct history_run *closed = is_subject ? find_outdated(run) : NULL;
        if (!closed)
            continue;
        if (job->ownership.role != OWNER_STATE_OWNER)
            return ingest->self->now_ms - inquiry->woken_ms < WATCH_MS ? INQUIRY_WAIT : INQUIRY_SETTLED;
        if (inquiry->step == STEP_LOCAL)
            return INQUIRY_ASK;
        write_success(ingest, job, run, closed);
    }
    return INQUIRY_SETTLED;
}

const struct inquiry_rule LATE_TASKS_RULE = {ask, judge, .parallel_count = 1, .wait_min_ms = WAIT_MIN_MS,
                                             .wait_max_ms = WAIT_MAX_MS};
