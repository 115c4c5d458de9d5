// sim_ownership.h - the invariants of takeovers and promises (rules 6 and 7), which sim_check.h lists.
#ifndef TESTS_SIM_INVARIANTS_SIM_OWNERSHIP_H
#define TESTS_SIM_INVARIANTS_SIM_OWNERSHIP_H

struct message_promise_job;
struct run_id;
struct sim;
struct sim_node;

void sim_ownership_stepped(struct sim *sim, struct sim_node *node);
// Checks that the node may ask its runner to start this run of the job `name`.
void sim_ownership_requested(struct sim *sim, struct sim_node *node, const char *name,
                             const struct run_id *run);
// Records the reply that `node` sends to a takeover request.
void sim_ownership_replied(struct sim *sim, const struct sim_node *node,
                           const struct message_promise_job *reply);
void sim_ownership_ballot_drawn(struct sim *sim, const struct run_id *run);
// Records that a node asks another to start the run.
void sim_ownership_dispatched(struct sim *sim, const struct run_id *run);
// Records that an owner claims the run for itself.
void sim_ownership_claimed(struct sim *sim, const struct run_id *run);

#endif
