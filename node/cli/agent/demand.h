// demand.h - a job that demands more than any of its nodes has is refused before it is signed; so is one
// for more nodes than match, or that rolls over more than it can.
//
// A node counts by the capacity it told last, also while it is away. A job for which no node has told any is
// taken, like every job whose node may come later.
#ifndef NODE_CLI_AGENT_DEMAND_H
#define NODE_CLI_AGENT_DEMAND_H

#include "node/cli/agent/session.h"

struct demand_nodes { // zeroed at first; the agent is asked when the first job needs it, and once
    struct control_member *members; // owned: name, self, labels and capacity
    size_t count, capacity;
    struct arena arena; // what they point into
    bool is_asked;
    char stranger[NAME_ROOM]; // the last of which it was said that it is no member
};

// A command_status; a refusal names the nearest node on stderr. The session is one that signs.
int demand_check(struct session *session, const struct definition *definition) WARN_UNUSED;
// The same, for one of many.
int demand_check_among(struct session *session, const struct definition *definition,
                       struct demand_nodes *nodes) WARN_UNUSED;

int demand_nodes_ask(struct client *client, struct demand_nodes *nodes) WARN_UNUSED; // unless that was done
void demand_nodes_deinit(struct demand_nodes *nodes);
// By its name and labels, and the scope of the signer; what it has does not count.
bool demand_may_run(const struct signer *signer, const struct definition *definition,
                    const struct control_member *member);

#endif
