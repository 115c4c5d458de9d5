// roster.h - how peers know which attached workers are online.
//
// An attached worker takes no part in SWIM. It names one peer, its home, in its alive record and pings that
// peer once per interval (gossip/home_peer.h). The workers that a peer hears from are its roster. A peer
// reports changes of its roster to the other peers in batches, and its pings and acks carry a digest of the
// roster, so that a peer which has missed a report asks for the whole list.
//
// A worker is online while it is on the roster of a live peer. Otherwise it has a lease, which is long enough
// to move to another peer, and is dead when that ends. Only the worker's signature moves it, so the order in
// which the reports of two peers arrive does not matter.
//
// A command for all workers keeps the peers busy for seconds. If each worker then probed harder, the probes
// alone would keep them busy. So peers grant their workers *patience*, a time that grows with their number:
// workers wait that much longer for an ack or a refutation, and peers for a heartbeat or a move.
//
// Source: node leases in Kubernetes (KEP-589); Gray and Cheriton, "Leases" (SOSP 1989).
#ifndef GOSSIP_ROSTER_H
#define GOSSIP_ROSTER_H

#include "proto/peer/gossip_packet.h"
#include "proto/peer/roster_message.h"

struct address;
struct gossip;
struct members_node;

struct roster_worker {
    struct node_id peer; // on whose roster the worker is, or zero
    uint64_t mark;       // its part of that roster's digest
    uint64_t lease_end_ms;
    struct packet_fingerprint
        view;            // digest of the records that it should hold, or zero; see roster_set_view()
    int32_t clock_s;     // its clock minus its home's, by its own word; for display only
    uint8_t free_slots;  // as last reported; the member's own field is an estimate
    bool is_queued;      // in `roster.changes`
    bool has_new_record; // the next report must carry its alive record
};

struct roster_peer {
    uint64_t digest;     // sum of the marks of the workers that are known to be on its roster
    uint64_t request_ms; // when to ask for its list if the digests still differ, or 0 if they are equal
    uint64_t backoff_ms;
    bool is_listed; // its list has arrived since it last came online
};

struct roster {
    size_t enrolled_count;   // attached workers in the node directory
    struct node_id *changes; // owned; workers of this node to report
    size_t change_count, change_capacity;
    uint64_t report_ms;    // earliest time of the next batch
    uint64_t late_ms;      // when this process last ran late, so that heartbeats may be waiting unread
    uint64_t rumor_serial; // of the newest rumor that was considered for this node's workers
};

// --- for the caller of gossip.h ---

bool roster_is_own(const struct gossip *gossip, const struct members_node *node); // on this node's roster
// Returns the patience that this peer grants, or that this worker was granted: 0 for up to 8 workers, 2.4 s
// for 100 and 6.5 s for 10,000. A lease grows by as much, so a patient worker still renews it in time.
uint64_t roster_patience_ms(const struct gossip *gossip);
// Sets the digest that the worker's heartbeats are answered with. Returns true if it replaces a different
// one.
bool roster_set_view(struct gossip *gossip, const struct node_id *id, const struct packet_fingerprint *view);
// After GOSSIP_ROSTER_CHANGED, pops the next entry to report. Its record is valid until the member changes.
bool roster_next_change(struct gossip *gossip, struct roster_entry *ret_entry);
// Describes `node` for this node's whole list. Returns false if it does not belong there.
bool roster_describe(const struct gossip *gossip, const struct members_node *node,
                     struct roster_entry *ret_entry);
// Applies a batch or a page from the peer `from`. The caller has already verified and added the entries'
// records.
void roster_apply(struct gossip *gossip, const struct node_id *from, const struct roster_message *message);

// --- for gossip/ ---

void roster_on_heartbeat(struct gossip *gossip, struct members_node *node, bool over_stream);
void roster_read_clock(struct gossip *gossip, struct members_node *node, struct bytes items); // of its ping
// Call after an attached worker's record or state was changed elsewhere, or its role.
void roster_on_change(struct gossip *gossip, struct members_node *node);
void roster_remove(struct gossip *gossip, struct members_node *node);      // members_remove() for any worker
void roster_on_timer(struct gossip *gossip, struct members_node *node);    // may free the member
void roster_on_estimate(struct gossip *gossip, struct members_node *node); // its free slots were estimated
// Compares the digest among the items of a peer's ping or ack.
void roster_compare(struct gossip *gossip, struct members_node *peer, struct bytes items);
void roster_follow_peers(struct gossip *gossip); // call after members have changed
void roster_on_gap(struct gossip *gossip);       // this process was suspended
void roster_ping(struct gossip *gossip, struct members_node *node,
                 const struct address *at);      // `at` may be NULL
void roster_contact_dead(struct gossip *gossip); // once per interval, for workers that cannot find this node
// Returns true while a node that has just started may not yet know which workers are online.
bool roster_is_awaited(const struct gossip *gossip);
void roster_tick(struct gossip *gossip);
uint64_t roster_deadline_ms(const struct roster *roster);

#endif
