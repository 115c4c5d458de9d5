#include "node/core/scheduling/alerts/alert_trigger.h"

#include "crdt/directory_node.h"
#include "crdt/fair_share.h"
#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/alert_policy.h"
#include "node/core/jobs/job/blackout_state.h"
#include "node/core/jobs/job/job_health.h"
#include "node/core/jobs/job/job_rollout.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/core/scheduling/alerts/health_report.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/sorted_array.h"
#include "proto/record/transient_job.h"

#include <stdlib.h>

enum {
    GATHER_MS =
        10 * 1000, // a run missed in an outage waits this long for the reports on the node's other jobs
    RETURN_MS = 60 * 1000, // a run that is missed this soon after a node's return still counts for the outage
};

struct subject {
    struct alert_state state; // must be first: the array is sorted by its subject id
    struct alert_history history;
    bool has_state;               // `state` is valid
    struct health_summary health; // for a job: the merged reports
    const struct job *job;        // that job, or a chunk of a batch; otherwise NULL
    struct node_id reporter;      // whose report decides `health`
    // For a node: the number of jobs that missed runs while it was offline, if no alert covers that yet, and
    // the latest such due time
    size_t missed_count;
    int64_t missed_ms;
};

struct scan {
    struct schedule *schedule;
    struct job *job;
    uint16_t trigger;
    struct subject *subjects; // owned, sorted
    size_t count, capacity;
    size_t in_flight_count;
};

static struct subject *find_subject(const struct scan *scan, const struct node_id *id)
{
    return sorted_lookup(SORTED(scan->subjects, scan->count, sorted_by_node), id);
}

static struct subject *get_subject(struct scan *scan, const struct node_id *id)
{
    return SORTED_GET_NODE(scan->subjects, scan->count, scan->capacity, id);
}

// Returns the alert channel's trigger.
static const struct definition_trigger *trigger_of(const struct scan *scan)
{
    return trigger_by_number(jobs_definition(scan->schedule->jobs, scan->job), scan->trigger);
}

// --- alerts already sent ---

static enum alert_delivery delivery_of(const struct scan *scan, const struct attempts_row *due)
{
    const struct run_task task = run_task_of_attempts(jobs_definition(scan->schedule->jobs, scan->job), due);
    if (task.status == LEDGER_OPEN)
        return ALERT_IN_FLIGHT;
    return task.status == LEDGER_OK ? ALERT_DELIVERED : ALERT_UNDELIVERED;
}

// Collects the alerts that the channel sent recently. This includes those sent before the channel was last
// edited, so that an edit does not cause them to be sent again.
static void add_sent_alerts(struct scan *scan)
{
    int64_t wall_ms = scan->schedule->self->wall_ms;
    for (size_t i = 0; i < scan->job->attempts.count; i++) {
        const struct attempts_row *due = &scan->job->attempts.items[i];
        struct alert alert;
        if (run_kind_of_key(&due->key) != RUN_EVENT || jobs_is_task(scan->job, &due->key.target) ||
            !alert_decode(&due->key.cause, &alert) || alert.at_ms > wall_ms + ALERT_RETRY_MS ||
            alert.at_ms < wall_ms - 2 * ALERT_REMINDER_MS)
            continue;
        enum alert_delivery delivery = delivery_of(scan, due);
        scan->in_flight_count += delivery == ALERT_IN_FLIGHT && wall_ms - alert.at_ms < ALERT_RETRY_MS_MAX;
        alert_add(&get_subject(scan, &alert.subject)->history, &alert, delivery);
    }
}

// --- current state ---

static bool is_wanted(const struct scan *scan, const struct job *job)
{
    const struct definition_trigger *trigger = trigger_of(scan);
    bool is_named = !trigger->job_count;
    if (!job || !job->row || job->spec.is_paused || job == scan->job ||
        !(trigger->changes & DEFINITION_OF_JOBS))
        return false;
    char name[NAME_JOB_SIZE];
    transient_strip(job->name, name);
    for (size_t i = 0; i < trigger->job_count; i++)
        is_named |= upstream_matches(trigger->jobs[i], name, false);
    return is_named;
}

