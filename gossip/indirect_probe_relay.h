// indirect_probe_relay.h - indirect probes: pings a member on behalf of a node whose direct ping timed out.
//
// The helper replies with RELAYED when the target acks, or with NACK after 80% of the requester's timeout.
// The requester can thus tell a dead target from a dead helper (Lifeguard, section IV-A). In addition to
// Lifeguard, the NACK carries a signed suspicion if the helper holds one or the target has answered it
// before. That suspicion is used only if the whole probe fails.
//
// Unlike in SWIM, a relayed ack is authenticated end to end. The request carries an unpredictable nonce, and
// the target returns a hash of it under a key that it shares only with the requester. Otherwise one lying
// member could become everyone's relay for a dead node and prevent its failover.
#ifndef GOSSIP_INDIRECT_PROBE_RELAY_H
#define GOSSIP_INDIRECT_PROBE_RELAY_H

#include "gossip/packet_builder.h"
#include "gossip/probe.h"

struct gossip;

struct member_suspicion;

enum { RELAY_COUNT_MAX = 512 };

struct relay {
    struct packet_builder_target requester;
    uint32_t reply_sequence;
    struct node_id target;
    uint32_t sequence;         // sequence number of our ping to the target
    struct probe_success ping; // time and destination of our ping to the target
    uint64_t deadline_ms;
    bool is_search;  // the requester wants no NACK
    bool is_doubted; // the requester suspects the target, so the reply carries the target's alive record
    bool is_signing; // our failure reply (NACK) is waiting for our suspicion of the target to be signed
};

struct relays {
    struct relay *items; // owned
    size_t count;
    size_t capacity;
};

void relay_deinit(struct relays *relays);

// Sends the PING_REQ of a PROBE_PING_REQ action.
void relay_request(struct gossip *gossip, const struct probe_action *action);
// Computes this node's response to the challenge in `ping`. Returns false if there is none, or if the
// requester is unknown.
bool relay_prove(const struct gossip *gossip, const struct packet *ping,
                 struct packet_fingerprint *ret_proof);
// Returns true if a RELAYED packet carries the response of `target` to this node's challenge.
bool relay_is_proven(const struct gossip *gossip, const struct node_id *target, const struct packet *relayed);

// Handles a PING_REQ.
void relay_begin(struct gossip *gossip, const struct packet_builder_target *requester,
                 const struct packet *request);
// Sends a worker's verified suspicion to the suspect. No peer spreads it, and the worker may have no route of
// its own, so it would take the suspect for dead forever.
void relay_pass_suspicion(struct gossip *gossip, const struct member_suspicion *suspicion,
                          struct bytes envelope);
// Handles an ack. If it answers a ping that this node sent on behalf of another node, notifies that node,
// sets *ret_ping and returns true.
bool relay_acked(struct gossip *gossip, const struct node_id *from, const struct packet *ack,
                 struct probe_success *ret_ping);
// Sends the failure replies (NACKs) that were held back until our suspicion of `target` was signed.
void relay_signed(struct gossip *gossip, const struct node_id *target, struct bytes envelope);
void relay_tick(struct gossip *gossip);
uint64_t relay_deadline_ms(const struct relays *relays);
// Cancels all pings sent on behalf of other nodes. After this process was delayed, a timeout would not show
// that the target is down.
void relay_cancel_all(struct relays *relays);

#endif
