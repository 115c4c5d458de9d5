#include "node/core/scheduling/alerts/health_check.h"
#include "node/core/scheduling/alerts/alert_trigger.h"

#include "crdt/directory_node.h"
#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "node/calendar/due_times.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/open_joins.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/causes/webhooks.h"
#include "node/core/jobs/groups/held_permits.h"
#include "node/core/jobs/job/job_incident.h"
#include "node/core/jobs/job/job_outcomes.h"
#include "node/core/jobs/job/job_rollout.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/live_runs.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/core/jobs/job/run_record.h"
#include "node/core/jobs/job/services.h"
#include "node/core/jobs/job/task_nodes.h"
#include "node/core/scheduling/alerts/overdue.h"
#include "node/core/scheduling/rollouts/rollout_arbiter.h"
#include "node/core/scheduling/scheduler/condition_wait.h"
#include "node/core/scheduling/scheduler/confirmed_starts.h"
#include "node/core/scheduling/scheduler/failover_recovery.h"
#include "node/core/scheduling/scheduler/obstacle_wait.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/scheduler/suspension_skips.h"
#include "node/core/scheduling/scheduler/vote_wait.h"
#include "node/core/scheduling/triggers/inbox_upkeep.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/time_units.h"
#include "proto/record/definition.h"
#include "proto/record/transient_job.h"

#include <stdio.h>

// --- sleeping nodes ---

// Returns true if every node that can run the job is allowed to sleep. For a job that runs on every node,
// only this node counts.
static bool may_sleep(const struct schedule *schedule, const struct job *job)
{
    if (job->spec.is_per_node && !job->problem)
        return fleet_may_sleep(schedule->fleet, &schedule->self->id);
    return outcomes_all_may_sleep(schedule->jobs, job);
}

// --- problems ---

// Finds a job that this one depends on by name and that does not exist.
static bool find_missing_upstream(const struct schedule *schedule, const struct job *job, struct reason *ret)
{
    struct joins_wait wait = {0};
    if (job->spec.is_paused || job->spec.expect_within_ms == DEFINITION_EXPECT_MS_NONE ||
        !joins_find_wait(schedule->sources, job, &wait) || !wait.is_missing)
        return false;
    *ret = reason_make(REASON_UPSTREAM_MISSING, wait.upstream);
    return true;
}

// Finds that a job for all matching nodes matches none. For other jobs, the search for an owner shows that. A
// worker does not know all nodes.
static bool find_no_match(const struct schedule *schedule, const struct job *job, struct reason *ret)
{
    if (!job->spec.is_per_node || job->spec.is_paused ||
        fleet_is_worker(schedule->fleet, &schedule->self->id) || jobs_next_node(schedule->jobs, job, NULL))
        return false;
    *ret = reason_make(REASON_NO_ELIGIBLE_NODE, owner_explain(schedule->jobs, job).packed);
    return true;
}

// Finds the reason why the job cannot run, or a warning about one of its triggers. A missing network path is
// left to the caller, because it need not affect the job.
static bool find_problem(const struct schedule *schedule, const struct job *job, struct reason *ret)
{
    const struct definition *definition = job->spec.is_denied ? jobs_definition(schedule->jobs, job) : NULL;
    const char *need = definition ? features_find_missing(&schedule->self->features, definition) : NULL;
    const char *problem = jobs_diagnostic(schedule->jobs, job);
    if (need && job->ownership.role == OWNER_STATE_OWNER) { // name this node, since others show the text too
        const char *node = fleet_node_name(schedule->fleet, &schedule->self->id);
        *ret = reason_make(REASON_JOB_DENIED, reason_make(REASON_OWNER_TOO_OLD, need, node).packed);
        return true;
    }
    if (!problem && backlog_is_responsible(job) && services_is_crash_looping(schedule->jobs, job)) {
        *ret = reason_make(REASON_SERVICE_CRASH_LOOP, SERVICES_STABLE_MS, job->name);

        return true;
    }
    if (!problem || problem == job->path_warning)
        return find_no_match(schedule, job, ret) || find_missing_upstream(schedule, job, ret);
    reason_append(ret, problem);
    return true;
}

