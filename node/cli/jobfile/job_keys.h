// job_keys.h - the table of job-file keys. It drives the reader, the YAML writer, the options of `add` and
// `set`, the help and the reference documentation.
//
// A key has one row, followed by one row for each nested key. If the first row has a subkey too, that is the
// main subkey, and a plain value is short for it: `retry: 3` means `retry: {times: 3}`. Keys are read,
// printed and listed in table order.
#ifndef NODE_CLI_JOBFILE_JOB_KEYS_H
#define NODE_CLI_JOBFILE_JOB_KEYS_H

#include "node/cli/command.h"
#include "node/cli/jobfile/job_field.h"

enum job_key_flag {
    // The next four flags apply to a job-file key as a whole, and are set in its first table row.
    JOB_KEY_PER_JOB = 1, // the key is not allowed under `defaults:`; trigger keys never are
    JOB_KEY_REPEATS = 2, // accepts a list of values
    // Print the shorthand `retry: 3` instead of `retry: {times: 3}` if no other nested key is set
    JOB_KEY_SHORT = 4,
    // When `katydid set` changes this key's main value, its other nested keys are removed
    JOB_KEY_REPLACES = 8,
    // Flags for any row:
    JOB_KEY_REQUIRED = 16,       // the map must have this subkey
    JOB_KEY_STORES_DEFAULT = 32, // if the subkey is missing, option.default_text is read in its place
    JOB_KEY_PRINTS_DEFAULT = 64, // printed even if it has the default value
    JOB_KEY_INPUT_ONLY = 128,    // the value is accepted but not printed, because another table row prints it
    JOB_KEY_CHECK_READS = 256, // the value is parsed by the key's `check` function, not by the generic reader
};

struct job_key {
    const char *name;   // name of the job-file key; NULL marks the end of the table
    const char *subkey; // name of the nested key, or NULL if this row describes the key itself
    const struct job_field *field;
    struct command_option option; // the equivalent command-line option; its name is NULL if there is none
    unsigned flags;
    // The kind of trigger that this job-file key adds, or 0 if none. Only the key's first table row sets it.
    enum definition_trigger_kind trigger;
    // If not NULL, users may write two nested keys as one value, "A<separator>B". A is the value of the key
    // in the previous table row, and B is the value of this one.
    const char *separator;
    // Optional replacements for job_field_read and job_field_print. `record` is the trigger or the
    // definition.
    job_reading_key *read;
    void (*print)(struct buffer *out, const void *record);
    // Optional function that validates the key after all its nested keys are read. Only the key's first table
    // row sets it.
    job_reading_key *check;
};

extern const struct job_key job_keys[];

enum { JOB_KEYS_TOP_LEVEL_COUNT = 4 };
// The keys at the top of a job file, followed by an entry without a name.
extern const struct command_option job_keys_top_level[JOB_KEYS_TOP_LEVEL_COUNT + 1];

// Skips the table rows of `key` and its subkeys, and returns the first row of the next key.
const struct job_key *job_keys_next(const struct job_key *key);
// Returns the first row of the key with this name, or NULL.
const struct job_key *job_keys_find(const char *name);
// Writes the other name by which a job file may call `key`: its option's alias or name, with underscores.
// Returns false if that is the key's own name.
bool job_keys_alias(const struct job_key *key, char ret_alias[NAME_SIZE]);
// Returns the command-line option number `index` of the key table, or NULL past the last. An option that
// several rows share is counted once.
const struct command_option *job_keys_option(size_t index);

struct job_keys_subset {
    const char *names;                 // of options, separated by commas
    struct command_option options[48]; // filled on first use
    size_t count;
};

// Like job_keys_option(), for a command that takes only some of the options.
const struct command_option *job_keys_subset_option(struct job_keys_subset *subset, size_t index);
// Expands a shorthand value into its full map, such as `retry: 3` into `retry: {times: 3}`. Any other node is
// returned as a copy in `arena`.
struct job_file_node *job_keys_expand(const struct job_key *key, const struct job_file_node *node,
                                      struct arena *arena);

#endif
