// sim_inject.h - puts a running node into states that no simulated fault produces on demand, or only slowly.
//
// Unless a comment says otherwise, a change takes no time, is noticed at the node's next event, and ends with
// its network process. Job names include the namespace, as in "main/backup".
#ifndef TESTS_SIM_WORLD_SIM_INJECT_H
#define TESTS_SIM_WORLD_SIM_INJECT_H

#include "proto/record/features.h"
#include "tests/sim/world/sim_node.h"

// --- the node itself ---

// Replaces the features that the node supports. Others learn of that after sim_inject_announce().
void sim_inject_features(struct sim_node *node, struct features features);
void sim_inject_announce(struct sim_node *node);
// Makes the node raise its incarnation, as if it had been suspected.
void sim_inject_refutation(struct sim_node *node);
// Makes the node announce that it has left, while it keeps running.
void sim_inject_departure(struct sim_node *node);
// Makes the node ignore takeover requests until the next heartbeat of its runner.
void sim_inject_not_ready(struct sim_node *node);
// Sets the size limit of the store, from which the node derives its bounds. The disk does not enforce it.
void sim_inject_store_limit(struct sim_node *node, uint64_t size_bytes);
// Advances the clock by which records expire to the true time. After a long outage that takes days.
void sim_inject_aging(struct sim_node *node);
// Makes every job due to be woken, ranked and visited by a round.
void sim_inject_upkeep(struct sim_node *node);

// --- full tables ---

// Adds entries about the node itself to its event log.
void sim_inject_log_entries(struct sim_node *node, uint64_t count);
// Uses up places of SIM_COUNT_AWAITED_SUMMARIES, as other jobs would.
void sim_inject_awaited_summaries(struct sim_node *node, size_t count);
// These use up the workers' share of the event set, with one event for each invented worker, and free it.
void sim_inject_fill_event_share(struct sim_node *node);
void sim_inject_free_event_share(struct sim_node *node);

// --- what it believes of another node ---

enum sim_belief {
    SIM_BELIEF_OLD_RELEASE, // the other node has no features
    SIM_BELIEF_OTHER_PORT,  // it advertises a port other than the one on which it is reached
    SIM_BELIEF_UNCONFIRMED, // it has not answered since it started
    SIM_BELIEF_FREE_SLOT,   // it has one free slot
};

void sim_inject_belief(struct sim_node *node, const struct sim_node *about, enum sim_belief belief);

// --- jobs ---

// Restarts the agent as if the job's definition had crashed it `count` times. Runs until the process exists.
void sim_inject_crashes(struct sim_node *node, const char *name, size_t count);
// Stores a promise to the node's own epoch `number` on disk, as a takeover that it gave up would.
void sim_inject_promise(struct sim_node *node, const char *name, uint64_t number);
// Makes the node take all its jobs over again.
void sim_inject_takeovers(struct sim_node *node);
// Makes the owner pass over all due times before Unix time `until_ms`, and believe that none is expected.
void sim_inject_neglect(struct sim_node *node, const char *name, int64_t until_ms);
// Evicts the oldest runs of `signer` from memory, as its quota does.
void sim_inject_eviction(struct sim_node *node, const char *name, const struct sim_node *signer,
                         size_t count);
// Empties the cache of finished causes, so that only the disk knows that they have run.
void sim_inject_forget_causes(struct sim_node *node, const char *name);
// These offer the job again the events and upstream results, or the run requests, that the node holds.
void sim_inject_repeat_causes(struct sim_node *node, const char *name);
void sim_inject_repeat_requests(struct sim_node *node, const char *name);

#endif
