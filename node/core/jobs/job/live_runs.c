#include "node/core/jobs/job/live_runs.h"

#include <stdlib.h>

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/services.h"
#include "proto/base/sorted_array.h"

#define MODULE live_runs

enum {
    RESTART_LEASE_MS = 15000, // a restarted agent has this long to confirm that its run has survived
    EXPULSION_MS = 2000,      // the expulsion of a worker may arrive this long after the loss of its link
    PROBLEM_DELAY_MS = 5000,  // reports that are in transit settle within this time
};

struct live_runs *live_runs_get(struct job *job)
{
    ON_DEMAND(OWN(job, live))->job = job;
    return job->live;
}

void live_runs_free(struct job *job)
{
    if (job->live)
        free(job->live->items);
    free(job->live);
    OWN(job, live) = NULL;
}

static int compare_row(const void *row, const void *key)
{
    return attempts_key_compare(&((const struct attempts_row *)row)->key, key);
}

// Skips the tasks of other nodes, of which a rollout has thousands. They are sorted by node, after any
// shards.
static const struct attempt *find_attempt(const struct job *job, const struct live_run_report *report)
{
    for (size_t i = job->attempts.count; i-- > 0;) {
        const struct attempts_row *row = &job->attempts.items[i];
        const struct attempt *attempt = attempts_find_attempt(row, &report->run);
        if (attempt && node_id_equal(&attempt->executor, &report->node))
            return attempt;
        const int order = sorted_by_node(&row->key.target, &report->node);
        if (!order || run_target_of(&row->key.target) != RUN_ONE_NODE)
            continue;
        struct attempts_key key = row->key;
        key.target = order > 0 ? report->node : spread_target((struct spread_task){UINT16_MAX, UINT16_MAX});
        memset(&key.cause, 0xff, sizeof key.cause);
        (void)sorted_find(SORTED(job->attempts.items, i, compare_row), &key, &i);
    }
    return NULL;
}

void live_runs_update(struct jobs *jobs, struct job *job, const struct node_id *from,
                      const struct live_run_message *message)
{
    const struct live_run_report *report = &message->report;
    const uint64_t now_ms = jobs->self->now_ms;
    struct live_runs *live = live_runs_get(job);
    struct live_run *entry = FIND_BY(live->items, live->count, report.node, &report->node);
    if (entry && !node_id_equal(from, &report->node))
        return; // the node's own word is at least as new
    if (fleet_is_expelled(jobs->fleet, &report->node))
        return;
    const struct live_run before = entry ? *entry : (struct live_run){0};
    if (!entry)
        entry = APPEND(live->items, live->count, live->capacity);
    *entry = (struct live_run){.report = *report,
                               .incarnation = message->incarnation,
                               .generation = fleet_generation(jobs->fleet, &report->node),
                               .started_ms = (int64_t)now_ms - (int64_t)message->uptime_ms,
                               .changed_ms = before.report.state == report->state &&
                                                     before.report.revised_ms == report->revised_ms
                                                 ? before.changed_ms
                                                 : now_ms,
                               .expires_ms = now_ms + message->lease_ms,
                               .is_trusted = job->spec.is_per_node || !fleet_is_worker(jobs->fleet, from) ||
                                             find_attempt(job, report)};
    const struct attempt *claim = fleet_is_worker(jobs->fleet, from) ? find_attempt(job, report) : NULL;
    if (claim) // a worker cannot make its copy older than the claim
        entry->started_ms =
            MAX_OF(entry->started_ms, (int64_t)now_ms - MAX_OF(jobs->self->wall_ms - claim->claimed_ms, 0));
    if (before.is_trusted && run_id_equal(&before.report.run, &report->run)) {
        entry->is_trusted = true;
        entry->started_ms = before.started_ms; // so that delays in transit cannot swap two ranks
    }
}

