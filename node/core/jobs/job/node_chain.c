#include "node/core/jobs/job/node_chain.h"

#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/upstream_fan_in.h"
#include "node/core/jobs/job/jobs.h"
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

static void add_job(struct node_chain *chain, const struct jobs *jobs, const struct job *job,
                    const struct node_id *node)
{
    if (job && job->row && job->spec.is_per_node && !node_chain_has(chain, job) &&
        jobs_runs_on(jobs, job, node))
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
            if (other->spec.is_per_node &&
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
        const struct definition *definition = jobs_definition(jobs, chain->items[next]);
        for (size_t i = 0; i < definition->trigger_count; i++)
            add_direct(chain, jobs, chain->items[next], &definition->triggers[i], node);
    }
}
