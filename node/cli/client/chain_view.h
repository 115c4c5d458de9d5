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
void chain_view_deinit(struct chain_view *view);

#endif
