#include "node/core/jobs/content/direct_copy.h"

#include "crdt/directory_node.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/content/chunk_lookup.h"
#include "proto/record/transient_job.h"

enum { DIRECT_MS = 2 * 60 * 1000 }; // a request that is valid for longer has --within

// In a large fleet, only the replicas are sure to be asked for content.
bool copy_is_direct(const struct jobs *jobs, const struct job *job)
{
    const struct definition *definition =
        job && transient_is_job(job->name) ? jobs_definition(jobs, job) : NULL;
    if (!definition || !definition_seals_files(definition) ||
        jobs->self->directory.peers.count > CHUNK_ASKED_COUNT_MAX / 2)
        return false;
    const struct table_run_request *row =
        table_next_request_of(&jobs->self->table, job->name, RUN_REQUEST_RUN, NULL);
    const struct directory_node *node = jobs_next_node(jobs, job, NULL);
    return node && !jobs_next_node(jobs, job, node) && !fleet_is_offline(jobs->fleet, &node->id) &&
           (!row || row->body.not_after_ms - stamp_wall_ms(row->body.stamp) <= DIRECT_MS);
}
