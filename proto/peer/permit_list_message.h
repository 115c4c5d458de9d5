// permit_list_message.h - the messages between a node and the owner of a concurrency group
// (node/core/jobs/groups/concurrency_groups.h).
//
// Both directions use one layout, following the conventions of proto/peer/message.h. MESSAGE_PERMITS lists
// all permits of the group that a node holds or wants. MESSAGE_PERMITTED is the owner's view of that node's
// permits, and may ask for a fresh list. Each message replaces the previous one, so messages may be lost,
// duplicated or delayed.
#ifndef PROTO_PEER_PERMIT_LIST_MESSAGE_H
#define PROTO_PEER_PERMIT_LIST_MESSAGE_H

#include "proto/base/ids.h"
#include "proto/base/name_validation.h"

enum { PERMIT_LIST_MALFORMED = 1 };

struct permit_list_item {
    uint64_t id;    // permit id, unique within the node's process
    uint64_t scope; // permits with the same scope share one limit
    int64_t due_ms;
    uint16_t limit; // 1 to LIMIT_GROUP_COUNT_MAX
    // Set in the group owner's reply if this permit is not yet granted, or its limit is exceeded: the number
    // of permits in use that count against the same limit
    uint16_t held_count;
    uint8_t priority;
    bool is_held; // in a node's list: it holds the permit; in the group owner's reply: granted
    // The job that the permit is for; in the group owner's reply with a non-zero held_count, a job that is
    // using a permit
    char job[NAME_JOB_SIZE];
};

struct permit_list {
    char group[NAME_JOB_SIZE]; // "namespace/name"
    // These two numbers tell which of a node's permit lists is newer: `generation` increases when the node
    // restarts, and `serial` with each list. In its reply, the group's owner echoes those of the last list
    // that it accepted.
    uint64_t generation, serial;
    // If not 0, a nonce with which the group's owner asks for a fresh list; the node echoes it in that list
    uint64_t challenge;
    // In the group owner's reply: a node that the owner must hear from before it grants any permit, or zero
    struct node_id awaited;
    struct permit_list_item *items; // owned
    size_t count;                   // at most LIMIT_PERMIT_COUNT_MAX
};

void permit_list_deinit(struct permit_list *list);
int permit_list_decode(struct bytes body, struct permit_list *ret) WARN_UNUSED;
void permit_list_encode(const struct permit_list *list, struct buffer *out);

#endif
