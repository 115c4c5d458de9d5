#include "node/core/schedule/schedule.h"

#include "crdt/stamp.h"
#include "node/core/calendar/due.h"
#include "node/core/cause/cause.h"
#include "node/core/event.h"
#include "node/core/job/blackout.h"
#include "node/core/job/fixed_delay.h"
#include "node/core/job/jobs.h"
#include "node/core/job/story.h"
#include "node/core/ledger/occurrence.h"
#include "node/core/ledger/retry.h"
#include "node/core/membership/fleet.h"
#include "node/core/run/coalesce.h"
#include "node/core/run/runs.h"
#include "node/core/schedule/admission.h"
#include "node/core/schedule/concurrency.h"
#include "node/core/schedule/launch.h"
#include "node/core/schedule/misfire.h"
#include "node/core/schedule/recovery.h"
#include "node/core/schedule/stall.h"
#include "node/core/schedule/whole.h"
#include "node/core/self/self.h"
#include "proto/heap.h"
#include "proto/reason.h"
#include "proto/sorted.h"

#include <stdio.h>

bool schedule_run_due(struct schedule *schedule)
{
    struct heap_entry first;
    for (int i = 0; i < SCHEDULE_STEP_JOBS; i++) {
        if (!heap_first(&schedule->jobs->due, &first) || first.due_ms > schedule->self->wall_ms)
            return false;
        struct job *job = schedule->jobs->by_index[first.index];
        assert(job); // who is forgotten leaves the heap
        heap_remove(&schedule->jobs->due, first.index);
        schedule_wake(schedule, job);
    }
    return true;
}

// One claim for `count` due times from first_ms on, step_ms apart, and as many starts in waiting.
static void claim(struct schedule *schedule, struct job *job, struct trigger_state *slot,
                  const struct ledger_claim *shape)
{
    assert(job->tenure.role == TENURE_OWNER && job->tenure.epoch.number > 0);
    assert(shape->count > 0 && (shape->count == 1 || shape->step_ms > 0));
    struct known_key key = schedule_key(schedule, job, slot, shape->occurrence.due_ms);
    struct ledger_claim made = schedule_claim_of(schedule, job, &key, 1);
    made.count = shape->count;
    made.step_ms = shape->step_ms;
    schedule_write_claim(schedule, job, &made);
    for (uint32_t i = 0; i < made.count; i++) {
        key.due_ms = shape->occurrence.due_ms + (int64_t)(i * made.step_ms);
        const struct jobs_pending pending = {
            .key = key,
            .attempt = 1,
            .start_ms = start_time_ms(schedule->jobs, job, &key, schedule->self->wall_ms),
            .step_ms = made.step_ms,
            .cause =
                start_time_is_caught_up(&key, schedule->self->wall_ms) ? FRAME_CATCH_UP : FRAME_SCHEDULED};
        jobs_add_pending(job, &pending);
    }
    assert(key.due_ms > slot->cursor.decided_ms); // or it would be claimed for ever
    cursor_advance(&slot->cursor, key.due_ms);
}

// How many evenly spaced due times from first_ms on belong in one claim.
static uint32_t block_count(const struct trigger_state *slot, int64_t first_ms)
{
    if (!slot->block_step_ms)
        return 1;
    int64_t last_ms = first_ms, until_ms = first_ms + COALESCE_BLOCK_MS - 1, start_ms;
    if (due_next_blackout(slot->compiled, first_ms, &start_ms))
        until_ms = MIN_OF(until_ms, start_ms - 1);
    uint64_t more =
        due_count_between(slot->compiled, first_ms, until_ms, LIMIT_CLAIM_COUNT_MAX - 1, &last_ms);
    // A blackout shorter than a block leaves a hole in it.
    bool is_even = last_ms == first_ms + (int64_t)(more * slot->block_step_ms);
    return is_even ? (uint32_t)more + 1 : 1;
}

// How many of these due times, from the first on, nobody has claimed yet as far as this node knows.
static uint32_t count_unknown(const struct schedule *schedule, const struct job *job,
                              const struct trigger_state *slot, int64_t due_ms, uint32_t count)
{
    struct known_key key = schedule_key(schedule, job, slot, due_ms);
    for (uint32_t i = 0; i < count; i++, key.due_ms += slot->block_step_ms)
        if (known_find(&job->known, &key))
            return i;
    return count;
}

