// trigger_past.h - decides which past due times this node owes for a trigger that is new to it.
#ifndef NODE_CORE_REQUESTS_INGEST_TRIGGER_PAST_H
#define NODE_CORE_REQUESTS_INGEST_TRIGGER_PAST_H

#include "node/core/jobs/job/jobs.h"

struct ingest;

// Passes over the due times up to the stamp `since`, because the schedule did not apply on this node then.
// The cursor is written at once, because after a restart nothing else shows that.
void trigger_past_pass_over(struct ingest *ingest, struct job *job, struct trigger_state *state,
                            uint64_t since);
// Returns the stamp up to which this node has followed a trigger of that version before, or 0. A concurrent
// edit or a revocation can undo the edit or deletion that removed it. Its past must not be caught up then.
uint64_t trigger_past_followed_until(const struct ingest *ingest, const struct job *job,
                                     uint64_t schedule_version);
// Settles the past of the triggers that are new, and of all if the edit has selected this node.
void trigger_past_settle(struct ingest *ingest, struct job *job, const struct definition *definition,
                         uint32_t kept);

#endif
