// chain_key.h - how the records of one chain run are found.
//
// Every run of a chain stores the same root (proto/record/ledger_records.h). The database indexes it by one
// number, its tag. Unrelated jobs that are due at the same time share a tag, so a query also has a Bloom
// filter of the jobs that it wants.
#ifndef NODE_LEDGER_CHAIN_KEY_H
#define NODE_LEDGER_CHAIN_KEY_H

#include "proto/record/ledger_records.h"

// Returns the root's time or, if it has none, a negative number from its cause. Returns 0 for a zero root.
int64_t chain_key_tag(const struct ledger_root *root);
// Returns the topic under which changes to the runs with this tag are announced.
struct hash chain_key_topic(int64_t tag);
// Returns the cause under which a step is recorded as not reached in one pass. No run has it, so that record
// never stands in the way of one.
struct hash chain_key_unreached(const struct ledger_root *root);
bool chain_key_is_unreached(const struct ledger_skip *skip);
// Returns the number that stands for a job in a claim's `steps` and in a filter. Part of the protocol.
uint32_t chain_key_step(const char *job);
void chain_key_add_step(struct hash *filter, uint32_t step);
bool chain_key_may_have_step(const struct hash *filter, uint32_t step);

#endif
