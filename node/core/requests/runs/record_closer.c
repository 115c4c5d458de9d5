// record_closer.c - writes the one signed result that stands for all tasks of a run, and triggers its
// downstream jobs. For a run on every node, that is the summary (job/run_record.h).
//
// The first selected replica writes it once every task has ended, or once only offline nodes remain and their
// catch-up window has closed or the run is cancelled. The outcome is the one that `katydid runs` shows. A
// late result may raise it, and two summaries of one run trigger the same downstream run. The other replicas
// keep watching the run until they see its summary, in case they become the first or it takes
// SUMMARIES_STAND_IN_MS.
#include "crdt/node_directory.h"

#include "crdt/job_table.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/causes/chain_graph.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/content/task_index.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/job_incident.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/job/run_record.h"
#include "node/core/jobs/job/task_nodes.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/jobs/replication/ledger_writer.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/reconcile/inquiry_rule.h"
#include "node/core/requests/runs/run_tally.h"
#include "node/ledger/collection_failure.h"
#include "node/ledger/history_node_runs.h"
#include "node/ledger/history_page.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/record_signer.h"
#include "node/ledger/row_accessors.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/time_units.h"

#include <string.h>

// A run that gets no new record is checked less and less often, for nodes that have gone offline.
enum { RECHECK_MS_MIN = 2000, RECHECK_MS_MAX = 5 * 60 * 1000 };

// Returns the run's job if this node is one of its replicas, otherwise NULL.
static struct job *find_job(const struct ingest *ingest, const struct inquiry *inquiry)
{
    struct job *job = jobs_find_incarnation(ingest->jobs, inquiry->subject.job, inquiry->subject.incarnation);
    const bool has_tasks =
        job && (inquiry->kind == INQUIRY_SUMMARY ? job->spec.is_per_node : job->spec.fanout_kind);
    return has_tasks && job->row && owner_is_replica(ingest->jobs, job) ? job : NULL;
}

static struct ledger_occurrence run_of(const struct inquiry *inquiry)
{
    return ledger_round_run(&((const struct summaries_item *)inquiry->detail)->round, &inquiry->subject);
}

static struct ledger_pass pass_of(const struct history_item *run)
{
    struct ledger_pass pass = {0};
    for (size_t i = 1; i <= run->task_count; i++)
        ledger_pass_merge(&pass, run[i].root.pass);
    return pass;
}

// Returns the reason of the run's tasks if none was reached, or all were busy; otherwise NULL. The next steps
// go by it.
static const char *find_shared_reason(const struct history_item *run)
{
    const char *reason = NULL;
    for (const struct history_item *task = run + 1; task <= run + run->task_count; task++) {
        if (!task->is_derived && reason_code(task->reason) != REASON_UPSTREAM_TASK_NOT_OK &&
            reason_class(task->reason) != REASON_CLASS_BUSY)
            return NULL;
        if (!task->is_derived && !reason_find(reason, REASON_STEP_BLOCKED))
            reason = task->reason;
    }
    return reason;
}

// Returns the highest status among the summaries of the inquiry's round, from the pass at `pass_ms` on, or
// LEDGER_OPEN.
static enum ledger_status written_status(const struct answer *answer, const struct inquiry *inquiry,
                                         int64_t pass_ms)
{
    const struct ledger_occurrence run = run_of(inquiry);
    enum ledger_status best = LEDGER_OPEN;
    for (size_t i = 0; i < answer->summary_count; i++) {
        const struct answer_summary *summary = &answer->summaries[i];
        if ((summary->pass_ms >= pass_ms || summary->status == LEDGER_OK) &&
            attempts_series_overlap(&summary->run, summary->run.due_ms, &run, run.due_ms) &&
            ((summary->status == LEDGER_OK && hash_equal(&run.cause, &inquiry->subject.cause)) ||
             hash_equal(&summary->round, &inquiry->subject.cause)))
            best = MAX_OF(best, summary->status);
    }
    return best;
}

