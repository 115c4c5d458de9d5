#include "node/core/job/node_chain.h"

#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "node/core/job/jobs.h"
#include "node/core/job/run_version.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/upstream_fan_in.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>
#include <string.h>

void node_chain_deinit(struct node_chain *chain)
{
    free(chain->items);
}

bool node_chain_has(const struct node_chain *chain, const struct job *job)
{
    for (size_t i = 0; i < chain->count; i++)
        if (chain->items[i] == job)
            return true;
    return false;
}

// Finds the version in which the job counts. Returns false if that is unknown.
static bool find_version(struct run_version *version, const struct node_chain *chain, const struct jobs *jobs,
                         const struct job *job)
{
    const int64_t at_ms = chain->at_ms ? chain->at_ms : INT64_MAX;
    return jobs_definition(jobs, job) && run_version_init_at(version, jobs, job, at_ms) &&
           stamp_wall_ms(MAX_OF(version->definition->since, version->definition->nodes_since)) <= at_ms;
}

static void add_job(struct node_chain *chain, const struct jobs *jobs, const struct job *job,
                    const struct node_id *node)
{
    CLEANUP(run_version_deinit) struct run_version version = {0};
    if (!job || !job->row || node_chain_has(chain, job) || !find_version(&version, chain, jobs, job))
        return;
    const struct directory_node *entry = node ? directory_find(&jobs->self->directory, node) : NULL;
    struct jobs_reach reach = jobs_reach_of(jobs, job);
    if (version.definition == &version.replaced)
        reach.definition = version.definition;
    if (version.definition->spread == DEFINITION_SPREAD_ALL &&
        (!node || (entry && jobs_reaches(&reach, entry))))
        *APPEND(chain->items, chain->count, chain->capacity) = job;
}

static void add_direct(struct node_chain *chain, const struct jobs *jobs, const struct job *job,
                       const struct definition_trigger *trigger, const struct node_id *node)
{
    for (size_t i = 0; trigger->kind == DEFINITION_AFTER && i < trigger->job_count; i++) {
        if (!strpbrk(trigger->jobs[i], "*?")) {
            add_job(chain, jobs, jobs_find(jobs, trigger->jobs[i]), node);
            continue;
        }
        JOBS_FOR_EACH (k, jobs) {
            const struct job *other = jobs->items[k];
            if ((other->spec.is_per_node ||
                 (chain->at_ms && stamp_wall_ms(other->spec.since) > chain->at_ms)) &&
                upstream_is_named(trigger, job->name, other->name, other->spec.is_hook))
                add_job(chain, jobs, other, node);
        }
    }
}

void node_chain_add(struct node_chain *chain, const struct jobs *jobs, const struct job *job,
                    const struct definition_trigger *trigger, const struct node_id *node)
{
    size_t next = chain->count;
    add_direct(chain, jobs, job, trigger, node);
    for (; next < chain->count; next++) {
        CLEANUP(run_version_deinit) struct run_version version = {0};
        const bool is_known = find_version(&version, chain, jobs, chain->items[next]);
        assert(is_known);
        const struct definition *definition = version.definition;
        for (size_t i = 0; i < definition->trigger_count; i++)
            add_direct(chain, jobs, chain->items[next], &definition->triggers[i], node);
    }
}