// In a blackout that is over by now, it would have been due again and again.
static void skip_interval(struct schedule *schedule, struct job *job, struct trigger_state *slot,
                          int64_t due_ms, int64_t over_ms)
{
    assert(slot->end_period_ms > 0 && over_ms > due_ms);
    struct known_key key = schedule_key(schedule, job, slot, due_ms);
    int64_t more = (over_ms - 1 - due_ms) / slot->end_period_ms;
    const struct ledger_verdict shape = {
        .status = LEDGER_SKIPPED, .reason = REASON_CONST(BLACKOUT), .count = (uint64_t)more + 1};
    cursor_advance(&slot->cursor, due_ms + more * slot->end_period_ms);
    schedule_verdict(schedule, job, &key, slot->cursor.decided_ms, &shape);
}

static void claim_interval(struct schedule *schedule, struct job *job, struct trigger_state *slot)
{
    struct ledger_claim shape = {.count = 1};
    int64_t *due_ms = &shape.occurrence.due_ms;
    if (!fixed_delay_due_ms(schedule->jobs, job, slot, due_ms) ||
        schedule_claim_time_ms(schedule, job, slot) > schedule->self->wall_ms)
        return;
    int64_t over_ms = blackout_slot_end_ms(slot, *due_ms);
    if (over_ms)
        skip_interval(schedule, job, slot, *due_ms, over_ms);
    else
        claim(schedule, job, slot, &shape);
}

static void claim_slot(struct schedule *schedule, struct job *job, struct trigger_state *slot)
{
    int64_t due_ms;
    if (fixed_delay_is(slot)) {
        claim_interval(schedule, job, slot);
        claim_interval(schedule, job, slot); // what lies after a blackout
    }
    if (!slot->compiled)
        return;
    misfire_slot(schedule, job, slot);
    for (int claims = 0; claims < 1000; claims++) { // bounded work a step; the rest follows at once
        if (misfire_blackout(schedule, job, slot))
            continue;
        if (!due_next(slot->compiled, slot->cursor.decided_ms, &due_ms) ||
            schedule_claim_time_ms(schedule, job, slot) > schedule->self->wall_ms)
            return;
        uint32_t count = count_unknown(schedule, job, slot, due_ms, block_count(slot, due_ms));
        if (!count) { // somebody claimed it
            const struct known_key key = schedule_key(schedule, job, slot, due_ms);
            cursor_advance(&slot->cursor, due_ms);
            (void)recovery_known(schedule, job, &key);
            continue;
        }
        const struct ledger_claim shape = {
            .occurrence.due_ms = due_ms, .count = count, .step_ms = count > 1 ? slot->block_step_ms : 0};
        claim(schedule, job, slot, &shape);
    }
}

void schedule_abandon(struct schedule *schedule, struct job *job, const char *reason)
{
    for (size_t i = 0; i < job->pending.count; i++)
        schedule_skip(schedule, job, &job->pending.items[i], reason);
    jobs_clear_pending(schedule->jobs, job);
    whole_abandon(schedule, job, reason);
    coalesce_write_job(schedule->runs, job->name);
}

static bool is_too_late(const struct schedule *schedule, const struct job *job,
                        const struct jobs_pending *pending)
{
    return schedule_is_too_late(schedule, job, &pending->key, jobs_pending_cause(schedule->jobs, pending),
                                pending->attempt);
}

static void close_late(struct schedule *schedule, struct job *job, const struct jobs_pending *pending)
{
    const struct ledger_verdict shape = {.status = job->stall ? job->stall->status : LEDGER_MISSED,
                                         .reason = job->stall ? job->stall->reason
                                                              : REASON_CONST(SUSPENDED_TOO_LONG)};
    schedule_close_due(schedule, job, &pending->key, pending->step_ms, &shape);
}

void schedule_expire(struct schedule *schedule, struct job *job)
{
    size_t kept = 0;
    if (!job->row || !tenure_may_start(&job->tenure) || schedule->self->storage == EVENT_STORAGE_FAILED)
        return;
    for (size_t i = 0; i < job->pending.count; i++) {
        struct jobs_pending pending = job->pending.items[i];
        if (is_too_late(schedule, job, &pending)) {
            close_late(schedule, job, &pending);
        } else if (!pending.entry && !schedule_may_start(schedule, job) &&
                   schedule->self->wall_ms > admission_limit_ms(schedule, job, &pending)) {
            admission_give_up(schedule, job, &pending);
        } else {
            job->pending.items[kept++] = pending;
            continue;
        }
        jobs_leave_queue(schedule->jobs, job, &pending);
    }
    job->pending.count = kept;
}

