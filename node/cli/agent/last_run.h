// last_run.h - what people want to know of a job that went wrong: where, why, how often, and its last words.
//
// For lines beside others, so nothing is said on stderr and what cannot be learnt stays empty. Each question
// goes to the whole fleet and waits for nodes that hang; so none is begun once its time is up.
#ifndef NODE_CLI_AGENT_LAST_RUN_H
#define NODE_CLI_AGENT_LAST_RUN_H

#include "node/cli/agent/client.h"
#include "node/cli/output/print.h"

enum {
    LAST_RUN_PATIENCE_MS = 1500, // for all questions of a command
    LAST_RUN_LOOKS_MAX = 20,     // rows of history
};

struct last_run {
    struct run_id run;
    uint64_t output_bytes;
    char node[NAME_ROOM];
    char reason[LIMIT_TEXT_SIZE_MAX + 1];
    uint64_t count; // due times that went wrong in a row; 0: nothing was learnt
    bool has_more;  // than those, perhaps
};

bool last_run_is_wrong(const struct control_job *row); // as `status` judges it

// Of the newest due time that went wrong. `until_ms` is by clock_now_ms().
struct last_run last_run_ask(struct client *client, const char *job, uint64_t until_ms);
// The last line that it wrote and that is not blank, cut to size. A log is read from its beginning, on a
// connection of its own to the agent of `beside`, and given up when the time is.
struct print_text last_run_ask_line(const struct client *beside, const struct run_id *run, uint64_t until_ms);

#endif
