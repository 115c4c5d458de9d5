#include "node/core/alerts/alert_trigger.h"

#include "crdt/directory_node.h"
#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/alerts/alert_policy.h"
#include "node/core/alerts/health_report.h"
#include "node/core/alerts/job_health.h"
#include "node/core/job/blackout_state.h"
#include "node/core/job/jobs.h"
#include "node/core/job/open_occurrences.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "node/ledger/attempts_and_outcomes.h"
#include "node/ledger/retry_backoff.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>

struct subject {
    struct alert_state state; // must be first: the array is sorted by its subject id
    struct alert_history history;
    bool has_state; // `state` is valid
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
    size_t at;
    return sorted_find(SORTED(scan->subjects, scan->count, sorted_by_node), id, &at) ? &scan->subjects[at]
                                                                                     : NULL;
}

static struct subject *get_subject(struct scan *scan, const struct node_id *id)
{
    size_t at;
    if (!sorted_find(SORTED(scan->subjects, scan->count, sorted_by_node), id, &at))
        SORTED_INSERT(scan->subjects, scan->count, scan->capacity, at)->state.subject = *id;
    return &scan->subjects[at];
}

// Returns the alert channel's trigger. The pointer is looked up on each use, because starting a run may evict
// the job's definition from the cache.
static const struct definition_trigger *trigger_of(const struct scan *scan)
{
    return &jobs_definition(scan->schedule->jobs, scan->job)->triggers[scan->trigger];
}

// --- alerts already sent ---

static enum alert_delivery delivery_of(const struct scan *scan, const struct attempts_row *due)
{
    struct retry retry;
    if (due->status == LEDGER_OK)
        return ALERT_DELIVERED;
    return due->status == LEDGER_OPEN ||
                   retry_find(jobs_definition(scan->schedule->jobs, scan->job), due, &retry)
               ? ALERT_IN_FLIGHT
               : ALERT_UNDELIVERED;
}

// Collects the alerts that the channel sent recently. This includes those sent before the channel was last
// edited, so that an edit does not cause them to be sent again.
static void add_sent_alerts(struct scan *scan)
{
    int64_t wall_ms = scan->schedule->self->wall_ms;
    for (size_t i = 0; i < scan->job->attempts.count; i++) {
        const struct attempts_row *due = &scan->job->attempts.items[i];
        struct alert alert;
        if (!attempts_is_event(&due->key) || jobs_is_task(scan->job, &due->key.target) ||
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
    for (size_t i = 0; i < trigger->job_count; i++)
        is_named |= upstream_matches(trigger->jobs[i], job->name, false);
    return is_named;
}

// Updates a job's alert state from one node's health report. A job that runs on every node counts as failing
// while it fails on any of them, and recovers only when the failing node reports success.
static void add_report(struct subject *subject, const struct job *job, const struct message_health *report)
{
    struct alert_state *state = &subject->state;
    bool is_bad = report->bad_ms > report->good_ms;
    if (is_bad != state->is_bad ? is_bad : report->bad_ms >= state->bad_ms) {
        state->is_bad = is_bad;
        state->status = report->status;
        state->bad_ms = report->bad_ms;
        state->good_ms = job->spec.is_per_node ? report->bad_ms : report->good_ms;
    }
    subject->has_state = true;
}

static void add_jobs(struct scan *scan)
{
    const struct health *health = &scan->schedule->sources->health;
    for (size_t i = 0; i < health->report_count; i++) {
        const struct health_report *report = &health->reports[i];
        const struct job *job = jobs_find(scan->schedule->jobs, report->message.job);
        if (is_wanted(scan, job) && job->incarnation == report->message.incarnation)
            add_report(get_subject(scan, &report->subject), job, &report->message);
    }
}

// Records whether a node is offline, for use in alerts. Nodes that left the fleet, were expelled or were
// replaced raise no alert. Time during which our own node was suspended does not count as time offline.
static void add_node(struct scan *scan, const struct members_node *member)
{
    const struct fleet *fleet = scan->schedule->fleet;
    const struct self *self = scan->schedule->self;
    const struct directory_node *node = directory_find(&self->directory, &member->id);
    enum fleet_state state = fleet_state_of(fleet, &member->id);
    bool is_online = state == FLEET_ALIVE || node_id_equal(&member->id, &self->id);
    bool is_offline = !is_online && state != FLEET_LEFT && node && fleet_is_offline(fleet, &member->id) &&
                      !fleet_is_obsolete(fleet, node);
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
    for (size_t i = 0; i < members->count; i++)
        add_node(scan, members->nodes[i]);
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
                                      .since_ms = stamp_wall_ms(scan->job->spec.since),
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
        const struct hash cause = alert_encode(&alert);
        scan->in_flight_count += schedule_fire(scan->schedule, scan->job, scan->trigger, &cause);
    }
}

void alert_trigger_scan(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    struct scan scan = {.schedule = schedule, .job = job, .trigger = trigger};
    if (!job->health.is_read || !schedule_can_claim(schedule, job) ||
        blackout_reason(job, trigger, schedule->self->wall_ms))
        return;
    add_sent_alerts(&scan);
    add_jobs(&scan);
    add_nodes(&scan);
    request_reports(&scan);
    send_alerts(&scan, true);
    send_alerts(&scan, false);
    free(scan.subjects);
}
