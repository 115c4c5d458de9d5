// one_off_work.h - the batches and `exec` commands that `katydid status` lists: those that are unfinished, or
// have failed and were neither retried with success nor dismissed by a cancellation.
#ifndef NODE_CLI_CLIENT_ONE_OFF_WORK_H
#define NODE_CLI_CLIENT_ONE_OFF_WORK_H

#include "node/cli/client/client.h"
#include "node/cli/output/result.h"
#include "proto/reason/reason.h"

struct one_off_item {
    char name[NAME_JOB_SIZE];
    bool is_counted;
    bool is_batch;
    struct reason finding;            // why it needs attention, or empty
    int64_t requested_ms, expires_ms; // wall times of the latest run request and of its expiry
    uint32_t ok_count, failed_count, unrun_count, running_count, waiting_count,
        paused_count; // tasks or nodes
};

struct one_off_work {           // starts zeroed
    struct one_off_item *items; // owned; newest first
    size_t count, capacity;
    size_t unchecked_count;            // further ones, whose state did not arrive in time
    bool is_listed;                    // the agent has said which there are
    struct one_off_problems *problems; // owned; see one_off_add_problems()
};

// Queries the agent of `origin` over a second connection, and gives the fleet 3 s to answer. Prints nothing.
void one_off_fetch(const struct client *origin, struct one_off_work *work);
void one_off_deinit(struct one_off_work *work);
// Appends the failed and stopped work to the problems in `status`, which then points into `work`. Call once.
void one_off_add_problems(struct one_off_work *work, struct control_status *status);
// Returns true if something has failed, has expired, is unchecked, or waits while none of its tasks runs.
bool one_off_needs_look(const struct one_off_work *work);
void one_off_print(const struct one_off_work *work);
json_t *one_off_document(const struct one_off_work *work); // returns a new reference

#endif
