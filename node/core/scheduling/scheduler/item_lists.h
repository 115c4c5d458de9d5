// item_lists.h - the lists from which a job with `each` gets its tasks (proto/record/step_values.h).
//
// The node of the upstream run stores its lists like collected files. The owner of the downstream job needs
// only their length, which is in the signed result, and claims that many shards (fanout.h). An executor loads
// the lists when its runner asks for them (payload_wait.h).
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_ITEM_LISTS_H
#define NODE_CORE_SCHEDULING_SCHEDULER_ITEM_LISTS_H

#include "proto/base/name_validation.h"
#include "proto/reason/reason.h"
#include "proto/record/step_values.h"

struct attempts_key;
struct frame;
struct job;
struct schedule;

void lists_on_piece(struct schedule *schedule, const struct frame *piece); // handles FRAME_LISTS
// Stores the lists that a FRAME_ENDED names. If they did not precede it, because the runner has died
// meanwhile, a success in `ended` becomes a loss. `job` may be NULL.
void lists_store(struct schedule *schedule, const struct job *job, struct frame *ended);

struct lists_source {
    bool is_known; // the run has an upstream outcome, or a request with a list
    struct values_list list;
    struct reason problem;   // why the job cannot run for it, or empty
    char job[NAME_JOB_SIZE]; // to which the content belongs
    struct node_id node;     // that wrote the list, or zero
};

// Finds the list of a run or task. The result is zero for a job without `each`.
struct lists_source lists_find(const struct schedule *schedule, const struct job *job,
                               const struct attempts_key *key);
// Returns true if the successful tasks of the run took their items from different lists.
bool lists_are_mixed(const struct job *job, const struct attempts_key *run);

#endif
