// pending_summaries.h - the runs of per-node jobs that a downstream job waits for and that have no summary
// yet.
//
// A runner can neither read the results of thousands of nodes nor prove that none is missing. A downstream
// job is therefore triggered by one signed summary of the run, which reconcile/run_summaries.c writes. Each
// such run has an inquiry (state/inquiries.h), which is opened again from the recent records on disk after a
// restart.
#ifndef NODE_CORE_JOBS_CAUSES_PENDING_SUMMARIES_H
#define NODE_CORE_JOBS_CAUSES_PENDING_SUMMARIES_H

#include "node/core/fleet/state/inquiries.h"
#include "proto/reason/reason.h"
#include "proto/record/ledger_records.h"

struct event_row;
struct job;
struct trigger_sources;

#define SUMMARIES_META_PREFIX "unsummarized/" // followed by the name of a job that had a run given up

enum {
    SUMMARIES_COUNT_MAX = BOUND(4096, 2), // further runs wait on disk,
    SUMMARIES_JOB_COUNT = BOUND(64, 2),   // if their job has this many

    SUMMARIES_STAND_IN_MS = 30 * 1000, // after this, another replica writes a missing summary
    // How long a successful run may lack its summary before that is reported, and before the run is dropped
    SUMMARIES_LATE_MS = 60 * 1000,
    SUMMARIES_EXPIRY_MS = 24 * 3600 * 1000,
};

struct summaries_item { // the detail of INQUIRY_SUMMARY, whose subject has no target
    int64_t began_ms;   // wall time of the run, from which its job's history is kept; 0 until it is checked
    int64_t absent_ms;  // wall time since which checks have found an online node without a record, or 0
    struct node_id absent; // one such node
    int64_t ended_ms;      // wall time since which checks have found an outcome without a summary, or 0
    bool is_late;          // no online node has the summary of that success, SUMMARIES_LATE_MS later
    bool is_watched;       // a check has found the run above the low-water mark, so its tasks are kept
    bool is_waiting;       // a check has found that the run lacks its summary
    bool is_done;          // the summary of a success has arrived
    bool has_failure;      // a task has ended with an outcome other than ok
    bool asks_fleet;       // the local records are not enough to decide, so the next query goes to all nodes
    struct ledger_round round; // if the subject is a retry
};

struct summaries_search {       // the detail of INQUIRY_SUMMARY_SEARCH; wall times
    int64_t since_ms, until_ms; // what remains of the search in progress; 0 if there is none
    int64_t next_since_ms;      // how far back the next one must go, or 0
};

// Returns the run's item, which is checked soon. `run` may be one of its tasks.
struct summaries_item *summaries_open(struct self *self, struct ledger_occurrence run);
bool summaries_has_room(const struct self *self, const char *job);
// Notes that a task has ended. Without room, the job's history is searched for it later.
void summaries_note(struct trigger_sources *sources, const struct event_row *row);
// Logs that the run will get no summary from this node, and makes its job unhealthy if a downstream job may
// have waited for it. `why` is REASON_SUMMARY_EXPIRED, _PRUNED or _EDITED.
void summaries_give_up(struct trigger_sources *sources, const struct inquiry *inquiry, enum reason_code why);
// Restores that report at startup, from an entry with SUMMARIES_META_PREFIX. Deletes an expired entry.
void summaries_load(struct trigger_sources *sources, const char *key, struct bytes value);
// Finds a run of the job whose summary is late, or was given up within the last day and since the last edit.
// Returns the wall time since which that is so, or 0 if there is none.
int64_t summaries_find_problem(const struct trigger_sources *sources, const struct job *job,
                               struct reason *ret);

#endif
