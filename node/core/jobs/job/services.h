// services.h - services: jobs with `restart: always`, whose command is kept running.
//
// A service is a fixed-delay job (fixed_delay.h), so each start is an ordinary run, with its claim, output
// and failover. The delay doubles with each short run in a row. That count is derived from the attempt table,
// so a new owner continues it. A run never ends by itself, so its executor stops it when it is no longer
// wanted (scheduler/exit_policy.h), or when it is told to (scheduler/live_run_reports.h).
#ifndef NODE_CORE_JOBS_JOB_SERVICES_H
#define NODE_CORE_JOBS_JOB_SERVICES_H

#include <stdint.h>

#include "proto/base/ids.h"

struct attempts_key;
struct definition;
struct job;
struct jobs;

enum {
    SERVICES_STABLE_MS = 60 * 1000, // a run that lasts this long resets the backoff and ends a crash loop

    SERVICES_DELAY_MS_MAX = 60 * 1000,
    SERVICES_CRASH_LOOP_COUNT = 3, // short runs in a row
};

// Returns the earliest wall time at which to start the service whose last run ended at `end_ms`.
int64_t services_restart_ms(const struct jobs *jobs, const struct job *job, int64_t end_ms);
// Returns the wall time at which a service was added again after a removal, or 0.
int64_t services_added_again_ms(const struct jobs *jobs, const struct job *job);
bool services_is_crash_looping(const struct jobs *jobs, const struct job *job);
// Returns the due time of the current run, or 0 if there is none or the service is in a crash loop.
int64_t services_up_since_ms(const struct jobs *jobs, const struct job *job);

// Returns true if the job was paused and resumed after the run became due.
bool services_missed_pause(const struct jobs *jobs, const struct job *job, const struct attempts_key *key);

// Returns the newest stamp, up to the Unix time `until_ms`, at which one of the secrets got its value, or 0.
uint64_t services_secrets_stamp(const struct jobs *jobs, const struct definition *definition,
                                int64_t until_ms);
// Returns the Unix time of the last change of the job or of one of its secrets.
int64_t services_revised_ms(const struct jobs *jobs, const struct job *job);

bool services_node_reports(const struct jobs *jobs, const struct node_id *node); // false for version 1.0
// Returns true while a node of version 1.0 may own or run the job. Such a node keeps the newest copy, so all
// must.
bool services_newest_wins(const struct jobs *jobs, const struct job *job);
// Returns true if the owner has given up on this run or claimed a newer one, as it does during a partition.
bool services_is_superseded(const struct job *job, const struct attempts_key *key, const struct run_id *run);

#endif
