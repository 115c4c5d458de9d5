#include "node/core/requests/ingest/zone_shares.h"

#include <string.h>

#include "node/calendar/time_zone_tzif.h"
#include "node/core/fleet/state/self.h"
#include "proto/base/sorted_array.h"

bool zone_shares_acquire(struct jobs *jobs, const struct job *job)
{
    struct zones *zones = &jobs->self->zones;
    const char *name = jobs_definition(jobs, job)->zone, *problem;
    if (strcmp(name, "UTC") == 0 || zones_find_item(zones, name))
        return true;
    CLEANUP(share_deinit) struct share_accounts shares = {0};
    for (size_t i = 0; i < zones->count; i++)
        share_charge(&shares, &zones->items[i].owner, SHARE_ONE);
    // The second test bounds a revoked key, whose jobs are still loaded.
    if (share_is_used_up(&shares, &job->spec.signer, SHARE_ZONES.budget) ||
        share_reaches(share_used(&shares, &job->spec.signer), SHARE_ZONES.budget))
        return false;
    (void)zones_find(jobs->self, name, &problem);
    struct zones_item *item = zones_find_item(zones, name);
    if (item)
        item->owner = share_owner_of_key(&jobs->self->authority, &job->spec.signer);
    return true;
}

void zone_shares_release(struct jobs *jobs)
{
    struct zones *zones = &jobs->self->zones;
    AUTO_FREE bool *is_used = base_alloc(zones->count + 1, sizeof *is_used);
    JOBS_FOR_EACH (i, jobs) {
        const struct definition *definition = jobs_definition(jobs, jobs->items[i]);
        const struct zones_item *item = definition ? zones_find_item(zones, definition->zone) : NULL;
        if (item)
            is_used[item - zones->items] = true;
    }
    for (size_t i = zones->count; i-- > 0;) {
        struct zones_item *item = &zones->items[i];
        item->owner = share_owner_of_key(&jobs->self->authority, &item->owner.id);
        if (is_used[i])
            continue;
        zone_free(item->zone);
        SORTED_REMOVE(zones->items, zones->count, i);
    }
}
