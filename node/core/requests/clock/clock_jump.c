#include "node/core/requests/clock/clock_jump.h"

#include "crdt/hlc_stamp.h"
#include "gossip/gossip.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/replication/ledger_writer.h"
#include "node/core/jobs/run/coalesce_results.h"
#include "node/core/jobs/run/ledger_flush.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/ingest/job_compile.h"
#include "node/core/scheduling/ownership/takeover.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "proto/base/ids.h"

#include <stdio.h>
#include <stdlib.h>

static uint32_t measure_error_ms(const struct ingest *ingest)
{
    static const uint32_t STEPS_MS[] = {100, 1000, 10000, 60000, UINT32_MAX};
    const struct clock *clock = &ingest->self->clock;
    uint64_t error_ms = clock->kernel_error_ms;
    if (!clock->is_synchronised && !clock->peer_count)
        return CLOCK_ERROR_UNKNOWN;
    if (!clock->is_synchronised) // without a time source, the error is at least the offset from peers
        error_ms = (uint64_t)MAX_OF(llabs(clock->offset_ms), llabs(clock->apart_ms));
    size_t i = 0;
    while (i + 1 < COUNT_OF(STEPS_MS) && error_ms > STEPS_MS[i])
        i++;
    return STEPS_MS[i];
}

// Updates the clock error estimate that this node announces to its peers. A lower estimate is adopted only
// after it has held for CLOCK_BETTER_MS. Measurements fluctuate, and each new announcement costs every peer a
// signature check.
static void update_error(struct ingest *ingest)
{
    struct clock *clock = &ingest->self->clock;
    uint32_t error_ms = measure_error_ms(ingest);
    bool is_better = error_ms != CLOCK_ERROR_UNKNOWN && error_ms < clock->error_ms;
    if (!is_better)
        clock->better_ms = ingest->self->now_ms + CLOCK_BETTER_MS;
    if (error_ms == clock->error_ms || (is_better && ingest->self->now_ms < clock->better_ms))
        return;
    clock->error_ms = error_ms;
    if (ingest->self->is_ready)
        fleet_renew_later(ingest->fleet);
}

// --- evidence ---

// Returns true if the system clock should be believed over the times stored on disk, because it is
// synchronized or was set while this process ran. If it is behind the stored time, it must also have run for
// CLOCK_SURE_MS without jumping.
static bool is_confirmed(const struct ingest *ingest)
{
    const struct clock *clock = &ingest->self->clock;
    bool is_proven_wrong = clock->system_ms < clock->stored_ms;
    return (clock->was_set || clock->is_synchronised) &&
           (!is_proven_wrong || ingest->self->now_ms - clock->set_ms >= CLOCK_SURE_MS);
}

static bool is_too_early(const struct ingest *ingest, char *reason, size_t size)
{
    const struct clock *clock = &ingest->self->clock;
    bool is_before_build = clock->system_ms < clock->built_ms;
    // If the clock was found to be far behind the last time stored on disk, keep distrusting it even after it
    // has ticked past that time, because it is still off by the same amount.
    bool is_still_behind =
        clock->is_distrusted && !clock->follows_peers && clock->correction_ms > CLOCK_FAR_MS;
    bool is_before_stored = is_still_behind || clock->system_ms < MAX_OF(clock->stored_ms, clock->certain_ms);
    if (clock->vouched_ms || (!is_before_build && (!is_before_stored || is_confirmed(ingest))))
        return false;
    reason_copy(reason, size,
                is_before_build ? REASON_CONST(CLOCK_BEFORE_BUILD) : REASON_CONST(CLOCK_BEFORE_STORED));
    return true;
}

static bool is_far(const struct gossip_clock *others, char *reason, size_t size)
{
    int64_t far_ms = llabs(others->offset_ms) - (int64_t)others->uncertainty_ms;
    if (!others->peer_count || far_ms <= CLOCK_FAR_MS)
        return false;
    const enum reason_code code = others->offset_ms > 0 ? REASON_CLOCK_BEHIND : REASON_CLOCK_AHEAD;
    reason_copy(reason, size,
                reason_make(code, llabs(others->offset_ms) / 1000 * 1000, others->peer_count).packed);
    return true;
}

