// ensured_versions.h - what this node has last run of each job with `ensure`.
//
// A version is the definition's `release` together with the values of the job's secrets. The node keeps
// one entry per job name on disk. It depends neither on the history nor on the job, which a worker forgets
// with a label.
#ifndef NODE_CORE_JOBS_CAUSES_ENSURED_VERSIONS_H
#define NODE_CORE_JOBS_CAUSES_ENSURED_VERSIONS_H

#include "proto/record/ledger_records.h"

#define ENSURED_META_PREFIX "ensured/"

struct job;
struct trigger_sources;

struct ensured_version {
    char job[NAME_JOB_SIZE];
    struct hash cause;         // of the latest run (ledger/ensure_cause.h)
    uint64_t secrets_stamp;    // services_secrets_stamp() at its claim
    enum ledger_status status; // LEDGER_OPEN while the version is still owed
    int64_t ended_ms;          // Unix time
    uint64_t repeat_ms;        // monotonic time before which the version gets no further run; not stored
    uint64_t owed_ms;          // monotonic time since which a run could be claimed, or 0; not stored
};

struct ensured_versions {
    struct ensured_version *items; // owned; sorted by job
    size_t count, capacity;
};

// Returns the job's entry, which is empty at first and valid until the next call.
struct ensured_version *ensured_get(struct trigger_sources *sources, const char *job);
void ensured_load(struct trigger_sources *sources, const char *key, struct bytes value);
void ensured_store(struct trigger_sources *sources, struct ensured_version *version,
                   enum ledger_status status);
// Notes a result of this node. Call before writing the result, so that no crash leaves a finished version
// owed.
void ensured_on_result(struct trigger_sources *sources, const struct job *job,
                       const struct ledger_result *result);

#endif
