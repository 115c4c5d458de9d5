// opened_secrets.h - the decrypted values of a job's secrets, held only while one command is being started.
#ifndef NODE_RUNNER_EXEC_OPENED_SECRETS_H
#define NODE_RUNNER_EXEC_OPENED_SECRETS_H

#include "node/runner/masking/masker.h"
#include "proto/base/bytes.h"
#include "proto/base/limits.h"

struct opened_secret {
    char *variable; // owned
    char *value;    // owned; followed by a zero byte, and contains one only if `is_file`
    size_t size;
    bool is_file; // the variable is to hold the path of a file with the value
};

struct opened_secrets { // starts zeroed
    struct opened_secret items[LIMIT_JOB_SECRET_COUNT_MAX];
    size_t count;
};

// Adds a copy of `variable` and `value`.
void opened_secrets_add(struct opened_secrets *secrets, const char *variable, struct bytes value,
                        bool is_file);
// Returns a masker for the values, which the caller frees, or NULL if there are none.
struct masker *opened_secrets_new_masker(const struct opened_secrets *secrets);
void opened_secrets_deinit(struct opened_secrets *secrets); // wipes the values

#endif
