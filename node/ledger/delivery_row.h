// delivery_row.h - deliveries as the core and the store exchange them (core/jobs/deliveries/inbox.h).
#ifndef NODE_LEDGER_DELIVERY_ROW_H
#define NODE_LEDGER_DELIVERY_ROW_H

#include "node/ledger/backlog_row.h"
#include "proto/peer/inbox_message.h"
#include "proto/record/change_records.h"

#define DELIVERY_META         "deliveries" // under this key, the load at startup delivers each struct delivery_span
#define DELIVERY_CLAIMED_META "delivery" // and under this one, the rows with an open claim
#define DELIVERY_ID_KEEP_MS   (24 * 3600 * 1000LL)

struct delivery { // a signed event, decoded without its data
    struct event_record event;
    struct node_id signer;
    struct range range;
};

// Returns false if `record` is no delivery. Does not check the signature.
bool delivery_decode(struct bytes record, struct delivery *ret_delivery) WARN_UNUSED;
struct delivery delivery_of_row(const struct backlog_row *row); // the row must be a BACKLOG_DELIVERY

enum delivery_state { // the redo log stores these numbers
    DELIVERY_HELD,
    DELIVERY_DONE,      // needs no run on this node, and is held for others
    DELIVERY_SETTLED,   // deleted; only the range is remembered
    DELIVERY_FORGOTTEN, // deleted with the whole of its series and all earlier ones
    DELIVERY_ABANDONED, // about to be deleted without a run, so its delivery id is free again
};

struct delivery_span {
    struct inbox_id id;
    struct range range;
    enum delivery_state state;
};

void delivery_span_encode(struct delivery_span span, struct buffer *out);
bool delivery_span_decode(struct bytes encoded, struct delivery_span *ret_span) WARN_UNUSED;

enum delivery_precedent { // what has become of the other deliveries with the same delivery id
    DELIVERY_IS_FIRST,
    DELIVERY_FOLLOWS_UNKNOWN, // they wait, or this node lacks their runs
    DELIVERY_FOLLOWS_RUN,     // the latest run is in progress, has succeeded, may have, or was not wanted
    DELIVERY_FOLLOWS_FAILURE,
    DELIVERY_IS_REPLAY, // whatever its id, another delivery has its `signed_hash`
};

#endif
