// set_reconcile.h - range-based set reconciliation: finds the records that each of two replicas is missing,
// with traffic roughly proportional to the difference.
//
// Both sides sort their live records by (stamp, record id). A message divides that order into ranges. For
// each range it carries nothing (the sides agree), a fingerprint, the short ids of all the sender's records,
// or the short ids that the sender wants. The reply splits a differing range into 16, lists a small range, or
// requests missing records. Each side ends up knowing which records to send.
//
// The protocol is stateless: a reply depends only on the set and the message. The initiator picks a salt for
// all short ids and fingerprints, so an accidental or crafted collision does not survive the next exchange.
// The full fingerprints in pings decide whether an exchange is needed. New records are cheap to find because
// the first message splits the newest end most finely. An empty set costs one message.
//
// tests/unit/crdt/test_set_reconcile.c measures the traffic. Source: Meyer, "Range-Based Set Reconciliation",
// SRDS 2023, and negentropy. Our changes: salted short ids, truncated bounds and want lists.
#ifndef CRDT_SET_RECONCILE_H
#define CRDT_SET_RECONCILE_H

#include "crdt/record_queue.h"
#include "proto/base/ids.h"
#include "proto/base/limits.h"

struct reconcile_item {
    uint64_t stamp;
    struct hash id;
};

struct reconcile_view { // sorted by (stamp, id), without duplicates; must not change during a call
    const struct reconcile_item *items;
    size_t count;
};

enum {
    RECONCILE_DONE = 1,  // no reply is needed; the exchange is complete
    RECONCILE_MALFORMED, // the message is truncated, out of order or of an unsupported version
    RECONCILE_FANOUT = 16,
    RECONCILE_LIST_COUNT = 32, // for a range with fewer items, their ids are sent instead of a fingerprint
};

// Compares two struct reconcile_item, for qsort and proto/base/sorted_array.h.
int reconcile_item_compare(const void *left, const void *right);

// Appends the opening message, at most LIMIT_STREAM_FRAME_SIZE_MAX bytes, to `out`. Use a fresh random `salt`
// each time.
void reconcile_start(const struct reconcile_view *view, uint64_t salt, struct buffer *out);

// Processes a message. Appends the reply to `out`, and to `missing` the ids of records to send to the peer
// (each at most once). The reply is limited to LIMIT_STREAM_FRAME_SIZE_MAX bytes; ranges that do not fit are
// left for the next round. Returns 0 if there is a reply to send, else RECONCILE_DONE or RECONCILE_MALFORMED.
// A malformed message changes nothing.
int reconcile_answer(const struct reconcile_view *view, struct bytes message, struct buffer *out,
                     struct record_queue *missing) WARN_UNUSED;

#endif
