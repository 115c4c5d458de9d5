// check_common.c - helpers shared by the authorization rules; declared in start_check.h.
#include <string.h>

#include "node/calendar/due_times.h"
#include "node/runner/authorize/start_check.h"

enum { GROWTH_ONE = 1000 };

int check_deny_for(struct check *check, const char *reason)
{
    reason_copy(check->reason.packed, sizeof check->reason.packed, reason);
    return CHECK_DENIED;
}

int check_need(struct check *check, const struct hash *record)
{
    check->needed = *record;
    return CHECK_NEED;
}

bool check_is_stale(const struct frame_start *start, uint64_t boottime_ns)
{
    const uint64_t sent_ns = start->sent_boottime_ns;
    return sent_ns > boottime_ns || boottime_ns - sent_ns > CHECK_FRESH_MS * UINT64_C(1000000);
}

bool check_is_manual(const struct check *check)
{
    return check->start->trigger == FRAME_TRIGGER_MANUAL;
}

bool check_is_backfill(const struct check *check)
{
    return check->start->cause == FRAME_BACKFILL;
}

struct bytes check_event_data(const struct check *check)
{
    if (check->line)
        return buffer_view(check->line);
    if (check->event)
        return check->event->event.data;
    return check->request ? check->request->request.data : (struct bytes){0};
}

uint32_t check_task_count(const struct check *check)
{
    return MAX_OF(check->definition.fanout.count, 1U);
}

int check_permission(struct check *check, enum reason_code code, const struct node_id *signer,
                     const struct permission_request *request)
{
    // The clock correction comes from the untrusted network process, so it may only move the time forward.
    int64_t wall_ms = MAX_OF(check->context->wall_ms, check_wall_ms(check));
    enum permission permission =
        permission_check_at(&check->context->verified->authority, signer, request, wall_ms);
    return permission == PERMISSION_GRANTED ? 0 : check_deny(check, code, permission_text(permission));
}

int64_t check_wall_ms(const struct check *check)
{
    return check->context->wall_ms + check->start->clock_offset_ms;
}

// Returns the longest time that the earlier attempts and their retry delays can have taken.
static int64_t earlier_attempts_ms(const struct check *check)
{
    const struct definition *definition = &check->definition;
    int64_t limit_ms = definition_time_limit_ms(definition);
    int64_t grace_ms = definition->grace_ms ? (int64_t)definition->grace_ms : DEFINITION_GRACE_MS_DEFAULT;
    int64_t delay_ms = (int64_t)definition->retry_delay_ms, sum_ms = 0;
    for (unsigned attempt = 1; attempt < check->start->attempt && sum_ms < REPLAY_GUARD_AGE_MS; attempt++) {
        sum_ms += MIN_OF(limit_ms, CHECK_DAY_MS * 8) + MIN_OF(grace_ms, CHECK_DAY_MS) +
                  MIN_OF(delay_ms, CHECK_DAY_MS * 8) +
                  MIN_OF((int64_t)definition->retry_jitter_ms, CHECK_DAY_MS);
        if (definition->retry_is_linear)
            delay_ms += (int64_t)definition->retry_delay_ms;
        if (definition->retry_growth_milli > GROWTH_ONE && delay_ms < CHECK_DAY_MS * 8)
            delay_ms = delay_ms * (int64_t)definition->retry_growth_milli / GROWTH_ONE;
    }
    return MIN_OF(sum_ms, REPLAY_GUARD_AGE_MS);
}

// Returns the longest delay that this start can legitimately have: one day of waiting for another run, a slot
// or earlier tasks, plus the duration of the earlier attempts.
int64_t check_waiting_ms(const struct check *check)
{
    bool waited =
        check->start->cause == FRAME_QUEUED || check->start->attempt > 1 || check->definition.fanout.kind;
    return (waited ? CHECK_DAY_MS : 0) + earlier_attempts_ms(check);
}

const struct zone *check_zone(struct check *check)
{
    const struct zone *zone = zone_files_zone(check->context->zones, check->definition.zone);
    if (!zone && !due_needs_zone(&check->definition))
        return zone_utc();
    if (!zone)
        check_deny(check, REASON_ZONE_NOT_LOADED, check->definition.zone);
    return zone;
}

bool check_is_placed_elsewhere(const struct check *check, int outcome)
{
    const enum reason_code code = outcome == CHECK_DENIED ? reason_code(check->reason.packed) : REASON_NONE;
    return code == REASON_SELECTOR_MISMATCH || code == REASON_WRONG_NODE || code == REASON_NODE_EXCLUDED;
}

void check_use_own_series(struct check *check)
{
    uint64_t cause;
    memcpy(&cause, check->start->cause_record.b, sizeof cause);
    check->key.series = (check->key.series ^ cause) | 1;
}

bool check_has_other_cause(const struct check *check)
{
    enum frame_cause cause = check->start->cause;
    return cause == FRAME_MANUAL || cause == FRAME_EVENT || cause == FRAME_UPSTREAM || cause == FRAME_BOOT ||
           cause == FRAME_MEMBER || cause == FRAME_FILE || !hash_is_zero(&check->start->cause_record);
}
