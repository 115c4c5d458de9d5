// join_server.h - join server: admits new machines that present an invite token issued for joining through
// this node.
//
// The client's handshake identifies its invite. If that invite does not name this node, the connection is
// closed without a reply. The holder of a used or expired token gets an error message. Each use of a token is
// written to disk before it is answered, and the same node key gets the same answer again, so a lost reply
// does not use up the token. The joining node submits its public keys before it starts its agent, so that the
// fleet can decrypt its very first packet.
#ifndef NODE_CORE_REQUESTS_JOIN_JOIN_SERVER_H
#define NODE_CORE_REQUESTS_JOIN_JOIN_SERVER_H

#include "proto/base/bytes.h"
#include "proto/transport/encrypted_stream.h"

struct ingest;
struct link;

// join_server_accept() handles the handshake of a joining machine, which identifies its invite.
// join_server_frame() handles each later frame. Both return false if the link must be closed.
bool join_server_accept(struct ingest *ingest, struct link *link, const uint8_t tag[STREAM_TAG_SIZE]);
bool join_server_frame(struct ingest *ingest, struct link *link, uint8_t type, struct bytes body);
// Handles the last message of the handshake, in which the machine names its version.
void join_server_on_hello(const struct ingest *ingest, struct link *link, struct bytes payload);
// Replies to the joining nodes whose admission record is now safely on disk
void join_server_settled(struct ingest *ingest);

#endif
