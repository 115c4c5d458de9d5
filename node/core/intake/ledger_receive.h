// ledger_receive.h - ledger records of other nodes come in: verified, learnt from, stored, acknowledged.
//
// A record is acknowledged when it is durable here, so whoever sent it may count on this copy. Where the disk
// keeps nothing, or no job of the record is known, nothing is said, and it is offered again.
#ifndef NODE_CORE_INTAKE_LEDGER_RECEIVE_H
#define NODE_CORE_INTAKE_LEDGER_RECEIVE_H

#include "proto/bytes.h"

struct event_row;
struct intake;
struct node_id;
struct self;

// Verifies a record, which holds many items of one kind, and calls `each` for every item: as the row that
// this disk would tell, valid during the call, so what peers send and what was stored teach in the same way.
// False: not to be believed, or nothing is in it; then `each` was not called.
bool ledger_receive_read(struct self *self, struct bytes envelope,
                         void (*each)(void *context, const struct event_row *row), void *context);

// Messages; false: malformed.
bool ledger_receive(struct intake *intake, const struct node_id *from, struct bytes body);
// Ends that their node holds back for a moment (replication/provisional.h): learnt from, and not stored yet.
bool ledger_receive_provisional(struct intake *intake, const struct node_id *from, struct bytes body);

#endif
