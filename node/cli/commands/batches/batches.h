// batches.h - the parts of the batch commands that other commands call. Each returns a command_status.
#ifndef NODE_CLI_COMMANDS_BATCHES_BATCHES_H
#define NODE_CLI_COMMANDS_BATCHES_BATCHES_H

#include "node/cli/client/client.h"

// Shows the progress of `batch` ("namespace/name") until it has ended, and then its unsuccessful tasks.
int batches_wait(const struct command_line *line, struct client *client, const char *batch);
int batches_retry(const struct command_line *line);  // `retry BATCH --failed`
int batches_cancel(const struct command_line *line); // `cancel BATCH --batch`

#endif
