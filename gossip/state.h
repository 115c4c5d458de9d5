// state.h - definition of struct gossip, private to gossip/.
//
// Each module of gossip/ works on its own part of this struct. gossip.c implements the public interface.
#ifndef GOSSIP_STATE_H
#define GOSSIP_STATE_H

#include "gossip/digest_mismatch.h"
#include "gossip/gossip.h"
#include "gossip/home_peer.h"
#include "gossip/indirect_probe_relay.h"
#include "gossip/outputs.h"
#include "gossip/overload.h"
#include "gossip/probe.h"

enum { STATE_ACCUSER_COUNT_MAX = 8, STATE_SEEN_COUNT = 1024 };

struct state_seen { // entry in the cache of recently received rumors
    uint64_t hash;
    uint64_t until_ms;
};

struct gossip {
    uint64_t interval_ms;
    uint64_t now_ms, started_ms;
    int64_t wall_ms;
    struct random random;
    struct members members;
    struct probe probe;
    struct relays relays;
    struct hash nonce_key; // secret from which the challenges of indirect probes are derived
    gossip_pair_key *pair_key;
    void *pair_key_context;
    struct rumors rumors;
    struct mismatch mismatch;
    struct overload overload;
    struct roster roster;
    struct home_peer home;
    struct state_seen seen[STATE_SEEN_COUNT];
    struct outputs outbox;

    // How many more runs this node can start, encoded as in proto/peer/gossip_packet.h; 0 if not sent
    uint8_t load;
    // Digests of this node's data that peers compare with theirs. The digest of the member list is computed
    // when needed instead.
    struct packet_summary summary;
    uint64_t round_ms;      // time of the next gossip round
    uint64_t pushed_ms;     // time at which urgent rumors were last sent outside a regular round
    uint64_t pushed_serial; // value of rumors.urgent_serial when urgent rumors were last sent
    unsigned flood_rounds;  // remaining rounds in which updates spread by syncing instead of gossip
    // Number of updates since the last round that were not gossiped, because syncing with peers spreads them
    size_t unsent_count;
    bool has_more;       // some urgent rumors did not fit into the last packets
    uint64_t contact_ms; // next time to contact a dead member and a seed
    struct address seeds[GOSSIP_SEED_COUNT_MAX];
    size_t seed_count;
    size_t seed_next;

    uint64_t
        introducer_ms; // next time to ask for a member list during startup (gossip/bootstrap_introducers.h)
    // First peer that sent us a member list while we knew few members (normally the node that invited us), or
    // zero
    struct node_id inviter;
    size_t admitted_count;  // number of nodes that have joined the fleet, including those never seen
    size_t start_count;     // members that joined or restarted since this process started
    uint64_t last_start_ms; // time at which we last learned that a member joined or restarted
    uint64_t listed_ms;     // time at which the first member list arrived, or 0 if none has

    uint64_t resumed_ms; // time at which this process last resumed after being suspended, or 0 if never
    bool is_settled;
    uint64_t settle_ms;       // deadline for GOSSIP_SETTLED
    unsigned failures;        // consecutive failed probes; reset by any ack
    size_t needed;            // number of members that must suspect a node for the shortest timeout to apply
    size_t unconfirmed_count; // alive or suspect members that have not been heard from yet
    uint64_t seen_changes;    // members.change_count when `needed` and `unconfirmed_count` were computed
    uint64_t recount_ms;      // they are not computed again before this time

    uint64_t cut_off_until_ms; // until then, new suspicions stay local (gossip/failure_detector.h)

    bool is_outdated;   // our alive record is out of date
    bool is_inexact;    // our alive record is out of date in a low-priority field
    bool is_signing;    // an alive record is being signed
    uint64_t sign_ms;   // time to sign the next alive record, or UINT64_MAX if none is needed
    uint64_t signed_ms; // time at which signing was last requested
    // Peers that told us that this node is suspected of being dead. Our new alive record, which refutes this,
    // is sent to them directly.
    struct node_id accusers[STATE_ACCUSER_COUNT_MAX];
    size_t accuser_count;
};

#endif
