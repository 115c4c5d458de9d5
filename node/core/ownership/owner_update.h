// owner_update.h - recomputes job ownership and acts on the result.
//
// job/owner_ranking.h ranks the nodes. Based on that ranking, this module starts or abandons a takeover
// (takeover.h), and handles per-node jobs and jobs without an eligible node. A node that has just returned
// waits first, so that a flapping node does not pull its jobs back and forth.
#ifndef NODE_CORE_OWNERSHIP_OWNER_UPDATE_H
#define NODE_CORE_OWNERSHIP_OWNER_UPDATE_H

#include <stdbool.h>

struct takeovers;

// Queues all jobs for recomputing their owner (struct owners).
void owner_all(struct takeovers *takeovers);
// Returns true if a change of members or the directory affects the ranking. Do not call before
// `owners.next_ms`.
bool owner_has_changed(struct takeovers *takeovers);
// Processes a bounded batch of the queued jobs. Called after every event.
void owner_work(struct takeovers *takeovers);

#endif