static bool is_selected(const struct ingest *ingest, const struct job *job, const struct node_id *id)
{
    const struct signer_statement now = {
        .began_ms = ingest->self->wall_ms, .written_ms = ingest->self->wall_ms, .is_summary = true};
    const struct directory_node *node = directory_find(&ingest->self->directory, id);
    return node && signer_counts(signer_judge(&now, node, jobs_definition(ingest->jobs, job), INT64_MAX));
}

// Writes the tally of `run` as `result`, whose root, attempt and start the caller has set.
static void write_tally(struct ingest *ingest, const struct inquiry *inquiry, const struct history_item *run,
                        const char *unit, struct ledger_result result)
{
    const struct self *self = ingest->self;
    struct job *job = jobs_find(ingest->jobs, run->job);
    const struct occurrence_id id = occurrence_id_of(&inquiry->subject);
    const struct run_outcome outcome = tally_outcome(ingest, run);
    struct reason reason = run_outcome_explain(&outcome, unit);
    bool has_files = false, has_started = false, is_beside = false;
    // The run ends with its last task, or else when the wait for the missing ones is over.
    for (const struct history_item *task = run + 1; task <= run + run->task_count; task++) {
        const struct history_run *attempt = history_deciding_run(task);
        const int64_t ended_ms = MAX_OF(attempt ? attempt->ended_ms : 0, task->at_ms);
        result.ended_ms = MAX_OF(result.ended_ms, task->is_derived || !ended_ms ? self->wall_ms : ended_ms);
        is_beside |= reason_find(task->reason, REASON_BESIDE_RUN) != NULL;
        has_started |= FIND_BY(task->runs, task->run_count, has_started, &(bool){true}) != NULL;
        has_files |= attempt && attempt->files.size_bytes;
        if (attempt && collection_failure_find(attempt->reason) && !collection_failure_find(reason.packed))
            reason_append(&reason, REASON_CONST(COLLECT_IN_TASK));
    }
    if (!result.is_summary || is_selected(ingest, job, &self->id)) // no other node may name files
        result.files = task_index_store_run(&ingest->ledger->contents, job, run);
    else if (has_files)
        reason_append(&reason,
                      reason_make(REASON_COLLECT_FAILED, "no node of the job is online to list them").packed);
    const char *shared = find_shared_reason(run);
    if (result.is_summary && (has_started || is_beside) && outcome.status <= LEDGER_CANCELLED)
        reason_append(&reason, reason_make(has_started ? REASON_AFTER_START : REASON_BESIDE_RUN).packed);
    result.occurrence = inquiry->subject;
    result.run = run_id_of(&id, &self->id, self->generation, result.attempt);
    result.status = outcome.status;
    result.reason = shared ? shared : reason.packed;
    result.exit_code = -1;
    result.count = 1;
    result.generation = self->generation;
    result.definition = job->spec.definition_id;
    ledger_writer_write_result(ingest->ledger, &result);
    if (result.is_summary)
        return;
    ledger_writer_apply_result(ingest->jobs, job, &result, &self->id);
    subscriptions_result(&ingest->answers->watch, job, &result);
}

static void write_summary(struct ingest *ingest, const struct inquiry *inquiry,
                          const struct history_item *run)
{
    struct ledger_result summary = {
        .root.parameters = run->root.parameters, .attempt = 1, .is_summary = true};
    if (!inquiry->subject.due_ms)
        summary.root = ledger_root_of(&run->root, run->key.due_ms);
    summary.root.pass = pass_of(run);
    summary.root.round = ((const struct summaries_item *)inquiry->detail)->round;
    if (summary.root.round.number) // the votes of a downstream run tell the rounds apart by it
        summary.root.lineage = 0;
    write_tally(ingest, inquiry, run, "nodes", summary);
}

