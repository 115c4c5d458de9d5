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
    // Flags for the first row of a key:
    JOB_KEY_PER_JOB = 1,  // not allowed under `defaults:`; implied for triggers
    JOB_KEY_REPEATS = 2,  // accepts a list of values
    JOB_KEY_SHORT = 4,    // printed as a plain value if only the main subkey is set
    JOB_KEY_REPLACES = 8, // in `set`, its main option alone replaces the whole map
    // Flags for any row:
    JOB_KEY_REQUIRED = 16,       // the map must have this subkey
    JOB_KEY_STORES_DEFAULT = 32, // if the subkey is missing, option.default_text is read in its place
    JOB_KEY_PRINTS_DEFAULT = 64, // printed even if it has the default value
    JOB_KEY_INPUT_ONLY = 128,    // never printed; another row prints the value
    JOB_KEY_CHECK_READS = 256,   // read by the key's `check` function, not on its own
};

struct job_key {
    const char *name;   // NULL ends the table
    const char *subkey; // NULL: the row describes the key itself
    const struct job_field *field;
    struct command_option option; // without a name if only job files have the key
    unsigned flags;
    enum definition_trigger_kind trigger; // first row: each value adds a trigger of this kind; 0: none
    const char *separator; // a plain value "A<separator>B" sets the previous row to A and this row to B
    // Optional replacements for job_field_read and job_field_print. `record` is the trigger or the
    // definition.
    job_reading_key *read;
    void (*print)(struct buffer *out, const void *record);
    job_reading_key *check; // first row, optional: validates the whole value after its rows were read
};

extern const struct job_key job_keys[];

enum { JOB_KEYS_TOP_LEVEL_COUNT = 4 };
// The keys at the top of a job file, followed by an entry without a name.
extern const struct command_option job_keys_top_level[JOB_KEYS_TOP_LEVEL_COUNT + 1];

// Returns the first row of the key after `key`. The rows in between are those of `key`.
const struct job_key *job_keys_next(const struct job_key *key);
// Returns the first row of the key with this name, or NULL.
const struct job_key *job_keys_find(const char *name);
// Returns the options of all rows by index, each once; NULL past the last.
const struct command_option *job_keys_option(size_t index);
// Expands a plain value into the map that it is short for. Returns a copy of any other node, in `arena`.
struct job_file_node *job_keys_expand(const struct job_key *key, const struct job_file_node *node,
                                      struct arena *arena);

#endif
