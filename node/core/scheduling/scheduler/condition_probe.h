// condition_probe.h - finds a node on which a job's start conditions hold.
//
//     owner --PROBE--> node --FRAME_PROBE--> its runner; the node answers HOLDS or FAILS
//
// The owner asks the best node (job/executor_placement.h), and after a no the next, in rounds. Its own answer
// comes from a real start. Meanwhile the attempt stays with the owner, and nothing is written. The runner
// authorizes a probe like a start, so a condition command runs only for a run that is due.
//
// For `exec --any`, a free slot is one of the conditions, because the counts in pings lag behind short
// commands.
//
// An answer is a hint that the job's attempts share: the chosen node checks again, and waits or skips
// (condition_wait.h). So does the best node if the conditions hold nowhere in time.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_CONDITION_PROBE_H
#define NODE_CORE_SCHEDULING_SCHEDULER_CONDITION_PROBE_H

#include "node/core/fleet/state/timer_queue.h"
#include "proto/base/ids.h"

struct frame;
struct job;
struct jobs_pending;
struct message_dispatch;
struct schedule;

struct probe_requests {          // those that this node has yet to answer, one for each job
    struct probe_request *items; // owned
    size_t count, capacity;
    struct timeout timer;
};

// --- on the owner ---

// Returns the monotonic time at which an attempt that is parked now is looked at again.
uint64_t probe_next_ms(const struct schedule *schedule, const struct job *job,
                       const struct jobs_pending *pending);

// Replaces `*node`, the best node for the attempt, if the conditions do not hold there. Returns false if the
// attempt must wait for an answer, or for the next round.
bool probe_steer(struct schedule *schedule, struct job *job, const struct jobs_pending *pending,
                 struct node_id *node);
// Notes that the conditions of the held attempt are false here. Returns true if another node is worth asking.
// Otherwise the round has ended.
bool probe_on_refusal(struct schedule *schedule, struct job *job, const struct jobs_pending *pending);
void probe_on_answer(struct schedule *schedule, struct job *job, const struct message_dispatch *reply);

// --- on the node that is asked ---

void probe_on_request(struct schedule *schedule, const struct job *job,
                      const struct message_dispatch *request); // from the job's owner
void probe_on_frame(struct schedule *schedule, const struct frame *frame);

#endif
