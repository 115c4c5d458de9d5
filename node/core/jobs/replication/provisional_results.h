// provisional_results.h - a replica's in-memory copies of results that the executing node has not yet written
// to disk.
//
// The node that runs a high-frequency job buffers its results, to merge consecutive ones into a single record
// (run/coalesce_results.h). If that node died meanwhile, the job's next owner would consider those runs lost
// and repeat them. So each result is also signed individually and sent to the replicas, which keep this
// provisional copy in memory until the merged record arrives. They write the copy to disk only if the merged
// record may never arrive: the node is offline, the job is taken over, or PROVISIONAL_MS has passed.
#ifndef NODE_CORE_JOBS_REPLICATION_PROVISIONAL_RESULTS_H
#define NODE_CORE_JOBS_REPLICATION_PROVISIONAL_RESULTS_H

#include "node/core/event.h"
#include "node/core/fleet/state/timer_queue.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/record/ledger_records.h"
#include "proto/record/signed_envelope.h"

struct ledger;

enum {
    // How long a replica keeps a result in memory while it waits for the executing node's final record, in
    // which consecutive results are merged.
    PROVISIONAL_MS = 20 * 1000,
    PROVISIONAL_COUNT_MAX = BOUND(8192, 2), // above this count, the oldest item is written to disk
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
    struct timeout timer;
};

void provisional_deinit(struct provisional *provisional);

// Sends the job's replicas a signed copy of a result or skip record that this node is still buffering. `body`
// is an encoded list with that one item.
void provisional_send(struct ledger *ledger, enum envelope_kind kind, struct bytes body, const char *job);

// Stores a provisional result or skip record from a peer. The caller has verified its signature.
void provisional_add(struct ledger *ledger, const struct event_row *row);
// Drops the in-memory copies of results that the final record in `row` replaces. A copy is replaced if `row`
// covers its due time with a status of equal or higher precedence. Call when `row` is being stored.
void provisional_forget(struct ledger *ledger, const struct event_row *row);
// Writes to disk all results and skip records of the job that this node keeps in memory for other nodes.
void provisional_write_job(struct ledger *ledger, const char *job);
// Has the items of offline nodes written within a second. Call when a node may have gone offline.
void provisional_recheck(struct ledger *ledger);

#endif
