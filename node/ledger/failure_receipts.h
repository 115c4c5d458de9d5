// failure_receipts.h - the receipts (proto/record/ballot.h) that one job's recent results and claims carried.
//
// The executor of a retry shows them to the voters. They are not verified here.
#ifndef NODE_LEDGER_FAILURE_RECEIPTS_H
#define NODE_LEDGER_FAILURE_RECEIPTS_H

#include "proto/record/ledger_records.h"

enum { RECEIPTS_COUNT_MAX = BOUND(1024, 4) }; // per job; the oldest is dropped first

struct receipts; // opaque; NULL is the empty set

// Adds the receipt for `attempt`, unless it is zero or known.
void receipts_add(struct receipts **receipts, const struct ledger_occurrence *occurrence, uint32_t attempt,
                  const struct hash *receipt);
// Writes up to `capacity` receipts of the task, latest attempt first, and returns their number.
size_t receipts_list(const struct receipts *receipts, const struct hash *occurrence, struct hash *out,
                     size_t capacity);
void receipts_free(struct receipts *receipts);

#endif
