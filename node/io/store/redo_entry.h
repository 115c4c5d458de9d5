// redo_entry.h - the encoding of a write in the redo log. A change to it needs a new schema version.
//
// `is_foreign` is left out: a logged record has passed its signer's quota, and a replay must not drop it.
#ifndef NODE_IO_STORE_REDO_ENTRY_H
#define NODE_IO_STORE_REDO_ENTRY_H

#include "node/core/effect.h"

// Appends the write to `out`. Returns false, and appends nothing, for the rare kinds that are never logged.
bool redo_entry_encode(const struct effect_write *write, struct buffer *out) WARN_UNUSED;
// Reads the next write, which points into the reader's input. Returns false if the input is malformed.
bool redo_entry_decode(struct reader *reader, struct effect_write *ret_write) WARN_UNUSED;

// Each batch of writes begins with the Unix time of its arrival, except in a log of 1.1 or older.
void redo_entry_encode_time(int64_t wall_ms, struct buffer *out);
// Reads that time if it comes next. Otherwise returns false, and consumes nothing.
bool redo_entry_decode_time(struct reader *reader, int64_t *ret_wall_ms);

#endif
