// copy_changes.h - what a copy has changed in its destination, or would change.
#ifndef NODE_CLI_FILES_COPY_CHANGES_H
#define NODE_CLI_FILES_COPY_CHANGES_H

#include "proto/base/bytes.h"

struct json_t;

enum copy_change {
    COPY_CREATED,
    COPY_UPDATED,
    COPY_PERMISSIONS, // only the mode or owner differed
    COPY_SUPERSEDED,  // see request_order.h
    COPY_UNCHANGED,   // only counted
    COPY_CHANGE_COUNT,
};

struct copy_changes { // may be zeroed
    size_t counts[COPY_CHANGE_COUNT];
    size_t unlisted_count;
    struct json_t *list; // owned; the first changes, as many as fit into a run's output
    size_t list_size;    // as JSON, at most
};

void copy_changes_deinit(struct copy_changes *changes);
// Does nothing if `changes` is NULL. The path of a folder ends with a slash.
void copy_changes_add(struct copy_changes *changes, enum copy_change change, const char *path);
struct json_t *copy_changes_document(const struct copy_changes *changes); // returns a new reference
// Prints the totals after the first 20 changes or, for a dry run, the whole list.
void copy_changes_print(const struct copy_changes *changes, const char *prefix, bool is_dry);

#endif
