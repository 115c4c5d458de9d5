// closed_port.h - ends a suspicion early if two peers find the suspect's port closed.
//
// Silence may mean that a member is slow, but a machine that answers a dial with a TCP reset is up and has no
// agent. The runner keeps the port open while the network process restarts (FEATURES_HELD_PORT). A refused
// dial starts an ordinary probe. If the member becomes suspect, this node says in its signed suspicion that
// the port is closed. After two such suspicions by peers, the member has only CLOSED_PORT_REFUTE_MS left to
// refute them.
//
// Firewalls, NAT routers and other machines send resets too. A refusal therefore counts only at an address
// that the member advertises and has answered from, and not if the member is outbound-only or has ever been
// heard after a refusal. A node that has a link to the suspect, or hears from it, keeps the full timeout.
//
// A firewall that rejects everything for a moment passes all those tests. But it can only reset a connection,
// whereas the kernel closes those of a dead process with a FIN. So the timeout is shortened only on a node on
// which the suspect has just hung up. That includes the replicas of its active jobs, which take them over.
//
// Source: Leners et al., "Detecting failures in distributed systems with the Falcon spy network" (SOSP 2011).
#ifndef GOSSIP_CLOSED_PORT_H
#define GOSSIP_CLOSED_PORT_H

#include "proto/base/address.h"
#include "proto/base/ids.h"

struct claims_claim;
struct gossip;
struct member_suspicion;
struct members_node;

enum {
    CLOSED_PORT_REASON = 1, // in member_suspicion.reason
    CLOSED_PORT_WITNESS_COUNT = 2,
    CLOSED_PORT_REFUTE_MS = 250,
    CLOSED_PORT_FRESH_MS = 3000,   // an older refusal or hang-up does not count
    CLOSED_PORT_NEW_MS = 4000,     // a member that has just started may not know yet that it is outbound-only
    CLOSED_PORT_CHECKER_COUNT = 8, // about this many nodes check the first witness's report
};

struct closed_port {            // part of a member; times are monotonic
    uint64_t generation;        // of the member when it refused
    uint64_t first_ms, last_ms; // this node's refused dials in that generation, or 0
    uint64_t hung_up_ms;        // see closed_port_on_hang_up(), or 0
    struct node_id first_witness;
    unsigned witness_count; // valid while the member has accusations
    uint64_t confirmed_ms;  // when the last witness reported
};

// Returns whether a refusal at `address` would count as evidence of the member's death. `node` may be NULL.
bool closed_port_is_telling(const struct gossip *gossip, const struct members_node *node,
                            const struct address *address);
// Reports that a dial to the member at `address` was answered with a reset.
void closed_port_on_refused(struct gossip *gossip, const struct node_id *id, const struct address *address);
// Reports that the member has closed a link that was in use, with a FIN.
void closed_port_on_hang_up(struct gossip *gossip, const struct node_id *id);
// Returns true if the member has refused a dial, and has not been heard since. `node` may be NULL.
bool closed_port_has_refused(const struct members_node *node);

// For gossip/ only.
uint32_t closed_port_reason(const struct gossip *gossip,
                            const struct members_node *node); // for our suspicion
// Like claims_add_suspicion(), but also returns 0 if only the report of a closed port is new.
int closed_port_add_suspicion(struct gossip *gossip, const struct claims_claim *claim,
                              const struct member_suspicion *suspicion);
// Returns when the suspect is dead because its port is closed, or UINT64_MAX.
uint64_t closed_port_end_ms(const struct gossip *gossip, const struct members_node *node);

#endif
