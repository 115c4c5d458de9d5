// ledger_receive.h - receives ledger records from peers: verifies, applies, stores and acknowledges them.
//
// A record is acknowledged once it is durable here, so the sender can rely on this replica. If the disk has
// failed, or none of the record's jobs is known, no acknowledgement is sent and the sender offers the record
// again.
#ifndef NODE_CORE_REQUESTS_INGEST_LEDGER_RECEIVE_H
#define NODE_CORE_REQUESTS_INGEST_LEDGER_RECEIVE_H

#include "proto/base/bytes.h"

struct event_row;
struct ingest;
struct node_id;
struct self;

// Verifies a record and calls `each` for every item in it. Items are passed as rows, valid during the call,
// so that received and stored records share one code path. Returns false, without calling `each`, if the
// record is invalid or empty.
bool ledger_receive_read(struct self *self, struct bytes envelope,
                         void (*each)(void *context, const struct event_row *row), void *context);

// Returns false, and notes the refusal, if a worker signed the record and any item is not about its own
// tasks. The whole record is refused, since stored items would count towards the other job's retention
// limits.
bool ledger_receive_screen(struct ingest *ingest, const struct node_id *from, struct bytes record);

// Handles MESSAGE_STORE, in which a peer sends ledger records for this node to store. Returns false if the
// message is malformed.
bool ledger_receive(struct ingest *ingest, const struct node_id *from, struct bytes body);
// Handles MESSAGE_CATCH_UP: like ledger_receive(), but for old records that this node was missing.
bool ledger_receive_catch_up(struct ingest *ingest, const struct node_id *from, struct bytes body);
// Handles a message with run results that the sending node has not written to its disk yet
// (replication/provisional_results.h). This node applies them in memory but does not store them. Returns
// false if the message is malformed.
bool ledger_receive_provisional(struct ingest *ingest, const struct node_id *from, struct bytes body);

#endif