// Reports that the run will get no summary from this node, if a downstream job may wait for one. A run that
// has not been checked yet is often part of a burst of old records, so it is judged by those.
static void give_up(struct ingest *ingest, const struct inquiry *inquiry, enum reason_code why)
{
    const struct summaries_item *item = inquiry->detail;
    const struct ledger_occurrence *run = &inquiry->subject;
    const struct completions *known = &ingest->sources->completions;
    const struct attempts_key key = attempts_key_of(run, run->due_ms);
    struct job *job = jobs_find_incarnation(ingest->jobs, run->job, run->incarnation);
    if (!job || !job->row)
        return;
    if (!item->is_waiting &&
        !(owner_is_replica(ingest->jobs, job) &&
          completions_is_awaited(ingest->sources, job->name, item->has_failure ? LEDGER_FAILED : LEDGER_OK)))
        return;
    for (size_t i = 0; i < known->count; i++)
        if (attempts_series_overlap(&known->items[i]->occurrence, known->items[i]->occurrence.due_ms, run,
                                    run->due_ms))
            return;
    event_log_announce(ingest->self, EFFECT_WARNING, job, &key, reason_make(why).packed);
    incident_report(ingest->jobs, job, why);
}

// Returns true if this node is the first replica that the job selects. If there is none, the first replica
// writes the summary, except of a success, which would not count (ledger/record_signer.h).
static bool is_writer(const struct ingest *ingest, const struct job *job, enum ledger_status status)
{
    struct owner_rank rank;
    owner_rank(ingest->jobs, job, NULL, 0, &rank);
    for (size_t i = 0; i < rank.count; i++)
        if (is_selected(ingest, job, &rank.nodes[i]))
            return node_id_equal(&rank.nodes[i], &ingest->self->id);
    return status != LEDGER_OK && rank.count && node_id_equal(&rank.nodes[0], &ingest->self->id);
}

static const struct history_item *group(const struct ingest *ingest, struct answer *answer,
                                        struct ledger_occurrence of)
{
    struct history_item wanted = {.incarnation = of.incarnation, .key = attempts_key_of(&of, of.due_ms)};
    memcpy(wanted.job, of.job, sizeof wanted.job);
    tally_group(ingest, answer, &answer->history, &wanted);
    for (size_t i = 0; i < answer->history.count; i++)
        if (answer->history.items[i].task_count && history_is_same_run(&answer->history.items[i], &wanted))
            return &answer->history.items[i];
    return NULL;
}

// Returns the inquiry's round while that has tasks to come, and then the run with all its rounds.
static const struct history_item *find_run(const struct ingest *ingest, struct answer *answer,
                                           const struct inquiry *inquiry)
{
    const struct ledger_occurrence run = run_of(inquiry);
    answer->history_end.deleted_ms = 0; // or the tasks that remain would pass for the whole run
    if (((const struct summaries_item *)inquiry->detail)->round.number) {
        const struct history_item *round = group(ingest, answer, inquiry->subject);
        if (!round || tally_outcome(ingest, round).open_count || tally_awaits_offline(ingest, round))
            return round;
        history_drop_derived(&answer->history);
    }
    history_merge_rounds(&answer->history, UINT16_MAX);
    tally_clip(ingest, &answer->history, run.due_ms - 1, run.due_ms);
    return group(ingest, answer, run);
}

// Watches a successful run whose summary is up to another node. Only the job's own nodes can sign it, and
// they may all be offline. Returns true if the run is given up.
static bool await_writer(struct ingest *ingest, const struct answer *answer, struct inquiry *inquiry)
{
    struct summaries_item *item = inquiry->detail;
    const int64_t waited_ms = ingest->self->wall_ms - item->ended_ms;
    item->asks_fleet |= waited_ms >= SUMMARIES_LATE_MS;
    item->is_late = waited_ms >= SUMMARIES_LATE_MS && !answer->local;
    if (!item->is_late || waited_ms < SUMMARIES_EXPIRY_MS)
        return false;
    give_up(ingest, inquiry, REASON_SUMMARY_EXPIRED);
    return true;
}

