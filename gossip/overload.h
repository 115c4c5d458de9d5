// overload.h - slows a node of a large fleet down while its machine is overloaded.
//
// A late reply makes a node try harder: it dials again, opens relayed links, asks others to probe, and signs
// suspicions that every node must verify. If the replies are late because CPU time is short, as on a host
// with hundreds of nodes, this work makes them later still, and the fleet does not recover even after the
// cause has gone. So each node measures how late its own event loop runs, and adds a multiple of that to
// its retry intervals and timeouts.
//
// In a small fleet the retries cost too little to matter, and the backoff is always 0.
//
// Sources: Dadgar et al., "Lifeguard: Local Health Awareness for More Accurate Failure Detection" (2018);
// Bronson et al., "Metastable Failures in Distributed Systems" (2021).
#ifndef GOSSIP_OVERLOAD_H
#define GOSSIP_OVERLOAD_H

#include "proto/base/base.h"

struct gossip;

enum {
    OVERLOAD_LAG_MS_MIN = 20, // a shorter lag is normal
    OVERLOAD_LAG_FACTOR = 64,
    OVERLOAD_BACKOFF_MS_MAX = 24000,
    OVERLOAD_BACKOFF_MS_MIN = 500,
    OVERLOAD_SEVERE_MS = 4000,
    OVERLOAD_SLOWDOWN = 9, // largest factor by which repeated work is slowed down
    OVERLOAD_HALF_LIFE_MS = 2000,
};

struct overload {
    uint64_t peak_backoff_ms, peak_ms; // the last backoff that was set, and when
    uint64_t total_ms, updated_ms;     // time spent with a backoff, up to `updated_ms`
};

// Records that the event loop was `lag_ms` late.
void overload_on_lag(struct gossip *gossip, uint64_t lag_ms);
// Returns the time to add to a timeout, in ms.
uint64_t overload_backoff_ms(const struct gossip *gossip);
// Returns the interval to use for work that is normally repeated every `interval_ms`.
uint64_t overload_interval_ms(const struct gossip *gossip, uint64_t interval_ms);
// Returns true if work that is due should wait for its next turn. From a backoff of OVERLOAD_SEVERE_MS on,
// only one call in OVERLOAD_SLOWDOWN, chosen at random, returns false.
bool overload_postpones(struct gossip *gossip);
// Returns the longest pause of this process that counts as lag. After a longer one, the others may have
// declared this node dead, and it must hear from each of them again.
uint64_t overload_gap_ms(const struct gossip *gossip);

#endif
