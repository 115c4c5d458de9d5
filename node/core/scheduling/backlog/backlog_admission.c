#include "node/core/scheduling/backlog/backlog_admission.h"

#include "node/core/event.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/jobs/causes/backlog_share.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/causes/open_joins.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/blackout_state.h"
#include "node/core/jobs/job/evidence.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/low_water_mark.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/replication/catch_up_turns.h"
#include "node/core/jobs/replication/retention_timer.h"
#include "node/core/scheduling/backlog/backlog_review.h"
#include "node/core/scheduling/scheduler/concurrency_policy.h"
#include "node/core/scheduling/scheduler/failover_recovery.h"
#include "node/core/scheduling/scheduler/queue_admission.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/scheduler/suspension_skips.h"
#include "node/core/scheduling/triggers/dropped_causes.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/row_accessors.h"
#include "proto/record/transient_job.h"

#include <assert.h>

enum {
    RECHECK_MS = 1000,
    // A row that still waits this close to its expiry is given up, so that no failover comes between expiry
    // and record
    EXPIRING_MS = 2000,
};

struct pass { // one examination of one lane
    struct schedule *schedule;
    struct job *job;
    struct backlog_lane *lane;
    struct trigger_state *state; // NULL unless the lane is paced, and belongs to the job's current schedule
    int64_t counted_ms;          // the trigger's drops up to this Unix time have their record
    bool yields;                 // the lane is foreign, and a run from another waits
    uint64_t relaxed_since;      // causes before this stamp arose under stricter limits
    int64_t throttle_ms,
        started_ms; // the trigger's throttle, and the time of the last cause that started a run
};

struct decision {
    enum reason_code wait; // REASON_NONE if the row leaves the backlog
    enum backlog_exit exit;
};

static struct decision waits(enum reason_code reason)
{
    return (struct decision){.wait = reason};
}

static struct decision leaves(enum backlog_exit exit)
{
    return (struct decision){.exit = exit};
}

static const struct backlog_source *source_of(const struct schedule *schedule, const struct backlog_row *row)
{
    return schedule->backlog_sources[row->kind];
}

static void restore(const struct pass *pass, const struct backlog_row *row)
{
    if (row->proof.size)
        source_of(pass->schedule, row)->restore(pass->schedule, pass->job, row);
}

// Returns the Unix time since which the row has been waiting for its turn, or 0 if no limit of the job counts
// that wait. An event that arrives late at an idle job has not waited.
static int64_t in_line_ms(const struct pass *pass, const struct backlog_row *row)
{
    if (!pass->state || !pass->lane->turn_ms ||
        !admission_wait_ms(jobs_definition(pass->schedule->jobs, pass->job)))
        return 0;
    const int64_t due_ms = MAX_OF(stamp_wall_ms(row->stamp), row->not_before_ms);
    return MIN_OF(MAX_OF(due_ms, pass->lane->turn_ms), pass->schedule->self->wall_ms);
}

// --- outcomes ---

// Counts a run towards its key's pace, together with the runs that its outcome will make due.
static void charge(const struct pass *pass)
{
    struct self *self = pass->schedule->self;
    table_shares_add_runs(&self->table.shares, &self->authority, &pass->job->spec.signer,
                          1 + completions_count_own_downstream(pass->schedule->sources, pass->job));
}

static struct decision close_row(const struct pass *pass, const struct backlog_row *row,
                                 enum ledger_status status, const char *reason)
{
    restore(pass, row);
    charge(pass);
    schedule_close(pass->schedule, pass->job, &row->key, status, reason);
    return leaves(BACKLOG_DROPPED);
}

// Counts the row in the trigger's growing skip record, since a storm must not cost a record per cause.
static struct decision count_row(const struct pass *pass, const struct backlog_row *row)
{
    if (stamp_wall_ms(row->stamp) > pass->counted_ms)
        dropped_add(pass->schedule, pass->job, pass->lane->edge.key.trigger, stamp_wall_ms(row->stamp));
    return leaves(BACKLOG_DROPPED);
}

