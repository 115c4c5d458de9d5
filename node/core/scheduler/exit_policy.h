// exit_policy.h - applies a job's exit policy (total time limit and output patterns) to the runner's result.
//
// The runner sees only one attempt and its exit code. The total limit covers waiting and all attempts
// (job/start_time_jitter.h). A run that reaches it is terminated and counts as a timeout however it exits.
// This is derived from the end time, so a restarted network process reaches the same result.
//
// A run that exits by itself is checked against its output (run/output_log.h). If the failure pattern
// matched, it has failed. Otherwise the success pattern, if set, decides instead of the exit code.
#ifndef NODE_CORE_SCHEDULER_EXIT_POLICY_H
#define NODE_CORE_SCHEDULER_EXIT_POLICY_H

#include <stdbool.h>

struct run;
struct schedule;

// Records the run's time limit and output patterns. Call before sending START, and when adopting a run.
void exit_policy_prepare(struct schedule *schedule, struct run *run);
// Terminates the run once its total time limit is reached.
void exit_policy_tick(struct schedule *schedule, struct run *run);
// Adjusts the status and reason in run->ended. Call after the run has ended and all its output has been read.
void exit_policy_apply(struct run *run);

#endif