// Finds the problem that a replica reports in place of the job's nodes: they are workers, or there are none.
static bool find_problem_as_replica(const struct schedule *schedule, const struct job *job,
                                    struct reason *ret)
{
    if (!job->evidence.replica_ms)
        return false;
    if (!job->problem && find_no_match(schedule, job, ret))
        return true;
    return job->spec.has_dependencies && definition_allows_workers(jobs_definition(schedule->jobs, job)) &&
           find_missing_upstream(schedule, job, ret);
}

static int64_t tolerated_wait_ms(const char *vote_problem)
{
    const bool all_answer =
        reason_code(vote_problem) == REASON_NO_MAJORITY && !reason_string(vote_problem, "missing").text[0];
    return all_answer ? VOTE_WAIT_REBOOT_MS : VOTE_WAIT_REPORT_MS;
}

// Finds a failure on a node that the job has lost since. That node no longer reports it, but the jobs after
// this one are still waiting. An edit, a later run that succeeds, or a day ends the report.
static int64_t find_orphaned_failure(const struct schedule *schedule, const struct job *job,
                                     struct reason *ret)
{
    const struct job_outcomes *outcomes = outcomes_of(job);
    const int64_t since_ms = MAX_OF(MAX_OF(outcomes->all_good_ms, stamp_wall_ms(job->row->active->stamp)),
                                    schedule->self->wall_ms - DAY_MS);
    for (size_t i = 0; job->spec.is_per_node && i < outcomes->node_count; i++) {
        const struct job_node_outcomes *each = &outcomes->nodes[i];
        if (each->failure.due_ms > MAX_OF(each->good_ms, since_ms) &&
            !task_nodes_is_current(schedule->jobs, job, &each->node) &&
            completions_is_awaited(schedule->sources, job->name, LEDGER_OK) &&
            owner_is_replica(schedule->jobs, job)) {
            *ret = reason_make(REASON_SUMMARY_NODE_REMOVED);
            return each->failure.due_ms;
        }
    }
    return 0;
}

// A transient job cannot be edited, so a cancellation ends the report.
static int64_t find_incident(const struct schedule *schedule, const struct job *job, struct reason *ret)
{
    if (transient_is_job(job->name) && outcomes_of(job)->incident_ms &&
        recovery_cancels_cause(schedule, job, stamp_of_wall_ms(outcomes_of(job)->incident_ms)))
        return 0;
    // Without a job that waits, no summary of a success is written that could end the report.
    if (outcomes_of(job)->incident_why == REASON_SUMMARY_NODE_DRAINED &&
        !completions_is_awaited(schedule->sources, job->name, LEDGER_OK))
        return 0;
    return incident_find_problem(schedule->self, job, ret);
}

// Finds something that this node has lately dropped or cannot pass on: reports or alerts, if the job is an
// alert channel, a run that lacks a majority or a share, a conflict among live runs, or a run that downstream
// jobs wait for. No other node can know that, so this one reports the problem whether or not it owns the job.
// Returns its wall time, or 0 if there is none.
static int64_t find_dropped(const struct schedule *schedule, const struct job *job, struct reason *ret)
{
    const int64_t alerts_ms =
        job->spec.has_alert_trigger ? alert_trigger_find_problem(schedule, job, ret) : 0;
    if (alerts_ms)
        return alerts_ms;
    const int64_t blocked_ms = vote_wait_since_ms(schedule, job);
    if (blocked_ms && schedule->self->wall_ms - blocked_ms >= tolerated_wait_ms(job->vote_problem)) {
        reason_append(ret, job->vote_problem);
        return blocked_ms;
    }
    int64_t since_ms = poison_guard_find_problem(schedule, job, ret);
    if (!since_ms)
        since_ms = starts_find_problem(schedule, job, ret);
    if (!since_ms)
        since_ms = live_runs_find_problem(schedule->jobs, job, ret);
    if (!since_ms)
        since_ms = arbiter_find_problem(schedule, job, ret);
    if (!since_ms)
        since_ms = permits_find_problem(schedule->permits, job, ret);
    if (!since_ms)
        since_ms = obstacle_find_problem(schedule, job, ret);
    if (!since_ms)
        since_ms = condition_find_problem(schedule, job, ret);
    if (!since_ms)
        since_ms = find_incident(schedule, job, ret);
    if (!since_ms)
        since_ms = find_orphaned_failure(schedule, job, ret);
    return since_ms ? since_ms : summaries_find_problem(schedule->jobs, job, ret);
}

