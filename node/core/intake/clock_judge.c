#include "node/core/intake/clock_judge.h"

#include "crdt/stamp.h"
#include "gossip/gossip.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/intake/intake.h"
#include "node/core/intake/jobs_follow.h"
#include "node/core/job/jobs.h"
#include "node/core/job/story.h"
#include "node/core/membership/fleet.h"
#include "node/core/ownership/takeover.h"
#include "node/core/replication/ledger_writer.h"
#include "node/core/run/coalesce.h"
#include "node/core/run/ledger_flush.h"
#include "node/core/schedule/schedule.h"
#include "node/core/self/clock.h"
#include "node/core/self/outbox.h"
#include "node/core/self/self.h"
#include "proto/ids.h"
#include "proto/ledger.h"

#include <stdio.h>
#include <stdlib.h>

static uint32_t measure_error_ms(const struct intake *intake)
{
    static const uint32_t STEPS_MS[] = {100, 1000, 10000, 60000, UINT32_MAX};
    const struct clock *clock = &intake->self->clock;
    uint64_t error_ms = clock->kernel_error_ms;
    if (!clock->is_synchronised && !clock->peer_count)
        return CLOCK_ERROR_UNKNOWN;
    if (!clock->is_synchronised) // of two that differ neither knows which one is right
        error_ms = (uint64_t)MAX_OF(llabs(clock->offset_ms), llabs(clock->apart_ms));
    size_t i = 0;
    while (i + 1 < COUNT_OF(STEPS_MS) && error_ms > STEPS_MS[i])
        i++;
    return STEPS_MS[i];
}

// Each change is told to all and verified by all, and what a busy machine measures wavers.
static void follow_error(struct intake *intake)
{
    struct clock *clock = &intake->self->clock;
    uint32_t error_ms = measure_error_ms(intake);
    bool is_better = error_ms != CLOCK_ERROR_UNKNOWN && error_ms < clock->error_ms;
    if (!is_better)
        clock->better_ms = intake->self->now_ms + CLOCK_BETTER_MS;
    if (error_ms == clock->error_ms || (is_better && intake->self->now_ms < clock->better_ms))
        return;
    clock->error_ms = error_ms;
    if (intake->self->is_ready)
        fleet_renew_later(intake->fleet);
}

// --- evidence ---

// What was stored speaks against this clock. Is there something better that speaks for it?
static bool is_borne_out(const struct intake *intake)
{
    const struct clock *clock = &intake->self->clock;
    bool is_proven_wrong = clock->shown_ms < clock->stored_ms;
    return (clock->was_set || clock->is_synchronised) &&
           (!is_proven_wrong || intake->self->now_ms - clock->set_ms >= CLOCK_SURE_MS);
}

static bool is_before(const struct intake *intake, char *reason, size_t room)
{
    const struct clock *clock = &intake->self->clock;
    bool is_before_build = clock->shown_ms < clock->built_ms;
    // That it goes on until it shows a later time makes it no better.
    bool is_still_behind =
        clock->is_distrusted && !clock->is_of_others && clock->correction_ms > CLOCK_FAR_MS;
    bool is_before_stored = is_still_behind || clock->shown_ms < MAX_OF(clock->stored_ms, clock->certain_ms);
    if (clock->vouched_ms || (!is_before_build && (!is_before_stored || is_borne_out(intake))))
        return false;
    reason_copy(reason, room,
                is_before_build ? REASON_CONST(CLOCK_BEFORE_BUILD) : REASON_CONST(CLOCK_BEFORE_STORED));
    return true;
}

static bool is_far(const struct gossip_clock *others, char *reason, size_t room)
{
    int64_t far_ms = llabs(others->offset_ms) - (int64_t)others->uncertainty_ms;
    if (!others->peer_count || far_ms <= CLOCK_FAR_MS)
        return false;
    const enum reason_code code = others->offset_ms > 0 ? REASON_CLOCK_BEHIND : REASON_CLOCK_AHEAD;
    reason_copy(reason, room,
                reason_make(code, llabs(others->offset_ms) / 1000 * 1000, others->peer_count).packed);
    return true;
}

