// output_forwarder.h - an unprivileged process that copies a command's output into the runner's pipes, and
// masks its secrets.
//
//     command --> source pipes --> forwarder --> sink pipes --> runner, network process
//
// A process with one end of a pipe can make any operation on the other end wait, even a non-blocking one.
// Only the forwarder therefore shares a pipe with a less privileged user, and it delays only its own command.
// It copies with read and write, so the sinks refer to no memory of the command. No failure lets unmasked
// output through, because the command never has a sink.
//
// The forwarder is a fork of the command's supervisor. If that is root, it becomes OUTPUT_FORWARDER_USER, so
// the command's user can neither trace nor signal it. It keeps the sources' write ends until the command has
// ended, so that the supervisor is never the last to close them.
//
// It exits with 0 after OUTPUT_FORWARDER_END_SIGNAL or its parent's death, when it has passed on what is
// left, or once the sinks have no reader.
#ifndef NODE_RUNNER_EXEC_OUTPUT_FORWARDER_H
#define NODE_RUNNER_EXEC_OUTPUT_FORWARDER_H

#include <signal.h>
#include <sys/types.h>

#include "node/runner/exec/opened_secrets.h"
#include "node/runner/masking/masker.h"

enum {
    // How long the output of background processes is still forwarded after the command has ended
    OUTPUT_FORWARDER_LINGER_MS = 2000,
    OUTPUT_FORWARDER_END_SIGNAL = SIGUSR2, // also understood by the forwarders of 1.0.0
    OUTPUT_FORWARDER_USER = 65533,         // user and group id; Debian and systemd assign it to no account
};

struct output_forwarder_options {
    size_t message_size;    // if not 0, messages of this size (at most PIPE_BUF) are forwarded atomically
    bool keeps_background;  // discard later output instead of closing the sources, so that no writer gets
                            // SIGPIPE
    bool masks_only_errors; // the runner itself reads standard output (watch/line_secrets.h)
};

struct output_forwarder_stream {
    int source;           // non-blocking read end of the command's pipe
    int source_writer;    // its write end, or -1
    int sink;             // write end, or -1 once the stream is finished
    uint64_t unread_size; // bytes still to read from the source; UINT64_MAX while that is open-ended
    struct masker_stream masking;
    struct buffer unwritten; // bytes for which the sink had no space
};

struct output_forwarder {
    struct output_forwarder_options options;
    struct output_forwarder_stream streams[2]; // standard output and standard error
    const struct opened_secrets *secrets;      // borrowed; what to mask, or NULL to use `masker`
    struct masker *masker;                     // may be NULL
};

// Forks the forwarder from a process with one thread. The caller keeps its own descriptors and memory.
// Returns the pid, or -1.
pid_t output_forwarder_fork(struct output_forwarder *forwarder) WARN_UNUSED;

#endif