static void set_distrust(struct ingest *ingest, const char *reason)
{
    struct clock *clock = &ingest->self->clock;
    clock->is_distrusted = *reason;
    snprintf(clock->reason, sizeof clock->reason, "%s", reason);
    const struct reason entry =
        *reason ? reason_make(REASON_LOG_CLOCK_UNTRUSTED, reason) : reason_make(REASON_LOG_CLOCK_TRUSTED);
    event_log_announce(ingest->self, *reason ? EFFECT_WARNING : EFFECT_INFO, NULL, NULL, entry.packed);
    fleet_renew(ingest->fleet);
    fleet_dirty(ingest->fleet);
}

static void log_step(struct ingest *ingest)
{
    struct clock *clock = &ingest->self->clock;
    long long step_ms = clock->step_ms;
    if (!step_ms)
        return;
    clock->step_ms = 0;
    outbox_notice(&ingest->self->outbox, EFFECT_WARNING, "the clock was set %s by %lld ms",
                  step_ms > 0 ? "forward" : "back", llabs(step_ms));
    event_log_add(ingest->self, NULL, NULL,
                  step_ms > 0 ? REASON_LOG_CLOCK_SET_FORWARD : REASON_LOG_CLOCK_SET_BACK, llabs(step_ms));
}

static void store_time(struct ingest *ingest)
{
    struct clock *clock = &ingest->self->clock;
    bool is_proven = clock->is_synchronised || ingest->self->now_ms - clock->set_ms >= CLOCK_PROVEN_MS;
    if (clock->is_distrusted || !is_proven || clock->system_ms < clock->stored_ms + CLOCK_STORE_MS)
        return;
    clock->stored_ms = clock->system_ms;
    (void)outbox_write_number(&ingest->self->outbox, CLOCK_STORED_KEY, (uint64_t)clock->stored_ms);
}

static void advance_age(struct ingest *ingest)
{
    struct clock *clock = &ingest->self->clock;
    int64_t passed_ms = (int64_t)(ingest->self->now_ms - clock->aged_ms) * CLOCK_AGING_SPEED;
    bool is_sure = !clock->aging_ms || (clock->is_synchronised && !clock->is_distrusted);
    clock->aging_ms =
        is_sure ? ingest->self->wall_ms : MIN_OF(ingest->self->wall_ms, clock->aging_ms + passed_ms);
    clock->aged_ms = ingest->self->now_ms;
    bool was_ahead = clock_is_sure(ingest->self) && clock->aging_stored_ms > clock->aging_ms + CLOCK_BACK_MS;
    if (was_ahead || llabs(clock->aging_ms - clock->aging_stored_ms) >= CLOCK_AGING_MS)
        (void)outbox_write_number(&ingest->self->outbox, CLOCK_AGING_KEY,
                                  (uint64_t)(clock->aging_stored_ms = clock->aging_ms));
}

// Sets the offset that is added to the system clock. Small changes are ignored.
static void set_correction(struct ingest *ingest, int64_t correction_ms)
{
    struct clock *clock = &ingest->self->clock;
    bool is_near = correction_ms && llabs(correction_ms - clock->correction_ms) <= CLOCK_CORRECT_MS;
    if (is_near || correction_ms == clock->correction_ms)
        return;
    clock->correction_ms = correction_ms;
    ingest->self->wall_ms = clock->system_ms + correction_ms;
    fleet_dirty(ingest->fleet); // due-time timers must be recomputed
}

// Returns the median offset of the peers' clocks from ours. With an even number of peers there are two middle
// values. If our clock is distrusted and far from both, we use the value closer to the correction that we
// already apply, because that correction is based on the last time stored on disk.
static struct gossip_clock peer_clocks(const struct ingest *ingest)
{
    const struct clock *clock = &ingest->self->clock;
    const struct gossip_clock others = gossip_clock(ingest->fleet->gossip, clock->is_distrusted, 0);
    bool is_lost = clock->is_distrusted && llabs(others.offset_ms) > CLOCK_FAR_MS;
    return is_lost ? gossip_clock(ingest->fleet->gossip, true, clock->correction_ms) : others;
}

