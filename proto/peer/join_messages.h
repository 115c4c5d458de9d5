// join_messages.h - the join protocol between a new node with an invite token and the inviting node, over a
// STREAM_JOIN stream.
//
//   new node -> inviter   REQUEST   node key 32 | runner key 32 | name | chosen 1 | token signature 64 |
//                                   node signature 64 | invite id 32 | terms | consent 64 | proof 64
//   inviter -> new node   TERMS     use 4 | time 8: the request must be signed again with these values
//                         RECORDS   a list of envelopes (proto/peer/message.h), repeated as needed
//                         ADMITTED  the admission's record id 32; ends the inviter's reply
//                         REFUSED   an error message for the user
//   new node -> inviter   KEYS      its keys record (kind 0x12), so that the fleet can reach it immediately;
//                                   otherwise the node introduces itself over a stream later
// The first two signatures cover "katydid-join-request-1\0" | stream hash | both keys | name | chosen, so
// they cannot be replayed on another connection. The consent and the proof go into the admission
// (proto/record/admission_proof.h). They cover the terms, which only the inviter knows, so the first request
// has zeros there. The inviter sends new terms if another node has consumed that use meanwhile.
//
// A token names one peer. Another must first show its mandate, on a connection with a throwaway identity:
//   new node -> peer      ASK_MANDATE   the token's invite id 32
//   peer -> new node      MANDATE       a list of the items of enum join_mandate_item
#ifndef PROTO_PEER_JOIN_MESSAGES_H
#define PROTO_PEER_JOIN_MESSAGES_H

#include "proto/base/ids.h"
#include "proto/base/name_validation.h"

enum {
    JOIN_MALFORMED = 1,
};

enum join_type {
    JOIN_REQUEST = 1,
    JOIN_RECORDS,
    JOIN_ADMITTED,
    JOIN_REFUSED,
    JOIN_KEYS,
    JOIN_TERMS,
    JOIN_ASK_MANDATE,
    JOIN_MANDATE,
};

enum join_mandate_item {
    JOIN_MANDATE_OPERATOR_KEY, // signed both invites; the id in the token covers this key
    JOIN_MANDATE_TOKEN_INVITE, // the invite that the token names
    JOIN_MANDATE_PEER_INVITE,  // an invite for the same token that names the peer
    JOIN_MANDATE_NODE_KEY,     // of the peer
    JOIN_MANDATE_KEYS_RECORD,  // binds the peer's transport key
    JOIN_MANDATE_ITEM_COUNT,
};

struct join_terms { // the fields of an admission that the inviter chooses
    uint32_t use;
    int64_t at_ms;
};

struct join_request {
    struct public_key node_key;
    struct public_key runner_key;
    char name[NAME_SIZE];
    bool is_chosen; // the user chose the name explicitly, so the new node may reuse a dead node's name
    struct signature by_token;
    struct signature by_node;
    struct hash invite;
    struct join_terms terms;
    struct signature consent, proof; // copied into the admission, where every node verifies them
};

struct join_terms join_terms_read(struct reader *reader);
void join_terms_encode(const struct join_terms *terms, struct buffer *out);

int join_request_decode(struct bytes body, struct join_request *ret) WARN_UNUSED;
void join_request_encode(const struct join_request *request, struct buffer *out);

// Signs the request with both the token key and the node key.
void join_request_sign(struct join_request *request, struct bytes stream_hash, const struct secret_key *token,
                       const struct secret_key *node);
bool join_request_verify(const struct join_request *request, struct bytes stream_hash,
                         const struct public_key *token) WARN_UNUSED;

#endif
