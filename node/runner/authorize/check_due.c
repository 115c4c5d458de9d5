// check_due.c - runner rule 4: verifies that a start is for a real due time and not too late, or has a valid
// run request.
#include <string.h>

#include "crdt/hlc_stamp.h"
#include "node/calendar/calendar_trigger.h"
#include "node/calendar/due_times.h"
#include "node/calendar/trigger_error.h"
#include "node/runner/authorize/start_check.h"

// Returns the longest delay that the scheduler may add to a start on purpose: the jitter plus the period over
// which catch-up runs are spread.
static int64_t max_delay_ms(const struct definition *definition)
{
    bool catches_up = definition->catch_up != DEFINITION_CATCH_UP_NONE;
    return (int64_t)definition->jitter_ms + (catches_up ? (int64_t)definition->catch_up_spread_ms : 0);
}

// Returns how long a rollout may wait for this node: until the trigger's next due time.
static int64_t rollout_ms(const struct check *check, const struct due *due)
{
    int64_t due_ms = check->start->due_ms, next_ms;
    if (check->definition.fanout.kind != SPREAD_ROLLING)
        return 0;
    return due_next(due, due_ms, &next_ms) ? MIN_OF(next_ms - due_ms, LIMIT_ROLLOUT_MS_MAX)
                                           : LIMIT_ROLLOUT_MS_MAX;
}

// Returns how long after its due time the run may start. If the trigger has an expiry, only retries may start
// after it.
static int64_t window_ms(const struct check *check, const struct due *due)
{
    const struct definition *definition = &check->definition;
    const struct definition_trigger *source = trigger_by_number(definition, check->start->trigger);
    if (source->kind == DEFINITION_AT && source->expires_ms)
        return (int64_t)source->expires_ms + (check->start->attempt > 1 ? check_waiting_ms(check) : 0);
    int64_t window_ms =
        MAX_OF(definition_catch_up_ms(definition, due_period_ms(due, check->start->due_ms)), 60 * 1000);
    return MAX_OF(window_ms, rollout_ms(check, due)) + max_delay_ms(definition) + check_waiting_ms(check);
}

uint64_t check_period_ns(const struct definition_trigger *trigger)
{
    return trigger->period_ms * UINT64_C(1000000);
}

uint16_t check_bucket(const struct check *check)
{
    return (uint16_t)(check->retried * LIMIT_TRIGGER_COUNT_MAX + check->start->trigger);
}

uint64_t check_paid_ns(const struct check *check, const struct definition_trigger *trigger)
{
    return rate_limit_paid_ns(check->context->rate_limit, &check->job_hash, check_bucket(check),
                              check_period_ns(trigger), check->context->boottime_ns);
}

static bool is_plain_interval(const struct definition *definition, const struct definition_trigger *trigger)
{
    return trigger->kind == DEFINITION_EVERY && !definition->blackout_count && !definition->not_before_ms &&
           !definition->not_after_ms && !definition->max_clock_error_ms;
}

// Checks a fill-in run (core/scheduling/triggers/interval_fill_in.h). Nothing proves that the clock went
// back, so each occurrence costs one period, like a start with a clock offset.
static int verify_fill_in(struct check *check, const struct definition_trigger *trigger)
{
    if (!is_plain_interval(&check->definition, trigger) || check->definition.due_count)
        return check_deny(check, REASON_CLOCK_WRONG_FOR_JOB);
    check->event_ms = check->key.due_ms = check->context->wall_ms;
    check->costs_period = !replay_guard_attempt(check->context->replay_guard, &check->key);
    if (check->costs_period && check_paid_ns(check, trigger) > check->context->boottime_ns)
        return check_deny(check, REASON_CLOCK_WRONG_TOO_OFTEN);
    return 0;
}

// Checks a start for which the network process reports that this machine's clock is off. Only interval jobs
// that do not depend on wall time may then start, at most once per period.
static int verify_offset(struct check *check)
{
    const struct definition *definition = &check->definition;
    const struct definition_trigger *trigger = trigger_by_number(definition, check->start->trigger);
    if (!check->start->clock_offset_ms)
        return 0;
    if (!is_plain_interval(definition, trigger))
        return check_deny(check, REASON_CLOCK_WRONG_FOR_JOB);
    check->costs_period = !trigger->from_end;
    const uint16_t last = replay_guard_attempt(check->context->replay_guard, &check->key);
    if (check->costs_period && last < check->start->attempt)
        check->retried = last;
    if (check->costs_period && check_paid_ns(check, trigger) > check->context->boottime_ns)
        return check_deny(check, REASON_CLOCK_WRONG_TOO_OFTEN);
    return 0;
}

static int verify_due_time(struct check *check, const struct due *due)
{
    int64_t due_ms = check->start->due_ms + check->start->zone_shift_ms,
            late_ms = check_wall_ms(check) - due_ms;
    if (due_ms <= stamp_wall_ms(trigger_id_of(&check->definition, check->start->trigger).since))
        return check_deny(check, REASON_DUE_BEFORE_SCHEDULE);
    if (late_ms < 0)
        return check_deny(check, REASON_NOT_YET_DUE, -late_ms);
    if (!due_is(due, due_ms))
        return check_deny(check, REASON_NOT_A_DUE_TIME);
    int64_t end_ms;
    if (due_is_blacked_out(due, due_ms, &end_ms))
        return check_deny(check, REASON_DUE_IN_BLACKOUT);
    if (check->definition.total_limit_ms && late_ms > (int64_t)check->definition.total_limit_ms)
        return check_deny(check, REASON_LATE_BEYOND_TOTAL_LIMIT, (late_ms / 1000));
    if (late_ms > window_ms(check, due))
        return check_deny(check, REASON_LATE_BEYOND_WINDOW, (late_ms / 1000));
    return 0;
}