// Returns the time within which a copy ends once its node has been told to stop it.
static uint64_t stop_ms(const struct jobs *jobs, const struct job *job)
{
    const uint64_t grace_ms = jobs_definition(jobs, job)->grace_ms;
    return (grace_ms ? grace_ms : (uint64_t)DEFINITION_GRACE_MS_DEFAULT) +
           definition_finally_limit_ms(jobs_definition(jobs, job)) + PROBLEM_DELAY_MS;
}

// Returns true for a worker's copy of a removed service. No claim proves it, so it counts for one grace
// period.
static bool is_unproven_predecessor(const struct jobs *jobs, const struct job *job,
                                    const struct live_run *entry)
{
    return !entry->is_trusted && entry->report.state == LIVE_RUN_STOPPING &&
           services_added_again_ms(jobs, job);
}

static bool is_expelled_copy(const struct jobs *jobs, const struct job *job, const struct live_run *entry)
{
    return job->spec.is_service && !job->spec.is_per_node &&
           fleet_is_expelled(jobs->fleet, &entry->report.node);
}

static bool holds(const struct jobs *jobs, const struct job *job, const struct live_run *entry)
{
    const struct live_run_report *report = &entry->report;
    if (!job->row || entry->incarnation != job->incarnation || report->state == LIVE_RUN_NONE ||
        job->spec.is_per_node != (report->state >= LIVE_RUN_OUTDATED))
        return false;
    const bool is_heard =
        jobs->self->now_ms < entry->expires_ms &&
        (!fleet_is_offline(jobs->fleet, &report->node) || is_expelled_copy(jobs, job, entry));
    if (is_unproven_predecessor(jobs, job, entry))
        return is_heard &&
               jobs->self->wall_ms < services_added_again_ms(jobs, job) + (int64_t)stop_ms(jobs, job);
    // The edit may be what has silenced the node, so only another edit goes on without it.
    if (report->state == LIVE_RUN_UPDATING)
        return !job->spec.is_paused && jobs_runs_on(jobs, job, &report->node) &&
               (is_heard || (fleet_is_offline(jobs->fleet, &report->node) &&
                             report->revised_ms == services_revised_ms(jobs, job)));
    const struct attempt *attempt = find_attempt(job, report);
    return is_heard && (!attempt || attempt->status == LEDGER_OPEN);
}

// Keeps the copy of a service on an offline node for a moment, without effect, in case the node was expelled.
static bool awaits_expulsion(const struct jobs *jobs, const struct job *job, struct live_run *entry)
{
    if (!job->spec.is_service || !fleet_is_offline(jobs->fleet, &entry->report.node) ||
        (entry->report.state != LIVE_RUN_RUNNING && entry->report.state != LIVE_RUN_STOPPING))
        return false;
    entry->report.state = LIVE_RUN_STOPPING;
    entry->expires_ms = MIN_OF(entry->expires_ms, jobs->self->now_ms + EXPULSION_MS);
    return jobs->self->now_ms < entry->expires_ms;
}

bool live_runs_prune(struct jobs *jobs, struct job *job)
{
    struct live_runs *live = job->live;
    const size_t count = live->count;
    bool has_ended = false;
    live->count = 0;
    for (size_t i = 0; i < count; i++) {
        struct live_run entry = live->items[i];
        if (!entry.is_expelled && is_expelled_copy(jobs, job, &entry) && holds(jobs, job, &entry)) {
            entry.is_expelled = true;
            entry.report.state = LIVE_RUN_STOPPING;
            entry.expires_ms = jobs->self->now_ms + stop_ms(jobs, job);
        }
        if (!entry.is_expelled && entry.generation != fleet_generation(jobs->fleet, &entry.report.node))
            entry.expires_ms = MIN_OF(entry.expires_ms, jobs->self->now_ms + RESTART_LEASE_MS);
        entry.is_trusted = entry.is_trusted || find_attempt(job, &entry.report);
        const bool is_held = holds(jobs, job, &entry);
        has_ended |= !is_held;
        if (is_held || awaits_expulsion(jobs, job, &entry))
            live->items[live->count++] = entry;
    }
    if (live_runs_count_nodes(jobs, job))
        live->seen_ms = jobs->self->wall_ms;
    return has_ended;
}

