// decoded_record.h - a decoded signed ledger record, shared by the rows of all its items.
//
// The store thread creates it and the event loop releases it, so the reference count is atomic.
#ifndef NODE_IO_STORE_DECODED_RECORD_H
#define NODE_IO_STORE_DECODED_RECORD_H

#include <stdatomic.h>

#include "node/ledger/row_accessors.h"
#include "proto/record/signed_envelope.h"

struct decoded_record {
    atomic_uint ref_count;
    struct arena arena;
    struct buffer memory; // the encoded envelope
    struct envelope envelope;
    struct hash id;
    struct row_list items;
    size_t first_index; // position of the first of `items` in the record
    bool is_partial;    // the record has further items
};

// Decodes a record and returns it with one reference, or NULL if it is not a valid ledger record. Always
// takes ownership of `envelope`.
struct decoded_record *decoded_record_new(struct buffer *envelope, const struct hash *id) WARN_UNUSED;
// The same, but may leave out the items before position `first` and after `last`. One record can serve
// hundreds of jobs, which are queried one by one.
struct decoded_record *decoded_record_new_part(struct buffer *envelope, const struct hash *id, size_t first,
                                               size_t last) WARN_UNUSED;
struct decoded_record *decoded_record_hold(struct decoded_record *record);
void decoded_record_release(struct decoded_record *record); // accepts NULL

// Fills in the row for the item at position `index` of the record. The row is valid as long as the record.
void decoded_record_row(const struct decoded_record *record, size_t index, struct event_row *ret_row);

#endif
