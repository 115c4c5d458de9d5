// command.h - the command table: names, arguments, options, help text and handlers.
//
// The parser (command_line_parser.h), help, completion, man pages and reference documentation all read this
// table.
#ifndef NODE_CLI_COMMAND_H
#define NODE_CLI_COMMAND_H

#include "proto/base/bytes.h"

enum command_status { // exit code of the process; see `katydid help exit-codes`
    COMMAND_DONE = 0,
    COMMAND_FAILED = 1,
    COMMAND_USAGE = 2,
    COMMAND_NO_AGENT = 3,
    COMMAND_NOT_FOUND = 4,
    COMMAND_PARTIAL = 5,
    COMMAND_DRIFT = 6,
};

// Evaluates `call` once. Unless it yields COMMAND_DONE, returns its status from the calling function.
#define RETURN_IF_ERROR(call)                                                                                \
    do {                                                                                                     \
        int call_status = (call);                                                                            \
        if (call_status != COMMAND_DONE)                                                                     \
            return call_status;                                                                              \
    } while (0)

struct command_option {
    const char *name;     // option name without the leading dashes
    const char *argument; // placeholder for the value, like "DUR", or NULL for a flag
    const char *help;     // one line of help text
    const char *default_text;
    const char *alias;   // alternative spelling of `name`, or NULL
    const char *heading; // if set, the help starts a new option group with this heading
    bool is_repeatable;
    char letter; // a flag's short form, like 'n' for -n, or 0
};

struct command_line;

struct command {
    const char *name;
    struct {
        const char *usage; // the arguments as shown in the usage line, without options
        size_t count_min, count_max;
    } arguments;
    enum { COMMAND_SSH, COMMAND_SSH_OR_HTTP, COMMAND_LOCAL } reach; // what --url may be
    bool takes_rest;   // true if the words after `--` go to command_line.rest
    bool refuses_json; // its output is only text
    const char *help;
    const char *example; // example command line without the leading "katydid "
    const struct command_option *options;
    size_t option_count;
    // Optional callback that supplies additional options: returns the one at `index`, or NULL past the last.
    const struct command_option *(*more_options)(size_t index);
    // If set, `katydid help NAME` lists only these options, separated by commas, unless it is given --all.
    const char *common_options;
    int (*run)(const struct command_line *line);
    const char *details; // optional paragraph for `katydid help NAME`
};

struct command_table {
    // Groups of commands (command_group.h), in the order in which `katydid help` lists them
    const struct command_group *const *groups;
    size_t group_count;
};

// All commands of this program. Commands reach it through their struct command_line.
extern const struct command_table command_table;

// Runs the command in argv. Returns the exit status of the process.
int command_main(int argc, char **argv);

size_t command_count(const struct command_table *table);
const struct command *command_get(const struct command_table *table, size_t index);
const struct command *command_find(const struct command_table *table, const char *name);
// Returns the heading that `katydid help` prints above this command, or NULL.
const char *command_find_heading(const struct command_table *table, const struct command *command);

// Returns the option at `index`, or NULL past the last. `command` may be NULL.
const struct command_option *command_option_at(const struct command *command, size_t index);
// Returns true if `name` is the option's name or alias.
bool command_option_is_named(const struct command_option *option, struct bytes name);
// Finds "-n", "--name" or "--name=value" among the options of `command` (may be NULL) and the global ones.
// Abbreviated names are not accepted, because adding an option could change what an abbreviation in a script
// means.
const struct command_option *command_find_option(const struct command *command, const char *word);
// Returns the help line with the default and the alias added. The caller frees it.
char *command_option_describe(const struct command_option *option);

// A pseudo-command that holds the global options, which every command accepts before or after its name.
extern const struct command command_global;

#endif
