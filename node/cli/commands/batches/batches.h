// batches.h - the parts of the batch commands that other commands call. Each returns a command_status.
#ifndef NODE_CLI_COMMANDS_BATCHES_BATCHES_H
#define NODE_CLI_COMMANDS_BATCHES_BATCHES_H

#include "node/cli/client/batch_ref.h"
#include "node/cli/client/client.h"

// Shows the progress of the tasks until they have ended, and then the unsuccessful ones.
int batches_wait(struct client *client, const struct batch_ref *ref);
int batches_retry(const struct command_line *line); // `retry BATCH --failed`
// Implements `pause`, `resume`, `cancel` and `set` for batches. `until_ms` is the end of a pause, or 0.
int batches_change(const struct command_line *line, enum task_change_kind kind, int64_t until_ms);

enum {
    BATCHES_RECORD_OVERHEAD_BYTES = 1024
}; // at most what the audit log stores for a chunk, beyond its body

// How long --adopt waits for the revocation to stop the key's running tasks
enum { BATCHES_TASK_STOP_MS = 30000 };

struct batches_orphans { // the tasks of a batch that the revocation of their key has left undone
    struct node_id key;
    bool adopts;        // submit them again, with the caller's key
    bool is_doubted;    // the key had lost rights before this command, so its tasks are doubted (sign_gate.h)
    uint64_t until_ms;  // monotonic time up to which an adoption waits for running tasks to stop
    int64_t room_bytes; // tasks are adopted while this is positive; their chunks are subtracted
    size_t count;       // of such tasks; set by batches_adopt(), like the next
    bool has_rest;      // some of them were left for lack of room
};
int batches_adopt(const struct command_line *line, const char *batch, struct batches_orphans *orphans);

#endif
