// run_search.h - builds the requests that find a job's runs by a key, however many runs have followed.
//
// The replies come newest first, and may include other runs. `job` is borrowed, and "" stands for all jobs.
// Times are Unix ms, and an `until_ms` of 0 means now.
#ifndef NODE_CLI_CLIENT_RUN_SEARCH_H
#define NODE_CLI_CLIENT_RUN_SEARCH_H

#include "proto/local/control_protocol.h"

// The runs that an event, a request or an upstream run has started.
struct control_request run_search_cause(const char *job, const struct hash *cause);
// The runs that are listed from `since_ms` to `until_ms`, both inclusive.
struct control_request run_search_period(const char *job, int64_t since_ms, int64_t until_ms);
// The runs up to `until_ms` whose root has the time `root_ms`, or a time from then to before a nonzero
// `end_ms`.
struct control_request run_search_root(const char *job, int64_t root_ms, int64_t end_ms, int64_t until_ms);

#endif
