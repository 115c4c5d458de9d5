// condition_commands.h - runs condition commands (`when: {command: ...}`), which decide whether a run may start.
//
//     trials_start --> starting --> running --> finished --> result queried --> (removed)
//
// A condition command is spawned like a job's command (exec/spawn_pool.h). Its output is discarded, and its
// process group is killed after TRIALS_LIMIT_MS. The runner does not wait for it: the next START of the same
// run picks up the result. It is not an attempt, so it is not journaled.
#ifndef NODE_RUNNER_CONDITIONS_CONDITION_COMMANDS_H
#define NODE_RUNNER_CONDITIONS_CONDITION_COMMANDS_H

#include <sys/types.h>

#include "node/runner/exec/spawn_pool.h"

enum {
    TRIALS_FAILED = 1,
    TRIALS_PENDING, // no result yet; ask again soon
    TRIALS_UNKNOWN, // not started yet, and a slot is free
};
enum {
    TRIALS_LIMIT_MS = 10000,
    TRIALS_KEEP_MS = 5000, // how long an unqueried result is kept
    TRIALS_RETRY_MS = 900, // how long a failure is cached after it is first reported
    TRIALS_COUNT_MAX = 64,
};

struct trials {
    struct trials_item *items; // owned
    size_t count, capacity;
};

void trials_deinit(struct trials *trials); // kills running commands; safe on a zeroed struct

// Returns the id of the condition command for a run and definition. It differs from every run id.
struct run_id trials_id(const struct run_id *run, const struct hash *definition);
// Returns 0 if the command succeeded, and consumes that result. Otherwise returns TRIALS_FAILED with a
// reason, TRIALS_PENDING or TRIALS_UNKNOWN.
int trials_poll(struct trials *trials, const struct run_id *id, uint64_t now_ms,
                struct reason *ret_reason) WARN_UNUSED;
void trials_start(struct trials *trials, struct starters *starters, const struct run_id *id,
                  const struct spawn_request *request);

// Returns false if `done` is not a condition command
bool trials_spawned(struct trials *trials, const struct starters_result *done);
bool trials_has(const struct trials *trials, pid_t pid);
// Reaps an exited child; false if it is not a condition command
bool trials_reap(struct trials *trials, pid_t pid);
void trials_tick(struct trials *trials, uint64_t now_ms);

#endif
