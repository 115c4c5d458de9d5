// job_outcomes.h - folds a job's results and skip records into the facts from which its health is computed.
//
// A failure is an outcome of failed, timed out, lost, denied, missed or blocked with no retry to follow.
// Outcomes are ordered by due time (or start time if there is none), so their order of arrival does not
// matter, and adding a record twice is harmless. A job that stays blocked keeps its first failure time.
#ifndef NODE_CORE_JOBS_JOB_JOB_OUTCOMES_H
#define NODE_CORE_JOBS_JOB_JOB_OUTCOMES_H

#include "node/core/jobs/queue/duration_estimate.h"
#include "proto/reason/reason.h"
#include "proto/record/health_summary.h"
#include "proto/record/ledger_records.h"

struct event_row;
struct job;
struct jobs;
struct message_health;

struct job_last {   // a job's most recent outcome
    int64_t due_ms; // due time of the outcome, or 0 if unknown
    enum ledger_status status;
};

struct job_skips { // the runs that were skipped against the operator's intent since the job last ran
    int64_t first_ms, last_ms; // wall times, or 0 if there are none
    char *reason;              // owned; why the last one was skipped
};

struct job_owed_task {          // of a triggered or manual run whose record names the node as absent
    int64_t at_ms, deadline_ms; // Unix times; 0 if there is none
    uint64_t cause;             // its first bytes
    uint64_t schedule_version;
    uint16_t trigger;
};

struct job_node_outcomes {        // one node's tasks of a job that runs, or ran, on every node
    struct node_id node;          // must be first, for sorted_by_node
    struct job_last failure;      // the latest failure that was not caused by being offline
    struct job_last outage;       // the latest task that did not run because the node was offline
    int64_t good_ms;              // due time of the latest success, or 0 if unknown
    int64_t retried_ms;           // due time of a lost task that awaits its rerun, or 0
    int64_t reached_ms;           // time of the latest event that the node has claimed, or 0
    struct job_owed_task owed[2]; // the one with the earliest deadline, and the latest
    struct job_owed_task seen;    // the node's latest row, which settles those and all before
    bool is_outage_foreign;       // another node has recorded `outage`, so the node itself may not know of it
    bool is_recalled;             // the node's latest outcomes were requested from disk
};

// Summary of the results and skip records that this node has seen.
struct job_outcomes {
    struct job_last last;
    struct job_last outage;  // the latest run that did not happen because a node was offline
    struct job_last failure; // the latest failure of any other kind
    int64_t good_ms;         // due time of the latest success, or 0 if unknown
    int64_t all_good_ms; // wall time at which the latest run with a summary succeeded on all its nodes, or 0
    int64_t served_ms;   // wall time at which a run last ended, or was skipped by a pause
    int64_t progress_ms; // wall time at which any attempt or task last ended
    uint64_t old_failure_ms; // monotonic time at which a failure arrived as part of older history, or 0
    int64_t incident_ms;     // wall time of the latest (job_incident.h), or 0
    enum reason_code incident_why;
    struct job_skips skips;
    struct job_node_outcomes *nodes; // owned, sorted by node; at most one per node of the directory
    size_t node_count, node_capacity;
    struct estimate estimate; // estimated duration of a run
};

// The job's health as other nodes reported it in reply to the latest status query.
struct job_reported {
    struct health_summary summary;
    char *problem;  // owned; the reason that came with the state, or NULL
    uint64_t query; // id of the latest query whose replies confirmed the state
};

// These never return NULL: a job without records or reports holds no memory for them, and reads as all zeros.
// The result is valid until the next change to the job's outcomes.
const struct job_outcomes *outcomes_of(const struct job *job);
const struct job_reported *outcomes_reported(const struct job *job);
// Merges a peer's reply to the status query `query` with the earlier ones, or replaces them if `is_first`.
void outcomes_add_report(struct job *job, const struct message_health *report, uint64_t query, bool is_first);

void outcomes_add_result(const struct jobs *jobs, struct job *job, const struct ledger_result *result);
void outcomes_add_skip(const struct jobs *jobs, struct job *job, const struct ledger_skip *skip);
// Adds the final outcome of the run that was due at `due_ms`. `reason` is packed (proto/reason/reason.h).
void outcomes_add(struct job *job, enum ledger_status status, int64_t due_ms, const char *reason);
// Notes that a run was given up at wall time `at_ms` without a summary
// (job/run_record.h).
void outcomes_add_incident(struct job *job, enum reason_code why, int64_t at_ms);
void outcomes_add_good_summary(struct job *job, int64_t ended_ms); // raises `all_good_ms`
// Frees all outcomes and reports. Called when a job is freed, or created again under the same name.
void outcomes_reset(struct job *job);
// Returns true if the reason says that a run did not happen because a node was offline or suspended.
bool outcomes_is_outage(const char *reason);
// Returns true if nodes match the job and all of them are allowed to sleep, which excuses an outage.
bool outcomes_all_may_sleep(const struct jobs *jobs, const struct job *job);

// Returns true if a peer records in the row that a task expired while its node was offline.
bool outcomes_is_expired_task(const struct jobs *jobs, const struct event_row *row);
// Adds a result or skip record if it is about its signer's task of a job that runs, or ran, on every node,
// or about a task that expired while its node was offline.
// Replicas keep these outcomes to report a node's failure while that node is offline, and after an edit has
// removed `--spread all`. The signer must be in the directory.
void outcomes_add_node_row(const struct jobs *jobs, const struct event_row *row);
// Notes which nodes owe a task by a run record, or that the signer of any other row has taken up its task.
void outcomes_add_task_row(const struct jobs *jobs, const struct event_row *row);
// Returns a task that the node has owed beyond its deadline or the removal of its trigger, without writing
// anything since, or NULL.
const struct job_owed_task *outcomes_find_missed(const struct job *job, const struct job_node_outcomes *node,
                                                 int64_t wall_ms);
// Forgets this node's last success, which says nothing about the other nodes' tasks. Called when an edit
// removes `--spread all`.
void outcomes_end_per_node(struct job *job);
// Returns the outcomes of a node's tasks, or NULL if none is known.
const struct job_node_outcomes *outcomes_find_node(const struct job *job, const struct node_id *node);
// Returns the due time of the latest task that has succeeded on any node, or 0.
int64_t outcomes_last_good_task_ms(const struct job *job);
// Notes that the node's latest outcomes were requested from disk.
void outcomes_set_recalled(struct job *job, const struct node_id *node);

#endif
