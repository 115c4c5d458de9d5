// step_values.h - the values that a run passes to its downstream jobs.
//
// A command writes KEY=value lines to $KATYDID_OUTPUT, and the text goes into its signed result. Any node can
// sign a result, so values are untrusted input: a downstream job gets only those that its definition names
// (struct definition_input), and only in environment variables.
#ifndef PROTO_RECORD_STEP_VALUES_H
#define PROTO_RECORD_STEP_VALUES_H

#include "proto/base/bytes.h"

// Returns true for 1 to LIMIT_NAME_SIZE_MAX letters, digits, underscores and dashes.
bool values_is_key(struct bytes key);
// Returns the number, from 1, of the first line that is neither empty nor KEY=value in UTF-8, or 0 if all
// are.
size_t values_find_malformed(struct bytes text);
// Finds the value of the last line that sets `key`. The value points into `text`.
bool values_find(struct bytes text, const char *key, struct bytes *ret_value);
// Returns true if neither a shell nor an option parser treats the value specially: it does not start with a
// dash and has only the characters A-Z a-z 0-9 . _ : / @ + = , -
bool values_is_plain(struct bytes value);

#endif
