// reference_model.h - what the documentation promises for each task of a crossing run.
//
// The model follows docs/guides/jobs.md, dependencies.md, fleets.md and queues.md, and uses no code of the
// scheduler. It judges one task at a time, given what really happened before. Where the result depends on a
// race, such as a pause in the second of a due time, it permits both results. burst_model.h has the rules of
// the backlog.
//
// It holds the promise of ARCHITECTURE.md. Accepted work runs or is reported (MODEL_EXPECTED), no matter
// which node writes the row or how many runs that covers, and a run with a task that did not succeed never
// reads `ok`. For a fleet of two versions, tests/real/lib/chaos_rules.py demands that no work is lost or
// repeated.
#ifndef TESTS_SIM_CROSSINGS_REFERENCE_MODEL_H
#define TESTS_SIM_CROSSINGS_REFERENCE_MODEL_H

#include "tests/sim/crossings/crossing_history.h"

enum {
    MODEL_RACE_MS = 3000,    // two things this close together may be seen in either order
    MODEL_SETTLE_MS = 20000, // time for a failover, or for a node that has returned to resume its work
};

enum model_demand {
    MODEL_FORBIDDEN, // must not run
    MODEL_MISSED,    // must not run, and `status` must name the job
    MODEL_OPTIONAL,
    MODEL_EXPECTED, // must run, or else `status` must name the job
    MODEL_REQUIRED, // must run; if it is late by more than the grace, `status` must name the job meanwhile
};

enum model_version {
    MODEL_ORIGINAL,
    MODEL_EDITED,
    MODEL_ONE_VERSION, // either, but the same for the whole run
    MODEL_ANY_VERSION,
};

struct model_task {
    size_t job, round, task;
};

struct model_expectation {
    enum model_demand demand;
    int64_t due_ms;
    const char *why;
};

struct model_progress { // the attempts of one task, summed up
    size_t attempt_count, failure_count;
    int64_t started_ms, ended_ms; // first start and last end, or CROSSING_NEVER
    int64_t last_started_ms;
    int64_t ok_ms;     // first success, or CROSSING_NEVER
    bool is_caught_up; // started just after a failover or after its node had returned
    bool has_failed;   // failed with no retry left
    bool is_doubtful;  // its node went down before the others could learn of a result
};

unsigned model_tasks(const struct crossing_history *history, size_t job,
                     size_t round); // bit set of the tasks of a run
struct model_progress model_progress_of(const struct crossing_history *history, struct model_task task);
struct model_expectation model_expect(const struct crossing_history *history, struct model_task task);
enum model_version model_version_of(const struct crossing_history *history, struct model_task task);
// Returns true if it depends on a race whether the run has this task at all.
bool model_may_lack_task(const struct crossing_history *history, struct model_task task);
int64_t model_grace_ms(const struct crossing_history *history, size_t job); // no run is overdue before this
// Returns the latest time at which an unfinished task becomes overdue, if its grace began at `from_ms`.
int64_t model_overdue_ms(const struct crossing_history *history, struct model_task task, int64_t from_ms);

#endif
