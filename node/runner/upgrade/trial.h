// trial.h - the way back from a hot upgrade whose program has yet to prove healthy.
//
// A runner is on trial while it executes PROGRAM_TRIAL (os/agent_program.h). One rename commits the trial.
// Until then every start of the agent, as after a power cut, executes the old program, which undoes the
// trial. A runner that crashes or hangs executes the old program from its signal handler, so the way back
// needs no service manager.
#ifndef NODE_RUNNER_UPGRADE_TRIAL_H
#define NODE_RUNNER_UPGRADE_TRIAL_H

#include "node/runner/upgrade/upgrade_state.h"

// --- in the old program, while there is no network process ---

// Keeps this program and, if the new one `migrates` it, a copy of the database. Returns 0 or -errno.
int trial_prepare(const struct agent_dir *dir, bool migrates) WARN_UNUSED;
// Removes what a trial has left. If it was not committed, the copy replaces the database.
void trial_undo(const struct agent_dir *dir);

// --- in the new program ---

// Begins the trial if this program is on one. `file` is the inherited upgrade state, and is then taken.
// `state` and `argv` are borrowed until trial_end().
bool trial_begin(const struct upgrade_state *state, int file, const char *const *argv);
bool trial_is_open(void);
const char *trial_old_program(void);
// Saves what the old program inherits after a crash, and restarts the watchdog. Runs are included only until
// the main loop begins, because each turn outdates them. `network` is the network process, or 0.
void trial_checkpoint(bool has_runs, pid_t network);
// Executes the old program with the last checkpoint and the runs that can be saved. Returns if there is no
// trial.
void trial_abort(void);
int trial_commit(void) WARN_UNUSED; // returns 0 or -errno
void trial_end(void);

#endif
