// join_sessions.h - join sessions in progress (join/join_server.h), and queries about invites that can still
// be used.
//
// An invite's use count is derived from the admission records in the node directory, so every node computes
// the same number without extra state.
#ifndef NODE_CORE_FLEET_MEMBERSHIP_JOIN_SESSIONS_H
#define NODE_CORE_FLEET_MEMBERSHIP_JOIN_SESSIONS_H

#include "proto/base/ids.h"
#include "proto/record/signed_envelope.h"

struct directory_record;
struct net;

// State of a node that is joining through this one. It waits until we have written its admission to disk,
// then sends us its public keys.
struct join_session {
    uint64_t link;
    uint64_t ticket;
    struct record_id admission;
    struct node_id node;
    bool is_sent; // the node was sent the fleet's records and its admission
};

struct join_server {
    struct join_session *sessions; // owned
    size_t count, capacity;
};

struct invite_uses {                    // how far an invite has been used
    uint32_t next;                      // the number to give to the next use of the invite
    bool is_spent;                      // other nodes have taken all uses, here or at the token's other peers
    const struct directory_record *own; // an existing admission of the given key, or NULL
    const struct directory_record *last; // the admission that took the last use so far, or NULL
};

void join_sessions_deinit(struct join_server *join_server);
void join_sessions_add(struct net *net, const struct join_session *session);
struct join_session *join_sessions_find(struct net *net, uint64_t link); // NULL if the link has no session
void join_sessions_remove(struct net *net, uint64_t link);               // removes the link's session

// Iterates over the directory records of one kind in id order. Pass NULL to start; returns NULL at the end.
const struct directory_record *join_sessions_next_record(const struct net *net,
                                                         const struct directory_record *last,
                                                         enum envelope_kind kind);
// Iterates over all nodes' invites that have uses left and are neither expired nor revoked. Pass NULL to
// start; returns NULL at the end.
const struct directory_record *join_sessions_next_open(const struct net *net,
                                                       const struct directory_record *last);
// Counts the uses of an invite. `key` is the public key of the joining node.
struct invite_uses join_sessions_count_uses(const struct net *net, const struct record_id *invite,
                                            const struct public_key *key);

#endif
