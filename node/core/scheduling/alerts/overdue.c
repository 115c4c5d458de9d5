#include "node/core/scheduling/alerts/overdue.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/calendar/due_times.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/open_joins.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/groups/held_permits.h"
#include "node/core/jobs/job/blackout_state.h"
#include "node/core/jobs/job/fixed_delay.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/run_record.h"
#include "node/core/jobs/job/services.h"
#include "node/core/jobs/queue/queue_limits.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/run_outcome.h"
#include "proto/record/definition.h"

#include <string.h>

enum { UPSTREAM_COUNT_MAX = 64 }; // jobs examined for a pause that excuses a join

struct search {
    const struct schedule *schedule;
    const struct job *job;
    const struct overdue_view *view;
    int64_t wall_ms;
    int64_t grace_ms; // 0 until grace_ms() has computed it
    struct overdue found;
};

// --- the grace ---

static int64_t default_grace_ms(const struct search *search)
{
    const struct job *job = search->job;
    const struct definition *definition = jobs_definition(search->schedule->jobs, job);
    int64_t period_ms = OVERDUE_GRACE_MS_MAX;
    for (size_t i = 0; i < job->trigger_count; i++) {
        const struct trigger_state *state = &job->triggers[i];
        const int64_t own_ms =
            state->compiled ? due_period_ms(state->compiled, search->wall_ms) : state->end_period_ms;
        if (own_ms > 0 && trigger_by_number(definition, i)->kind != DEFINITION_AT)
            period_ms = MIN_OF(period_ms, own_ms);
    }
    const uint64_t duration_ms =
        job->spec.is_service ? 0
                             : MAX_OF(definition->length_ms, (uint64_t)outcomes_of(job)->estimate.mean_ms);
    return MAX_OF(period_ms, (int64_t)OVERDUE_GRACE_MS_MIN) +
           (int64_t)(definition->wait_limit_ms + OVERDUE_DURATION_COUNT * duration_ms);
}

static int64_t grace_ms(struct search *search)
{
    if (!search->grace_ms)
        search->grace_ms = search->job->spec.expect_within_ms ? (int64_t)search->job->spec.expect_within_ms
                                                              : default_grace_ms(search);
    return search->grace_ms;
}

// Returns true if the grace has passed since `since_ms`. Most calls return without decoding the definition.
static bool is_late(struct search *search, int64_t since_ms)
{
    const int64_t age_ms = search->wall_ms - since_ms;
    return (search->job->spec.expect_within_ms || age_ms > OVERDUE_GRACE_MS_MIN) && age_ms > grace_ms(search);
}

// Like is_late(), for evidence from records, which a replica receives late and perhaps not from the
// beginning.
static bool is_late_by_records(struct search *search, int64_t since_ms)
{
    return since_ms >= search->view->since_ms &&
           is_late(search, since_ms + (search->view->is_owner ? 0 : OVERDUE_REPLICA_MS));
}

// Returns how long a run may execute on top of the grace. A run that starts at boot and has no time limit is
// taken for a server.
static int64_t allowance_ms(const struct search *search, const struct attempts_key *key)
{
    if (search->job->spec.is_service)
        return DEFINITION_TIME_LIMIT_MS_NONE;
    if (search->job->spec.expect_within_ms)
        return 0;
    const struct definition *definition = jobs_definition(search->schedule->jobs, search->job);
    const bool is_of_boot = trigger_by_number(definition, key->trigger)->kind == DEFINITION_BOOT;
    if (!definition->time_limit_ms ||
        (definition->time_limit_ms == DEFINITION_TIME_LIMIT_MS_NONE && !is_of_boot))
        return DEFINITION_TIME_LIMIT_MS_DEFAULT;
    return (int64_t)definition->time_limit_ms;
}

static void add(struct search *search, int64_t since_ms, const char *cause)
{
    if (!search->found.since_ms || since_ms < search->found.since_ms)
        search->found =
            (struct overdue){.since_ms = MAX_OF(since_ms, 1),
                             .reason = reason_make(REASON_OVERDUE, since_ms / 1000 * 1000, cause)};
}

