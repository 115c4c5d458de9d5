// chain_view.h - one run of a chain, as the agent reports it (CONTROL_CHAIN).
#ifndef NODE_CLI_CLIENT_CHAIN_VIEW_H
#define NODE_CLI_CLIENT_CHAIN_VIEW_H

#include "node/cli/client/client.h"
#include "proto/base/arena.h"

struct chain_view {
    struct control_run chain; // the first job, the id and the outcome; zero if there is no such chain run
    struct control_run
        *steps; // owned; each after its inputs. A step that has run for several inputs has several rows.
    size_t count, capacity;
    struct arena arena; // holds the texts
};

// Replaces the view by the chain run in which `job` has a run with this root. With `follows`, changes_await()
// returns when it has changed. Returns false if there is no answer, which client_end() then explains.
bool chain_view_load(struct chain_view *view, struct client *client, const char *job,
                     const struct ledger_root *root, bool follows) WARN_UNUSED;
int chain_view_fail(struct client *client); // prints why a load has failed, and returns COMMAND_FAILED
void chain_view_deinit(struct chain_view *view);
bool chain_view_has_steps(const struct chain_view *view); // other than its first job
// Returns the latest row of the job, or NULL.
const struct control_run *chain_view_find(const struct chain_view *view, const char *job);
// Returns true if the step was triggered and has ended without success, so that `retry` can repeat it.
bool chain_view_is_retryable(const struct control_run *step);
bool chain_view_can_continue(const struct chain_view *view); // some step is retryable

#endif