// Returns the time from which the job's problem has affected runs, or 0 if it has not yet. The skip record of
// a blocked run is not awaited, because it is written only when the catch-up window ends, up to a day later.
static int64_t affected_ms(const struct schedule *schedule, const struct job *job,
                           const struct health_summary *summary)
{
    int64_t first_ms = 0, due_ms;
    if (summary->bad_ms > summary->good_ms)
        return summary->bad_ms;
    if (job->open && jobs_diagnostic(schedule->jobs, job) == job->open->warning)
        return 0; // the open runs may well have succeeded
    if (!job->suspension || job->spec.has_event_trigger)
        return jobs_health(job)->problem_ms;
    for (size_t i = 0; suspension_may_settle(schedule, job) && i < job->trigger_count; i++) {
        const struct trigger_state *state = &job->triggers[i];
        if (state->compiled &&
            due_next(state->compiled, MAX_OF(state->cursor.decided_ms, summary->good_ms), &due_ms) &&
            due_ms <= schedule->self->wall_ms && (!first_ms || due_ms < first_ms))
            first_ms = due_ms;
    }
    return first_ms;
}

// --- runs ---

// Returns the start time of the job's earliest pending retry, or 0 if there is none.
static int64_t next_retry_ms(const struct schedule *schedule, const struct job *job)
{
    int64_t first_ms = 0;
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        // A stopped rollout has its next attempt claimed too, but only `katydid resume` starts it
        if (!run_task_may_be_open(due) || !attempts_last_ended(due) || jobs_is_fanout(job, &due->key.target))
            continue;
        const struct run_task task = run_task_of_attempts(jobs_definition(schedule->jobs, job), due);
        if (task.is_retrying && (!first_ms || task.next.start_ms < first_ms))
            first_ms = task.next.start_ms;
    }
    return first_ms;
}

// Adds the tasks from before an edit removed `--spread all`. A failed one counts until a later task on its
// node, or a later run of the whole job, succeeds.
static void add_former_tasks(const struct schedule *schedule, const struct job *job,
                             struct health_summary *summary)
{
    const struct job_outcomes *outcomes = outcomes_of(job);
    for (size_t i = 0; i < outcomes->node_count; i++)
        if (outcomes->nodes[i].good_ms >= summary->bad_ms)
            summary->bad_ms = 0;
    for (size_t i = 0; i < outcomes->node_count; i++) {
        const struct job_node_outcomes *each = &outcomes->nodes[i];
        const bool is_outage =
            each->outage.due_ms > each->failure.due_ms && !fleet_may_sleep(schedule->fleet, &each->node);
        const struct job_last *bad = is_outage ? &each->outage : &each->failure;
        if (bad->due_ms <= MAX_OF(each->good_ms, summary->bad_ms))
            continue;
        summary->bad_ms = bad->due_ms;
        summary->status = (uint8_t)bad->status;
        summary->is_outage = is_outage;
    }
}

