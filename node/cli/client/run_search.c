#include "node/cli/client/run_search.h"

// A run is listed before the time of its root only as far as clocks or time zone rules differ.
enum { SKEW_MS = 24 * 3600 * 1000 };

struct control_request run_search_cause(const char *job, const struct hash *cause)
{
    return (struct control_request){.kind = CONTROL_RUNS, .job = job, .cause = *cause, .limit = UINT32_MAX};
}

struct control_request run_search_period(const char *job, int64_t since_ms, int64_t until_ms)
{
    since_ms = MAX_OF(since_ms, 1);
    return (struct control_request){.kind = CONTROL_RUNS,
                                    .job = job,
                                    .since_ms = since_ms,
                                    .active_ms = since_ms,
                                    .at_ms = until_ms,
                                    .limit = UINT32_MAX};
}

struct control_request run_search_root(const char *job, int64_t root_ms, int64_t end_ms, int64_t until_ms)
{
    return (struct control_request){.kind = CONTROL_RUNS,
                                    .job = job,
                                    .since_ms = MAX_OF(root_ms - SKEW_MS, 0),
                                    .at_ms = until_ms,
                                    .root_ms = MAX_OF(root_ms, 0),
                                    .root_end_ms = MIN_OF(MAX_OF(end_ms, root_ms + 1), LIMIT_WALL_MS_MAX),
                                    .limit = UINT32_MAX};
}
