// backfill.h - backfill: runs every due time in a past range, one after another, on an operator's request.
//
// A backfill occurrence has a trigger, a due time and a cause, which is the request's record id. A regular
// due time has no cause and a manual run has no due time, so the original outcome is untouched and each
// request creates new occurrences. The owner claims them all when it accepts the request; from then on they
// are ordinary pending attempts, also for a new owner. They run one at a time and yield to all other runs of
// the job. The schedule's start and end dates are ignored, so times before the job was created can be
// backfilled. The runner recomputes each due time and checks that it lies in the signed range.
#ifndef NODE_CORE_TRIGGERS_BACKFILL_H
#define NODE_CORE_TRIGGERS_BACKFILL_H

#include <stdbool.h>
#include <stdint.h>

struct hash;
struct job;
struct run_request;
struct schedule;

enum {
    BACKFILL_COUNT_MAX = 1000, // maximum due times per request, over all triggers
};

// Returns true if the job's schedule is no longer the one that the request was made for. The request then
// claims nothing more, because each day would be a new occurrence. Claimed runs keep their version.
bool backfill_is_overtaken(const struct job *job, const struct hash *id, const struct run_request *request);
// Executes a backfill request: schedules a run for each due time in its range that this request has not
// scheduled yet. This node must own the job. `id` is the request's record id.
void backfill_run_request(struct schedule *schedule, struct job *job, const struct hash *id,
                          const struct run_request *request);

#endif