// Returns the job that a report is about, or NULL if the channel does not alert about it.
static const struct job *job_of(const struct scan *scan, const struct health_report *report)
{
    const struct job *job = jobs_find(scan->schedule->jobs, report->message.job);
    return is_wanted(scan, job) && job->incarnation == report->message.incarnation ? job : NULL;
}

// Returns true if the report is only about an offline node, and the job has had no alert of its own for that.
static bool is_of_outage(const struct scan *scan, const struct health_report *report)
{
    const struct health_summary *summary = &report->message.summary;
    if (!summary->is_outage || !(trigger_of(scan)->changes & DEFINITION_OF_MACHINES))
        return false;
    const struct subject *subject = find_subject(scan, &report->subject);
    const int64_t at_ms = health_is_bad(summary->state) ? summary->since_ms : summary->bad_ms;
    return !subject || (!alert_is_pending(&subject->history) && subject->history.delivered.bad_ms < at_ms);
}

// Returns true if an alert about the node has reported its outage at `at_ms`, or will.
static bool node_covers(const struct scan *scan, const struct node_id *id, int64_t at_ms)
{
    const struct subject *node = find_subject(scan, id);
    return node && (node->state.is_bad || node->state.missed_ms || alert_is_pending(&node->history) ||
                    node->history.delivered.at_ms + RETURN_MS >= at_ms);
}

// Finds the one node on which the reported runs must take place. Returns false if several nodes can run them.
static bool find_home(const struct scan *scan, const struct job *job, const struct health_report *report,
                      struct node_id *ret)
{
    const struct jobs *jobs = scan->schedule->jobs;
    if (job->spec.is_per_node && !job->problem) {
        *ret = report->from;
        return true;
    }
    const struct directory_node *first = jobs_next_node(jobs, job, NULL);
    if (!first || jobs_next_node(jobs, job, first))
        return false;
    *ret = first->id;
    return true;
}

// Returns true if an alert about a node stands for the report, so that a node with many jobs causes one
// alert.
static bool is_covered(const struct scan *scan, const struct job *job, const struct health_report *report)
{
    const struct health_summary *summary = &report->message.summary;
    const bool is_lasting = summary->state == HEALTH_PROBLEM && summary->since_ms;
    const int64_t at_ms = is_lasting ? scan->schedule->self->wall_ms : summary->bad_ms;
    struct node_id home;
    if (!fleet_is_settled(scan->schedule->fleet)) // it is not known yet which nodes are offline
        return true;
    if (find_home(scan, job, report, &home))
        return node_covers(scan, &home, at_ms);
    const bool needs_nodes =
        is_lasting || !job->spec.runs_anywhere || job->spec.fanout_kind == SPREAD_ROLLING;
    for (const struct directory_node *node = NULL;
         needs_nodes && (node = jobs_next_node(scan->schedule->jobs, job, node));)
        if (node_covers(scan, &node->id, at_ms))
            return true;
    return false;
}

// Counts the jobs that missed runs during an outage that was too short for an alert about the node, or during
// which no node could send one. If there are many, the node gets one alert in their place.
static void count_missed(struct scan *scan)
{
    const struct health *health = &scan->schedule->sources->health;
    const int64_t fresh_ms = MAX_OF(stamp_wall_ms(jobs_since(scan->job, scan->trigger)),
                                    scan->schedule->self->wall_ms - ALERT_FRESH_MS);
    const struct job *counted = NULL;
    for (size_t i = 0; i < health->report_count; i++) {
        const struct health_report *report = &health->reports[i];
        const struct health_summary *summary = &report->message.summary;
        const struct job *job =
            summary->is_outage && summary->status == LEDGER_MISSED ? job_of(scan, report) : NULL;
        struct node_id home;
        if (!job || (job == counted && !job->spec.is_per_node) ||
            (summary->state != HEALTH_FAILED &&
             (summary->state != HEALTH_OK || summary->bad_ms <= fresh_ms)) ||
            !is_of_outage(scan, report) || is_covered(scan, job, report) ||
            !find_home(scan, job, report, &home))
            continue;
        struct subject *node = get_subject(scan, &home);
        node->missed_count++;
        node->missed_ms = MAX_OF(node->missed_ms, summary->bad_ms);
        counted = job;
    }
    for (struct subject *node = scan->subjects; node && node < scan->subjects + scan->count; node++)
        if (node->missed_count >= ALERT_TRIGGER_GROUP_MIN) {
            node->state.missed_ms = node->missed_ms;
            node->has_state = true;
        }
}

