// event_feed.h - the callback through which I/O modules deliver events to the core.
//
// A module fills in the event's `kind` and its payload `is`; the feed adds the timestamps. Data that the
// event points to need stay valid only during the call. Modules call the feed only from event loop callbacks,
// never from their public functions. If an operation that the core requested fails, the failure is therefore
// reported later, from the loop.
#ifndef NODE_IO_EVENT_FEED_H
#define NODE_IO_EVENT_FEED_H

#include "node/core/event.h"

struct feed {
    void (*deliver)(struct feed *feed, struct event *event);
};

static inline void feed_event(struct feed *feed, struct event *event)
{
    feed->deliver(feed, event);
}

#endif
