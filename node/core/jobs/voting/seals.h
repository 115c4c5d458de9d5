// seals.h - changes of the voter list (rule 10).
//
// A node votes only under the newest list that it knows. Its seal says so, with the latest date that it may
// have voted on. Once a majority of a list has sealed, that list can start nothing dated after their seals. A
// new list refuses all dates up to there, its floor, so no votes need to be transferred.
#ifndef NODE_CORE_JOBS_VOTING_SEALS_H
#define NODE_CORE_JOBS_VOTING_SEALS_H

#include "crdt/voter_list.h"
#include "proto/peer/vote_messages.h"

struct seals_item {
    struct node_id node;
    bool has_answered;
    struct vote_seal seal;
};

struct seals {                // the nodes whose seals can matter, and their answers
    struct seals_item *items; // owned
    size_t count, capacity;
};

void seals_deinit(struct seals *seals);
// Returns a digest of the current list and of all others, on any branch of the log.
struct hash seals_digest(const struct authority_log *log);
// Stores a seal for the current digest. It is ignored unless seals_find_floor() has listed the node.
void seals_add(struct seals *seals, const struct node_id *from, const struct vote_seal *seal);
// Computes the floor of the current list. Returns false if seals are missing, and adds the nodes to ask.
bool seals_find_floor(struct seals *seals, const struct authority_log *log, int64_t *ret_floor_ms);

#endif
