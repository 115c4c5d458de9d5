// stream_command.h - supervises the command of a stream trigger, and splits its output into lines.
//
// Nothing is read while the reader is full, so a fast command blocks instead of losing lines. Standard error
// is masked by the forwarder, and goes to the process log. A command that ends is due again
// after an exponential backoff, once all its output has been read.
#ifndef NODE_RUNNER_WATCH_STREAM_COMMAND_H
#define NODE_RUNNER_WATCH_STREAM_COMMAND_H

#include "node/runner/exec/children.h"
#include "proto/local/stream_activity.h"

enum {
    STREAM_COMMAND_LINE_SIZE_MAX = LIMIT_PAYLOAD_SIZE_MAX,
    STREAM_COMMAND_ERROR_SIZE_MAX = 4096, // a longer line of standard error is cut off
};

struct stream_command_pipe {
    int fd; // owned; the read end, or -1
    bool is_polled;
    size_t read_bytes;     // since the last tick
    struct buffer partial; // owned; the unfinished line, cut off if `is_too_long`
    bool is_too_long;
};

struct stream_command;
// Receives a line without its newline. Call stream_command_read() after clearing `is_reader_full`.
typedef void stream_command_reader(struct stream_command *command, struct bytes line);

struct stream_command {
    const char *job;              // borrowed; the name for the log
    int ready;                    // borrowed; the epoll descriptor that watches the pipes
    struct children_entry *child; // borrowed; NULL once the processes have ended and their output is complete
    struct stream_command_pipe output, errors;

    uint64_t started_ms, restart_ms;
    uint64_t kill_ms;                // when to send SIGKILL; 0 unless the latest command was told to stop
    uint32_t exit_count;             // early exits in a row
    struct reason ending;            // how the latest command ended
    bool has_error;                  // it wrote `activity.last_error`
    char problem[FRAME_REASON_SIZE]; // packed reason if the command keeps ending, otherwise ""
    uint64_t log_reset_ms;
    uint32_t logged_count; // lines of standard error in the current minute

    stream_command_reader *on_line;
    bool is_reader_full; // set by the caller
    struct stream_activity activity;
    uint32_t too_long_count, lost_count; // dropped lines; the caller resets these counts
};

void stream_command_init(struct stream_command *command, const char *job, int ready,
                         stream_command_reader *on_line);
void stream_command_deinit(struct stream_command *command); // kills the command
// Returns true until the command has ended and its pipes are closed.
bool stream_command_is_active(const struct stream_command *command);
bool stream_command_is_due(const struct stream_command *command, uint64_t now_ms);
// Starts a command that is due. `id` is its KATYDID_RUN.
void stream_command_start(struct stream_command *command, struct children *children, const struct run_id *id,
                          const struct spawn_request *request);
// The owner of `child` (children.h). `context` is the command.
void stream_command_on_change(void *context, const struct children_entry *child);
// Sends SIGTERM, and SIGKILL five seconds later. Resets the backoff.
void stream_command_stop(struct stream_command *command);
void stream_command_read(struct stream_command *command);                  // never blocks
void stream_command_tick(struct stream_command *command, uint64_t now_ms); // call once a second

#endif
