#include "node/core/triggers/sources/targeted_chain.h"

#include "node/core/job/executor_placement.h"
#include "node/core/job/jobs.h"
#include "node/core/job/node_chain.h"
#include "node/core/job/run_version.h"
#include "node/core/triggers/sources/retried_task.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/occurrence_id.h"
#include "proto/record/change_records.h"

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

// Returns true if the trigger follows the node's own task of the requested job.
static bool follows_request(const struct jobs *jobs, const struct run_request *request, const struct job *job,
                            const struct definition_trigger *trigger, const struct node_id *node)
{
    char requested[NAME_JOB_SIZE];
    CLEANUP(node_chain_deinit) struct node_chain chain = {0};
    name_join_job(request->namespace_name, request->name, requested);
    node_chain_add(&chain, jobs, job, trigger, node);
    return node_chain_has(&chain, jobs_find(jobs, requested));
}

bool targeted_chain_excludes(const struct jobs *jobs, const struct run_request *request,
                             const struct job *job, const struct attempts_key *run,
                             const struct node_id *node)
{
    CLEANUP(run_version_deinit) struct run_version version = {0};
    if (node_id_is_among(node, request->targets, request->target_count) ||
        run->trigger == OCCURRENCE_RUN_REQUEST)
        return false;
    const struct definition_trigger *trigger = run_version_init_trigger(&version, jobs, job, run);
    if (!trigger || follows_request(jobs, request, job, trigger, node))
        return true;
    // After an edit, the jobs in between may have changed too. They are relied on only if they still lead
    // from the request to this job.
    bool is_intact = run_version_is_of_schedule(job, run);
    for (size_t i = 0; !is_intact && i < request->target_count; i++)
        is_intact = follows_request(jobs, request, job, trigger, &request->targets[i]);
    return !is_intact;
}
