// join_client.h - client side of the join protocol: a state machine without I/O that talks to the inviting
// node.
//
//   handshake -- message 2, from the key in the token --> request sent -- ADMITTED or REFUSED --> done
//
// The received records are not trusted until join_verify.h has verified them. The request is signed with both
// the token's key and the new node's key, and both signatures cover the handshake hash of this connection
// (proto/peer/join_messages.h).
#ifndef NODE_CLI_SETUP_JOIN_CLIENT_H
#define NODE_CLI_SETUP_JOIN_CLIENT_H

#include "node/runner/disk/agent_keys.h"
#include "proto/peer/invite_token.h"
#include "proto/peer/join_messages.h"
#include "proto/transport/encrypted_stream.h"

enum {
    JOIN_CLIENT_ADMITTED = 1,
    JOIN_CLIENT_REFUSED,   // the inviting node refused the join; `refusal` holds its reason
    JOIN_CLIENT_IMPOSTOR,  // the peer's key is not the one in the token
    JOIN_CLIENT_BROKEN,    // the encrypted stream failed; see `stream_outcome`
    JOIN_CLIENT_MALFORMED, // malformed reply, or more than JOIN_CLIENT_BYTES_MAX of records
    JOIN_CLIENT_MANDATE,   // with `asks_mandate`: `records` holds the reply, which is not verified yet
};

// Limit on received records; enough for a full authority log and some node records
enum { JOIN_CLIENT_BYTES_MAX = 48 * 1024 * 1024 };

struct join_client_options {
    const struct token *token;     // borrowed
    const struct agent_keys *keys; // borrowed
    struct public_key runner_key;
    const char *name;          // name of the joining node, already validated; borrowed
    bool is_chosen;            // true if the user chose the name explicitly
    bool asks_mandate;         // ask any node for its mandate instead of joining; pass throwaway `keys`
    struct dh_secret one_time; // random ephemeral key for this connection
};

struct join_client {
    struct join_client_options options;
    struct stream stream;
    size_t request_count;
    int outcome;           // one of JOIN_CLIENT_*, or 0 while the join is in progress
    int stream_outcome;    // the stream's error, if `outcome` is JOIN_CLIENT_BROKEN
    struct buffer records; // owned; the received records (proto/record/record_batch_framing.h)
    // After JOIN_CLIENT_ADMITTED, the id of the record that admits this node; not verified yet
    struct record_id admission;
    char refusal[LIMIT_TEXT_SIZE_MAX + 1];
};

void join_client_init(struct join_client *client, const struct join_client_options *options);
void join_client_deinit(struct join_client *client); // safe on a zeroed struct

// Processes bytes received from the inviting node. Returns 0 while the join is in progress, and the final
// outcome from then on.
int join_client_receive(struct join_client *client, struct bytes bytes);
// Returns the buffer of bytes to send. The caller removes what it has sent from the front.
struct buffer *join_client_output(struct join_client *client);

// Sends the signed record with this node's public keys, so that the fleet knows the node before its agent
// starts. Call it after JOIN_CLIENT_ADMITTED.
void join_client_send_keys(struct join_client *client, struct bytes envelope);

#endif