static struct health_summary summarize(const struct schedule *schedule, const struct job *job)
{
    const struct job_outcomes *outcomes = outcomes_of(job);
    const bool is_outage = outcomes->outage.due_ms > outcomes->failure.due_ms && !may_sleep(schedule, job);
    const struct job_last *bad = is_outage ? &outcomes->outage : &outcomes->failure;
    struct health_summary summary = {.state = HEALTH_OK,
                                     .bad_ms = bad->due_ms,
                                     .status = (uint8_t)bad->status,
                                     .is_outage = is_outage,
                                     .good_ms = outcomes->good_ms,
                                     .since_ms = outcomes->served_ms,
                                     .last_ms = outcomes->last.due_ms,
                                     .last_status = (uint8_t)outcomes->last.status};
    if (!job->spec.is_per_node)
        add_former_tasks(schedule, job, &summary);
    // A service that is up is healthy. Its last failure is hidden until the run is stable and counts as a
    // success, so that a crash loop does not begin with alerts about recoveries. So is a failure that looks
    // newer, after the clock was set back.
    const int64_t up_ms = services_up_since_ms(schedule->jobs, job);
    if (up_ms && schedule->self->wall_ms - up_ms >= SERVICES_STABLE_MS)
        summary.good_ms = MAX_OF(summary.good_ms, up_ms);
    if (up_ms && (schedule->self->wall_ms - up_ms < SERVICES_STABLE_MS || summary.bad_ms > up_ms))
        summary.bad_ms = 0;
    return summary;
}

// Decides by the job's runs alone: failed, overdue, retrying or ok.
static void check_runs(const struct schedule *schedule, const struct job *job,
                       const struct overdue_view *view, struct health_check *ret)
{
    struct health_summary *summary = &ret->summary;
    struct overdue overdue;
    if (view->is_owner)
        summary->retry_ms = next_retry_ms(schedule, job);
    if (summary->retry_ms)
        summary->state = HEALTH_RETRYING;
    if (overdue_find(schedule, job, view, &overdue)) {
        summary->state = HEALTH_OVERDUE;
        summary->since_ms = overdue.since_ms;
        summary->is_outage = reason_find(overdue.reason.packed, REASON_OVERDUE_NODE_OFFLINE) != NULL;
        summary->has_hung_run = overdue.has_hung_run;
        ret->problem = overdue.reason;
    }
    if (summary->bad_ms <= summary->good_ms || summary->bad_ms < view->since_ms)
        return;
    summary->state = HEALTH_FAILED;
    summary->since_ms = summary->bad_ms;
    if (!ledger_status_is(summary->last_status,
                          LEDGER_IS_PROBLEM)) { // a later skip must not hide the failure
        summary->last_ms = summary->bad_ms;
        summary->last_status = summary->status;
    }
}

// --- offline nodes of a job that runs on every node ---

bool health_is_node_offline(const struct schedule *schedule, const struct job *job,
                            const struct directory_node *node)
{
    return fleet_is_offline(schedule->fleet, &node->id) &&
           task_nodes_is_current(schedule->jobs, job, &node->id);
}

// Adds the failures that offline nodes cannot report themselves. Only a replica does so, because any other
// node may have missed a later success. A service that has recovered writes no result, so its failures say
// nothing about the node's last state.
static void check_offline_nodes(const struct schedule *schedule, const struct job *job,
                                enum health_audience audience, struct health_check *ret)
{
    struct health_summary *summary = &ret->summary;
    const struct job_node_outcomes *latest = NULL;
    size_t count = 0;
    for (size_t i = 0; !job->spec.is_service && i < outcomes_of(job)->node_count; i++) {
        const struct job_node_outcomes *each = &outcomes_of(job)->nodes[i];
        const struct directory_node *node = each->failure.due_ms > each->good_ms
                                                ? directory_find(&schedule->self->directory, &each->node)
                                                : NULL;
        if (!node || !health_is_node_offline(schedule, job, node))
            continue;
        count++;
        if (!latest || each->failure.due_ms > latest->failure.due_ms)
            latest = each;
    }
    if (!latest || !owner_is_replica(schedule->jobs, job))
        return;
    summary->offline_failed_count = (uint16_t)MIN_OF(count, (size_t)UINT16_MAX);
    // The failure of an earlier version must not hide what the arbiter says about the current one.
    const bool is_superseded = job->rollout && job->rollout->names_fallback &&
                               job->rollout->record.outcome == ROLLOUT_OPEN &&
                               latest->failure.due_ms < stamp_wall_ms(job->row->active->stamp);
    if (audience == HEALTH_FOR_METRICS || summary->state >= HEALTH_FAILED || is_superseded)
        return;
    summary->state = HEALTH_FAILED;
    summary->bad_ms = summary->since_ms = summary->last_ms = latest->failure.due_ms;
    summary->status = summary->last_status = (uint8_t)latest->failure.status;
    summary->good_ms = latest->good_ms;
    summary->is_outage = false;
    ret->problem = reason_make(REASON_FAILED_ON_OFFLINE_NODE, ledger_status_text(latest->failure.status),
                               fleet_node_name(schedule->fleet, &latest->node), job->name);
}

