// run_version.h - decides under which version of a job's definition a run starts (rule 4 in
// docs/design/protocol.md).
//
// A run is claimed with the version that was current when it became due, even if no node could claim it until
// after an edit. It finishes under that version: its queued attempt, its retries and its remaining tasks.
// That version gives the command, its limits and the number of tasks. Priority, concurrency, the retry policy
// and a rollout's pace always come from the current version.
//
// The runner accepts a replaced version only if the current one lists it and the run was due before the edit.
// If no operator signed the run's cause, it does so for a limited time (definition_lets_finish(),
// runner/authorize/start_check.c). This module applies the same rule. If the replaced version cannot be used,
// the run continues under the current one, unless the schedule has changed or the run is a rollout in
// progress. Then it cannot continue.
#ifndef NODE_CORE_JOBS_JOB_RUN_VERSION_H
#define NODE_CORE_JOBS_JOB_RUN_VERSION_H

#include "proto/base/arena.h"
#include "proto/record/definition.h"

struct attempts_key;
struct directory_node;
struct job;
struct share_accounts;
struct jobs;
struct run_request;

struct run_version {
    // Record id of the definition; if the run cannot continue, the one that it was claimed with
    struct hash id;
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
// Makes the runs of definition `id` follow an edit, instead of finishing under that version.
void run_version_blame(struct job *job, const struct hash *id);
// Returns the version to name in a claim. For a run's first claim, `triggered_ms` is the wall time at which
// the run became due. It is 0 for later claims, or if that time is unknown.
struct hash run_version_to_claim(const struct jobs *jobs, const struct job *job,
                                 const struct attempts_key *key, uint32_t attempt, int64_t triggered_ms);
// Returns the number of the job's version `id` if an edit made it after `triggered_ms`, otherwise 0.
uint64_t run_version_number_if_later(const struct jobs *jobs, const struct job *job, const struct hash *id,
                                     int64_t triggered_ms);
// Returns true if the job's definition `id` is unknown, or has another schedule than the current one.
bool run_version_may_be_rival(const struct job *job, const struct hash *id);
// Returns true if the occurrence belongs to the job's current schedule. A manual run belongs to every one.
// The loser of concurrent edits can have the same schedule version as the winner. An occurrence that was
// claimed under it belongs to the current schedule only if that schedule would have produced it too.
bool run_version_is_of_schedule(const struct job *job, const struct attempts_key *key);

// Finds a version with the schedule that the occurrence belongs to, whether or not the run can continue, and
// returns the occurrence's trigger in it. Returns NULL for a manual run, or if that schedule is no longer
// known. Call run_version_deinit() in either case.
const struct definition_trigger *run_version_init_trigger(struct run_version *version,
                                                          const struct jobs *jobs, const struct job *job,
                                                          const struct attempts_key *key);
// Returns the kind of that trigger, or DEFINITION_CRON if there is none.
enum definition_trigger_kind run_version_trigger_kind(const struct jobs *jobs, const struct job *job,
                                                      const struct attempts_key *key);
// Loads entry `index` of the current version's `replaced` list. Returns false if its record is unknown, or if
// the edit is too long ago for runs with an unsigned cause. Call run_version_deinit() in either case.
bool run_version_init_recent(struct run_version *version, const struct jobs *jobs, const struct job *job,
                             size_t index);
// The same for a pass over all jobs, whose `weights` start zeroed. The job table charges nothing for a
// replaced version, so this does: its triggers, and 1 for each KiB. Returns false once a key with limits has
// had twice its share of triggers.
bool run_version_init_charged(struct run_version *version, const struct jobs *jobs, const struct job *job,
                              size_t index, struct share_accounts *weights);
// Finds the version that was current at wall time `at_ms`, or the oldest listed one. Returns false if its
// record is unknown. Call run_version_deinit() in either case.
bool run_version_init_at(struct run_version *version, const struct jobs *jobs, const struct job *job,
                         int64_t at_ms);
// Returns true if an edit may have added or removed `--spread all` since the run request became due. The
// records of the two placements do not exclude each other, so such a request must not start a run any more.
bool run_version_is_overtaken(const struct jobs *jobs, const struct job *job,
                              const struct run_request *request);

#endif
