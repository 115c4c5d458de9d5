// history_end.h - where a job's history ends: the newest due time that pruning has deleted, or that was not
// copied to a replica, and why.
//
// The store keeps one for each job (io/store/prune_storage.h) and returns it with history queries, so that a
// deleted run is not mistaken for one that never happened. Nodes prune at different moments, so an answer
// takes the latest end that any node reports: only after it are all replicas known to be complete.
#ifndef NODE_LEDGER_HISTORY_END_H
#define NODE_LEDGER_HISTORY_END_H

#include "proto/base/bytes.h"
#include "proto/reason/reason.h"

enum history_limit { HISTORY_BY_AGE = 1, HISTORY_BY_COUNT, HISTORY_BY_SIZE, HISTORY_NOT_COPIED };

struct history_end {
    int64_t deleted_ms; // the newest due time that was deleted or not copied, or 0 if there is none
    enum history_limit limit;
    char job[NAME_JOB_SIZE];
};

void history_end_encode(const struct history_end *end, struct buffer *out);
// Replaces `*end` with the encoded one if that is later, but not after `now_ms`. Ignores malformed input.
void history_end_merge(struct history_end *end, struct bytes encoded, int64_t now_ms);
// Returns the reason that says where the history ends, which limit applied, and how to keep more.
struct reason history_end_reason(const struct history_end *end);

#endif
