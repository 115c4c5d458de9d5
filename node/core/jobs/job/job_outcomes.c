#include "node/core/jobs/job/job_outcomes.h"

#include "crdt/directory_node.h"
#include "crdt/node_directory.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/lost_requests.h"
#include "node/core/jobs/job/run_version.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/row_accessors.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/sorted_array.h"
#include "proto/peer/message.h"
#include "proto/reason/reason.h"

#include <stdlib.h>

#define MODULE job_outcomes

enum {
    AHEAD_MS = 60 * 1000, // maximum skew between trusted clocks
    OLD_MS = 60 * 1000,   // a record that arrives this long after it was written is part of older history
};

struct job_run_status { // what one record says about a run
    struct attempts_key key;
    int64_t due_ms; // the time by which outcomes are ordered
    enum ledger_status status;
};

struct outcomes_seen {
    struct job_outcomes facts;
    // The latest failed attempt that was to be retried, and the latest record that ended a run. They give the
    // outcome of a run that is read from disk, in whichever order its records arrive.
    struct job_run_status *retried, *ended; // owned; NULL if there is none
};

struct outcomes_heard {
    struct job_reported facts;
};

const struct job_outcomes *outcomes_of(const struct job *job)
{
    static const struct job_outcomes none;
    return job->outcomes ? &job->outcomes->facts : &none;
}

const struct job_reported *outcomes_reported(const struct job *job)
{
    static const struct job_reported none;
    return job->reported ? &job->reported->facts : &none;
}

void outcomes_reset(struct job *job)
{
    if (job->outcomes) {
        free(job->outcomes->facts.skips.reason);
        free(job->outcomes->facts.nodes);
        free(job->outcomes->retried);
        free(job->outcomes->ended);
    }
    free(outcomes_reported(job)->problem);
    free(job->outcomes);
    free(job->reported);
    OWN(job, outcomes) = NULL;
    OWN(job, reported) = NULL;
    lost_reset(job);
}

void outcomes_add_report(struct job *job, const struct message_health *report, uint64_t query, bool is_first)
{
    struct job_reported *reported = &ON_DEMAND(OWN(job, reported))->facts;
    const uint8_t before = reported->summary.state;
    if (is_first)
        reported->summary = (struct health_summary){0};
    const bool wins = health_merge(&reported->summary, &report->summary, job->spec.is_per_node);
    if (wins) {
        free(reported->problem);
        reported->problem = report->problem[0] ? base_copy_text(report->problem) : NULL;
    }
    if (wins || report->summary.state == before)
        reported->query = MAX_OF(reported->query, query);
}

static void update_last(struct job_last *last, enum ledger_status status, int64_t due_ms)
{
    if (due_ms > last->due_ms || (due_ms == last->due_ms && last->status != LEDGER_OK))
        *last = (struct job_last){due_ms, status};
}

bool outcomes_is_outage(const char *reason)
{
    switch (reason_code(reason)) {
    case REASON_NO_ELIGIBLE_NODE:
        return reason_find(reason, REASON_NODE_OFFLINE) || reason_find(reason, REASON_NODE_NOT_SEEN);
    case REASON_ROLLOUT_AWAITS_NODES:
    case REASON_CLAIM_ABANDONED:
    case REASON_MACHINE_SUSPENDED:
    case REASON_SUSPENDED_TOO_LONG:
        return true;
    default:
        return reason_class(reason) == REASON_CLASS_NO_NODE;
    }
}

bool outcomes_all_may_sleep(const struct jobs *jobs, const struct job *job)
{
    size_t count = 0;
    for (const struct directory_node *node = NULL; (node = jobs_next_node(jobs, job, node)); count++)
        if (!fleet_may_sleep(jobs->fleet, &node->id))
            return false;
    return count > 0;
}

static bool is_of_outage(enum ledger_status status, const char *reason)
{
    return ledger_status_is(status, LEDGER_IS_NOT_RUN) && outcomes_is_outage(reason);
}