static struct decision expire(const struct pass *pass, const struct backlog_row *row, enum reason_code wait)
{
    const struct job *job = pass->job;
    if (pass->schedule->self->storage == EVENT_STORAGE_FAILED ||
        (job->suspension && !suspension_may_settle(pass->schedule, job)))
        return waits(REASON_WAITS_FOR_NODE);
    if (wait == REASON_WAITS_FOR_RATE && stamp_wall_ms(row->stamp) > pass->counted_ms)
        return count_row(pass, row);
    if (job->suspension)
        return close_row(pass, row, job->suspension->status, job->suspension->reason);
    return close_row(pass, row, LEDGER_MISSED, row->expired);
}

static struct decision wait_or_shed(const struct pass *pass, const struct backlog_row *row,
                                    enum reason_code wait)
{
    if (!schedule_can_claim(pass->schedule, pass->job) ||
        !backlog_share_sheds(&pass->schedule->backlogs, pass->job, pass->lane, row))
        return waits(wait);
    return close_row(pass, row, LEDGER_MISSED, share_explain(&SHARE_BACKLOG, "job", pass->job->name).packed);
}

// The run and its downstream jobs must not wait for a drained node, so the task gets a provisional record at
// once. The row returns when the drain ends.
static struct decision defer_row(const struct pass *pass, const struct backlog_row *row)
{
    struct reason reason = reason_make(REASON_DRAINED);
    reason_append(&reason, reason_make(REASON_UNTIL_UNDRAINED, row->expires_ms).packed);
    if (attempts_is_known(&pass->job->attempts, &row->key))
        return leaves(BACKLOG_SET_ASIDE);
    if (row->proof.size) // the store would refuse the row after the record
        (void)backlog_add_durable(&pass->schedule->backlogs, pass->job, row);
    (void)close_row(pass, row, LEDGER_SKIPPED, reason.packed);
    return leaves(BACKLOG_SET_ASIDE);
}

static struct decision claim(struct pass *pass, const struct backlog_row *row)
{
    const struct backlog_source *source = source_of(pass->schedule, row);
    restore(pass, row);
    charge(pass);
    if (source->claim)
        source->claim(pass->schedule, pass->job, row);
    else
        schedule_fire(pass->schedule, pass->job, &row->key);
    const struct jobs_pending *claimed = jobs_find_pending(pass->job, &row->key);
    const int64_t since_ms = in_line_ms(pass, row);
    pass->job->backlog->is_foreign_turn = pass->lane->trust != BACKLOG_FOREIGN;
    if (claimed && pass->lane->trust != BACKLOG_FOREIGN)
        pass->job->backlog->trusted_ms = claimed->progress.caused_ms;
    if (claimed && since_ms) { // the limit goes on counting
        struct jobs_pending pending = jobs_remove_pending(pass->schedule->jobs, pass->job,
                                                          (size_t)(claimed - pass->job->pending.items));
        pending.start_ms = since_ms;
        jobs_add_pending(pass->job, &pending);
    }
    assert(pass->lane->budget > 0);
    pass->lane->budget--;
    pass->started_ms = stamp_wall_ms(row->stamp);
    return leaves(BACKLOG_CLAIMED);
}

// --- the rules ---

static bool is_backfill(const struct pass *pass, const struct backlog_row *row)
{
    const struct table_run_request *request =
        row->kind == BACKLOG_REQUEST ? jobs_find_request(pass->schedule->jobs, &row->key.cause) : NULL;
    return request && request->body.from_ms;
}

// Returns the Unix time after which the run may no longer be claimed. One that waits in line gets more time.
static int64_t deadline_ms(const struct pass *pass, const struct backlog_row *row)
{
    const int64_t at_ms = MIN_OF(pass->schedule->self->wall_ms, row->expires_ms - EXPIRING_MS);
    return row->last_ms > row->expires_ms && attempts_was_busy(&pass->job->attempts, &row->key, at_ms)
               ? row->last_ms
               : row->expires_ms;
}

static bool has_expired(const struct pass *pass, const struct backlog_item *item, enum reason_code wait)
{
    const struct backlog_row *row = &item->row;
    const int64_t at_ms = pass->schedule->self->wall_ms + (wait && pass->state ? EXPIRING_MS : 0);
    return at_ms > row->expires_ms && (wait == REASON_WAITS_FOR_RATE ||
                                       at_ms > (item->was_in_line ? row->last_ms : deadline_ms(pass, row)));
}

