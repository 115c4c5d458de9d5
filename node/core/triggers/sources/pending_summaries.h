// pending_summaries.h - the runs of per-node jobs that a downstream job waits for and that have no summary
// yet.
//
// A runner can neither read the results of thousands of nodes nor prove that none is missing. A downstream
// job is therefore triggered by one signed summary of the run, which reconcile/run_summaries.c writes. This
// list says which runs to look at, and when. It is rebuilt from the recent records on disk after a restart.
#ifndef NODE_CORE_TRIGGERS_SOURCES_PENDING_SUMMARIES_H
#define NODE_CORE_TRIGGERS_SOURCES_PENDING_SUMMARIES_H

#include "proto/reason/reason.h"
#include "proto/record/ledger_records.h"

struct job;
struct trigger_sources;

enum {
    SUMMARIES_COUNT_MAX = BOUND(4096, 2),
    // How long a successful run may lack its summary before that is reported, and before the run is dropped
    SUMMARIES_LATE_MS = 60 * 1000,
    SUMMARIES_EXPIRY_MS = 24 * 3600 * 1000,
};

struct summaries_item {
    struct ledger_occurrence run; // its target is zero
    uint64_t noted_ms;            // monotonic time at which a record of one of its tasks last arrived
    uint64_t check_ms;            // monotonic time at which to read the run's records
    int64_t absent_ms;     // wall time since which checks have found an online node without a record, or 0
    struct node_id absent; // one such node
    int64_t succeeded_ms;  // wall time since which checks have found a success without a summary, or 0
    bool is_late;          // no online node has that summary, SUMMARIES_LATE_MS later
    bool is_waiting;       // a check has found that the run lacks its summary
    bool has_failure;      // a task has ended with an outcome other than ok
    bool asks_fleet;       // the local records are not enough to decide, so the next query goes to all nodes
};

struct summaries {
    struct summaries_item *items; // owned, oldest first
    size_t count, capacity;
    uint64_t check_ms; // no item is to be checked before this monotonic time
    // The query in progress, if `is_querying`
    uint64_t rest_ms; // no check starts before this monotonic time
    bool is_querying;
    struct ledger_occurrence queried;
};

void summaries_deinit(struct summaries *summaries);
struct summaries_item *summaries_find(const struct summaries *summaries, const struct ledger_occurrence *run);
// Notes that a task of the run has ended with `status`. If the list is full, drops the oldest run.
void summaries_note(struct trigger_sources *sources, const struct ledger_occurrence *task,
                    enum ledger_status status);
// Logs that the run will get no summary from this node, and makes its job unhealthy if a downstream job may
// have waited for it. `why` is one of REASON_SUMMARY_DROPPED, _EXPIRED and _EDITED. Does not remove the item.
void summaries_give_up(struct trigger_sources *sources, const struct summaries_item *item,
                       enum reason_code why);
// Finds a run of the job whose summary is late, or was given up within the last day and since the last edit.
// Returns the wall time since which that is so, or 0 if there is none.
int64_t summaries_find_problem(const struct trigger_sources *sources, const struct job *job,
                               struct reason *ret);
void summaries_remove(struct summaries *summaries, const struct ledger_occurrence *run); // if it is listed

#endif
