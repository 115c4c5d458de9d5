// peer_query.h - sends history and status queries to peers, and answers theirs.
//
// A client's query goes to the local disk and to every node that may know more. Rows come back as signed
// records, so they are as trustworthy as local ones. Nodes that time out are reported to the client. Replies
// are handled by api/peer_reply.h.
#ifndef NODE_CORE_REQUESTS_QUERY_PEER_QUERY_H
#define NODE_CORE_REQUESTS_QUERY_PEER_QUERY_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/base/name_validation.h"
#include "proto/peer/message.h"

struct answer;
struct effect_query;
struct frame;
struct ingest;
struct job;

enum {
    PEER_QUERY_LATEST_COUNT = BOUND(256, 2),       // maximum jobs per reply message
    PEER_QUERY_HELD_SIZE = BOUND(48 * 1024, 1024), // bytes of records buffered per reply message
    PEER_QUERY_LONG_MS = 60 * 1000,                // time for a reply that keeps arriving
    PEER_QUERY_OF_NODE_MAX = 2, // concurrent queries served per peer; further ones are queued
};

struct peer_query_incoming { // a peer's query that is being answered from the local disk
    struct node_id from;
    uint64_t number; // the requester's query id
    uint64_t query;
    bool is_barrier; // see MESSAGE_QUERY_CAUSE
    char job[NAME_JOB_SIZE];
    struct bytes *held; // owned, including contents; records buffered for the next reply message
    size_t held_count, held_capacity;
    struct buffer claims;              // owned; those in `held` that match the query (message_reply.counts)
    struct message_log_entry *entries; // owned, including texts; event-log entries for the next reply
    size_t entry_count, entry_capacity;
    size_t held_size;             // total bytes in `held` and `entries`
    struct node_id signer;        // of the latest record
    struct hash last;             // id of the last buffered record; avoids buffering a record twice
    struct answer_live_run *live; // owned; the runs that were in progress during the query
    size_t live_count;
    bool wants_executors; // see targets_refer()
};

void peer_query_deinit(struct ingest *ingest);

// Assigns a query id and sends the query to the local disk and, unless the request is local, to the nodes
// that may know more (query/query_targets.h). Like the next functions, counts the replies to expect in
// answer->waiting.
void peer_query_fleet(struct ingest *ingest, struct answer *answer, struct effect_query *query);
// Call when the disk has answered, as the peers may be asked only then. The job name must still be valid.
void peer_query_disk_done(struct ingest *ingest, struct answer *answer);
// Like peer_query_fleet(), but leaves out the local disk, so there may be no reply to wait for.
void peer_query_others(struct ingest *ingest, struct answer *answer, struct effect_query *query);
// Asks the nodes that own the jobs for the latest result of answer->job, or of all jobs if none is given. If
// answer->failed is set, asks only for failures.
void peer_query_latest(struct ingest *ingest, struct answer *answer);
// Sends a STATUS, QUEUE or PREFLIGHT query about answer->job to `nodes`, or to all peers if `count` is 0.
void peer_query_state(struct ingest *ingest, struct answer *answer, struct message_query message,
                      const struct node_id *nodes, size_t count);

// Like peer_query_fleet(), but asks only `node`, which may be the local one, and keeps the request's lists of
// live runs and unreachable nodes. Returns false if the node is offline or may not be asked.
bool peer_query_node(struct ingest *ingest, struct answer *answer, struct effect_query *query,
                     const struct node_id *node);

// Handles a query (`type` is MESSAGE_QUERY_*) from another node. Returns false if it is malformed.
bool peer_query_received(struct ingest *ingest, const struct node_id *from, enum message_type type,
                         struct bytes body);
// Returns true if PEER_QUERY_OF_NODE_MAX queries of that peer are already being served.
bool peer_query_is_busy(const struct ingest *ingest, const struct node_id *from);
// Forwards the result of the local runner's preflight check (whether a job could run here) to the node that
// asked for it.
void peer_query_preflight_done(struct ingest *ingest, const struct frame *frame);

// Returns true if this node may query others about the job `name` ("" for all jobs). A worker may only if the
// job is pinned to it, and otherwise answers from its own disk.
bool peer_query_may_ask(const struct ingest *ingest, const char *name);

#endif
