// query_window.h - sends queries to peers without needing a link to each of them at once.
//
// A query for a few nodes, or for a node to which a link is open, is sent at once. The others wait in arrival
// order until fewer than QUERY_WINDOW_COUNT of their kind are unanswered. Their links are closed again after
// the reply, unless this node has few links or has used them for something else meanwhile. A peer's timeout
// starts when its query is sent.
#ifndef NODE_CORE_REQUESTS_QUERY_QUERY_WINDOW_H
#define NODE_CORE_REQUESTS_QUERY_QUERY_WINDOW_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/peer/message.h"

struct answer;
struct answer_peer;
struct ingest;

enum {
    QUERY_WINDOW_COUNT = BOUND(32, 2),
    QUERY_WINDOW_EXEMPT_COUNT = BOUND(4, 1), // a request may await this many replies without using the window
    // The window stops at this many dials, which outlast a query's timeout
    QUERY_WINDOW_DIAL_COUNT_MAX = BOUND(64, 4),
    QUERY_WINDOW_KEPT_COUNT = BOUND(64, 2), // with at most this many links, they stay open for the next query
    QUERY_WINDOW_WAIT_MS = 20 * 1000, // a node that could not be asked in this time counts as unreachable
    QUERY_WINDOW_CHECK_MS = 500,      // how often the link of an unanswered query is checked
};

// Sends or queues the query for the node, and counts it in answer->waiting. The result is valid until the
// list of queried peers changes.
struct answer_peer *query_window_add(struct ingest *ingest, struct answer *answer, const struct node_id *node,
                                     const struct message_query *query);
void query_window_advance(struct ingest *ingest); // sends the queued queries for which there is room
// Removes the queried peer at index `at`, and releases its link.
void query_window_remove(struct ingest *ingest, size_t at);
// Sends the query, and notes in `peer` which link carried it.
void query_window_send(struct ingest *ingest, struct answer_peer *peer);
// Returns the id of the open link that is used for the node, or 0 if there is none.
uint64_t query_window_link(const struct ingest *ingest, const struct node_id *node);

#endif
