// schema.h - the database schema.
//
// PRAGMA user_version holds the schema version. A new or older database goes through the migration steps in
// schema.c. Each step is one transaction that also sets the version, so a crash repeats it from its start.
// A database of an unknown version is rejected and left unchanged.
//
// A redo log that an older version left is applied after the last step, by this version's row_writer.h. A
// step must therefore keep the row of `state`, and redo_entry.h must go on decoding the entries of older
// versions.
//
// The tables hold:
//     record      signed authority, node, job and custom-event records
//     ledger      signed ledger records (0x40-0x45)
//     item        searchable columns of each claim, result or skip record in a ledger record
//     incomplete  ledger records that lost items here after a clock jump; other nodes may still have them
//     pruned      for each job, how far its history has been deleted
//     omitted     for each job, how far a peer left its history out
//     tombstone   the keys for which joins have run
//     cursor      how far each trigger has been scheduled, according to each signer's latest records
//     segment     index from a run's output segments to ledger records
//     event_log   the event log, shown by `katydid why`
//     backlog     runs that are due and wait for their claim
//     delivery    the backlog's webhook requests and stream lines, until their runs have ended
//     settled     the ranges of deliveries that have left that table
//     delivery_id the ids by which senders name their recent requests, and the hashes of signed ones
//     hold        how much of a job's history its waiting retries need
//     chunk       pieces of payloads, files and bulk output, with loose_pack
//     content     attached and collected files, with content_use and content_share
//     audit       copies of the operators' records for `katydid history`, with audit_share and audit_gap
//     meta        small key-value pairs
//     state       one row: what the redo log needs, deletions for lack of space, and the last repair
#ifndef NODE_IO_STORE_SCHEMA_H
#define NODE_IO_STORE_SCHEMA_H

#include "proto/base/base.h"

// The ids of records and runs are hashes, so in a plain index each new one would change a different page, and
// a large database would write 5 kB for it. Their indexes therefore have 32 partitions, of which one takes
// the next 16,384 ledger rows (Graefe, "Sorting and Indexing with Partitioned B-Trees", 2003), and hold only
// a prefix.
#define SCHEMA_PARTITION(row)     "((" row " >> 14) & 31)"
#define SCHEMA_PREFIX(id)         "substr(" id ", 1, 4)"
#define SCHEMA_INDEX_KEY(row, id) SCHEMA_PARTITION(row) ", " SCHEMA_PREFIX(id)
#define SCHEMA_ANY_PARTITION(row)                                                                            \
    SCHEMA_PARTITION(row)                                                                                    \
    " IN (0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, "    \
    "26, 27, 28, 29, 30, 31)"
// The unary plus keeps SQLite from substituting the value into the indexed expression.
#define SCHEMA_SAME_ID(id, value) SCHEMA_PREFIX(id) " = " SCHEMA_PREFIX(value) " AND +" id " = " value " "

// Selects the row of the ledger record with id ?1. The index does not enforce that there is only one.
#define SCHEMA_FIND_LEDGER                                                                                   \
    "SELECT row FROM ledger INDEXED BY ledger_id WHERE " SCHEMA_ANY_PARTITION("row") " AND " SCHEMA_SAME_ID( \
        "id", "?1")
// FROM and WHERE clauses for the rows of one run in `table`, which is "item" or "segment".
#define SCHEMA_RUN_INDEX(table) " FROM " table " INDEXED BY " table "_run WHERE run IS NOT NULL AND "
#define SCHEMA_OF_RUN(table, run)                                                                            \
    SCHEMA_RUN_INDEX(table) SCHEMA_ANY_PARTITION("ledger") " AND " SCHEMA_SAME_ID("run", run)
// An expression for `column` of an item that meets `condition` and has the run of the outer row `other`, or
// NULL. That row's own partition is searched first, because it nearly always has the item.
#define SCHEMA_FROM_SAME_RUN(column, other, condition)                                                       \
    "COALESCE((SELECT " column SCHEMA_RUN_INDEX("item")                                                      \
        SCHEMA_PARTITION("ledger") " = " SCHEMA_PARTITION(other ".ledger") " AND " SCHEMA_SAME_ID(           \
            "run", other ".run") "AND " condition                                                            \
                                 "), (SELECT " column SCHEMA_OF_RUN("item", other ".run") "AND " condition   \
                                                                                          "))"
