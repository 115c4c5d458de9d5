// add_options.h - converts the options of `add` into a job-file tree, and rewords schema errors in terms of
// options.
//
// This lets one schema validate both options and job files. Relative times ("tomorrow 02:30", "in 1h") are
// not allowed in a file, so they are converted to absolute times.
#ifndef NODE_CLI_JOBFILE_ADD_OPTIONS_H
#define NODE_CLI_JOBFILE_ADD_OPTIONS_H

#include "node/cli/command_line_parser.h"
#include "node/cli/jobfile/job_file_yaml_tree.h"

struct definition;
struct preview;

// Converts the command-line options to the job-file keys of one job and stores them in `map`. When an
// existing job is changed, `before` holds its current keys and required options may be omitted; otherwise
// `before` is NULL. Returns a command_status and prints errors to stderr.
int add_options_read(const struct command_line *line, const struct job_file_node *before, struct arena *arena,
                     struct job_file_node *map) WARN_UNUSED;
// For a lasting job, after add_options_read(): replaces the value of `--stdin -` with the text on standard
// input, and refuses input that no option reads. Returns a command_status.
int add_options_read_input(const struct command_line *line, struct arena *arena,
                           struct job_file_node *map) WARN_UNUSED;

// Collects every --OPTION K=V into a map and stores it under the key `option`, unless it is empty. Returns a
// command_status and prints errors to stderr.
int add_options_pairs(const struct command_line *line, const char *option, struct arena *arena,
                      struct job_file_node *map) WARN_UNUSED;

// Returns true if the option sets a key of the job.
bool add_options_has(const char *option);

// Prints a job validation error, naming command-line options instead of job-file keys. Returns COMMAND_USAGE.
int add_options_print_error(const struct job_file_error *error);

enum {
    ADD_OPTIONS_TEXT_SIZE = 512,
};

// Copies `text`, replacing job-file keys with option names: "`not_before`" becomes "`--not-before`".
void add_options_reword(const char *text, char ret_text[ADD_OPTIONS_TEXT_SIZE]);
// Prints an error and fails if the job would never be due. `verb` completes "nothing was ...".
int add_options_check_future(const struct command_line *line, const struct preview *preview,
                             const struct definition *definition, const char *verb);
// Postpones each --at time that has passed since the command was typed, such as `now`, to the start of the
// schedule, because earlier times are never due. Call once the definition has its version.
void add_options_keep_due(const struct command_line *line, struct definition *definition,
                          struct arena *arena);

#endif
