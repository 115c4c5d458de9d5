// catch_up_turns.h - the receiving side of a replica's catch-up: peers take turns to send missing records.
//
// After an absence, several peers offer the same records at the same time (anti_entropy.h). This node serves
// one OFFER at a time, in order of arrival. A turn lasts until the peer has sent its batch:
//
//   OFFER --> waiting --> looked up on disk --> MISSING sent --> CATCH_UP ... --> empty CATCH_UP: next turn
//
// The store answers a query after all earlier writes, so the next lookup finds the previous batch. Each
// record is therefore transferred once, and at most one batch is in flight however many peers have records.
// The disk sets the pace, and takeovers, probes and live records never queue behind more than that batch.
//
// Each peer has at most one waiting offer. A peer that does not send its batch loses its turn after
// CATCH_UP_TURN_MS; its records are still accepted if they arrive later.
#ifndef NODE_CORE_JOBS_REPLICATION_CATCH_UP_TURNS_H
#define NODE_CORE_JOBS_REPLICATION_CATCH_UP_TURNS_H

#include "node/core/fleet/state/timer_queue.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"

struct ledger;

enum {
    CATCH_UP_TURN_MS = 2000,
    CATCH_UP_QUIET_MS = 3000, // a catch-up counts as over when no records have arrived for this long
};

struct catch_up_offer {
    struct node_id from;
    uint64_t number;   // the peer's number for the offer
    struct buffer ids; // owned
};

struct catch_up {
    struct catch_up_offer *offers; // owned; waiting, oldest first
    size_t count, capacity;
    struct node_id sender; // the peer whose turn it is, if `query` is set or `timer` runs
    uint64_t number;       // number of the offer being served
    uint64_t query;        // id of the disk lookup in progress, or 0
    struct timeout timer;  // ends the wait for the batch
    uint64_t quiet_ms;     // monotonic time from which the catch-up counts as over
};

void catch_up_deinit(struct catch_up *catch_up);

// Handles MESSAGE_OFFER. Returns false if it is malformed.
bool catch_up_on_offer(struct ledger *ledger, const struct node_id *from, struct bytes body);
// Notes a MESSAGE_CATCH_UP with `count` records. Call after queueing their disk writes.
void catch_up_received(struct ledger *ledger, const struct node_id *from, size_t count);
// Returns true while missing records are arriving. The history on disk may then have claims whose results are
// still to come.
bool catch_up_is_running(const struct ledger *ledger);

#endif
