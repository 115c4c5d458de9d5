// job_file_yaml_tree.h - parses YAML into a tree of strings with source positions.
//
// Supports the subset that job files need: maps, lists and scalars. Every scalar is a string that the schema
// interprets, so `no` does not become a boolean nor `010` octal. Aliases and `<<` are expanded. Tags,
// multiple documents and duplicate keys are rejected. Limits: LIMIT_JOB_FILE_SIZE_MAX bytes,
// LIMIT_JOB_FILE_DEPTH_MAX levels and JOB_FILE_NODE_COUNT_MAX values. The command line builds the same tree
// from its options, with line number 0.
#ifndef NODE_CLI_JOBFILE_JOB_FILE_YAML_TREE_H
#define NODE_CLI_JOBFILE_JOB_FILE_YAML_TREE_H

#include "proto/base/arena.h"
#include "proto/base/limits.h"

enum {
    JOB_FILE_NODE_COUNT_MAX = 200000,
    JOB_FILE_TEXT_SIZE = 320,
};

enum job_file_kind {
    JOB_FILE_SCALAR,
    JOB_FILE_LIST,
    JOB_FILE_MAP,
};

struct job_file_position {
    size_t line, column; // position in the file, counted from 1; 0 if the value is not from a file
};

struct job_file_entry { // one key and value of a map
    const char *key;
    struct job_file_position place;
    struct job_file_node *value;
};

struct job_file_node {
    enum job_file_kind kind;
    struct job_file_position place; // start of the value, after any opening quote
    const char *text;               // value of a scalar
    union {
        struct job_file_node **items;   // items of a list
        struct job_file_entry *entries; // entries of a map, in file order
    };
    size_t count; // number of items or entries
};

struct job_file_error {
    struct job_file_position place;
    const char *option; // the option for the job key that caused the error, or NULL if unknown
    char text[JOB_FILE_TEXT_SIZE];
};

// Parses `text` into a tree allocated in `arena`. Returns false and fills *ret_error on failure.
bool job_file_parse(struct bytes text, struct arena *arena, struct job_file_node **ret_root,
                    struct job_file_error *ret_error) WARN_UNUSED;

// These functions build a tree directly. `text` is borrowed. All nodes of a tree must use the same arena.
struct job_file_node *job_file_scalar(struct arena *arena, const char *text);
struct job_file_node *job_file_list(struct arena *arena);
struct job_file_node *job_file_map(struct arena *arena);
void job_file_append(struct arena *arena, struct job_file_node *list, struct job_file_node *item);
void job_file_set(struct arena *arena, struct job_file_node *map, const char *key,
                  struct job_file_node *value);

// Returns the value of `key` in `map`, or NULL if there is none.
const struct job_file_node *job_file_find(const struct job_file_node *map, const char *key);

// Returns the item at `index` of a list, or NULL past the last. A node that is not a list is treated as a
// list with one item.
const struct job_file_node *job_file_item(const struct job_file_node *node, size_t index);
// Returns a copy of `items` in `arena` with `item` appended, and increments *count. The original is
// unchanged.
void *job_file_extend(struct arena *arena, const void *items, size_t *count, const void *item, size_t size);

// Fills an error and returns false.
bool job_file_fail(struct job_file_error *ret_error, struct job_file_position place, const char *format, ...)
    PRINTF_LIKE(3, 4);

#endif