// What took two machines down is left alone for an hour, lest it takes the others too. Orders are obeyed, and
// a new definition counts from its own beginning.
static bool ends_machines(struct schedule *schedule, struct job *job, const struct jobs_pending *pending)
{
    struct retry_machines ended = recovery_machines(schedule);
    struct reason reason = {0};
    int64_t since_ms =
        MAX_OF(schedule->self->wall_ms - RETRY_PAUSE_MS, stamp_wall_ms(job->row->active->stamp));
    if (schedule_is_let_in(job, pending))
        return false;
    bool is_barred = pending->key.trigger != OCCURRENCE_ORDER && !known_is_backfill(&pending->key) &&
                     retry_has_ended_machines(&job->known, since_ms, &ended);
    if (is_barred) {
        reason = reason_make(REASON_QUARANTINED, fleet_node_name(schedule->fleet, &ended.ids[0]),
                             fleet_node_name(schedule->fleet, &ended.ids[1]));
        schedule_skip(schedule, job, pending, reason.packed);
    }
    if (pending->key.trigger < job->trigger_count && job->triggers[pending->key.trigger].compiled)
        (void)jobs_set_trouble(&job->triggers[pending->key.trigger], reason.packed);
    return is_barred;
}

// Gives it its outcome where it is not to start any more.
static bool is_closed(struct schedule *schedule, struct job *job, const struct jobs_pending *pending)
{
    const struct known_key *key = &pending->key;
    const char *barred = cause_bars(schedule->causes, job, key);
    const struct known_due *due = known_find(&job->known, key);
    struct frame_start start;
    if (due && due->status == LEDGER_OK) // somebody else's run of it, while it waited
        return true;
    if (key->trigger != OCCURRENCE_ORDER && key->schedule_version != job->spec.schedule_version)
        schedule_skip(schedule, job, pending, REASON_CONST(SCHEDULE_CHANGED_AFTER_CLAIM));
    else if (known_has_happened(key) && !cause_describe(schedule->causes, job, key, &start))
        schedule_close(schedule, job, key, LEDGER_MISSED, REASON_CONST(CAUSE_EXPIRED));
    else if (job->stall && job->stall->status == LEDGER_SKIPPED)
        schedule_skip(schedule, job, pending, job->stall->reason);
    else if (barred)
        schedule_skip(schedule, job, pending, barred);
    else if (ends_machines(schedule, job, pending))
        return true;
    else if (start_time_is_over(schedule->jobs, job, key))
        schedule_close_expired(schedule, job, key);
    else if (is_too_late(schedule, job, pending))
        close_late(schedule, job, pending);
    else if (schedule->self->wall_ms > admission_limit_ms(schedule, job, pending))
        admission_give_up(schedule, job, pending);
    else if (concurrency_is_replaced(schedule, job, pending))
        schedule_skip(schedule, job, pending, REASON_CONST(REPLACED));
    else
        return false;
    return true;
}

// Nothing of its job holds it up. False: it waits here no longer.
static bool let_in(struct schedule *schedule, struct job *job, struct jobs_pending *pending)
{
    if (!job->tenure.is_told && jobs_is_whole(job, &pending->key.target)) {
        whole_begin(job, &pending->key);
        return false;
    }
    if (!job->tenure.is_told && handover_place(schedule, job, pending))
        return false;
    admission_enter(schedule, job, pending);
    return true;
}

// False: it has its outcome, or goes on elsewhere.
static bool waits_on(struct schedule *schedule, struct job *job, struct jobs_pending *pending)
{
    if (pending->start_ms > schedule->self->wall_ms) {
        jobs_leave_queue(schedule->jobs, job, pending); // the clock may have fallen back
        return true;
    }
    if (is_closed(schedule, job, pending)) {
        jobs_leave_queue(schedule->jobs, job, pending);
        return false;
    }
    enum verdict_on_start verdict = pending->entry ? START_LATER : concurrency_ask(schedule, job, pending);
    return verdict == START_NOW ? let_in(schedule, job, pending) : verdict == START_LATER;
}

static void admit_pending(struct schedule *schedule, struct job *job)
{
    size_t kept = 0, count = job->pending.count;
    for (size_t i = 0; i < count; i++) {
        struct jobs_pending pending = job->pending.items[i];
        if (waits_on(schedule, job, &pending))
            job->pending.items[kept++] = pending;
    }
    job->pending.count = kept;
    if (!kept)
        jobs_clear_pending(schedule->jobs, job);
}

