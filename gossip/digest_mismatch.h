// digest_mismatch.h - compares digests with peers and decides when to start anti-entropy.
//
// Digests differ briefly while a rumor spreads, and syncing then would be wasteful. A mismatch is therefore
// reported only if a second check of the same peer confirms it, with exponential backoff while it persists.
// It is reported immediately if this node has not matched any peer since starting, or has just synced (that
// peer may have been missing the same records). The authority log only grows, so a node that is behind on it
// also syncs immediately.
#ifndef GOSSIP_DIGEST_MISMATCH_H
#define GOSSIP_DIGEST_MISMATCH_H

#include "gossip/gossip.h"

enum {
    MISMATCH_RECHECK_MS = 1500, // delay before a peer whose digest differed is checked again
    // If digests differ this soon after the previous sync started, the next sync starts without checking them
    // a second time.
    MISMATCH_RECENT_MS = 3000,
    MISMATCH_BACKOFF_MS_MIN = 500,
    MISMATCH_BACKOFF_MS_MAX = 60000,
};

struct mismatch {
    struct {
        bool was_equal;       // a peer's digest has equalled ours since this process started or resumed
        uint64_t next_ms;     // earliest time at which a mismatch may start another sync
        uint64_t reported_ms; // time at which a mismatch last started a sync, or 0 if never
        uint64_t backoff_ms;  // current minimum delay between syncs, or 0 if there is none
    } kinds[GOSSIP_WHAT_COUNT];
    struct node_id holder; // a peer known to have our current job table, or zero
    uint64_t changed_ms;   // time at which our job table last changed
    struct node_id peer;   // the peer to check again
    bool has_peer;
    uint64_t first_ms;   // time at which the mismatch with `peer` was first seen
    uint64_t recheck_ms; // time of the next check
};

// Compares a peer's digests with ours and requests a sync if they keep differing. `theirs` is NULL if the
// peer has already found them equal.
void mismatch_compare(struct gossip *gossip, const struct node_id *peer, const struct packet_summary *theirs);
// Like mismatch_compare(), given only the hash of the peer's digests. If it differs, the peer is pinged
// later.
void mismatch_compare_digest(struct gossip *gossip, const struct node_id *peer, struct bytes digest);
// Pings the peer whose digest differed from ours once it is time to compare the digests again.
void mismatch_tick(struct gossip *gossip);
uint64_t mismatch_deadline_ms(const struct mismatch *mismatch);
void mismatch_restart(struct mismatch *mismatch);

#endif
