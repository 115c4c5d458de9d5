// local_policy.h - local execution policy (/etc/katydid/policy), with which a machine's owner restricts
// signed jobs.
//
// Each line is `allow|deny SUBJECT PATTERN`; docs/guides/security.md describes the subjects and patterns. For
// each subject, the first matching line decides, and a job starts only if no subject is denied. A condition
// command is checked as a separate shell job, and must be allowed too.
//
// A policy can only restrict. `agent --policy FILE` adds a second one, and both must allow the job. No job
// starts if a line is invalid, other users can write the file, or the --policy file is missing.
#ifndef NODE_RUNNER_AUTHORIZE_LOCAL_POLICY_H
#define NODE_RUNNER_AUTHORIZE_LOCAL_POLICY_H

#include <sys/stat.h>

#include "node/runner/exec/env_file.h"
#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"

#define POLICY_SYSTEM_FILE "/etc/katydid/policy"
enum {
    POLICY_SIZE_MAX = 64 * 1024,
    POLICY_LINE_COUNT_MAX = 1024,
};

struct policy {
    const char *path; // borrowed; NULL if there is no policy
    bool may_be_missing;
    uid_t owner; // may own the file, besides root; initially the effective user
    bool is_read;
    struct stat status;        // file status at the last read
    struct policy_line *lines; // owned
    size_t line_count;
    struct reason problem; // error that blocks all starts, or empty
};

void policy_init(struct policy *policy, const char *path, bool may_be_missing);
void policy_deinit(struct policy *policy); // safe on a zeroed struct

// Returns the error that blocks all starts, or "". Reloads the file if it has changed.
const char *policy_check(struct policy *policy);
// Returns true if the policy allows the job; otherwise `ret_reason` names the denying line. Reloads the file
// if it has changed.
bool policy_allows(struct policy *policy, const struct definition *definition,
                   struct reason *ret_reason) WARN_UNUSED;
// Writes the rules for the variables of the job's env file to `out`, which has room for `line_count` + 1, and
// returns their number. Call after policy_allows(). The rules are valid until the policy is reloaded.
size_t policy_list_variable_rules(const struct policy *policy, const struct definition *definition,
                                  struct env_file_rule *out);
// Returns true if the policy denies `background: keep`. Reloads the file if it has changed.
bool policy_denies_background(struct policy *policy);
// Returns true if the policy denies opening such a port for webhooks. Call after policy_check().
bool policy_denies_webhook(const struct policy *policy, bool is_loopback);

#endif