// It leaves `pending` with its entry, which stays where it is in the queue.
static struct jobs_pending take_pending(struct schedule *schedule, struct job *job, size_t at)
{
    struct jobs_pending pending = job->pending.items[at];
    pending.cause = jobs_pending_cause(schedule->jobs, &pending);
    SORTED_REMOVE(job->pending.items, job->pending.count, at);
    job->pending.queued_count--;
    if (!job->pending.count)
        jobs_clear_pending(schedule->jobs, job);
    return pending;
}

struct run *schedule_start(struct schedule *schedule, struct job *job, struct queue_entry *entry)
{
    struct run *run = NULL;
    size_t at = 0;
    while (at < job->pending.count && job->pending.items[at].entry != entry)
        at++;
    assert(at < job->pending.count);
    if (!schedule_may_start(schedule, job) || job->pending.items[at].start_ms > schedule->self->wall_ms) {
        jobs_leave_queue(schedule->jobs, job, &job->pending.items[at]);
    } else {
        bool is_over = is_closed(schedule, job, &job->pending.items[at]);
        const struct jobs_pending pending = take_pending(schedule, job, at);
        run = is_over ? NULL : launch_run(schedule, job, &pending);
        if (!run)
            queue_remove(&schedule->jobs->queue, entry);
    }
    schedule_job(schedule, job);
    return run;
}

void schedule_wake(struct schedule *schedule, struct job *job)
{
    if (job->streak && job->row) // what has just ended may be one failure too many
        stall_follow(schedule, job);
    if (schedule_may_start(schedule, job)) {
        for (size_t i = 0; !job->stall && !job->tenure.is_told && i < job->trigger_count; i++)
            claim_slot(schedule, job, &job->triggers[i]);
        admit_pending(schedule, job);
        whole_advance(schedule, job);
    }
    schedule_job(schedule, job);
}

void schedule_run_ended(struct schedule *schedule, struct job *job, const struct known_key *key)
{
    if (job->row && job->tenure.role == TENURE_OWNER)
        recovery_after_end(schedule, job, key);
    schedule_wake(schedule, job);
}

void schedule_order(struct schedule *schedule, struct job *job, const struct hash *id, int64_t at_ms)
{
    const struct known_key key = {
        .trigger = OCCURRENCE_ORDER, .target = jobs_target(schedule->jobs, job), .cause = *id};
    if (recovery_known(schedule, job, &key))
        return;
    const struct jobs_pending pending = {
        .key = key, .attempt = 1, .cause = FRAME_ORDERED, .start_ms = MAX_OF(at_ms, schedule->self->wall_ms)};
    schedule_attempt(schedule, job, &pending);
    schedule_job(schedule, job); // not at once: a pause may come with it
}

bool schedule_occur(struct schedule *schedule, struct job *job, uint16_t trigger, const struct hash *cause)
{
    const struct known_key key = cause_key(schedule->causes, job, trigger, cause);
    if (!schedule_is_possible(schedule, job) || known_find(&job->known, &key))
        return false;
    const struct jobs_pending pending = {.key = key,
                                         .attempt = 1,
                                         .start_ms = schedule->self->wall_ms,
                                         .cause = (uint8_t)cause_kind(schedule->causes, job, trigger)};
    story_add(schedule->self, job, &key, REASON_LOG_TRIGGERED,
              cause_explain(schedule->causes, job, &key).packed);
    schedule_attempt(schedule, job, &pending);
    schedule_job(schedule, job);
    return true;
}

// Any attempt of its due time will do: people see the one that failed, and mean what follows.
static bool is_meant(const struct job *job, const struct jobs_pending *pending, const struct run_id *run)
{
    const struct known_due *due = known_find(&job->known, &pending->key);
    for (size_t i = 0; due && i < due->attempt_count; i++)
        if (run_id_equal(&due->attempts[i].run, run))
            return true;
    return false;
}

void schedule_cancel(struct schedule *schedule, struct job *job, const struct run_id *run)
{
    size_t kept = 0;
    for (size_t i = 0; i < job->pending.count; i++) {
        struct jobs_pending pending = job->pending.items[i];
        bool is_future = pending.key.due_ms > schedule->self->wall_ms && pending.cause == FRAME_SCHEDULED;
        if (run ? !is_meant(job, &pending, run) : is_future) {
            job->pending.items[kept++] = pending;
            continue;
        }
        schedule_close(schedule, job, &pending.key, LEDGER_CANCELLED, REASON_CONST(CANCELLED_BEFORE_START));
        jobs_leave_queue(schedule->jobs, job, &pending);
    }
    job->pending.count = kept;
    handover_cancel(schedule, job, run);
    coalesce_write_job(schedule->runs, job->name);
    schedule_job(schedule, job);
}
