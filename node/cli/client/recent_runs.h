// recent_runs.h - fetches the fleet's recent runs for a timeline. Prints no errors.
#ifndef NODE_CLI_CLIENT_RECENT_RUNS_H
#define NODE_CLI_CLIENT_RECENT_RUNS_H

#include "node/cli/client/queues.h"
#include "node/cli/output/timeline.h"

enum { RECENT_ALL = INT32_MAX }; // as a limit

struct recent {
    struct timeline ended; // only its spans are used
    struct arena arena;    // holds their strings
    // Runs that were due before this time may be missing because the query hit its row limit; 0 if the list
    // is complete.
    int64_t complete_since_ms;
};

// Fills the zeroed `recent` with the runs that ended since `since_ms`, among the newest `limit`. A run that
// consists of several tasks appears only as those tasks. Returns false if not even a partial result arrived;
// client->end then holds the reason.
bool recent_fetch(struct client *client, int64_t since_ms, uint32_t limit, struct recent *recent);
void recent_deinit(struct recent *recent);

// Adds the completed runs and the queue entries to the timeline and makes it ready to draw. The timeline
// borrows from `recent` and `queues`.
void recent_fill(const struct recent *recent, const struct queues *queues, struct timeline *timeline);

#endif
