// command.h - the table of commands: what each is called, what it takes, who does it.
//
// One table feeds the parser (command_line.h), help, completion and usage errors, so they cannot
// disagree. A command that this build does not do is not in the table.
#ifndef NODE_CLI_COMMAND_H
#define NODE_CLI_COMMAND_H

#include <stdbool.h>
#include <stddef.h>

enum command_status { // exit status of the process
    COMMAND_DONE = 0,
    COMMAND_FAILED = 1, // refused or failed: one line on stderr
    COMMAND_USAGE = 2,
    COMMAND_NO_AGENT = 3, // nobody answers at DIR
    COMMAND_NOT_FOUND = 4,
    COMMAND_PARTIAL = 5, // answered, but not by everybody who may know
};

struct command_option {
    const char *name;     // without the dashes
    const char *argument; // "DUR"; NULL: a switch
    bool is_repeatable;
    const char *help;
};

struct command_line;

struct command {
    const char *name;
    struct {
        const char *usage; // as the usage line shows them, without options
        size_t count_min, count_max;
    } arguments;
    bool takes_rest; // words after `--` are the command's own
    const char *help;
    const char *example; // without "katydid "
    const struct command_option *options;
    size_t option_count;
    int (*run)(const struct command_line *line);
    const char *details; // lines of at most 80 columns for `katydid help NAME`; NULL: none
};

struct command_table {
    const struct command_group *const *groups; // command_group.h; in the order of `katydid help`
    size_t group_count;
};

// All commands of this program. Commands reach it through their struct command_line.
extern const struct command_table command_table;

// Runs the command in argv. Returns the exit status of the process.
int command_main(int argc, char **argv);

size_t command_count(const struct command_table *table);
const struct command *command_get(const struct command_table *table, size_t index);
const struct command *command_find(const struct command_table *table, const char *name);
// What stands in `katydid help` above this command and those that follow; NULL: nothing.
const char *command_find_heading(const struct command_table *table, const struct command *command);

// Has nothing but options: those that every command takes, before or after its name.
extern const struct command command_global;

#endif
