// batch_view.h - fetches the progress, the tasks and the signed chunks of batches from the agent.
//
// Functions that return int return a command_status and print errors to stderr.
#ifndef NODE_CLI_CLIENT_BATCH_VIEW_H
#define NODE_CLI_CLIENT_BATCH_VIEW_H

#include "node/cli/client/batch_ref.h"
#include "node/cli/client/session.h"

struct batch_view {                // starts zeroed
    struct arena arena;            // memory that the lists point into
    struct control_batch *batches; // owned; newest first
    size_t batch_count, batch_capacity;
    struct control_batch_task *tasks; // owned; sorted by number
    size_t task_count, task_capacity;
    struct trust_definition *chunks; // owned; verified, with the latest round of each submission first
    size_t chunk_count, chunk_capacity;
};

// Replaces the view by the answer to a CONTROL_BATCHES request. If that names a batch, success means that
// `batches` has it. If the agent stops, waits up to CLIENT_TIMEOUT_MS for its restart.
int batch_view_fetch(struct client *client, struct control_request request,
                     struct batch_view *view) WARN_UNUSED;
// Adds the chunks that hold these tasks to the view. An unknown batch has none.
int batch_view_add_chunks(struct session *session, const struct batch_ref *ref,
                          struct batch_view *view) WARN_UNUSED;
void batch_view_deinit(struct batch_view *view);
// Returns the words as a shell would need them, in the view's memory.
const char *batch_view_quote(struct batch_view *view, const char *const *words, size_t count);
struct print_text batch_view_describe(const struct control_batch *batch); // like "3 ok, 2 failed"
const char *batch_view_state(const struct control_batch_task *task);      // like "paused" or "failed"

#endif
