// rollout_trial.h - moves this node through the phases of a rollout (job/job_rollout.h).
//
// The runner says when the node is ready: it has the version's files, secrets and user, and its conditions
// hold. A service passes its trial when its check has succeeded and it has stayed up for DEFINITION_TRIAL_MS.
// A job with `ensure` passes when its run succeeds, which includes the check.
#ifndef NODE_CORE_SCHEDULING_ROLLOUTS_ROLLOUT_TRIAL_H
#define NODE_CORE_SCHEDULING_ROLLOUTS_ROLLOUT_TRIAL_H

#include <stdint.h>

struct frame;
struct job;
struct ledger_result;
struct run;
struct schedule;

// Returns the monotonic time of the next review, or UINT64_MAX. This and the next need job->rollout.
uint64_t trial_review(struct schedule *schedule, struct job *job);
void trial_on_answer(struct schedule *schedule, struct job *job, bool is_admitted);

void trial_on_frame(struct schedule *schedule, const struct frame *frame); // FRAME_PREPARE or FRAME_CHECKED
// Call before each START of any job. Sets the version that the run starts, and whether it is on trial.
void trial_on_launch(struct schedule *schedule, struct job *job, struct run *run);
// Call when a command has started, which may be long after its launch, or never. `job` may be NULL.
void trial_on_start(struct schedule *schedule, struct job *job, const struct run *run);
void trial_on_result(struct schedule *schedule, struct job *job, const struct run *run,
                     const struct ledger_result *result);
// Returns a static reason if the service's run has to make way for another version or secret, otherwise NULL.
const char *trial_find_stop_reason(const struct schedule *schedule, struct job *job, const struct run *run);

#endif