// Checks that the run request is for this job and is within its validity period.
static int verify_request(struct check *check, int64_t extra_ms)
{
    const struct run_request *request = &check->request->request;
    const struct definition *definition = &check->definition;
    int64_t wall_ms = check->context->wall_ms;
    if (strcmp(request->namespace_name, definition->namespace_name) != 0 ||
        strcmp(request->name, definition->name) != 0)
        return check_deny(check, REASON_REQUEST_OTHER_JOB);
    if (request->incarnation != definition->incarnation)
        return check_deny(check, REASON_REQUEST_OTHER_INCARNATION);
    if (wall_ms < request->not_before_ms) { // not final: the clock may have been set back since the claim
        check->rule = FRAME_RULE_PENDING;
        return check_deny(check, REASON_REQUEST_TOO_EARLY);
    }
    if (wall_ms > request->not_after_ms + check_waiting_ms(check) + extra_ms)
        return check_deny(check, REASON_REQUEST_EXPIRED);
    return 0;
}

static int verify_backfill(struct check *check, const struct due *due)
{
    const struct run_request *request = &check->request->request;
    int64_t due_ms = check->start->due_ms;
    if (due_ms < request->from_ms || due_ms > request->until_ms || !request->from_ms)
        return check_deny(check, REASON_REQUEST_OTHER_DUE_TIMES);
    if (due_ms > check->context->wall_ms)
        return check_deny(check, REASON_NOT_YET_DUE, (due_ms - check->context->wall_ms));
    if (!trigger_is_due(due_trigger(due), due_ms))
        return check_deny(check, REASON_NOT_A_DUE_TIME);
    return verify_request(check, LIMIT_RUN_REQUEST_MS_MAX);
}

static int verify_trigger(struct check *check)
{
    const struct definition *definition = &check->definition;
    bool local = strcmp(definition->zone, "local") == 0;
    if (local && definition->spread != DEFINITION_SPREAD_ALL && !definition->node[0])
        return check_deny(check, REASON_LOCAL_ZONE_NEEDS_NODE);
    const struct zone *zone = check_zone(check);
    if (!zone)
        return CHECK_DENIED;
    struct due *due = NULL;
    struct trigger_error error = {0};
    int outcome =
        due_open(definition, trigger_position(definition, check->start->trigger), zone, &due, &error);
    if (outcome == DUE_NO_CALENDAR)
        return check_deny(check, REASON_TRIGGER_WITHOUT_DUE_TIMES);
    if (outcome)
        return check_deny(check, REASON_TRIGGER_NOT_COMPUTABLE, error.text);
    outcome = check_is_backfill(check) ? verify_backfill(check, due) : verify_due_time(check, due);
    due_free(due);
    return outcome;
}

static int verify_manual_run(struct check *check)
{
    const struct run_request *request = &check->request->request;
    if (check->start->due_ms != 0)
        return check_deny(check, REASON_REQUEST_WITH_DUE_TIME);
    if (request->from_ms)
        return check_deny(check, REASON_REQUEST_IS_BACKFILL);
    return verify_request(check, 0);
}

// Returns true if another node's zone rules can give the run another due time than ours.
static bool depends_on_zone(const struct check *check)
{
    const struct definition *definition = &check->definition;
    return trigger_by_number(definition, check->start->trigger)->kind != DEFINITION_NONE &&
           !check_is_backfill(check) &&
           trigger_by_number(definition, check->start->trigger)->kind == DEFINITION_CRON &&
           strcmp(definition->zone, "UTC") != 0;
}

int check_due(struct check *check)
{
    const struct frame_start *start = check->start;
    if (start->zone_shift_ms && !depends_on_zone(check))
        return check_deny(check, REASON_NOT_A_DUE_TIME);
    // A schedule stamped in the future was signed with a wrong clock, so treat it as already in effect.
    // The network process could claim any clock offset, so a negative one counts only where it costs a
    // period.
    const bool is_interval = trigger_by_number(&check->definition, start->trigger)->kind == DEFINITION_EVERY;
    const int64_t wall_ms =
        is_interval ? check_wall_ms(check) : MAX_OF(check_wall_ms(check), check->context->wall_ms);
    if (stamp_wall_ms(trigger_id_of(&check->definition, check->start->trigger).since) > wall_ms)
        check->definition.since = stamp_of_wall_ms(start->due_ms - 1);
    if (check_is_manual(check)) {
        const int outcome = verify_manual_run(check);
        return outcome ? outcome : check_repeated_files(check);
    }
    if (trigger_by_number(&check->definition, start->trigger)->kind == DEFINITION_NONE)
        return check_deny(check, REASON_TRIGGER_MISSING, start->trigger + 1u);
    const struct definition_trigger *trigger = trigger_by_number(&check->definition, start->trigger);
    if (check_is_backfill(check))
        return verify_trigger(check);
    if (trigger->kind == DEFINITION_EVERY && !start->due_ms && !hash_is_zero(&start->cause_record))
        return verify_fill_in(check, trigger);
    int outcome = trigger->kind == DEFINITION_EVERY || due_has_calendar(trigger) ? verify_offset(check) : 0;
    if (outcome)
        return outcome;
    if (!due_has_calendar(trigger))
        return check_event(check, trigger);
    if (check_has_other_cause(check))
        return check_deny(check, REASON_CALENDAR_WITH_CAUSE);
    return verify_trigger(check);
}
