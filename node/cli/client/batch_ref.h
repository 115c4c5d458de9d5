// batch_ref.h - the argument by which every command names a batch or some of its tasks.
//
//   sim            the batch
//   sim@3fa1c2d4   the tasks of one `katydid submit`
//   sim:17         a task; `sim --task 17` is the same
//   sim:10-20      a range of tasks
//
// The last three can be combined, as in sim@3fa1c2d4:17. A job takes precedence over a batch of the same
// name, unless the command has --batch.
#ifndef NODE_CLI_CLIENT_BATCH_REF_H
#define NODE_CLI_CLIENT_BATCH_REF_H

#include "node/cli/client/client.h"
#include "node/cli/output/print.h"
#include "proto/record/change_records.h"
#include "proto/record/task_list.h"

struct batch_ref {
    char batch[NAME_JOB_SIZE]; // "namespace/name"
    uint32_t submission;       // or 0 for all
    uint32_t first, last;      // task numbers, or 0 for all
};

// Returns true if the command's first argument names a batch and not a job. May ask the agent; prints
// nothing.
bool batch_ref_is_meant(const struct command_line *line);
// Parses the argument at `index`. Returns a command_status and prints errors to stderr.
int batch_ref_read(const struct command_line *line, size_t index, struct batch_ref *ret_ref) WARN_UNUSED;
struct print_text batch_ref_text(const struct batch_ref *ref);
// Returns `request` limited to these tasks. The result points into `ref`.
struct control_request batch_ref_select(const struct batch_ref *ref, struct control_request request);
// Returns the places of these tasks in a chunk. `first` is 0 if it has none of them.
struct task_change batch_ref_places(const struct batch_ref *ref, const struct task_list *chunk);
// Returns true if `ref` selects the chunk's task of this number.
bool batch_ref_has(const struct batch_ref *ref, const struct task_list *chunk, uint32_t number);

#endif
