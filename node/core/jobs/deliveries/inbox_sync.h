// inbox_sync.h - copies a webhook's deliveries to the nodes that need them, and tells those when they are
// settled.
//
// The holders of an INBOX_WEBHOOK are the job's gateways and replicas. Those of an INBOX_BROADCAST also
// include all nodes of the job; an attached worker gets its copies from its home. A gateway sends each new
// delivery at once. For all else, a node offers a partner the ranges that the partner is not known to have,
// and a holder pulls what it lacks. The sets only grow, so messages may be lost or repeated. Source: Almeida,
// Shoker and Baquero, "Delta State Replicated Data Types" (2018).
//
// Only a gateway, or a node that may own the job, is believed that a delivery is settled.
#ifndef NODE_CORE_JOBS_DELIVERIES_INBOX_SYNC_H
#define NODE_CORE_JOBS_DELIVERIES_INBOX_SYNC_H

#include "node/core/jobs/deliveries/inbox.h"

void inbox_sync_deinit(struct inbox_sync *sync);

// Sends the offers and requests that are due.
void inbox_sync_advance(struct inbox *inbox);

// Call when a node has come, gone or restarted, or with NULL when the replicas or nodes of jobs may have
// changed.
void inbox_sync_changed(struct deliveries *deliveries, const struct node_id *node);

// Handles a message of any kind but INBOX_CAUSE.
void inbox_sync_receive(struct inbox *inbox, const struct node_id *from, const struct inbox_message *message);

// Returns true if `record` is a request to the inbox's webhook, signed by a gateway, or by any peer if
// `from` is believed.
bool inbox_sync_verify(const struct inbox *inbox, const struct node_id *from, struct bytes record,
                       struct hash *ret_id);

void inbox_sync_send(struct inbox *inbox, const struct node_id *to,
                     struct inbox_message *message); // fills in the id

// Sends a delivery that has just been written: to all holders if `is_own`, otherwise to this node's workers.
void inbox_sync_push(struct inbox *inbox, struct bytes record, bool is_own);

// Tells a node that the deliveries which it has sent are durable here.
void inbox_sync_confirm(struct inbox *inbox, const struct node_id *to, const struct range_set *ranges);

// Returns true if all replicas that keep up have the range. If `is_overdue`, the others no longer count as
// keeping up.
bool inbox_sync_is_copied(struct inbox *inbox, struct range range, bool is_overdue);

// Returns the first part of `range` that all online holders have, which may be empty.
struct range inbox_sync_shared_part(struct inbox *inbox, struct range range);

// Returns true if a partner may be about to report a delivery from the Unix time `at_ms` as settled, or to
// send one from before `range`.
bool inbox_sync_is_behind(struct inbox *inbox, int64_t at_ms, struct range range);

// Returns a node of version 1.0 that may have to run or accept the webhook's requests, or NULL.
const struct node_id *inbox_sync_find_old_node(struct inbox *inbox);

// Returns true if this node can leave without taking a webhook's deliveries with it.
bool inbox_sync_is_complete(struct deliveries *deliveries);

#endif
