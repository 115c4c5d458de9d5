// member_claims.h - applies signed membership claims (SWIM's alive, leave and suspect messages) to the member
// list.
//
// The caller has checked the signatures. A claim's version is (generation, incarnation). Only a member's own
// signature can raise its version. Claims that jump too far ahead are rejected; otherwise a key thief could
// use the maximum version and the real node could never override it.
// If two processes with the same key sign the same version, all nodes keep the bytewise greater body. The two
// processes decide between themselves which one continues (node/core/routing/clone/clone_detection.h).
#ifndef GOSSIP_MEMBER_CLAIMS_H
#define GOSSIP_MEMBER_CLAIMS_H

#include "gossip/members.h"

enum {
    CLAIMS_KNOWN = 1, // the claim adds no information
    CLAIMS_STALE,     // we hold a newer record about this member, and should send it to the sender
    CLAIMS_LEAP,      // the version is implausibly far ahead of the one we hold
    CLAIMS_CLONE,     // the record is about this node but was signed by another machine with the same key
    CLAIMS_UNKNOWN,   // the record refers to an unknown member, or to an unknown version of its alive record
    CLAIMS_FULL,      // the member list is full
};

enum { CLAIMS_INCARNATION_STEP_MAX = 1 << 20 };
// Largest accepted increase of a member's restart counter (its generation). It allows 2^20 restarts since the
// member's last known record, or in total for a new member.
#define CLAIMS_GENERATION_STEP_MAX (UINT64_C(1) << (20 + MEMBER_GENERATION_RANDOM_BITS))

struct claims_claim {
    struct node_id signer;
    struct bytes envelope; // copied if the claim is accepted
};

// Applies a member's signed statement that it is alive. Returns 0 if the member is now alive with this
// version, else a CLAIMS_* outcome.
int claims_add_alive(struct members *members, const struct claims_claim *claim,
                     const struct member_alive *alive, uint64_t now_ms) WARN_UNUSED;
// Applies a member's signed statement that it is leaving. Returns 0 if the member is now marked as left, else
// a CLAIMS_* outcome.
int claims_add_leave(struct members *members, const struct claims_claim *claim,
                     const struct member_leave *leave, uint64_t now_ms) WARN_UNUSED;
// Applies one member's signed statement that another may be dead. Returns 0 if the target became suspect or
// is now suspected by one more member, else a CLAIMS_* outcome.
int claims_add_suspicion(struct members *members, const struct claims_claim *claim,
                         const struct member_suspicion *suspicion, uint64_t now_ms) WARN_UNUSED;

// Returns <0, 0 or >0 if (generation, incarnation) is lower than, equal to or higher than the version of
// `node`.
int claims_compare(uint64_t generation, uint64_t incarnation, const struct members_node *node);

#endif
