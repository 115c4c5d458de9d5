// content.h - stores, fetches and reads a piece: content of up to CONTENT_PIECE_SIZE_MAX bytes. Of anything
// larger, these functions handle only the manifest at its top.
//
// A piece's manifest is written after its chunks, so its presence says that the piece is complete.
#ifndef NODE_CORE_JOBS_CONTENT_CONTENT_H
#define NODE_CORE_JOBS_CONTENT_CONTENT_H

#include "node/core/jobs/content/content_state.h"

struct job;

struct content_result {
    uint64_t id; // as returned when it was asked for
    struct content_ref ref;
    enum content_outcome outcome;
    // For CONTENT_FOUND, and valid during the call: the first chunk if it is a manifest, and the loaded bytes
    // of a piece
    struct bytes manifest, data;
    uint64_t downloaded_bytes; // from other nodes
    struct node_id node;       // the last node that has helped, or the one that has failed; may be zero
};

// Comes once, in bounded time, and never from within the call that asked for it.
typedef void content_callback(void *context, const struct content_result *result);

void content_init(struct contents *contents, struct net *net, struct jobs *jobs);
void content_deinit(struct contents *contents); // calls no callback

// These store a payload, files that this node has collected, and one chunk. The data is not empty, and is
// durable when the outbox's present ticket is.
struct content_ref content_put(struct contents *contents, const struct job *job, struct bytes data);
struct content_ref content_put_files(struct contents *contents, const struct job *job, struct bytes data);
void content_put_chunk(struct contents *contents, const struct content_request *of, struct bytes chunk);
// Makes a durable local copy. Returns an id, which is not 0.
uint64_t content_fetch(struct contents *contents, const struct content_request *request,
                       content_callback *on_done, void *context);
// Like content_fetch(), but reads the content into memory without storing it.
uint64_t content_load(struct contents *contents, const struct content_request *request,
                      content_callback *on_done, void *context);
void content_settled(struct contents *contents); // call when writes have become durable

#endif