// Returns true if a node whose records we lack may have run it (job/evidence.h), and has the fleet asked
// about it.
static bool is_in_doubt(const struct pass *pass, const struct backlog_row *row)
{
    const int64_t at_ms = stamp_wall_ms(row->stamp);
    const struct backlog_source *source = source_of(pass->schedule, row);
    return !source->is_local && !source->is_durable &&
           at_ms < evidence_cause_horizon_ms(pass->schedule->jobs, pass->job) &&
           open_hold_cause(pass->schedule->jobs, pass->job, &row->key, at_ms, deadline_ms(pass, row));
}

// Returns true if the lane has a row that is in no doubt, and would expire if it waited any longer.
static bool has_urgent_row(const struct pass *pass)
{
    const int64_t horizon_ms = evidence_cause_horizon_ms(pass->schedule->jobs, pass->job);
    for (size_t i = 0; i < pass->lane->count; i++) {
        const struct backlog_row *row = &pass->lane->head[i].row;
        if (stamp_wall_ms(row->stamp) >= horizon_ms &&
            row->last_ms < pass->schedule->self->wall_ms + OPEN_URGENT_MS)
            return true;
    }
    return false;
}

// A row in doubt stays at the head of its lane for as long as it may still run in its turn.
static struct decision hold_in_doubt(const struct pass *pass, const struct backlog_item *item)
{
    const struct schedule *schedule = pass->schedule;
    const int64_t at_ms = stamp_wall_ms(item->row.stamp);
    if (sync_may_concern(schedule->net, at_ms, item->added_ms)) // the sync after a return may settle it
        return waits(REASON_WAITS_FOR_RECORDS);
    if (has_expired(pass, item, REASON_NONE) || recovery_cancels_cause(schedule, pass->job, item->row.stamp))
        return leaves(BACKLOG_SET_ASIDE);
    if (!schedule_can_claim(schedule, pass->job))
        return waits(REASON_WAITS_FOR_NODE);
    return open_keeps_place(schedule->jobs, pass->job, at_ms) && !has_urgent_row(pass)
               ? waits(REASON_WAITS_FOR_RECORDS)
               : leaves(BACKLOG_SET_ASIDE);
}

// Returns true if the doubt is only about a peer that has just returned. The row then keeps its place.
static bool is_briefly_in_doubt(const struct pass *pass, int64_t at_ms)
{
    return at_ms >= evidence_horizon_ms(pass->schedule->jobs, pass->job) &&
           at_ms < evidence_cause_horizon_ms(pass->schedule->jobs, pass->job);
}

// Returns true if records may be on their way that settle the row: a cancellation in a table sync, or the
// outcome of an old cause, which only anti-entropy brings.
static bool awaits_records(const struct pass *pass, const struct backlog_item *item)
{
    const struct backlog_row *row = &item->row;
    const struct self *self = pass->schedule->self;
    if (self->wall_ms < row->expires_ms - EXPIRING_MS)
        return sync_may_concern(pass->schedule->net, stamp_wall_ms(row->stamp), item->added_ms);
    if (!pass->state && self->wall_ms > row->last_ms && self->wall_ms < row->last_ms + EXPIRING_MS)
        return true; // another node may have claimed it at the last moment
    if (self->wall_ms <= row->expires_ms || pass->job->spec.is_per_node || self->directory.nodes.count == 1)
        return false;
    return catch_up_is_running(pass->schedule->ledger) ||
           (row->last_ms > row->expires_ms &&
            self->now_ms < pass->job->evidence.replica_ms + EVIDENCE_SYNC_MS);
}

