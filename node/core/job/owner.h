// owner.h - who decides a job's due times, and who keeps its records.
//
// Among the nodes that may run the job, rendezvous (consistent) hashing names the owner; anyone can compute
// it from the same view. Being named is not enough: a node acts only after `take` (ownership/takeover.h). An
// owner stays owner until somebody else has taken the job from it, so planned moves lose nothing. The node
// that a job prefers comes before all that are as fit as it is; back from being away it waits like any other.
#ifndef NODE_CORE_JOB_OWNER_H
#define NODE_CORE_JOB_OWNER_H

#include "node/core/job/owner_view.h"
#include "proto/ids.h"
#include "proto/reason.h"

struct job;
struct jobs;
struct jobs_reach;

enum {
    OWNER_KEEPER_COUNT = 3,    // R: the owner and the next two keep the job's records
    OWNER_SETTLE_MS = 5000,    // after this node came, until when it meets those that were there
    OWNER_STEP_SCORES = 4096,  // (job, node) worked out in one go: a few milliseconds of a small machine
    OWNER_JOB_SCORES = 4,      // what a job costs beside those
    OWNER_SCORES_PER_MS = 250, // a tenth of what a machine can do
    OWNER_PRINT_SCORES = 100,  // of each member: what it costs to see that it is as before
    OWNER_AGAIN_MS_MAX = 1000,
    OWNER_LOOK_MS = 3000, // after somebody took a job, and up to a second more: is it ours after all?
};

struct owner_rank {
    struct node_id nodes[OWNER_KEEPER_COUNT]; // the first is the owner
    size_t count;
    bool nobody_eligible; // keepers there are, but none of them may run the job
};

// Jobs stand in line until it is worked out whose they are; first come, first served. After a change of
// membership that is all of them, and no step may take so long that the others hear nothing of this node.
// Until its turn a job stays whose it was: nobody becomes owner but by `take`, which asks who was it.
struct owners {
    uint32_t *line; // owned: indexes of jobs, from `next` to `end`
    size_t next, end, capacity;
    struct hash print; // of what was known of the nodes at the last look
    uint64_t again_ms; // monotonic: no look at members that change before
    struct owner_view view;
};

// Who owns and keeps the job, as seen from here; nodes in `without` are thought away.
void owner_rank(struct jobs *jobs, const struct job *job, const struct node_id *without, size_t without_count,
                struct owner_rank *ret_rank);
// Does a node that may run the job come before this one? Much cheaper than all of the order.
bool owner_is_another(struct jobs *jobs, const struct job *job);
bool owner_is_keeper(struct jobs *jobs, const struct job *job); // this node; a no comes as quickly
// Is it for this node of the view to see to the job? As cheap.
bool owner_is(struct jobs *jobs, const struct job *job, const struct owner_view_node *node);
// May this node of the view run the job now?
bool owner_may_run(const struct job *job, const struct jobs_reach *reach, const struct owner_view_node *node);
// Stands among the first of the order when nobody is thought dead: it may hold records of the job.
bool owner_may_keep(const struct jobs *jobs, const struct job *job, const struct node_id *id);

// A job that goes by the calendar belongs where the clock is trusted, and right enough for it.
bool owner_trusts_clock(const struct jobs *jobs, const struct job *job, const struct node_id *id);
// Nor does a node own a job whose time zone it does not know.
bool owner_knows_zone(const struct jobs *jobs, const struct job *job, const struct node_id *id);
// Returns why the clock of node `id`, called `name` in the reason, keeps the node from owning the job.
struct reason owner_explain_clock(const struct jobs *jobs, const struct job *job, const struct node_id *id,
                                  const char *name);
// Returns why no node may run the job: one clause per node, for the first four nodes.
struct reason owner_explain(const struct jobs *jobs, const struct job *job);

void owners_deinit(struct owners *owners);
// Something that ownership depends on has changed for this job: in line, unless it stands there. For all jobs
// at once that is owner_all (ownership/owner_follow.h), which works off the line as well.
void owner_job(struct jobs *jobs, struct job *job);
bool owner_has_work(const struct jobs *jobs); // some job stands in line
// Somebody took the job, or told this owner of it what it did not know: it looks at it again in a while.
void owner_look_later(struct jobs *jobs, struct job *job);
void owner_cancel_recheck(struct job *job); // undoes owner_look_later()

#endif
