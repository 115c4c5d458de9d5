// queues.h - fetches a snapshot of the nodes' run queues from the agent.
//
// These functions print no errors. The caller decides whether a missing reply matters.
#ifndef NODE_CLI_CLIENT_QUEUES_H
#define NODE_CLI_CLIENT_QUEUES_H

#include "node/cli/client/client.h"
#include "node/cli/output/result.h"

enum { QUEUES_LIMIT_MAX = 1000 }; // maximum number of queue entries per node in a reply

struct queues_node {
    struct control_queue queue;
    size_t first, count; // position of this node's entries in `entries`
};

struct queues {
    struct queues_node *nodes; // owned; sorted by name
    size_t node_count, node_capacity;
    // Owned; all queue entries, grouped by node: started runs first, then waiting runs in queue order.
    struct control_queue_entry *entries;
    size_t entry_count, entry_capacity;
    struct arena arena; // memory that `nodes` and `entries` point into
};

// Sends a CONTROL_QUEUE request and fills in the zeroed `queues`. Returns false if not even a partial result
// arrived; client->end then holds the reason.
bool queues_fetch(struct client *client, const struct control_request *request, struct queues *queues);
void queues_deinit(struct queues *queues);

// Fetches the queue entries of `job` ("" for all jobs) on `nodes` (NULL for all nodes), to supplement the
// response that the client `origin` has just received. Uses a separate connection, so that response stays
// valid. Skips nodes that are offline or did not reply to the earlier query, to avoid a second timeout.
// Errors are ignored.
void queues_fetch_extra(const struct client *origin, const char *job, const char *const *nodes,
                        size_t node_count, struct queues *queues);
// Prints a notice and returns true if a run of `job` ("" for any) waits for a repair.
bool queues_notice_obstacle(const struct client *origin, const char *job);

const struct queues_node *queues_find_node(const struct queues *queues, const char *name);
const struct control_queue_entry *queues_find_run(const struct queues *queues, const char *node,
                                                  const struct run_id *run);
// Returns how many of the node's runs were left out of the fetched entries.
uint64_t queues_count_more(const struct queues_node *node);

// Builds the output of `queue --json`. `end` is the final reply of the response.
json_t *queues_document(const struct queues *queues, const struct control_reply *end);

#endif
