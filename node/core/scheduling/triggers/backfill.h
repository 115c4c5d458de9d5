// backfill.h - backfill: runs every due time in a past range, one after another, on an operator's request.
//
// A backfill occurrence has a trigger, a due time and a cause, which is the request's record id. A regular
// due time has no cause and a manual run has no due time, so the original outcome is untouched and each
// request creates new occurrences. The owner claims them all when it accepts the request; from then on they
// are ordinary pending attempts, also for a new owner. They run one at a time and yield to all other runs of
// the job. The schedule's start and end dates are ignored, so times before the job was created can be
// backfilled. The runner recomputes each due time and checks that it lies in the signed range.
#ifndef NODE_CORE_SCHEDULING_TRIGGERS_BACKFILL_H
#define NODE_CORE_SCHEDULING_TRIGGERS_BACKFILL_H

#include "proto/base/base.h"
#include "proto/reason/reason.h"

#include <stdint.h>

struct hash;
struct job;
struct run_request;
struct schedule;
struct table_run_request;

// Claims all due times of the request. This node must own the job. Returns an empty reason, or why none was
// claimed: the job's schedule is not the one that the request was made for (it is newer, or has no due time
// in the range or too many), or a restricted key has used up one of its shares.
struct reason backfill_begin(struct schedule *schedule, struct job *job,
                             const struct table_run_request *row) WARN_UNUSED;
// Returns true if the current event has used up its calendar work, as thousands of requests can.
bool backfill_must_wait(const struct schedule *schedule);
// Sees to the rest of a backfill that has begun. Its claims take several records, of which an owner that dies
// may pass on only the first. The others are claimed under the same schedule, or else recorded as missed.
// Does so once, until manual_runs_resume(). If it must wait, manual_runs_continue() calls it again.
void backfill_complete(struct schedule *schedule, struct job *job, const struct hash *id,
                       const struct run_request *request);
// Records an unfinished backfill as missed after an edit has overtaken its request (job/run_version.h). One
// record stands for the whole request, because its schedule may be gone, and with it the list of due times.
void backfill_record_overtaken(struct schedule *schedule, struct job *job, const struct hash *id);

#endif