// Returns true if this node is starting up and should wait until its job table matches a peer's. With a stale
// table, it might make up missed runs of a job that was paused in the meantime.
static bool awaits_table(const struct ingest *ingest, const struct gossip_clock *others)
{
    const struct clock *clock = &ingest->self->clock;
    return !clock->was_checked && others->peer_count &&
           !gossip_was_equal(ingest->fleet->gossip, GOSSIP_TABLE) &&
           ingest->self->now_ms + CLOCK_QUERY_MS < clock->query_until_ms + CLOCK_TABLE_MS;
}

static bool has_enough_peers(const struct ingest *ingest, const struct gossip_clock *others)
{
    if (awaits_table(ingest, others))
        return false;
    struct node_id other;
    bool is_alone = !fleet_list(ingest->fleet, UINT64_MAX, &other, 1);
    // If our clock is far from the peers' clocks, keep waiting, because a peer may yet report that its clock
    // is synchronized, which would show which side is right.
    bool is_far = llabs(gossip_clock(ingest->fleet->gossip, true, 0).offset_ms) > CLOCK_FAR_MS;
    bool has_all =
        fleet_is_settled(ingest->fleet) && !others->unmeasured_count && (!is_far || others->offset_ms);
    return is_alone || has_all || others->peer_count >= CLOCK_REPLY_COUNT ||
           ingest->self->now_ms >= ingest->self->clock.query_until_ms;
}

static void end_peer_wait(struct ingest *ingest)
{
    ingest->self->clock.query_until_ms = 0;
    ingest->self->clock.was_checked = true;
    JOBS_FOR_EACH (i, ingest->jobs)
        schedule_job(ingest->schedule, ingest->jobs->items[i]);
}

// Returns the offset to add to our distrusted clock when no peer is reachable. Keeps the current offset if
// there is one, and otherwise returns an offset that advances the clock to the latest time stored on disk.
static int64_t correction_alone_ms(const struct ingest *ingest)
{
    const struct clock *clock = &ingest->self->clock;
    if (clock->correction_ms)
        return clock->correction_ms;
    return MAX_OF(MAX_OF(clock->stored_ms, clock->written_ms) - clock->system_ms, 0);
}

static void evaluate(struct ingest *ingest, const struct gossip_clock *others)
{
    struct clock *clock = &ingest->self->clock;
    char reason[sizeof clock->reason] = "";
    // If the peers agree with our clock, trust it even if the disk has later timestamps: those must have been
    // wrong.
    bool is_agreed = others->peer_count && llabs(others->offset_ms) <= CLOCK_FAR_MS;
    bool is_now_alone = !others->peer_count && clock->is_distrusted && clock->follows_peers &&
                        llabs(clock->correction_ms) > CLOCK_FAR_MS;
    if (is_now_alone)
        snprintf(reason, sizeof reason, "%s", clock->reason);
    else if (!is_far(others, reason, sizeof reason) && !is_agreed)
        (void)is_too_early(ingest, reason, sizeof reason);
    if ((*reason != 0) != clock->is_distrusted)
        set_distrust(ingest, reason);
    if (!clock->is_distrusted) { // the clock is trusted, so discard stored times that contradict it
        if (clock->system_ms < clock->stored_ms)
            (void)outbox_write_number(&ingest->self->outbox, CLOCK_STORED_KEY,
                                      (uint64_t)(clock->stored_ms = 0));
        clock->written_ms = clock->certain_ms = 0;
    }
    clock->follows_peers = clock->is_distrusted && (others->peer_count || is_now_alone);
    if (others->peer_count || !clock->is_distrusted)
        set_correction(ingest, clock->is_distrusted ? others->offset_ms : 0);
    else
        set_correction(ingest, correction_alone_ms(ingest));
}

static void undo(struct ingest *ingest, const char *job, int64_t after_ms)
{
    const struct effect_write write = {.kind = EFFECT_WRITE_UNDO,
                                       .class = EFFECT_WRITE_MUST,
                                       .job = job,
                                       .after_ms = after_ms,
                                       .is_disputable = ingest->self->clock.must_restart};
    outbox_write(&ingest->self->outbox, &write);
}

