// ensure_cause.h - the cause of a run of a job with `ensure`, which the core makes and the runner verifies.
//
// It is a hash of the signed version and the node, and ends with a number that the node chooses. That number
// lets a version run under a new name after a run that never started, or with a new secret.
#ifndef NODE_LEDGER_ENSURE_CAUSE_H
#define NODE_LEDGER_ENSURE_CAUSE_H

#include "proto/base/ids.h"

enum { ENSURE_STARTS_PER_HOUR = 10 }; // the runner's limit for one version, whatever the numbers

struct hash ensure_cause(uint64_t release, const struct node_id *node, uint64_t number);
// Returns true if `cause` is an ensure_cause() of this version and node.
bool ensure_cause_matches(const struct hash *cause, uint64_t release, const struct node_id *node);

#endif
