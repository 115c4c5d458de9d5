// command_line_parser.h - parses argv according to the command table.
//
// Global options may come before or after the command name. Everything after `--` is passed to the command
// unparsed (add NAME --every 5m -- ls -l). All strings point into argv.
#ifndef NODE_CLI_COMMAND_LINE_PARSER_H
#define NODE_CLI_COMMAND_LINE_PARSER_H

#include <stdint.h>

#include "node/cli/command.h"

struct command_value {
    const struct command_option *option;
    const char *text; // the option's value, or "" for a flag
};

struct command_line {
    const struct command_table *table; // borrowed; the table used for parsing
    const struct command *command;
    struct command_value *values; // owned, in the order given
    size_t value_count;
    const char **arguments; // owned array
    size_t argument_count;
    const char *const *rest; // the words after `--`
    size_t rest_count;
    bool has_rest;
    int64_t typed_ms; // wall time at which the line was parsed
    bool wants_help;  // true if --help or -h was given
};

// Parses argv. Returns 0, or prints a one-line error and returns COMMAND_USAGE. Call command_line_deinit() in
// both cases.
int command_line_parse(const struct command_table *table, int argc, char **argv,
                       struct command_line *ret_line);
// Returns the value of the option `name` in a line that only a later version may be able to parse, or NULL.
// Prints nothing, and takes an unknown option for a flag.
const char *command_line_peek(const struct command_table *table, int argc, char **argv, const char *name);
void command_line_deinit(struct command_line *line);

// Returns the option's value (the first, if it is repeated), "" for a flag that is set, or NULL if the option
// is absent.
const char *command_line_find(const struct command_line *line, const char *option);
bool command_line_has(const struct command_line *line, const char *option);
// Returns the value of a repeatable option at `index`, or NULL past the last.
const char *command_line_find_nth(const struct command_line *line, const char *option, size_t index);
// Returns the positional argument at `index`, or NULL past the last.
const char *command_line_argument(const struct command_line *line, size_t index);

// Parses a decimal integer from 1 to `max`, without sign or spaces. Returns false if it is invalid.
bool command_line_parse_count(const char *text, uint32_t max, uint32_t *ret_count);

// Returns the option name or alias that `typed` (without dashes) is probably a mistake for, or NULL.
const char *command_line_nearest_option(const struct command *command, const char *typed);

#endif
