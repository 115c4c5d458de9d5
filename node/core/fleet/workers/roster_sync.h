// roster_sync.h - carries the rosters of gossip/roster.h between peers, and verifies the records in them.
#ifndef NODE_CORE_FLEET_WORKERS_ROSTER_SYNC_H
#define NODE_CORE_FLEET_WORKERS_ROSTER_SYNC_H

#include "proto/base/ids.h"

struct net;

void roster_sync_report(struct net *net); // sends the changes of this peer's roster to all live peers
// Asks `peer` for the page of its list that follows the id `after`, which is zero for the first.
void roster_sync_request(struct net *net, const struct node_id *peer, const struct node_id *after);
// Handles MESSAGE_ROSTER. Returns false if it is malformed.
bool roster_sync_receive(struct net *net, const struct node_id *from, struct bytes body);

#endif
