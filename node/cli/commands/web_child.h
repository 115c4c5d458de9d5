// web_child.h - one command of this same program, run beside a loop: a text goes in, and what it says is
// kept.
#ifndef NODE_CLI_COMMANDS_WEB_CHILD_H
#define NODE_CLI_COMMANDS_WEB_CHILD_H

#include <uv.h>

#include "proto/bytes.h"

enum { WEB_CHILD_SAID_SIZE_MAX = 1024 * 1024 }; // of each stream; what is beyond is dropped

struct web_child {
    // From the loop, once, when all handles are closed: the memory may go, or be started anew.
    void (*ended)(struct web_child *child);
    int status;             // a command_status; COMMAND_FAILED also where it was killed or did not start
    struct buffer out, err; // owned; when it has ended each has a zero behind its size
    uv_process_t process;
    uv_pipe_t pipes[3];
    uv_write_t write;
    unsigned open_count; // of those handles
};

// `ended` is set by the caller. `arguments` begin with the name of the program and end with NULL; `input` is
// borrowed until the end.
void web_child_start(struct web_child *child, uv_loop_t *loop, const char **arguments, struct bytes input);
void web_child_stop(struct web_child *child); // it ends soon
void web_child_deinit(struct web_child *child);

#endif
