// retry.h - what the parts of the `retry` command share. Functions return a command_status and print errors.
#ifndef NODE_CLI_COMMANDS_JOBS_RETRY_H
#define NODE_CLI_COMMANDS_JOBS_RETRY_H

#include "node/cli/client/chain_view.h"
#include "node/cli/client/job_graph.h"
#include "node/cli/client/session.h"
#include "node/cli/output/print.h"
#include "node/cli/output/task_rows.h"

enum retry_choice {        // how the job of a run came to be retried
    RETRY_NAMED,           // the user has named or confirmed it
    RETRY_FOLLOWS_NAMED,   // it is a step that depends on that job
    RETRY_CHOSEN_BY_AGENT, // it is any other step of the chain
};

struct repeat {
    struct session session;
    struct buffer step_requests; // the record ids from retry_chain_sign(), until retry_chain_await()
    struct arena arena;          // retry_reset() clears this member and those after it
    bool is_again;               // the run has succeeded, and is repeated as a whole
    bool is_step;                // its requests are submitted together with those of other steps
    enum retry_choice choice;
    const char *doubt;  // see retry_doubt(); in `arena`
    struct graph graph; // empty until it is needed
    struct task_rows runs, tasks;
    const struct control_run *run; // the run to repeat
    const char *job;               // its short name
    const char *node;              // for a job on every node: the only node that is to run it, or NULL
    struct node_id node_id;        // of that node
    struct hash payload;           // the request's data, if the event has a payload
    struct buffer payload_data, done_nodes;
    struct run_request request;
    const char **context, **variables; // those of the request, in `arena`
    bool has_node_inputs;              // each node has its own inputs, and so needs its own request
    bool is_calendar;                  // the agent says that the schedule has started the run
    bool has_unproven_due;             // but the signed schedule does not have that time
    bool is_dependent;                 // or that upstream runs have
    struct bytes cause_parameters;     // the set in the verified request or event of that run
    struct node_id cause_signer;
    uint64_t event_stamp;           // of the verified event of that run, or 0
    bool has_others_context;        // another key's retry has named the time or event that is passed on
    struct run_request old;         // the request of that run, or zero
    struct node_id *targets, *done; // owned
    size_t target_count, target_capacity, done_count, done_capacity;
};

void retry_reset(struct repeat *repeat); // for another run
void retry_deinit(struct repeat *repeat);
// Requests the retry of `run`, whose job becomes the session's. `only` is the node of --on, or NULL.
int retry_request(const struct command_line *line, struct repeat *repeat, const char *only) WARN_UNUSED;
// Returns what to do about a run that no round can repair, like "start a new run with `katydid run job`".
struct print_text retry_advise_new_run(const struct repeat *repeat);

// Notes that the request holds something that only the agent says, like "build has succeeded". The request is
// then shown as a whole, and signed only if the user confirms it.
void retry_doubt(struct repeat *repeat, const char *format, ...) PRINTF_LIKE(2, 3);
// Returns true if the job's signed schedule has a due time after the Unix time `after_ms`, up to `until_ms`.
bool retry_is_due_between(const struct definition *job, int64_t after_ms, int64_t until_ms);
// Adds the doubts about arguments or variables that `origin` has signed at `stamp`, for a manual run of the
// job with the SEEN_MANUAL_RUN key `first_job`. They are as powerful as a command, and the agent chooses the
// run. So only the user's own last manual run passes, through the local agent, and while no later run is
// likely.
void retry_doubt_overrides(const struct repeat *repeat, struct hash first_job, uint64_t stamp,
                           struct gate_origin *origin);
// Returns true if the agent may be passing off a run on named nodes as one that could run on any. That is so
// if the job has no schedule for it, or if no signature shows a cause after the user's own run of that kind.
bool retry_may_be_widened(const struct repeat *repeat);
#define RETRY_NO_ARGUMENTS "  arguments none, in place of the job's own"
// Appends a line for each argument, variable, file and list of the request, and for its data.
void retry_describe(const struct run_request *request, struct buffer *out);
// Shows the doubts and the whole request, and fails unless the user confirms it.
int retry_confirm(struct repeat *repeat) WARN_UNUSED;

bool retry_follows_upstream(const struct control_run *run); // by its root, whatever the job is now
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
// Doubts the request unless signed results show the successes and files that it keeps.
int retry_tasks_prove_kept(struct repeat *repeat) WARN_UNUSED;

// Returns true if `run` stands for its chain run, which is then in `view`: it is a first step that has
// succeeded, or a step that was not reached.
bool retry_chain_is_meant(struct repeat *repeat, struct chain_view *view);
// Continues that chain run, waits as the options say, and prints the result.
int retry_chain(const struct command_line *line, struct repeat *repeat,
                const struct chain_view *view) WARN_UNUSED;
// Submits a round of each unsuccessful step, and appends their names to `names`. `named` is the job that the
// user means. A step that cannot be retried fails the call, but does not hold up the others.
int retry_chain_continue(struct repeat *repeat, const struct chain_view *view, const char *named,
                         json_t *names) WARN_UNUSED;
void retry_chain_sign(struct repeat *repeat, const struct run_request *requests, size_t count);
// Waits until the runs of `step_requests` have ended. Before that, a view may show the old outcomes.
int retry_chain_await(struct repeat *repeat) WARN_UNUSED;
// Checks that the chain can follow an --again, and keeps the request to the nodes of the run.
int retry_chain_again(struct repeat *repeat) WARN_UNUSED;
// Fails if `run` is a step whose inputs are out of date, because --again has repeated a step before it.
int retry_chain_check_current(struct repeat *repeat) WARN_UNUSED;
// Fails if the chain of `run` is serial and another chain run of it is under way. `is_whole` is true if `run`
// stands for its chain run.
int retry_chain_check_serial(struct repeat *repeat, bool is_whole) WARN_UNUSED;

#endif
