// job_compile.h - keeps the in-memory jobs in step with the job table, the time zones and the clock.
//
// Turns a definition into a schedulable job: compiles its triggers, records any problem that prevents it from
// running, and passes the due times of its previous schedule to the modules that settle them
// (retired_schedules.h, scheduler/suspension_skips.h).
#ifndef NODE_CORE_INGEST_JOB_COMPILE_H
#define NODE_CORE_INGEST_JOB_COMPILE_H

struct frame;
struct ingest;
struct job;
struct table_job;

// Creates, rebuilds or retires the job to match its table row. Must be the first call after the row changes.
void jobs_update(struct ingest *ingest, struct table_job *row);
// Rechecks whether the signer's grant has expired, which can happen without any new record. Called
// periodically.
void jobs_tick(struct ingest *ingest, struct job *job);
// Reschedules all jobs after a time jump. A schedule dated far in the future starts now instead; this is
// reverted if the local clock turns out to have been wrong.
void jobs_on_time_jump(struct ingest *ingest);
// Handles FRAME_ZONE, which carries a zone file or the version of the zone database. Recompiles the jobs in
// that zone and announces unknown zones to peers (state/time_zones.h).
void jobs_on_zone(struct ingest *ingest, const struct frame *frame);

#endif