struct gaps {                      // what the tasks without a success say about a run
    struct run_outcome outcome;    // of all tasks
    bool lacks_task;               // a node has no record of the run
    bool has_failure;              // a record ends a task without a success
    bool has_unreached;            // a node has been out of contact since before the run
    bool has_removed;              // a node without a success is no longer one of the job's nodes
    bool has_current;              // such a node still is, so the job's health shows its task
    bool has_drained;              // a node has skipped its task because it was drained
    const struct node_id *awaited; // an online node that has no record yet, or NULL
    const struct node_id *watched; // such a node, or an offline one that is awaited, or NULL
    int64_t ended_ms;              // the latest end of any task
};

static struct gaps find_gaps(const struct ingest *ingest, const struct job *job,
                             const struct history_item *run)
{
    const int64_t began_ms = (int64_t)ingest->self->now_ms - (ingest->self->wall_ms - history_time_ms(run));
    struct gaps gaps = {.outcome = tally_outcome(ingest, run)};
    for (const struct history_item *task = run + 1; task <= run + run->task_count; task++) {
        const struct node_id *node = &task->key.target;
        const enum ledger_status status = tally_task(ingest, task).status;
        if (history_deciding_run(task))
            gaps.ended_ms = MAX_OF(gaps.ended_ms, history_deciding_run(task)->ended_ms);
        if (status == LEDGER_OK || tally_is_unowed(ingest, task))
            continue;
        gaps.lacks_task |= task->is_derived;
        gaps.has_failure |= !task->is_derived && status != LEDGER_OPEN;
        const bool is_current = task_nodes_is_current(ingest->jobs, job, node),
                   is_offline = fleet_is_offline(ingest->fleet, node);
        gaps.has_drained |= status == LEDGER_SKIPPED && reason_code(task->reason) == REASON_DRAINED;
        gaps.has_removed |= !is_current && status != LEDGER_CANCELLED;
        gaps.has_current |= is_current && ledger_status_is(status, LEDGER_IS_PROBLEM);
        if (status == LEDGER_OPEN && (is_offline || task->is_derived) && !tally_is_removed(ingest, task))
            gaps.watched = node;
        if (is_offline)
            gaps.has_unreached |= contact_history_get(ingest->fleet, node).until_ms < began_ms;
        else if (task->is_derived && status == LEDGER_OPEN && !gaps.awaited)
            gaps.awaited = node;
    }
    return gaps;
}

// Returns the wall time up to which finished runs are pruned. `deleted_ms` is the highest low-water mark in
// an answer.
static int64_t history_start_ms(const struct ingest *ingest, const struct job *job, int64_t deleted_ms)
{
    return MAX_OF(deleted_ms, jobs_retention(ingest->jobs, job->name).since_ms);
}

// Returns true if the run may have lost tasks to pruning before it ended at wall time `ended_ms`, unnoticed
// by its replicas. Any other run without a summary is one whose summary has been pruned.
static bool may_lack_summary(const struct ingest *ingest, const struct job *job,
                             const struct inquiry *inquiry, int64_t deleted_ms, int64_t ended_ms)
{
    const struct summaries_item *item = inquiry->detail;
    const struct self *self = ingest->self;
    const int64_t age_ms = self->wall_ms - ended_ms;
    const int64_t watched_ms =
        (int64_t)self->now_ms - MAX_OF((int64_t)job->evidence.replica_ms, ingest->fleet->contacts.awake_ms);
    const int64_t kept_ms = self->wall_ms - history_start_ms(ingest, job, deleted_ms);
    return age_ms <= watched_ms || (ended_ms - item->began_ms > kept_ms && age_ms < SUMMARIES_EXPIRY_MS);
}