// Returns true if a cancellation or a pause covers a cause from the Unix time `at_ms`.
static bool is_excused(const struct schedule *schedule, const struct job *job, int64_t at_ms)
{
    const struct table_record *pause =
        table_job_find_ended_pause(job->row, at_ms, schedule->self->wall_ms, &(int64_t){0});
    return recovery_cancels_cause(schedule, job, stamp_of_wall_ms(at_ms)) ||
           (pause && stamp_wall_ms(pause->stamp) <= at_ms);
}

// Returns a missed task that its node cannot report or may not know of, or zeroes. An offline node has an
// alert of its own.
static struct job_last find_unstarted_task(const struct schedule *schedule, const struct job *job,
                                           enum health_audience audience)
{
    for (size_t i = 0; i < outcomes_of(job)->node_count; i++) {
        const struct job_node_outcomes *each = &outcomes_of(job)->nodes[i];
        const struct job_owed_task *missed = outcomes_find_missed(job, each, schedule->self->wall_ms);
        if ((!missed && each->outage.due_ms <= each->good_ms) ||
            fleet_may_sleep(schedule->fleet, &each->node))
            continue;
        const struct directory_node *node = directory_find(&schedule->self->directory, &each->node);
        const bool is_offline = fleet_is_offline(schedule->fleet, &each->node),
                   is_for_status = audience != HEALTH_FOR_ALERTS && audience != HEALTH_FOR_METRICS;
        if (!task_nodes_is_current(schedule->jobs, job, &each->node))
            continue;
        if (missed && (is_for_status || !is_offline) && !is_excused(schedule, job, missed->at_ms))
            return (struct job_last){missed->at_ms, LEDGER_MISSED};
        if (is_for_status && each->outage.due_ms > each->good_ms &&
            (node->is_worker || each->is_outage_foreign || is_offline))
            return each->outage;
    }
    return (struct job_last){0};
}

// Adds what expired while its nodes were offline (job/run_record.h).
static void check_unstarted(const struct schedule *schedule, const struct job *job,
                            enum health_audience audience, struct health_summary *summary)
{
    if (summary->state >= HEALTH_FAILED)
        return;
    const struct job_last found = find_unstarted_task(schedule, job, audience), *bad = &found;
    if (!bad->due_ms || !owner_is_replica(schedule->jobs, job))
        return;
    if (summary->good_ms >= bad->due_ms) // this node's success does not make up for another's task
        summary->good_ms = 0;
    summary->state = HEALTH_FAILED;
    summary->bad_ms = summary->since_ms = summary->last_ms = bad->due_ms;
    summary->status = summary->last_status = (uint8_t)bad->status;
    summary->is_outage = true;
}

// --- the decision ---

