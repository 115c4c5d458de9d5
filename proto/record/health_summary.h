// health_summary.h - a job's health as one node sees it, and the rule for combining the views of several
// nodes.
//
// Summaries are computed on demand (node/core/scheduling/alerts/health_check.h). They are never signed or
// stored.
#ifndef PROTO_RECORD_HEALTH_SUMMARY_H
#define PROTO_RECORD_HEALTH_SUMMARY_H

#include "proto/record/ledger_records.h"

enum health_state { // if nodes disagree, the highest state wins
    HEALTH_UNKNOWN, // the node has nothing to say about the job
    HEALTH_OK,
    HEALTH_RETRYING, // an attempt failed, and another will follow
    HEALTH_PAUSED,
    HEALTH_ASLEEP,  // the nodes that can run the job are offline, and are allowed to sleep
    HEALTH_OVERDUE, // a run should have started or ended by now
    HEALTH_FAILED,  // a run failed or was missed, and no later one has succeeded
    HEALTH_PROBLEM, // the job cannot run, or one of its triggers does not work
};

struct health_summary {      // all times are wall times, or 0 if there is none
    int64_t bad_ms, good_ms; // due times of the latest failure and success
    // If the job is unhealthy, the time of the run that is affected, or 0 if none is yet. Otherwise the time
    // at which the latest run ended.
    int64_t since_ms;
    int64_t last_ms;  // due time of the outcome to display
    int64_t retry_ms; // start time of the next retry
    // For a job that runs on every node, the number of offline nodes whose last task failed
    uint16_t offline_failed_count;
    uint8_t state;       // enum health_state
    uint8_t status;      // enum ledger_status of the latest failure
    uint8_t last_status; // enum ledger_status of the outcome to display
    bool is_outage;      // the only trouble is that a node was offline when the job was due
    bool has_hung_run;   // the sender is executing an overdue run, which no later success makes up for
};

// Returns true if a job in this state needs attention.
bool health_is_bad(enum health_state state);
// Returns true if a node with these labels is allowed to sleep.
bool health_may_sleep(const struct labels *labels);
// Merges another node's summary into `into`, which may be zeroed. The worse state wins, unless the other
// summary knows of a later success and no run hangs. A success on one node says nothing about the others if
// the job runs on every node. Returns true if the state was taken from `from`.
bool health_merge(struct health_summary *into, const struct health_summary *from, bool is_per_node);

#endif
