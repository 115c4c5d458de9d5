// sync.h - makes every node's table, directory, events and authority log the same (anti-entropy).
//
// Fetches news too large for a rumour, and repairs what rumours missed, after the pings have shown that two
// nodes differ: by set reconciliation (crdt/reconcile.h), for little more than what differs. Records whose
// signer is not known here wait until what they rest on has come. Who keeps the ledger of a job is brought up
// to date by replication/anti_entropy.h.
#ifndef NODE_CORE_TRANSPORT_SYNC_H
#define NODE_CORE_TRANSPORT_SYNC_H

#include "gossip/gossip.h"
#include "proto/bytes.h"
#include "proto/ids.h"

struct net;

enum {
    SYNC_WAITING_COUNT_MAX = 512, // records of unknown signers that wait for authority or admissions
    SYNC_ASK_AGAIN_MS = 1000,     // between two questions to one sender
    SYNC_BULK_COUNT = 16,         // new records of the table in one message: more are on their way,
    SYNC_FED_MS = 150,            // and for so long nobody else is to send the same
};

struct sync_waiting {
    struct node_id from;
    struct buffer envelope; // owned
    uint64_t asked_ms;      // when its sender was asked for what it rests on; 0: it was not
    bool is_listed;         // one of a list of members: no news to be told on
};

struct sync {
    struct sync_waiting *waiting; // owned
    size_t waiting_count, waiting_capacity;
    bool is_retrying;      // what waits is being tried again: nothing may be added
    struct node_id feeder; // sends the table in bulk,
    uint64_t fed_ms;       // until then
    uint64_t repair_bytes; // sent since start
};

void sync_deinit(struct sync *sync);

// `node` lastingly has something else than we.
void sync_repair(struct net *net, const struct node_id *node, enum gossip_what what);
// The first node that answered since the start: it is asked for what went round before.
void sync_met_first(struct net *net, const struct node_id *node);
// It has sent SYNC_BULK_COUNT new records at once. `is_news`: others may lack them too.
void sync_fed(struct net *net, const struct node_id *from, bool is_news);
// Asks for what its authority log has beyond ours.
void sync_ask_authority(struct net *net, const struct node_id *node);
// A record is announced that was too large for a rumour: fetch it if it is not here.
void sync_announced(struct net *net, const struct node_id *from, const struct hash *id);

// A record whose signer or invite is not known here: ask the sender for what it rests on, try again then.
void sync_wait(struct net *net, const struct node_id *from, struct bytes envelope);
// One that waited was taken or refused.
void sync_drop_waiting(struct sync *sync, size_t at);
// Nobody trusts this node any more: what waits of it waits in vain.
void sync_forget(struct net *net, const struct node_id *from);

// Is it of the kinds 30-32, which gossip takes and not intake/intake.h?
bool sync_is_about_members(struct bytes envelope);
// Verifies and takes such a record; it waits where its signer is unknown. `from` NULL: it is from the disk.
// `vouched_ms`: how long ago the sender knows the signer to have answered, or GOSSIP_NOT_VOUCHED.
void sync_member_record(struct net *net, struct bytes envelope, const struct node_id *from,
                        uint64_t vouched_ms);

// Messages; false: malformed.
bool sync_wanted(struct net *net, const struct node_id *from, struct bytes body);
bool sync_authority_asked(struct net *net, const struct node_id *from, struct bytes body);
bool sync_reconcile(struct net *net, const struct node_id *from, struct bytes body);
bool sync_members_wanted(struct net *net, const struct node_id *from, struct bytes body);
bool sync_members(struct net *net, const struct node_id *from, struct bytes body);

#endif
