// local_due_times.h - makes one local time one run, even if nodes have different rules for the time zone.
//
// Two tzdata releases can put 08:00 an hour apart, so a due time alone does not say which run it is. A claim
// for a cron trigger therefore also names its local time, and each cursor keeps the highest one claimed. The
// shift of an occurrence is how much later that local time comes by this node's rules; it is 0 whenever the
// rules agree. When a job moves to a node with other rules, or its owner's data is updated, the effect is
// that of a DST change:
//
//     later by the new rules     the local times that were already claimed are not due again
//     earlier by the new rules   the latest local time that the change passed over runs at once
//
// An occurrence keeps the due time and id that its first owner gave it. Another node may run its tasks and
// retries, but not before the local time has come by its own rules, because its runner accepts nothing else.
// job/zone_agreement.h decides which rules count, so that this is rare.
#ifndef NODE_CORE_JOBS_JOB_LOCAL_DUE_TIMES_H
#define NODE_CORE_JOBS_JOB_LOCAL_DUE_TIMES_H

#include <stdint.h>

struct attempts_key;
struct job;
struct ledger_claim;
struct trigger_state;

// Returns the local time for a claim of this occurrence: that of its earlier claims, of the fan-out run that
// it is a task of, or else the one by this node's rules. Returns 0 if the occurrence has none.
int64_t local_due_time_ms(const struct job *job, const struct attempts_key *key);
// Returns the shift of a claimed occurrence in ms. It is negative if the local time comes earlier here.
int64_t local_due_shift_ms(const struct job *job, const struct attempts_key *key);
// Returns the shift of the occurrence that `claim` names.
int64_t local_due_claim_shift_ms(const struct job *job, const struct ledger_claim *claim);

// Records that the job's owner has claimed a local time. Accepts any values.
void local_due_note(struct trigger_state *state, int64_t due_ms, int64_t local_ms);
void local_due_note_claim(struct job *job, const struct ledger_claim *claim);
// Returns the end of the due times after the cursor that only repeat claimed local times, or 0 if none do.
int64_t local_due_repeated_ms(const struct trigger_state *state);
// Moves the owner's cursor back if, by this node's rules, unclaimed local times lie behind it.
void local_due_rewind(struct trigger_state *state);

#endif
