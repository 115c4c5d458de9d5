// permit_list.h - what a node and the owner of a group say to each other (node/core/group/groups.h).
//
// Both ways it is one layout, as in proto/message.h. MESSAGE_PERMITS is all that a node holds and wants of
// the group; MESSAGE_PERMITTED is what the owner has in its book of that node, and perhaps a question. Each
// replaces the one before it, so any may be lost, repeated or late.
#ifndef PROTO_PERMIT_LIST_H
#define PROTO_PERMIT_LIST_H

#include "proto/ids.h"
#include "proto/name.h"

enum { PERMIT_LIST_MALFORMED = 1 };

struct permit_list_item {
    uint64_t id;    // as its process counts them
    uint64_t scope; // those with the same one count together
    int64_t due_ms;
    uint16_t limit;      // 1 to LIMIT_GROUP_COUNT_MAX
    uint16_t held_count; // from the owner, of one that waits: how many of its scope are held
    uint8_t priority;
    bool is_held;            // from the owner: or granted
    char job[NAME_JOB_ROOM]; // from the owner, with a held_count: one that holds
};

struct permit_list {
    char group[NAME_JOB_ROOM]; // "namespace/name"
    // Of the node's process, and of its list: later ones have higher serials. From the owner: the last it
    // took.
    uint64_t generation, serial;
    uint64_t question;              // the owner wants a list that is made after this and names it; 0: none
    struct node_id awaited;         // from the owner: it grants nothing until this one answers; zero: nobody
    struct permit_list_item *items; // owned
    size_t count;                   // at most LIMIT_PERMIT_COUNT_MAX
};

void permit_list_deinit(struct permit_list *list);
int permit_list_decode(struct bytes body, struct permit_list *ret) WARN_UNUSED;
void permit_list_encode(const struct permit_list *list, struct buffer *out);

#endif