// Returns why the run cannot be claimed yet, or REASON_NONE.
static enum reason_code why_waiting(const struct pass *pass, const struct backlog_row *row)
{
    const struct backlog_source *source = source_of(pass->schedule, row);
    const struct self *self = pass->schedule->self;
    if (!schedule_can_claim(pass->schedule, pass->job))
        return REASON_WAITS_FOR_NODE;
    if (pass->state && pass->job->pending.count && pass->job->pending.items[0].parked_for)
        return REASON_WAITS_FOR_NODE;
    if (self->wall_ms < row->not_before_ms)
        return REASON_WAITS_FOR_TIME;
    if (source->is_durable && (pass->job->suspension || pass->job->spec.is_paused))
        return REASON_WAITS_FOR_RESUME;
    // A cause from before the pause waits for its end. decide() records a later one as skipped.
    if (pass->job->spec.is_paused && pass->job->suspension)
        return jobs_pause_holds(pass->job, stamp_wall_ms(row->stamp)) ? REASON_WAITS_FOR_TURN : REASON_NONE;
    if (!pass->lane->budget)
        return REASON_WAITS_FOR_RATE;
    if (pass->job->pending.count &&
        table_shares_is_crowded(&self->table.shares, &self->authority, &pass->job->spec.signer))
        return REASON_WAITS_FOR_TURN;
    if (pass->yields && !pass->job->backlog->is_foreign_turn)
        return REASON_WAITS_FOR_TURN;
    if (pass->state && !source->claims_early &&
        !concurrency_has_room(pass->schedule, pass->job, stamp_wall_ms(row->stamp)))
        return REASON_WAITS_FOR_TURN;
    return source->why_held ? source->why_held(pass->schedule, pass->job, row) : REASON_NONE;
}

static bool is_throttled(const struct pass *pass, const struct backlog_row *row)
{
    return pass->throttle_ms && pass->schedule->self->wall_ms >= row->not_before_ms &&
           stamp_wall_ms(row->stamp) - pass->throttle_ms < pass->started_ms;
}

// Applies the throttle, blackouts and dates of the version under which the cause arose. Returns true if they
// exclude it. If that version is unknown, they exclude every cause that the trigger has passed.
static bool skip_by_former_limits(const struct pass *pass, const struct backlog_row *row)
{
    CLEANUP(run_version_deinit) struct run_version version = {0};
    const int64_t at_ms = stamp_wall_ms(row->stamp);
    if (!run_version_init_at(&version, pass->schedule->jobs, pass->job, at_ms) ||
        stamp_wall_ms(version.definition->stamp) > at_ms)
        return at_ms <= pass->counted_ms || at_ms < pass->started_ms;
    const uint64_t throttle_ms = trigger_by_number(version.definition, row->key.trigger)->throttle_ms;
    const struct reason throttled = reason_make(REASON_EVENT_THROTTLED, throttle_ms);
    const char *reason = blackout_reason_in(pass->schedule->self, version.definition, at_ms);
    if (!reason && throttle_ms && at_ms - (int64_t)throttle_ms < pass->started_ms)
        reason = throttled.packed;
    if (reason && at_ms > pass->counted_ms)
        (void)close_row(pass, row, LEDGER_SKIPPED, reason);
    return reason != NULL;
}

// Returns true if the row's run may have happened and have been deleted from the history. The record of a run
// stays for as long as its event or request is valid.
static bool may_be_pruned(const struct pass *pass, const struct backlog_item *item)
{
    struct jobs *jobs = pass->schedule->jobs;
    const int64_t at_ms = stamp_wall_ms(item->row.stamp);
    if (at_ms <= jobs->unpinned_ms || (item->is_stored && jobs->self->wall_ms > item->row.last_ms))
        return low_water_covers(jobs, pass->job, at_ms);
    return item->is_stored && item->row.proof.size && low_water_covers_waiting(jobs, pass->job, at_ms);
}

static bool is_cancelled(const struct pass *pass, const struct backlog_row *row)
{
    const struct schedule *schedule = pass->schedule;
    if (row->kind != BACKLOG_UPSTREAM ||
        !table_next_request_of(&schedule->self->table, pass->job->name, RUN_REQUEST_CANCEL, NULL))
        return recovery_cancels_cause(schedule, pass->job, row->stamp);
    restore(pass, row);
    const struct attempts_row run = {.root = cause_root(schedule->sources, pass->job, &row->key)};
    return recovery_is_cancelled(schedule, pass->job, &run, stamp_wall_ms(row->stamp));
}

// Returns true if a blackout, or a limit of an earlier version, has given the row its outcome. A step gets a
// record of its own instead of being counted, because its chain run waits for that.
static bool skip_by_limits(const struct pass *pass, const struct backlog_row *row)
{
    const int64_t at_ms = stamp_wall_ms(row->stamp);
    if (row->stamp < pass->relaxed_since && skip_by_former_limits(pass, row))
        return true;
    if (!pass->state || row->kind != BACKLOG_UPSTREAM || pass->job->spec.is_hook)
        return pass->state && dropped_by_blackout(pass->schedule, pass->job, pass->state->trigger, at_ms);
    const char *reason = blackout_reason(pass->job, pass->state->trigger, at_ms);
    if (reason && at_ms > pass->counted_ms)
        (void)close_row(pass, row, LEDGER_SKIPPED, reason);
    return reason != NULL;
}

