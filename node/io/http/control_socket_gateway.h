// control_socket_gateway.h - forwards HTTP requests to the agent's control socket and relays the replies.
//
//     gateway_call --> queued --> sent --+-- ends quickly: one response with the matching status
//                                        '-- large or long-running: 200, then chunks as they arrive
//
// To protect the agent, at most GATEWAY_ACTIVE_COUNT_MAX queries are in flight, and on average one is sent
// every GATEWAY_PACE_MS. A request identical to a queued one shares its response, which is thus never older
// than the request. If that response turns out large, each client gets its own query. A client that delays
// others by not reading is disconnected. A query keeps its slot after its client disconnects, because the
// store is still working on it.
#ifndef NODE_IO_HTTP_CONTROL_SOCKET_GATEWAY_H
#define NODE_IO_HTTP_CONTROL_SOCKET_GATEWAY_H

#include "node/io/http/route_table.h"
#include "proto/base/rate_limiter.h"

enum {
    GATEWAY_ACTIVE_COUNT_MAX = 12,
    GATEWAY_KEY_COUNT_MAX = 2,        // of those, for one restricted key
    GATEWAY_RESTRICTED_COUNT_MAX = 8, // and for all such keys
    // Limit on concurrent streaming responses; a stream that several clients share counts once
    GATEWAY_STREAM_COUNT_MAX = 16,
    GATEWAY_QUEUED_COUNT_MAX = 256,
    GATEWAY_QUEUED_SIZE_MAX = 2 * 1024 * 1024, // total size of the queued requests
    GATEWAY_PACE_MS = 5,
    GATEWAY_BURST_COUNT = 40,
    // A response up to this size is sent in one piece. Reading from the agent pauses while more than this
    // is unsent.
    GATEWAY_SMALL_SIZE = 64 * 1024,
    // Number of bytes that a client may fall behind on a shared event stream
    GATEWAY_BEHIND_SIZE_MAX = 256 * 1024,
    // A query whose clients have all disconnected stops counting as in flight after this time, in case the
    // disk hangs
    GATEWAY_ABANDONED_MS = 5000,
    GATEWAY_HEARTBEAT_MS = 15000,
};

struct gateway_exchange;

struct gateway {
    int (*connect)(void *context); // returns a new connection to the agent, or -errno
    void *context;
    uv_timer_t timer;
    struct gateway_exchange *exchanges; // owned; oldest first
    struct rate_limiter limiter;        // each query costs GATEWAY_PACE_MS
};

void gateway_open(struct gateway *gateway, uv_loop_t *loop); // the caller sets `connect` and `context`
void gateway_close(struct gateway *gateway);
// Takes ownership of `call`, forwards it, and responds to the client.
void gateway_call(struct gateway *gateway, struct http_client *client, struct route_call *call);

#endif
