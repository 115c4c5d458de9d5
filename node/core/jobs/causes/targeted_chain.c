#include "node/core/jobs/causes/targeted_chain.h"

#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "node/core/jobs/job/executor_placement.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/node_chain.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/occurrence_id.h"
#include "proto/record/change_records.h"

// Returns the id of the request that limits the item's run to some nodes, or zero.
static struct hash request_of(const struct upstream_trigger *of, const struct completions_view *view,
                              const struct completions_item *item)
{
    const struct attempts_key key = attempts_key_of(&item->occurrence, item->occurrence.due_ms);
    const struct hash cause =
        upstream_single_cause(of->trigger->all ? DEFINITION_OUTCOME_OK : of->trigger->outcome, &item->result);
    return completions_is_per_node(item) && hash_equal(&cause, &item->result.round.hash) &&
                   placement_find_request(view->jobs, &key)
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
        root.request = request_of(of, view, view->items[chosen[0]]);
    // A join has one run per key, so only the request that began the chain limits it, and a retry does not
    for (size_t i = 0; of->trigger->all && i < count; i++) {
        const struct hash request = request_of(of, view, view->items[chosen[i]]);
        if (hash_equal(&request, &root.cause))
            root.request = request;
    }
    return root;
}

bool targeted_chain_includes(const struct jobs *jobs, const struct ledger_root *root, const struct job *job,
                             const struct definition_trigger *trigger, const struct node_id *node)
{
    CLEANUP(node_chain_deinit) struct node_chain chain = {0};
    char requested[NAME_JOB_SIZE];
    const struct table_run_request *row = jobs_find_request(jobs, &root->request);
    if (!ledger_root_is_targeted(root) ||
        (row && node_id_is_among(node, row->body.targets, row->body.target_count)))
        return true;
    if (!row || !trigger)
        return false;
    name_join_job(row->body.namespace_name, row->body.name, requested);
    node_chain_add(&chain, jobs, job, trigger, node);
    return !node_chain_has(&chain, jobs_find(jobs, requested));
}
