// run_filter.h - asks a store how far back a search of the history can jump.
//
// One node cannot decide whether a run matches a filter, because another may have further records of it. A
// query with a filter (a seek) therefore returns no records, but the newest due time that may match. The
// requester reads an unfiltered page from the latest time that any node has named, and decides there.
#ifndef PROTO_PEER_RUN_FILTER_H
#define PROTO_PEER_RUN_FILTER_H

#include "proto/base/ids.h"

enum run_filter_kind {
    RUN_FILTER_NONE,
    RUN_FILTER_NODE,       // assigned to `node`
    RUN_FILTER_DUPLICATES, // executed more than once
    RUN_FILTER_UNFINISHED, // claimed, without an outcome
    RUN_FILTER_ROOT,       // in a chain whose root has a time from `value` to `last`
    RUN_FILTER_ACTIVE,     // due at the time `value` or later, or with a record from then on
    RUN_FILTER_IRREGULAR,  // anything but a calendar time with one claim and its success
    RUN_FILTER_TROUBLED,   // irregular, started late, or with more than `value` bytes of output
    RUN_FILTER_COUNT,
};

struct chain_filter { // the records of one chain run (node/ledger/chain_key.h)
    int64_t tag;      // 0 if there is no filter
    struct hash steps;
};

struct run_filter {
    enum run_filter_kind kind;
    struct node_id node;
    int64_t value, last;
};

#endif
