#include "node/core/scheduling/scheduler/live_run_reports.h"

#include <string.h>

#include "gossip/gossip.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/job/job_rollout.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/live_runs.h"
#include "node/core/jobs/job/services.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/rollouts/rollout_sync.h"
#include "node/core/scheduling/rollouts/rollout_trial.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "proto/base/backoff.h"
#include "proto/record/transient_job.h"

enum {
    LONG_RUN_MS = 5000, // shorter runs are not worth a report, unless they are services

    PROOF_MS = 6000, // after a partition, time for a peer to confirm a worker's copy, which may be the oldest
    LEASE_FACTOR = 3, // a report is valid for this many intervals
    LEASE_MS_MIN = 30000,
    FINAL_SEND_COUNT = 3, // LIVE_RUN_NONE is not repeated for ever
};

static const struct backoff REPORT_FAST = {2000, 60 * 1000}, REPORT_SLOW = {8000, 3600 * 1000};

static timer_callback reconcile;

static void wake(struct schedule *schedule, struct job *job, uint64_t at_ms)
{
    timer_start(&schedule->self->timers, &live_runs_get(job)->timer, at_ms, reconcile, schedule);
}

static void wake_soon(struct schedule *schedule, struct job *job)
{
    wake(schedule, job, timer_next_second_ms(schedule->self->now_ms));
}

// Returns the job's replicas that understand reports, or this node if none does.
static struct owner_rank find_receivers(struct schedule *schedule, const struct job *job)
{
    struct owner_rank rank, receivers = {.nodes = {schedule->self->id}};
    owner_rank(schedule->jobs, job, NULL, 0, &rank);
    for (size_t i = 0; i < rank.count; i++)
        if (services_node_reports(schedule->jobs, &rank.nodes[i]))
            receivers.nodes[receivers.count++] = rank.nodes[i];
    receivers.count += !receivers.count;
    return receivers;
}

// Returns this node's part in a rollout as an arbiter of 1.1 understands it. That restarts one outdated node
// at a time, and none while any is updating.
static enum live_run_state find_update_state(struct schedule *schedule, struct job *job)
{
    if (!job->spec.is_service || !job->spec.is_per_node ||
        !jobs_runs_on(schedule->jobs, job, &schedule->self->id) || !rollout_follow(schedule->jobs, job))
        return LIVE_RUN_NONE;
    const struct job_rollout *rollout = job->rollout;
    const enum rollout_phase phase = rollout->own.phase;
    const bool is_pending = phase >= ROLLOUT_PREPARING && phase != ROLLOUT_COMMITTED;
    if (rollout_sync_has_only_old_peers(schedule) && phase <= ROLLOUT_READY)
        return phase == ROLLOUT_READY ? LIVE_RUN_OUTDATED : LIVE_RUN_NONE;
    if (rollout->record.outcome == ROLLOUT_OPEN ? !is_pending : rollout->record.outcome == ROLLOUT_SUCCEEDED)
        return LIVE_RUN_NONE;
    const struct owner_rank receivers = find_receivers(schedule, job);
    return fleet_lacks_feature(schedule->fleet, &receivers.nodes[0], FEATURES_ROLLOUTS) ? LIVE_RUN_UPDATING
                                                                                        : LIVE_RUN_NONE;
}

// --- messages ---

static void obey(struct schedule *schedule, struct job *job, const struct node_id *from,
                 const struct live_run_report *report)
{
    const struct owner_rank receivers = find_receivers(schedule, job);
    struct run *run = runs_find(schedule->runs, &report->run);
    if (!job->live || !node_id_equal(from, &receivers.nodes[0]) ||
        !run_id_equal(&report->run, &job->live->reporter.sent.run) ||
        report->state != job->live->reporter.sent.state)
        return;
    if (report->state == LIVE_RUN_OUTDATED && find_update_state(schedule, job) == LIVE_RUN_OUTDATED)
        trial_on_answer(schedule, job, true);
    else if (run && run->is_service)
        runs_stop_service(schedule->runs, run, REASON_CONST(SERVICE_SUPERSEDED));
}

