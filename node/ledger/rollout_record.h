// rollout_record.h - how far each node has come with one release of a service or of a job with `ensure`.
//
// Members only grow, each entry only rises by (sequence, phase), and so does the outcome. So any two copies
// merge. The record gates, but authorizes nothing: a runner starts only the two versions that the operator
// has signed for.
#ifndef NODE_LEDGER_ROLLOUT_RECORD_H
#define NODE_LEDGER_ROLLOUT_RECORD_H

#include "proto/peer/rollout_message.h"

struct rollout_record { // a zeroed struct is empty
    struct rollout_id id;
    enum rollout_outcome outcome;
    bool is_proven;
    struct rollout_member *members; // owned, with their reasons; sorted by node
    size_t count, capacity;
    uint64_t serial; // counts the changes of this copy
};

void rollout_record_deinit(struct rollout_record *record);
// Begins the rollout `id`. Of each member, only the version that it runs stays.
void rollout_record_begin(struct rollout_record *record, struct rollout_id id);
// Returns the node's entry, which is valid until the next merge, or NULL.
struct rollout_member *rollout_record_find(const struct rollout_record *record, const struct node_id *node);
// Takes a copy of `member` if it is newer. Any difference but the sequence counts as a change, so that the
// sender of an older entry learns the newer one. A new member beyond LIMIT_MEMBER_COUNT_MAX is ignored.
void rollout_record_merge(struct rollout_record *record, const struct rollout_member *member);
void rollout_record_raise(struct rollout_record *record, enum rollout_outcome outcome, bool is_proven);

#endif