// Handles a run that lacks tasks which may have been pruned, so that this node cannot know its outcome. A
// replica that has kept them writes the summary. If none comes, the run is reported. Returns true if the run
// needs no further check.
static bool leave_to_others(struct ingest *ingest, const struct answer *answer, struct inquiry *inquiry,
                            const struct gaps *gaps, int64_t deleted_ms)
{
    struct summaries_item *item = inquiry->detail;
    const struct job *job = find_job(ingest, inquiry);
    item->asks_fleet = true;
    if (answer->local)
        return false;
    if (!may_lack_summary(ingest, job, inquiry, deleted_ms, gaps->ended_ms) || gaps->has_failure ||
        written_status(answer, inquiry, 0) || !completions_is_awaited(ingest->sources, job->name, LEDGER_OK))
        return true;
    if (gaps->outcome.open_count || ingest->self->wall_ms < gaps->ended_ms + SUMMARIES_LATE_MS)
        return false;
    give_up(ingest, inquiry, REASON_SUMMARY_PRUNED);
    return true;
}

// Returns true if it is for this node to write the summary now, and the answer is enough for that. The writer
// may never learn of the run, if it was offline for longer than the job's history, so others stand in.
static bool may_write(struct ingest *ingest, const struct answer *answer, const struct job *job,
                      struct inquiry *inquiry, enum ledger_status status)
{
    struct summaries_item *item = inquiry->detail;
    const bool is_first = is_writer(ingest, job, status);
    if (!is_first && (status == LEDGER_OPEN || !is_selected(ingest, job, &ingest->self->id)))
        return false;
    const int64_t left_ms = is_first ? 0 : item->ended_ms + SUMMARIES_STAND_IN_MS - ingest->self->wall_ms;
    // This node may lack records, as a new replica does. Only a success is certain without asking the others.
    item->asks_fleet = left_ms <= 0 && answer->local && !(is_first && status == LEDGER_OK);
    if (status == LEDGER_OPEN || (left_ms <= 0 && !item->asks_fleet))
        return status != LEDGER_OPEN;
    inquiry_wake(ingest->self, inquiry, (uint64_t)MAX_OF(left_ms, 0));
    return false;
}

// Returns true if a later pass has reached some tasks of the run, and is on its way to others.
static bool awaits_pass(const struct ingest *ingest, const struct job *job, const struct history_item *run)
{
    const int64_t pass_ms = pass_of(run).at_ms;
    for (const struct history_item *task = run + 1; pass_ms && task <= run + run->task_count; task++)
        if (!task->run_count && reason_code(task->reason) == REASON_UPSTREAM_TASK_NOT_OK &&
            !fleet_is_offline(ingest->fleet, &task->key.target) &&
            chain_graph_is_reopened(ingest->jobs, job, &task->root, &task->key.target, true))
            return true;
    return false;
}

