// option.h - parsers for options that several commands share: node names, labels, hosts, numbers and times.
//
// Functions that return int return a command_status and print errors to stderr.
#ifndef NODE_CLI_OPTIONS_OPTION_H
#define NODE_CLI_OPTIONS_OPTION_H

#include "node/cli/command_line_parser.h"
#include "node/cli/output/typed_time_parser.h"
#include "node/os/socket_address.h"
#include "proto/record/authority_records.h"

// Returns the host name up to the first dot, or "node" if that is not a valid node name.
void option_host_name(char ret_name[NAME_SIZE]);
// Parses `--OPTION NAME`. Leaves `ret_name` unchanged if the option is absent.
int option_name(const struct command_line *line, const char *option, char ret_name[NAME_SIZE]) WARN_UNUSED;
// Parses every `--label K=V` into the arena. Leaves `ret_labels` unchanged if there is none.
int option_labels(const struct command_line *line, struct arena *arena,
                  struct labels *ret_labels) WARN_UNUSED;
// Like option_labels(), for another option.
int option_labels_of(const struct command_line *line, const char *option, struct arena *arena,
                     struct labels *ret_labels) WARN_UNUSED;

// option_check_host() validates a host given by the user: an IP address or a name, with an optional port.
// option_find_host() also resolves it, with `port` as the default. Error messages start with `where`, the
// name of the option or argument.
int option_check_host(const char *where, const char *text);
int option_find_host(const char *where, const char *text, uint16_t port, struct socket_lookup *ret_host);

// These parsers leave the result unchanged if the option is absent.
int option_count(const struct command_line *line, const char *option, uint32_t max,
                 uint32_t *ret_count) WARN_UNUSED;
int option_duration(const struct command_line *line, const char *option, uint64_t *ret_ms) WARN_UNUSED;
// Reads --within, the time that a run request stays valid.
int option_within(const struct command_line *line, uint64_t default_ms, uint64_t *ret_ms) WARN_UNUSED;
// Parses a time option. Prints a notice if a daylight saving change skips or repeats that local time.
int option_time(const struct command_line *line, const char *option, const struct typed_time_context *context,
                int64_t *ret_ms) WARN_UNUSED;
// Like option_time(), in the local time zone. Rejects a time in the past.
int option_future(const struct command_line *line, const char *option, int64_t *ret_ms) WARN_UNUSED;

#endif
