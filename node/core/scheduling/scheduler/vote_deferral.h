// vote_deferral.h - lets later runs pass a run whose tasks, or whose attempt on another node, wait for votes.
//
// A recovering voter abstains only on old dates, so later runs may have a majority for hours while an earlier
// one has none. After a failed round the executor therefore defers the attempt: it reports DEFERRED and asks
// for no votes until the owner repeats START. The owner does that only while the job is not busy, so runs
// never overlap. DEFERRED names the START that it answers, in case it crosses a later one.
//
// A fan-out run is deferred while all its tasks are. Once a task has started, the run keeps the job busy.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_VOTE_DEFERRAL_H
#define NODE_CORE_SCHEDULING_SCHEDULER_VOTE_DEFERRAL_H

#include "proto/base/ids.h"

struct attempts_row;
struct job;
struct message_dispatch;
struct run;
struct schedule;

enum { VOTE_DEFERRAL_PAUSE_MS = 1000 }; // between DEFERRED and the next START

// Executor: reports DEFERRED and returns true, if later runs may pass `run`, whose round has failed.
bool vote_deferral_begin(const struct schedule *schedule, const struct job *job, const struct run *run);
// Executor: notes a START from the job's owner, and resumes the attempt if it is deferred.
void vote_deferral_on_start(struct schedule *schedule, struct job *job,
                            const struct message_dispatch *message);

// Owner: returns true if no part of the run can start without this node's consent. With `counts_untried`,
// that includes tasks that a takeover has brought back and that have not asked for votes since.
bool vote_deferral_holds(const struct job *job, const struct attempts_row *due, bool counts_untried);
// Owner: returns true if a deferred attempt was resumed so recently that it may still be in its pre-vote.
bool vote_deferral_is_trying(const struct schedule *schedule, const struct job *job);

#endif
