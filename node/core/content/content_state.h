// content_state.h - the state of the content store, and its way to the disk.
//
//     swarm.h         content of any size, in pieces from several nodes
//     content.h       one piece, such as a payload
//     chunk_lookup.h  one chunk, from the disk or from another node's chunk_server.h
//
// Content belongs to a job. Every chunk is verified, wherever it comes from, and one that was damaged on the
// disk is replaced. node/io/store/chunk_table.h says how long content is kept.
#ifndef NODE_CORE_CONTENT_CONTENT_STATE_H
#define NODE_CORE_CONTENT_CONTENT_STATE_H

#include "node/core/effect.h"
#include "node/core/state/timer_queue.h"
#include "proto/record/content_ref.h"

struct jobs;
struct net;
struct self;

enum content_outcome { // the worst of several is the highest
    CONTENT_FOUND,
    CONTENT_UNREACHABLE, // a node that may hold it is offline or did not answer
    CONTENT_MISSING,     // every such node has said that it does not
    CONTENT_NO_SPACE,
};

struct content_request {
    const char *job;
    struct content_ref ref; // not empty
    struct node_id hint;    // the node to ask first, or zero
    bool asks_only_hint;
    struct hash whole;    // the content of which `ref` is a part, or zero
    struct node_id owner; // the key that has attached it, whose other content may supply chunks; or zero
};

// All arrays are owned, and so is what they point to.
struct contents {
    struct self *self;
    struct net *net;
    struct jobs *jobs;
    struct content_query *queries; // sorted by id
    size_t query_count, query_capacity;
    struct chunk_source **sources; // sorted by node
    size_t source_count, source_capacity;
    struct chunk_client **clients; // sorted by node
    size_t client_count, client_capacity;
    struct content_transfers {
        struct content_transfer **items;
        size_t count, capacity;
    } transfers, storing;  // the latter are borrowed, in the order of their tickets
    struct swarm **swarms; // oldest first
    size_t swarm_count, swarm_capacity;
    struct content_session **sessions;
    size_t session_count, session_capacity;
    struct content_damage { // the last corrupt chunk
        char job[NAME_JOB_SIZE];
        struct node_id node; // which had it
        int64_t at_ms;       // Unix time, or 0
    } damage;
};

// `row` is valid during the call, and NULL if the query has failed.
typedef void content_query_callback(struct contents *contents, void *context, const struct bytes *row);

// Starts a query that returns one list. Callbacks come in the order of the queries.
void content_state_query(struct contents *contents, struct effect_query query,
                         content_query_callback *on_done, void *context);
// Call with the row of a QUERY_CONTENT, and with NULL at its end.
void content_state_on_row(struct contents *contents, uint64_t query, const struct bytes *row);
// Writes EFFECT_WRITE_CONTENT or _COMPLETE, unless the disk is full. An EFFECT_QUERY_CONTENT shows the
// outcome.
void content_state_write(struct contents *contents, enum effect_write_kind kind,
                         const struct content_request *request);
// Returns the first byte of the answer to EFFECT_QUERY_CONTENT.
enum effect_content_state content_state_of(const struct bytes *row);

#endif
