// ledger_writer.h - collects the claims, results, skip records and cursors to write to the ledger.
//
// Items are collected during one step and signed as one record per kind at its end (run/ledger_flush.h), so
// the cost of a signature and a disk row is per step, not per item. A claim is applied to the attempt table
// when it is written. Results and skip records are applied at once but may be written later
// (run/coalesce_results.h).
#ifndef NODE_CORE_JOBS_REPLICATION_LEDGER_WRITER_H
#define NODE_CORE_JOBS_REPLICATION_LEDGER_WRITER_H

#include "proto/base/arena.h"

#include <stddef.h>

struct job;
struct jobs;
struct ledger;
struct node_id;

struct ledger_writer {
    struct ledger_claim *claims; // owned
    size_t claim_count, claim_capacity;
    struct ledger_result *results; // owned
    size_t result_count, result_capacity;
    struct ledger_skip *skips; // owned
    size_t skip_count, skip_capacity;
    struct ledger_cursor *cursors; // owned
    size_t cursor_count, cursor_capacity;
    struct arena copies; // all that the results and skip records point to
};

void ledger_writer_deinit(struct ledger_writer *writer);
void ledger_writer_clear(struct ledger_writer *writer); // call after all items were signed

void ledger_writer_claim(struct ledger *ledger, struct job *job, const struct ledger_claim *claim);
// The ledger_writer_apply_*() functions update a job's in-memory state from a ledger item that this node or a
// peer wrote. The functions that write an item queue a deep copy of it for signing and replication.
void ledger_writer_apply_result(struct jobs *jobs, struct job *job, const struct ledger_result *result,
                                const struct node_id *signer);
void ledger_writer_write_result(struct ledger *ledger, const struct ledger_result *result);
void ledger_writer_apply_skip(const struct jobs *jobs, struct job *job, const struct ledger_skip *skip);
void ledger_writer_write_skip(struct ledger *ledger, const struct ledger_skip *skip);
// Queues a record that all of the trigger's due times up to `decided_ms` have been claimed or skipped.
void ledger_writer_cursor(struct ledger *ledger, const struct job *job, uint16_t trigger, int64_t decided_ms);

#endif
