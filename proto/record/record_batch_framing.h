// record_batch_framing.h - a batch of signed records, encoded as {length u32 | envelope}*.
//
// A joining node stores the records it receives in this form. Nothing is verified here except the lengths,
// against LIMIT_RECORD_SIZE_MAX.
#ifndef PROTO_RECORD_RECORD_BATCH_FRAMING_H
#define PROTO_RECORD_RECORD_BATCH_FRAMING_H

#include "proto/base/bytes.h"
#include "proto/base/limits.h"

void record_batch_add(struct buffer *batch, struct bytes envelope);

// Reads the next envelope from a reader over a batch. Returns false at the end of the batch, or if a length
// is invalid, in which case reader->failed is set.
bool record_batch_next(struct reader *reader, struct bytes *ret_envelope) WARN_UNUSED;

#endif
