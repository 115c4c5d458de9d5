// payload_wait.h - brings the payload of a run's event or request, or its upstream lists, to the runner.
//
// Loading begins with the first START. The runner uses that one to ask for the signed record, and refuses it
// for now. The run keeps its slot, and START is repeated behind the payload. If the payload may be on a node
// that is offline, the run gives the slot back and tries again, for up to an hour.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_PAYLOAD_WAIT_H
#define NODE_CORE_SCHEDULING_SCHEDULER_PAYLOAD_WAIT_H

struct job;
struct run;
struct schedule;

// Call before each START. Begins to load the run's payload, if it has one, or sends it.
void payload_wait_prepare(struct schedule *schedule, struct run *run);
// Handles a START that the runner has refused for lack of the payload. Returns true if the attempt has gone
// back to waiting; the caller then discards the run.
bool payload_wait_on_refusal(struct schedule *schedule, struct job *job, struct run *run);
// Returns the packed reason why the run will not get its payload, or NULL.
const char *payload_wait_find_failure(const struct schedule *schedule, const struct run *run);

#endif
