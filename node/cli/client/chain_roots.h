// chain_roots.h - lists the chain runs in which a job has runs, for chain_view_load().
#ifndef NODE_CLI_CLIENT_CHAIN_ROOTS_H
#define NODE_CLI_CLIENT_CHAIN_ROOTS_H

#include "node/cli/client/chain_view.h"
#include "proto/base/hash_index.h"

struct chain_roots { // a zeroed struct is empty
    struct chain_root {
        struct ledger_root root;
        int64_t ended_ms; // Unix time at which the job's run has ended, or INT64_MAX
    } * items;            // owned; in the order of the history, each root once
    size_t count, capacity;
    struct hash_index known;
    bool is_truncated; // a request's limit was reached
};

// Adds the roots of at most request->limit runs that a CONTROL_RUNS request finds. Returns false if there is
// no answer, which client_end() then explains.
bool chain_roots_add(struct chain_roots *roots, struct client *client,
                     const struct control_request *request) WARN_UNUSED;
void chain_roots_deinit(struct chain_roots *roots);
// Visits the open chain runs that `job` has begun, until `visit` fails. Returns a command_status and prints
// errors.
int chain_roots_each_open(struct client *client, const char *job,
                          int (*visit)(void *context, const struct chain_view *view),
                          void *context) WARN_UNUSED;

#endif
