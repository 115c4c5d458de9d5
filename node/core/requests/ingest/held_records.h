// held_records.h - the ledger rows that do not count because of their signer (job/signer_check.h).
//
// A result can overtake the edit or the change of labels that selects its signer. Such rows are kept here and
// judged again, so that their effect does not depend on the order of arrival. `status` names the signers of
// the rows that stay refused. The rows are on disk too, so one that is evicted here is not lost as history.
#ifndef NODE_CORE_REQUESTS_INGEST_HELD_RECORDS_H
#define NODE_CORE_REQUESTS_INGEST_HELD_RECORDS_H

#include "node/core/fleet/state/timer_queue.h"
#include "node/ledger/record_signer.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/base/name_validation.h"

struct jobs;
struct self;

enum {
    HELD_COUNT_MAX = BOUND(1024, 2),
    // Bytes of records; at either limit, the signer with the most gives way
    HELD_SIZE_MAX = BOUND(2 * 1024 * 1024, 4096),
    HELD_KEEP_MS = 24 * 3600 * 1000,
    HELD_REPORT_MS = 10 * 1000, // time for a missing edit to arrive, before `status` reports a row
};

struct held_row {
    struct hash record;
    uint32_t index; // position of the row within its record
    struct node_id signer;
    char job[NAME_JOB_SIZE];
    struct buffer envelope; // owned
    enum signer_verdict verdict;
    uint64_t since_ms, retry_ms; // monotonic times of arrival, and of the next check
    // Loaded from disk, and so reported before the restart; or signed by a node that could not know better
    bool is_unreported;
};

struct held_records {
    struct held_row *items; // owned, oldest first
    size_t count, capacity, size;
    struct timeout timer; // see ledger_apply_recheck()
    uint64_t generation;  // sum of the job table's and the directory's generations at the last check
};

void held_deinit(struct held_records *held);
// Keeps a copy of the row, unless it is held already.
void held_add(struct held_records *held, const struct jobs *jobs, const struct event_row *row,
              enum signer_verdict verdict);
// Removes the rows that count by now, and passes each to `apply`, which must not add rows. Returns the
// monotonic time of the next check, unless the job table or the directory changes before, or UINT64_MAX.
uint64_t held_release(struct held_records *held, const struct jobs *jobs,
                      void (*apply)(void *context, const struct event_row *row), void *context);
// Returns true if `status` should report the row.
bool held_is_reported(const struct held_row *item, const struct self *self);

#endif