static void update_failure(struct job_last *bad, enum ledger_status status, int64_t due_ms)
{
    if (due_ms > bad->due_ms || (due_ms == bad->due_ms && status > bad->status))
        *bad = (struct job_last){due_ms, status};
}

void outcomes_add(struct job *job, enum ledger_status status, int64_t due_ms, const char *reason)
{
    struct job_outcomes *outcomes = &ON_DEMAND(OWN(job, outcomes))->facts;
    update_last(&outcomes->last, status, due_ms);
    if (status == LEDGER_OK)
        outcomes->good_ms = MAX_OF(outcomes->good_ms, due_ms);
    if (!ledger_status_is(status, LEDGER_IS_PROBLEM))
        return;
    struct job_last *bad = is_of_outage(status, reason) ? &outcomes->outage : &outcomes->failure;
    const bool stays_blocked =
        status == LEDGER_BLOCKED && bad->status == status && bad->due_ms > outcomes->good_ms;
    if (!stays_blocked)
        update_failure(bad, status, due_ms);
}

void outcomes_add_incident(struct job *job, enum reason_code why, int64_t at_ms)
{
    ON_DEMAND(OWN(job, outcomes))->facts.incident_why = why;
    ON_DEMAND(OWN(job, outcomes))->facts.incident_ms = at_ms;
}

// --- skipped runs ---

// Notes that the job ran or was paused at `at_ms`, which makes up for the runs that were skipped before.
static void serve(struct job_outcomes *outcomes, int64_t at_ms)
{
    struct job_skips *skips = &outcomes->skips;
    outcomes->served_ms = MAX_OF(outcomes->served_ms, at_ms);
    if (skips->first_ms > at_ms)
        return;
    skips->first_ms = skips->last_ms;
    if (skips->last_ms > at_ms)
        return;
    free(skips->reason);
    *skips = (struct job_skips){0};
}

// Returns true if an operator or the job's definition asked for the run to be skipped. Any other reason,
// including one that this version does not know, makes the job overdue.
static bool is_intended(const char *reason)
{
    switch (reason_code(reason)) {
    case REASON_DRAINED:
    case REASON_BEFORE_NOT_BEFORE:
    case REASON_AFTER_NOT_AFTER:
    case REASON_EVENT_THROTTLED:
    case REASON_UPSTREAM_TASK_NOT_OK:
    case REASON_ZONE_RULES_CHANGED:
    case REASON_SCHEDULE_CHANGED_AFTER_CLAIM:
    case REASON_SCHEDULE_CHANGED_BEFORE_START:
    case REASON_REMOVED_BEFORE_DUE:
    case REASON_TRIGGERS_EDITED: // while paused; otherwise the record says `missed`
    case REASON_DELETED_BEFORE_START:
    case REASON_JOB_DELETED:
        return true;
    default:
        return reason_class(reason) == REASON_CLASS_BLACKOUT || reason_find(reason, REASON_STEP_PASSED_OVER);
    }
}

static void add_skipped(struct job_outcomes *outcomes, int64_t first_ms, int64_t last_ms, const char *reason)
{
    struct job_skips *skips = &outcomes->skips;
    if (reason_class(reason) == REASON_CLASS_PAUSED || reason_class(reason) == REASON_CLASS_SELF_PAUSED)
        serve(outcomes, last_ms);
    if (last_ms <= outcomes->served_ms || is_intended(reason))
        return;
    first_ms = MAX_OF(first_ms, outcomes->served_ms + 1);
    skips->first_ms = skips->first_ms ? MIN_OF(skips->first_ms, first_ms) : first_ms;
    if (last_ms <= skips->last_ms)
        return;
    skips->last_ms = last_ms;
    free(skips->reason);
    skips->reason = base_copy_text(reason);
}

// --- records ---

