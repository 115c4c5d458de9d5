#include "node/core/routing/handlers/address_change.h"

#include "crdt/node_directory.h"
#include "gossip/gossip.h"
#include "node/core/core_state.h"
#include "node/core/effect.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/transport/datagram_peers.h"
#include "node/core/fleet/transport/discovery.h"
#include "node/core/fleet/transport/link_monitor.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/routing/clone/clone_detection.h"
#include "node/core/routing/handlers/link_loss.h"

#include <string.h>

// Returns true if this node should reply to a discovery beacon. No reply is needed if the sender is a live
// member at its known address, unless the beacon says that the sender can reach no peer.
static bool needs_reply(const struct core *core, const struct beacon *beacon, const struct address *from)
{
    struct address address;
    return beacon->is_isolated || !fleet_is_counted(&core->fleet, &beacon->sender) ||
           !fleet_address(&core->fleet, &beacon->sender, &address) || !address_equal(&address, from);
}

// Replies with our own discovery beacon to a sender that is not in our node directory, so that the sender
// connects and proves its membership. It may have joined the fleet while this node was offline. Replies are
// rate-limited.
static void call_back(struct core *core, const struct address *from)
{
    const uint64_t cost_us = DISCOVERY_CALL_BACK_MS * UINT64_C(1000);
    if (rate_limiter_consume(&core->net.discovery.call_backs, core->self.now_ms,
                             (struct rate){cost_us, cost_us}))
        discovery_beacon(&core->net, from);
}

void discovery_on_beacon(struct core *core, const struct address *from, struct bytes packet)
{
    struct discovery *discovery = &core->net.discovery;
    struct beacon beacon;
    if (!beacon_open(packet, discovery->key, &beacon)) {
        core->self.rejected++;
        return;
    }
    const struct rate rate = {.cost_us = 1000000 / DISCOVERY_ANSWER_COUNT_MAX, .burst_us = 1000000};
    bool is_own = node_id_equal(&beacon.sender, &core->self.id);
    if ((!is_own && !needs_reply(core, &beacon, from)) ||
        !rate_limiter_consume(&discovery->answers, core->self.now_ms, rate))
        return;
    if (is_own && address_is_among(from, core->self.addresses, core->self.address_count))
        return;
    if (is_own)
        clone_on_beacon(core, from);
    else if (!directory_find(&core->self.directory, &beacon.sender))
        call_back(core, from);
    else
        peers_request_session(&core->net, &beacon.sender, from);
}

static void log_addresses(struct core *core)
{
    char text[LIMIT_ADDRESS_COUNT_MAX * (ADDRESS_TEXT_SIZE + 2)] = "", one[ADDRESS_TEXT_SIZE];
    for (size_t i = 0; i < core->self.address_count; i++) {
        address_print(&core->self.addresses[i], one);
        strcat(strcat(text, i ? ", " : ""), one);
    }
    outbox_notice(&core->self.outbox, EFFECT_INFO, "this node is now reachable at %s", text);
    event_log_add(&core->self, NULL, NULL, REASON_LOG_ADDRESS_CHANGED, text);
}

void discovery_moved(struct core *core, const struct address *addresses, size_t count)
{
    struct self *self = &core->self;
    bool has_lost_address = false;
    for (size_t i = 0; i < self->address_count; i++)
        has_lost_address |= !address_is_among(&self->addresses[i], addresses, count);
    self->address_count = MIN_OF(count, (size_t)LIMIT_ADDRESS_COUNT_MAX);
    memcpy(self->addresses, addresses, self->address_count * sizeof *addresses);
    log_addresses(core);
    if (!core->self.is_loaded)
        return;
    if (has_lost_address)
        links_drop_all(core);
    reachability_moved(&core->net);
    link_monitor_review_soon(&core->net);
    gossip_moved(core->fleet.gossip);
    discovery_reset(&core->net);
}
