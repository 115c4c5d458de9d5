// apply_source.h - the source of a job: the folder or repository whose `apply` may replace and prune it.
#ifndef NODE_CLI_COMMANDS_JOBS_APPLY_SOURCE_H
#define NODE_CLI_COMMANDS_JOBS_APPLY_SOURCE_H

#include "node/cli/command.h"
#include "proto/record/definition.h"

// Finds the source of the command's files, or NULL if they have none. Returns a command_status.
int apply_source_read(const struct command_line *line, struct arena *arena,
                      const char **ret_source) WARN_UNUSED;
bool apply_source_matches(const struct definition *definition, const char *source); // `source` may be NULL

struct job_set;
struct signer;
struct trust_definition;
// Returns true if `job` can be of the same source as `files`, and `signer` may remove it. Any key can claim
// any source, so the job's key must have permission for the namespaces of the files.
bool apply_source_is_shared(const struct signer *signer, const struct job_set *files,
                            const struct trust_definition *job);

#endif
