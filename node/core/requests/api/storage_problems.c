#include "node/core/requests/api/storage_problems.h"

#include "crdt/directory_node.h"
#include "crdt/node_directory.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/requests/api/api.h"

#include <stdlib.h>

enum { STORAGE_LOSS_MS = 24 * 3600 * 1000 }; // a loss needs attention for this long

// Reports what a repair has lost, unless peers are there to send it again.
static void find_storage_loss(const struct api *api, struct problem_list *found)
{
    const struct event_store_space *store = &api->self->store_space;
    if (!store->lost_ms || llabs(api->self->clock.system_ms - store->lost_ms) >= STORAGE_LOSS_MS ||
        fleet_has_other_peer(api->fleet))
        return;
    problem_add(found, problem_about_node(api, &api->self->id),
                store->may_lack_jobs
                    ? reason_make(REASON_FINDING_STORAGE_LOST_JOBS, store->lost_ms, store->lost_jobs)
                : store->lost_ms > store->repaired_ms
                    ? reason_make(REASON_FINDING_UPGRADE_UNDONE, store->lost_ms)
                    : reason_make(REASON_FINDING_STORAGE_LOST_HISTORY, store->lost_ms));
}

static void find_flood(const struct api *api, struct problem_list *found)
{
    const struct event_flood *flood = &api->self->store_space.flood;
    const struct directory_node *node = directory_find(&api->self->directory, &flood->signer);
    if (node && !node->is_revoked && llabs(api->self->clock.system_ms - flood->wall_ms) < STORAGE_LOSS_MS)
        problem_add(
            found, problem_about_node(api, &flood->signer),
            reason_make(REASON_FINDING_FLOOD, fleet_node_name(api->fleet, &flood->signer), flood->job));
}

void storage_problems_find(const struct api *api, struct problem_list *found)
{
    find_storage_loss(api, found);
    find_flood(api, found);
}