static void change_mind(struct intake *intake, const char *reason)
{
    struct clock *clock = &intake->self->clock;
    clock->is_distrusted = *reason;
    snprintf(clock->reason, sizeof clock->reason, "%s", reason);
    const struct reason entry =
        *reason ? reason_make(REASON_LOG_CLOCK_UNTRUSTED, reason) : reason_make(REASON_LOG_CLOCK_TRUSTED);
    outbox_notice(&intake->self->outbox, *reason ? EFFECT_WARNING : EFFECT_INFO, "%s",
                  reason_text(entry.packed).text);
    story_write(intake->self, NULL, NULL, entry.packed);
    fleet_renew(intake->fleet);
    fleet_dirty(intake->fleet);
}

static void tell_step(struct intake *intake)
{
    struct clock *clock = &intake->self->clock;
    long long step_ms = clock->step_ms;
    if (!step_ms)
        return;
    clock->step_ms = 0;
    outbox_notice(&intake->self->outbox, EFFECT_WARNING, "the clock was set %s by %lld ms",
                  step_ms > 0 ? "forward" : "back", llabs(step_ms));
    story_add(intake->self, NULL, NULL,
              step_ms > 0 ? REASON_LOG_CLOCK_SET_FORWARD : REASON_LOG_CLOCK_SET_BACK, llabs(step_ms));
}

static void store_time(struct intake *intake)
{
    struct clock *clock = &intake->self->clock;
    bool is_proven = clock->is_synchronised || intake->self->now_ms - clock->set_ms >= CLOCK_PROVEN_MS;
    if (clock->is_distrusted || !is_proven || clock->shown_ms < clock->stored_ms + CLOCK_STORE_MS)
        return;
    clock->stored_ms = clock->shown_ms;
    (void)clock_store(intake->self, CLOCK_STORED_KEY, clock->stored_ms);
}

static void grow_old(struct intake *intake)
{
    struct clock *clock = &intake->self->clock;
    int64_t passed_ms = (int64_t)(intake->self->now_ms - clock->aged_ms) * CLOCK_OLD_SPEED;
    bool is_sure = !clock->old_ms || (clock->is_synchronised && !clock->is_distrusted);
    clock->old_ms =
        is_sure ? intake->self->wall_ms : MIN_OF(intake->self->wall_ms, clock->old_ms + passed_ms);
    clock->aged_ms = intake->self->now_ms;
    bool was_false = clock_is_sure(intake->self) && clock->old_stored_ms > clock->old_ms + CLOCK_BACK_MS;
    if (was_false || llabs(clock->old_ms - clock->old_stored_ms) >= CLOCK_OLD_MS)
        (void)clock_store(intake->self, CLOCK_OLD_KEY, clock->old_stored_ms = clock->old_ms);
}

// By how much what it shows has to be corrected.
static void correct(struct intake *intake, int64_t correction_ms)
{
    struct clock *clock = &intake->self->clock;
    bool is_near = correction_ms && llabs(correction_ms - clock->correction_ms) <= CLOCK_CORRECT_MS;
    if (is_near || correction_ms == clock->correction_ms)
        return;
    clock->correction_ms = correction_ms;
    intake->self->wall_ms = clock->shown_ms + correction_ms;
    fleet_dirty(intake->fleet); // whoever waits for a due time waits for another time of this clock
}

// Of two in the middle that are both far from a clock that is not trusted, that clock cannot choose: the time
// that this node goes by does, which is where its disk ends unless it has heard better.
static struct gossip_clock others_of(const struct intake *intake)
{
    const struct clock *clock = &intake->self->clock;
    const struct gossip_clock others = gossip_clock(intake->fleet->gossip, clock->is_distrusted, 0);
    bool is_lost = clock->is_distrusted && llabs(others.offset_ms) > CLOCK_FAR_MS;
    return is_lost ? gossip_clock(intake->fleet->gossip, true, clock->correction_ms) : others;
}

// Who tells the time tells whether its table is another. By the old one a job may be caught up that was
// paused.
static bool awaits_table(const struct intake *intake, const struct gossip_clock *others)
{
    const struct clock *clock = &intake->self->clock;
    return !clock->is_begun && others->peer_count && !gossip_was_equal(intake->fleet->gossip, GOSSIP_TABLE) &&
           intake->self->now_ms + CLOCK_ASK_MS < clock->ask_until_ms + CLOCK_TABLE_MS;
}

