// recent.h - what has run on the fleet lately, for a timeline. Nothing is said on stderr.
#ifndef NODE_CLI_AGENT_RECENT_H
#define NODE_CLI_AGENT_RECENT_H

#include "node/cli/agent/queues.h"
#include "node/cli/output/timeline.h"

struct recent {
    struct control_run *runs; // owned, newest first; of their texts job and node are kept
    size_t count, capacity;
    struct arena arena;
    int64_t
        whole_since_ms; // the limit was reached: of what was due before, runs may be missing. 0: it was not
};

// Fills a zeroed one with the runs that ended since then; a whole is none. False: not even a part was
// answered; client->end says why.
bool recent_ask(struct client *client, int64_t since_ms, uint32_t limit, struct recent *recent);
void recent_deinit(struct recent *recent);

// Adds what has ended and what has not, and finishes the timeline, which borrows from both.
void recent_fill(const struct recent *recent, const struct queues *queues, struct timeline *timeline);

#endif