// Returns the time since which this node would have received all of the job's records if it is a replica: the
// last change of the membership or of the definition. A node that did not take part in a takeover is no
// replica.
static int64_t witness_since_ms(const struct schedule *schedule, const struct job *job)
{
    const struct self *self = schedule->self;
    const struct health *health = &schedule->sources->health;
    if (job->spec.is_per_node || !job->ownership.promised.number ||
        !hash_equal(&health->view, &schedule->jobs->owners.fingerprint))
        return INT64_MAX;
    const bool has_workers =
        !job->spec.runs_anywhere && definition_allows_workers(jobs_definition(schedule->jobs, job));
    return MAX_OF(self->wall_ms -
                      (int64_t)(self->now_ms - (has_workers ? health->view_ms : health->peers_view_ms)),
                  stamp_wall_ms(job->row->active->stamp));
}

// Checks the runs of a job that another node owns. Ranking the nodes is expensive, so the function asks
// whether this node is a replica only if it has found trouble.
static void check_as_witness(const struct schedule *schedule, const struct job *job,
                             enum health_audience audience, struct health_check *ret)
{
    struct overdue_view view = {.since_ms = witness_since_ms(schedule, job)};
    const struct health_summary before = ret->summary;
    check_runs(schedule, job, &view, ret);
    if (health_is_bad(ret->summary.state) && view.since_ms != INT64_MAX &&
        !owner_is_replica(schedule->jobs, job)) {
        view.since_ms = INT64_MAX;
        *ret = (struct health_check){.summary = before};
        check_runs(schedule, job, &view, ret);
    }
    // A node that a per-node job does not select has no task that could make up for an earlier failure
    if (audience == HEALTH_FOR_METRICS && before.bad_ms > before.good_ms && !job->spec.is_per_node) {
        ret->summary.state = HEALTH_FAILED;
        ret->summary.since_ms = before.bad_ms;
    }
    if (!health_is_bad(ret->summary.state))
        ret->summary.state = HEALTH_UNKNOWN;
}

static void check_job(const struct schedule *schedule, const struct job *job, enum health_audience audience,
                      struct health_check *ret)
{
    struct health_summary *summary = &ret->summary;
    const bool is_owner = backlog_is_responsible(job);
    *summary = summarize(schedule, job);
    ret->problem.packed[0] = '\0';
    const bool is_asleep = job->problem && outcomes_is_outage(job->problem) && may_sleep(schedule, job);
    if (!is_asleep &&
        (is_owner || audience == HEALTH_FOR_CLIENT ? find_problem(schedule, job, &ret->problem)
                                                   : find_problem_as_replica(schedule, job, &ret->problem))) {
        const bool has_failed = outcomes_of(job)->failure.due_ms > summary->good_ms;
        summary->state = HEALTH_PROBLEM;
        summary->since_ms = affected_ms(schedule, job, summary);
        summary->is_outage = !has_failed && (outcomes_is_outage(ret->problem.packed) ||
                                             reason_code(ret->problem.packed) == REASON_EARLIER_RUNS_UNKNOWN);
        return;
    }
    const int64_t dropped_ms = job->spec.is_paused ? 0 : find_dropped(schedule, job, &ret->problem);
    if (dropped_ms) {
        summary->state = HEALTH_PROBLEM;
        summary->since_ms = dropped_ms;
        summary->is_outage = false;
        return;
    }
    if (is_asleep) {
        summary->state = HEALTH_ASLEEP;
        return;
    }
    if (job->spec.is_paused)
        summary->state = HEALTH_PAUSED;
    else if (is_owner)
        check_runs(
            schedule, job,
            &(struct overdue_view){.is_owner = true, .has_offline_tasks = audience != HEALTH_FOR_ALERTS},
            ret);
    else
        check_as_witness(schedule, job, audience, ret);
    if (!job->path_warning || job->spec.is_paused)
        return;
    ret->problem.packed[0] = '\0';
    reason_append(&ret->problem, job->path_warning);
    if (!health_is_bad(summary->state)) {
        summary->state = HEALTH_PROBLEM;
        summary->since_ms = jobs_health(job)->problem_ms;
        summary->is_outage = false;
    }
}