// Deletes stored records dated in the future, once our clock is known to be right. These records were never
// loaded into memory, so the process need not restart.
static void undo_future(struct ingest *ingest)
{
    struct clock *clock = &ingest->self->clock;
    if (!clock->has_future || !clock->was_checked || clock->is_distrusted ||
        clock_is_disputed(ingest->self) || (!clock->peer_count && !clock->is_synchronised))
        return;
    clock->has_future = false;
    undo(ingest, "", ingest->self->wall_ms + CLOCK_BACK_MS);
}

void clock_evaluate(struct ingest *ingest)
{
    struct clock *clock = &ingest->self->clock;
    struct gossip_clock others = peer_clocks(ingest);
    log_step(ingest);
    if (clock->query_until_ms && has_enough_peers(ingest, &others))
        end_peer_wait(ingest);
    // While the peers' clocks are being queried, the previous decision on trust stands.
    if (clock->query_until_ms && clock->was_checked)
        return;
    clock->offset_ms = others.offset_ms;
    clock->apart_ms = gossip_clock(ingest->fleet->gossip, true, 0).offset_ms;
    clock->peer_count = others.peer_count;
    evaluate(ingest, &others);
    // Track the highest time that scheduling has used, which begins after the first clock check
    if (clock->was_checked)
        clock->reached_ms = MAX_OF(clock->reached_ms, ingest->self->wall_ms);
    advance_age(ingest);
    undo_future(ingest);
    update_error(ingest);
    store_time(ingest);
}

void clock_check(struct ingest *ingest, bool is_thorough)
{
    struct clock *clock = &ingest->self->clock;
    if (is_thorough || clock->query_until_ms || !clock->was_checked || !clock_is_trusted(ingest->self))
        clock_evaluate(ingest);
    else
        clock->reached_ms = MAX_OF(clock->reached_ms, ingest->self->wall_ms);
}

void clock_begin(struct ingest *ingest)
{
    struct clock *clock = &ingest->self->clock;
    // Find the latest time on disk. Begin with the saved clock reading, and raise it below if a job's records
    // are later.
    clock->written_ms = clock->aging_stored_ms;
    clock->certain_ms = MAX_OF(clock->aging_stored_ms - CLOCK_BACK_MS, 0);
    JOBS_FOR_EACH (i, ingest->jobs) {
        struct job *job = ingest->jobs->items[i];
        for (size_t k = 0; k < job->trigger_count; k++) {
            struct trigger_state *state = &job->triggers[k];
            cursor_mark_loaded(state);
            cursor_merge(state, stamp_wall_ms(jobs_since(job, k)));
            clock->written_ms = MAX_OF(clock->written_ms, state->cursor.decided_ms);
            clock->certain_ms = MAX_OF(clock->certain_ms, state->cursor.loaded_ms - CLOCK_BACK_MS);
        }
    }
    clock->set_ms = clock->aged_ms = ingest->self->now_ms;
}

// Returns true if runs of the job have been assigned to nodes for due times after `back_ms`. The runs are
// examined directly, because they may come from an earlier version of the schedule that the current triggers
// know nothing about. Runs in progress on this node are ignored, because the runner reports them again after
// their records are deleted (scheduler/run_events.c).
static bool has_claims_ahead(const struct ingest *ingest, const struct attempt_table *table, int64_t back_ms)
{
    for (size_t i = table->count; i > 0 && table->items[i - 1].key.due_ms > back_ms; i--)
        if (!takeover_is_running_here(ingest->takeovers, &table->items[i - 1]))
            return true;
    return false;
}

static bool is_ahead(const struct ingest *ingest, const struct job *job)
{
    int64_t back_ms = ingest->self->wall_ms + CLOCK_BACK_MS,
            max_ms = MAX_OF(stamp_wall_ms(job->spec.since), back_ms);
    bool is_ahead = has_claims_ahead(ingest, &job->attempts, back_ms);
    for (size_t i = 0; i < job->trigger_count; i++)
        is_ahead |= job->triggers[i].cursor.decided_ms > max_ms;
    return is_ahead;
}

