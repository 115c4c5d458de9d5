// event_throttle.h - debouncing, throttling and rate limiting: decides which of a trigger's events start a
// run.
//
// The decision is a pure function of the matching events and of which ones the ledger shows as started. No
// state is kept between calls, so a new owner of the job reaches the same decision. Three rules apply:
//
//   quiet     debounce: only the last event of a burst starts a run, after this long without another
//   throttle  an event within this time of the last one that started a run is dropped
//   budget    number of starts left in this hour; further events wait, oldest first, until they expire
#ifndef NODE_CORE_TRIGGERS_SOURCES_EVENT_THROTTLE_H
#define NODE_CORE_TRIGGERS_SOURCES_EVENT_THROTTLE_H

#include "proto/base/base.h"

enum event_throttle {
    EVENT_THROTTLE_STARTED, // the ledger shows that the event has already started a run
    EVENT_THROTTLE_STARTS,
    EVENT_THROTTLE_WAITS,    // waiting for the quiet period to end
    EVENT_THROTTLE_ABSORBED, // superseded by another event within the quiet period
    EVENT_THROTTLE_THROTTLED,
    EVENT_THROTTLE_CAPPED,
};

struct event_throttle_item {
    int64_t at_ms; // wall time at which the event was emitted
    bool is_started;
    enum event_throttle decision; // output of event_throttle_decide
};

struct event_throttle_rules {
    uint64_t quiet_ms, throttle_ms;
    // Time of the last event known to have started a run, which need not be among the events being decided,
    // or INT64_MIN if none
    int64_t last_ms;
    size_t budget;
};

// Sets the decision of each item; the items must be sorted by at_ms. Returns the wall time at which the first
// waiting item may start, or INT64_MAX.
int64_t event_throttle_decide(struct event_throttle_item *items, size_t count,
                              const struct event_throttle_rules *rules, int64_t wall_ms);

#endif