// Returns the time from which a run that has not started is owed.
static int64_t owed_ms(const struct search *search, int64_t since_ms)
{
    return MAX_OF(since_ms, outcomes_of(search->job)->progress_ms);
}

// --- runs on this node ---

static struct reason explain_wait(const struct schedule *schedule, const struct jobs_pending *pending)
{
    if (pending->entry && pending->entry->is_gated)
        return reason_make(REASON_OVERDUE_GROUP, permits_group_name(permits_of(pending->entry)));
    const char *resource = NULL;
    const struct node_id *key =
        pending->entry ? queue_find_holder(&schedule->jobs->queue, pending->entry->lane, &resource) : NULL;
    const struct authority_log_operator *holder =
        key ? authority_log_find_operator(&schedule->self->authority, key) : NULL;
    if (holder)
        return reason_make(REASON_OVERDUE_OTHER_KEY, resource, holder->name);
    if (pending->entry)
        return reason_make(REASON_OVERDUE_QUEUED);
    if (pending->progress.hold == ATTEMPT_HOLD_FILES)
        return reason_make(REASON_OVERDUE_FILES);
    if (pending->progress.hold == ATTEMPT_HOLD_PAYLOAD)
        return reason_make(REASON_OVERDUE_PAYLOAD);
    return reason_make(pending->progress.hold           ? REASON_OVERDUE_CONDITIONS
                       : pending->cause == FRAME_QUEUED ? REASON_OVERDUE_PREVIOUS_RUN
                                                        : REASON_OVERDUE_UNFINISHED);
}

// Returns since when the attempt has waited. A new owner queues a run again, which must not restart its
// grace.
static int64_t waiting_since_ms(const struct search *search, const struct jobs_pending *pending)
{
    const struct attempts_row *due = attempts_find(&search->job->attempts, &pending->key);
    if (pending->progress.hold)
        return pending->progress.ready_ms;
    if (pending->cause != FRAME_QUEUED || pending->attempt > 1 || !due || !due->earliest_claim_ms ||
        jobs_is_task(search->job, &due->key.target))
        return pending->start_ms;
    return MIN_OF(pending->start_ms,
                  start_time_ms(search->schedule->jobs, search->job, &due->key, due->earliest_claim_ms));
}

static void find_waiting(struct search *search)
{
    const struct job_pending_list *list = &search->job->pending;
    for (size_t i = 0; i < list->count; i++) {
        const struct jobs_pending *pending = &list->items[i];
        const int64_t since_ms = waiting_since_ms(search, pending);
        if (is_late(search, owed_ms(search, since_ms)))
            add(search, since_ms, explain_wait(search->schedule, pending).packed);
    }
}

// Finds runs that are frozen or hang. An operator's grace includes the time that a run has waited.
static void find_running(struct search *search)
{
    const struct runs *runs = search->schedule->runs;
    const struct job *job = search->job;
    const uint64_t now_ms = search->schedule->self->now_ms;
    for (size_t i = 0; job->run_count && i < runs->count; i++) {
        const struct run *run = runs->items[i];
        if (!run->entry || !run->started_ms || run->incarnation != job->incarnation ||
            strcmp(run->job, job->name) != 0)
            continue;
        const int64_t frozen_ms = (int64_t)queue_entry_spent_ms(run->entry, QUEUE_FROZEN, now_ms);
        const int64_t since_ms =
            run->started_ms - (job->spec.expect_within_ms ? (int64_t)run->entry->waited_ms : 0);
        if (is_late(search, search->wall_ms - frozen_ms))
            add(search, since_ms, REASON_CONST(OVERDUE_FROZEN));
        else if (is_late(search, since_ms) && is_late(search, since_ms + allowance_ms(search, &run->key)))
            add(search, since_ms,
                run->is_frozen ? REASON_CONST(OVERDUE_FROZEN) : REASON_CONST(OVERDUE_RUNNING));
    }
}

