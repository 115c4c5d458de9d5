// file_warnings.h - warns of the edits after which files that are already in a watched path start no run.
#ifndef NODE_CLI_VALIDATE_FILE_WARNINGS_H
#define NODE_CLI_VALIDATE_FILE_WARNINGS_H

#include "proto/record/definition.h"

// Prints a notice for each path that the change of a job from `before` to `next` has watched afresh. `next`
// must have its version (job_change_set_next()). It is NULL for a job that is pruned, and so perhaps renamed.
void file_warnings_print(const struct definition *before, const struct definition *next);

#endif