static void handle(struct schedule *schedule, struct job *job, const struct node_id *from,
                   const struct live_run_message *message)
{
    jobs_wake(schedule->jobs, job);
    if (message->is_stop_order)
        obey(schedule, job, from, &message->report);
    else
        live_runs_update(schedule->jobs, job, from, message);
    wake_soon(schedule, job);
}

static void send_message(struct schedule *schedule, struct job *job, const struct node_id *to,
                         struct live_run_message message)
{
    memcpy(message.job, job->name, strlen(job->name) + 1);
    message.incarnation = job->incarnation;
    message.uptime_ms = MIN_OF(message.uptime_ms, (uint64_t)LIMIT_PERIOD_MS_MAX);
    if (node_id_equal(to, &schedule->self->id))
        handle(schedule, job, to, &message);
    else if (worker_may_speak(schedule->jobs, &schedule->self->id, MESSAGE_LIVE_RUN, job->name))
        LINKS_SEND(schedule->net, to, MESSAGE_LIVE_RUN, live_run_message_encode, &message);
}

bool live_reports_receive(struct schedule *schedule, const struct node_id *from, struct bytes body)
{
    struct live_run_message message;
    if (!live_run_message_decode(body, &message))
        return false;
    if (fleet_is_worker(schedule->fleet, from) &&
        (message.is_stop_order || !node_id_equal(from, &message.report.node)))
        return false;
    struct job *job = jobs_find_incarnation(schedule->jobs, message.job, message.incarnation);
    if (job && job->row && message.report.state < LIVE_RUN_STATE_COUNT &&
        directory_find(&schedule->self->directory, &message.report.node) &&
        worker_is_heard(schedule->jobs, from, MESSAGE_LIVE_RUN, job->name))
        handle(schedule, job, from, &message);
    return true;
}

void live_reports_forward(struct schedule *schedule, const struct job *job, const struct node_id *to)
{
    if (!job->live || !services_node_reports(schedule->jobs, to) || fleet_is_worker(schedule->fleet, to) ||
        fleet_is_worker(schedule->fleet, &schedule->self->id))
        return;
    for (size_t i = 0; i < job->live->count; i++) {
        const struct live_run *entry = &job->live->items[i];
        if (entry->is_trusted && entry->report.state != LIVE_RUN_OUTDATED &&
            !node_id_equal(&entry->report.node, to))
            send_message(schedule, job->live->job, to,
                         (struct live_run_message){
                             .report = entry->report,
                             .uptime_ms = (uint64_t)((int64_t)schedule->self->now_ms - entry->started_ms),
                             .lease_ms = LEASE_MS_MIN});
    }
}

// --- the executor ---

// Fills in the run, its uptime and the number of runs. Returns the job's oldest run on this node, or NULL.
static const struct run *describe_runs(const struct schedule *schedule, const struct job *job,
                                       struct live_run_message *message)
{
    const struct run *oldest = NULL;
    for (size_t i = 0; (job->run_count || job->live->has_predecessor) && i < schedule->runs->count; i++) {
        const struct run *run = schedule->runs->items[i];
        if (run->progress.state != ATTEMPT_RUNNING ||
            (run->incarnation != job->incarnation && !run->is_service) || strcmp(run->job, job->name) != 0)
            continue;
        message->report.run_count++;
        if (runs_uptime_ms(schedule->runs, run) >= message->uptime_ms) {
            oldest = run;
            message->report.run = run->id;
            message->uptime_ms = runs_uptime_ms(schedule->runs, run);
        }
    }
    if (oldest && jobs_is_task(job, &oldest->key.target)) {
        const struct attempts_key parent = attempts_parent_of(&oldest->key);
        message->report.parent = jobs_occurrence_id(job, &parent);
        message->report.run_count = 1;
    }
    return oldest;
}

