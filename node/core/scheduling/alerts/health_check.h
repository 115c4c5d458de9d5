// health_check.h - decides whether a job is healthy. Status, listings, metrics and alerts all use this
// result.
//
// A job is unhealthy if it cannot run, if its last run failed, or if it is overdue (alerts/overdue.h). The
// owner reports on the job, and so do its replicas and a node on which one of its runs is stuck, because a
// hung or lying owner would be silent. The receiver combines the reports with health_merge().
#ifndef NODE_CORE_SCHEDULING_ALERTS_HEALTH_CHECK_H
#define NODE_CORE_SCHEDULING_ALERTS_HEALTH_CHECK_H

#include "proto/peer/message.h"
#include "proto/reason/reason.h"
#include "proto/record/health_summary.h"

struct directory_node;
struct job;
struct schedule;

enum health_audience {
    // A client of this node. The result includes problems that only this node has with the job.
    HEALTH_FOR_CLIENT,
    // A peer. Unless this node owns the job, the state is unknown or is trouble that this node has witnessed.
    HEALTH_FOR_PEER,
    // Alert channels. Like HEALTH_FOR_PEER, but leaves the tasks of an offline node to the alert about that
    // node.
    HEALTH_FOR_ALERTS,
    // Metrics. Like HEALTH_FOR_PEER, but a replica also reports old failures, for the case that the owner is
    // offline. The owner's report refutes them otherwise. Failures on offline nodes are only counted, and do
    // not change the state.
    HEALTH_FOR_METRICS,
};

struct health_check {
    struct health_summary summary;
    struct reason problem; // why the job cannot run, is overdue or has failed on an offline node; or empty
};

// Computes the health of a job that is not deleted.
void health_check_job(const struct schedule *schedule, const struct job *job, enum health_audience audience,
                      struct health_check *ret);
// Returns the summary as a message about the job, without a problem text.
struct message_health health_check_message(const struct job *job, const struct health_summary *summary);
// Returns true if the node is offline, but still belongs to the fleet and matches the job.
bool health_is_node_offline(const struct schedule *schedule, const struct job *job,
                            const struct directory_node *node);

#endif
