// job_schema_parser.h - validates the keys of a job and builds its definition.
//
// The input is a tree (job_file_yaml_tree.h) from either YAML or the options of `add`, so both accept the
// same keys and give the same errors. Unknown and unimplemented keys are rejected, never ignored. The result
// has no incarnation, version or stamp yet; job_change.h assigns them.
#ifndef NODE_CLI_JOBFILE_JOB_SCHEMA_PARSER_H
#define NODE_CLI_JOBFILE_JOB_SCHEMA_PARSER_H

#include "node/cli/jobfile/job_file_yaml_tree.h"
#include "node/cli/output/typed_time_parser.h"
#include "proto/record/definition.h"

struct job_schema_job {
    struct definition definition; // the parsed job; its pointers refer to the arena of the job-file tree
    struct definition_trigger *triggers; // mutable alias of definition.triggers
    struct job_file_position place;      // position of the job's name
    bool has_zone;   // true if the job sets its time zone explicitly instead of using a default
    bool needs_zone; // a trigger depends on local time
    // A note for the user if a daylight saving change skips or repeats a time given in the job. It says how
    // the first such time was interpreted. Empty if there is no such time.
    char dst_note[TYPED_TIME_NOTE_SIZE];
    struct job_file_position dst_place;
    // Bit i is set if the user gave trigger i an anchor, the time from which intervals count
    uint32_t anchored;
    struct hash as_read; // of what the text says, without what defaults, the clock or later steps add
    // The jobs, events and patterns that were written without a namespace, with the one that they were given
    const char *const *short_names;
    size_t short_name_count;
    // What precedes the relative paths of `attach`: "" or "FOLDER/". NULL if they must not be read.
    const char *attach_prefix;
    const char *signed_by;                   // the key that an export names as the author, or NULL
    struct bytes manifest;                   // of those paths, once they are hashed (files/manifest.h)
    bool is_join_pending, is_join_undecided; // see validate/join_key.h
};

enum { JOB_SCHEMA_ERROR_COUNT_MAX = 1000 };

struct job_schema_errors {        // the errors of one file
    struct job_file_error *items; // owned; distinct, in file order
    size_t count, capacity;
    size_t total; // including repetitions, and errors beyond JOB_SCHEMA_ERROR_COUNT_MAX
};

struct job_schema_context {
    const struct job_file_node *defaults; // the `defaults:` map, or NULL
    const char *namespace_name;           // for names that include none, or NULL for `main`
    const char *zone;                     // default time zone, or NULL for UTC
    const char *user;                     // default user; "" to leave it open, NULL to require one
    const char *file;                     // path of the job file, or NULL if the job may not name local files
    const char *user_hint;                // error message for a missing user
    int64_t now_ms;                       // current time; by default, `every` intervals are counted from it
    struct job_schema_errors *errors;     // collects all errors; if NULL, reading stops at the first
};

// Builds `job` from the keys in `map`. Checks everything that does not need the fleet: triggers compile, user
// and label names are valid, and the job fits in a record. Returns false and fills *ret_error on failure.
bool job_schema_read(const struct job_file_node *map, const struct job_schema_context *context,
                     struct arena *arena, struct job_schema_job *job,
                     struct job_file_error *ret_error) WARN_UNUSED;

// Adds `error` to the context's list, if it has one. Returns true if so, and reading should continue.
bool job_schema_recover(const struct job_schema_context *context, const struct job_file_error *error);
// Checks that `map` has only the keys in `names`. Returns false and fills *ret_error if reading must stop.
bool job_schema_check_names(const struct job_schema_context *context, const struct job_file_node *map,
                            const char *const *names, size_t count,
                            struct job_file_error *ret_error) WARN_UNUSED;

bool job_schema_may_be_default(const char *key);
// Like job_schema_check_names(), for the keys that are allowed under `defaults:`.
bool job_schema_check_defaults(const struct job_file_node *defaults, const struct job_schema_context *context,
                               struct job_file_error *ret_error) WARN_UNUSED;

#endif