static void send_report(struct schedule *schedule, struct job *job, const struct owner_rank *receivers,
                        struct live_run_message message)
{
    struct live_reporter *reporter = &job->live->reporter;
    const struct live_run_report *now = &message.report, *sent = &reporter->sent;
    if (now->state != sent->state || !run_id_equal(&now->run, &sent->run) ||
        now->run_count != sent->run_count || now->revised_ms != sent->revised_ms)
        reporter->send_count = 0;
    if (reporter->send_count && schedule->self->now_ms < reporter->next_ms)
        return;
    const bool is_slow =
        fleet_pace(schedule->fleet, &receivers->nodes[receivers->count - 1]) == PROFILE_METERED;
    const uint64_t interval_ms =
        backoff_after_ms(is_slow ? &REPORT_SLOW : &REPORT_FAST, reporter->send_count++);
    reporter->sent = *now;
    reporter->next_ms = now->state == LIVE_RUN_NONE && reporter->send_count >= FINAL_SEND_COUNT
                            ? UINT64_MAX
                            : schedule->self->now_ms + interval_ms;
    message.lease_ms = (uint32_t)MAX_OF(LEASE_FACTOR * interval_ms, (uint64_t)LEASE_MS_MIN);
    for (size_t i = 0; i < receivers->count; i++)
        send_message(schedule, job, &receivers->nodes[i], message);
}

static void report(struct schedule *schedule, struct job *job, const struct owner_rank *receivers)
{
    struct live_reporter *reporter = &job->live->reporter;
    struct live_run_message message = {
        .report = {.node = schedule->self->id, .revised_ms = services_revised_ms(schedule->jobs, job)}};
    const struct run *run = describe_runs(schedule, job, &message);
    if (!job->spec.is_per_node && run && (run->is_service || message.uptime_ms >= LONG_RUN_MS))
        message.report.state =
            run->stop_reason || run->incarnation != job->incarnation ? LIVE_RUN_STOPPING : LIVE_RUN_RUNNING;
    else
        message.report = (struct live_run_report){.node = schedule->self->id};
    if (job->spec.is_per_node) {
        message.report.state = find_update_state(schedule, job);
        message.report.revised_ms = services_revised_ms(schedule->jobs, job);
    }
    const bool has_report = message.report.state || reporter->next_ms;
    if (has_report) {
        send_report(schedule, job, receivers, message);
        wake(schedule, job, reporter->next_ms);
    }
    if (!run && !job->run_count && (!has_report || reporter->next_ms == UINT64_MAX))
        *reporter = (struct live_reporter){0};
}

static void begin_reports(struct schedule *schedule, struct job *job)
{
    if (live_runs_get(job)->reporter.is_active)
        return;
    jobs_wake(schedule->jobs, job);
    wake_soon(schedule, job);
    job->live->reporter.is_active = true;
}

static bool has_predecessor(const struct schedule *schedule, const struct job *job)
{
    for (size_t i = 0; i < schedule->runs->count; i++) {
        const struct run *run = schedule->runs->items[i];
        if (run->is_service && run->incarnation != job->incarnation && strcmp(run->job, job->name) == 0)
            return true;
    }
    return false;
}

void live_reports_announce_predecessor(struct schedule *schedule, struct job *job)
{
    if (!has_predecessor(schedule, job))
        return;
    live_runs_get(job)->has_predecessor = true;
    job->live->reporter = (struct live_reporter){.is_active = true};
    wake(schedule, job, schedule->self->now_ms);
}

// Returns true if runs of the job on different nodes can exceed its limit.
static bool can_overlap(const struct schedule *schedule, const struct job *job)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    return !job->spec.is_per_node && !transient_is_job(job->name) &&
           (definition->busy != DEFINITION_BUSY_ALLOW || definition->max_parallel);
}

void live_reports_review(struct schedule *schedule, struct job *job)
{
    if (!job->row)
        return;
    if (job->spec.is_service ? (job->run_count && !job->spec.is_per_node) || find_update_state(schedule, job)
                             : job->run_count && !jobs_runs_on(schedule->jobs, job, &schedule->self->id) &&
                                   can_overlap(schedule, job))
        begin_reports(schedule, job);
}

