// ledger_apply.h - applies ledger records (claims, results, skip records and cursors) to the in-memory state
// of jobs.
//
// Records from the disk and from peers take the same path, and the outcome does not depend on their order.
// Under rule 7 (docs/design/protocol.md), an implausible record is stored as history but does not affect
// scheduling. These records are implausible:
// - records whose signer has no say on the job (ledger/record_signer.h);
// - an expelled node's records about future due times;
// - records whose due time (or last due time, if they cover several) is too far ahead of the local clock;
// - claims for times that are not due, on behalf of other nodes, or without an epoch;
// - records beyond the limit on the unfinished attempts that one signer may have for a job.
//
// A malicious member can therefore only invalidate its own records. Only the job's owner may claim future due
// times, and no node may report their results. The owner resolves other nodes' claims for past due times
// (scheduler/schedule.c). An expelled node's records of past due times still prevent reruns unless they are
// purged, but they do not raise the job's epoch or trigger dependent jobs.
#ifndef NODE_CORE_REQUESTS_INGEST_LEDGER_APPLY_H
#define NODE_CORE_REQUESTS_INGEST_LEDGER_APPLY_H

#include "node/core/requests/ingest/late_claims.h"
#include "proto/base/base.h"

struct event_row;
struct ingest;

enum {
    // How far a peer's clock is assumed to be ahead of ours until the offset has been measured
    LEDGER_APPLY_UNMEASURED_MS = 2000,
    // A cursor record for a time more than this far in the past is accepted from the job's owner whatever its
    // epoch
    LEDGER_APPLY_OLD_CURSOR_MS = 3600 * 1000,
    LEDGER_APPLY_PER_SIGNER_MAX =
        2048, // max attempts in memory per job and signer: a full queue plus 10 min at one per second
    LEDGER_APPLY_PER_SIGNER_LOW = 64, // the limit when memory is short
    // Values of jobs.excess_attempts above which the lower limit applies to finished attempts, and to all
    LEDGER_APPLY_MANY_COUNT = BOUND(64 * 1024, 2),
    LEDGER_APPLY_FLOOD_COUNT = 128 * 1024,
};

// Applies a claim, result, skip record or cursor whose signature has been verified. Other rows are ignored.
void ledger_apply_row(struct ingest *ingest, const struct event_row *row);
// Like ledger_apply_row(), for a row that came by anti-entropy or was read back from the disk.
void ledger_apply_late(struct ingest *ingest, const struct event_row *row, enum late_claims_source source);
// Has the held rows (held_records.h) applied once they count. Call after adding one, and when the job table
// or the directory has changed.
void ledger_apply_recheck(struct ingest *ingest);
// Returns true if the row covers due times that cannot have come yet. The node that wrote it had a wrong
// clock and will withdraw the record (state/clock_trust.h), so this node neither applies nor stores it.
bool ledger_apply_is_from_future(const struct ingest *ingest, const struct event_row *row);

#endif
