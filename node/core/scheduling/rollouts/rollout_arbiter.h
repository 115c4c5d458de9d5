// rollout_arbiter.h - admits the nodes of a rollout stage by stage, and decides its outcome.
//
// ledger/rollout_plan.h decides each step. After a success, late nodes still take turns, but their failures
// concern only themselves.
#ifndef NODE_CORE_SCHEDULING_ROLLOUTS_ROLLOUT_ARBITER_H
#define NODE_CORE_SCHEDULING_ROLLOUTS_ROLLOUT_ARBITER_H

#include "proto/peer/rollout_message.h"
#include "proto/reason/reason.h"

struct directory_node;
struct job;
struct schedule;

// Moves the rollout on. `majority_serial` is from rollout_sync_send(). Returns the serial up to which
// admissions may be sent to their nodes. Lowers the monotonic time `*next_ms` to that of the next review.
uint64_t arbiter_review(struct schedule *schedule, struct job *job, uint64_t majority_serial,
                        uint64_t *next_ms);
void arbiter_resign(struct schedule *schedule, struct job *job); // call instead on any other peer
// Finds why the job's rollout has failed or does not move, if this node is its arbiter. Returns the Unix time
// since which that is so, or 0.
int64_t arbiter_find_problem(const struct schedule *schedule, const struct job *job, struct reason *ret);
// Returns the state of one of the job's nodes, also if it cannot report. Its reason may point to `scratch`.
struct rollout_member arbiter_describe_node(const struct schedule *schedule, const struct job *job,
                                            const struct directory_node *node, struct reason *scratch);

#endif