void live_reports_follow_fleet(struct schedule *schedule)
{
    for (size_t i = 0; i < schedule->runs->count; i++) {
        struct job *job = jobs_find(schedule->jobs, schedule->runs->items[i]->job);
        if (job && job->row && can_overlap(schedule, job))
            begin_reports(schedule, job);
    }
}

// --- the arbiter ---

// The order is repeated each second until the node's report changes.
static void order_stop(struct schedule *schedule, struct job *job, const struct live_run *entry)
{
    send_message(schedule, job, &entry->report.node,
                 (struct live_run_message){.is_stop_order = true, .report = entry->report});
    wake_soon(schedule, job);
}

static void stop_extra_copies(struct schedule *schedule, struct job *job)
{
    const struct live_run *oldest = live_runs_find_oldest(schedule->jobs, job, LIVE_RUN_RUNNING);
    for (size_t i = 0; oldest && i < job->live->count; i++) {
        const struct live_run *entry = &job->live->items[i];
        const bool awaits_proof =
            !entry->is_trusted && schedule->self->now_ms - oldest->changed_ms < PROOF_MS;
        if (entry != oldest && entry->report.state == LIVE_RUN_RUNNING && !awaits_proof)
            order_stop(schedule, job,
                       services_newest_wins(schedule->jobs, job) && entry->is_trusted ? oldest : entry);
    }
}

// Nodes of 1.1 cannot go back, so they restart one by one after the others have passed their trial.
static void restart_old_node(struct schedule *schedule, struct job *job)
{
    const struct live_run *next = live_runs_find_oldest(schedule->jobs, job, LIVE_RUN_OUTDATED);
    const struct rollout_record *record = &rollout_follow(schedule->jobs, job)->record;
    if (!next || live_runs_find_oldest(schedule->jobs, job, LIVE_RUN_UPDATING) ||
        record->outcome == ROLLOUT_REJECTED)
        return;
    for (size_t i = 0; record->outcome == ROLLOUT_OPEN && i < record->count; i++)
        if (record->members[i].phase >= ROLLOUT_PREPARING)
            return;
    if (schedule->self->now_ms - next->changed_ms >= PROOF_MS) // the other nodes' reports have arrived
        order_stop(schedule, job, next);
}

static void reconcile(void *context, struct timeout *timer)
{
    struct schedule *schedule = context;
    struct self *self = schedule->self;
    struct live_runs *live = CONTAINER_OF(timer, struct live_runs, timer);
    struct job *job = live->job;
    // The restart delay of a service is counted from `seen_ms`.
    if (!job->row || (!live->count && !live->has_predecessor && !live->reporter.is_active &&
                      self->wall_ms - live->seen_ms > SERVICES_DELAY_MS_MAX)) {
        live_runs_free(job);
        return;
    }
    JOBS_WORK_ON(schedule->jobs, job);
    timer_start_lazy(&self->timers, timer, timer_next_second_ms(self->now_ms), reconcile, schedule);
    if (!self->is_ready)
        return;
    const struct owner_rank receivers = find_receivers(schedule, job);
    const struct hash view = fleet_digest_contact(schedule->fleet, receivers.nodes, receivers.count);
    const bool is_new_view = !hash_equal(&view, &live->view);
    live->view = view;
    if (is_new_view)
        live->reporter.send_count = 0;
    if (live->has_predecessor && !has_predecessor(schedule, job)) {
        live->has_predecessor = false;
        live->seen_ms = self->wall_ms;
        schedule_job(schedule, job);
    }
    if (live->reporter.is_active)
        report(schedule, job, &receivers);
    if (live_runs_prune(schedule->jobs, job))
        schedule_job(schedule, job);
    live->is_arbiter = node_id_equal(&receivers.nodes[0], &self->id);

    if (job->spec.is_per_node && !node_id_is_among(&self->id, receivers.nodes, receivers.count))
        live->count = 0; // the end of an update would not be reported here
    if (live->is_arbiter && live->count)
        jobs_wake(schedule->jobs, job); // its health may change
    if (live->is_arbiter && job->spec.is_service)
        (job->spec.is_per_node ? restart_old_node : stop_extra_copies)(schedule, job);
}
