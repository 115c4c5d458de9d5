// retired_schedules.h - retired schedules: makes sure that every due time of a replaced or deleted schedule
// gets an outcome, even if the job's owner was dead.
//
// When a job gets a new schedule or is deleted, the old schedule ends at the timestamp of that change.
// Earlier due times still belong to the old schedule, and a live owner will have claimed them in time.
// Otherwise the live node that ranks first for the old definition cleans up. It queries its own disk, then
// all nodes, to find out which due times were claimed or skipped. It records the others as missed, and
// records an outcome for each abandoned claim. Finally it writes a cursor record for the very end of the
// schedule, which marks the work as done.
//
// A node that was offline while a job was deleted or edited twice learns only of the last change
// (crdt/table_job_merge.h). It assumes that the schedule it knew lasted as long as peers report due times for
// it.
//
// Replaced definitions are not replicated. A node that finds one missing was offline or restored from a
// backup, so it asks its peers once whether it left any claims without an outcome under a schedule that it
// does not know.
//
// A node that was offline during the edit of a per-node job with upstream jobs compares its tasks with those
// of the other nodes. It asks until all have replied, also after a restart, and only then writes the cursor
// record.
//
// Triggers without due times are covered by retired_causes.c and retired_joins.c.
//
// This module only writes records. A run that was claimed under the old schedule, or waits in the backlog,
// may still start (rule 4 in docs/design/protocol.md, job/run_version.h).
#ifndef NODE_CORE_RECONCILE_RETIRED_SCHEDULES_H
#define NODE_CORE_RECONCILE_RETIRED_SCHEDULES_H

#include "node/core/job/jobs.h"
#include "node/core/state/inquiries.h"
#include "node/core/state/quarantine.h"
#include "proto/base/hash_index.h"
#include "proto/base/ids.h"
#include "proto/base/limits.h"
#include "proto/base/name_validation.h"
#include "proto/record/definition.h"

struct event_row;
struct ingest;
struct job;
struct attempts_key;
struct run_request;
struct table_job;

enum {
    RETIRED_DAYS = 35, // a schedule that ended more than this many days ago is ignored
    // Delay between a schedule's replacement or deletion and the first check for due times without an
    // outcome. It gives a live owner time to record them itself.
    RETIRED_FIRST_MS = 10000,
    RETIRED_RECHECK_MS = 15000, // recheck interval while another node is responsible or a run is in progress
    // Extra delay per position in the node ranking before a node records the missing outcomes itself
    RETIRED_NEXT_MS = 60000,
    RETIRED_OPEN_MS = 7200000, // how far before the schedule's end to search for claims that have no outcome
    // A live node's claim counts as abandoned if, after this long, its run is neither in progress nor waiting
    // to start
    RETIRED_GRACE_MS = 180000,
    RETIRED_UNKNOWN = 0, // special incarnation that stands for all schedules of the job unknown to this node
};

struct retired_item { // one schedule version of one incarnation of a job
    char job[NAME_JOB_SIZE];
    uint64_t incarnation, schedule_version;
    struct record_id definition; // id of the definition in the job table
    int64_t since_ms, until_ms;  // the schedule's due times lie in (since, until]
    bool is_deleted;             // the schedule ended because the job was deleted
    bool is_end_unknown;         // until_ms is only an upper bound; the real end is unknown here
    bool is_per_node;            // the schedule was per-node
    bool has_claims;             // some of the schedule's claims still have no outcome
    bool is_collected;           // the inquiries about its causes have been opened
    bool has_upstream;           // the schedule was per-node and had an `after` trigger
    bool was_missed;             // this node may have been offline at the edit
    bool is_idle;                // all due times and claims have an outcome
    bool needs_end;              // this node is to write the cursor records that mark the work as done
    struct hash_index asked;     // the causes that have had an inquiry
    size_t trigger_count;
    int64_t decided_ms[LIMIT_TRIGGER_COUNT_MAX];
    // Per trigger: true once a cursor record has shown that all due times up to the schedule's end were
    // handled
    bool is_closed[LIMIT_TRIGGER_COUNT_MAX];
    uint64_t added_ms; // monotonic time
};

struct retired_schedules {
    struct retired_item *items; // owned; sorted by job, incarnation and schedule version
    size_t count, capacity;
};

void retired_deinit(struct retired_schedules *retired);

// Remembers the schedules that a change to the job's table row has replaced or deleted. Call while `job` (may
// be NULL) still has its old schedule.
void retired_update(struct ingest *ingest, struct table_job *row, const struct job *job);
// Takes up a deleted job again if this run request for it has only now arrived.
void retired_on_request(struct ingest *ingest, const struct run_request *request);
// Updates how far a replaced or deleted schedule has been handled, if `row` is a cursor record for it. Other
// rows are ignored.
void retired_apply_cursor(struct ingest *ingest, const struct event_row *row);
// Looks for further causes of the schedules that lasted until wall time `since_ms` or later.
void retired_wake(struct ingest *ingest, int64_t since_ms);

// --- shared within this folder ---

struct retired_view { // a retired schedule, rebuilt from its old definition
    struct quarantine_scope scope;
    struct retired_item *item;
    struct job job; // a stand-in
    struct definition definition;
    struct arena arena;
    const struct zone *zone;
    struct due *triggers[LIMIT_TRIGGER_COUNT_MAX]; // owned; NULL for non-calendar triggers
    // The definition has crashed this process (state/quarantine.h). Its calendars and blackouts are not
    // compiled. The window of a join is compiled only after the join's saved keys have their records.
    bool is_quarantined;
};

enum { RETIRED_OBSOLETE = 1, RETIRED_NEEDS_ZONE };

// Rebuilds the schedule of an inquiry's subject. Returns 0 or one of the outcomes above; call
// retired_view_deinit() in either case.
int retired_view_init(struct retired_view *view, struct ingest *ingest, const struct ledger_occurrence *of);
void retired_view_deinit(struct retired_view *view);
// Returns false while a cause from wall time `at_ms` may wait in a backlog, or an offline node may have run
// it. Sets `*ret_doubt` if that will never be known.
bool retired_may_close(struct ingest *ingest, const struct retired_view *view, int64_t at_ms,
                       struct reason *ret_doubt);
// Opens the inquiries about the schedule's causes, to begin after `delay_ms` unless that is UINT64_MAX.
// Returns false if its triggers have no causes.
bool retired_causes_collect(struct ingest *ingest, const struct retired_view *view, uint64_t delay_ms);
// Deletes the saved keys of the schedule's joins. Call once each has its record.
void retired_causes_release(struct ingest *ingest, const struct retired_view *view);
// Opens the inquiry about one cause, of which only the root and the times are given.
void retired_causes_add(struct ingest *ingest, const struct retired_view *view,
                        const struct attempts_key *key, struct inquiry_cause cause);
struct retired_item *retired_find(struct retired_schedules *retired, const char *job, uint64_t incarnation,
                                  uint64_t version);
void retired_remove(struct retired_schedules *retired, struct retired_item *item);
// Returns true if the table has the definition that produced this occurrence.
bool retired_has_definition(const struct ingest *ingest, const char *job, uint64_t incarnation,
                            const struct attempts_key *key);
// Returns true if `target` is zero (any node) or this node.
bool retired_concerns(const struct ingest *ingest, const struct node_id *target);
// Returns true if a ledger record's `target` fits the schedule: this node if the schedule ran on every node,
// otherwise zero (any node).
bool retired_matches_target(const struct ingest *ingest, const struct retired_item *item,
                            const struct node_id *target);

#endif