// Applies the rules to one row, and writes its claim or skip record. `ahead` is why an earlier row waits, if
// one does.
static struct decision decide(struct pass *pass, struct backlog_item *item, enum reason_code ahead)
{
    struct schedule *schedule = pass->schedule;
    struct job *job = pass->job;
    const struct backlog_row *row = &item->row;
    const struct backlog_source *source = source_of(schedule, row);
    const int64_t at_ms = stamp_wall_ms(row->stamp);

    if (source->bind && !(backlog_is_responsible(job) && source->bind(schedule, job, &item->row)))
        return leaves(BACKLOG_SET_ASIDE);
    if (attempts_is_handled(&job->attempts, &row->key)) {
        if (item->is_stored)
            restore(pass, row);
        const struct attempts_row *run = attempts_find(&job->attempts, &row->key);
        return leaves(!run || run->settled_ms ? BACKLOG_DROPPED : BACKLOG_CLAIMED);
    }
    if (!backlog_is_responsible(job))
        return row->proof.size && schedule->self->now_ms < item->added_ms + BACKLOG_STORE_MS
                   ? waits(REASON_WAITS_FOR_NODE)
                   : leaves(BACKLOG_SET_ASIDE);
    if (table_shares_must_wait(&schedule->self->table.shares, &schedule->self->authority, &job->spec.signer,
                               jobs_definition(schedule->jobs, job)))
        return waits(REASON_WAITS_FOR_TURN);
    if ((source->may_cross_edit && cause_ran_before_edit(job, &row->key)) ||
        (source->is_due && !source->is_due(schedule, job, row)))
        return leaves(BACKLOG_DROPPED);
    if (skip_by_limits(pass, row))
        return leaves(BACKLOG_DROPPED);
    if (is_throttled(pass, row))
        return count_row(pass, row);
    if (item->is_stored && is_briefly_in_doubt(pass, at_ms))
        return waits(REASON_WAITS_FOR_RECORDS);
    if (is_in_doubt(pass, row))
        return hold_in_doubt(pass, item);
    if (is_cancelled(pass, row))
        return close_row(pass, row, LEDGER_CANCELLED, REASON_CONST(CANCELLED_BEFORE_START));
    if (!source->is_local && awaits_records(pass, item))
        return waits(REASON_WAITS_FOR_RECORDS);
    if (!source->is_durable && may_be_pruned(pass, item))
        return close_row(pass, row, LEDGER_SKIPPED,
                         reason_make(REASON_HISTORY_NOT_COPIED, job->name, job->low_water_ms).packed);
    if (source->is_paced && !source->is_durable) {
        // An upstream result is due at once, even if it waits for older ones
        const int64_t due_ms = row->kind == BACKLOG_UPSTREAM ? at_ms : MAX_OF(at_ms, row->not_before_ms);
        const struct reason paused = suspension_explain_ended_pause(schedule, job, at_ms, due_ms);
        if (paused.packed[0])
            return close_row(pass, row, LEDGER_SKIPPED, paused.packed);
    }

    const enum reason_code wait = ahead ? ahead : why_waiting(pass, row);
    if (wait == REASON_WAITS_FOR_RATE && !pass->state)
        return close_row(pass, row, LEDGER_MISSED, REASON_CONST(TRIGGERS_EDITED));
    if (has_expired(pass, item, wait))
        return expire(pass, row, wait);
    const int64_t since_ms = wait && wait != REASON_WAITS_FOR_TURN ? 0 : in_line_ms(pass, row);
    const struct definition *definition = since_ms ? jobs_definition(schedule->jobs, job) : NULL;
    if (definition && schedule->self->wall_ms > since_ms + admission_wait_ms(definition))
        return job->suspension
                   ? expire(pass, row, wait)
                   : close_row(pass, row, LEDGER_MISSED, admission_explain_turn(definition).packed);
    if (wait)
        return wait_or_shed(pass, row, wait);
    if (jobs_drain_holds(job)) // the due times of a backfill are held as claims
        return is_backfill(pass, row) ? claim(pass, row) : defer_row(pass, row);
    if (job->suspension) // paused, by an operator or by the circuit breaker
        return close_row(pass, row, job->suspension->status, job->suspension->reason);
    return claim(pass, row);
}

