// exit_policy.h - applies a job's exit policy (total time limit and output patterns) to the runner's result.
//
// The runner sees only one attempt and its exit code. The total limit covers waiting and all attempts
// (job/start_time_jitter.h). A run that reaches it is terminated and counts as a timeout however it exits.
// This is derived from the end time, so a restarted network process reaches the same result.
//
// A run that exits by itself is checked against its output (run/output_log.h). If the failure pattern
// matched, it has failed. Otherwise the success pattern, if set, decides instead of the exit code.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_EXIT_POLICY_H
#define NODE_CORE_SCHEDULING_SCHEDULER_EXIT_POLICY_H

struct run;
struct schedule;

// Copies the job's total time limit and its success and failure patterns into the run. Call before asking the
// runner to start the run, and for a run that was started before the network process restarted.
void exit_policy_prepare(struct schedule *schedule, struct run *run);
// Terminates the run once its total time limit is reached, or if it is a service that is no longer wanted
// here.
void exit_policy_enforce(struct schedule *schedule, struct run *run);
// Overrides the status and reason in run->ended if the run reached its total time limit, or if the job's
// success or failure pattern decides the outcome. Call after the run has ended and all its output has been
// read.
void exit_policy_apply(struct run *run);

#endif
