// run_version.h - decides under which version of a job's definition a run starts (rule 4 in
// docs/protocol.md).
//
// A run that was due before an edit finishes under the version that it was claimed with: its queued attempt,
// its retries and its remaining tasks. That version gives the command, its limits and the number of tasks.
// Priority, concurrency, the retry policy and a rollout's pace always come from the current version.
//
// The runner accepts a replaced version only if the current one lists it and a signed time proves that the
// run was due before the edit (runner/authorize/start_check.c). This module applies the same rule. If the
// replaced version cannot be used, the run continues under the current one, unless the schedule has changed
// or the run is a rollout in progress. Then it cannot continue.
#ifndef NODE_CORE_JOB_RUN_VERSION_H
#define NODE_CORE_JOB_RUN_VERSION_H

#include "proto/base/arena.h"
#include "proto/record/definition.h"

struct attempts_key;
struct job;
struct jobs;

struct run_version {
    struct hash
        id; // record id of the definition; if the run cannot continue, the one that it was claimed with
    // NULL if the run cannot continue. Points to `replaced` or, like jobs_definition(), into the job table.
    const struct definition *definition;
    struct definition replaced;
    struct arena arena;
};

// Finds the version for attempt number `attempt` of an occurrence. Returns false if the run cannot continue.
// Call run_version_deinit() in either case.
bool run_version_init(struct run_version *version, const struct jobs *jobs, const struct job *job,
                      const struct attempts_key *key, uint32_t attempt);
void run_version_deinit(struct run_version *version); // safe on a zeroed struct

// Like run_version_init(), but gives only the id. `ret_id` may be NULL, and is always written otherwise.
bool run_version_find(const struct jobs *jobs, const struct job *job, const struct attempts_key *key,
                      uint32_t attempt, struct hash *ret_id);
// Returns true if the occurrence belongs to the job's current schedule. A manual run belongs to every one.
bool run_version_is_of_schedule(const struct job *job, const struct attempts_key *key);

#endif
