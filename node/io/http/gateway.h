// gateway.h - asks the agent for clients of HTTP, as one more client of its control socket, and passes on the
// answer.
//
//   gateway_call --> queued --its turn--> asked --+-- ends soon: one response, with the status that fits
//                                                 '-- grows large, or goes on: 200, and chunks as they come
//
// The agent is spared: it hears GATEWAY_ASKED_COUNT_MAX questions at once and one each GATEWAY_PACE_MS on
// average. Who asks what is queued already shares that answer, which is thus never older than its request;
// unless it turns out large: then each gets one of its own, at its own pace. Who holds up others by not
// reading is sent away. A question keeps its place when its client hangs up, for the disk still works on it.
#ifndef NODE_IO_HTTP_GATEWAY_H
#define NODE_IO_HTTP_GATEWAY_H

#include "node/io/http/route.h"

enum {
    GATEWAY_ASKED_COUNT_MAX = 12,
    GATEWAY_STREAM_COUNT_MAX = 16, // different ones; any number of clients may listen to a broadcast
    GATEWAY_QUEUED_COUNT_MAX = 256,
    GATEWAY_QUEUED_SIZE_MAX = 2 * 1024 * 1024, // of their requests
    GATEWAY_PACE_MS = 5,
    GATEWAY_BURST_COUNT = 40,
    GATEWAY_SMALL_SIZE =
        64 * 1024, // of an answer; as much may wait for a client before no more is read for it
    GATEWAY_BEHIND_SIZE_MAX = 256 * 1024, // of a broadcast
    GATEWAY_ABANDONED_MS = 5000,          // then it has no place any more: the disk may hang
    GATEWAY_HEARTBEAT_MS = 15000,
};

struct gateway_exchange;

struct gateway {
    int (*connect)(void *context); // a new connection to the agent, or -errno
    void *context;
    uv_timer_t timer;
    struct gateway_exchange *exchanges; // owned, the oldest first
    uint64_t paced_ms;                  // when the questions so far would have been asked at an even pace
};

void gateway_open(struct gateway *gateway, uv_loop_t *loop); // `connect` and `context` are set by the caller
void gateway_close(struct gateway *gateway);
// Takes the call over, and answers the client.
void gateway_call(struct gateway *gateway, struct http_client *client, struct route_call *call);

#endif
