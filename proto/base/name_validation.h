// name_validation.h - validation and matching of the names of jobs, namespaces, nodes, labels, events and
// users.
//
// A name matches [A-Za-z0-9][A-Za-z0-9._-]{0,62}, so it needs no quoting in a shell, a file name or a
// terminal. Other text (reasons, notes, label values, commands) must be valid UTF-8 without zero bytes, and
// is escaped when printed.
#ifndef PROTO_BASE_NAME_VALIDATION_H
#define PROTO_BASE_NAME_VALIDATION_H

#include "proto/base/bytes.h"
#include "proto/base/limits.h"
#include "proto/base/work_budget.h"

enum {
    NAME_SIZE = LIMIT_NAME_SIZE_MAX + 1,
    NAME_JOB_SIZE = 2 * LIMIT_NAME_SIZE_MAX + 2, // "namespace/name"
};

bool name_is_valid(struct bytes text);
// Returns true for a valid user name. This is more permissive than name_is_valid, to allow `_aide`, `host$`
// and `anna@example.org`.
bool name_is_user(struct bytes text);
bool name_is_listed(const char *name, const char *list); // `list` is comma-separated
// Returns the size of the UTF-8 character at the start of the non-empty `text`, or 0 for an invalid sequence
// or a zero byte (RFC 3629; Unicode table 3-7).
size_t name_character_size(struct bytes text);
// Returns true if `text` is valid UTF-8 of at most `size_max` bytes, without a zero byte.
bool name_is_text(struct bytes text, size_t size_max);
// Removes a partial UTF-8 character from the end of a truncated string.
void name_trim(char *text);
// Splits "namespace/name", or "name" in the namespace `main`. Returns false if either part is not a valid
// name.
bool name_split_job(const char *text, char ret_namespace[NAME_SIZE], char ret_name[NAME_SIZE]) WARN_UNUSED;
// Writes "namespace/name".
void name_join_job(const char *namespace_name, const char *name, char ret_job[NAME_JOB_SIZE]);
// Returns the job's name for display, without a leading "main/". The result points into `job`.
const char *name_short_job(const char *job);

// Returns true if `pattern` is "*" or equals `name`. Used for node selectors and operator scopes.
bool name_matches(const char *pattern, const char *name);
// Matches `text` against a case-sensitive glob pattern, in which `*` matches any characters and `?` matches
// one.
bool name_glob(const char *pattern, const char *text);
// The same for a text that is longer than a name. Each byte that it compares again costs a step.
bool name_glob_within(const char *pattern, const char *text, struct work_budget *budget);

#endif
