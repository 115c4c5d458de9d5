// rollout_sync.h - replicates a rollout record among the peers, and says what a majority of them has stored.
//
// An arbiter sends its changes. A peer stores them, and then replies with its own. So of two arbiters that
// each reach a majority, at least one learns what the other has done, and no partition can widen a stage.
// Source: Attiya, Bar-Noy and Dolev, "Sharing Memory Robustly in Message-Passing Systems" (1995).
//
// A peer that has been offline since before the job's last edit does not count, because it cannot know that
// edit.
#ifndef NODE_CORE_SCHEDULING_ROLLOUTS_ROLLOUT_SYNC_H
#define NODE_CORE_SCHEDULING_ROLLOUTS_ROLLOUT_SYNC_H

#include "proto/peer/rollout_message.h"

struct directory_node;
struct job;
struct schedule;

// Returns true for a peer that stores rollouts, online or not. `node` may be NULL.
bool rollout_sync_is_partner(const struct schedule *schedule, const struct directory_node *node);
bool rollout_sync_has_only_old_peers(const struct schedule *schedule); // none of them stores rollouts
// Sends the online peers what they lack. Returns the serial up to which a majority has the record, or 0 if
// none has answered or is online. Lowers the monotonic time `*next_ms` to that of the next resend.
uint64_t rollout_sync_send(struct schedule *schedule, struct job *job, uint64_t *next_ms);
void rollout_sync_receive(struct schedule *schedule, struct job *job, const struct node_id *from,
                          const struct rollout_message *message);
void rollout_sync_reply(struct schedule *schedule, struct job *job); // to the requests that are durable now

#endif
