// http_thread.h - runs the agent's HTTP server (router.h) on a low-priority thread of the network process.
//
// The main loop, which starts jobs, never parses HTTP, writes JSON or waits for a browser. For each query the
// HTTP thread creates a socket pair and passes one end to the control server, which treats it as a guest
// client.
#ifndef NODE_IO_HTTP_HTTP_THREAD_H
#define NODE_IO_HTTP_HTTP_THREAD_H

#include "node/io/control_server.h"
#include "node/io/http/auth.h"

struct annex;

// Starts listening and logs the address; connections wait until annex_start. The token is loaded from
// `net_directory`, not from `gate`. Logs the error and returns NULL on failure.
struct annex *annex_open(struct control_server *server, const struct address *address,
                         const struct gate *gate, int net_directory);
// The following functions do nothing if `annex` is NULL.
void annex_start(struct annex *annex);
// Sets the next due time, around which the thread pauses
void annex_set_next_due(struct annex *annex, int64_t wall_ms);
void annex_close(struct annex *annex); // memory is freed once the server's loop has closed the handles

#endif
