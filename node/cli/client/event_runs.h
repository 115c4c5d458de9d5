// event_runs.h - waits for the runs that an operator's event starts (`emit --wait`).
#ifndef NODE_CLI_CLIENT_EVENT_RUNS_H
#define NODE_CLI_CLIENT_EVENT_RUNS_H

#include "node/cli/client/session.h"
#include "proto/record/change_records.h"

// Returns true if the job's key has no rights in the namespace. Such a job may follow what happens there, but
// must not delay or fail a command.
bool event_runs_is_foreign(const struct trust *trust, const struct job_view *view,
                           const char *namespace_name);
// Waits until the event has an outcome in each listener that is not foreign. Prints the outcomes or, with
// --json, appends them to the array `items`. Returns COMMAND_DONE only if there is such a job and all
// succeeded.
int event_runs_wait(struct session *session, const struct event_record *event, const struct record_id *id,
                    json_t *items) WARN_UNUSED;
// Prints a notice if no job listens for the operator's event.
void event_runs_notice_unheard(struct session *session, const struct event_record *event);

#endif
