// queue_view.h - lists this node's run queue for display, with current predictions of start and end times.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_QUEUE_VIEW_H
#define NODE_CORE_SCHEDULING_SCHEDULER_QUEUE_VIEW_H

#include "proto/local/control_protocol.h"

struct schedule;

enum {
    QUEUE_VIEW_LIMIT_DEFAULT = 20,
    QUEUE_VIEW_LIMIT_MAX = 1000,
};

struct queue_view {
    const char *job; // list only this job's runs, or "" for all
    uint32_t limit;  // maximum entries, or 0 for the default
    // Called with the node summary (reply.queue), then with each entry (reply.turn). Replies are valid only
    // during the call.
    void (*emit)(void *context, struct control_reply *reply);
    void *context;
};

// Returns how many entries of one node to list. `requested` is 0 for the default.
uint32_t queue_view_limit(uint32_t requested);
void queue_view_list(const struct schedule *schedule, const struct queue_view *view);

#endif