uint32_t live_runs_count_nodes(const struct jobs *jobs, const struct job *job)
{
    uint32_t count = 0;
    for (size_t i = 0; job->live && !job->spec.is_per_node && !job->spec.fanout_kind && i < job->live->count;
         i++)
        count += holds(jobs, job, &job->live->items[i]) &&
                 (job->live->items[i].is_trusted || is_unproven_predecessor(jobs, job, &job->live->items[i]));
    return count;
}

const struct live_run *live_runs_find_oldest(const struct jobs *jobs, const struct job *job,
                                             enum live_run_state state)
{
    const struct live_run *oldest = NULL;
    for (size_t i = 0; job->live && i < job->live->count; i++) {
        const struct live_run *entry = &job->live->items[i];
        if (entry->report.state == state && entry->is_trusted &&
            (!oldest || entry->started_ms < oldest->started_ms) && holds(jobs, job, entry))
            oldest = entry;
    }
    return oldest;
}

// --- problems ---

static const struct live_run *find_overlap(const struct jobs *jobs, const struct job *job, struct reason *ret)
{
    const struct live_run *first = NULL, *other = NULL;
    uint32_t run_count = 0;
    for (size_t i = 0; i < job->live->count; i++) {
        const struct live_run *entry = &job->live->items[i];
        if (entry->report.state != LIVE_RUN_RUNNING || !entry->is_trusted ||
            jobs->self->now_ms - entry->changed_ms < PROBLEM_DELAY_MS || !holds(jobs, job, entry))
            continue;
        if (job->spec.fanout_kind &&
            entry != FIND_BY(job->live->items, i + 1, report.parent, &entry->report.parent))
            continue; // another task of the same run
        run_count += entry->report.run_count;
        *(first ? &other : &first) = entry;
    }
    if (!other || run_count <= definition_parallel_count(jobs_definition(jobs, job)))
        return NULL;
    *ret = reason_make(REASON_RUNS_OVERLAP, run_count, fleet_node_name(jobs->fleet, &first->report.node),
                       fleet_node_name(jobs->fleet, &other->report.node), job->name);
    return other->changed_ms > first->changed_ms ? other : first;
}

static const struct live_run *find_halted_update(const struct jobs *jobs, const struct job *job,
                                                 struct reason *ret)
{
    const struct live_run *updating = live_runs_find_oldest(jobs, job, LIVE_RUN_UPDATING),
                          *next = live_runs_find_oldest(jobs, job, LIVE_RUN_OUTDATED);
    const uint64_t turn_ms =
        MAX_OF(jobs_definition(jobs, job)->grace_ms, (uint64_t)DEFINITION_GRACE_MS_DEFAULT) +
        definition_finally_limit_ms(jobs_definition(jobs, job)) + DEFINITION_TRIAL_MS + PROBLEM_DELAY_MS;
    if (!next || !updating || jobs->self->now_ms - updating->changed_ms < turn_ms)
        return NULL;
    *ret = reason_make(REASON_SERVICE_UPDATE_HALTED, fleet_node_name(jobs->fleet, &updating->report.node),
                       job->name);
    return next;
}

int64_t live_runs_find_problem(const struct jobs *jobs, const struct job *job, struct reason *ret)
{
    if (!job->live || !job->live->is_arbiter)
        return 0;
    const struct live_run *cause =
        (job->spec.is_per_node ? find_halted_update : find_overlap)(jobs, job, ret);
    return cause ? jobs->self->wall_ms - (int64_t)(jobs->self->now_ms - cause->changed_ms) : 0;
}
