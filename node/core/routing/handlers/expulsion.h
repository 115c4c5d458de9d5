// expulsion.h - applies the expulsion of a node from the fleet.
//
// The directory (crdt/node_directory.h) records that an operator expelled a node or that the root revoked its
// key. Peers then stop talking to the node, its name becomes free, and its claims and the ownership promises
// made to it are void. Its run results remain as history unless the operator purges them. If the node
// connects, it is sent proof of its expulsion; from then on it starts no runs, sends nothing, and its
// `status` explains what to do.
#ifndef NODE_CORE_ROUTING_HANDLERS_EXPULSION_H
#define NODE_CORE_ROUTING_HANDLERS_EXPULSION_H

struct core;
struct link;
struct node_id;

// Returns true if the link is open to a node whose handshake would now be refused: it was expelled, its
// admission has become void, or it has become a stranger (fleet_is_stranger()).
bool expulsion_bars(const struct core *core, const struct link *link);
// Applies any new expulsions, and closes the links that are barred. Called when the directory has changed.
void expulsion_update(struct core *core);

// Sends an expelled node that has connected the proof of its expulsion, then closes the link.
void expulsion_notify(struct core *core, struct link *link, const struct node_id *id);

#endif
