// output_forwarder.h - a process that copies the output of another user's command into the runner's pipes.
//
//     command --> source pipes --> forwarder --> sink pipes --> runner, network process
//
// A process with one end of a pipe can make any operation on the other end wait, even a non-blocking one. The
// runner and the network process therefore share no pipe with a less privileged user. A forwarder that is
// held up delays only the output of its own command. It copies with read and write, so the sinks refer to no
// memory of the command. Commands of root and of the agent's own user control the runner anyway, and get no
// forwarder.
//
// The forwarder is a fork of the runner and keeps its user, so the command's user can neither trace nor
// signal it. It also stays in the runner's session, which no process of a job can join, and is recognized by
// that. It keeps the sources' write ends until the command has ended, so that the runner, which holds them
// during the spawn, is never the last to close them.
//
// It exits with 0 after output_forwarder_end, or once the sinks have no reader.
#ifndef NODE_RUNNER_EXEC_OUTPUT_FORWARDER_H
#define NODE_RUNNER_EXEC_OUTPUT_FORWARDER_H

#include "node/runner/exec/spawn.h"

enum {
    // How long the output of background processes is still forwarded after the command has ended
    OUTPUT_FORWARDER_LINGER_MS = 2000,
    // How long the result of a run waits for a forwarder that has space in its sinks but does not finish
    OUTPUT_FORWARDER_STUCK_MS = 10000,
};

struct output_forwarder_options {
    uid_t user;            // the command's user
    size_t message_size;   // if not 0, messages of this size (at most PIPE_BUF) are forwarded atomically
    bool keeps_background; // discard later output instead of closing the sources (background_processes.h)
};

// Like spawn_open_pipes, but puts a forwarder between the write ends and the read ends if the user needs one.
// Sets `ret_pid` to the forwarder, which the caller must reap, or to 0. Returns false and sets errno on
// failure.
bool output_forwarder_open_pipes(const struct output_forwarder_options *options,
                                 struct spawn_pipes *ret_pipes, pid_t *ret_pid) WARN_UNUSED;

// Tells the forwarder that the command has ended. It passes on what is left, however long the sinks are full.
void output_forwarder_end(pid_t pid);

// Returns true if the sink with the read end `reader` has no space, or if that cannot be determined.
bool output_forwarder_is_sink_full(int reader);

// Returns true if the child `pid` is in the runner's session, as forwarders are and processes of jobs are
// not.
bool output_forwarder_shares_session(pid_t pid);

#endif
