// rollout_view.h - prints the rollout of a service or of a job with `ensure`, and waits for its outcome.
#ifndef NODE_CLI_COMMANDS_JOBS_ROLLOUT_VIEW_H
#define NODE_CLI_COMMANDS_JOBS_ROLLOUT_VIEW_H

#include "node/cli/client/session.h"

void rollout_view_print(const struct control_rollout *rollout); // the lines of `show`, if there is a rollout
// Says how to go on if the job's release was rejected. For a command that leaves the job unchanged.
void rollout_view_notice_rejected(const struct job_view *view);
// Warns that pruning a service is no rollout, since the job may only have been renamed.
void rollout_view_notice_pruned(const struct job_view *view);

// Fails if --wait or --again is given for a job that has no releases.
int rollout_view_check_options(const struct command_line *line,
                               const struct definition *definition) WARN_UNUSED;
// Waits for the outcome of the job's `release` (as in its definition), and reports it on stderr. Returns
// COMMAND_DONE only if it has succeeded. Adds that outcome to `rollouts` in the command's `document`.
int rollout_view_wait(struct session *session, const char *job, uint64_t release,
                      json_t *document) WARN_UNUSED;

#endif