// --- lanes ---

static size_t rate_budget(const struct pass *pass, const struct definition *definition)
{
    const struct backlog_row *row = &pass->lane->edge;
    if (source_of(pass->schedule, row)->budget)
        return source_of(pass->schedule, row)->budget(pass->schedule, pass->job, row);
    const size_t rate = cause_rate(pass->schedule->jobs, pass->job, row->key.trigger);
    if (rate == DEFINITION_RATE_NONE)
        return SIZE_MAX;
    const int64_t since_ms =
        pass->schedule->self->wall_ms - CAUSE_HOUR_MS / definition_rate_parts(definition);
    return rate - MIN_OF(rate, cause_count_since(pass->job, row->key.trigger, since_ms));
}

// A lane of a replaced schedule keeps the budget that it had, or gets that of one hour after a restart.
static struct pass begin_pass(struct schedule *schedule, struct job *job, struct backlog_lane *lane)
{
    const struct attempts_key *key = &lane->edge.key;
    struct pass pass = {.schedule = schedule, .job = job, .lane = lane};
    if (source_of(schedule, &lane->edge)->bind &&
        !source_of(schedule, &lane->edge)->bind(schedule, job, &lane->edge))
        return pass;
    if (!source_of(schedule, &lane->edge)->is_paced)
        lane->budget = SIZE_MAX;
    else if (backlog_is_responsible(job) && jobs_find_trigger(job, key->schedule_version, key->trigger))
        pass.state = &job->triggers[key->trigger];
    else if (job->row && jobs_definition(schedule->jobs, job)->rate)
        lane->budget = MIN_OF(lane->budget, (size_t)jobs_definition(schedule->jobs, job)->rate);
    if (!pass.state)
        return pass;
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    lane->budget = rate_budget(&pass, definition);
    pass.counted_ms = dropped_until_ms(pass.state);
    pass.throttle_ms = (int64_t)trigger_by_number(definition, key->trigger)->throttle_ms;
    pass.relaxed_since = source_of(schedule, &lane->edge)->is_durable ? 0 : definition->relaxed_since;
    if (pass.throttle_ms || pass.relaxed_since)
        pass.started_ms = cause_last_started_ms(schedule->sources, job, key->trigger);
    return pass;
}

static void remove_row(const struct pass *pass, struct backlog_lane *lane, size_t at, enum backlog_exit exit)
{
    const struct backlog_source *source = source_of(pass->schedule, &lane->edge);
    const bool is_passed_on = exit == BACKLOG_DROPPED && source->drop;
    if (exit == BACKLOG_SET_ASIDE)
        backlog_review_row(pass->schedule, pass->job, lane, &lane->head[at].row);
    if (is_passed_on)
        source->drop(pass->schedule, pass->job, &lane->head[at].row);
    backlog_remove(&pass->schedule->backlogs, lane, at, is_passed_on ? BACKLOG_CLAIMED : exit);
}

