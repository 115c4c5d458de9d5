// courier.h - packs packets: what was asked for, corrections, and as many rumours as fit.
#ifndef GOSSIP_COURIER_H
#define GOSSIP_COURIER_H

#include "gossip/members.h"

struct gossip;

enum {
    COURIER_PUSH_MS = 5,          // between two pushes of urgent news
    COURIER_PACKET_COUNT_MAX = 4, // to one member in one push or round
    COURIER_FLOOD_ROUNDS = 4,     // after the last flood: who was missed by one is met in the next
    COURIER_FLOOD_NEWS = 16,      // in one round: the flood goes on
    COURIER_VOUCH_UNIT_MS = 100,
    COURIER_NOT_VOUCHED = 255, // in the byte before a claim of life
};

struct courier_stop { // where a packet goes
    struct node_id node;
    struct address address;
    bool over_stream;  // the address does not matter
    bool is_elsewhere; // not where the node is now: another process with its key may be there
    bool is_small;     // the packet must get through wherever any does
};

struct packet_summary courier_summary(const struct gossip *gossip);
void courier_ping(struct gossip *gossip, const struct courier_stop *stop, uint32_t sequence);
void courier_ack(struct gossip *gossip, const struct courier_stop *stop, const struct packet *ping);
// ASK, RELAYED or NACK; `suspicion` may be empty.
void courier_send(struct gossip *gossip, const struct courier_stop *stop, const struct packet *packet,
                  struct bytes suspicion);
// One item straight to one member, if we know where it is.
void courier_tell(struct gossip *gossip, struct members_node *node, uint8_t class, struct bytes envelope);
// The newest claim of `about` (or an accusation of it, which it will refute) to somebody with an older one.
void courier_correct(struct gossip *gossip, const struct node_id *to, const struct members_node *about);
// The newest claim of a member to where it was before: who still lives there learns that it is not alone.
void courier_warn(struct gossip *gossip, const struct members_node *node, const struct address *before);
// All accusations of a member that is dead here, to somebody for whom it lives.
void courier_accuse(struct gossip *gossip, const struct node_id *to, const struct members_node *about);
// Rumours to members chosen at random. True: there is more than fitted, and somebody to tell it to.
bool courier_round(struct gossip *gossip);
// Thousands of news at once would reach everybody many times over. Instead tables are compared with members
// chosen at random, who do the same when they have learnt as much: each gets each about once.
void courier_flood(struct gossip *gossip);

#endif
