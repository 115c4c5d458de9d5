// top_frame.h - one screen of `top`: nodes, queued and running jobs, and a timeline, fitted to the terminal.
#ifndef NODE_CLI_COMMANDS_HISTORY_TOP_FRAME_H
#define NODE_CLI_COMMANDS_HISTORY_TOP_FRAME_H

#include "node/cli/client/recent_runs.h"

struct top_frame_member {
    char name[NAME_SIZE];
    enum control_state state;
    bool is_self;
};

struct top_frame {
    struct top_frame_member *members; // owned; excludes nodes that have left
    size_t member_count, member_capacity;
    struct queues queues;
    struct recent recent;
    int64_t at_ms;       // wall time at which the queues were fetched, or 0 if never
    uint64_t span_ms;    // time span of the timeline
    const char *problem; // why the data could not be refreshed, or NULL if it is current
    bool is_live;
};

void top_frame_deinit(struct top_frame *frame);
// Draws the frame in at most `height` lines. Rows that do not fit are summarized as "and N more".
void top_frame_draw(const struct top_frame *frame, const struct zone *zone, size_t height, struct page *page);

#endif
