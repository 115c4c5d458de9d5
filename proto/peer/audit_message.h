// audit_message.h - the body of MESSAGE_AUDIT_UPLOAD and MESSAGE_AUDIT_RECEIPT, with which a worker hands the
// records of its clients to a peer's audit log (node/core/requests/ingest/audit_queue.h).
#ifndef PROTO_PEER_AUDIT_MESSAGE_H
#define PROTO_PEER_AUDIT_MESSAGE_H

#include "proto/base/arena.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"

enum { AUDIT_MESSAGE_COUNT_MAX = 64 }; // of each list

struct audit_message {
    const struct bytes *records; // of an upload
    size_t record_count;
    // Of a receipt: the audit_message_id() of each record that the worker may delete, and of each that it
    // must send again later
    const struct hash *released, *held;
    size_t released_count, held_count;
};

struct hash audit_message_id(struct bytes record); // unlike a record id, this needs no key
// Returns 0, or a positive number if the body is malformed. The result points into `arena`.
int audit_message_decode(struct bytes body, struct arena *arena, struct audit_message *ret) WARN_UNUSED;
void audit_message_encode(const struct audit_message *message, struct buffer *out);

#endif
