// job_incident.h - a job's latest fault that no run's outcome shows, such as a summary that was given up.
//
// It makes the job unhealthy for a day or until the next edit, also across restarts. The event log has the
// details.
#ifndef NODE_CORE_JOBS_JOB_JOB_INCIDENT_H
#define NODE_CORE_JOBS_JOB_JOB_INCIDENT_H

#include "proto/base/bytes.h"
#include "proto/reason/reason.h"

struct attempts_key;
struct frame;
struct job;
struct jobs;
struct self;

#define INCIDENT_META_PREFIX "unsummarized/" // as in 1.1; followed by the job's name

void incident_report(struct jobs *jobs, struct job *job, enum reason_code why); // a code without values
// Takes a FRAME_ENDED, and reports a sync that the runner has given up. `job` may be NULL.
void incident_on_ended(struct jobs *jobs, struct job *job, const struct attempts_key *key,
                       const struct frame *frame);
// Takes a FRAME_FINALLY_FAILED, which follows the signed result of its run.
void incident_on_failed_finally(struct jobs *jobs, const struct frame *frame);
// Restores an entry with INCIDENT_META_PREFIX at startup, or deletes it if it has expired.
void incident_load(struct jobs *jobs, const char *key, struct bytes value);
// Returns the Unix time of the incident, or 0 if there is none to report.
int64_t incident_find_problem(const struct self *self, const struct job *job, struct reason *ret);

#endif
