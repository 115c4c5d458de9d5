// ledger_apply.h - applies ledger records (claims, results, skip records and cursors) to the in-memory state
// of jobs.
//
// Records from the disk and from peers take the same path, and the outcome does not depend on their order.
// Rule 7: a record that cannot be true now is stored as history but not applied. That covers:
// - an expelled node's records about the future;
// - due times too far ahead of this clock (for a range, its last one);
// - claims for times that are not due, on behalf of other nodes, or without an epoch;
// - more attempts from one signer than a job can have.
//
// So a malicious member only invalidates its own records. Only the job's owner may claim future due times,
// and no node may report their results. The owner resolves other nodes' claims for past due times
// (scheduler/schedule.c). An expelled node's past records still prevent reruns unless purged, but they set no
// epoch and trigger no dependent job.
#ifndef NODE_CORE_INGEST_LEDGER_APPLY_H
#define NODE_CORE_INGEST_LEDGER_APPLY_H

#include <stdbool.h>

struct event_row;
struct ingest;

enum {
    // How far a peer's clock is assumed to be ahead of ours until the offset has been measured
    LEDGER_APPLY_UNMEASURED_MS = 2000,
    LEDGER_APPLY_OLD_CURSOR_MS = 3600 * 1000, // the epoch of a cursor older than this is not checked
    LEDGER_APPLY_PER_SIGNER_MAX =
        2048, // limit on one signer's attempts of a job in memory: a full queue plus 10 min at one per second
    // lower limit per job and signer, used once all jobs together have LEDGER_APPLY_MANY_COUNT attempts
    LEDGER_APPLY_PER_SIGNER_LOW = 64,
    // Number of attempts, over all jobs, above which LEDGER_APPLY_PER_SIGNER_LOW applies
    LEDGER_APPLY_MANY_COUNT = 64 * 1024,
};

// Applies a claim, result, skip record or cursor whose signature has been verified. Other rows are ignored.
void ledger_apply_row(struct ingest *ingest, const struct event_row *row);
// Returns true if the row covers due times that cannot have come yet. Its writer had a wrong clock and will
// undo it (clock/clock_trust.h), so the row is neither applied nor stored.
bool ledger_apply_is_from_future(const struct ingest *ingest, const struct event_row *row);

#endif
