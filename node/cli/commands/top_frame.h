// top_frame.h - one picture of `top`: nodes, the runs in their queues, and a timeline, in the room there is.
#ifndef NODE_CLI_COMMANDS_TOP_FRAME_H
#define NODE_CLI_COMMANDS_TOP_FRAME_H

#include "node/cli/agent/recent.h"

struct top_frame_member {
    char name[NAME_ROOM];
    enum control_state state;
    bool is_self;
};

struct top_frame {
    struct top_frame_member *members; // owned; not those that left
    size_t member_count, member_capacity;
    struct queues queues;
    struct recent recent;
    int64_t at_ms;       // when the queues were told; 0: never
    uint64_t span_ms;    // of the timeline
    const char *trouble; // why it is not up to date; NULL: it is
    bool is_live;
};

void top_frame_deinit(struct top_frame *frame);
// In at most `height` lines. What has no room is counted.
void top_frame_draw(const struct top_frame *frame, const struct zone *zone, size_t height, struct page *page);

#endif
