// add_options.h - the options of `add` as the tree of a job file, and errors about it in terms of options.
//
// So one schema reads both. What people say of a time ("tomorrow 02:30", "in 1h") is written down as the
// instant it means, which a file cannot have.
#ifndef NODE_CLI_JOB_ADD_OPTIONS_H
#define NODE_CLI_JOB_ADD_OPTIONS_H

#include "node/cli/command_line.h"
#include "node/cli/job/job_file.h"

// Fills the map of one job. With the map that it had `before` (else NULL), what the options leave out is not
// missed. A command_status, said on stderr.
int add_options_read(const struct command_line *line, const struct job_file_node *before, struct arena *arena,
                     struct job_file_node *map) WARN_UNUSED;

// Every --OPTION K=V as a map under the key `option`, where there is one. A command_status, said on stderr.
int add_options_pairs(const struct command_line *line, const char *option, struct arena *arena,
                      struct job_file_node *map) WARN_UNUSED;

struct add_options_key {
    const char *key;  // of a job; NULL: it is no option of one
    const char *part; // in the map under that key; NULL: it stands for the whole
};
struct add_options_key add_options_key_of(const char *option);

// Says what the schema refuses; returns COMMAND_USAGE.
int add_options_refuse(const struct job_file_error *error);

enum {
    ADD_OPTIONS_TEXT_ROOM = 512,
};

// The same text with options instead of the keys of a job file: "`not_before`" becomes "`--not-before`".
void add_options_name(const char *text, char ret_text[ADD_OPTIONS_TEXT_ROOM]);

#endif