static void admit_lane(struct schedule *schedule, struct job *job, struct backlog_lane *lane, bool yields)
{
    const int64_t wall_ms = schedule->self->wall_ms;
    struct pass pass = begin_pass(schedule, job, lane);
    pass.yields = yields;
    enum reason_code wait = REASON_NONE;
    if (!backlog_is_responsible(job) && !lane->review.is_running)
        backlog_set_tail_aside(lane);
    // Behind a row that waits, only those need a look that are about to expire.
    for (size_t at = 0, count = backlog_count_ready(lane); count > 0; count--) {
        struct backlog_item *item = &lane->head[at];
        item->was_in_line |= wait == REASON_WAITS_FOR_RECORDS && wall_ms <= item->row.expires_ms;
        const bool is_stuck =
            wait && wall_ms < (wait == REASON_WAITS_FOR_TURN ? item->row.last_ms : item->row.expires_ms) -
                                  EXPIRING_MS;
        if (pass.state && source_of(schedule, &item->row)->bind &&
            is_stuck) // for the id that `katydid queue` shows
            item->row.key = cause_key(schedule->sources, job, pass.state->trigger, &item->row.key.cause);
        if (is_stuck && job->open && job->open->count) // `katydid runs` shows each row that is in doubt
            (void)is_in_doubt(&pass, &item->row);
        const struct decision decision = is_stuck ? waits(wait) : decide(&pass, item, wait);
        if (!decision.wait)
            remove_row(&pass, lane, at, decision.exit);
        else if (at++ == 0)
            wait = lane->wait = decision.wait;
    }
    if (wait == REASON_WAITS_FOR_TURN && !lane->turn_ms)
        lane->turn_ms = wall_ms;
    else if (wait == REASON_WAITS_FOR_RATE || wait == REASON_WAITS_FOR_RESUME ||
             wait == REASON_WAITS_FOR_NODE)
        lane->turn_ms = 0;
    if (wait == REASON_WAITS_FOR_TIME)
        backlog_wake(&schedule->backlogs, job,
                     (uint64_t)MAX_OF(
                         MIN_OF(lane->head[0].row.not_before_ms, lane->head[0].row.expires_ms) - wall_ms, 1));
    else if (wait)
        backlog_wake(&schedule->backlogs, job, RECHECK_MS);
    if (wait == REASON_WAITS_FOR_RATE)
        dropped_warn_of_rate(schedule, job,
                             source_of(schedule, &lane->edge)->bind ? &lane->edge : &lane->head[0].row);
    if (pass.state)
        dropped_flush(schedule, job, pass.state->trigger);
}

// Runs start in the order of their causes, so a key could delay all others by failing often. Its lanes
// therefore get one claim for each of the others', while those have a row or a claim that waits.
static void admit_lanes(struct schedule *schedule, struct job *job, bool are_foreign)
{
    struct backlog *backlog = job->backlog;
    bool yields = false;
    for (size_t i = 0; are_foreign && i < backlog->lane_count; i++)
        yields |= backlog->lanes[i].trust != BACKLOG_FOREIGN && backlog->lanes[i].count &&
                  backlog->lanes[i].wait == REASON_WAITS_FOR_TURN;
    for (size_t i = 0; are_foreign && backlog->trusted_ms && i < job->pending.count; i++)
        yields |= job->pending.items[i].attempt == 1 &&
                  job->pending.items[i].progress.caused_ms == backlog->trusted_ms;
    for (size_t i = 0; i < backlog->lane_count; i++) {
        if (backlog_share_is_foreign(&schedule->backlogs, job, &backlog->lanes[i]) != are_foreign)
            continue;
        if (!backlog->lanes[i].query)
            admit_lane(schedule, job, &backlog->lanes[i], yields);
        backlog_review_lane(schedule, job, &backlog->lanes[i]);
    }
}

static void admit(void *context, struct timeout *timer)
{
    struct schedule *schedule = context;
    struct backlog *backlog = CONTAINER_OF(timer, struct backlog, timer);
    struct job *job = backlog->job;
    const bool was_undecided = backlog_has_undecided(job, INT64_MAX);
    JOBS_WORK_ON(schedule->jobs, job);
    if (backlog->needs_rewind)
        backlog_rewind(&schedule->backlogs, job);
    admit_lanes(schedule, job, false);
    admit_lanes(schedule, job, true);
    backlog_flush(&schedule->backlogs, job);
    jobs_wake(schedule->jobs, job);
    if (was_undecided)
        schedule_job(schedule, job);
}

static void renew_hold(void *context, const struct job *job)
{
    struct schedule *schedule = context;
    retention_trim(schedule->ledger, schedule->sources, job->name);
}

void backlog_admission_init(struct schedule *schedule, const struct backlog_source *const *sources)
{
    schedule->backlogs = (struct backlogs){.jobs = schedule->jobs,
                                           .sources = schedule->sources,
                                           .admit = admit,
                                           .renew_hold = renew_hold,
                                           .context = schedule};
    schedule->backlog_sources = sources;
}

