// queues.h - the run queues of nodes at one moment, as the agent has gathered them.
//
// Nothing here is said on stderr: whoever asks knows whether a missing answer matters.
#ifndef NODE_CLI_AGENT_QUEUES_H
#define NODE_CLI_AGENT_QUEUES_H

#include "node/cli/agent/client.h"
#include "node/cli/output/document.h"

enum { QUEUES_LIMIT_MAX = 1000 }; // turns of one node in an answer

struct queues_node {
    struct control_queue queue;
    size_t turn_index, turn_count; // its first runs, among `turns`
};

struct queues {
    struct queues_node *nodes; // owned, by name
    size_t node_count, node_capacity;
    struct control_turn *turns; // owned; of a node those that have begun, then the others in their order
    size_t turn_count, turn_capacity;
    struct arena arena; // what both point into
};

// Sends a CONTROL_QUEUE and fills zeroed `queues`. False: not even a part was answered; client->end says why.
bool queues_ask(struct client *client, const struct control_request *request, struct queues *queues);
void queues_deinit(struct queues *queues);

// To add to an answer that `asked` has just had, and which stays valid: the turns of `job` ("": of any) on
// `nodes` (NULL: on all). Who is not alive or did not give that answer is not asked, so nobody is waited for
// twice. What cannot be had is left out.
void queues_ask_beside(const struct client *asked, const char *job, const char *const *nodes,
                       size_t node_count, struct queues *queues);

const struct queues_node *queues_find_node(const struct queues *queues, const char *name);
const struct control_turn *queues_find_run(const struct queues *queues, const char *node,
                                           const struct run_id *run);
// How many runs of the node are not among the turns.
uint64_t queues_count_more(const struct queues_node *node);

// What `queue --json` prints; `end` is the last reply of the answer.
json_t *queues_document(const struct queues *queues, const struct control_reply *end);

#endif
