// apply_source.h - the source of a job: the folder or repository whose `apply` may replace and prune it.
#ifndef NODE_CLI_COMMANDS_JOBS_APPLY_SOURCE_H
#define NODE_CLI_COMMANDS_JOBS_APPLY_SOURCE_H

#include "node/cli/command.h"
#include "proto/record/definition.h"

// Finds the source of the command's files, or NULL if they have none. Returns a command_status.
int apply_source_read(const struct command_line *line, struct arena *arena,
                      const char **ret_source) WARN_UNUSED;
bool apply_source_matches(const struct definition *definition, const char *source); // `source` may be NULL

#endif
