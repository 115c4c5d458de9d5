// provisional_results.h - replicas' in-memory copies of results that their executor is still coalescing.
//
// A coalesced result (run/coalesce_results.h) is not on any disk yet. If its node died, the next owner would
// consider the run lost and repeat it. So each result is also signed individually and sent to the replicas,
// which keep it in memory until the coalesced range arrives. They write it to disk only if the range may
// never arrive: the node is gone, the job is taken over, or PROVISIONAL_MS has passed.
#ifndef NODE_CORE_REPLICATION_PROVISIONAL_RESULTS_H
#define NODE_CORE_REPLICATION_PROVISIONAL_RESULTS_H

#include "node/core/event.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/record/ledger_records.h"
#include "proto/record/signed_envelope.h"

struct ledger;

enum {
    // How long to wait for the executor's final record, which merges this result with its neighbours
    PROVISIONAL_MS = 20 * 1000,
    PROVISIONAL_COUNT_MAX = 8192, // above this count, the oldest item is written to disk
};

struct provisional_item { // one result or skip record from another node
    enum event_row_kind kind;
    struct hash id;
    struct node_id signer;
    enum ledger_status status;
    struct ledger_occurrence occurrence;
    struct buffer envelope; // owned
    uint64_t until_ms;      // monotonic time at which the item is written to disk
};

struct provisional {
    struct provisional_item *items; // owned, oldest first
    size_t count, capacity;
};

void provisional_deinit(struct provisional *provisional);

// Signs `body`, a list with one item about `job`, and sends it to the job's replicas.
void provisional_send(struct ledger *ledger, enum envelope_kind kind, struct bytes body, const char *job);

// Stores a provisional result or skip record from a peer. The caller has verified its signature.
void provisional_add(struct ledger *ledger, const struct event_row *row);
// Drops the in-memory results that `row` replaces: those for the same due times whose status does not rank
// above the row's. Call when `row` is being stored.
void provisional_forget(struct ledger *ledger, const struct event_row *row);
// Writes the job's provisional items to disk.
void provisional_write_job(struct ledger *ledger, const char *job);
void provisional_tick(struct ledger *ledger); // writes overdue items; call once per second

#endif
