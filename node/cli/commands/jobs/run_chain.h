// run_chain.h - `run --chain`: shows the steps of a chain run as they end, and then its outcome.
#ifndef NODE_CLI_COMMANDS_JOBS_RUN_CHAIN_H
#define NODE_CLI_COMMANDS_JOBS_RUN_CHAIN_H

#include "node/cli/client/chain_view.h"
#include "node/cli/client/session.h"

#include <jansson.h>

// Fails, before anything is requested, if the agent cannot follow chains: as a worker, or one older than 1.2.
int run_chain_check(struct client *client) WARN_UNUSED;
// Waits for the chain run of `first`, the finished manual run of the session's job. A step that is due has as
// long as the `request` had to appear in the history. Prints one line for each other step or, with --json,
// adds the keys `chain`, `chain_run` and `chain_outcome` to the document. Returns COMMAND_DONE if the chain
// run is ok. If `first` is the row of a whole chain run, no step is left out.
int run_chain_follow(struct session *session, const struct control_run *first,
                     const struct run_request *request, json_t *document) WARN_UNUSED;
// Waits likewise, but prints only errors, and succeeds whatever the outcome. The caller owns *ret_view, even
// after a failure.
int run_chain_await(struct client *client, const char *job, const struct ledger_root *root,
                    const struct run_request *request, struct chain_view *ret_view) WARN_UNUSED;
// Says on stderr if the chain run goes on after this finished run of the session's job, or has another
// outcome.
void run_chain_notice(struct session *session, const struct control_run *run);

#endif