// Derives a job's alert state from its merged reports. A job that runs on every node recovers from a failure
// only when the failing node reports success.
static void set_job_state(struct subject *subject, const struct job *job)
{
    const struct health_summary *health = &subject->health;
    const bool has_failed = health->bad_ms > health->good_ms;
    const enum ledger_status reported = subject->history.last.status;
    struct alert_state *state = &subject->state;
    subject->has_state = health->state != HEALTH_ASLEEP && health->state != HEALTH_UNKNOWN;
    state->is_bad = health_is_bad(health->state) && health->since_ms;
    state->bad_ms = state->is_bad ? health->since_ms : health->bad_ms;
    state->status = health->state == HEALTH_OVERDUE ? ALERT_OVERDUE
                    : state->is_bad && !has_failed  ? LEDGER_BLOCKED
                                                    : health->status;
    state->good_ms = job->spec.is_per_node ? health->bad_ms : health->good_ms;
    if (!state->is_bad && (reported == ALERT_OVERDUE || reported == LEDGER_BLOCKED))
        state->good_ms = MAX_OF(health->good_ms, health->since_ms);
}

// Adds what the job's rollout record says. A failed version is no passing obstacle, so its alert does not
// wait. Only the success of a release ends it: runs of the last good version do not, and a `revert` starts
// none.
static void add_rollout(const struct scan *scan, struct subject *subject)
{
    const struct job_rollout *rollout = subject->job->rollout;
    struct alert_state *state = &subject->state;
    const bool has_failed = rollout_has_failed_node(scan->schedule->jobs, subject->job),
               is_reported = subject->history.last.status == ALERT_BAD_VERSION;
    state->release_ms = stamp_wall_ms(rollout->current.release);
    // Without a fallback, further failures are those of the same version.
    if (state->is_bad && has_failed &&
        (state->status == LEDGER_BLOCKED || (is_reported && !rollout->names_fallback)))
        state->status = ALERT_BAD_VERSION;
    // A node reports its last failure again once its service is stable, which may be after the recovery.
    if (!state->is_bad && subject->history.delivered.kind == ALERT_RECOVERED &&
        state->bad_ms < state->release_ms)
        state->bad_ms = 0;
    if (rollout->record.outcome == ROLLOUT_SUCCEEDED)
        state->good_ms =
            is_reported && !has_failed ? LIMIT_WALL_MS_MAX : MAX_OF(state->good_ms, state->release_ms);
    else if (rollout->names_fallback)
        state->good_ms = 0;
}

// An alert about a batch stands for all tasks that were submitted before it, and fail within a day.
static void add_chunk(struct scan *scan, const struct job *job, const struct health_summary *summary)
{
    const struct node_id id = alert_batch_subject(job->name);
    struct subject *subject = get_subject(scan, &id);
    const int64_t alerted_ms = subject->history.delivered.at_ms;
    const int64_t fresh_ms = MAX_OF(stamp_wall_ms(jobs_since(scan->job, scan->trigger)),
                                    scan->schedule->self->wall_ms - ALERT_FRESH_MS);
    const bool is_known =
        stamp_wall_ms(job->spec.since) <= alerted_ms && summary->bad_ms < alerted_ms + ALERT_REMINDER_MS;
    if (is_known || summary->bad_ms <= MAX_OF(fresh_ms, alerted_ms))
        return;
    subject->has_state = true;
    subject->job = job;
    subject->state = (struct alert_state){
        .subject = id, .is_batch = true, .status = summary->status, .bad_ms = summary->bad_ms};
}

