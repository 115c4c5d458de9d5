// join_verify.h - verifies the records that a joining node receives, trusting only its invite token.
//
// The token names the fleet, one entry of its authority log and the inviting node's datagram key. Everything
// else must follow from signatures: the genesis record matches the fleet id, the log is signed by the root
// key and contains that entry, the invite is signed by an operator with the right to invite, and the
// admission is signed by the inviting node and names our key. Records about other nodes that cannot be
// validated are dropped. Nothing is written to disk until all checks pass.
#ifndef NODE_CLI_SETUP_JOIN_VERIFY_H
#define NODE_CLI_SETUP_JOIN_VERIFY_H

#include "crdt/node_directory.h"
#include "proto/peer/invite_token.h"

enum {
    JOIN_VERIFY_MALFORMED = 1, // the records are unreadable or too many
    JOIN_VERIFY_OTHER_FLEET,   // the genesis record is missing or belongs to another fleet
    JOIN_VERIFY_BAD_LOG,       // an authority log entry is not signed by the root key
    JOIN_VERIFY_OLD_LOG,       // the authority log lacks the entry that the invite token refers to
    JOIN_VERIFY_FORGED,        // a node or member record has an invalid signature
    // The record that admits this node is not signed by the inviting node given in the token
    JOIN_VERIFY_OTHER_INVITER,
    // The record that admits this node refers to a different invite than our token
    JOIN_VERIFY_NOT_OUR_INVITE,
    JOIN_VERIFY_NOT_ADMITTED, // the record that admits this node is invalid or is for another key
};

enum {
    JOIN_VERIFY_RECORD_COUNT_MAX = LIMIT_AUTHORITY_REVOKE_COUNT_MAX + 4096,
};

struct join_verify_claim {
    const struct token *token;
    struct public_key node_key;
    struct record_id admission; // id of our admission record, according to the inviting node
    struct bytes records;       // a record batch (proto/record/record_batch_framing.h); borrowed until deinit
};

struct join_verify {
    struct authority_log log;
    struct directory directory;
    const struct directory_node *self; // this node's entry in `directory`
    // Owned array of the records in which other nodes announce themselves; they point into the received data
    struct bytes *members;
    size_t member_count;
};

// Verifies the received records. Returns 0 or a JOIN_VERIFY_* error. Call join_verify_deinit() in both cases.
int join_verify_init(struct join_verify *verify, const struct join_verify_claim *claim) WARN_UNUSED;
void join_verify_deinit(struct join_verify *verify); // safe on a zeroed struct

// Verifies a peer's mandate (proto/peer/join_messages.h). If the key that issued `token` also issued it for
// that peer, puts the peer's invite and transport key into `token` and returns true.
bool join_verify_mandate(struct bytes mandate, struct token *token) WARN_UNUSED;

const char *join_verify_outcome_text(int outcome);

#endif