// Returns true if this process has just started, the peers measured so far agree with its clock, and it has
// loaded nothing from the future. A node that reaches few peers directly waits all of CLOCK_QUERY_MS for more
// readings, and must not hold up its peers' takeovers for that long.
static bool is_seconded(const struct ingest *ingest, const struct gossip_clock *others)
{
    const struct clock *clock = &ingest->self->clock;
    if (clock->was_checked || clock->was_set || clock->is_distrusted || !others->peer_count ||
        awaits_table(ingest, others) ||
        llabs(gossip_clock(ingest->fleet->gossip, true, 0).offset_ms) > CLOCK_FAR_MS)
        return false;
    for (size_t i = 0; !clock->is_seconded && i < ingest->jobs->count; i++)
        if (is_ahead(ingest, ingest->jobs->items[i]))
            return false;
    return true;
}

void clock_tick(struct ingest *ingest)
{
    struct clock *clock = &ingest->self->clock;
    if (!clock->query_until_ms)
        return;
    struct gossip_clock others = peer_clocks(ingest);
    clock->is_seconded = is_seconded(ingest, &others);
    if (!has_enough_peers(ingest, &others))
        return;
    if (clock->correction_ms || llabs(others.offset_ms) > CLOCK_FAR_MS)
        clock_evaluate(ingest);
    else
        end_peer_wait(ingest);
}

static bool has_jumped(const struct ingest *ingest)
{
    int64_t offset_ms = ingest->self->wall_ms - (int64_t)ingest->self->now_ms;
    return !ingest->self->clock.followed_ms ||
           llabs(offset_ms - ingest->self->clock.followed_ms) >= CLOCK_FAR_MS;
}

void clock_handle_jump(struct ingest *ingest)
{
    struct clock *clock = &ingest->self->clock;
    if (has_jumped(ingest) && !clock->query_until_ms)
        clock_evaluate(ingest);
    // Handling the jump may restart this process, so first let a pending `clock trust` command get its reply.
    bool is_answered = clock->vouched_ticket <= ingest->self->settled_ticket;
    if (!clock_is_known(ingest->self) || !is_answered || !has_jumped(ingest))
        return;
    clock->followed_ms = ingest->self->wall_ms - (int64_t)ingest->self->now_ms;
    clock->has_future = true; // records accepted before the jump may now be in the future
    clock->must_restart = ingest->self->wall_ms + CLOCK_BACK_MS < clock->reached_ms;
    for (size_t i = 0; i < ingest->jobs->count && !clock->must_restart; i++)
        clock->must_restart = is_ahead(ingest, ingest->jobs->items[i]);
    if (!clock->must_restart)
        jobs_on_time_jump(ingest);
}

// Returns the time from which a trigger should resume after the clock jumped back. Normally this is how far
// the trigger had been processed when this process started. If that time is in the future too, returns an
// earlier time, so that the restarted process can rebuild its position from the history on disk. The result
// is then also before the first due time that the wrong clock caused to be skipped.
static int64_t certain_ms(const struct ingest *ingest, const struct trigger_state *state)
{
    int64_t reload_ms = ingest->self->wall_ms - CLOCK_LOADED_MS;
    if (state->cursor.loaded_ms <= ingest->self->wall_ms)
        return state->cursor.loaded_ms;
    return state->cursor.first_skip_ms ? MIN_OF(state->cursor.first_skip_ms - 1, reload_ms) : reload_ms;
}

// Stores how far each of the job's triggers had been processed before the clock jump. These cursor records
// replace the future-dated ones that were deleted.
static void write_cursors(struct ingest *ingest, const struct job *job)
{
    for (size_t i = 0; i < job->trigger_count; i++) {
        const struct trigger_state *state = &job->triggers[i];
        if (state->cursor.decided_ms > ingest->self->wall_ms && certain_ms(ingest, state) > 0)
            ledger_writer_cursor(ingest->ledger, job, state->trigger, certain_ms(ingest, state));
    }
}

