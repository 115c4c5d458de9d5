// pinned_items.h - SQL conditions for the items of the history that no limit may delete, because work still
// depends on them (core/jobs/replication/jobs_retention.h). PINNED_ITEM() combines the others.
#ifndef NODE_IO_STORE_PINNED_ITEMS_H
#define NODE_IO_STORE_PINNED_ITEMS_H

#include "node/io/store/schema.h"
#include "node/io/store/series.h"

// True if the numbered item `i` is a page of a run record, which lasts as long as the tasks of its nodes.
#define PINNED_IS_RUN_RECORD                                                                                 \
    "(" SCHEMA_IS_RESULT " AND status IN (3, 4) AND EXISTS (SELECT 1 FROM item t WHERE t.cause = i.cause "   \
    "AND t.job = i.job AND NOT " SCHEMA_IS_NUMBERED_TASK " AND t.target != x''))"
static_assert(LEDGER_MISSED == 3 && LEDGER_SKIPPED == 4, "as in PINNED_IS_RUN_RECORD");

// True if item `i` shows that a stored event or run request has been handled. A numbered task does not,
// because the record of its whole run does.
#define PINNED_ANSWERS_CAUSE                                                                                 \
    "(cause IS NOT NULL AND (cause IN (" SCHEMA_CAUSES ") OR " SCHEMA_ANSWERS_DELIVERY                       \
    ") AND (NOT " SCHEMA_IS_NUMBERED_TASK " OR " PINNED_IS_RUN_RECORD "))"

// True if waiting work may depend on item `i`, according to its job's hold. `among` is a condition on
// items `e` that holds for all `i`, and bounds the search. `awaited` is SCHEMA_IS_AWAITED, or a part of it.
#define PINNED_IS_HELD(among, awaited)                                                                       \
    "EXISTS (SELECT 1 FROM hold h WHERE h.job = i.job AND (i.last >= h.since AND (h.holds_all OR i.cause "   \
    "IS NOT NULL) OR "                                                                                       \
    "(i.job, i.last) IN (SELECT e.job, e.last FROM hold h CROSS JOIN item e ON e.job = h.job WHERE " among   \
    " AND " awaited ")))"
// True if deleting item `i` would raise the low-water mark to within a minute of a row of the backlog.
#define PINNED_FOLLOWS_BACKLOG                                                                               \
    "EXISTS (SELECT 1 FROM backlog b WHERE b.job = i.job AND b.stamp <= (i.last + 60000) << 16)"
// True if a stored request is a further round of the run of item `i`. All rounds go together, or the repeated
// tasks would pass for the whole run.
#define PINNED_IS_RETRIED                                                                                    \
    "EXISTS (SELECT 1" SERIES_FROM_ROUNDS                                                                    \
    "run_cause IS iif(i.run_trigger IS NULL, i.cause, i.run_cause) AND job = i.job AND last BETWEEN "        \
    "i.first AND i.last AND cause IN (" SCHEMA_CAUSES "))"
#define PINNED_IS_CAUSED "(" PINNED_ANSWERS_CAUSE " OR " PINNED_IS_RETRIED ")"
#define PINNED_ITEM(among)                                                                                   \
    "(" PINNED_IS_CAUSED " OR " PINNED_IS_HELD(among, SCHEMA_IS_AWAITED) " OR " PINNED_FOLLOWS_BACKLOG ")"

#endif
