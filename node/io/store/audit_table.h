// audit_table.h - the audit log on disk (ledger/audit_entry.h).
//
// It copies the operators' records as they are stored, in the same transaction. Entries leave only by age
// (AUDIT_KEEP_MS), never to make space. Each key has a share of its own, measured in parts of `audit_bytes`,
// and its second-hand entries have another:
//
//   3 parts       `status` warns
//   4 parts       the core refuses the key's work (core/requests/ingest/audit_gate.h)
//   5 parts       and also its pauses, cancellations and deletions
//   6 parts       what the core cannot refuse leaves only a gap
#ifndef NODE_IO_STORE_AUDIT_TABLE_H
#define NODE_IO_STORE_AUDIT_TABLE_H

#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/io/store/database.h"
#include "node/io/store/result_set.h"

// Call before each write. Also performs those of the kinds EFFECT_WRITE_AUDIT*.
int audit_table_on_write(struct database *database, const struct effect_write *write) WARN_UNUSED;
// Returns true if `write` adds an entry of a restricted key that this node has witnessed. `ret_gap` then gets
// the write that can stand in for it, which refers to no other memory.
bool audit_table_is_witnessed(const struct effect_write *write, struct effect_write *ret_gap);
// The records that were stored before the log began are copied in steps, each inside a transaction, for as
// long as `is_audit_behind` is set.
int audit_table_copy(struct database *database) WARN_UNUSED;
int audit_table_resume(struct database *database) WARN_UNUSED;     // sets that flag after opening
int audit_table_copy_again(struct database *database) WARN_UNUSED; // starts over, after a loss of entries
// Sets `has_audit_gaps` and the zeroed `full_keys`.
int audit_table_report(struct database *database, struct event_store_space *space) WARN_UNUSED;
int audit_table_read(struct result_set *set,
                     const struct effect_query *query) WARN_UNUSED; // EFFECT_QUERY_AUDIT*

#endif
