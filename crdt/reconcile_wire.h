// reconcile_wire.h - wire format of the set reconciliation messages (crdt/set_reconcile.h).
//
//   message   version u8 | salt u64 | range...         both sides agree on everything after the last range
//   range     head u8 | bound | payload                extends from the previous bound to this one
//   head      mode in the low 2 bits, form of the bound in the high 6
//   bound     form 0..61   varint v: the stamp is (previous >> form) + v, << form; the id is zero
//             form 62      varint: stamp - previous stamp; u8 n; the id's first n bytes (rest zero)
//             form 63      no bytes: the end of the set
//   payload   skip: none; fingerprint: 8 bytes; list, want: u8 count | 6 bytes each
// Bounds are exclusive and strictly increasing. The writer truncates each to the bits needed to separate two
// items, so a range takes 10 or 11 bytes.
#ifndef CRDT_RECONCILE_WIRE_H
#define CRDT_RECONCILE_WIRE_H

#include "crdt/set_reconcile.h"

enum reconcile_wire_mode {
    RECONCILE_WIRE_SKIP,
    RECONCILE_WIRE_FINGERPRINT,
    RECONCILE_WIRE_LIST, // the payload has the shortened ids of all the sender's items in the range
    RECONCILE_WIRE_WANT, // the payload has the shortened ids of the listed items that the sender lacks
};

enum {
    RECONCILE_WIRE_VERSION = 1,
    RECONCILE_WIRE_FINGERPRINT_SIZE = 8,
    RECONCILE_WIRE_SHORT_SIZE = 6,
    RECONCILE_WIRE_RANGE_SIZE_MAX = 1 + 10 + 1 + HASH_SIZE + RECONCILE_WIRE_FINGERPRINT_SIZE,
    RECONCILE_WIRE_LIST_SIZE_MAX =
        1 + 10 + 1 + HASH_SIZE + 1 + (RECONCILE_LIST_COUNT - 1) * RECONCILE_WIRE_SHORT_SIZE,
};

struct reconcile_wire_bound { // a zeroed bound sorts before all items
    struct reconcile_item item;
    bool is_end; // the bound sorts after all items
};

struct reconcile_wire_range {
    enum reconcile_wire_mode mode;
    struct reconcile_wire_bound upper;
    struct bytes payload; // the fingerprint, or `count` short ids
    size_t count;
};

int reconcile_wire_compare(const struct reconcile_wire_bound *a, const struct reconcile_wire_bound *b);
// Returns a boundary b that separates two items (low < b <= high) and has the shortest possible encoding.
// Requires low < high.
struct reconcile_wire_bound reconcile_wire_between(const struct reconcile_item *low,
                                                   const struct reconcile_item *high);

struct reconcile_wire_writer {
    struct buffer *out;
    struct reconcile_wire_bound last; // upper bound of the last range written
};

void reconcile_wire_start(struct reconcile_wire_writer *writer, struct buffer *out, uint64_t salt);
// Writes the range of items from `lower` to range->upper. If the previous range ended before `lower`, first
// writes a range that tells the peer to skip the gap.
void reconcile_wire_write(struct reconcile_wire_writer *writer, const struct reconcile_wire_bound *lower,
                          const struct reconcile_wire_range *range);

struct reconcile_wire_reader {
    struct reader reader;
    struct reconcile_wire_bound last;
};

// Reads the message header. Returns false if the message is truncated, too long or of another version.
bool reconcile_wire_open(struct reconcile_wire_reader *reader, struct bytes message,
                         uint64_t *ret_salt) WARN_UNUSED;
bool reconcile_wire_has_more(const struct reconcile_wire_reader *reader);
// Reads the next range. Returns false if it is malformed.
bool reconcile_wire_read(struct reconcile_wire_reader *reader,
                         struct reconcile_wire_range *ret_range) WARN_UNUSED;

#endif
