// check_due.c - rule 4: is this really a due time of the job, and not too late; or was it really ordered?
#include <string.h>

#include "crdt/stamp.h"
#include "node/core/calendar/due.h"
#include "node/core/calendar/trigger.h"
#include "node/core/calendar/trigger_error.h"
#include "node/io/runner/authorize/check.h"
#include "proto/reason.h"

// By how much a start may be later than due though nothing is in its way.
static int64_t starts_later_ms(const struct definition *definition)
{
    bool catches_up = definition->catch_up != DEFINITION_CATCH_UP_NONE;
    return (int64_t)definition->jitter_ms + (catches_up ? (int64_t)definition->catch_up_spread_ms : 0);
}

// How late it may start. After a deadline nothing begins, whatever it waited for; only a retry may follow.
static int64_t window_ms(const struct check *check, const struct due *due)
{
    const struct definition *definition = &check->definition;
    const struct definition_trigger *source = &definition->triggers[check->start->trigger];
    int64_t window_ms = 60 * 1000;
    if (source->kind == DEFINITION_AT && source->expires_ms)
        return (int64_t)source->expires_ms + (check->start->attempt > 1 ? check_waiting_ms(check) : 0);
    if (definition->catch_up != DEFINITION_CATCH_UP_NONE && definition->catch_up_within_ms)
        window_ms = MAX_OF(window_ms, (int64_t)definition->catch_up_within_ms);
    else if (definition->catch_up != DEFINITION_CATCH_UP_NONE)
        window_ms = MAX_OF(window_ms, MIN_OF(due_period_ms(due, check->start->due_ms), CHECK_HOUR_MS));
    return window_ms + starts_later_ms(definition) + check_waiting_ms(check);
}

uint64_t check_period_ns(const struct definition_trigger *trigger)
{
    return trigger->period_ms * UINT64_C(1000000);
}

uint64_t check_paid_ns(const struct check *check, const struct definition_trigger *trigger)
{
    return pace_paid_ns(check->world->pace, &check->job_hash, check->start->trigger, check_period_ns(trigger),
                        check->world->boottime_ns);
}

// The network process says that our clock is wrong: then nothing may start that goes by it, and an interval
// no more often than its period.
static int judge_offset(struct check *check)
{
    const struct definition *definition = &check->definition;
    const struct definition_trigger *trigger = &definition->triggers[check->start->trigger];
    if (!check->start->clock_offset_ms)
        return 0;
    if (trigger->kind != DEFINITION_EVERY || definition->blackout_count || definition->not_before_ms ||
        definition->not_after_ms || definition->max_clock_error_ms)
        return check_deny(check, REASON_CLOCK_WRONG_FOR_JOB);
    if (!trigger->from_end && check_paid_ns(check, trigger) > check->world->boottime_ns)
        return check_deny(check, REASON_CLOCK_WRONG_TOO_OFTEN);
    return 0;
}

static int judge_time(struct check *check, const struct due *due)
{
    int64_t due_ms = check->start->due_ms, late_ms = check_wall_ms(check) - due_ms;
    if (due_ms <= stamp_wall_ms(check->definition.since))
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

// Is the order for this job, and are we within the times it is for?
static int judge_meant(struct check *check, int64_t longer_ms)
{
    const struct order *order = &check->order->order;
    const struct definition *definition = &check->definition;
    int64_t wall_ms = check->world->wall_ms;
    if (strcmp(order->namespace_name, definition->namespace_name) != 0 ||
        strcmp(order->name, definition->name) != 0)
        return check_deny(check, REASON_REQUEST_OTHER_JOB);
    if (order->life != definition->life)
        return check_deny(check, REASON_REQUEST_OTHER_INCARNATION);
    if (wall_ms < order->not_before_ms)
        return check_deny(check, REASON_REQUEST_TOO_EARLY);
    if (wall_ms > order->not_after_ms + check_waiting_ms(check) + longer_ms)
        return check_deny(check, REASON_REQUEST_EXPIRED);
    return 0;
}

static int judge_past(struct check *check, const struct due *due)
{
    const struct order *order = &check->order->order;
    int64_t due_ms = check->start->due_ms;
    if (due_ms < order->from_ms || due_ms > order->until_ms || !order->from_ms)
        return check_deny(check, REASON_REQUEST_OTHER_DUE_TIMES);
    if (due_ms > check->world->wall_ms)
        return check_deny(check, REASON_NOT_YET_DUE, (due_ms - check->world->wall_ms));
    if (!trigger_is_due(due_trigger(due), due_ms))
        return check_deny(check, REASON_NOT_A_DUE_TIME);
    return judge_meant(check, LIMIT_ORDER_MS_MAX);
}

static int judge_trigger(struct check *check)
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
    int outcome = due_open(definition, check->start->trigger, zone, &due, &error);
    if (outcome == DUE_NO_CALENDAR)
        return check_deny(check, REASON_TRIGGER_WITHOUT_DUE_TIMES);
    if (outcome)
        return check_deny(check, REASON_TRIGGER_NOT_COMPUTABLE, error.text);
    outcome = check_is_backfill(check) ? judge_past(check, due) : judge_time(check, due);
    due_free(due);
    return outcome;
}

static int judge_order(struct check *check)
{
    const struct order *order = &check->order->order;
    if (check->start->due_ms != 0)
        return check_deny(check, REASON_REQUEST_WITH_DUE_TIME);
    if (order->from_ms)
        return check_deny(check, REASON_REQUEST_IS_BACKFILL);
    return judge_meant(check, 0);
}

int check_due(struct check *check)
{
    const struct frame_start *start = check->start;
    // Nobody signs for a time to come: it was a wrong clock that signed, and the schedule is in force.
    if (stamp_wall_ms(check->definition.since) > check_wall_ms(check))
        check->definition.since = stamp_of_wall_ms(start->due_ms - 1);
    if (check_is_order(check))
        return judge_order(check);
    if (start->trigger >= check->definition.trigger_count)
        return check_deny(check, REASON_TRIGGER_MISSING, start->trigger + 1u);
    const struct definition_trigger *trigger = &check->definition.triggers[start->trigger];
    if (check_is_backfill(check)) {
        check_part_series(check);
        return judge_trigger(check);
    }
    int outcome = trigger->kind == DEFINITION_EVERY || due_has_calendar(trigger) ? judge_offset(check) : 0;
    if (outcome)
        return outcome;
    if (!due_has_calendar(trigger))
        return check_happening(check, trigger);
    if (check_has_other_cause(check))
        return check_deny(check, REASON_CALENDAR_WITH_CAUSE);
    return judge_trigger(check);
}