static void add_jobs(struct scan *scan)
{
    const struct health *health = &scan->schedule->sources->health;
    count_missed(scan);
    for (size_t i = 0; i < health->report_count; i++) {
        const struct health_report *report = &health->reports[i];
        const struct job *job = job_of(scan, report);
        const bool is_new = report->message.summary.status == LEDGER_MISSED &&
                            scan->schedule->self->now_ms - report->first_ms < GATHER_MS;
        if (!job || (is_of_outage(scan, report) && (is_new || is_covered(scan, job, report))))
            continue;
        if (job->spec.fanout_kind == SPREAD_TASKS) {
            add_chunk(scan, job, &report->message.summary);
            continue;
        }
        struct subject *subject = get_subject(scan, &report->subject);
        if (health_merge(&subject->health, &report->message.summary, job->spec.is_per_node))
            subject->reporter = report->from;
        subject->job = job;
        set_job_state(subject, job);
    }
    for (size_t i = 0; i < scan->count; i++)
        if (scan->subjects[i].job && scan->subjects[i].job->rollout)
            add_rollout(scan, &scan->subjects[i]);
}

// Records whether a node is offline, for use in alerts. Nodes that left the fleet, were expelled, were
// replaced or may sleep raise no alert. Time during which our own node was suspended does not count as time
// offline.
static void add_node(struct scan *scan, const struct members_node *member)
{
    const struct fleet *fleet = scan->schedule->fleet;
    const struct self *self = scan->schedule->self;
    const struct directory_node *node = directory_find(&self->directory, &member->id);
    enum fleet_state state = fleet_state_of(fleet, &member->id);
    bool is_online = state == FLEET_ALIVE || node_id_equal(&member->id, &self->id);
    bool is_offline = !is_online && state != FLEET_LEFT && node && fleet_is_offline(fleet, &member->id) &&
                      !fleet_is_obsolete(fleet, node) && !fleet_may_sleep(fleet, &member->id);
    struct subject *subject = is_offline  ? get_subject(scan, &member->id)
                              : is_online ? find_subject(scan, &member->id)
                                          : NULL;
    if (!subject)
        return;
    uint64_t since_ms =
        MAX_OF(state == FLEET_DEAD ? member->state_ms : member->unconfirmed_ms, fleet->returned_ms);
    subject->has_state = true;
    subject->state.is_bad = is_offline;
    subject->state.bad_ms = is_offline ? MAX_OF(self->wall_ms - (int64_t)(self->now_ms - since_ms), 1) : 0;
    subject->state.good_ms = is_offline ? 0 : LIMIT_WALL_MS_MAX;
}

// Records whether the nodes disagree on a time zone that a job uses.
static void add_zones(struct scan *scan)
{
    const struct self *self = scan->schedule->self;
    const struct node_id id = alert_zones_subject();
    const bool differs = self->zones.differing_count > 0;
    struct subject *subject = differs ? get_subject(scan, &id) : find_subject(scan, &id);
    if (!subject)
        return;
    subject->has_state = true;
    subject->state.is_bad = differs;
    subject->state.bad_ms =
        differs ? MAX_OF(self->wall_ms - (int64_t)(self->now_ms - self->zones.differing_ms), 1) : 0;
    subject->state.good_ms = differs ? 0 : LIMIT_WALL_MS_MAX;
}

static void add_nodes(struct scan *scan)
{
    const struct members *members = gossip_members(scan->schedule->fleet->gossip);
    if (!(trigger_of(scan)->changes & DEFINITION_OF_MACHINES) || !fleet_is_settled(scan->schedule->fleet))
        return;
    for (size_t i = 0; i < members->all_count; i++)
        add_node(scan, members->all[i]);
    add_zones(scan);
}

