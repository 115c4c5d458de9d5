#include "node/core/requests/ingest/keys_record.h"

#include <sodium.h>
#include <stdio.h>

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/requests/ingest/ingest.h"

// Returns true if a worker is sure that all peers serve views.
static bool may_attach(const struct fleet *fleet)
{
    return fleet->gossip && fleet_has_other_peer(fleet) && !fleet_find_old_peer(fleet);
}

void keys_record_update(struct ingest *ingest)
{
    struct self *self = ingest->self;
    const struct directory_node *node = directory_find(&self->directory, &self->id);
    if (!node || node->has_views)
        return;
    const bool has_views =
        features_has(&self->features, FEATURES_VIEWS) && (!node->is_worker || may_attach(ingest->fleet));
    if (node->keys && (!has_views || !self->is_loaded))
        return;
    struct node_keys keys = {.serial = has_views ? NODE_KEYS_VIEWS_SERIAL : 1,
                             .admission =
                                 node->keys ? node->keys->body.keys.admission : node->records->id.hash};
    CLEANUP(buffer_deinit) struct buffer body = {0}, envelope = {0};
    struct ingest_result result;
    const int error = crypto_scalarmult_base(keys.datagram_key.b, self->datagram_secret);
    assert(!error);
    snprintf(keys.version, sizeof keys.version, "%s", self->version);
    node_keys_encode(&keys, &body);
    envelope_sign(&self->signer, ENVELOPE_KEYS, buffer_view(&body), &envelope);
    if (!ingest_record(ingest, buffer_view(&envelope), INGEST_JOINING, &result) && self->is_loaded)
        fleet_spread(ingest->fleet, &result.id, buffer_view(&envelope), NULL);
    ingest_apply_changes(ingest);
}
