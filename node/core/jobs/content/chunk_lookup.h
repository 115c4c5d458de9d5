// chunk_lookup.h - finds one chunk: on the disk, and then at the nodes that may hold it.
//
// The bytes requested from a node are limited by a window that keeps the queueing delay near CHUNK_DELAY_MS,
// so that probes and claims on the same path are never far behind. On a slow path a chunk thus comes in
// slices. Source: LEDBAT, RFC 6817.
#ifndef NODE_CORE_JOBS_CONTENT_CHUNK_LOOKUP_H
#define NODE_CORE_JOBS_CONTENT_CHUNK_LOOKUP_H

#include "node/core/jobs/content/content_state.h"

enum {
    CHUNK_DELAY_MS = 150,
    CHUNK_WINDOW_COUNT = BOUND(64, 2), // unanswered requests to one node
    CHUNK_ASKED_COUNT_MAX = 16,        // nodes that are asked for one chunk
};

struct chunk_lookup { // zero it and set the first three members; it must not move until `on_done`
    struct content_request
        *request; // borrowed; `whole` is set, and `hint` becomes the last node that has helped
    struct content_ref chunk;
    // Called once, in bounded time. `plain` and `packed` are empty unless `outcome` is CONTENT_FOUND.
    void (*on_done)(struct contents *contents, struct chunk_lookup *lookup, struct bytes plain,
                    struct bytes packed);
    enum content_outcome outcome;
    bool is_damaged; // the local copy

    struct node_id asked[CHUNK_ASKED_COUNT_MAX];
    size_t asked_count;
    struct buffer slices;
    uint64_t number, sent_ms, slice_bytes; // of the request in flight
};

void chunk_lookup_start(struct contents *contents, struct chunk_lookup *lookup);
uint64_t chunk_lookup_window_bytes(const struct contents *contents,
                                   const struct node_id *node); // 0 if unused
// Handles MESSAGE_CHUNK. Returns false if it is malformed.
bool chunk_lookup_on_reply(struct contents *contents, const struct node_id *from, struct bytes body);
void chunk_lookup_deinit(struct contents *contents); // call before the lookups are freed

#endif
