// executor.h - this node carries out an attempt at a job that another owns (rule 8); schedule/handover.h is
// the owner's side.
//
// It goes by a tell only from the node that holds the job as far as it knows and is among its keepers, under
// that very epoch, and for this generation of itself. Then the attempt waits and runs here like one of its
// own, and it alone says how that ended, also when it never started. What has not started it gives up for
// ever when it answers a take, takes the job itself or has slept. A tell is repeated until the end is known,
// and starts nothing twice.
#ifndef NODE_CORE_OWNERSHIP_EXECUTOR_H
#define NODE_CORE_OWNERSHIP_EXECUTOR_H

#include "proto/bytes.h"
#include "proto/ids.h"

struct takeovers;

enum {
    EXECUTOR_AWAKE_MS = 2000,            // what is read sooner after a sleep may have been said before it
    EXECUTOR_UNSTARTED_COUNT_MAX = 2048, // ends of one job without a start, until they are forgotten
};

// Message TELL, of either side; false: malformed.
bool executor_hear(struct takeovers *takeovers, const struct node_id *from, struct bytes body);

#endif
