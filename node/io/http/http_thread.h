// http_thread.h - runs the agent's HTTP server (router.h) on a low-priority thread of the network process.
//
// The main loop, which starts jobs, never parses HTTP, writes JSON or waits for a browser. For each query the
// HTTP thread creates a socket pair and passes one end to the control server, which treats it as a guest
// client.
#ifndef NODE_IO_HTTP_HTTP_THREAD_H
#define NODE_IO_HTTP_HTTP_THREAD_H

#include "node/io/control_server.h"
#include "node/io/http/http_auth.h"

struct authority_log;
struct http_thread;

// Starts listening and logs the address; connections wait until http_thread_start. Returns 0 or a libuv
// error.
int http_thread_open(struct control_server *server, const struct address *address, const struct auth *auth,
                     struct http_thread **ret_thread) WARN_UNUSED;
// The following functions do nothing if `thread` is NULL.
void http_thread_start(struct http_thread *thread);
// Tells the HTTP thread when the next job is due, so that it can pause briefly around that time.
void http_thread_set_next_due(struct http_thread *thread, int64_t wall_ms);
// Passes on the operator keys that may sign requests, if they have changed.
void http_thread_set_operators(struct http_thread *thread, const struct authority_log *log);
// Stops the thread. Its memory is freed once the control server's loop has closed the handles.
void http_thread_close(struct http_thread *thread);

#endif