// Returns true if the record is about a whole run of the job, or about this node's run of a per-node job. A
// whole run counts for a per-node job too, which it may have become since.
static bool is_of_run(const struct jobs *jobs, const struct job *job, const struct ledger_occurrence *of)
{
    return run_target_of(&of->target) == RUN_ANY_NODE ||
           (job->spec.is_per_node && node_id_equal(&of->target, &jobs->self->id));
}

// Returns true if the run of a later cause has taken this one's place, and so decides the job's health. The
// record may be written after that run has ended.
static bool is_replaced(const struct ledger_occurrence *of, const char *reason)
{
    return !of->due_ms && reason_code(reason) == REASON_REPLACED;
}

static void note_if_old(const struct jobs *jobs, struct job *job, enum ledger_status status, int64_t due_ms,
                        int64_t written_ms)
{
    struct job_outcomes *outcomes = &ON_DEMAND(OWN(job, outcomes))->facts;
    if (ledger_status_is(status, LEDGER_IS_PROBLEM) && written_ms < jobs->self->wall_ms - OLD_MS &&
        due_ms > MAX_OF(outcomes->failure.due_ms, outcomes->outage.due_ms))
        outcomes->old_failure_ms = jobs->self->now_ms;
}

// Returns the outcome of a run whose last record has status `last`. A failed attempt outranks a retry that
// was missed or ended less badly, as it does in the history. A cancellation is the operator's own and raises
// no alarm.
static enum ledger_status with_failure(enum ledger_status last, enum ledger_status earlier)
{
    return last != LEDGER_CANCELLED && ledger_status_is(earlier, LEDGER_IS_FAILURE) ? MAX_OF(last, earlier)
                                                                                    : last;
}

static bool is_same_run(const struct job_run_status *a, const struct job_run_status *b)
{
    return a && a->status != LEDGER_OPEN && attempts_key_compare(&a->key, &b->key) == 0;
}

static void keep_latest(struct job_run_status **latest, const struct job_run_status *record)
{
    if (record->due_ms >= ON_DEMAND(*latest)->due_ms)
        **latest = *record;
}

// Notes a failed attempt that is to be retried. The record that ended its run may have arrived first.
static void add_retried(struct job *job, struct job_run_status attempt)
{
    struct outcomes_seen *outcomes = ON_DEMAND(OWN(job, outcomes));
    struct job_run_status *ended = outcomes->ended;
    if (is_same_run(outcomes->retried, &attempt))
        outcomes->retried->status = MAX_OF(outcomes->retried->status, attempt.status);
    else
        keep_latest(&outcomes->retried, &attempt);
    if (is_same_run(ended, &attempt) && with_failure(ended->status, attempt.status) != ended->status) {
        ended->status = attempt.status;
        outcomes_add(job, ended->status, ended->due_ms, "");
    }
}

// Notes the record that ends a run, and returns the outcome of that run.
static enum ledger_status end_run(const struct jobs *jobs, struct job *job, struct job_run_status last)
{
    struct outcomes_seen *outcomes = ON_DEMAND(OWN(job, outcomes));
    const struct attempts_row *due =
        last.status == LEDGER_OK ? NULL : attempts_find(&job->attempts, &last.key);
    const enum ledger_status known =
        due ? run_task_of_attempts(jobs_definition(jobs, job), due).status : last.status;
    if (known == LEDGER_OPEN) // the run goes on, for example despite a bystander's skip record
        return last.status;
    last.status = with_failure(last.status, known);
    if (is_same_run(outcomes->retried, &last))
        last.status = with_failure(last.status, outcomes->retried->status);
    keep_latest(&outcomes->ended, &last);
    return last.status;
}

