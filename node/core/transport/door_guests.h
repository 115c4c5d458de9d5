// door_guests.h - who stands at the door with a token (intake/door.h), and the invites that are open.
//
// How often an invite was used is counted from the admissions in the directory, so every node finds the same
// number and nothing has to be kept for it.
#ifndef NODE_CORE_TRANSPORT_DOOR_GUESTS_H
#define NODE_CORE_TRANSPORT_DOOR_GUESTS_H

#include "proto/envelope.h"
#include "proto/ids.h"

struct invite;
struct net;

struct door_guest { // admitted: waiting for the disk, then for its keys record
    uint64_t link;
    uint64_t ticket;
    struct record_id admission;
    struct node_id node;
    bool is_told; // everything, and that it is admitted
};

struct door {
    struct door_guest *guests; // owned
    size_t count, capacity;
};

struct door_uses {                       // of an invite
    uint32_t next;                       // the next free use number
    const struct directory_record *own;  // the admission of this very key; NULL: none
    const struct directory_record *last; // the admission that took the last use; NULL: none
};

void door_guests_deinit(struct door *door);
void door_guests_add(struct net *net, const struct door_guest *guest);
struct door_guest *door_guests_find(struct net *net, uint64_t link); // NULL: nobody stands there
void door_guests_gone(struct net *net, uint64_t link);               // nobody stands there any more

// Records of the directory of one kind, in the order of their ids; NULL first, NULL: no more.
const struct directory_record *
door_guests_next_record(const struct net *net, const struct directory_record *last, enum envelope_kind kind);
// Invites, of any node, that have a use left, have not expired and were not taken back; the same way.
const struct directory_record *door_guests_next_open(const struct net *net,
                                                     const struct directory_record *last);
// The record that takes back whatever was invited with the same token; NULL: none does.
const struct directory_record *door_guests_find_withdrawal(const struct net *net,
                                                           const struct invite *invite);
// `key` is that of the node that wants to come in.
struct door_uses door_guests_count_uses(const struct net *net, const struct record_id *invite,
                                        const struct public_key *key);

#endif
