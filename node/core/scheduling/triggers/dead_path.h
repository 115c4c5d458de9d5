// dead_path.h - records that a step of a chain run was not reached, so that the steps after it can go on.
//
// A step is not reached if all its inputs have ended and none of its triggers fires. Its skip record is then
// an input like any result. Source: dead-path elimination in WS-BPEL 2.0, section 11.6.2.
//
// One input decides at once. For several, requests/chains/step_inquiry.c asks the fleet whether all before
// the step has ended.
#ifndef NODE_CORE_SCHEDULING_TRIGGERS_DEAD_PATH_H
#define NODE_CORE_SCHEDULING_TRIGGERS_DEAD_PATH_H

#include "node/core/jobs/causes/job_completions.h"

struct schedule;

struct dead_path_question { // the detail of INQUIRY_STEP
    bool is_pressing;       // an input has not fired the step, or is from a later pass
    bool has_pass;
    uint16_t trigger;
};

// Examines the result at `index` of the view for one trigger of `job`, which this node owns or replicates.
void dead_path_on_result(struct schedule *schedule, struct job *job, const struct upstream_trigger *of,
                         const struct completions_view *view, size_t index);
// Writes the record, once for each root and pass. `input` is a result that has not fired the trigger, with
// the step's pass.
void dead_path_write(struct schedule *schedule, struct job *job, uint16_t trigger,
                     const struct upstream_result *input);
// Returns true if this node knows that record, or the run of a join, for the first pass.
bool dead_path_is_decided(const struct schedule *schedule, const struct job *job, uint16_t trigger,
                          const struct ledger_root *root);

// For a step whose nodes are all offline and for which a clean-up waits, ends the runs once they are
// cancelled, or past the time limit at which their node stops them. A result that arrives later outranks the
// record. Returns the monotonic time for the next call, or UINT64_MAX.
uint64_t dead_path_maintain(struct schedule *schedule, struct job *job);

#endif
