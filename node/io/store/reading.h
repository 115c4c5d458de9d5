// reading.h - one answer in the making: the items found so far, then their rows.
#ifndef NODE_IO_STORE_READING_H
#define NODE_IO_STORE_READING_H

#include "node/io/store/database.h"
#include "node/io/store/packet.h"

struct reading_sink {
    // `packet` is what the row points into, NULL when it points into memory that lives for the call.
    // False: stop, nobody listens any more.
    bool (*take)(void *context, const struct event_row *row, struct packet *packet);
    void *context;
};

struct reading_reference { // of one item
    int64_t ledger;
    int64_t position;
};

struct reading {
    struct database *database;
    const struct reading_sink *sink;
    struct reading_reference *references; // owned
    size_t count;
    size_t capacity;
    uint64_t step_count; // see LOOKUP_STEP_COUNT_MAX
    bool is_ordered;     // keep the order of finding; else they go in the order they were stored
    bool stopped;        // the sink listens no more
};

// Fills `out` with the envelope of a record that is stored packed, and has this size. False: it is damaged.
bool reading_unpack(struct bytes packed, size_t size, struct buffer *out);

// Runs a statement whose rows begin with (ledger, position).
int reading_gather(struct reading *reading, sqlite3_stmt *statement) WARN_UNUSED;
void reading_emit(struct reading *reading, const struct event_row *row, struct packet *packet);
// Where `outcome` is 0 it hands out the rows of what was gathered: each item once, each record decoded once.
// Frees that in any case, and returns what came of it.
int reading_finish(struct reading *reading, int outcome) WARN_UNUSED;

#endif