static bool is_asked(const struct intake *intake, const struct gossip_clock *others)
{
    if (awaits_table(intake, others))
        return false;
    struct node_id other;
    bool is_alone = !fleet_list(intake->fleet, UINT64_MAX, &other, 1);
    // Of two that differ one may have a time source, and that is heard a little later.
    bool is_far = llabs(gossip_clock(intake->fleet->gossip, true, 0).offset_ms) > CLOCK_FAR_MS;
    bool are_all =
        fleet_is_settled(intake->fleet) && !others->unmeasured_count && (!is_far || others->offset_ms);
    return is_alone || are_all || others->peer_count >= CLOCK_ASK_COUNT ||
           intake->self->now_ms >= intake->self->clock.ask_until_ms;
}

static void end_asking(struct intake *intake)
{
    intake->self->clock.ask_until_ms = 0;
    intake->self->clock.is_begun = true;
    for (size_t i = 0; i < intake->jobs->count; i++)
        schedule_job(intake->schedule, intake->jobs->items[i]);
}

// Who hears nobody goes on by what the others' time was, else from where the stored times end.
static int64_t correction_alone_ms(const struct intake *intake)
{
    const struct clock *clock = &intake->self->clock;
    if (clock->correction_ms)
        return clock->correction_ms;
    return MAX_OF(MAX_OF(clock->stored_ms, clock->written_ms) - clock->shown_ms, 0);
}

static void judge(struct intake *intake, const struct gossip_clock *others)
{
    struct clock *clock = &intake->self->clock;
    char reason[sizeof clock->reason] = "";
    // The others agree: then what was stored here was wrong.
    bool is_agreed = others->peer_count && llabs(others->offset_ms) <= CLOCK_FAR_MS;
    bool is_left = !others->peer_count && clock->is_distrusted && clock->is_of_others &&
                   llabs(clock->correction_ms) > CLOCK_FAR_MS;
    if (is_left)
        snprintf(reason, sizeof reason, "%s", clock->reason);
    else if (!is_far(others, reason, sizeof reason) && !is_agreed)
        (void)is_before(intake, reason, sizeof reason);
    if ((*reason != 0) != clock->is_distrusted)
        change_mind(intake, reason);
    if (!clock->is_distrusted) { // what says otherwise was wrong
        if (clock->shown_ms < clock->stored_ms)
            (void)clock_store(intake->self, CLOCK_STORED_KEY, clock->stored_ms = 0);
        clock->written_ms = clock->certain_ms = 0;
    }
    clock->is_of_others = clock->is_distrusted && (others->peer_count || is_left);
    if (others->peer_count || !clock->is_distrusted)
        correct(intake, clock->is_distrusted ? others->offset_ms : 0);
    else
        correct(intake, correction_alone_ms(intake));
}

static void undo(struct intake *intake, const char *job, int64_t after_ms)
{
    const struct effect_write write = {.kind = EFFECT_WRITE_UNDO,
                                       .class = EFFECT_WRITE_MUST,
                                       .job = job,
                                       .after_ms = after_ms,
                                       .is_disputable = intake->self->clock.is_over};
    outbox_write(&intake->self->outbox, &write);
}

// Memory has learnt nothing from it.
static void undo_unborn(struct intake *intake)
{
    struct clock *clock = &intake->self->clock;
    if (!clock->holds_unborn || !clock->is_begun || clock->is_distrusted || clock_is_disputed(intake->self) ||
        (!clock->peer_count && !clock->is_synchronised))
        return;
    clock->holds_unborn = false;
    undo(intake, "", intake->self->wall_ms + CLOCK_BACK_MS);
}

void clock_judge(struct intake *intake)
{
    struct clock *clock = &intake->self->clock;
    struct gossip_clock others = others_of(intake);
    tell_step(intake);
    if (clock->ask_until_ms && is_asked(intake, &others))
        end_asking(intake);
    if (clock->ask_until_ms && clock->is_begun) // until then it is as it was
        return;
    clock->offset_ms = others.offset_ms;
    clock->apart_ms = gossip_clock(intake->fleet->gossip, true, 0).offset_ms;
    clock->peer_count = others.peer_count;
    judge(intake, &others);
    if (clock->is_begun) // before, nothing is done by it
        clock->reached_ms = MAX_OF(clock->reached_ms, intake->self->wall_ms);
    grow_old(intake);
    undo_unborn(intake);
    follow_error(intake);
    store_time(intake);
}

