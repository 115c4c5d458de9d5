// suspension_skips.h - suspended jobs: records why their due times did not run.
//
// The outcome that is recorded depends on why the job is suspended:
//
//     skipped   paused, by an operator or the circuit breaker (self_pause.h); at the ceiling of its share
//               of the disk (causes/pinned_share.h); or a per-node job on a drained node
//     denied    the signer is no longer authorized, or the job needs a feature that this build lacks
//     blocked   no online node is eligible, the time zone cannot be read, or (for a per-node job) the
//               clock is not trusted
//
// All due times of a suspension share one skip record. It is written by the job's owner or, if no node is
// eligible, by its first replica, which records outcomes but runs nothing. While the suspension lasts, the
// record is rewritten with a later end: after a minute, then whenever the period covered has grown eightfold,
// and at least once a day. A long suspension thus costs few records and appears as one entry in the history
// (ledger/history_range.c). Due times that the record does not cover yet have no outcome, but show the same
// reason.
//
// When the reason changes, the skip record ends and a new one starts.
//
// A node with an untrusted clock never records outcomes for calendar due times. A blocked job may still catch
// up, so a due time is recorded as blocked only after its catch-up window has passed.
#ifndef NODE_CORE_SCHEDULING_SCHEDULER_SUSPENSION_SKIPS_H
#define NODE_CORE_SCHEDULING_SCHEDULER_SUSPENSION_SKIPS_H

#include "proto/reason/reason.h"

#include <stdint.h>

struct job;
struct schedule;
struct trigger_state;

enum {
    SUSPENSION_FIRST_MS = 60000,
    SUSPENSION_GROWTH = 8,
    SUSPENSION_LONGEST_MS = 24 * 3600 * 1000,
};

// Recomputes whether the job is suspended, and why. Call after any change to the job, before claiming.
void suspension_update(struct schedule *schedule, struct job *job);
// Returns true if the job is suspended and this node is the one that must write skip records for its due
// times.
bool suspension_may_settle(const struct schedule *schedule, const struct job *job);
// Writes the skip record for the due times that have passed so far while the job is suspended. Called before
// this node answers another node's request to take over the job.
void suspension_flush(struct schedule *schedule, struct job *job);
// Records as skipped the calendar trigger's unhandled due times that fell into a pause which has since ended.
// There are such due times if the pause ended while the job had no owner, for example during a restart.
void suspension_skip_ended_pauses(struct schedule *schedule, struct job *job, struct trigger_state *state);
// Returns why a cause is skipped, if it arose at wall time `at_ms` within a pause that has ended meanwhile,
// and was due to start at `start_ms` within it too. Otherwise returns an empty reason. Only a restart or an
// absence can have kept such a cause from the pause.
struct reason suspension_explain_ended_pause(const struct schedule *schedule, const struct job *job,
                                             int64_t at_ms, int64_t start_ms);
// Ends the suspension because the job's schedule ended at `end_ms`. The definition may already be gone.
// Blocked due times keep waiting, unless their trigger is in the bit set `removed`.
void suspension_end(struct schedule *schedule, struct job *job, int64_t end_ms, uint32_t removed);
// Returns the time at which to next extend the skip record of a suspension that began at `since_ms`, given
// that the record is written at `wall_ms`.
int64_t suspension_next_write_ms(int64_t since_ms, int64_t wall_ms);
// Extends the skip record of a suspended job, if it is time to do so. Returns the monotonic time of the next
// call, which may have passed, or UINT64_MAX for none.
uint64_t suspension_maintain(struct schedule *schedule, struct job *job);

#endif
