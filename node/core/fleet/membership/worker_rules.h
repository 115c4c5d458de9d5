// worker_rules.h - the table of what a node accepts from a worker and what it sends to one.
//
// A worker may be in a stranger's hands, so every kind of message, datagram and signed record has a row, and
// a kind without one is refused. `check.worker_rules` fails if a row is missing. An honest worker applies the
// same table to what it sends, so a refusal shows that the worker misbehaves (worker_refusals.h).
#ifndef NODE_CORE_FLEET_MEMBERSHIP_WORKER_RULES_H
#define NODE_CORE_FLEET_MEMBERSHIP_WORKER_RULES_H

#include "proto/base/ids.h"

struct fleet;

enum worker_traffic {    // the sets of kinds that the table covers
    WORKER_MESSAGE,      // enum message_type
    WORKER_DATAGRAM,     // enum datagram_kind
    WORKER_PACKET,       // enum packet_type
    WORKER_RUMOR,        // enum rumor_class and FLEET_CLASS_*
    WORKER_SIGNED_RECORD // enum envelope_kind; the rule applies to the signer, whichever node forwards it
};

enum worker_rule {
    WORKER_REFUSED,
    WORKER_OWN, // the handler keeps only the parts about the worker's own tasks (job/worker_scope.h)
    WORKER_ALLOWED,
};

// Returns the rule for traffic that `node` sent or signed. It is WORKER_ALLOWED unless the node is a worker.
enum worker_rule worker_rule_from(const struct fleet *fleet, const struct node_id *node,
                                  enum worker_traffic traffic, uint8_t kind);
// Returns the rule for a message of this type to `node`. It is WORKER_ALLOWED unless the node is a worker.
enum worker_rule worker_rule_to(const struct fleet *fleet, const struct node_id *node, uint8_t type);
// Returns the name of the kind's constant, or "unknown" if it has no row.
const char *worker_rule_name(enum worker_traffic traffic, uint8_t kind);

#endif
