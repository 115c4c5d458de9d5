// resource_demand.h - checks a job's resource and node requirements before its definition is signed.
//
// A job is rejected if it needs more resources than any eligible node has, or more nodes than match. Each
// node counts with the capacity that it last reported, even while it is offline. If no eligible node has
// reported a capacity, the job is accepted, because a suitable node may join later.
#ifndef NODE_CLI_VALIDATE_RESOURCE_DEMAND_H
#define NODE_CLI_VALIDATE_RESOURCE_DEMAND_H

#include "node/cli/client/session.h"

struct demand_nodes { // cache of the fleet's nodes; starts zeroed, filled on first use
    struct control_member
        *members; // owned; only node, name, self, is_worker, features, labels and capacity are set
    size_t count, capacity;
    struct arena arena; // memory that `members` points into
    bool is_loaded;
    bool omits_worker_advice;     // the agent gives it when a single job is saved
    char last_unknown[NAME_SIZE]; // last unknown node name that was warned about, to avoid repeats
};

// Checks the job's requirements against the fleet's nodes and returns a command_status. The error message
// names the node that comes closest. The session must be open for signing.
int demand_check(struct session *session, const struct definition *definition) WARN_UNUSED;
// Like demand_check(), but reuses the node list in `nodes` when many jobs are checked.
int demand_check_among(struct session *session, const struct definition *definition,
                       struct demand_nodes *nodes) WARN_UNUSED;

// Makes all triggers of an edit of `before` new, with a notice, if a peer or a worker of the job is too old
// to keep their identities.
int demand_fit_triggers(struct session *session, struct definition *definition,
                        const struct definition *before) WARN_UNUSED;
// The same, but reuses the node list in `nodes`.
int demand_fit_triggers_among(struct session *session, struct definition *definition,
                              const struct definition *before, struct demand_nodes *nodes) WARN_UNUSED;
// Prints a notice if every node that the job selects is offline. If there are `targets`, only those count.
void demand_notice_offline(struct client *client, const struct definition *definition,
                           const struct node_id *targets, size_t target_count);

// Fetches the node list from the agent, unless `nodes` is already filled.
int demand_nodes_load(struct client *client, struct demand_nodes *nodes) WARN_UNUSED;
void demand_nodes_deinit(struct demand_nodes *nodes);
// Returns true if the job may run on this node, judging by the node's name and labels and by the nodes that
// the signer is allowed to use. Ignores capacity.
bool demand_may_run(const struct signer *signer, const struct definition *definition,
                    const struct control_member *member);

#endif
