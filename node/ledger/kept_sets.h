// kept_sets.h - the parameter sets (proto/record/parameters.h) that a job's next records may need.
//
// A set stays while a row of the job's attempt table names it, or while it is among the newest.
#ifndef NODE_LEDGER_KEPT_SETS_H
#define NODE_LEDGER_KEPT_SETS_H

#include "proto/base/bytes.h"

struct attempt_table;
struct kept_sets;

// Copies a signed set, unless `record` is empty. Allocates *sets on first use.
void kept_sets_add(struct kept_sets **sets, const struct attempt_table *table, struct bytes record);
// Returns the set with this tag, which is valid until the next addition, or nothing. Accepts NULL.
struct bytes kept_sets_find(const struct kept_sets *sets, uint64_t tag);
void kept_sets_free(struct kept_sets *sets); // accepts NULL

#endif
