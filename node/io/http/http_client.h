// http_client.h - a connection of the HTTP server. Private to http_server.c and http_listener.c.
#ifndef NODE_IO_HTTP_HTTP_CLIENT_H
#define NODE_IO_HTTP_HTTP_CLIENT_H

#include <llhttp.h>

#include "node/io/http/http_server.h"
#include "proto/base/ids.h"

enum { HTTP_READ_SIZE = 16 * 1024 };

// Socket send buffer sizes. By default the kernel buffers megabytes per stalled client, using memory that
// peer links also need.
enum { HTTP_KERNEL_UNTRUSTED_SIZE = 32 * 1024, HTTP_KERNEL_TRUSTED_SIZE = 192 * 1024 };

enum http_state { HTTP_READING, HTTP_ANSWERING, HTTP_CLOSING };

struct http_client {
    struct http_client *next;
    struct http *http;
    struct http_watcher *watcher;
    struct http_client **favour; // its place in the server's `favoured`, or NULL
    uv_tcp_t tcp;
    uv_write_t write;
    uv_shutdown_t shutdown;
    llhttp_t parser;
    enum http_state state;
    bool is_trusted, is_being_parsed, has_begun, has_head, is_in_value, is_complete, keep_alive, is_chunked;
    bool is_authenticated; // the current request; `is_trusted` lasts as long as the connection
    bool ends_by_close;    // the response is streamed in HTTP/1.0, which has no chunks
    bool is_paused;        // its socket is not read
    bool is_postponed;     // its request is complete, and will be served again
    bool has_limited_share;
    size_t charge_count;  // the connections for which this one counts in that share
    struct node_id share; // of the last http_charge(), or zero
    uint64_t idle_ms;     // time of the accept or of the last response
    uint64_t deadline_ms; // timeout in the states HTTP_READING and HTTP_CLOSING
    uint64_t slow_ms;     // time from which its upload counts as slow
    uint64_t earned_ms;   // the same in a flood, which leaves it only the time that its bytes have earned
    uint64_t paused_ms;   // start of its last pause
    uint64_t progress_ms; // last time the client accepted output or had none pending
    size_t queued_size;   // size of libuv's write queue at the last check for stalled clients
    struct buffer input;  // unparsed input
    struct buffer head;   // request target, then header names and values, each NUL-terminated
    struct buffer body;
    // This client's share of the server's totals `heads_size` and `bodies_size`
    size_t head_usage, body_usage;
    size_t framing_size;   // bytes of the request that are neither body nor counted in `body_usage`
    struct buffer writing; // output passed to uv_write
    struct buffer output;  // output queued while a write is in progress
};

int http_start_reading(struct http_client *client); // returns 0 or a libuv error
void http_handle_input(struct http_client *client);
void http_drop_slow(struct http_client *client); // has `refuse_slow` respond first
// Disconnects a client that holds a part of a full buffer. `held_size` returns that part in bytes.
void http_evict(struct http *http, size_t (*held_size)(const struct http_client *client));
void http_defer(struct http *http); // continues with waiting connections and input in the next loop iteration

#endif
