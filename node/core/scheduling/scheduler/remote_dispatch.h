// remote_dispatch.h - owner side of remote dispatch: has another node execute an attempt (rule 8).
// ownership/remote_executor.h is the executor's side.
//
//     queued here, and a ping shows   OFFER         ACCEPT
//     a free slot on another node  --> OFFERED ------+    FULL or no reply: DECLINED for a while
//                                                    v
//     placed elsewhere (job/executor_placement.h) -------> CLAIMED -----------------> SENT ------> result
//                                                   all replicas have the claim    START is repeated
//
// The claim names the executor, its generation and the epoch, and replaces the owner's own claim for that
// attempt. START is sent only after the replicas have the claim, so any later owner finds the claim and
// queries the executor, which then either reports the run or abandons it for good. That is the only way to
// get an attempt back: if the executor refuses or restarts, the owner repeats its takeover. An executor that
// dies may have run the attempt, so a new attempt follows.
//
// An executor can be alive and yet have no path to the owner (transport/paths.h). After
// REMOTE_DISPATCH_UNREACHABLE_MS the owner then repeats its takeover too, and places nothing on that node
// until a link opens. The first START waits for a link, so the owner knows whether the attempt can have run.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_REMOTE_DISPATCH_H
#define NODE_CORE_SCHEDULING_SCHEDULER_REMOTE_DISPATCH_H

#include "node/core/fleet/state/timer_queue.h"
#include "node/core/jobs/job/executor_placement.h"
#include "proto/peer/message.h"

struct job;
struct jobs_pending;
struct schedule;

enum {
    REMOTE_DISPATCH_WAITED_MS = 500, // an attempt queued this long may be offered to another node
    // Each second, this many entries at the front of the run queue are considered for an offer to another
    // node.
    REMOTE_DISPATCH_OFFER_COUNT = BOUND(64, 2),
    // A node that declined or did not reply gets no offer for that job for this long
    REMOTE_DISPATCH_DECLINED_MS = 10000,
    REMOTE_DISPATCH_RESEND_MS = 1000, // initial resend interval; doubles each time
    REMOTE_DISPATCH_RESEND_MS_MAX = 16000,
    // After this many resends without a reply, an attempt sent to another node is marked as overdue.
    REMOTE_DISPATCH_TRIES = 3,
    // START is sent anyway if a replica that answers probes has not stored the claim within this time
    REMOTE_DISPATCH_REPLICA_WAIT_MS = 15000,
    REMOTE_DISPATCH_UNREACHABLE_MS = 15000, // an executor is given up after no path was found for this long
    REMOTE_DISPATCH_SEARCH_MS = 10000,      // interval between the searches for a path to such a node
};

enum remote_dispatch_state {
    REMOTE_DISPATCH_OFFERED,
    REMOTE_DISPATCH_DECLINED,
    REMOTE_DISPATCH_CLAIMED,
    REMOTE_DISPATCH_SENT
};

struct remote_dispatch_item {
    enum remote_dispatch_state state;
    struct ledger_claim claim;
    int64_t since_ms; // wall time since which the attempt has been ready to start
    // First and last sequence number of the disk writes that include the claim. The last is 0 until the
    // current event has been handled.
    uint64_t first_ticket, last_ticket;
    uint64_t claimed_ms; // monotonic time at which the claim was written
    uint64_t next_ms;    // monotonic time of the next check
    uint64_t resumed_ms; // monotonic time of the START that ended a deferral (vote_deferral.h), or 0
    uint32_t tries;
    bool is_unsent; // this node wrote the claim and has not yet passed START to a link
};

struct remote_dispatch {
    struct remote_dispatch_item *items; // owned
    size_t count, capacity;
    struct node_id *unreachable; // owned; live nodes that were given up as executors for lack of a path
    size_t unreachable_count, unreachable_capacity;
    uint64_t search_ms;    // monotonic time of the next search for paths to those nodes
    uint64_t pause_end_ms; // monotonic time before which `items` is not gone through again
    struct timeout search_timer, offer_timer, pause_timer;
};

void remote_dispatch_deinit(struct remote_dispatch *remote);

enum remote_dispatch_place {
    REMOTE_DISPATCH_HERE,
    REMOTE_DISPATCH_GONE,  // it was sent to another node, or has ended because no node is eligible
    REMOTE_DISPATCH_LATER, // no node is eligible now, and no later due time would make up for the run; or see
                           // condition_probe.h
};
// Chooses the node that executes an attempt that is ready to start.
enum remote_dispatch_place remote_dispatch_place(struct schedule *schedule, struct job *job,
                                                 const struct jobs_pending *pending);
// Claims an attempt that is not in the run queue for another node, and sends it there once the replicas have
// the claim.
void remote_dispatch_to(struct schedule *schedule, struct job *job, const struct jobs_pending *pending,
                        const struct node_id *executor);
// Has the queued attempts, if there are any, offered to idle nodes within a second.
void remote_dispatch_offer(struct schedule *schedule);
// Sends or resends the START and CANCEL messages that are due to remote executors. Called after the claims
// for the current event have been written.
void remote_dispatch_send(struct schedule *schedule);
// Gives up the executors to which no path has been found in time. Returns true and one job that waits for
// such a node, if there is one. The caller must then repeat the takeover of that job and call again.
bool remote_dispatch_give_up(struct schedule *schedule, struct job **ret_job);
bool remote_dispatch_is_unreachable(const struct schedule *schedule, const struct node_id *node);
// Cancels attempts and tasks of the job that this node, as owner, assigned to other nodes. Cancels those of
// the due time that `run` belongs to, or all of them if `run` is NULL.
void remote_dispatch_cancel(struct schedule *schedule, struct job *job, const struct run_id *run);
// Cancels the copies of a service that this owner has given up on workers, if the newest copy must win
// (job/services.h). A worker is not sent the records that would tell it so. Wakes the job until they have
// ended.
void remote_dispatch_cancel_superseded(struct schedule *schedule, struct job *job);
// Handles, on the job's owner, the reply of a node that was asked to run an attempt. Returns true if the node
// refused. The owner must then repeat its takeover of the job, which is the only way to get the attempt back.
bool remote_dispatch_on_reply(struct schedule *schedule, struct job *job,
                              const struct message_dispatch *message);

// Shared only by remote_dispatch.c and offload.c.
struct attempts_key remote_dispatch_key_of(const struct remote_dispatch_item *item);
struct remote_dispatch_item *remote_dispatch_add_item(struct schedule *schedule,
                                                      enum remote_dispatch_state state,
                                                      const struct ledger_claim *claim, int64_t since_ms);
struct ledger_claim remote_dispatch_new_claim(struct schedule *schedule, const struct job *job,
                                              const struct jobs_pending *pending,
                                              const struct node_id *executor);
void remote_dispatch_send_message(struct schedule *schedule, const struct job *job,
                                  struct remote_dispatch_item *item, enum message_dispatch_kind kind);
bool remote_dispatch_choose_executor(struct schedule *schedule, const struct job *job,
                                     struct placement_request request, struct node_id *ret_node);

#endif
