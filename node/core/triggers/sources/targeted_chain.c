#include "node/core/triggers/sources/targeted_chain.h"

#include "node/core/job/executor_placement.h"
#include "node/core/job/jobs.h"
#include "node/core/triggers/sources/retried_task.h"
#include "node/ledger/attempts_and_outcomes.h"
#include "proto/base/sorted_array.h"
#include "proto/record/change_records.h"

#include <stdlib.h>
#include <string.h>

// Returns the id of the request that limits the item's run to some nodes, or zero.
static struct hash request_of(const struct completions_view *view, const struct completions_item *item)
{
    const struct attempts_key key = attempts_key_of(&item->occurrence, item->occurrence.due_ms);
    return completions_is_per_node(item) && placement_find_request(view->jobs, &key)
               ? key.cause
               : item->result.root.request;
}

struct ledger_root targeted_chain_root(const struct upstream_trigger *of, const struct completions_view *view,
                                       const size_t *chosen, size_t count)
{
    struct ledger_root root = upstream_key_of(of, &view->results[chosen[0]]).root;
    root.request = (struct hash){{0}};
    if (of->trigger->all) // a join has one run per key, whichever results completed it
        root.lineage = ledger_lineage_after(of->downstream, 0, &root.cause);
    if (!view->is_per_node)
        return root;
    if (!of->trigger->all)
        root.request = request_of(view, retried_task_origin(of, view, chosen[0]));
    // A join has one run per key, so only the request that began the chain limits it, and a retry does not
    for (size_t i = 0; of->trigger->all && i < count; i++) {
        const struct hash request = request_of(view, view->items[chosen[i]]);
        if (hash_equal(&request, &root.cause))
            root.request = request;
    }
    return root;
}

struct job_list {
    const struct job **items; // owned
    size_t count, capacity;
};

static bool is_listed(const struct job_list *list, const struct job *job)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->items[i] == job)
            return true;
    return false;
}

// Adds the per-node jobs that the trigger of `job` depends on and that run on `node`.
static void add_upstreams(struct job_list *list, const struct jobs *jobs, const struct job *job, size_t index,
                          const struct node_id *node)
{
    const struct definition_trigger *trigger = &jobs_definition(jobs, job)->triggers[index];
    if (trigger->kind != DEFINITION_AFTER)
        return;
    JOBS_FOR_EACH (i, jobs) {
        const struct job *upstream = jobs->items[i];
        if (!upstream->row || !upstream->spec.is_per_node)
            continue;
        if (upstream_is_named(trigger, job->name, upstream->name, upstream->spec.is_hook) &&
            !is_listed(list, upstream) && jobs_runs_on(jobs, upstream, node))
            *APPEND(list->items, list->count, list->capacity) = upstream;
    }
}

bool targeted_chain_excludes(const struct jobs *jobs, const struct run_request *request,
                             const struct job *job, uint16_t trigger, const struct node_id *node)
{
    char requested[NAME_JOB_SIZE];
    struct job_list list = {0};
    bool is_excluded = false;
    if (trigger >= job->trigger_count || node_id_is_among(node, request->targets, request->target_count))
        return false;
    name_join_job(request->namespace_name, request->name, requested);
    add_upstreams(&list, jobs, job, trigger, node);
    for (size_t i = 0; i < list.count && !is_excluded; i++) {
        const struct job *upstream = list.items[i];
        is_excluded = strcmp(upstream->name, requested) == 0;
        for (size_t k = 0; !is_excluded && k < upstream->trigger_count; k++)
            add_upstreams(&list, jobs, upstream, k, node);
    }
    free(list.items);
    return is_excluded;
}
