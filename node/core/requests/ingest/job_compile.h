// job_compile.h - keeps the in-memory jobs in step with the job table, the time zones and the clock.
//
// This module turns a definition into a schedulable job. It compiles the triggers and records any problem
// that prevents the job from running. If the schedule has changed, the old schedule's remaining due times are
// passed to the modules that record an outcome for them (removed_triggers.h, scheduler/suspension_skips.h).
#ifndef NODE_CORE_REQUESTS_INGEST_JOB_COMPILE_H
#define NODE_CORE_REQUESTS_INGEST_JOB_COMPILE_H

#include "proto/base/ids.h"

struct frame;
struct ingest;
struct table_job;

// Creates, rebuilds or removes the in-memory job to match its row in the job table. After a row changes, call
// this before anything else uses the job.
void jobs_update(struct ingest *ingest, struct table_job *row);
// Compiles jobs that earlier events had no work budget for, as far as the budget of this event goes.
void jobs_compile_deferred(struct ingest *ingest);
// Returns true if the operator's key has expired or is not valid yet.
bool jobs_is_grant_invalid(const struct ingest *ingest, const struct node_id *signer);
// Reschedules all jobs after the local clock has jumped. If a schedule's start time now lies far in the
// future, the schedule starts now instead. That change is reverted if the local clock turns out to have been
// wrong.
void jobs_on_time_jump(struct ingest *ingest);
// Handles FRAME_ZONE, which carries a time zone file or the version of the time zone database. Recompiles the
// jobs that use that time zone, and tells peers which time zones this node lacks (state/time_zones.h).
void jobs_on_zone(struct ingest *ingest, const struct frame *frame);

#endif
