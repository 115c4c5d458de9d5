// packet_builder.h - builds outgoing gossip packets and piggybacks as many rumors as fit.
#ifndef GOSSIP_PACKET_BUILDER_H
#define GOSSIP_PACKET_BUILDER_H

#include "gossip/members.h"

struct gossip;

enum {
    PACKET_BUILDER_PUSH_MS = 5, // minimum interval between sends of urgent rumors outside the regular rounds
    PACKET_BUILDER_PACKET_COUNT_MAX = 4,   // maximum number of packets sent to one member in a row
    PACKET_BUILDER_FORWARD_COUNT_MAX = 16, // the same for rumors forwarded to a relay or a dependent
    PACKET_BUILDER_FLOOD_ROUNDS =
        4, // extra sync rounds after a bulk update, to reach members that were missed
    // While updates spread by syncing instead of gossip, the count of sync rounds restarts if this many new
    // records arrive within one round.
    PACKET_BUILDER_FLOOD_COUNT = 16,
    PACKET_BUILDER_VOUCH_UNIT_MS = 100,
    // In a packet, a byte before each alive record says how long ago the sender heard from that member.
    // This value means that it has no contact to report.
    PACKET_BUILDER_NOT_VOUCHED = 255,
};

struct packet_builder_target { // destination of a packet
    struct node_id node;
    struct address address;
    bool over_stream;       // send over the stream link and ignore `address`
    bool is_elsewhere;      // `address` is not the node's current one; a clone may be listening there
    bool is_small;          // limit the packet to a size that fits any path MTU
    struct bytes challenge; // for a ping on behalf of another node: the PACKET_CHALLENGE item's data
};

// Fills in how to send to a member: over a stream if datagrams do not reach it. Returns false if no address
// is known.
bool packet_builder_route(const struct gossip *gossip, const struct members_node *node,
                          struct packet_builder_target *ret_target);
// Returns the digests that this node and `to` should have in common.
struct packet_summary packet_builder_summary(const struct gossip *gossip, const struct node_id *to);
void packet_builder_ping(struct gossip *gossip, const struct packet_builder_target *target,
                         uint32_t sequence);
void packet_builder_ack(struct gossip *gossip, const struct packet_builder_target *target,
                        const struct packet *ping);
// Sends a PING_REQ, RELAYED or NACK packet with its items, which must be small. `suspicion` may be empty.
void packet_builder_send(struct gossip *gossip, const struct packet_builder_target *target,
                         const struct packet *packet, struct bytes suspicion);
// Sends the alive record of member `about`, if there is one.
void packet_builder_send_alive(struct gossip *gossip, const struct packet_builder_target *target,
                               const struct members_node *about);
// Sends one item directly to a member, if its address is known.
void packet_builder_send_item(struct gossip *gossip, struct members_node *node, uint8_t class,
                              struct bytes envelope);
// Sends the newest signed record of member `about` to the peer `to`, which has shown that it holds an older
// one.
void packet_builder_correct(struct gossip *gossip, const struct node_id *to,
                            const struct members_node *about);
// Sends a member's newest alive record to its previous address, so that a clone still running there learns
// that another machine uses the same key.
void packet_builder_warn(struct gossip *gossip, const struct members_node *node,
                         const struct address *before);
// Sends the signed suspicions against a member that we consider suspect or dead to the peer `to`, which still
// considers that member alive.
void packet_builder_accuse(struct gossip *gossip, const struct node_id *to, const struct members_node *about);
// Sends queued rumors to random members. Returns true if some did not fit and there are members to send them
// to. This node's relays and dependents (gossip/routes.h) also get every rumor once, which does not count
// towards its send limit.
bool packet_builder_round(struct gossip *gossip);
// Spreads a large batch of updates by syncing with random members, which then do the same. Each node thus
// receives each record about once, whereas gossip would deliver it many times.
void packet_builder_flood(struct gossip *gossip);

#endif
