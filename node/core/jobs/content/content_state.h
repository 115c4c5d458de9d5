// content_state.h - the state of the content store, and its way to the disk.
//
//     file_keeper.h   which files this node needs
//     swarm.h         content of any size, in pieces from several nodes
//     content.h       one piece, such as a payload
//     chunk_lookup.h  one chunk, from the disk or from another node's chunk_server.h
//
// Content belongs to a job. Every chunk is verified, wherever it comes from, and one that was damaged on the
// disk is replaced. node/io/store/chunk_table.h says how long content is kept.
#ifndef NODE_CORE_JOBS_CONTENT_CONTENT_STATE_H
#define NODE_CORE_JOBS_CONTENT_CONTENT_STATE_H

#include "node/core/effect.h"
#include "node/core/fleet/state/timer_queue.h"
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
    bool trusts_disk; // for a load whose reader verifies the data, and asks again without this if it is
                      // damaged

    struct hash whole;    // the files of which `ref` is a part, or zero for a payload
    struct hash former;   // the upload that a reservation takes over, what a pin leaves pinned, or zero
    bool is_payload;      // set by content.c, which then fills in `whole`
    struct node_id owner; // the key that has attached it, whose other content may supply chunks; or zero
    uint32_t guest;       // the user id, if only a guest on the control socket has asked for it; otherwise 0
    bool is_upload;       // see struct effect_write
};

struct content_in_use { // hashes
    struct buffer by_node, by_guests;
};

// All arrays are owned, and so is what they point to.
struct contents {
    struct self *self;
    struct net *net;
    struct jobs *jobs;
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
    struct keeper *keeper;          // see file_keeper.h; NULL until a job has files
    struct handover *handover;      // see file_handover.h, or NULL
    struct data_problems *problems; // see data_problems.h, or NULL
};

// `row` is valid during the call, and NULL if the query has failed.
typedef void content_query_callback(struct contents *contents, void *context, const struct bytes *row);

// Starts a query that returns one list.
void content_state_query(struct contents *contents, struct effect_query query,
                         content_query_callback *on_done, void *context);
// Reserves space for files. `on_done` gets the answer to an EFFECT_QUERY_CONTENT, and must call this again if
// content_state_is_deferred().
void content_state_reserve(struct contents *contents, const struct content_request *request,
                           content_query_callback *on_done, void *context);
bool content_state_is_deferred(const struct contents *contents, const struct bytes *row);
// Writes one of the EFFECT_WRITE_CONTENT kinds, unless the disk is full.
void content_state_write(struct contents *contents, enum effect_write_kind kind,
                         const struct content_request *request);
// Returns true if this node runs the job, and its conditions name a link. Even as a replica, the node then
// downloads only while they hold.
bool content_state_obeys_conditions(struct jobs *jobs, const char *name);
// Returns the first byte of the answer to EFFECT_QUERY_CONTENT. Deferred content is absent.
enum effect_content_state content_state_of(const struct bytes *row);

#endif
