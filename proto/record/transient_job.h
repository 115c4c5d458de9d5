// transient_job.h - the names of transient jobs, which `exec` and `submit` create for one run.
//
// Such a name is "PREFIX.RANDOM.tmpHOUR": eight hex digits, and six decimal digits that count the hours from
// 1970 to the job's expiry. Every record about a job contains its name, so any node can tell that a record
// has expired, even after it has forgotten the job. That makes a tombstone unnecessary.
#ifndef PROTO_RECORD_TRANSIENT_JOB_H
#define PROTO_RECORD_TRANSIENT_JOB_H

#include "proto/base/name_validation.h"

enum {
    TRANSIENT_RANDOM_SIZE = 8,
    TRANSIENT_SUFFIX_SIZE = sizeof ".01234567.tmp012345" - 1,
    TRANSIENT_PREFIX_SIZE_MAX = LIMIT_NAME_SIZE_MAX - TRANSIENT_SUFFIX_SIZE,
};
#define TRANSIENT_KEEP_MS     (24LL * 3600 * 1000) // history stays this long after the latest possible end
#define TRANSIENT_SPAN_MS_MAX (7LL * 24 * 3600 * 1000)  // longest wait for the start, and longest run
#define TRANSIENT_LIFE_MS_MAX (16LL * 24 * 3600 * 1000) // from the signing of the definition to the expiry
#define TRANSIENT_EXEC        "exec"                    // the prefix that `katydid exec` uses
#define TRANSIENT_BATCH       "batch-" // with six hex digits, the name of a batch that was given none
// The prefix of a command whose run request lists its nodes, while its definition selects more.
#define TRANSIENT_EXEC_LISTED "exec-on"

// Writes the name of a job that expires at the first full hour from `expires_ms`.
void transient_name(const char *prefix, uint32_t random, int64_t expires_ms, char ret_name[NAME_SIZE]);

// These take a name with or without its namespace.

// Returns the wall time at which the job expires, or 0 if it is not transient.
int64_t transient_expires_ms(const char *job);
bool transient_is_job(const char *job);
bool transient_has_expired(const char *job, int64_t wall_ms);
bool transient_has_prefix(const char *job, const char *prefix);
// Copies the name without the suffix of a transient job. For a chunk, that is the name of its batch.
void transient_strip(const char *job, char ret_name[NAME_JOB_SIZE]);

#endif