// --- records ---

// Returns the end of the blackout that covers `at_ms`, or 0 if there is none.
static int64_t blackout_until_ms(const struct trigger_state *state, int64_t at_ms)
{
    return state->compiled ? due_blackout_end_ms(state->compiled, at_ms)
                           : blackout_event_end_ms(state, at_ms);
}

// Finds a skipped run for which no later run has made up. If a blackout prevented that, the grace starts
// again at its end.
static void find_skipped(struct search *search)
{
    const struct job *job = search->job;
    const struct job_skips *skips = &outcomes_of(job)->skips;
    const int64_t since_ms = owed_ms(search, skips->first_ms);
    if (!skips->first_ms || !is_late_by_records(search, since_ms) ||
        skips->last_ms < MAX_OF(jobs_resumed_ms(job), services_up_since_ms(search->schedule->jobs, job)))
        return;
    const int64_t end_ms = job->trigger_count ? blackout_until_ms(&job->triggers[job->trigger_count - 1],
                                                                  since_ms + grace_ms(search))
                                              : 0;
    if (is_late(search, MAX_OF(end_ms, jobs_resumed_ms(job))))
        add(search, skips->first_ms, reason_make(REASON_OVERDUE_SKIPPED, skips->reason).packed);
}

// Returns true if this node queues or executes the attempt, and so knows more about it than the records show.
static bool is_local(const struct search *search, const struct attempts_row *due, const struct attempt *open)
{
    return jobs_find_pending(search->job, &due->key) ||
           (open && runs_has(search->schedule->runs, &open->run));
}

// Finds claimed runs and pending retries that have no result. They may be executing on another node.
static void find_unfinished(struct search *search)
{
    const struct job *job = search->job;
    const struct jobs *jobs = search->schedule->jobs;
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (!run_task_may_be_open(due) || !is_late(search, owed_ms(search, due->settled_ms)))
            continue;
        const struct run_task task = run_task_of_attempts(jobs_definition(jobs, job), due);
        const struct retry retry = task.next;
        if (!task.is_retrying && !retry.open)
            continue;
        // A new owner claims a fan-out run again, which must not restart its grace.
        const bool is_resumed = !task.is_retrying && attempts_next_task(&job->attempts, &due->key, NULL);
        const int64_t claimed_ms = is_resumed   ? due->earliest_claim_ms
                                   : retry.open ? retry.open->claimed_ms
                                                : 0;
        if (is_local(search, due, retry.open) || !is_late(search, claimed_ms))
            continue;
        const int64_t since_ms =
            retry.start_ms ? retry.start_ms : start_time_ms(jobs, job, &due->key, claimed_ms);
        if (since_ms >= search->view->since_ms &&
            is_late_by_records(search, owed_ms(search, since_ms) +
                                           (retry.open ? allowance_ms(search, &due->key) : 0)))
            add(search, since_ms, REASON_CONST(OVERDUE_UNFINISHED));
    }
}

// Finds the trigger's first due time after `after_ms` that has no record and is not in a blackout.
static bool find_due(const struct search *search, const struct trigger_state *state, int64_t after_ms,
                     int64_t *ret_due_ms)
{
    if (fixed_delay_is(state)) {
        const bool is_due = fixed_delay_due_ms(search->schedule->jobs, search->job, state, ret_due_ms);
        return is_due && *ret_due_ms > after_ms && !blackout_until_ms(state, *ret_due_ms);
    }
    after_ms = MAX_OF(after_ms, state->cursor.decided_ms);
    return state->compiled &&
           due_next_outside(state->compiled, after_ms, search->schedule->self->wall_ms, ret_due_ms);
}

