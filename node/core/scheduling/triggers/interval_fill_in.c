#include "node/core/scheduling/triggers/interval_fill_in.h"

#include "node/calendar/due_times.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/job/fixed_delay.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/run_outcome.h"
#include "proto/record/definition.h"

#define MODULE interval_fill_in

int64_t fill_in_until_ms(const struct schedule *schedule, const struct trigger_state *state)
{
    const struct self *self = schedule->self;
    // A cursor that is ahead only because a peer's clock is fast does not count.
    int64_t seen_ms = MAX_OF(self->clock.reached_ms, state->cursor.loaded_ms);
    bool is_behind = MIN_OF(seen_ms, state->cursor.decided_ms) > self->wall_ms + CLOCK_STEP_MS;
    return is_behind && clock_is_trusted(self) ? state->cursor.decided_ms : 0;
}

// Returns the trigger's next regular due time, which may be claimed already, or 0 if none is known.
static int64_t regular_ms(const struct schedule *schedule, const struct job *job,
                          const struct trigger_state *state)
{
    int64_t due_ms = 0;
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (due->key.due_ms > schedule->self->wall_ms && due->key.trigger == state->trigger &&
            jobs_find_trigger(job, due->key.schedule_version, due->key.trigger) &&
            run_status_so_far(due) == LEDGER_OPEN)
            return due->key.due_ms;
    }
    if (fixed_delay_is(state))
        return state->cursor.decided_ms + state->end_period_ms;
    return state->compiled && due_next(state->compiled, state->cursor.decided_ms, &due_ms) ? due_ms : 0;
}

// Returns the period of a trigger that gets fill-in runs, or 0 for any other trigger.
static int64_t period_of(const struct schedule *schedule, const struct job *job,
                         const struct trigger_state *state)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    const struct definition_trigger *trigger = trigger_by_number(definition, state->trigger);
    bool is_plain = trigger->kind == DEFINITION_EVERY && !job->spec.needs_clock && !definition->due_count;
    return is_plain ? (int64_t)trigger->period_ms : 0;
}

// Returns the delay until the trigger's next fill-in run, or -1 if the regular due time comes soon enough.
static int64_t delay_ms(const struct schedule *schedule, const struct job *job,
                        const struct trigger_state *state)
{
    int64_t period_ms = fill_in_until_ms(schedule, state) ? period_of(schedule, job, state) : 0;
    if (!period_ms)
        return -1;
    int64_t left_ms = period_ms, gap_ms = fixed_delay_is(state) ? period_ms + CLOCK_STEP_MS : period_ms / 2;
    if (state->fill_in_ms)
        left_ms = MAX_OF((int64_t)(state->fill_in_ms - schedule->self->now_ms), 0);
    return schedule->self->wall_ms + left_ms + gap_ms <= regular_ms(schedule, job, state) ? left_ms : -1;
}

int64_t fill_in_next_ms(const struct schedule *schedule, const struct job *job,
                        const struct trigger_state *state)
{
    if (!fill_in_until_ms(schedule, state))
        return 0;
    int64_t left_ms = delay_ms(schedule, job, state);
    return left_ms < 0 ? regular_ms(schedule, job, state) : schedule->self->wall_ms + left_ms;
}

static void fire(struct schedule *schedule, struct job *job, const struct trigger_state *state)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-fill-in-1");
    hasher_add(&hasher, schedule->self->instance, sizeof schedule->self->instance);
    hasher_add_u64(&hasher, schedule->self->now_ms);
    const struct hash cause = hasher_finish(&hasher);
    const struct attempts_key key = cause_key(schedule->sources, job, state->trigger, &cause);
    (void)schedule_fire(schedule, job, &key);
}

// Returns true if a run of the job, or its retry, has yet to end.
static bool is_busy(const struct schedule *schedule, const struct job *job)
{
    return schedule_count_active(schedule, job) || (job->pending.count && !job->pending.items[0].key.due_ms);
}

static void on_due(void *context, struct timeout *timer)
{
    struct schedule *schedule = context;
    struct job *job = CONTAINER_OF(timer, struct job, fill_in_timer);
    JOBS_WORK_ON(schedule->jobs, job);
    fill_in_plan(schedule, job);
}

void fill_in_plan(struct schedule *schedule, struct job *job)
{
    const uint64_t now_ms = schedule->self->now_ms;
    for (size_t i = 0; job->row && i < job->trigger_count; i++) {
        struct trigger_state *state = &job->triggers[i];
        int64_t left_ms = delay_ms(schedule, job, state);
        if (left_ms < 0 || job->suspension || !schedule_can_claim(schedule, job) ||
            (fixed_delay_is(state) && is_busy(schedule, job))) {
            OWN(state, fill_in_ms) = 0;
        } else if (left_ms > 0) {
            OWN(state, fill_in_ms) = now_ms + (uint64_t)left_ms;
        } else {
            // Count from the planned time, so that the delay of the timer does not add up.
            uint64_t period_ms = (uint64_t)period_of(schedule, job, state),
                     next_ms = state->fill_in_ms + period_ms;
            OWN(state, fill_in_ms) =
                next_ms > now_ms && !fixed_delay_is(state) ? next_ms : now_ms + period_ms;
            fire(schedule, job, state);
        }
        if (state->fill_in_ms)
            timer_start(&schedule->self->timers, &job->fill_in_timer, state->fill_in_ms, on_due, schedule);
    }
}
