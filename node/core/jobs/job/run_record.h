// run_record.h - stores which nodes owe a task in a run on every node, so that no later change alters that.
//
// Each task's own signed rows say that its node takes part, and how it ended. The run record adds what no
// task says: the nodes that have written nothing, and the deadline after which their tasks read `missed`. A
// replica writes it once, seconds after the run began, and only if such nodes exist. Copies merge by the
// union of the nodes and the latest deadline (docs/design/models/run_record.pml), so the replicas need no
// election.
//
// It is a summary result whose target numbers its page. So it is stored, replicated, found and pruned with
// the run's tasks, also by older nodes, which otherwise ignore it. It authorizes and triggers nothing.
//
// A runner can neither read the results of thousands of nodes nor prove that none is missing. So if a job
// depends on the run, a replica closes the record with one signed summary, which triggers that job.
// requests/runs/run_tally.c decides that the run has ended, and record_closer.c beside it writes the summary.
#ifndef NODE_CORE_JOBS_JOB_RUN_RECORD_H
#define NODE_CORE_JOBS_JOB_RUN_RECORD_H

#include "node/ledger/history_rows.h"
#include "proto/reason/reason.h"

struct definition_trigger;
struct event_row;
struct job;
struct jobs;
struct self;
struct inquiry;

struct run_record_draft {    // the detail of INQUIRY_RUN_RECORD, which runs/record_writer.c settles
    struct history_item run; // without attempts
    struct node_id *present; // the inquiry's list: the nodes that a task or a stored record names; sorted
    size_t present_count, present_capacity;
    bool is_unstarted; // this node has recorded that no node began the run
    bool is_catch_up;  // this node has begun it late, so others may have run and pruned their tasks
};

// Has the tasks that are still absent listed as dropped (lost_requests.h). Call when the run's event has
// expired.
void run_record_on_expiry(struct self *self, const struct job *job, const struct ledger_occurrence *run,
                          uint64_t delay_ms);
// Notes a verified ledger row, which may begin such a run or show that a node takes part.
void run_record_on_row(struct jobs *jobs, const struct event_row *row);
void run_record_add_row(struct inquiry *inquiry, const struct event_row *row); // the latter alone

struct run_origin {
    const struct job *job; // or NULL
    int64_t changed_ms; // Unix time since which the jobs on the way have been as they are; INT64_MAX if one
                        // is gone
};
// Follows the tasks of `node` upstream from `trigger` of `job`, through the jobs on every node that it runs.
// Finds `wanted` among them, or if that is NULL, the nearest with a trigger that fires on one node, like a
// file.
struct run_origin run_record_find_origin(const struct jobs *jobs, const struct job *job,
                                         const struct definition_trigger *trigger, const struct node_id *node,
                                         const struct job *wanted);

// --- runs that await their summary ---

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
    struct node_id absent;  // one such node
    struct node_id watched; // any one node whose record the run waits for, or zero
    int64_t ended_ms;       // wall time since which checks have found an outcome without a summary, or 0
    bool is_late;           // no online node has the summary of that success, SUMMARIES_LATE_MS later
    bool is_watched;        // a check has found the run above the low-water mark, so its tasks are kept
    bool is_waiting;        // a check has found that the run lacks its summary
    bool is_done;           // the summary of a success has arrived
    bool has_failure;       // a task has ended with an outcome other than ok
    bool asks_fleet;        // the local records are not enough to decide, so the next query goes to all nodes
    struct ledger_round round; // if the subject is a retry
};

struct summaries_search {       // the detail of INQUIRY_SUMMARY_SEARCH; wall times
    int64_t since_ms, until_ms; // what remains of the search in progress; since_ms is 0 if there is none
    uint32_t limit;             // of its pages
    int64_t next_since_ms;      // how far back the next one must go, or 0
};

// Returns the run's item, which is checked soon. `run` may be one of its tasks.
struct summaries_item *summaries_open(struct self *self, struct ledger_occurrence run);
bool summaries_has_room(const struct self *self, const char *job);
// Notes that a task has ended. Without room, the job's history is searched for it later.
void summaries_note(struct self *self, const struct event_row *row);
// Notes that the summary of a success has arrived, which ended at the wall time `ended_ms`.
void summaries_note_success(struct jobs *jobs, const struct ledger_occurrence *run, int64_t ended_ms);
// Has the run checked soon after `node`, which may be NULL, leaves the job. One node stands for all that the
// run waits for, because the run cannot end before that one's task has.
void summaries_watch(struct jobs *jobs, const struct job *job, struct inquiry *run,
                     const struct node_id *node);
void summaries_review(struct jobs *jobs, const struct job *job); // call when the job's nodes may have changed
// Finds a run of the job whose summary is late.
// Returns the wall time since which that is so, or 0 if there is none.
int64_t summaries_find_problem(const struct jobs *jobs, const struct job *job, struct reason *ret);

#endif
