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
#ifndef NODE_CORE_JOBS_JOB_RUN_RECORD_H
#define NODE_CORE_JOBS_JOB_RUN_RECORD_H

#include "node/ledger/history_rows.h"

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
};

// Has the tasks that are still absent listed as dropped (lost_requests.h). Call when the run's event has
// expired.
void run_record_on_expiry(struct self *self, const struct job *job, const struct ledger_occurrence *run,
                          uint64_t delay_ms);
// Notes a verified ledger row, which may begin such a run or show that a node takes part.
void run_record_on_row(struct jobs *jobs, const struct event_row *row);
void run_record_add_row(struct inquiry *inquiry, const struct event_row *row); // the latter alone

#endif
