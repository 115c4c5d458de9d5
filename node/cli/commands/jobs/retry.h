// retry.h - what the parts of the `retry` command share. Functions return a command_status and print errors.
#ifndef NODE_CLI_COMMANDS_JOBS_RETRY_H
#define NODE_CLI_COMMANDS_JOBS_RETRY_H

#include "node/cli/client/job_graph.h"
#include "node/cli/client/session.h"
#include "node/cli/output/task_rows.h"

struct repeat {
    struct session session;
    struct arena arena;
    struct graph graph; // empty until it is needed
    struct task_rows runs, tasks;
    const struct control_run *run; // the run to repeat
    const char *job;               // its short name
    const char *node;              // for a job on every node: the only node that is to run it, or NULL
    struct hash payload;           // the request's data, if the event has a payload
    struct buffer payload_data, done_nodes;
    struct run_request request;
    const char **context, **variables; // those of the request, in `arena`
    bool has_node_inputs;              // each node has its own inputs, and so needs its own request
    bool is_calendar;                  // the agent says that the schedule has started the run
    uint64_t event_stamp;              // of the verified event of that run, or 0
    struct run_request old;            // the request of that run, or zero
    struct node_id *targets, *done;    // owned
    size_t target_count, target_capacity, done_count, done_capacity;
};

// Puts what the old run was given into the request, or sets `has_node_inputs` if that depends on `node`.
int retry_cause_copy(struct repeat *repeat) WARN_UNUSED;
// Puts the values of the old run's chain into the request.
int retry_parameters_copy(struct repeat *repeat) WARN_UNUSED;

// The nodes of a per-node job decide for themselves, so those that did not succeed are named: all of them, or
// the one called `only`.
int retry_tasks_choose_nodes(struct repeat *repeat, const char *only) WARN_UNUSED;
// Returns the name of the node that owes the task. It is borrowed from the row.
const char *retry_tasks_node(const struct control_run *task);
// Leaves out the tasks that succeeded. With `spread: N`, their nodes must not get another task either.
int retry_tasks_choose(struct repeat *repeat) WARN_UNUSED;
// Lets downstream jobs have the files of the tasks that are not run again.
int retry_tasks_keep_files(struct repeat *repeat) WARN_UNUSED;

#endif
