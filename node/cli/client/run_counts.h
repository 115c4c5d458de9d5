// run_counts.h - fetches the number of the fleet's runs by outcome. Prints no errors.
#ifndef NODE_CLI_CLIENT_RUN_COUNTS_H
#define NODE_CLI_CLIENT_RUN_COUNTS_H

#include "node/cli/client/client.h"

struct run_counts {
    uint64_t by_status[LEDGER_OK + 1];
    uint64_t duplicate_count; // due times and tasks that ran more than once
    size_t pruned_count;      // jobs that no longer keep all their runs of the period
    bool is_complete;         // every job was counted, and no node that may know more was unreachable
};

// Counts the runs that were due since Unix time `since_ms`. Unless `on_troubled` is NULL, calls it for each
// job with a run that was unsuccessful, late or duplicated, or whose output was cut.
struct run_counts run_counts_fetch(struct client *client, int64_t since_ms,
                                   void (*on_troubled)(void *context, const char *job), void *context);

#endif
