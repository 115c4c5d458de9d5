// chain_values.h - checks the values of `run`, `emit` and `retry` against every step of their chain, and
// signs them (proto/record/parameters.h).
//
// Functions return a command_status and print errors. The signed set is allocated in `arena`.
#ifndef NODE_CLI_COMMANDS_JOBS_CHAIN_VALUES_H
#define NODE_CLI_COMMANDS_JOBS_CHAIN_VALUES_H

#include "node/cli/client/session.h"
#include "proto/record/change_records.h"

struct parameter_set;

// Turns the variables of a request for the session's job into its parameter set. They stay as they are, which
// nodes of any version understand, if the job declares none of them and has no later step.
int chain_values_for_run(struct session *session, struct arena *arena,
                         struct run_request *request) WARN_UNUSED;
// Gives the event the values of --param.
int chain_values_for_event(struct session *session, struct arena *arena,
                           struct event_record *event) WARN_UNUSED;
// Signs the verified set `old` again, for a retry of the session's job. It gains no right by that.
int chain_values_for_retry(struct session *session, const struct parameter_set *old, struct arena *arena,
                           struct run_request *request) WARN_UNUSED;

#endif
