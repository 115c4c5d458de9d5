// support_feed.h - a private event loop and a feed that records the events emitted by an I/O module.
#ifndef TESTS_UNIT_SUPPORT_RUNNER_SUPPORT_FEED_H
#define TESTS_UNIT_SUPPORT_RUNNER_SUPPORT_FEED_H

#include <uv.h>

#include "node/io/event_feed.h"

enum { SUPPORT_FEED_COUNT_MAX = 512 };

struct support_feed {
    struct feed feed;
    uv_loop_t loop;
    uv_timer_t guard;
    // Copies of the events; their pointers are stale, so use `data`
    struct event events[SUPPORT_FEED_COUNT_MAX];
    // Payload of OUTPUT, DATAGRAM and STREAM_BYTES events; job name of CONTROL events
    struct buffer data[SUPPORT_FEED_COUNT_MAX];
    size_t count;
    // Optional callback, called for each event
    void (*on_event)(struct support_feed *feed, const struct event *event);
};

void support_feed_init(struct support_feed *feed);
// Runs the loop until `count` events of `kind` have been recorded. Fails the test after ten seconds.
void support_feed_run(struct support_feed *feed, enum event_kind kind, size_t count);
// Runs the loop until every handle is closed, then frees the feed. Fails the test after ten seconds.
void support_feed_deinit(struct support_feed *feed);

size_t support_feed_count(const struct support_feed *feed, enum event_kind kind);
// Returns the position in `events` of the index-th event of this kind.
size_t support_feed_find(const struct support_feed *feed, enum event_kind kind, size_t index);
// Runs one non-blocking iteration of the loop.
void support_feed_poll(struct support_feed *feed);

#endif
