// apply.h - the `apply` command as a part of `revert`.
#ifndef NODE_CLI_COMMANDS_JOBS_APPLY_H
#define NODE_CLI_COMMANDS_JOBS_APPLY_H

#include "node/cli/client/sign_gate.h"

struct apply_revert {
    struct gate_origin origin; // the version that the job file was printed from
    struct hash present;       // id of the version to replace, or zero if the job is deleted
    // `origin` is further back than the version before. Unless the user has signed both it and the present
    // one, a thief may have chosen it.
    bool skips;
};

// Runs `apply`. `revert` is NULL if the files are the user's own. Returns a command_status.
int apply_run(const struct command_line *line, const struct apply_revert *revert) WARN_UNUSED;

#endif
