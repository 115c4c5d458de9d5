// remote_executor.h - executor side of remote dispatch: runs an attempt of a job that another node owns (rule
// 8). scheduler/remote_dispatch.h is the owner's side.
//
// A dispatch is accepted only from the node that this node knows as the owner and ranks among the replicas,
// in exactly the promised epoch, and for this node's current generation. The attempt then queues and runs
// like a local one, and only the executor reports its result, even if it never started. Unstarted attempts
// are abandoned for good when this node answers a takeover, takes the job over itself, or resumes from
// suspend. The owner repeats a dispatch until it sees the result; repeats never start a second run.
#ifndef NODE_CORE_OWNERSHIP_REMOTE_EXECUTOR_H
#define NODE_CORE_OWNERSHIP_REMOTE_EXECUTOR_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"

struct takeovers;

enum {
    EXECUTOR_AWAKE_MS = 2000, // dispatches are ignored this long after a resume, as they may be stale
    EXECUTOR_UNSTARTED_COUNT_MAX = 2048, // maximum remembered results per job for attempts that never started
};

// Handles MESSAGE_DISPATCH, as executor or as owner. Returns false if it is malformed.
bool executor_receive(struct takeovers *takeovers, const struct node_id *from, struct bytes body);

#endif