// The job of segment `s`, or NULL if its run has been deleted.
#define SCHEMA_JOB_OF_SEGMENT SCHEMA_FROM_SAME_RUN("job", "s", "TRUE")

struct database;

size_t schema_version(void);
bool schema_can_migrate(int64_t version); // true for the current version and the released ones before it

// Migrates an empty or older database to version `target`. Returns 0, STORE_OTHER_VERSION or an error of
// database_run.
int schema_migrate(struct database *database, int64_t target) WARN_UNUSED;

// Notes how far release 1.0.0 has pruned, which also deleted the runs of valid events and run requests.
#define SCHEMA_MARK_UNPINNED                                                                                 \
    "INSERT OR REPLACE INTO meta SELECT 'unpinned', CAST(last AS BLOB) FROM pruned ORDER BY last DESC "      \
    "LIMIT 1;"

// Conditions on an item, whose `kind` is an enum envelope_kind and whose `status` is an enum ledger_status.
// The numbers are literals, because SQLite uses a partial index only if a query repeats its condition.
#define SCHEMA_IS_CLAIM        "kind = 64"
#define SCHEMA_IS_NO_CLAIM     "kind <> 64"
#define SCHEMA_IS_RESULT       "kind = 66"
#define SCHEMA_IS_SKIP         "kind = 67"
#define SCHEMA_IS_OF_RUN       "kind IN (64, 66)" // a claim or a result
#define SCHEMA_IS_OK           "status = 9"
#define SCHEMA_HAS_ENDED       "status > 0"
#define SCHEMA_HAS_KNOWN_END   "status NOT IN (0, 5)"         // neither open nor lost
#define SCHEMA_IS_UNSUCCESSFUL "status BETWEEN 1 AND 8"       // as in the index item_failed
#define SCHEMA_IS_PROBLEM      "status IN (1, 2, 3, 5, 7, 8)" // LEDGER_IS_PROBLEM

// True if the item is of a shard or of a task of a batch, whose target is zero but for the last four bytes.
#define SCHEMA_IS_NUMBERED_TASK "(substr(target, 1, 8) IS zeroblob(8))"

// As in the index item_chain. Of numbered items, only the pages of a run record are needed.
#define SCHEMA_IS_OF_CHAIN "root <> 0 AND (NOT " SCHEMA_IS_NUMBERED_TASK " OR kind = 66 AND status IN (3, 4))"
// True if the column `job` has the name of a transient job (proto/record/transient_job.h).
#define SCHEMA_IS_TRANSIENT "substr(job, -19) GLOB '.????????.tmp[0-9][0-9][0-9][0-9][0-9][0-9]'"

// Selects the ids of the stored run requests and events.
#define SCHEMA_CAUSES "SELECT id FROM record WHERE kind IN (35, 80)"

// Deletes the cursor records that have been superseded. The kind is tested as in the index ledger_cursor.
#define SCHEMA_DROP_OLD_CURSORS                                                                              \
    "DELETE FROM ledger WHERE kind = 68 AND row NOT IN (SELECT ledger FROM cursor)"

// True if item `i` shows that a stored delivery has been handled.
#define SCHEMA_ANSWERS_DELIVERY "EXISTS (SELECT 1 FROM delivery d WHERE d.cause = i.cause AND NOT d.is_done)"

// True if waiting work depends on item `e` of the job with the hold `h`: as a failure that may be retried, or
// as the result that an unfinished downstream run has to show.
#define SCHEMA_AWAITS_RETRY "e.last >= h.since AND e." SCHEMA_IS_UNSUCCESSFUL
#define SCHEMA_IS_AWAITED                                                                                    \
    "(" SCHEMA_AWAITS_RETRY " OR instr(h.records, (SELECT id FROM ledger WHERE row = e.ledger)))"

#endif