void outcomes_add_result(const struct jobs *jobs, struct job *job, const struct ledger_result *result)
{
    struct job_outcomes *outcomes = &ON_DEMAND(OWN(job, outcomes))->facts;
    if (result->is_summary) // each node reports on its own run
        return;
    const uint32_t last = result->count - 1;
    const int64_t ended_ms = MIN_OF(ledger_result_ended_ms(result, last), jobs->self->wall_ms + AHEAD_MS);
    const int64_t due_ms = row_result_order_ms(result);
    const bool has_duration = result->status == LEDGER_OK && !jobs_is_fanout(job, &result->occurrence.target);
    for (uint32_t i = 0; has_duration && i < result->count; i++) {
        int64_t end_ms = ledger_result_ended_ms(result, i);
        int64_t took_ms =
            end_ms - ledger_result_started_ms(result, i) - (i ? 0 : (int64_t)result->usage.frozen_ms);
        estimate_add(&outcomes->estimate, (uint64_t)MAX_OF(took_ms, 0), end_ms);
    }
    if (!job->row || (due_ms > jobs->self->wall_ms + AHEAD_MS && jobs->self->is_ready))
        return;
    if (!ledger_status_is(result->status, LEDGER_IS_NOT_RUN))
        outcomes->progress_ms = MAX_OF(outcomes->progress_ms, ended_ms);
    if (!is_of_run(jobs, job, &result->occurrence) || is_replaced(&result->occurrence, result->reason))
        return;
    const struct job_run_status record = {
        attempts_key_of(&result->occurrence, ledger_result_due_ms(result, last)), due_ms, result->status};
    if (result->status != LEDGER_OK && !run_result_is_final(jobs_definition(jobs, job), result)) {
        add_retried(job, record);
        return;
    }
    if (job->spec.is_serial_chain && ended_ms >= outcomes->served_ms)
        inquiry_open_chain(jobs->self, job->name, ledger_root_of(&result->root, record.key.due_ms), 0);
    // A node that was cut off may have given the run up as lost, in a record with a later date.
    const struct job_run_status *ended = job->outcomes->ended;
    const int64_t ordered_ms =
        is_same_run(ended, &record) && ended->status == LEDGER_LOST ? MAX_OF(due_ms, ended->due_ms) : due_ms;
    const enum ledger_status status = end_run(jobs, job, record);
    note_if_old(jobs, job, status, due_ms, ended_ms);
    outcomes_add(job, status, ordered_ms, result->reason);
    if (result->status == LEDGER_SKIPPED)
        add_skipped(outcomes, ended_ms, ended_ms, result->reason);
    else if (!ledger_status_is(result->status, LEDGER_IS_NOT_RUN))
        serve(outcomes, ended_ms);
}

void outcomes_add_skip(const struct jobs *jobs, struct job *job, const struct ledger_skip *skip)
{
    const int64_t last_ms = row_skip_order_ms(skip);
    const int64_t first_ms =
        run_kind_of(&skip->occurrence) == RUN_CALENDAR ? skip->occurrence.due_ms : last_ms;
    if (!job->row || !is_of_run(jobs, job, &skip->occurrence) ||
        is_replaced(&skip->occurrence, skip->reason) ||
        (last_ms > jobs->self->wall_ms + AHEAD_MS && jobs->self->is_ready))
        return;
    const int64_t due_ms = skip->status == LEDGER_BLOCKED ? first_ms : last_ms;
    const struct attempts_key key = attempts_key_of(&skip->occurrence, skip->last_due_ms);
    const struct attempts_row *run = attempts_find(&job->attempts, &key);
    if (skip->status == LEDGER_LOST && run && run_status_so_far(run) == LEDGER_OK)
        return;
    const enum ledger_status status = end_run(jobs, job, (struct job_run_status){key, last_ms, skip->status});
    note_if_old(jobs, job, status, due_ms, skip->at_ms);
    outcomes_add(job, status, due_ms, skip->reason);
    update_last(&ON_DEMAND(OWN(job, outcomes))->facts.last, status, last_ms);
    // A single run may be skipped long after it was due. It is owed from then on, even if other runs ended
    // meanwhile. Nothing is owed for a manual run.
    const int64_t skipped_ms =
        MIN_OF(MAX_OF(last_ms, skip->count == 1 ? skip->at_ms : 0), jobs->self->wall_ms + AHEAD_MS);
    if (skip->status == LEDGER_SKIPPED && skip->occurrence.trigger != OCCURRENCE_RUN_REQUEST)
        add_skipped(&ON_DEMAND(OWN(job, outcomes))->facts, skip->count == 1 ? skipped_ms : first_ms,
                    skipped_ms, skip->reason);
}