static bool lacks_report(const struct subject *subject)
{
    return subject && !subject->has_state && subject->history.last.status &&
           alert_is_pending(&subject->history);
}

// Requests a health report for each job that we alerted about as failing but have no report on. The job's
// current owner may not know of the failure, and would then never report the recovery by itself.
static void request_reports(const struct scan *scan)
{
    const struct jobs *jobs = scan->schedule->jobs;
    bool is_any = false;
    for (size_t i = 0; scan->schedule->sources->health.is_repeating && i < scan->count; i++)
        is_any |= lacks_report(&scan->subjects[i]);
    for (size_t i = 0; is_any && i < jobs->count; i++) {
        const struct job *job = jobs->items[i];
        const struct node_id id = alert_subject(job->name, job->incarnation);
        if (lacks_report(find_subject(scan, &id)) && is_wanted(scan, job))
            health_report_request(scan->schedule, job);
    }
}

// --- the shares of restricted keys and of workers ---

// The pointer is valid until the next call.
static struct health_pace *get_pace(const struct scan *scan, const struct node_id *key)
{
    struct health *health = &scan->schedule->sources->health;
    for (size_t i = 0; i < health->pace_count; i++)
        if (health->paces[i].channel == scan->job->index && node_id_equal(&health->paces[i].key, key))
            return &health->paces[i];
    struct health_pace *pace = APPEND(health->paces, health->pace_count, health->pace_capacity);
    *pace = (struct health_pace){.channel = scan->job->index, .key = *key};
    return pace;
}

static struct rate per_hour(uint64_t count)
{
    const uint64_t hour_us = UINT64_C(3600) * 1000 * 1000;
    return (struct rate){.cost_us = hour_us / count, .burst_us = hour_us};
}

// Counts an alert about the subject and returns true, unless it must wait for the share of its job's key or
// of the worker that has reported it, or for others to be sent.
static bool admit_alert(const struct scan *scan, const struct subject *subject)
{
    const struct self *self = scan->schedule->self;
    const struct rate own = per_hour(SHARE_ALERTS.budget.count),
                      all = per_hour(ALERT_TRIGGER_RESTRICTED_COUNT);
    if (!subject->job)
        return true;
    const struct node_id *signer = &subject->job->spec.signer;
    const bool is_restricted = share_key_is_restricted(&self->authority, signer);
    if (scan->in_flight_count >= ALERT_TRIGGER_UNTRUSTED_MAX &&
        (is_restricted ||
         jobs_definition(scan->schedule->jobs, subject->job)->workers == DEFINITION_WORKERS_YES))
        return false;
    if (!is_restricted && !fleet_is_worker(scan->schedule->fleet, &subject->reporter))
        return true;
    const struct node_id *payer = is_restricted ? signer : &subject->reporter;
    const bool is_admitted =
        rate_limiter_allows(&get_pace(scan, payer)->limiter, self->now_ms, own) &&
        (!is_restricted ||
         rate_limiter_consume(&get_pace(scan, &(struct node_id){{0}})->limiter, self->now_ms, all));
    struct health_pace *pace = get_pace(scan, payer);
    if (is_admitted)
        rate_limiter_charge(&pace->limiter, self->now_ms, own.cost_us);
    pace->is_held |= !is_admitted;
    return is_admitted;
}

// Notes whose alerts have had to wait in this scan, and forgets the keys that have their whole share again.
static void review_paces(const struct scan *scan)
{
    const struct self *self = scan->schedule->self;
    struct health *health = &scan->schedule->sources->health;
    for (size_t i = health->pace_count; i-- > 0;) {
        struct health_pace *pace = &health->paces[i];
        if (pace->channel != scan->job->index)
            continue;
        if (!pace->is_held || !pace->held_since_ms)
            pace->held_since_ms = pace->is_held ? self->wall_ms : 0;
        pace->is_held = false;
        if (!pace->held_since_ms && pace->limiter.paid_us <= self->now_ms * 1000)
            SORTED_REMOVE(health->paces, health->pace_count, i);
    }
}

