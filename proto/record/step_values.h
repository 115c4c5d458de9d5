// step_values.h - the values that a run passes to its downstream jobs.
//
// A command writes KEY=value lines to $KATYDID_OUTPUT, and the text goes into its signed result. Any node can
// sign a result, so values are untrusted input: a downstream job gets only those that its definition names
// (struct definition_input), and only in environment variables.
//
// A list is a line KEY<<END, one item per line, and a line END, where END is any word. Lists are too large
// for the result, which names them as content, and has the length of each as the value of its KEY.
#ifndef PROTO_RECORD_STEP_VALUES_H
#define PROTO_RECORD_STEP_VALUES_H

#include "proto/base/bytes.h"
#include "proto/record/content_ref.h"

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

struct values_list {
    struct content_ref content; // all lists of the run; empty if the list does not exist
    uint32_t count;             // of its items
};

// Divides what a command wrote into its values and its lists, and appends them. Returns 0, or the number of
// the first line that is malformed or begins a list without an end.
size_t values_split(struct bytes text, struct buffer *values, struct buffer *lists);
// Describes the list `key` of a result with these values and lists.
struct values_list values_list_of(struct bytes values, const struct content_ref *lists, const char *key);
// Returns item `number`, from 1, of the last list `key`. It points into `lists`, and is empty if there is
// none.
struct bytes values_item(struct bytes lists, const char *key, uint32_t number);
// Returns true for text that a variable can hold, of 1 to LIMIT_ITEM_SIZE_MAX bytes.
bool values_is_item(struct bytes item);
// Returns a short name of the list `key`, by which tasks are known to have shared it. Never returns 0.
uint64_t values_list_tag(const struct values_list *list, const char *key);

#endif
