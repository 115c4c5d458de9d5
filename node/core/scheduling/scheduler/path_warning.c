#include "node/core/scheduling/scheduler/path_warning.h"

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/groups/held_permits.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "proto/reason/reason.h"

#include <stdlib.h>

#define MODULE path_warning

enum { RECENT_MS = 60 * 1000 }; // time in which a result that finds no path to its downstream job is noticed

static struct reason explain_path(const struct schedule *schedule, const struct node_id *node)
{
    return reason_make(REASON_NODE_UNREACHABLE, fleet_node_name(schedule->fleet, node),
                       fleet_node_name(schedule->fleet, &schedule->self->id));
}

// Finds a run that gets no permit because the group's owner, or a node that this owner must ask, is silent.
static bool find_blocked_permit(const struct schedule *schedule, const struct job *job, struct reason *ret)
{
    for (size_t i = 0; i < job->pending.count; i++) {
        const struct queue_entry *entry = job->pending.items[i].entry;
        const struct permit *permit = entry ? permits_of(entry) : NULL;
        if (!permit || permit->is_held || node_id_is_zero(&permit->group->awaited) ||
            schedule->self->now_ms - entry->since_ms < PATH_WARNING_MS)
            continue;
        *ret = reason_make(REASON_GROUP_BLOCKED, permits_group_name(permit),
                           fleet_node_name(schedule->fleet, &permit->group->awaited));
        return true;
    }
    return false;
}

// Returns true if no path to the node has been found for PATH_WARNING_MS. Keeps a failing search going,
// because reports and records are resent too rarely for that.
static bool stays_unreachable(struct schedule *schedule, const struct node_id *node)
{
    const uint64_t unreachable_ms = paths_unreachable_ms(schedule->net, node);
    if (unreachable_ms)
        paths_search(schedule->net, node, false);
    return unreachable_ms >= PATH_WARNING_MS;
}

// Finds a channel's owner that the reports of a failing job do not reach.
static bool find_blocked_alert(struct schedule *schedule, const struct job *job, struct reason *ret)
{
    const struct health *health = &schedule->sources->health;
    for (size_t i = 0; jobs_health(job)->open_ms && i < health->recipient_count; i++)
        if (stays_unreachable(schedule, &health->recipients[i])) {
            *ret = reason_make(REASON_ALERTS_BLOCKED, explain_path(schedule, &health->recipients[i]).packed);
            return true;
        }
    return false;
}

// Finds a downstream job whose owner the job's results do not reach.
static bool find_blocked_result(struct schedule *schedule, const struct job *job, struct reason *ret)
{
    if (schedule->self->now_ms >= schedule->net->paths.failing_until_ms)
        return false;
    const struct completions *store = &schedule->sources->completions;
    completions_refresh(schedule->sources);
    NAME_INDEX_FOR_EACH (i, &store->index, job->name) {
        const struct job *downstream = store->downstreams[i].job;
        struct owner_rank rank;
        if (!completions_awaits(&store->downstreams[i], job))
            continue;
        owner_rank(schedule->jobs, downstream, NULL, 0, &rank);
        if (rank.count && !rank.none_eligible && stays_unreachable(schedule, &rank.nodes[0])) {
            *ret = reason_make(REASON_RESULTS_BLOCKED, downstream->name,
                               explain_path(schedule, &rank.nodes[0]).packed);
            return true;
        }
    }
    return false;
}

// Finds a node that is left out of the job's fan-out, or that may be why its last run did not finish.
static bool find_left_out(const struct schedule *schedule, const struct job *job, struct reason *ret)
{
    const enum ledger_status last = outcomes_of(job)->last.status;
    const bool is_affected = job->spec.fanout_kind || last == LEDGER_MISSED || last == LEDGER_LOST;
    for (size_t i = 0; is_affected && i < schedule->remote.unreachable_count; i++)
        if (jobs_runs_on(schedule->jobs, job, &schedule->remote.unreachable[i])) {
            *ret = explain_path(schedule, &schedule->remote.unreachable[i]);
            return true;
        }
    return false;
}

uint64_t path_warning_maintain(struct schedule *schedule, struct job *job)
{
    struct reason warning;
    const bool is_owner = job->ownership.role == OWNER_STATE_OWNER;
    const bool is_held_up = job->row && !job->spec.is_paused &&
                            (find_blocked_permit(schedule, job, &warning) ||
                             (is_owner && (find_blocked_alert(schedule, job, &warning) ||
                                           find_blocked_result(schedule, job, &warning) ||
                                           find_left_out(schedule, job, &warning))));
    if (is_held_up && !job->path_warning)
        event_log_write(schedule->self, job, NULL, warning.packed);
    free(job->path_warning);
    OWN(job, path_warning) = is_held_up ? base_copy_text(warning.packed) : NULL;
    const bool is_at_risk = (job->spec.fanout_kind && schedule->remote.unreachable_count) ||
                            outcomes_of(job)->progress_ms > schedule->self->wall_ms - RECENT_MS;
    return is_held_up || is_at_risk ? 0 : UINT64_MAX;
}
