// remote_executor.h - executor side of remote dispatch: runs an attempt of a job that another node owns (rule
// 8). scheduler/remote_dispatch.h is the owner's side.
//
// A dispatch is the owner's request to run an attempt here. This node accepts it only if:
// - this node knows the sender as the job's owner, and ranks it among the job's replicas;
// - its epoch is exactly the highest one that this node has acknowledged;
// - it is addressed to this node's current generation, that is, our agent has not restarted since.
//
// The attempt then queues and runs like a local one, and only this node reports its result, even if it never
// started. Attempts that have not started are abandoned for good when this node answers a takeover, takes the
// job over itself, or resumes from suspend. The owner repeats a dispatch until it sees the result; repeats
// never start a second run.
#ifndef NODE_CORE_SCHEDULING_OWNERSHIP_REMOTE_EXECUTOR_H
#define NODE_CORE_SCHEDULING_OWNERSHIP_REMOTE_EXECUTOR_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"

struct takeovers;

enum {
    // After this node starts or resumes from suspend, requests to run an attempt are ignored for this long,
    // as they may be stale
    EXECUTOR_AWAKE_MS = 2000,
    // Per job, at most this many attempts are closed without a start in EXECUTOR_UNSTARTED_MS. Further
    // dispatches wait, so that a hostile owner cannot make this node sign results at any rate.
    EXECUTOR_UNSTARTED_COUNT_MAX = BOUND(2048, 2),
    EXECUTOR_UNSTARTED_MS = BOUND(300 * 1000, 300),
};

// Handles MESSAGE_DISPATCH, as executor or as owner. Returns false if it is malformed.
bool executor_receive(struct takeovers *takeovers, const struct node_id *from, struct bytes body);

#endif