// Reports a problem of the job's webhook, unless the job has a worse one.
static void check_webhook(const struct schedule *schedule, const struct job *job,
                          enum health_audience audience, struct health_check *ret)
{
    if (!job->spec.has_webhook || job->spec.is_paused || health_is_bad(ret->summary.state))
        return;
    int64_t since_ms = webhooks_find_problem(schedule->sources, job->name, &ret->problem);
    if (!since_ms)
        since_ms = inbox_upkeep_find_problem(&schedule->sources->deliveries, job, &ret->problem);
    const bool checks_gateways = backlog_is_responsible(job) || audience == HEALTH_FOR_CLIENT;
    if (!since_ms &&
        !(checks_gateways && webhooks_find_missing_gateway(schedule->sources, job, &ret->problem)))
        return;
    ret->summary.state = HEALTH_PROBLEM;
    ret->summary.since_ms = since_ms ? since_ms : jobs_health(job)->problem_ms;
    ret->summary.is_outage = false;
}

// Reports the latest task of a chunk that has failed for good, or the expiry of its waiting tasks.
static void check_chunk(const struct schedule *schedule, const struct job *job,
                        struct health_summary *summary)
{
    for (size_t i = 0; (backlog_is_responsible(job) || job->ranking.records_skips) && i < job->attempts.count;
         i++) {
        const struct attempts_row *row = &job->attempts.items[i];
        if (row->settled_ms <= summary->bad_ms || run_status_so_far(row) == LEDGER_OK)
            continue;
        const enum ledger_status status =
            run_task_of_attempts(jobs_definition(schedule->jobs, job), row).status;
        if (ledger_status_is(status, LEDGER_IS_PROBLEM))
            *summary = (struct health_summary){
                .state = HEALTH_OK, .bad_ms = row->settled_ms, .status = (uint8_t)status};
    }
}

void health_check_job(const struct schedule *schedule, const struct job *job, enum health_audience audience,
                      struct health_check *ret)
{
    JOBS_WORK_ON(schedule->jobs, job);
    // A transient job is unhealthy only while it is held up, because no later run could clear a failure.
    if (transient_is_job(job->name)) {
        *ret = (struct health_check){.summary.state = HEALTH_UNKNOWN};
        if (audience == HEALTH_FOR_ALERTS && job->spec.fanout_kind == SPREAD_TASKS)
            check_chunk(schedule, job, &ret->summary);
        else if (audience == HEALTH_FOR_CLIENT || audience == HEALTH_FOR_PEER)
            ret->summary.since_ms = job->spec.is_paused ? 0 : find_dropped(schedule, job, &ret->problem);
        if (ret->summary.since_ms)
            ret->summary.state = HEALTH_PROBLEM;
        return;
    }
    check_job(schedule, job, audience, ret);
    check_webhook(schedule, job, audience, ret);
    if (!job->spec.is_per_node || job->spec.is_paused)
        return;
    if (audience != HEALTH_FOR_ALERTS)
        check_offline_nodes(schedule, job, audience, ret);
    check_unstarted(schedule, job, audience, &ret->summary);
}

struct message_health health_check_message(const struct job *job, const struct health_summary *summary)
{
    struct message_health message = {.incarnation = job->incarnation, .summary = *summary, .problem = ""};
    int64_t *const times_ms[] = {&message.summary.bad_ms, &message.summary.good_ms, &message.summary.since_ms,
                                 &message.summary.last_ms, &message.summary.retry_ms};
    for (size_t i = 0; i < COUNT_OF(times_ms); i++) // peers reject a message with a time out of range
        *times_ms[i] = MIN_OF(MAX_OF(*times_ms[i], 0), LIMIT_WALL_MS_MAX);
    if (!message.summary.bad_ms)
        message.summary.status = LEDGER_OPEN;
    snprintf(message.job, sizeof message.job, "%s", job->name);
    return message;
}
