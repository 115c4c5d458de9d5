#include "node/core/scheduling/scheduler/misfire_catch_up.h"

#include "node/calendar/due_times.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/job_outcomes.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/local_due_times.h"
#include "node/core/jobs/job/start_time_jitter.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/attempt_table.h"
#include "proto/base/time_units.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"

static_assert(DEFINITION_CATCH_UP_COUNT_MAX <= SCHEDULE_QUEUE_MAX, "all late runs must be able to wait");

enum { RESTART_MS = 20 * 1000 }; // for the takeover after a restart, and for the runs that it has delayed

// Returns true if a restart of the network process may have delayed the due time, and the job is quick enough
// to make up for that.
static bool is_near_restart(const struct schedule *schedule, const struct job *job, const struct due *due,
                            int64_t due_ms)
{
    const struct self *self = schedule->self;
    const int64_t up_ms = (int64_t)(self->now_ms - self->booted_ms);
    if (!self->is_resumed || up_ms > RESTART_MS || !due || due_ms < self->wall_ms - up_ms - SCHEDULE_LATE_MS)
        return false;
    const struct estimate *estimate = &outcomes_of(job)->estimate;
    return (estimate->ended_ms ? (int64_t)estimate->mean_ms : RESTART_MS) < due_period_ms(due, due_ms);
}

bool misfire_runs_all(const struct schedule *schedule, const struct job *job, const struct attempts_key *key)
{
    return jobs_definition(schedule->jobs, job)->catch_up == DEFINITION_CATCH_UP_ALL ||
           (key->trigger < job->trigger_count &&
            is_near_restart(schedule, job, job->triggers[key->trigger].compiled, key->due_ms));
}

int64_t misfire_window_ms(const struct definition *definition, const struct trigger_state *state,
                          int64_t at_ms)
{
    assert(trigger_by_number(definition, state->trigger)->kind !=
           DEFINITION_NONE); // trigger states always match the current definition
    const struct definition_trigger *trigger = trigger_by_number(definition, state->trigger);
    if (trigger->kind == DEFINITION_AT && trigger->expires_ms)
        return (int64_t)trigger->expires_ms; // a one-time trigger's own expiry overrides the job's setting
    int64_t window_ms = definition_catch_up_ms(definition, due_period_ms(state->compiled, at_ms));
    // A due time that has passed only because the zone's rules changed was not missed.
    int64_t lag_ms = due_lag_ms(state->compiled);
    return lag_ms ? lag_ms + MAX_OF(window_ms, (int64_t)SCHEDULE_LATE_MS) : window_ms;
}

int64_t misfire_late_ms(const struct definition *definition, const struct trigger_state *state, int64_t at_ms)
{
    int64_t window_ms = state ? misfire_window_ms(definition, state, at_ms) : 0;
    bool catches_up = definition->catch_up != DEFINITION_CATCH_UP_NONE;
    return MAX_OF(window_ms, MINUTE_MS) + (catches_up ? (int64_t)definition->catch_up_spread_ms : 0);
}

int64_t misfire_latest_ms(const struct schedule *schedule, const struct job *job,
                          const struct attempts_key *key)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    bool is_of_calendar = key->due_ms && run_kind_of_key(key) == RUN_CALENDAR &&
                          jobs_find_trigger(job, key->schedule_version, key->trigger);
    if (!definition || !is_of_calendar || !job->triggers[key->trigger].compiled)
        return INT64_MAX;
    return start_time_first_ms(schedule->jobs, job, key, key->due_ms) +
           MAX_OF(local_due_shift_ms(job, key), 0) +
           misfire_late_ms(definition, &job->triggers[key->trigger], key->due_ms);
}

bool misfire_blackout(struct schedule *schedule, struct job *job, struct trigger_state *state)
{
    const struct ledger_skip skip = {.status = LEDGER_SKIPPED, .reason = REASON_CONST(BLACKOUT)};
    int64_t first_ms, end_ms;
    if (!due_next(state->compiled, state->cursor.decided_ms, &first_ms))
        return false;
    end_ms = due_blackout_end_ms(state->compiled, first_ms);
    if (!end_ms || end_ms > schedule->self->wall_ms)
        return false;
    return schedule_skip_until(schedule, job, state, end_ms - 1, &skip) > 0;
}

uint64_t misfire_miss(struct schedule *schedule, struct job *job, struct trigger_state *state,
                      int64_t until_ms)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    bool has_deadline = definition && trigger_by_number(definition, state->trigger)->expires_ms;
    const struct ledger_skip skip = {.status = LEDGER_MISSED,
                                     .reason = has_deadline ? REASON_CONST(NO_NODE_BEFORE_DEADLINE)
                                                            : REASON_CONST(NO_NODE)};
    const struct ledger_skip passed_over = {.status = LEDGER_SKIPPED,
                                            .reason = REASON_CONST(ZONE_RULES_CHANGED)};
    const uint64_t limit = due_search_limit(state->compiled);
    uint64_t missed = 0;
    int64_t first_ms, start_ms;
    while (due_next(state->compiled, state->cursor.decided_ms, &first_ms) && first_ms <= until_ms) {
        if (!due_may_search(state->compiled, limit)) {
            struct reason reason = {0};
            reason_append(&reason, skip.reason);
            reason_append(&reason, REASON_CONST(BLACKOUTS_NOT_SEARCHED));
            const struct ledger_skip rest = {.status = LEDGER_MISSED, .reason = reason.packed};
            return missed + schedule_skip_until(schedule, job, state, until_ms, &rest);
        }
        if (misfire_blackout(schedule, job, state))
            continue;
        if (due_blackout_end_ms(state->compiled, first_ms))
            break; // this due time lies in a blackout that has not ended yet
        int64_t before_ms = until_ms;
        if (due_next_blackout(state->compiled, first_ms, &start_ms))
            before_ms = MIN_OF(before_ms, start_ms - 1);
        // Local times that were still to come by the rules of the latest claim fell into the change of rules.
        int64_t shift_ms = due_claimed_shift_ms(state->compiled);
        if (shift_ms < 0 && first_ms - shift_ms + SCHEDULE_LATE_MS > schedule->self->wall_ms)
            (void)schedule_skip_until(schedule, job, state, before_ms, &passed_over);
        else
            missed += schedule_skip_until(schedule, job, state, before_ms, &skip);
    }
    return missed;
}

