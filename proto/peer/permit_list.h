// permit_list.h - the messages between a node and the owner of a concurrency group
// (node/core/groups/concurrency_groups.h).
//
// Both directions use one layout, following the conventions of proto/peer/message.h. MESSAGE_PERMITS lists
// all permits of the group that a node holds or wants. MESSAGE_PERMITTED is the owner's view of that node's
// permits, and may ask for a fresh list. Each message replaces the previous one, so messages may be lost,
// duplicated or delayed.
#ifndef PROTO_PEER_PERMIT_LIST_H
#define PROTO_PEER_PERMIT_LIST_H

#include "proto/base/ids.h"
#include "proto/base/name.h"

enum { PERMIT_LIST_MALFORMED = 1 };

struct permit_list_item {
    uint64_t id;    // permit id, unique within the node's process
    uint64_t scope; // permits with the same scope share one limit
    int64_t due_ms;
    uint16_t limit;      // 1 to LIMIT_GROUP_COUNT_MAX
    uint16_t held_count; // set by the owner for a waiting permit: permits held in its scope
    uint8_t priority;
    bool is_held;            // the permit is held or, from the owner, granted
    char job[NAME_JOB_SIZE]; // the job; from the owner with a held_count, a job that holds a permit
};

struct permit_list {
    char group[NAME_JOB_SIZE]; // "namespace/name"
    // The node's generation and the list's increasing serial number. The owner echoes those of the last list
    // that it accepted.
    uint64_t generation, serial;
    uint64_t challenge;             // nonce with which the owner requests a fresh list that echoes it, or 0
    struct node_id awaited;         // from the owner: node that must reply before any grant, or zero
    struct permit_list_item *items; // owned
    size_t count;                   // at most LIMIT_PERMIT_COUNT_MAX
};

void permit_list_deinit(struct permit_list *list);
int permit_list_decode(struct bytes body, struct permit_list *ret) WARN_UNUSED;
void permit_list_encode(const struct permit_list *list, struct buffer *out);

#endif