void clock_tick(struct intake *intake)
{
    const struct clock *clock = &intake->self->clock;
    if (!clock->ask_until_ms)
        return;
    struct gossip_clock others = others_of(intake);
    if (!is_asked(intake, &others))
        return;
    if (clock->correction_ms || llabs(others.offset_ms) > CLOCK_FAR_MS)
        clock_judge(intake);
    else
        end_asking(intake);
}

void clock_begin(struct intake *intake)
{
    struct clock *clock = &intake->self->clock;
    clock->written_ms = clock->old_stored_ms; // a disk may have no job
    clock->certain_ms = MAX_OF(clock->old_stored_ms - CLOCK_BACK_MS, 0);
    for (size_t i = 0; i < intake->jobs->count; i++) {
        struct job *job = intake->jobs->items[i];
        for (size_t k = 0; k < job->trigger_count; k++) {
            struct trigger_state *slot = &job->triggers[k];
            cursor_mark_loaded(&slot->cursor);
            cursor_merge(&slot->cursor, stamp_wall_ms(job->spec.since));
            clock->written_ms = MAX_OF(clock->written_ms, slot->cursor.decided_ms);
            clock->certain_ms = MAX_OF(clock->certain_ms, slot->cursor.loaded_ms - CLOCK_BACK_MS);
        }
    }
    clock->set_ms = clock->aged_ms = intake->self->now_ms;
}

// Of a schedule that was replaced in that time only its claims are left. What still runs here is told by the
// runner each time, whatever is undone, until it ends (schedule/run_events.c).
static bool has_claims_ahead(const struct intake *intake, const struct known *known, int64_t back_ms)
{
    for (size_t i = known->count; i > 0 && known->items[i - 1].key.due_ms > back_ms; i--)
        if (!takeover_is_running_here(intake->takeovers, &known->items[i - 1]))
            return true;
    return false;
}

static bool is_ahead(const struct intake *intake, const struct job *job)
{
    int64_t back_ms = intake->self->wall_ms + CLOCK_BACK_MS,
            most_ms = MAX_OF(stamp_wall_ms(job->spec.since), back_ms);
    bool is_ahead = has_claims_ahead(intake, &job->known, back_ms);
    for (size_t i = 0; i < job->trigger_count; i++)
        is_ahead |= job->triggers[i].cursor.decided_ms > most_ms;
    return is_ahead;
}

static bool has_jumped(const struct intake *intake)
{
    int64_t offset_ms = intake->self->wall_ms - (int64_t)intake->self->now_ms;
    return !intake->self->clock.followed_ms ||
           llabs(offset_ms - intake->self->clock.followed_ms) >= CLOCK_FAR_MS;
}

void clock_follow(struct intake *intake)
{
    struct clock *clock = &intake->self->clock;
    if (has_jumped(intake) && !clock->ask_until_ms)
        clock_judge(intake);
    bool is_answered = clock->vouched_ticket <= intake->self->settled_ticket; // whoever vouched for it
    if (!clock_is_known(intake->self) || !is_answered || !has_jumped(intake))
        return;
    clock->followed_ms = intake->self->wall_ms - (int64_t)intake->self->now_ms;
    clock->holds_unborn = true; // by another time than this it was found to have come
    clock->is_over = intake->self->wall_ms + CLOCK_BACK_MS < clock->reached_ms;
    for (size_t i = 0; i < intake->jobs->count && !clock->is_over; i++)
        clock->is_over = is_ahead(intake, intake->jobs->items[i]);
    if (!clock->is_over)
        jobs_follow_time(intake);
}

// Up to where a trigger was decided before time went wrong. Where that is not known any more, so far back
// that the next process still learns from the disk what was done since; and before the verdict that led into
// the false time, for this time may be false as well.
static int64_t certain_ms(const struct intake *intake, const struct trigger_state *slot)
{
    int64_t learnt_ms = intake->self->wall_ms - CLOCK_LEARNT_MS;
    if (slot->cursor.loaded_ms <= intake->self->wall_ms)
        return slot->cursor.loaded_ms;
    return slot->cursor.first_skip_ms ? MIN_OF(slot->cursor.first_skip_ms - 1, learnt_ms) : learnt_ms;
}