// Returns true if the run needs no further check until another of its records arrives.
static bool settle(struct ingest *ingest, struct answer *answer, const struct job *job,
                   struct inquiry *inquiry)
{
    struct summaries_item *item = inquiry->detail;
    const int64_t deleted_ms = answer->history_end.deleted_ms, wall_ms = ingest->self->wall_ms;
    const struct history_item *run = find_run(ingest, answer, inquiry);
    if (!run) {
        item->absent_ms = 0;
        return !answer->unreachable_count && ingest->self->now_ms - inquiry->woken_ms > RECHECK_MS_MAX;
    }
    const struct gaps gaps = find_gaps(ingest, job, run);
    item->began_ms = item->round.number ? item->round.time_ms : history_time_ms(run);
    item->is_watched |= deleted_ms < item->began_ms;
    if (!item->is_watched && gaps.lacks_task && !run->root.round.number)
        return leave_to_others(ingest, answer, inquiry, &gaps, deleted_ms);
    const struct run_outcome outcome = gaps.outcome;
    const int64_t left_ms = tally_deadline_ms(ingest, run) - wall_ms;
    const bool is_ok = outcome.status == LEDGER_OK,
               is_ok_awaited = completions_is_awaited(ingest->sources, job->name, LEDGER_OK);
    item->absent = gaps.awaited ? *gaps.awaited : item->absent; // for alerts/overdue.c
    item->absent_ms = !gaps.awaited ? 0 : item->absent_ms ? item->absent_ms : wall_ms;
    if ((is_ok && !is_ok_awaited && !completions_has_next_step(ingest->sources, job->name)) ||
        (outcome.status != LEDGER_OPEN &&
         outcome.status <= written_status(answer, inquiry, pass_of(run).at_ms)))
        return true;
    if (left_ms >= 0)
        inquiry_wake(ingest->self, inquiry, (uint64_t)left_ms + 1);
    summaries_watch(ingest->jobs, job, inquiry, gaps.watched);
    if (left_ms >= 0 && (outcome.open_count || tally_awaits_offline(ingest, run))) {
        item->ended_ms = 0;
        // A replica that was offline gets no copy of tasks that are older than the job's history.
        item->asks_fleet = item->absent_ms && wall_ms - item->absent_ms >= RECHECK_MS_MIN &&
                           is_writer(ingest, job, LEDGER_OK);
        return false;
    }
    if (awaits_pass(ingest, job, run))
        return false;
    item->ended_ms = outcome.status == LEDGER_OPEN ? 0 : item->ended_ms ? item->ended_ms : wall_ms;
    if (!may_write(ingest, answer, job, inquiry, outcome.status))
        return is_ok && await_writer(ingest, answer, inquiry);
    // Report a run older than the history: a missing task may have succeeded and been pruned
    if (!is_ok && is_ok_awaited && !gaps.has_failure && !gaps.has_unreached &&
        item->began_ms <= history_start_ms(ingest, job, deleted_ms))
        give_up(ingest, inquiry, REASON_SUMMARY_PRUNED);
    else if (is_ok_awaited && gaps.has_removed && !gaps.has_current &&
             outcomes_last_good_task_ms(job) <= MAX_OF(gaps.ended_ms, item->began_ms))
        give_up(ingest, inquiry, REASON_SUMMARY_NODE_REMOVED);
    else if (is_ok_awaited && gaps.has_drained && outcome.status == LEDGER_SKIPPED)
        give_up(ingest, inquiry, REASON_SUMMARY_NODE_DRAINED);
    write_summary(ingest, inquiry, run);
    return true;
}

static enum inquiry_next_step ask(struct ingest *ingest, struct inquiry *inquiry, struct inquiry_query *query)
{
    const struct summaries_item *item = inquiry->detail;
    const struct job *job = jobs_find(ingest->jobs, inquiry->subject.job);
    if (!item->is_done && job && !job->spec.is_per_node)
        give_up(ingest, inquiry, REASON_SUMMARY_EDITED);
    query->reach = item->asks_fleet ? QUERY_FLEET : QUERY_LOCAL;
    query->filter = inquiry_of_run(inquiry->subject.job, run_of(inquiry));
    return !item->is_done && find_job(ingest, inquiry) ? INQUIRY_ASK : INQUIRY_SETTLED;
}

static enum inquiry_next_step judge(struct ingest *ingest, struct inquiry *inquiry, struct answer *answer)
{
    struct summaries_item *item = inquiry->detail;
    const struct job *job = find_job(ingest, inquiry);
    item->is_waiting = true;
    item->asks_fleet = false;
    const bool is_settled = item->is_done || (job && settle(ingest, answer, job, inquiry));
    return is_settled ? INQUIRY_SETTLED : INQUIRY_WAIT;
}

const struct inquiry_rule SUMMARY_RULE = {ask, judge, .parallel_count = 1, .wait_min_ms = RECHECK_MS_MIN,
                                          .wait_max_ms = RECHECK_MS_MAX};

// --- runs that had no room in memory ---

enum { PAGE_LIMIT_MIN = BOUND(16, 4), PAGE_LIMIT_MAX = 8192 };

static enum inquiry_next_step ask_page(struct ingest *ingest, struct inquiry *inquiry,
                                       struct inquiry_query *query)
{
    struct summaries_search *search = inquiry->detail;
    if (!summaries_has_room(ingest->self, inquiry->subject.job))
        return INQUIRY_WAIT;
    if (!search->since_ms)
        *search = (struct summaries_search){search->next_since_ms, ingest->self->wall_ms, PAGE_LIMIT_MIN, 0};
    const struct effect_query page = {.kind = EFFECT_QUERY_RUNS,
                                      .job = inquiry->subject.job,
                                      .since_ms = search->since_ms,
                                      .until_ms = search->until_ms,
                                      .limit = search->limit};
    *query = (struct inquiry_query){page, QUERY_LOCAL, .is_paged = true};
    return search->since_ms ? INQUIRY_ASK : INQUIRY_SETTLED;
}

