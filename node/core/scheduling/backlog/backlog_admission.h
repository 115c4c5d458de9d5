// backlog_admission.h - decides for each row of the backlog whether its run is claimed, waits, or does not
// happen.
//
// decide() in backlog_admission.c lists the rules in their order: duplicates, blackout, doubt, cancellation,
// debounce, throttle, rate limit, expiry, pause and turn.
#ifndef NODE_CORE_SCHEDULING_BACKLOG_BACKLOG_ADMISSION_H
#define NODE_CORE_SCHEDULING_BACKLOG_BACKLOG_ADMISSION_H

#include "node/core/jobs/causes/backlog.h"

struct schedule;

// What admission needs to know about one kind of trigger. Each function may be NULL.
struct backlog_source {
    // True if the runs are subject to the rate limit, and are claimed only when their turn is near. Others
    // are claimed at once, because an operator or the runner already bounds their number.
    bool is_paced;
    // True if a paced run is claimed before its turn, because only its claim outlives its owner.
    bool claims_early;
    bool is_local;       // no other node can have handled the cause
    bool may_cross_edit; // the cause may have run under the previous schedule (cause_ran_before_edit())
    // True if the source itself knows which rows are open. They wait through pauses and edits, whatever the
    // history has lost, and `why_held` says whether another node may have run them.
    bool is_durable;
    // Gives a row the key and the delay that the job's current version has for it. Returns false if it has
    // none.
    bool (*bind)(struct schedule *schedule, const struct job *job, struct backlog_row *row);
    // Takes over the deletion of a row that has left without a claim.
    void (*drop)(struct schedule *schedule, const struct job *job, const struct backlog_row *row);
    // Returns false if the cause no longer needs a run, for example because its signer was revoked.
    bool (*is_due)(struct schedule *schedule, const struct job *job, const struct backlog_row *row);
    // Returns why the run has to wait for something that only its trigger knows of, or REASON_NONE.
    enum reason_code (*why_held)(struct schedule *schedule, const struct job *job,
                                 const struct backlog_row *row);
    // Returns how many more runs the lane may start within the hour. By default the job's rate applies to the
    // trigger.
    size_t (*budget)(struct schedule *schedule, const struct job *job, const struct backlog_row *row);
    // Makes the row's proof available for the run's records and its start.
    void (*restore)(struct schedule *schedule, const struct job *job, const struct backlog_row *row);
    // Claims the run. The default is schedule_fire().
    void (*claim)(struct schedule *schedule, struct job *job, const struct backlog_row *row);
};

// Sets up `schedule->backlogs`. `sources` is indexed by enum backlog_kind, and must outlive the schedule.
void backlog_admission_init(struct schedule *schedule, const struct backlog_source *const *sources);
// Cancels the row that `katydid queue` shows with this run id, if there is one.
void backlog_cancel(struct schedule *schedule, struct job *job, const struct run_id *run);
// Call before the schedule changes. Counts in one row what waits for each trigger in the bit set `removed`.
// If `may_continue`, causes that only wait for their turn stay, and run under the replaced version.
void backlog_end_triggers(struct schedule *schedule, struct job *job, uint32_t removed, bool is_deleted,
                          bool may_continue);

#endif
