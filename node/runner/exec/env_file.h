// env_file.h - parses a job's `env_file`, a file of variables on the node.
//
// The syntax is that of EnvironmentFile= in systemd.exec(5): lines of NAME=value, comments that start with #
// or ;, single and double quotes, and backslash escapes. Nothing is expanded or executed. Unlike systemd, the
// parser accepts `export` before a name, and fails on a line that it cannot use instead of ignoring it.
//
// The file may hold secrets, so no reason quotes a value or a malformed line.
#ifndef NODE_RUNNER_EXEC_ENV_FILE_H
#define NODE_RUNNER_EXEC_ENV_FILE_H

#include "node/runner/exec/environment.h"
#include "proto/reason/reason.h"

enum {
    ENV_FILE_SIZE_MAX = 64 * 1024,
    ENV_FILE_VARIABLE_COUNT_MAX = 512,
};

// A line of a machine policy about variables. Of each policy's rules, which are adjacent, the first that
// matches a name decides.
struct env_file_rule {
    const char *policy; // path of the policy
    const char *pattern;
    bool allows;
};

struct env_file {
    const char *path; // NULL if the job has none
    const struct env_file_rule *rules;
    size_t rule_count;
    const char *const *fixed; // the variables that the job sets itself, which the file does not override
    size_t fixed_count;
};

// Sets the variables of `text`, the content of the file, in `environment`. Returns false with a reason if the
// text is malformed or a policy denies a variable; `environment` may then have some of them.
bool env_file_apply(const struct env_file *file, struct bytes text, struct environment *environment,
                    struct reason *ret_reason) WARN_UNUSED;
// Returns true if the kernel knows without any I/O that the path exists. Always false before Linux 5.12.
bool env_file_is_cached(const char *path);

#endif
