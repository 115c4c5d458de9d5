// history_seek.h - the answer to a query with a filter (proto/peer/run_filter.h).
#ifndef NODE_LEDGER_HISTORY_SEEK_H
#define NODE_LEDGER_HISTORY_SEEK_H

#include "proto/base/bytes.h"

enum { HISTORY_SEEK_ROW = 1 }; // the `index` of a list row that holds such an answer
#define HISTORY_SAME "="       // stands in such a row for the records that the requester has (`known_digest`)

struct history_seek {
    int64_t next_ms;       // no later due time matches; 0 if none in the period does
    uint64_t passed_count; // runs after next_ms
    uint64_t digest;       // of their outcomes, in any order
    bool is_disputed;      // the nodes that have such runs gave different answers; not encoded
};

void history_seek_encode(const struct history_seek *seek, struct buffer *out);
// Merges one node's answer into `seek`, which starts zeroed. An empty or malformed answer allows no jump.
void history_seek_merge(struct history_seek *seek, struct bytes encoded);

#endif