// The cursors that were undone had taken the place of those before them.
static void write_cursors(struct intake *intake, const struct job *job)
{
    for (size_t i = 0; i < job->trigger_count; i++) {
        const struct trigger_state *slot = &job->triggers[i];
        const struct ledger_cursor cursor =
            jobs_cursor(intake->jobs, job, slot->trigger, certain_ms(intake, slot));
        if (slot->cursor.decided_ms > intake->self->wall_ms && cursor.decided_ms > 0)
            ledger_writer_cursor(intake->ledger, &cursor);
    }
}

void clock_end(struct intake *intake)
{
    struct clock *clock = &intake->self->clock;
    if (!clock->is_over || clock->has_ended)
        return;
    clock->has_ended = true;
    coalesce_write_all(intake->runs);
    ledger_flush(intake->runs);
    bool is_all = intake->self->wall_ms + CLOCK_BACK_MS < clock->reached_ms;
    if (is_all)
        undo(intake, "", intake->self->wall_ms);
    for (size_t i = 0; i < intake->jobs->count; i++) {
        const struct job *job = intake->jobs->items[i];
        bool is_undone = is_all || is_ahead(intake, job);
        if (is_undone && !is_all)
            undo(intake, job->name, intake->self->wall_ms);
        if (is_undone)
            write_cursors(intake, job);
    }
    long long back_s = (clock->reached_ms - intake->self->wall_ms) / 1000;
    story_add(intake->self, NULL, NULL, REASON_LOG_CLOCK_JUMP_UNDONE, back_s * 1000);
    outbox_notice(&intake->self->outbox, EFFECT_WARNING, "time was %lld s ahead; beginning anew", back_s);
    ledger_flush(intake->runs);
    outbox_again(&intake->self->outbox);
}

// --- what happens to it ---

// Until the others were asked, what was counted on is still counted on.
static void was_set(struct intake *intake, int64_t step_ms)
{
    struct clock *clock = &intake->self->clock;
    clock->step_ms += step_ms;
    clock->set_ms = intake->self->now_ms;
    clock->was_set = true;
    if (!intake->self->is_ready)
        return;
    struct gossip_clock others = others_of(intake);
    gossip_forget_clocks(intake->fleet->gossip);
    if (!others.peer_count && !others.unmeasured_count && !clock->correction_ms)
        return;
    clock->correction_ms -= step_ms;
    clock->ask_until_ms = intake->self->now_ms + CLOCK_ASK_MS;
}

void clock_advance(struct intake *intake, int64_t shown_ms)
{
    struct clock *clock = &intake->self->clock;
    // The time while the machine was suspended has passed as well.
    uint64_t boottime_ms = intake->self->boottime_ns / 1000000;
    int64_t passed_ms = (int64_t)(boottime_ms - clock->last_boottime_ms),
            step_ms = shown_ms - clock->last_wall_ms - passed_ms;
    clock->shown_ms = shown_ms;
    if (clock->last_wall_ms && llabs(step_ms) >= CLOCK_STEP_MS)
        was_set(intake, step_ms);
    clock->last_wall_ms = shown_ms;
    clock->last_boottime_ms = boottime_ms;
    intake->self->wall_ms = shown_ms + clock->correction_ms;
}

void clock_kernel(struct intake *intake, const struct event_clock *kernel)
{
    bool is_news = kernel->is_synchronised != intake->self->clock.is_synchronised;
    intake->self->clock.is_synchronised = kernel->is_synchronised;
    intake->self->clock.kernel_error_ms = kernel->error_ms;
    follow_error(intake);
    if (is_news && intake->self->is_ready)
        fleet_renew(intake->fleet);
}

uint64_t clock_vouch(struct intake *intake, bool is_right)
{
    struct clock *clock = &intake->self->clock;
    clock->vouched_ms = is_right ? MAX_OF(clock->shown_ms, 1) : 0;
    uint64_t ticket = clock_store(intake->self, CLOCK_VOUCHED_KEY, clock->vouched_ms);
    if (is_right) { // what was stored before is thereby said to be wrong, or not worth more
        clock->stored_ms = 0;
        ticket = clock_store(intake->self, CLOCK_STORED_KEY, 0);
        correct(intake, 0);
    }
    story_add(intake->self, NULL, NULL, is_right ? REASON_LOG_CLOCK_VOUCHED : REASON_LOG_CLOCK_UNVOUCHED);
    clock->vouched_ticket = ticket;
    clock_judge(intake);
    return ticket;
}