int64_t alert_trigger_find_problem(const struct schedule *schedule, const struct job *job, struct reason *ret)
{
    const struct health *health = &schedule->sources->health;
    if (health->full_since_ms) {
        *ret = reason_make(REASON_HEALTH_REPORTS_DROPPED, (uint32_t)HEALTH_REPORT_COUNT_MAX);
        return health->full_since_ms;
    }
    for (size_t i = 0; i < health->pace_count && schedule_can_claim(schedule, job); i++) {
        const struct health_pace *pace = &health->paces[i];
        if (pace->channel == job->index && pace->held_since_ms) {
            *ret = fleet_is_worker(schedule->fleet, &pace->key)
                       ? share_explain(&SHARE_ALERTS, "worker", fleet_node_name(schedule->fleet, &pace->key))
                       : share_explain_key(&SHARE_ALERTS, &schedule->self->authority, &pace->key);
            return pace->held_since_ms;
        }
    }
    return 0;
}

// --- sending alerts ---

// Returns true if a node whose records we lack may have sent the first alert about a failure
// (job/evidence.h). An alert that fell due shortly before the horizon is sent anyway, because a duplicate
// does less harm than a delay.
static bool is_in_doubt(const struct scan *scan, const struct subject *subject, const struct alert *alert)
{
    const int64_t margin_ms = 10 * 1000, grace_ms = alert->status ? 0 : (int64_t)trigger_of(scan)->delay_ms;
    const int64_t due_ms = alert->kind == ALERT_RECOVERED ? subject->state.good_ms : alert->bad_ms + grace_ms;
    return !alert->tries && alert->kind != ALERT_REMINDER &&
           evidence_at(scan->schedule->jobs, scan->job, due_ms + margin_ms) == EVIDENCE_AWAITED;
}

// Starts sending the alerts that are due: new ones if `is_first_try`, otherwise those whose delivery failed
// before. The caller sends new alerts first, so that an undeliverable alert blocks no others.
static void send_alerts(struct scan *scan, bool is_first_try)
{
    const struct alert_rules rules = {.wall_ms = scan->schedule->self->wall_ms,
                                      .since_ms = stamp_wall_ms(jobs_since(scan->job, scan->trigger)),
                                      .grace_ms = (int64_t)trigger_of(scan)->delay_ms};
    for (size_t i = 0; i < scan->count && scan->in_flight_count < ALERT_TRIGGER_IN_FLIGHT_MAX; i++) {
        const struct subject *subject = &scan->subjects[i];
        struct alert alert;
        if (!subject->has_state || !alert_next(&subject->history, &subject->state, &rules, &alert) ||
            !alert.tries != is_first_try)
            continue;
        if (is_in_doubt(scan, subject, &alert)) {
            open_note_waiting(scan->job);
            continue;
        }
        if (!admit_alert(scan, subject))
            continue;
        const struct hash cause = alert_encode(&alert);
        const struct attempts_key key = cause_key(scan->schedule->sources, scan->job, scan->trigger, &cause);
        scan->in_flight_count += schedule_fire(scan->schedule, scan->job, &key);
    }
}

void alert_trigger_scan(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    struct scan scan = {.schedule = schedule, .job = job, .trigger = trigger};
    if (!jobs_health(job)->is_read || !schedule_can_claim(schedule, job) ||
        blackout_reason(job, trigger, schedule->self->wall_ms))
        return;
    add_sent_alerts(&scan);
    add_nodes(&scan);
    add_jobs(&scan);
    request_reports(&scan);
    send_alerts(&scan, true);
    send_alerts(&scan, false);
    review_paces(&scan);
    free(scan.subjects);
}
