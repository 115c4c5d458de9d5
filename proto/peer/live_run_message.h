// live_run_message.h - the body of MESSAGE_LIVE_RUN: what one node runs of one job, or the answer to that.
// node/core/scheduling/scheduler/live_run_reports.h describes the protocol.
#ifndef PROTO_PEER_LIVE_RUN_MESSAGE_H
#define PROTO_PEER_LIVE_RUN_MESSAGE_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/base/name_validation.h"

enum live_run_state {
    LIVE_RUN_NONE, // nothing runs, or a service on every node is up to date and working
    LIVE_RUN_RUNNING,
    LIVE_RUN_STOPPING,    // a service in its grace period
    LIVE_RUN_OUTDATED,    // only from 1.1: a service on every node waits for its turn to restart
    LIVE_RUN_UPDATING,    // such a service is down, or has not stayed up long enough yet
    LIVE_RUN_STATE_COUNT, // later states are ignored
};

struct live_run_report {
    struct node_id node;
    enum live_run_state state;
    struct run_id run;           // the node's oldest run of the job, or zero
    struct occurrence_id parent; // if that run is a task: the run as a whole; otherwise zero
    uint16_t run_count;          // of the job on that node
    int64_t revised_ms;          // Unix time of the last change of the job or its secrets that the node knows
};

struct live_run_message {
    char job[NAME_JOB_SIZE];
    uint64_t incarnation;
    bool is_stop_order; // returns a report to its node, which stops the run if the report still holds
    struct live_run_report report;
    uint64_t uptime_ms; // of report.run; at most LIMIT_PERIOD_MS_MAX
    uint32_t lease_ms;  // how long the report is valid
};

// Returns false if the body is malformed.
bool live_run_message_decode(struct bytes body, struct live_run_message *ret) WARN_UNUSED;
void live_run_message_encode(const struct live_run_message *message, struct buffer *out);

#endif
