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
// An answer is a hint that the job's attempts share: the chosen node checks again, and gives the attempt back
// if need be. If the conditions hold nowhere in time, the best node records the skip (condition_wait.h).
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_CONDITION_PROBE_H
#define NODE_CORE_SCHEDULING_SCHEDULER_CONDITION_PROBE_H

#include "node/core/fleet/state/timer_queue.h"
#include "proto/base/ids.h"

struct attempts_key;
struct frame;
struct job;
struct jobs_pending;
struct message_dispatch;
struct run;
struct schedule;

struct probe_requests {          // those that this node has yet to answer, one for each job
    struct probe_request *items; // owned
    size_t count, capacity;
    struct timeout timer;
};

enum { PROBE_ANSWER_MS = 12 * 1000 }; // after this, silence means no; a condition command may take 10 s

// Returns the trigger's next due time, at which an attempt that is ready at `ready_ms` stops waiting, so that
// attempts do not pile up. Returns INT64_MAX if no later due time ends the wait.
int64_t condition_replaced_ms(const struct schedule *schedule, const struct job *job,
                              const struct attempts_key *key, int64_t ready_ms);
int64_t condition_pause_ms(int64_t waited_ms);                                 // until the next check
bool probe_lacks_slot(const struct schedule *schedule, const struct job *job); // only for `exec --any`

// --- on the owner ---

// Returns the monotonic time at which an attempt that is parked now is looked at again.
uint64_t probe_next_ms(const struct schedule *schedule, const struct job *job,
                       const struct jobs_pending *pending);

// Returns true if the attempt need not be placed now: another task awaits an answer, or the search has used
// up the pace of the job's key.
bool probe_must_wait(const struct schedule *schedule, const struct job *job,
                     const struct jobs_pending *pending);
enum probe_advice {
    PROBE_GO,
    PROBE_WAIT, // for an answer, or for the next round
    PROBE_ASK,  // send the node MESSAGE_DISPATCH_PROBE, and wait
};
// Replaces `*node`, the best node for the attempt, if the conditions do not hold there.
enum probe_advice probe_steer(struct schedule *schedule, struct job *job, const struct jobs_pending *pending,
                              struct node_id *node);
// Notes that the conditions of the held attempt are false here. Returns true if another node is worth asking.
// Otherwise the round has ended.
bool probe_on_refusal(struct schedule *schedule, struct job *job, const struct jobs_pending *pending);
// The caller then has the job scheduled.
void probe_on_answer(struct schedule *schedule, struct job *job, const struct message_dispatch *reply);

// --- on the node that is asked ---

void probe_on_request(struct schedule *schedule, const struct job *job,
                      const struct message_dispatch *request); // from the job's owner
// Returns true if the run, whose conditions are false here, was sent because this node had said yes. It then
// goes back to the owner as `lost`, with a waived attempt.
bool probe_may_return(const struct schedule *schedule, const struct job *job, const struct run *run);
void probe_on_frame(struct schedule *schedule, const struct frame *frame);

#endif
