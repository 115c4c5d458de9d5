// view_sync.h - a peer's side of keeping its workers' views current (worker_view.h).
//
// After a change the peer computes the digest of each view again, and starts a set reconciliation
// (transport/table_sync.h) with the workers whose digest has changed. Heartbeats compare the same digests, so
// a worker repairs whatever was lost. A reconciliation also brings what the worker holds beyond its view: its
// own events, or a job that no longer selects it. Once such a record is on the peer's disk, the peer
// withdraws it (ingest/withdrawals.h). The worker is thus never sent the definition that excludes it.
#ifndef NODE_CORE_FLEET_WORKERS_VIEW_SYNC_H
#define NODE_CORE_FLEET_WORKERS_VIEW_SYNC_H

#include "node/core/fleet/state/timer_queue.h"
#include "proto/base/ids.h"

struct envelope;
struct net;

struct view_sync {
    struct timeout timer;
    struct node_id cursor; // the last worker of the pass in progress, or zero
    uint64_t generation;   // views_generation() when that pass began
    uint64_t pause_end_ms;
    struct view_upload *uploads; // owned, oldest first
    size_t upload_count, upload_capacity;
    struct timeout upload_timer;
};

void view_sync_deinit(struct view_sync *sync);
void view_sync_on_change(struct net *net); // the table, the directory or the events have changed
void view_sync_on_member(struct net *net, const struct node_id *id); // the node may have just attached here
// Notes that an attached worker has sent a record that is valid, or was. `ticket` is its write, or 0 if it
// was known.
void view_sync_on_upload(struct net *net, const struct node_id *from, const struct envelope *envelope,
                         const struct record_id *id, uint64_t ticket);

// Sends a VIEW_MEMBER with this `body` to the workers of this peer that have a trigger for the change of
// `id`.
void view_sync_send_member(struct net *net, const struct node_id *id, uint8_t change, struct bytes body);

#endif
