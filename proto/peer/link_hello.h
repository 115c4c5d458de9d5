// link_hello.h - the identity that a node presents when it opens a link: the payload of handshake message 3.
//
//     node id 16 | signature 64 | list of records that prove the identity (proto/peer/message.h)
//
// The node key signs "katydid-call-1\0" followed by the handshake hash (proto/transport/encrypted_stream.h),
// so the signature cannot be replayed on another connection. The handshake proves possession of the datagram
// key, and the node's keys record binds the two keys. A record that claims another node's datagram key is
// therefore useless.
#ifndef PROTO_PEER_LINK_HELLO_H
#define PROTO_PEER_LINK_HELLO_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"

enum {
    LINK_HELLO_MALFORMED = 1,
    LINK_HELLO_HEAD_SIZE = NODE_ID_SIZE + SIGNATURE_SIZE,
};

struct link_hello {
    struct node_id id;
    struct signature signature;
    struct bytes records; // the records that prove the node's identity; points into the payload
};

void link_hello_encode(const struct link_hello *hello, struct buffer *out);
int link_hello_decode(struct bytes payload, struct link_hello *ret) WARN_UNUSED;

void link_hello_sign(struct link_hello *hello, struct bytes stream_hash, const struct secret_key *node);
bool link_hello_verify(const struct link_hello *hello, struct bytes stream_hash,
                       const struct public_key *node) WARN_UNUSED;

#endif
