// queue_view.h - the run queue of this node as people are shown it, with predictions made for the moment.
#ifndef NODE_CORE_SCHEDULE_QUEUE_VIEW_H
#define NODE_CORE_SCHEDULE_QUEUE_VIEW_H

#include "proto/control.h"

struct schedule;

enum {
    QUEUE_VIEW_LIMIT_DEFAULT = 20,
    QUEUE_VIEW_LIMIT_MAX = 1000,
};

struct queue_view {
    const char *job; // its runs alone; "": all
    uint32_t limit;  // of turns; 0: the default
    // Called with a reply.queue, then with each reply.turn, which live as long as the call.
    void (*tell)(void *context, struct control_reply *reply);
    void *context;
};

void queue_view_tell(const struct schedule *schedule, const struct queue_view *view);

#endif
