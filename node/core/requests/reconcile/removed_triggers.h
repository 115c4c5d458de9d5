// removed_triggers.h - records the due times that a trigger still owed when an edit or `rm` removed it.
//
// Its cursor shows them. A live owner leaves none, so usually there is nothing to do. Otherwise the cursor
// may be out of date, and one query by time confirms the gap. Waiting causes are counted by
// backlog_end_triggers(), and claims are closed by their owner or by departed_claims.c.
#ifndef NODE_CORE_REQUESTS_RECONCILE_REMOVED_TRIGGERS_H
#define NODE_CORE_REQUESTS_RECONCILE_REMOVED_TRIGGERS_H

#include "node/core/jobs/job/jobs.h"

struct event_row;

// Call when the table has lost the trigger, and `job` still has it.
void removed_triggers_note(struct jobs *jobs, const struct job *job, const struct trigger_state *state);
// Does the same after a restart, by this node's cursors and claims. Call for each row that is loaded.
void removed_triggers_load(struct jobs *jobs, const struct event_row *row);

#endif
