// side_command.h - a further shell command of a run, such as its check, with the run's user, environment,
// secrets, directory and limits. It is tried every second until it exits with 0 or its time is up. The check
// of a service is then repeated, with new time, for as long as its spawn_check says.
//
//     supervisor --- helper `katydid-side` --- the current try, and all that it leaves behind
//
// The helper is forked when the run starts, and so has the spawn request. It does all that can block. It
// holds a process set of its own (process_set.h), which is killed after each try and is no part of the run's.
// Only when the time is up does it write to the run's log: the end of the last try's output, masked.
#ifndef NODE_RUNNER_EXEC_SIDE_COMMAND_H
#define NODE_RUNNER_EXEC_SIDE_COMMAND_H

#include "node/runner/exec/spawn.h"

struct side_command { // may be zeroed
    enum {
        SIDE_COMMAND_NONE,
        SIDE_COMMAND_WAITING,
        SIDE_COMMAND_TRYING,
        SIDE_COMMAND_EXPIRED,
        SIDE_COMMAND_CANCELLED,
    } state;
    pid_t helper;
    struct side_progress *progress; // owned; shared with the helper
    uint64_t wake_at_ms, until_ms;  // monotonic; `until_ms` ends the state
};

// Forks the helper for the command `line`. Its output goes to `log`, with `name` before each line. Returns
// false and sets errno on failure. The caller must have all signals blocked.
bool side_command_open(struct side_command *side, const struct spawn_request *request, const char *name,
                       const char *line, int log) WARN_UNUSED;
void side_command_begin(struct side_command *side, uint64_t until_ms); // only while WAITING
void side_command_cancel(struct side_command *side, uint64_t now_ms);  // in any state
void side_command_tick(struct side_command *side, uint64_t now_ms);    // call at `wake_at_ms`
bool side_command_has_passed(const struct side_command *side);         // although the helper may go on
// Call with the wait status of the helper. Returns why the command has not succeeded, or an empty reason.
struct reason side_command_close(struct side_command *side, int status);

#endif