// --- each node's tasks ---

const struct job_node_outcomes *outcomes_find_node(const struct job *job, const struct node_id *node)
{
    const struct job_outcomes *all = outcomes_of(job);
    return sorted_lookup(SORTED(all->nodes, all->node_count, sorted_by_node), node);
}

void outcomes_add_good_summary(struct job *job, int64_t ended_ms)
{
    struct job_outcomes *outcomes = &ON_DEMAND(OWN(job, outcomes))->facts;
    outcomes->all_good_ms = MAX_OF(outcomes->all_good_ms, ended_ms);
}

int64_t outcomes_last_good_task_ms(const struct job *job)
{
    int64_t good_ms = 0;
    for (size_t i = 0; i < outcomes_of(job)->node_count; i++)
        good_ms = MAX_OF(good_ms, outcomes_of(job)->nodes[i].good_ms);
    return good_ms;
}

static struct job_node_outcomes *get_node(struct job *job, const struct node_id *node)
{
    struct job_outcomes *outcomes = &ON_DEMAND(OWN(job, outcomes))->facts;
    return SORTED_GET_NODE(outcomes->nodes, outcomes->node_count, outcomes->node_capacity, node);
}

void outcomes_set_recalled(struct job *job, const struct node_id *node)
{
    get_node(job, node)->is_recalled = true;
}

void outcomes_end_per_node(struct job *job)
{
    struct job_outcomes *outcomes = &ON_DEMAND(OWN(job, outcomes))->facts;
    if (outcomes->failure.due_ms <= outcomes->good_ms)
        outcomes->failure = (struct job_last){0};
    if (outcomes->outage.due_ms <= outcomes->good_ms)
        outcomes->outage = (struct job_last){0};
    outcomes->good_ms = 0;
}

// Returns true unless the task belongs to a rollout, whose run has a result of its own.
static bool is_per_node(const struct jobs *jobs, const struct job *job, const struct ledger_occurrence *task)
{
    if (job->spec.is_per_node)
        return true;
    CLEANUP(run_version_deinit) struct run_version version = {0};
    const struct attempts_key key = attempts_key_of(task, task->due_ms);
    return run_version_init_trigger(&version, jobs, job, &key)
               ? version.definition->spread == DEFINITION_SPREAD_ALL
               : !jobs_is_task(job, &task->target);
}

bool outcomes_is_expired_task(const struct jobs *jobs, const struct event_row *row)
{
    if (row->kind != EVENT_ROW_SKIP || row_status(row) != LEDGER_MISSED ||
        reason_code(row->is.skip.reason) != REASON_EXPIRED_WHILE_OFFLINE)
        return false;
    const struct directory_node *signer = directory_find(&jobs->self->directory, &row->signer);
    return signer && !signer->is_worker &&
           directory_find(&jobs->self->directory, &row_occurrence(row)->target);
}

