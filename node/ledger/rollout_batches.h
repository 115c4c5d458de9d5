// rollout_batches.h - progress of a fan-out run's tasks, and the stops of a rolling run.
//
// rollout_plan.h decides when it stops. After a resume, the failed tasks go first.
//
// All state is derived from the ledger, so any owner reaches the same decision. A stop is recorded as a
// failed attempt of the fan-out run plus a claim for the next attempt, which waits until an operator resumes
// the job. When only offline nodes are left, the rollout likewise gets a result and a new claim. It then
// continues by itself as those nodes return, and its final result raises the outcome.
//
// A stop for a silent node also ends by itself, when that node reports success. The rollout then goes on as
// if it had not stopped, so such a stop counts below only if it precedes `resumed_ms`, the wall time of the
// last resume.
#ifndef NODE_LEDGER_ROLLOUT_BATCHES_H
#define NODE_LEDGER_ROLLOUT_BATCHES_H

#include "node/ledger/attempt_table.h"
#include "node/ledger/run_outcome.h"

struct definition;

struct rollout { // summary of the tasks in the attempt table
    struct run_outcome tasks;
    uint32_t fresh_count; // number of failures since the rollout was last stopped, without the next
    uint32_t lost_count;  // tasks that were given up without a word from their node
    struct node_id lost;  // the node of one
    int64_t started_ms;   // wall time at which the first task was assigned to a node, or 0 if none
    int64_t claimed_ms;   // wall time at which a task was last assigned to a node
    int64_t ended_ms; // wall time of the latest task result since the rollout was last stopped, or 0 if none
};

struct rollout rollout_of(const struct attempt_table *table, const struct definition *definition,
                          const struct attempts_row *parent, int64_t resumed_ms);
// Returns true while no task has succeeded or is open. The run may then take another version and other nodes.
bool rollout_may_change(const struct rollout *rollout);
// Returns the number of nodes that owe the rolling run a task, as its claim or its wait for offline nodes has
// stored it. Returns 0 if that is unknown or may still change.
uint32_t rollout_node_count(const struct attempts_row *parent, const struct rollout *rollout);
// Returns the attempt with which the rollout was last stopped, or NULL.
const struct attempt *rollout_last_stop(const struct attempts_row *parent);
// Returns true if the rollout has an interim result, and continues when offline nodes return.
bool rollout_awaits_nodes(const struct attempts_row *parent);
// Returns true if the rollout waits for a resume or for offline nodes, and so does not keep the job busy.
bool rollout_is_idle(const struct attempts_row *parent, int64_t resumed_ms);
// Returns true if the task succeeded after the rollout's latest result. Its node must then stay online for
// the rollout to continue.
bool rollout_is_watched(const struct attempts_row *parent, const struct attempts_row *task,
                        int64_t resumed_ms);
// Returns the wall time by which the canaries, the first `canary_count` tasks to succeed, had been claimed.
int64_t rollout_canaries_ms(const struct attempt_table *table, const struct attempts_row *parent,
                            uint32_t canary_count);
bool rollout_is_canary(const struct attempts_row *task, int64_t canaries_ms);
// Returns true if the task has ended and another of its run has not, so that the rollout has nothing to
// decide. With k open tasks among n it looks at about n / k.
bool rollout_awaits_others(const struct attempt_table *table, const struct definition *definition,
                           const struct attempts_key *key);
// Returns true if the rolling run was stopped and has not been resumed since.
bool rollout_is_stopped(const struct attempts_row *parent, int64_t resumed_ms);
// Returns true if the task failed before the rollout was last stopped and has had no attempt since.
bool rollout_must_repeat(const struct definition *definition, const struct attempts_row *parent,
                         const struct attempts_row *task, int64_t resumed_ms);

// Counts the tasks, ended or not, of the fan-out runs that this node has in progress.
size_t rollout_count_tasks(const struct attempt_table *table);

#endif
