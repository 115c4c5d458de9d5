// parcel.h - a batch of signed records, encoded as {length u32 | envelope}*.
//
// A joining node stores the records it receives in this form. Nothing is verified here except the lengths,
// against LIMIT_RECORD_SIZE_MAX.
#ifndef PROTO_PARCEL_H
#define PROTO_PARCEL_H

#include "proto/bytes.h"
#include "proto/limits.h"

void parcel_add(struct buffer *parcel, struct bytes envelope);

// Walks from reader = reader_of(parcel) on. False at the end, and where a length does not fit what is left
// or is out of bounds: then reader.failed is set.
bool parcel_next(struct reader *reader, struct bytes *ret_envelope) WARN_UNUSED;

#endif
