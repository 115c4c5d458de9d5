// web_child.h - runs a katydid command as a child process on a libuv loop, writes text to its stdin and
// captures its output.
#ifndef NODE_CLI_COMMANDS_HISTORY_WEB_CHILD_H
#define NODE_CLI_COMMANDS_HISTORY_WEB_CHILD_H

#include <uv.h>

#include "proto/base/bytes.h"

// Maximum bytes captured from each of stdout and stderr; the rest is dropped. No key may be able to
// cause that: a record of 64 KiB can take 1 MiB as YAML in JSON, and a diff has two.
enum { WEB_CHILD_OUTPUT_MAX = 8 * 1024 * 1024 };

struct web_child {
    // Called once from the loop after all handles are closed. The struct may then be freed or reused.
    void (*ended)(struct web_child *child);
    bool echoes_output;     // set by the caller: also copy stdout to our stderr as it arrives
    int status;             // a command_status; COMMAND_FAILED if the child was killed or did not start
    struct buffer out, err; // owned: stdout and stderr, NUL-terminated once the child has ended
    uv_process_t process;
    uv_pipe_t pipes[3];
    uv_write_t write;
    unsigned open_count; // number of this struct's libuv handles that are still open
};

// Starts the child. The caller must set `ended` first. `arguments` is a NULL-terminated argv, and `input`
// must stay valid until `ended` is called.
void web_child_start(struct web_child *child, uv_loop_t *loop, const char **arguments, struct bytes input);
void web_child_stop(struct web_child *child); // sends SIGTERM; `ended` is called later
void web_child_deinit(struct web_child *child);

#endif
