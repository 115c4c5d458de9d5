// worker_health.h - lets a peer answer for the health of the jobs on attached workers, if those are too many
// to ask (worker_are_many()).
//
// A worker sends each change to the replicas of its jobs, and repeats trouble every minute and whenever a
// peer comes, goes or restarts (health_report.h). A healthy worker sends nothing. The replicas keep the
// reports (job_health.h) and pass them on to the owners of alert channels. A task's result arrives before the
// report about it, so the records count too.
#ifndef NODE_CORE_SCHEDULING_ALERTS_WORKER_HEALTH_H
#define NODE_CORE_SCHEDULING_ALERTS_WORKER_HEALTH_H

#include "proto/peer/message.h"

struct job;
struct schedule;

// Gets the merged health of the job on the attached workers that are online. For a job that runs on every
// node, `offline_failed_count` is the number of unhealthy ones, and `good_ms` the oldest of their latest
// successes. The problem text is valid until the next report. Returns false if this node knows nothing.
bool worker_health_get(const struct schedule *schedule, const struct job *job, struct message_health *ret);
// Like worker_health_get(), but as the workers would have answered a status query. With `only_trouble`,
// returns false for a job that has had none.
bool worker_health_get_status(const struct schedule *schedule, const struct job *job, bool only_trouble,
                              struct message_health *ret);

#endif
