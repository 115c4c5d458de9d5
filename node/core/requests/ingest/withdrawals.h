// withdrawals.h - an attached worker's side of partial replication: it gives up what has left its view.
//
// The worker takes its home's word for that (workers/view_sync.h), since a peer could always withhold work. A
// withdrawn job behaves as if an edit had excluded this node: nothing starts, a service stops, and a run in
// progress ends normally. The mark is stored, and is lifted when a peer sends a definition of the job again.
// The records are erased once the peers have all of the worker's history. The runner's rollback guard keeps
// its entry.
#ifndef NODE_CORE_REQUESTS_INGEST_WITHDRAWALS_H
#define NODE_CORE_REQUESTS_INGEST_WITHDRAWALS_H

#include "proto/base/ids.h"

struct ingest;

#define WITHDRAWALS_META_PREFIX "withdrawn/" // followed by the job's name; the value is its definition's id

// Handles MESSAGE_VIEW. Returns false if it is malformed.
bool withdrawals_receive(struct ingest *ingest, const struct node_id *from, struct bytes body);
// Notes that a peer has sent the record with this id, which may be known. Returns true if that lifts a mark.
bool withdrawals_lift(struct ingest *ingest, const struct record_id *id);
void withdrawals_load(struct ingest *ingest, struct bytes value);
// Call after the directory has changed: plans the deletion of other workers' records, or lifts all marks if
// this node has become a peer.
void withdrawals_follow_directory(struct ingest *ingest);

#endif
