#include "node/core/jobs/job/task_nodes.h"

#include "crdt/directory_node.h"
#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "proto/record/node_selection.h"

// Returns true for a date that must have come from a wrong clock. The change then counts from the start.
static bool is_postdated(const struct jobs *jobs, int64_t at_ms)
{
    return at_ms > jobs->self->wall_ms + CLOCK_AHEAD_MS;
}

static bool find_selection(const struct jobs *jobs, const struct job *job, int64_t at_ms,
                           struct definition *ret)
{
    const struct definition *current = jobs_definition(jobs, job);
    const int64_t edited_ms = stamp_wall_ms(MIN_OF(current->nodes_since, current->stamp));
    return node_selection_at(current, is_postdated(jobs, edited_ms) ? INT64_MAX : at_ms, ret);
}

bool task_nodes_include(const struct jobs *jobs, const struct job *job, int64_t at_ms,
                        const struct directory_node *node)
{
    const int64_t joined_ms = directory_node_joined_ms(node);
    const struct directory_node then =
        is_postdated(jobs, node->edited_ms) ? *node : directory_node_at(node, at_ms);
    struct definition selection;
    return (at_ms >= joined_ms || is_postdated(jobs, joined_ms)) &&
           find_selection(jobs, job, at_ms, &selection) && directory_node_is_selected(&then, &selection);
}

bool task_nodes_include_self(const struct jobs *jobs, const struct job *job, int64_t at_ms)
{
    const struct directory_node *node =
        job->spec.is_per_node ? directory_find(&jobs->self->directory, &jobs->self->id) : NULL;
    return !node || task_nodes_include(jobs, job, at_ms, node);
}

bool task_nodes_is_current(const struct jobs *jobs, const struct job *job, const struct node_id *id)
{
    return jobs_runs_on(jobs, job, id) && fleet_state_of(jobs->fleet, id) != FLEET_LEFT &&
           !fleet_is_obsolete(jobs->fleet, directory_find(&jobs->self->directory, id));
}

bool task_nodes_is_removed(const struct jobs *jobs, const struct job *job, const struct node_id *id,
                           int64_t since_ms)
{
    const struct directory_node *node = directory_find(&jobs->self->directory, id);
    if (job->row->is_withdrawn) // a worker does not get the version that removes it
        return node_id_equal(id, &jobs->self->id);
    return node && !directory_node_is_selected(node, jobs_definition(jobs, job)) &&
           !task_nodes_include(jobs, job, since_ms, node);
}

const struct directory_node *task_nodes_next(const struct jobs *jobs, const struct job *job, int64_t at_ms,
                                             const struct directory_node *last)
{
    do
        last = jobs_next_node(jobs, job, last);
    while (last && !task_nodes_include(jobs, job, at_ms, last));
    return last;
}

bool task_nodes_are_gone(const struct jobs *jobs, const struct job *job, int64_t at_ms)
{
    if (task_nodes_next(jobs, job, at_ms, NULL))
        return false;
    for (const struct directory_node *node = NULL; (node = directory_next(&jobs->self->directory, node));)
        if (node->is_purged && at_ms <= node->edited_ms && task_nodes_include(jobs, job, at_ms, node))
            return false;
    return true;
}

bool task_nodes_have_moved(const struct jobs *jobs, const struct job *job, int64_t at_ms, int64_t began_ms,
                           const struct node_id *starter)
{
    struct definition before, after;
    if (!find_selection(jobs, job, at_ms, &before) || !find_selection(jobs, job, began_ms, &after) ||
        before.nodes_since >= after.nodes_since)
        return false;
    for (const struct directory_node *node = NULL; (node = directory_next(&jobs->self->directory, node));)
        if (task_nodes_include(jobs, job, at_ms, node) &&
            (node_id_equal(&node->id, starter) || task_nodes_include(jobs, job, began_ms, node)))
            return false;
    return true;
}

bool task_nodes_are_stranded(const struct jobs *jobs, const struct job *job, int64_t at_ms)
{
    const struct self *self = jobs->self;
    struct definition selection;
    if (fleet_is_worker(jobs->fleet, &self->id) || !find_selection(jobs, job, at_ms, &selection))
        return false;
    for (const struct directory_node *node = NULL; (node = directory_next(&self->directory, node));) {
        if (!task_nodes_include(jobs, job, at_ms, node))
            continue;
        const struct contact_span span = contact_history_get(jobs->fleet, &node->id);
        if (!fleet_is_offline(jobs->fleet, &node->id) || span.is_assumed ||
            (int64_t)self->now_ms - span.until_ms <= self->wall_ms - at_ms ||
            jobs_runs_on(jobs, job, &node->id))
            return false;
    }
    return true;
}

enum task_nodes_fate task_nodes_judge(const struct jobs *jobs, const struct job *job, int64_t at_ms)
{
    if (task_nodes_are_stranded(jobs, job, at_ms))
        return TASK_NODES_STRANDED;
    if (!task_nodes_are_gone(jobs, job, at_ms))
        return TASK_NODES_TAKEN;
    const int64_t since_ms = MAX_OF(jobs->self->wall_ms - TASK_NODES_GRACE_MS, at_ms);
    enum task_nodes_fate fate = TASK_NODES_ABANDONED;
    for (const struct directory_node *node = NULL; (node = directory_next(&jobs->self->directory, node));) {
        if (!task_nodes_include(jobs, job, at_ms, node))
            continue;
        const struct job_node_outcomes *own = outcomes_find_node(job, &node->id);
        if (own && own->reached_ms > at_ms)
            return TASK_NODES_TAKEN;
        if (!node->is_revoked && task_nodes_include(jobs, job, since_ms, node))
            fate = TASK_NODES_UNDECIDED;
    }
    return fate;
}

uint64_t task_nodes_tag(const struct jobs *jobs, const struct job *job)
{
    uint64_t tag = 0;
    for (const struct directory_node *node = NULL; (node = jobs_next_node(jobs, job, node));)
        tag += bytes_load(node->id.b, 8);
    return tag ? tag ^ jobs_definition(jobs, job)->nodes_since : 0;
}

struct reason task_nodes_explain(const struct jobs *jobs, const struct job *job)
{
    return !jobs_next_node(jobs, job, NULL)
               ? reason_make(REASON_NO_ELIGIBLE_NODE, owner_explain(jobs, job).packed)
               : reason_make(REASON_NODES_REPLACED);
}
