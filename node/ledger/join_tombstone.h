// join_tombstone.h - remembers for which keys a join has run, beyond the end of its history.
//
// A join runs once per key, and a key can get results at any time: later in its window, or from a backfill or
// a retry anywhere upstream. The low-water mark cannot decide that, because it goes by the time of the run
// and not of the key. So each node that sees a join's result stores a tombstone. Tombstones are local, and
// are not replicated.
#ifndef NODE_LEDGER_JOIN_TOMBSTONE_H
#define NODE_LEDGER_JOIN_TOMBSTONE_H

#include "proto/record/ledger_records.h"

struct tombstone {
    const char *job; // borrowed
    uint32_t incarnation;
    struct hash cause;
    int64_t key_ms; // Unix time of the key's root, or of the result if the root has no time
    struct node_id signer;
    uint32_t keep_count; // about this many of the job's newest tombstones stay
};

struct tombstone_answer { // what the disk knows about one key; the times are Unix times, or 0 if there is
                          // none
    bool has_run;
    int64_t oldest_ms, newest_ms; // the range of `key_ms` among the job's tombstones
    int64_t low_water_ms;
};

void tombstone_encode(const struct tombstone *tombstone, struct buffer *out);
// Returns false if the input is malformed. The job's name points into `encoded`.
bool tombstone_decode(struct bytes encoded, struct tombstone *ret);
void tombstone_answer_encode(const struct tombstone_answer *answer, struct buffer *out);
struct tombstone_answer tombstone_answer_decode(struct bytes encoded);

#endif
