// run_ref.h - resolves a RUN|JOB argument. A job name takes precedence over a run id prefix.
#ifndef NODE_CLI_CLIENT_RUN_REF_H
#define NODE_CLI_CLIENT_RUN_REF_H

#include "node/cli/client/session.h"

enum {
    RUN_REF_SHOWN_SIZE = 4, // minimum number of hexadecimal digits of a run id, shown or typed
};

struct run_ref {
    char job[NAME_JOB_SIZE];       // the named job, or the run's job if it was looked up; "" if unknown
    char run[2 * RUN_ID_SIZE + 1]; // the run id prefix in lower case, or "" if the argument is a job
    bool takes_any_attempt; // the id of an earlier attempt finds the row of the whole run, which has another
};

// Decides whether `typed` is a job name or a run id prefix, asking the agent if it could be both. Returns a
// command_status and prints errors to stderr.
int run_ref_resolve(struct client *client, const char *typed, struct run_ref *ret_ref) WARN_UNUSED;

// Finds the run whose id starts with ref->run. Fails if none or several match. The row is valid until the
// next request.
int run_ref_find(struct client *client, const struct run_ref *ref, struct control_run *ret_row) WARN_UNUSED;
// Looks a whole run id up in the nodes' queues, since a run in a backlog has no history yet. If it is there,
// sets ref->job and returns true.
bool run_ref_find_waiting(struct client *client, struct run_ref *ref, struct run_id *ret_run);
bool run_ref_may_be_run(const char *typed); // true if it is spelt like a run id
// Only the agent says that a run belongs to `job`. Fails unless that is `named`, which the user has typed. If
// `named` is NULL and the agent is on another machine, asks `question`.
int run_ref_confirm_job(const struct session *session, const char *job, const char *named,
                        const char *question) WARN_UNUSED;
bool run_ref_matches(const struct run_ref *ref, const struct control_run *row); // by its id

#endif
