#include "node/core/job/node_sample.h"

#include "crdt/directory_node.h"
#include "gossip/random.h"
#include "node/core/job/jobs.h"
#include "node/core/job/owner_ranking.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/state/self.h"

enum { LATELY_MS = 120 * 1000 };

size_t sample_population(struct jobs *jobs, const struct job *job)
{
    if (!job || !job->row || !job->spec.is_per_node)
        return 0;
    const struct owner_view *view = owner_view_get(jobs);
    const struct jobs_reach reach = jobs_reach_of(jobs, job);
    size_t count = 0;
    for (size_t i = 0; i < view->count; i++)
        count += jobs_reaches(&reach, view->nodes[i].entry);
    return count;
}

bool sample_choose(struct jobs *jobs, const struct job *job, struct owner_rank *ret_sample)
{
    struct owner_rank replicas, sample = {0};
    if (owner_view_peers(jobs)->count < 2 * OWNER_REPLICA_COUNT ||
        sample_population(jobs, job) <= SAMPLE_POPULATION_MIN)
        return false;
    owner_rank(jobs, job, NULL, 0, &replicas);
    const struct owner_view *view = owner_view_peers(jobs);
    const struct jobs_reach reach = jobs_reach_of(jobs, job);
    const size_t first = (size_t)random_below(&jobs->self->random, view->count);
    for (size_t i = 0; i < view->count; i++) {
        const struct directory_node *node = view->nodes[(first + i) % view->count].entry;
        if (node->is_worker || !jobs_reaches(&reach, node) || node_id_equal(&node->id, &jobs->self->id) ||
            fleet_profile(jobs->fleet, &node->id) == PROFILE_METERED ||
            node_id_is_among(&node->id, replicas.nodes, replicas.count))
            continue;
        if (sample.count < OWNER_REPLICA_COUNT) {
            sample.nodes[sample.count++] = node->id;
        } else if (contact_history_get(jobs->fleet, &node->id).since_ms + LATELY_MS >
                   (int64_t)jobs->self->now_ms) {
            sample.nodes[0] = node->id;
            break;
        }
    }
    if (sample.count < OWNER_REPLICA_COUNT)
        return false;
    *ret_sample = sample;
    return true;
}
