// rollout_batches.h - progress of a fan-out run's tasks, and the next step of a rolling run.
//
//   canaries --> batch --> wait --> batch --> ... --> finished
//       |          |
//       +----------+--> too many failures: stopped --> resumed: failed tasks first, then the rest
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
struct spread;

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

// The stages, for rolling runs and releases (rollout_record.h) alike.
enum { ROLLOUT_ABSENT_MS = 30 * 1000 }; // a node that has been offline for less is simply awaited
struct rollout_counts {
    uint32_t count; // of all nodes, whether or not they have had their turn
    uint32_t ok_count, failed_count;
};
bool rollout_must_stop(struct rollout_counts counts, const struct spread *parts); // too many have failed
// Returns true if the rollout need not wait for `silent_count` nodes that have fallen silent in their turn,
// because it would go on even if they had all failed.
bool rollout_can_spare(struct rollout_counts counts, uint32_t silent_count, const struct spread *parts);
// Returns how many nodes take their turn next, at least 1: the canaries that still have to succeed, or else a
// batch.
uint32_t rollout_batch_count(struct rollout_counts counts, const struct spread *parts);
// Returns how many nodes have had their turn once the current stage is full.
uint32_t rollout_stage_end(struct rollout_counts counts, const struct spread *parts);

// Counts the tasks, ended or not, of the fan-out runs that this node has in progress.
size_t rollout_count_tasks(const struct attempt_table *table);

#endif
