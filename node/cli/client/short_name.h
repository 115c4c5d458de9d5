// short_name.h - accepts the name of a transient job as messages show it: "exec.5f0c21aa", without its
// expiry.
#ifndef NODE_CLI_CLIENT_SHORT_NAME_H
#define NODE_CLI_CLIENT_SHORT_NAME_H

#include "node/cli/command_line_parser.h"
#include "proto/base/arena.h"

// If the command takes jobs, replaces each such argument with the full name, which points into `arena`. An
// argument stays if it is a job's full name, or if the agent does not know exactly one job for it.
void short_name_expand(struct command_line *line, struct arena *arena);

#endif
