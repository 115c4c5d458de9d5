// last_run.h - fetches details of a job's latest failure: node, reason, number of failures and last line of
// output.
//
// The details only supplement other output, so errors are not printed and unavailable fields stay empty. Each
// query goes to the whole fleet and can block on unresponsive nodes, so no query starts after the deadline.
#ifndef NODE_CLI_CLIENT_LAST_RUN_H
#define NODE_CLI_CLIENT_LAST_RUN_H

#include "node/cli/client/client.h"
#include "node/cli/output/print.h"
#include "proto/reason/reason.h"

enum {
    LAST_RUN_TIMEOUT_MS = 1500, // time limit for all queries of one command together
    LAST_RUN_ROWS_MAX = 20,     // maximum number of history rows to read
};

struct last_run { // all fields but the last two describe the same run
    enum ledger_status status;
    int64_t at_ms; // wall time at which the run was due or, if it has no due time, started
    struct run_id run;
    struct ledger_root root;
    bool has_later; // the job's name stands for a later run, as of another node, so this one needs its id
    bool is_first;  // it has begun its chain run
    uint64_t output_bytes;
    char node[NAME_SIZE];
    struct reason reason;
    uint64_t count; // how many scheduled runs in a row have failed, or 0 if unknown
    bool has_more;  // true if there may be more failures than `count`
};

// Returns true if the agent calls the job unhealthy and its history has a failure to show for that.
bool last_run_failed(const struct control_job *row);

// Describes the newest failure with status `wanted`, or else the newest of any kind. `rows` are newest first,
// each run followed by its tasks. Of a run on every node, the details are those of a node that failed.
struct last_run last_run_find(const struct control_run *rows, size_t count, enum ledger_status wanted);
// Applies last_run_find() to the job's recent history. `until_ms` is a deadline on clock_now_ms().
struct last_run last_run_fetch(struct client *client, const char *job, enum ledger_status wanted,
                               uint64_t until_ms);

// Returns the run's last non-blank line of output, truncated to fit. Reads the log from its start, over a
// second connection to the agent that the client `origin` is connected to. Returns an empty text if the
// deadline passes first.
struct print_text last_run_fetch_line(const struct client *origin, const char *job, const struct run_id *run,
                                      uint64_t until_ms);

#endif
