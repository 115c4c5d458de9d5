#include "gossip/clock_sampling.h"

#include "gossip/failure_detector.h"
#include "gossip/state.h"

#include <stdlib.h>

enum {
    DISPUTE_MS = 60 * 1000, // the offset beyond which a node that is outvoted distrusts its clock
    TIE_BREAKER_COUNT = 2,
};

static void break_tie(struct gossip *gossip, const struct members_node *peer)
{
    const struct members_node *self = members_find(&gossip->members, &gossip->members.self);
    if ((self->profile == PROFILE_LAN && !gossip->home.is_active) || self->monitors.count != 1 ||
        !monitors_include(self, &peer->id) || !self->clock_trusted || peer->clock_doubted ||
        llabs(peer->clock.offset_ms) <= DISPUTE_MS)
        return;
    for (size_t i = 0, count = 0; i < gossip->members.count && count < TIE_BREAKER_COUNT; i++) {
        struct members_node *node = gossip->members.nodes[i];
        if (node == self || node == peer || !members_is_witness(node) || !node->clock_trusted ||
            node->is_outbound_only)
            continue;
        detector_check(gossip, node, NULL);
        count++;
    }
}

void clock_sampling_on_ack(struct gossip *gossip, struct members_node *node, const struct detector_ack *ack)
{
    struct clock_offset_sample sample = {
        .sent_ms = ack->ping.sent_ms,
        .received_ms = gossip->now_ms,
        .sent_wall_ms = ack->ping.sent_wall_ms,
        .received_wall_ms = gossip->wall_ms,
        .peer_wall_ms = ack->peer_wall_ms,
    };
    if (ack->ping.sent_ms >= node->clock_since_ms)
        clock_offset_add(&node->clock, &sample);
    if (node->clock.known)
        node->clock_before_ms = node->clock.offset_ms;
    node->clock_doubted = ack->is_doubted;
    break_tie(gossip, node);
}