void clock_end(struct ingest *ingest)
{
    struct clock *clock = &ingest->self->clock;
    if (!clock->must_restart || clock->is_restarting)
        return;
    clock->is_restarting = true;
    coalesce_write_all(ingest->runs);
    ledger_flush(ingest->runs);
    bool is_all = ingest->self->wall_ms + CLOCK_BACK_MS < clock->reached_ms;
    if (is_all)
        undo(ingest, "", ingest->self->wall_ms);
    JOBS_FOR_EACH (i, ingest->jobs) {
        const struct job *job = ingest->jobs->items[i];
        bool is_undone = is_all || is_ahead(ingest, job);
        if (is_undone && !is_all)
            undo(ingest, job->name, ingest->self->wall_ms);
        if (is_undone)
            write_cursors(ingest, job);
    }
    long long back_s = (clock->reached_ms - ingest->self->wall_ms) / 1000;
    event_log_add(ingest->self, NULL, NULL, REASON_LOG_CLOCK_JUMP_UNDONE, back_s * 1000);
    outbox_notice(&ingest->self->outbox, EFFECT_WARNING, "the clock was %lld s ahead; restarting", back_s);
    ledger_flush(ingest->runs);
    outbox_restart(&ingest->self->outbox);
}

// --- clock events ---

// Handles a sudden change of the system clock by `step_ms`. Until the peers' clocks have been queried, an
// opposite offset is applied, so that scheduling does not see the change.
static void handle_step(struct ingest *ingest, int64_t step_ms)
{
    struct clock *clock = &ingest->self->clock;
    clock->step_ms += step_ms;
    clock->set_ms = ingest->self->now_ms;
    clock->was_set = true;
    clock->is_seconded = false;
    if (!ingest->self->is_ready)
        return;
    struct gossip_clock others = peer_clocks(ingest);
    gossip_forget_clocks(ingest->fleet->gossip);
    if (!others.peer_count && !others.unmeasured_count && !clock->correction_ms)
        return;
    clock->correction_ms -= step_ms;
    clock->query_until_ms = ingest->self->now_ms + CLOCK_QUERY_MS;
}

void clock_advance(struct ingest *ingest, int64_t system_ms)
{
    struct clock *clock = &ingest->self->clock;
    // Boot time is used because it includes time spent suspended.
    uint64_t boottime_ms = ingest->self->boottime_ns / 1000000;
    int64_t passed_ms = (int64_t)(boottime_ms - clock->last_boottime_ms),
            step_ms = system_ms - clock->last_wall_ms - passed_ms;
    clock->system_ms = system_ms;
    if (clock->last_wall_ms && llabs(step_ms) >= CLOCK_STEP_MS)
        handle_step(ingest, step_ms);
    clock->last_wall_ms = system_ms;
    clock->last_boottime_ms = boottime_ms;
    ingest->self->wall_ms = system_ms + clock->correction_ms;
}

void clock_kernel(struct ingest *ingest, const struct event_clock *kernel)
{
    bool has_changed = kernel->is_synchronised != ingest->self->clock.is_synchronised;
    ingest->self->clock.is_synchronised = kernel->is_synchronised;
    ingest->self->clock.kernel_error_ms = kernel->error_ms;
    update_error(ingest);
    if (has_changed && ingest->self->is_ready)
        fleet_renew(ingest->fleet);
}

uint64_t clock_vouch(struct ingest *ingest, bool is_right)
{
    struct clock *clock = &ingest->self->clock;
    clock->vouched_ms = is_right ? MAX_OF(clock->system_ms, 1) : 0;
    uint64_t ticket =
        outbox_write_number(&ingest->self->outbox, CLOCK_VOUCHED_KEY, (uint64_t)clock->vouched_ms);
    if (is_right) { // an operator's confirmation overrides any stored time
        clock->stored_ms = 0;
        ticket = outbox_write_number(&ingest->self->outbox, CLOCK_STORED_KEY, 0);
        set_correction(ingest, 0);
    }
    event_log_add(ingest->self, NULL, NULL, is_right ? REASON_LOG_CLOCK_VOUCHED : REASON_LOG_CLOCK_UNVOUCHED);
    clock->vouched_ticket = ticket;
    clock_evaluate(ingest);
    return ticket;
}
