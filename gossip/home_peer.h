// home_peer.h - an attached worker's side of failure detection: it chooses a home among the peers, and pings
// it once per interval (gossip/roster.h).
//
// The worker's member list holds the peers and itself. Its home is its only monitor (gossip/monitors.h),
// forwards the rumors about peers to it, and is the only node with which it compares digests. Other peers are
// probed only in case of doubt, and the worker's suspicions stay local.
//
// Peers are ranked by suitability and then by rendezvous hashing, which spreads the workers evenly. A worker
// moves as soon as a probe of its home fails and the next peer has answered. It moves back at a random time,
// once the better peer has been online for a while.
#ifndef GOSSIP_HOME_PEER_H
#define GOSSIP_HOME_PEER_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"

struct gossip;

struct home_peer {
    bool is_active;       // this node is an attached worker
    struct node_id id;    // zero while no peer answers
    uint64_t beat_ms;     // time of the next heartbeat
    unsigned hurry_count; // heartbeats that still follow after a second, whatever the profile
    uint64_t review_ms;   // from then on a better peer replaces a home that works
};

// Chooses the home, and sends the heartbeat that is due. Call after every input.
void home_peer_tick(struct gossip *gossip);
// Takes the patience from the items of a peer's ack. It is 0 unless this node is an attached worker.
void home_peer_read_patience(struct gossip *gossip, struct bytes items);
uint64_t home_peer_deadline_ms(const struct home_peer *home);

#endif
