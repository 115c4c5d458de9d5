// lookup.h - answers questions: finds the items, decodes their records once each, hands out rows.
#ifndef NODE_IO_STORE_LOOKUP_H
#define NODE_IO_STORE_LOOKUP_H

#include "node/io/store/reading.h"

enum {
    LOOKUP_LIMIT_MAX = 10000,                 // due times, segments or lines in one answer
    LOOKUP_STEP_COUNT_MAX = 50 * 1000 * 1000, // of SQLite, to look up what belongs to them: a few seconds
    LOOKUP_ITEM_COUNT_MAX = 256 * 1024,
    LOOKUP_RANGE_COUNT_MAX = 20000, // newest blocks and ranges in which a run is looked for
    LOOKUP_RECENT_MS = 2 * 3600 * 1000,
};

// Everything a node must know at its start; see store_start. Returns what database_run returns.
int lookup_load(struct database *database, int64_t wall_ms, const struct reading_sink *sink) WARN_UNUSED;

// Items come with all others of the same due times, and of their parts (proto/parts.h), which the limit
// does not count. *ret_more: the limit cut the answer.
// STORE_TOO_MUCH: it was given up, and nothing is told.
int lookup_query(struct database *database, const struct effect_query *query, const struct reading_sink *sink,
                 bool *ret_more) WARN_UNUSED;

#endif