// Finds the last due time in (after, until] that is outside any blackout. Returns false if it finds none
// within the work budget.
static bool last_outside(const struct due *due, int64_t after_ms, int64_t until_ms, int64_t *ret_last_ms)
{
    int64_t last_ms, start_ms;
    const uint64_t limit = due_search_limit(due);
    while (due_may_search(due, limit) && due_count_between(due, after_ms, until_ms, UINT32_MAX, &last_ms)) {
        if (!due_blackout_start(due, last_ms, &start_ms)) {
            *ret_last_ms = last_ms;
            return true;
        }
        until_ms = start_ms - 1;
    }
    return false;
}

// Returns the cutoff time that leaves only the newest DEFINITION_CATCH_UP_COUNT_MAX of the due times in
// (after_ms, until_ms].
static int64_t newest_after_ms(const struct due *due, int64_t after_ms, int64_t until_ms)
{
    int64_t last_ms = after_ms;
    uint64_t count = due_count_between(due, after_ms, until_ms, UINT32_MAX, &last_ms);
    if (count <= DEFINITION_CATCH_UP_COUNT_MAX)
        return after_ms;
    (void)due_count_between(due, after_ms, until_ms, count - DEFINITION_CATCH_UP_COUNT_MAX, &last_ms);
    return last_ms;
}

// Returns the cutoff time for making up missed runs. Due times after the cutoff and up to `until_ms` are
// still run; earlier ones are not.
static int64_t run_after_ms(const struct schedule *schedule, const struct job *job,
                            const struct trigger_state *state, int64_t first_ms, int64_t until_ms)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    if (is_near_restart(schedule, job, state->compiled, first_ms))
        return state->cursor.decided_ms;
    int64_t window_ms = misfire_window_ms(definition, state, first_ms), last_ms;
    int64_t after_ms = MAX_OF(state->cursor.decided_ms, schedule->self->wall_ms - window_ms - 1);
    if (definition->catch_up == DEFINITION_CATCH_UP_ALL)
        return newest_after_ms(state->compiled, after_ms, until_ms);
    return last_outside(state->compiled, after_ms, until_ms, &last_ms) ? last_ms - 1 : until_ms;
}

void misfire_apply(struct schedule *schedule, struct job *job, struct trigger_state *state)
{
    int64_t first_ms, last_ms, late_ms = schedule->self->wall_ms - SCHEDULE_LATE_MS - 1;
    const uint64_t limit = due_search_limit(state->compiled);
    while (due_may_search(state->compiled, limit) && misfire_blackout(schedule, job, state))
        ;
    if (!due_next(state->compiled, state->cursor.decided_ms, &first_ms) || first_ms > late_ms ||
        due_blackout_end_ms(state->compiled, first_ms) > schedule->self->wall_ms)
        return;
    int64_t after_ms = run_after_ms(schedule, job, state, first_ms, late_ms);
    // Due times up to the cursor were already claimed or skipped, and must not be handled again
    assert(after_ms >= state->cursor.decided_ms);
    uint64_t passed = misfire_miss(schedule, job, state, MIN_OF(after_ms, late_ms));
    passed += due_count_between(state->compiled, state->cursor.decided_ms, late_ms, UINT32_MAX, &last_ms);
    event_log_add(schedule->self, job, NULL, REASON_LOG_CAUGHT_UP, passed);
}

void misfire_catch_up_range(struct schedule *schedule, struct job *job, struct trigger_state *state,
                            int64_t until_ms)
{
    const int64_t wall_ms = schedule->self->wall_ms;
    int64_t due_ms;
    if (!due_next(state->compiled, state->cursor.decided_ms, &due_ms) || due_ms > until_ms)
        return;
    // The policy looks at all due times up to now, so a later one that has run replaces those of the range
    const int64_t after_ms = run_after_ms(schedule, job, state, due_ms, wall_ms);
    event_log_add(
        schedule->self, job, NULL, REASON_LOG_CAUGHT_UP,
        due_count_between(state->compiled, state->cursor.decided_ms, until_ms, UINT32_MAX, &due_ms));
    (void)misfire_miss(schedule, job, state, MIN_OF(after_ms, until_ms));
    while (due_next(state->compiled, state->cursor.decided_ms, &due_ms) && due_ms <= until_ms) {
        if (misfire_blackout(schedule, job, state))
            continue;
        if (due_blackout_end_ms(state->compiled, due_ms))
            return;
        const struct attempts_key key = schedule_key(schedule, job, state, due_ms);
        const struct jobs_pending pending = {.key = key,
                                             .attempt = 1,
                                             .start_ms = start_time_ms(schedule->jobs, job, &key, wall_ms),
                                             .cause = FRAME_CATCH_UP};
        if (!attempts_find(&job->attempts, &key))
            schedule_attempt(schedule, job, &pending);
        cursor_advance(state, due_ms);
    }
}