// Finds a due time that passed while this node was up and for which no node has written anything. A replica's
// cursor stops at a gap in its records, so due times before the latest outcome or claim are ignored.
static void find_unclaimed(struct search *search, int64_t up_since_ms)
{
    const struct job *job = search->job;
    const struct attempt_table *table = &job->attempts;
    int64_t after_ms =
        MAX_OF(MAX_OF(up_since_ms, search->view->since_ms), owed_ms(search, outcomes_of(job)->last.due_ms));
    after_ms = MAX_OF(after_ms, table->count ? table->items[table->count - 1].key.due_ms : 0);
    if (!is_late(search, after_ms))
        return;
    after_ms = MAX_OF(after_ms, jobs_resumed_ms(job));
    for (size_t i = 0; i < job->trigger_count; i++) {
        int64_t due_ms = 0;
        if (find_due(search, &job->triggers[i], after_ms, &due_ms) && is_late_by_records(search, due_ms))
            add(search, due_ms, REASON_CONST(OVERDUE_UNCLAIMED));
    }
}

// Returns true if a pause or blackout since `since_ms` may have kept `job` from running, also one of a job
// further upstream. Visits at most *budget jobs, because dependencies can form cycles.
static bool was_suspended(const struct jobs *jobs, const struct job *job, int64_t since_ms, int *budget)
{
    if (!job || !job->row || (*budget)-- <= 0)
        return false;
    if (job->spec.is_paused || jobs_resumed_ms(job) >= since_ms ||
        (job->trigger_count && blackout_until_ms(&job->triggers[job->trigger_count - 1], since_ms)))
        return true;
    const struct definition *definition = job->spec.has_dependencies ? jobs_definition(jobs, job) : NULL;
    for (size_t i = 0; definition && i < definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        for (size_t k = 0; trigger->kind == DEFINITION_AFTER && k < trigger->job_count; k++)
            if (was_suspended(jobs, jobs_find(jobs, trigger->jobs[k]), since_ms, budget))
                return true;
    }
    return false;
}

// Finds a join that still waits for an upstream job, although that job can no longer be due for it. By
// default the upstream job gets time to run. A pause or blackout excuses the join.
static void find_open_join(struct search *search)
{
    struct joins_wait wait = {0};
    if (!joins_find_wait(search->schedule->sources, search->job, &wait) || wait.is_missing ||
        wait.due_ms > search->wall_ms)
        return;
    const struct job *upstream = jobs_find(search->schedule->jobs, wait.upstream);
    if (!upstream || !upstream->row || upstream->row->is_withdrawn ||
        (search->job->spec.is_per_node && upstream->spec.is_per_node && !search->view->is_owner))
        return; // only other nodes can tell
    const struct estimate *usual = &outcomes_of(upstream)->estimate;
    const int64_t since_ms = MAX_OF(wait.since_ms, wait.due_ms);
    const int64_t run_ms = usual->ended_ms || wait.has_window
                               ? OVERDUE_DURATION_COUNT * (int64_t)usual->mean_ms
                               : DEFINITION_TIME_LIMIT_MS_DEFAULT;
    if (is_late_by_records(search, since_ms + (search->job->spec.expect_within_ms ? 0 : run_ms)) &&
        jobs_resumed_ms(search->job) < wait.since_ms && outcomes_of(search->job)->served_ms < since_ms &&
        !was_suspended(search->schedule->jobs, upstream, wait.since_ms, &(int){UPSTREAM_COUNT_MAX}))
        add(search, since_ms, reason_make(REASON_OVERDUE_JOIN, wait.upstream).packed);
}

// Examines a join on every node in place of its workers, which may not know the upstream jobs. The replicas
// receive the same results.
static void find_open_join_of_workers(struct search *search)
{
    const struct job *job = search->job;
    if (!job->spec.has_dependencies || !job->evidence.replica_ms ||
        !definition_allows_workers(jobs_definition(search->schedule->jobs, job)))
        return;
    const uint64_t age_ms = search->schedule->self->now_ms - job->evidence.replica_ms;
    const struct overdue_view view = {.since_ms = search->wall_ms - (int64_t)age_ms};
    struct search as_replica = *search;
    as_replica.view = &view;
    find_open_join(&as_replica);
    search->found = as_replica.found;
}

