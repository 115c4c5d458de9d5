// job_value.h - parsers for single values of a job file, such as durations, sizes, names and labels.
//
// On failure each parser returns false and fills in the error with the position, the problem and the expected
// value. Results are allocated in the arena of the tree.
#ifndef NODE_CLI_JOBFILE_JOB_VALUE_H
#define NODE_CLI_JOBFILE_JOB_VALUE_H

#include "node/calendar/trigger_error.h"
#include "node/cli/jobfile/job_file_yaml_tree.h"
#include "proto/record/authority_records.h"
#include "proto/record/definition.h"

struct job_value {
    struct arena *arena;
    struct job_file_error *error;
};

bool job_value_text(const struct job_value *reader, const struct job_file_node *node, size_t size_max,
                    const char **ret_text) WARN_UNUSED; // rejects an empty string
bool job_value_name(const struct job_value *reader, const struct job_file_node *node,
                    char ret_name[NAME_SIZE]) WARN_UNUSED;
bool job_value_number(const struct job_value *reader, const struct job_file_node *node, uint64_t min,
                      uint64_t max, uint64_t *ret_number) WARN_UNUSED;
// Reads "0%" to "100%", or "0".
bool job_value_percent(const struct job_value *reader, const struct job_file_node *node,
                       uint32_t *ret_percent) WARN_UNUSED;
// Reads a duration. Zero is rejected.
bool job_value_duration(const struct job_value *reader, const struct job_file_node *node,
                        uint64_t *ret_ms) WARN_UNUSED;
// Reads a size in bytes, such as "4096", "64K", "1M" or "2G". Units are powers of 1,024.
bool job_value_size(const struct job_value *reader, const struct job_file_node *node, uint64_t max,
                    uint64_t *ret_bytes) WARN_UNUSED;
// Reads a decimal number like "2" or "1.5". The result and both bounds are in thousandths.
bool job_value_milli(const struct job_value *reader, const struct job_file_node *node, uint64_t min,
                     uint64_t max, uint32_t *ret_milli) WARN_UNUSED;
bool job_value_texts(const struct job_value *reader, const struct job_file_node *node, size_t max,
                     const char *const **ret_texts, size_t *ret_count) WARN_UNUSED;
bool job_value_labels(const struct job_value *reader, const struct job_file_node *node,
                      struct labels *ret_labels) WARN_UNUSED;
bool job_value_is_variable(const char *name); // true for a valid environment variable name
bool job_value_variables(const struct job_value *reader, const struct job_file_node *node,
                         const struct definition_pair **ret_pairs, size_t *ret_count) WARN_UNUSED;

// Records a parse error for the text of `node`, at the column that `error` gives. Always returns false.
bool job_value_fail(const struct job_value *reader, const struct job_file_node *node,
                    const struct trigger_error *error);
// Fails if `map` has a key that is not in `names`, and suggests the closest known key. A node that is not a
// map passes.
bool job_value_check_keys(const struct job_value *reader, const struct job_file_node *map,
                          const char *const *names, size_t count) WARN_UNUSED;
bool job_value_is(const struct job_value *reader, const struct job_file_node *node, enum job_file_kind kind,
                  const char *what) WARN_UNUSED;

#endif
