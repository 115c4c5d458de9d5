// support_spawn.h - starts a command on the calling thread, which the runner itself must never do.
#ifndef TESTS_UNIT_SUPPORT_SUPPORT_SPAWN_H
#define TESTS_UNIT_SUPPORT_SUPPORT_SPAWN_H

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "node/runner/exec/spawn.h"

struct support_spawn_process {
    pid_t pid;
    int output; // non-blocking, close-on-exec read ends; the caller closes them
    int errors;
};

// Opens pipes and starts the command, blocking until exec. On failure returns false and leaves no descriptors
// open.
static inline bool support_spawn(const struct spawn_request *request,
                                 struct support_spawn_process *ret_process, struct reason *ret_reason)
{
    struct spawn_pipes pipes;
    struct spawn_diagnosis result;
    pid_t pid = 0;
    if (!spawn_open_pipes(&pipes)) {
        *ret_reason = reason_make(REASON_START_ERROR, strerror(errno));
        return false;
    }
    bool is_started = spawn_exec(request, &pipes, &pid, &result);
    spawn_close_writers(&pipes);
    if (is_started) {
        *ret_process = (struct support_spawn_process){pid, pipes.output[0], pipes.errors[0]};
        return true;
    }
    *ret_reason = result.reason;
    close(pipes.output[0]);
    close(pipes.errors[0]);
    return false;
}

#endif
