// sim_failover.h - the promises about failover, judged by the simulator's own record of executions
// (sim_check.h) and of the network (sim_connectivity.h), never by the nodes' records.
//
// The comment on each function lists all of its exceptions. The functions assume correct clocks and disks,
// and jobs that are neither edited nor paused. In a fleet with slow profiles, sim_check_slowness_ms() is
// added to the time for recovery.
#ifndef TESTS_SIM_INVARIANTS_SIM_FAILOVER_H
#define TESTS_SIM_INVARIANTS_SIM_FAILOVER_H

#include "proto/base/ids.h"

struct sim;
struct sim_name;
struct sim_node;

enum {
    SIM_FAILOVER_SETTLED_MS = 10000,  // a result this old must be safe from any fault
    SIM_FAILOVER_RECOVERY_MS = 15000, // this long after a fault, jobs must run again
    SIM_FAILOVER_LATE_MS = 10000,     // a run that has not started by then counts as missed
};

// An occurrence never executes again once a run of it has ended and its executor has stayed connected to all
// running nodes for SIM_FAILOVER_SETTLED_MS. Exceptions: a retry that the job asks for, and a run that was
// killed with its node, which has not ended in this sense.
void sim_failover_check_repeats(struct sim *sim);

// Every due time up to `until_ms` (true time) starts within SIM_FAILOVER_LATE_MS if, from
// SIM_FAILOVER_RECOVERY_MS before it, no new fault began and an eligible node was connected to most running
// nodes. Faults that merely last, and nodes that return, are no excuse. Exceptions: the job's previous run is
// still alive, or two of its runs died with their nodes, which trips the poison-job guard.
//
// A job's only due time must also start at some point whatever the faults, unless lost runs are only
// reported.
void sim_failover_check_due_times(struct sim *sim, const struct sim_name *name, uint64_t until_ms);
// The same for a manual run or an event that was submitted at `at_ms`. It must start in time if the whole
// fleet was connected, and eventually if that was the case before it expired at `expires_ms`.
void sim_failover_check_request(struct sim *sim, const struct sim_name *name, const struct hash *cause,
                                uint64_t at_ms, uint64_t expires_ms);
// The same for a job that depends on `upstream`: it follows every success up to `until_ms`. Exception: a
// power cut erased the result before any node had stored it.
void sim_failover_check_downstream(struct sim *sim, const struct sim_name *name,
                                   const struct sim_name *upstream, uint64_t until_ms);

// Every occurrence that executed again, other than as a retry, is in the node's list of duplicates. Call this
// after the faults have ended. No exceptions.
void sim_failover_check_duplicates(struct sim_node *node, const struct sim_name *name);

// Asks the node for its status. It must not be healthy if a node that it takes for the owner of a job was
// off, without TCP or cut off from all others for the whole query. No fault may begin or end during the call.
void sim_failover_check_status(struct sim_node *node);

#endif
