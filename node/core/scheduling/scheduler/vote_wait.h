// vote_wait.h - gets the votes for a start of an at-most-once job, and decides what happens without them.
//
//     START --> BALLOT --> round (voting/vote_round.h) --> won: VOTES, and START again
//       ^                    |
//       +-- pending again <--+-- no majority; `blocked` once the catch-up policy gives the run up
//                            +-- the votes are another node's; `lost` unless its result arrives
//
// Between rounds the attempt holds no slot. Later runs of the job queue behind it, so that they start in
// order.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_VOTE_WAIT_H
#define NODE_CORE_SCHEDULING_SCHEDULER_VOTE_WAIT_H

#include "proto/base/ids.h"

struct attempts_key;
struct frame;
struct job;
struct jobs;
struct jobs_pending;
struct run;
struct schedule;

enum {
    VOTE_WAIT_MS_MIN = 10000,    // even a job that never catches up waits this long, which covers a restart
    VOTE_WAIT_REPORT_MS = 5000,  // a longer wait makes the job unhealthy
    VOTE_WAIT_REBOOT_MS = 45000, // the same if all voters answer, as they may only have restarted
    VOTE_WAIT_RESULT_MS = 60000, // longest wait for news from an online node that has the votes
    VOTE_WAIT_CAUSE_MS = 30000,  // longest wait for the event or run request of a claimed run
};

// Returns true if any job is at-most-once. Otherwise missing voters are not reported as a problem.
bool vote_wait_has_jobs(const struct jobs *jobs);

void vote_wait_on_ballot(struct schedule *schedule, const struct frame *frame);
// Handles a MESSAGE_VOTE. Returns false if it is malformed.
bool vote_wait_on_reply(struct schedule *schedule, const struct node_id *from, struct bytes body);
void vote_wait_take_own(struct schedule *schedule); // takes this node's own votes; call after every event
// Returns true if the run has asked for no binding vote, so that another node can still start it.
bool vote_wait_can_yield(const struct run *run);
// Returns true if the run can yield, but its first pre-vote has only just begun. A takeover waits for the
// answers, because it might otherwise last until the run is missed.
bool vote_wait_is_prompt(const struct schedule *schedule, const struct run *run);
// Makes a triggered run pending again and returns true, if it has won its pre-vote but an earlier run has not
// asked since then, or has waited for less than EVIDENCE_HOLD_MS. That run may never get a majority, so later
// ones then pass, as does one that is about to expire. The caller then frees `run`.
bool vote_wait_gives_way(struct schedule *schedule, struct job *job, struct run *run);

// Handles a failed round: makes the attempt pending again, or records its outcome. This node must be allowed
// to start the job. The caller frees `run`.
void vote_wait_on_failure(struct schedule *schedule, struct job *job, const struct run *run);
// Records a pending attempt as `blocked` and returns true, if it cannot wait for a majority any longer.
bool vote_wait_expire(struct schedule *schedule, struct job *job, const struct jobs_pending *pending);
// Returns the wall time since which a run of the job has lacked a majority, or 0. job->vote_problem says why.
int64_t vote_wait_since_ms(const struct schedule *schedule, const struct job *job);
// Returns true if a run of the job is waiting for votes, or is late because it had to.
bool vote_wait_is_behind(const struct schedule *schedule, const struct job *job);
// Returns true if the run is at-most-once and this node lacks its event or run request. After a partition,
// the claim of a waiting run can arrive first.
bool vote_wait_lacks_cause(const struct schedule *schedule, const struct job *job,
                           const struct attempts_key *key);
// Postpones such attempts for up to VOTE_WAIT_CAUSE_MS, and then records them as `missed`.
void vote_wait_for_causes(struct schedule *schedule, struct job *job);

#endif