void outcomes_add_node_row(const struct jobs *jobs, const struct event_row *row)
{
    const struct ledger_occurrence *of = row_occurrence(row);
    if (!node_id_equal(&of->target, &row->signer) && !outcomes_is_expired_task(jobs, row))
        return;
    struct job *job = jobs_find_incarnation(jobs, of->job, of->incarnation);
    if (!job || !job->row || !is_per_node(jobs, job, of))
        return;
    const bool is_result = row->kind == EVENT_ROW_RESULT;
    const enum ledger_status status = row_status(row);
    const int64_t due_ms =
        is_result ? row_result_order_ms(&row->is.result) : row_skip_order_ms(&row->is.skip);
    if (due_ms > jobs->self->wall_ms + AHEAD_MS && jobs->self->is_ready)
        return;
    struct job_node_outcomes *node = get_node(job, &of->target);
    if (status == LEDGER_OK)
        node->good_ms = MAX_OF(node->good_ms, due_ms);
    const bool is_problem = ledger_status_is(status, LEDGER_IS_PROBLEM);
    const bool is_retried =
        is_problem && is_result && !run_result_is_final(jobs_definition(jobs, job), &row->is.result);
    const int64_t settled_ms = MAX_OF(node->good_ms, MAX_OF(node->failure.due_ms, node->outage.due_ms));
    if (due_ms >= node->retried_ms)
        node->retried_ms = is_retried && status == LEDGER_LOST && due_ms > settled_ms ? due_ms : 0;
    if (!is_problem || is_retried)
        return;
    const char *reason = is_result ? row->is.result.reason : row->is.skip.reason;
    const bool is_outage = is_of_outage(status, reason);
    if (is_outage && due_ms >= node->outage.due_ms)
        node->is_outage_foreign = !node_id_equal(&of->target, &row->signer);
    update_failure(is_outage ? &node->outage : &node->failure, status, due_ms);
}

static bool is_owed(const struct job_node_outcomes *node, const struct job_owed_task *task)
{
    return task->at_ms > node->seen.at_ms && task->cause != node->seen.cause;
}

// A task that was merely skipped makes up for no other that was missed.
static void add_seen(struct job *job, const struct job_owed_task *task, const struct event_row *row)
{
    struct job_node_outcomes *node = get_node(job, &row->signer);
    const struct job_owed_task *missed = outcomes_find_missed(job, node, task->at_ms);
    if (row->kind == EVENT_ROW_CLAIM && run_kind_of(&row->is.claim.occurrence) == RUN_EVENT)
        node->reached_ms = MAX_OF(node->reached_ms, MIN_OF(row->is.claim.root.time_ms, task->at_ms));
    if (task->at_ms >= node->seen.at_ms &&
        !(row_status(row) == LEDGER_SKIPPED && missed && missed->cause != task->cause))
        node->seen = *task;
}

void outcomes_add_task_row(const struct jobs *jobs, const struct event_row *row)
{
    const struct ledger_occurrence *of = row_occurrence(row);
    struct job *job = of ? jobs_find_incarnation(jobs, of->job, of->incarnation) : NULL;
    if (!job || !job->spec.is_per_node)
        return;
    struct job_owed_task task = {MIN_OF(row_written_ms(row), jobs->self->wall_ms),
                                 .cause = bytes_load(of->cause.b, 8),
                                 .schedule_version = of->schedule_version, .trigger = of->trigger};
    if (node_id_equal(&of->target, &row->signer))
        add_seen(job, &task, row);
    for (size_t i = 0; row_is_run_record(row) && !of->due_ms && row_status(row) == LEDGER_MISSED &&
                       i < row->is.result.absent_count;
         i++) {
        if (!directory_find(&jobs->self->directory, &row->is.result.absent[i]))
            continue;
        struct job_node_outcomes *node = get_node(job, &row->is.result.absent[i]);
        task.deadline_ms = row->is.result.deadline_ms;
        if (!is_owed(node, &node->owed[0]) ||
            (is_owed(node, &task) && task.deadline_ms < node->owed[0].deadline_ms))
            node->owed[0] = task;
        if (task.at_ms > node->owed[1].at_ms)
            node->owed[1] = task;
    }
}

const struct job_owed_task *outcomes_find_missed(const struct job *job, const struct job_node_outcomes *node,
                                                 int64_t wall_ms)
{
    for (size_t i = COUNT_OF(node->owed); i-- > 0;) {
        const struct job_owed_task *task = &node->owed[i];
        const bool is_removed =
            task->schedule_version && !jobs_find_trigger(job, task->schedule_version, task->trigger);
        if (is_owed(node, task) && (is_removed || task->deadline_ms < wall_ms))
            return task;
    }
    return NULL;
}
