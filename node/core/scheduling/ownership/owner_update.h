// owner_update.h - recomputes job ownership and acts on the result.
//
// job/owner_ranking.h ranks the nodes. Based on that ranking, this module starts or abandons a takeover
// (takeover.h). It also handles jobs that run on every node and jobs that no node may run. A node that has
// just come back online waits before taking jobs over, so that an unstable node does not pull its jobs back
// and forth.
#ifndef NODE_CORE_SCHEDULING_OWNERSHIP_OWNER_UPDATE_H
#define NODE_CORE_SCHEDULING_OWNERSHIP_OWNER_UPDATE_H

struct takeovers;

// Queues all jobs for recomputing their owner (struct owners).
void owner_all(struct takeovers *takeovers);
// Returns true if the membership or the node directory has changed in a way that may give some job a
// different owner. The check is rate-limited: do not call before `owners.next_ms`.
bool owner_has_changed(struct takeovers *takeovers);
// Recomputes the owners of a limited number of the jobs queued for it. Called after every event.
void owner_work(struct takeovers *takeovers);

#endif
