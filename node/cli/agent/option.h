// option.h - what several commands take alike: names and labels of nodes, hosts, numbers, times.
//
// Functions that return int give a command_status; what is wrong has been said on stderr.
#ifndef NODE_CLI_AGENT_OPTION_H
#define NODE_CLI_AGENT_OPTION_H

#include "node/cli/command_line.h"
#include "node/cli/output/typed_time.h"
#include "node/io/socket.h"
#include "proto/authority.h"

// The machine's name up to the first dot where it is fit to be one, else "node".
void option_host_name(char ret_name[NAME_ROOM]);
// --OPTION NAME; not given, `ret_name` stays.
int option_name(const struct command_line *line, const char *option, char ret_name[NAME_ROOM]) WARN_UNUSED;
// Every --label K=V, in the arena; none given, `ret_labels` stays.
int option_labels(const struct command_line *line, struct arena *arena,
                  struct labels *ret_labels) WARN_UNUSED;

enum { OPTION_PORT_DEFAULT = 5289 };

// Where a person says a machine is: a numeric address or a name, perhaps with a port; without one it is
// `port`. What is said begins with `where`, the option or argument it was written at.
int option_check_host(const char *where, const char *text);
int option_find_host(const char *where, const char *text, uint16_t port, struct socket_lookup *ret_host);

// Each leaves its result as it was where the option is not given.
int option_count(const struct command_line *line, const char *option, uint32_t most,
                 uint32_t *ret_count) WARN_UNUSED;
int option_duration(const struct command_line *line, const char *option, uint64_t *ret_ms) WARN_UNUSED;
// Says what was made of a time that the clock never shows, or shows twice.
int option_time(const struct command_line *line, const char *option, const struct typed_time_context *context,
                int64_t *ret_ms) WARN_UNUSED;
// The same on this machine's clock, of a time that has not passed.
int option_future(const struct command_line *line, const char *option, int64_t *ret_ms) WARN_UNUSED;

#endif
