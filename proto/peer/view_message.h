// view_message.h - the body of MESSAGE_VIEW, which a peer sends to an attached worker
// (node/core/fleet/workers/view_sync.h).
#ifndef PROTO_PEER_VIEW_MESSAGE_H
#define PROTO_PEER_VIEW_MESSAGE_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"

enum view_message_kind { // unknown kinds are ignored
    VIEW_WITHDRAW = 1,   // `subject` is the id of the worker's node record on which the view was based
    VIEW_MEMBER,         // `subject` is the cause of a member trigger
};

struct view_message { // a decoded one points into the body
    enum view_message_kind kind;
    struct hash subject;
    const struct hash *ids; // VIEW_WITHDRAW: the records to delete; at most MESSAGE_LIST_MAX
    size_t id_count;
    struct bytes change; // VIEW_MEMBER: that of another worker, in LEDGER_MEMBER_CHANGE_SIZE bytes
};

// Returns false if the body is malformed.
bool view_message_decode(struct bytes body, struct view_message *ret) WARN_UNUSED;
void view_message_encode(const struct view_message *message, struct buffer *out);

#endif
