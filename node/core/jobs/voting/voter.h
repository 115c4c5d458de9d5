// voter.h - this node as a voter for at-most-once jobs (rules 9 and 10).
//
// A voter gives its vote on a task to one value, durably before it answers. It votes for a later attempt only
// after the runner of each earlier one has revealed its failure receipt. Any two majorities share a voter, so
// a task starts again only after a failure. Unlike in Paxos, no higher ballot can take a vote back, because
// the proposer is not trusted.
//
// vote_store.h keeps the votes, vote_recovery.h covers restored disks, and seals.h covers changes of the
// list. vote_round.h is the executor's side.
#ifndef NODE_CORE_JOBS_VOTING_VOTER_H
#define NODE_CORE_JOBS_VOTING_VOTER_H

#include "node/core/jobs/voting/seals.h"
#include "node/core/jobs/voting/vote_recovery.h"

struct jobs;

enum {
    // Replies that wait for the disk; further requests get an abstention
    VOTER_REPLY_COUNT_MAX = BOUND(4096, 16),
    // After a pre-vote, other nodes get an abstention for this long, so that contenders rarely split the
    // votes
    VOTER_RESERVE_MS = 500,
    VOTER_RESERVE_COUNT_MAX = BOUND(512, 2),
};

struct voter {
    struct self *self;
    struct fleet *fleet;
    struct net *net;
    struct jobs *jobs;
    uint64_t log_generation; // of the authority log when the next two fields were computed
    struct voter_list list;
    struct hash lists;       // seals_digest()
    struct vote_floor floor; // applies if its digest equals `lists`
    struct seals seals;
    struct timeout seals_timer; // for the next request for seals
    struct vote_store store;
    struct vote_recovery recovery;
    struct voter_reservation *reservations; // owned, oldest first
    size_t reservation_count, reservation_capacity;
    struct voter_reply *replies; // owned, oldest first
    size_t reply_count, reply_capacity;
};

void voter_init(struct voter *voter, struct net *net, struct jobs *jobs);
void voter_deinit(struct voter *voter);
// Restores a row of the meta table whose key starts with VOTE_STORE_META_PREFIX.
void voter_load(struct voter *voter, const char *key, struct bytes value);
// Follows the authority log, sends durable replies and announces the voter's state. Call after every event.
void voter_tick(struct voter *voter);
// Handles any message of vote_messages.h except MESSAGE_VOTE. Returns false if it is malformed.
bool voter_receive(struct voter *voter, const struct node_id *from, enum message_type type,
                   struct bytes body);
// Sends a request to a voter, which may be this node.
void voter_ask(struct voter *voter, const struct node_id *to, const struct vote_request *request);
// Takes the body of a MESSAGE_VOTE from this node to itself, which the caller frees. Returns false if none is
// ready.
bool voter_pop_own_reply(struct voter *voter, struct buffer *ret_body);

#endif
