// job_set_loader.h - loads the jobs of one or more job files and validates all of them before any is used.
#ifndef NODE_CLI_JOBFILE_JOB_SET_LOADER_H
#define NODE_CLI_JOBFILE_JOB_SET_LOADER_H

#include "crdt/avl_tree.h"
#include "node/cli/jobfile/job_schema_parser.h"

struct job_set {
    struct arena arena;          // owns the memory that the jobs point to
    struct job_schema_job *jobs; // in file order; owned
    size_t job_count, job_capacity;
    struct tree names;                   // set of all "namespace/name" strings and namespaces; in the arena
    const struct job_set_nested *nested; // list of the jobs that only subfolders define; in the arena
};

void job_set_deinit(struct job_set *set); // safe on a zeroed struct

// Parses the text of a job file and adds its jobs. Returns false and fills *ret_error on failure. If the
// context collects errors, only one that ends the reading is a failure.
bool job_set_add(struct job_set *set, struct bytes text, const struct job_schema_context *context,
                 struct job_file_error *ret_error) WARN_UNUSED;
// The same for the text that `export` prints for `job`.
bool job_set_add_exported(struct job_set *set, const struct definition *job,
                          struct job_file_error *ret_error) WARN_UNUSED;
// Returns true if `wanted` was read from an unedited export or draft of `job`. The definitions can still
// differ, because a crafted record changes when it is printed, read and completed.
bool job_set_is_export_of(const struct job_schema_job *wanted, const struct definition *job);
// Adds the jobs of a file, or of stdin for "-". Its relative paths start beside `context->file` if that is
// set. Returns a command_status and prints errors to stderr.
int job_set_add_file(struct job_set *set, const char *path,
                     const struct job_schema_context *context) WARN_UNUSED;

bool job_set_is_folder(const char *path);
// Adds the valid jobs of all files and folders, and prints the errors of all files.
// Job files in subfolders are only reported and noted in `nested`: they may be attached, fetched or vendored,
// and must not get signed.
int job_set_add_files(struct job_set *set, const char *const *paths, size_t count,
                      const struct job_schema_context *context) WARN_UNUSED;

// Returns a file in a subfolder that defines the job "namespace/name", or is too faulty to tell; or NULL.
const char *job_set_find_nested(const struct job_set *set, const char *job);
bool job_set_has_namespace(const struct job_set *set, const char *namespace_name);
bool job_set_has_job(const struct job_set *set, const char *namespace_name, const char *name);

// Prints one warning to stderr for each concurrency group whose jobs specify different limits.
void job_set_warn_of_groups(const struct job_set *set);

// Reads a file of at most LIMIT_JOB_FILE_SIZE_MAX bytes. Returns a command_status and prints errors to
// stderr.
int job_set_read_text(const char *path, struct buffer *ret_text) WARN_UNUSED;

#endif