// Finds a node that cannot report on its own tasks, because it has been offline for longer than the grace. A
// run that has ended here since then shows that it owes one, unless each node has its own cause. The grace of
// an interrupted task counts from its due time.
static void find_offline_task(struct search *search)
{
    const struct fleet *fleet = search->schedule->fleet;
    const struct jobs *jobs = search->schedule->jobs;
    const struct job *job = search->job;
    const struct members *members = gossip_members(fleet->gossip);
    for (size_t i = 0; outcomes_of(job)->served_ms && i < members->all_count; i++) {
        const struct node_id *id = &members->all[i]->id;
        if (fleet_state_of(fleet, id) != FLEET_DEAD || fleet_may_sleep(fleet, id))
            continue;
        const struct job_node_outcomes *own = job->evidence.replica_ms ? outcomes_find_node(job, id) : NULL;
        const int64_t since_ms =
            own && own->retried_ms ? own->retried_ms : search->wall_ms - (int64_t)fleet_silent_ms(fleet, id);
        if (outcomes_of(job)->served_ms < since_ms || !is_late(search, since_ms) ||
            !jobs_runs_on(jobs, job, id))
            continue;
        const struct definition *definition = jobs_definition(jobs, job);
        if (!due_has_local_cause(definition))
            add(search, since_ms,
                reason_make(REASON_OVERDUE_NODE_OFFLINE, fleet_node_name(fleet, id)).packed);
    }
}

// Finds a run of a per-node job that holds up its downstream jobs, because an online node has no record of
// it.
static void find_absent_task(struct search *search)
{
    for (const struct inquiry *run = NULL;
         (run = inquiry_next(search->schedule->self, INQUIRY_SUMMARY, search->job->name, run));) {
        const struct summaries_item *item = run->detail;
        if (item->absent_ms && !item->is_done && run->subject.incarnation == search->job->incarnation &&
            is_late(search, item->absent_ms))
            add(search, item->absent_ms,
                reason_make(REASON_OVERDUE_TASK_ABSENT,
                            fleet_node_name(search->schedule->fleet, &item->absent))
                    .packed);
    }
}

bool overdue_find(const struct schedule *schedule, const struct job *job, const struct overdue_view *view,
                  struct overdue *ret)
{
    if (job->spec.has_cron && schedule->self->effort.calendar_steps >= SELF_CALENDAR_STEPS_MAX)
        return false; // the periodic check of the job's health still finds it
    const struct self *self = schedule->self;
    const uint64_t up_ms = self->now_ms - schedule->fleet->returned_ms,
                   expect_ms = job->spec.expect_within_ms;
    struct search search = {.schedule = schedule, .job = job, .view = view, .wall_ms = self->wall_ms};
    if (expect_ms == DEFINITION_EXPECT_MS_NONE || job->suspension || !self->is_ready ||
        (job->spec.needs_clock && !clock_is_trusted(self)) ||
        up_ms < MIN_OF(expect_ms ? expect_ms : UINT64_MAX, (uint64_t)OVERDUE_SETTLE_MS))
        return false;
    find_running(&search);
    const bool has_hung_run = search.found.since_ms != 0;
    find_waiting(&search);
    if (view->since_ms != INT64_MAX && !search.found.since_ms) {
        find_skipped(&search);
        find_unfinished(&search);
        find_open_join(&search);
        find_unclaimed(&search, self->wall_ms - (int64_t)up_ms);
    }
    if (!view->is_owner && job->spec.is_per_node && !search.found.since_ms)
        find_open_join_of_workers(&search);
    if (view->has_offline_tasks && job->spec.is_per_node && !search.found.since_ms)
        find_offline_task(&search);
    if (job->spec.is_per_node && !search.found.since_ms)
        find_absent_task(&search);
    search.found.has_hung_run = has_hung_run;
    if (search.found.since_ms)
        *ret = search.found;
    return search.found.since_ms != 0;
}
