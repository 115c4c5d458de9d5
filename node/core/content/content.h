// content.h - the content store: keeps the data that records name by hash, and fetches it from other nodes.
//
// Content belongs to a job and consists of chunks (proto/record/content_ref.h). A transfer looks for one
// chunk after the other: on the disk, and then at the nodes that may hold it. Every chunk is verified,
// wherever it comes from, and one that was damaged on the disk is replaced. Knowing a hash is no permission:
// a chunk is served only for its job, to peers, each of which may become a replica, and to the workers that
// run the job. node/io/store/chunk_table.h says how long content is kept.
#ifndef NODE_CORE_CONTENT_CONTENT_H
#define NODE_CORE_CONTENT_CONTENT_H

#include "proto/record/content_ref.h"

struct job;
struct jobs;
struct net;

struct content_transfers {
    struct content_transfer **items; // the array is owned
    size_t count, capacity;
};

struct contents {
    struct self *self;
    struct net *net;
    struct jobs *jobs;
    struct content_transfers transfers; // owned; sorted by id
    struct content_transfers storing;   // those that wait for a ticket, in its order
    struct content_source **sources;    // owned; the nodes that are being asked, sorted by id
    size_t source_count, source_capacity;
    struct content_want *wants; // owned; requests of other nodes that wait for the disk
    size_t want_count, want_capacity;
};

enum content_outcome {
    CONTENT_FOUND,
    CONTENT_MISSING,     // every node that may hold it has said that it does not
    CONTENT_UNREACHABLE, // such a node is offline or did not answer
};

// Callbacks come once, in bounded time, and never from within the call that asked for them.
typedef void content_callback(void *context, const struct content_ref *ref, bool is_stored);
// `data` is complete for CONTENT_FOUND, and valid during the call.
typedef void content_load_callback(void *context, uint64_t id, enum content_outcome outcome,
                                   struct bytes data);

struct content_request {
    const char *job;
    struct content_ref ref; // not empty
    struct node_id hint;    // the node to ask first, or zero
};

void content_init(struct contents *contents, struct net *net, struct jobs *jobs);
void content_deinit(struct contents *contents); // calls no callback

// Stores `data`, which is not empty. It is durable when the outbox's present ticket is.
void content_put(struct contents *contents, const struct job *job, struct bytes data);
// Makes a durable local copy. Fails if the disk is full.
void content_fetch(struct contents *contents, const struct content_request *request,
                   content_callback *on_done, void *context);
// Reads content into memory without storing it. Returns the id that the callback gets, which is not 0.
uint64_t content_load(struct contents *contents, const struct content_request *request,
                      content_load_callback *on_done, void *context);

// These handle MESSAGE_CHUNK_WANT and MESSAGE_CHUNK, and return false if the message is malformed.
bool content_on_want(struct contents *contents, const struct node_id *from, struct bytes body);
bool content_on_chunk(struct contents *contents, const struct node_id *from, struct bytes body);
void content_on_row(struct contents *contents, uint64_t query, struct bytes chunk); // of EFFECT_QUERY_CHUNK
void content_on_rows_done(struct contents *contents, uint64_t query);
void content_settled(struct contents *contents); // call when writes have become durable

#endif