static enum inquiry_next_step judge_page(struct ingest *ingest, struct inquiry *inquiry,
                                         struct answer *answer)
{
    struct summaries_search *search = inquiry->detail;
    const bool is_crowded = history_page_is_crowded(answer->page);
    if (is_crowded && search->limit < PAGE_LIMIT_MAX) {
        search->limit *= 2;
        return INQUIRY_ASK;
    }
    search->until_ms = history_page_cutoff_ms(answer->page) - is_crowded;
    const bool is_last = search->until_ms < search->since_ms;
    struct history *rows = history_page_rows(answer->page, inquiry->subject.job);
    history_sort(rows);
    for (size_t i = 0; i < rows->count; i++) {
        const struct history_item *task = &rows->items[i];
        if (run_target_of(&task->key.target) != RUN_ANY_NODE && !attempts_is_provisional(task->reason) &&
            (is_last || history_latest_ms(task) > search->until_ms))
            summaries_open(ingest->self, attempts_occurrence(task->job, task->incarnation, &task->key))
                ->round = task->root.round;
    }
    search->since_ms = is_last ? 0 : search->since_ms;
    return INQUIRY_ASK;
}

const struct inquiry_rule SUMMARY_SEARCH_RULE = {
    ask_page, judge_page, .parallel_count = 1, .wait_min_ms = RECHECK_MS_MIN, .wait_max_ms = RECHECK_MS_MIN};

// --- shards and rollouts whose tasks have all succeeded after their owner closed the run ---
//
// A task that was given up as lost may have run on, beyond a partition. Its success outranks the loss, and
// the run must follow. The owner writes a further attempt of the run; the other replicas watch until they see
// that.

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
    for (size_t i = 1; i <= run->task_count && history_status(&run[i]) == LEDGER_OK; i++)
        ok_count += history_deciding_run(&run[i])->list_tag == history_deciding_run(&run[1])->list_tag;
    return ok_count == (int64_t)run->task_count && ok_count >= total && total > 0 ? closed : NULL;
}

static enum inquiry_next_step ask_late(struct ingest *ingest, struct inquiry *inquiry,
                                       struct inquiry_query *query)
{
    query->reach = inquiry->step ? QUERY_FLEET : QUERY_LOCAL; // another owner may have raised the run already
    return find_job(ingest, inquiry) ? INQUIRY_ASK : INQUIRY_SETTLED;
}

static enum inquiry_next_step judge_late(struct ingest *ingest, struct inquiry *inquiry,
                                         struct answer *answer)
{
    const struct job *job = find_job(ingest, inquiry);
    const struct history_item *run = job ? group(ingest, answer, inquiry->subject) : NULL;
    const struct history_run *closed = run ? find_outdated(run) : NULL;
    if (!closed)
        return INQUIRY_SETTLED;
    if (job->ownership.role != OWNER_STATE_OWNER)
        return ingest->self->now_ms - inquiry->woken_ms < HOUR_MS ? INQUIRY_WAIT : INQUIRY_SETTLED;
    if (answer->local)
        return INQUIRY_ASK;
    write_tally(ingest, inquiry, run, reason_string(closed->reason, "unit").text,
                (struct ledger_result){.root = run->root,
                                       .attempt = closed->attempt + 1,
                                       .started_ms = closed->started_ms,
                                       .ended_ms = closed->ended_ms});
    return INQUIRY_SETTLED;
}

const struct inquiry_rule LATE_TASKS_RULE = {ask_late, judge_late, .parallel_count = 1,
                                             .wait_min_ms = RECHECK_MS_MIN, .wait_max_ms = MINUTE_MS};
