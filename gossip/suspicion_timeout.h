// suspicion_timeout.h - the suspicion timeout: how long a suspect has to refute before it is declared dead.
//
// The timeout starts at the maximum and falls logarithmically with each independent accuser, reaching the
// minimum at the required number of accusers (Lifeguard, Dadgar et al. 2018, section IV). Unlike in
// Lifeguard, the minimum is based on measured propagation times for the fleet size. The required number is
// min(3, live members other than the target), counting this node, so a partition of one or two nodes does not
// wait for accusers that do not exist.
#ifndef GOSSIP_SUSPICION_TIMEOUT_H
#define GOSSIP_SUSPICION_TIMEOUT_H

#include "proto/base/base.h"

enum {
    SUSPICION_ACCUSER_COUNT_MAX = 3, // suspicions by more members do not shorten the timeout further
    SUSPICION_MAX_FACTOR = 6,        // ratio of the longest suspicion timeout to the shortest
};

// Returns the shortest time that a suspected member gets to prove that it is alive: 2 s for up to 8 live
// members, 4.4 s for 100, 6.5 s for 1,000 and 8.5 s for 10,000.
uint64_t suspicion_minimum_ms(size_t member_count);
size_t suspicion_accusers_needed(size_t live_others);
// Returns how long after the first suspicion a member is declared dead. `accusers` is the number of members
// that suspect it and must be at least 1.
uint64_t suspicion_timeout_ms(uint64_t minimum_ms, size_t accusers, size_t needed);

#endif
