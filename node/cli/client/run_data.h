// run_data.h - fetches and shows the data that a run got from its event or run request.
#ifndef NODE_CLI_CLIENT_RUN_DATA_H
#define NODE_CLI_CLIENT_RUN_DATA_H

#include <jansson.h>

#include "proto/base/ids.h"

struct client;

// Appends the data to `out`. Returns the agent's exit status, which client_end() explains. A run without data
// is no error.
int run_data_fetch(struct client *client, const char *job, const struct hash *cause, struct buffer *out);
// Prints up to `size_max` bytes of `data` on one line, escaped.
void run_data_print(const char *label, struct bytes data, size_t size_max);
// Returns {size_bytes, text, truncated, problem}. `problem` says why the data is not available, or is "".
json_t *run_data_document(struct bytes data, const char *problem);

#endif