void backlog_cancel(struct schedule *schedule, struct job *job, const struct run_id *run)
{
    const struct pass pass = {.schedule = schedule, .job = job};
    for (size_t i = 0; job->backlog && backlog_is_responsible(job) && i < job->backlog->lane_count; i++) {
        struct backlog_lane *lane = &job->backlog->lanes[i];
        for (size_t k = lane->count; k-- > 0;) {
            const struct backlog_row *row = &lane->head[k].row;
            const struct occurrence_id occurrence = jobs_occurrence_id(job, &row->key);
            const struct run_id id =
                run_id_of(&occurrence, &schedule->self->id, schedule->self->generation, 1);
            if (run_id_equal(&id, run))
                remove_row(
                    &pass, lane, k,
                    close_row(&pass, row, LEDGER_CANCELLED, REASON_CONST(CANCELLED_BEFORE_START)).exit);
        }
    }
    backlog_wake(&schedule->backlogs, job, 0);
}

// Returns true if the rows wait for their turn, or did so before a restart.
static bool is_in_line(const struct backlog_lane *lane)
{
    if (lane->wait == REASON_WAITS_FOR_RECORDS || lane->wait == REASON_WAITS_FOR_NODE)
        return lane->has_set_aside || !lane->count || lane->head[0].is_stored;
    return lane->wait == REASON_WAITS_FOR_TURN;
}

// The chain runs of dropped rows may get no further outcome, which would have them checked.
static void check_chains(struct schedule *schedule, const struct backlog_lane *lane)
{
    for (size_t i = 0; lane->edge.kind == BACKLOG_UPSTREAM && i < lane->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct event_row single;
        if (completions_read_first(lane->head[i].row.proof, &arena, &single))
            completions_check_rewired(schedule->sources, &single);
    }
}

void backlog_end_triggers(struct schedule *schedule, struct job *job, uint32_t removed, bool is_deleted,
                          bool may_continue)
{
    const struct ledger_skip skip = {.status = is_deleted            ? LEDGER_CANCELLED
                                               : job->spec.is_paused ? LEDGER_SKIPPED
                                                                     : LEDGER_MISSED,
                                     .reason = is_deleted ? REASON_CONST(JOB_DELETED)
                                                          : REASON_CONST(TRIGGERS_EDITED)};
    struct skip_range ranges[LIMIT_TRIGGER_COUNT_MAX] = {0};
    dropped_end_schedule(schedule, job);
    // Nothing signs the outcome of a run on every node once its job is deleted, or runs on one node.
    const bool loses_summary = job->spec.is_per_node && !may_continue && !transient_is_job(job->name);
    if ((job->spec.has_dependencies || loses_summary) && schedule->self->is_ready)
        completions_note_rewired(schedule->sources);
    for (uint16_t i = 0; i < job->trigger_count; i++)
        if (removed >> i & 1)
            joins_end(schedule->sources, job, i, &skip);
    if (!job->backlog)
        return;
    for (size_t i = 0; i < job->backlog->lane_count; i++) {
        struct backlog_lane *lane = &job->backlog->lanes[i];
        const bool is_current =
            jobs_find_trigger(job, lane->edge.key.schedule_version, lane->edge.key.trigger);
        if (is_current && !(removed >> lane->edge.key.trigger & 1))
            continue;
        if (source_of(schedule, &lane->edge)->is_durable ? !is_deleted
                                                         : may_continue && (!is_current || is_in_line(lane)))
            continue;
        if (is_current && source_of(schedule, &lane->edge)->is_paced && lane->count + lane->tail_count > 0) {
            struct skip_range *range = &ranges[lane->edge.key.trigger];
            const int64_t first_ms = stamp_wall_ms(lane->count ? lane->head[0].row.stamp : lane->edge.stamp);
            range->first_ms = range->count ? MIN_OF(range->first_ms, first_ms) : first_ms;
            range->last_ms = MAX_OF(range->last_ms,
                                    lane->tail_count ? schedule->self->wall_ms
                                                     : stamp_wall_ms(lane->head[lane->count - 1].row.stamp));
            range->count += lane->count + lane->tail_count;
        }
        check_chains(schedule, lane);
        backlog_drop_lane(&schedule->backlogs, job, lane);
    }
    for (size_t i = 0; backlog_is_responsible(job) && i < job->trigger_count; i++)
        if (ranges[i].count && ranges[i].first_ms)
            schedule_write_range(schedule, job, &job->triggers[i], &ranges[i], &skip);
    backlog_flush(&schedule->backlogs, job);
    backlog_wake(&schedule->backlogs, job, 0);
}
