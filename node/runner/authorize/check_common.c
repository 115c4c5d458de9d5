// check_common.c - helpers shared by the authorization rules; declared in start_check.h.
#include <string.h>

#include "node/calendar/due_times.h"
#include "node/ledger/retry_backoff.h"
#include "node/runner/authorize/start_check.h"
#include "proto/base/text.h"
#include "proto/record/transient_job.h"

enum {
    GROWTH_ONE = 1000,
    // Causes may start in any order, so even a small disk remembers more of them than a backfill has.
    RESERVED_CAUSE_COUNT = 1024,
};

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

struct share_owner check_share_owner(const struct check *check)
{
    return share_owner_of_key(&check->context->verified->authority, &check->entry->signer);
}

bool check_is_manual(const struct check *check)
{
    return check->start->trigger == FRAME_TRIGGER_MANUAL;
}

bool check_is_backfill(const struct check *check)
{
    return check->start->cause == FRAME_BACKFILL;
}

bool check_has_event_data(const struct check *check)
{
    if (check->event || check_event_data(check).size)
        return true;
    for (size_t i = 0; check->request && i < check->request->request.context_count; i++)
        if (text_starts_with(check->request->request.context[i], "KATYDID_EVENT="))
            return true;
    return false;
}

struct bytes check_event_data(const struct check *check)
{
    if (check->line.size)
        return buffer_view(&check->line);
    if (check->payload.size)
        return check->payload;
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

int check_policies(struct check *check)
{
    for (size_t i = 0; i < COUNT_OF(check->context->policies); i++)
        if (!policy_allows(check->context->policies[i], &check->definition, &check->reason))
            return CHECK_DENIED;
    return 0;
}

int64_t check_wall_ms(const struct check *check)
{
    return check->context->wall_ms + check->start->clock_offset_ms;
}

// Returns the longest time that the earlier attempts and their retry delays can have taken.
static int64_t earlier_attempts_ms(const struct check *check)
{
    const struct definition *definition = &check->definition;
    int64_t limit_ms =
        definition_time_limit_ms(definition) + (int64_t)definition_finally_limit_ms(definition);
    int64_t grace_ms = definition->grace_ms ? (int64_t)definition->grace_ms : DEFINITION_GRACE_MS_DEFAULT;
    int64_t delay_ms = (int64_t)definition->retry_delay_ms, sum_ms = 0;
    const unsigned last = MIN_OF((unsigned)check->start->attempt, retry_attempts_allowed(definition));
    for (unsigned attempt = 1; attempt < last && sum_ms < REPLAY_GUARD_AGE_MS; attempt++) {
        sum_ms += MIN_OF(limit_ms, DAY_MS * 8) + MIN_OF(grace_ms, DAY_MS) + MIN_OF(delay_ms, DAY_MS * 8) +
                  MIN_OF((int64_t)definition->retry_jitter_ms, DAY_MS);
        if (definition->retry_is_linear)
            delay_ms += (int64_t)definition->retry_delay_ms;
        if (definition->retry_growth_milli > GROWTH_ONE && delay_ms < DAY_MS * 8)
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
    return (waited ? DAY_MS : 0) + earlier_attempts_ms(check);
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

static uint64_t pool_of(const struct check *check, const char *source, unsigned trigger_kind)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-seen-pool");
    hasher_add_text(&hasher, check->definition.namespace_name);
    hasher_add_text(&hasher, source);
    hasher_add_u64(&hasher, trigger_kind);
    const struct hash hash = hasher_finish(&hasher);
    return bytes_load(hash.b, sizeof(uint64_t)) | 1;
}

// Makes a backfill a series of its own, because its due times may lie below the trigger's watermark.
static void complete_backfill_key(struct check *check)
{
    uint64_t cause;
    memcpy(&cause, check->start->cause_record.b, sizeof cause);
    check->key.series = (check->key.series ^ cause) | 1;
    check->key.pool = pool_of(check, "backfill", 0);
    check->key.dating = REPLAY_GUARD_BY_CAUSE;
}

static size_t rate_part_of(const struct check *check, size_t starts_per_hour)
{
    const uint32_t parts = definition_rate_parts(&check->definition);
    return (starts_per_hour + parts - 1) / parts;
}

bool check_is_within_rate(const struct check *check, size_t starts_per_hour)
{
    const struct replay_guard *guard = check->context->replay_guard;
    const int64_t since_ms = check->context->wall_ms - HOUR_MS / definition_rate_parts(&check->definition);
    return replay_guard_attempt(guard, &check->key) || replay_guard_count_own(guard, &check->key) ||
           replay_guard_count_since(guard, &check->key, since_ms) < rate_part_of(check, starts_per_hour);
}

static void complete_trigger_key(struct check *check, const struct definition_trigger *trigger)
{
    const struct definition *definition = &check->definition;
    struct replay_guard_key *key = &check->key;
    // The journals of 1.1 have these two kinds in one pool.
    key->pool =
        pool_of(check, "trigger", trigger->kind == DEFINITION_ENSURE ? DEFINITION_BOOT : trigger->kind);
    key->due_ms = key->due_ms ? key->due_ms : check->event_ms;
    // The hourly limit is enforced by counting entries.
    key->reserved_count =
        (uint16_t)MAX_OF((size_t)key->reserved_count, rate_part_of(check, check->starts_per_hour));
    key->expires_ms +=
        (trigger->kind == DEFINITION_AFTER ? definition_upstream_window_ms(definition)
                                           : definition_catch_up_ms(definition, INT64_MAX)) +
        (int64_t)(definition->jitter_ms + definition->catch_up_spread_ms + trigger->expires_ms);
    switch (trigger->kind) {
    case DEFINITION_ENSURE:
    case DEFINITION_BOOT:
        key->expires_ms = INT64_MAX; // a boot remains a valid cause for as long as the node is up
        key->dating = REPLAY_GUARD_BY_START;
        break;
    case DEFINITION_ALERT:
    case DEFINITION_MEMBER:
        key->dating = REPLAY_GUARD_BY_START;
        break;
    case DEFINITION_AFTER:
    case DEFINITION_EVENT:
    case DEFINITION_FILE:
    case DEFINITION_STREAM:
        key->dating = REPLAY_GUARD_BY_CAUSE;
        break;
    default:
        key->dating = REPLAY_GUARD_BY_SCHEDULE;
    }
}

// Keys a delivery by its position. Each attempt number of a sender's series has its own watermark, which is
// thus a range of positions that thousands of later runs do not move past a retry.
static void complete_delivery_key(struct check *check)
{
    const struct event_position *position = &check->event->event.position;
    struct replay_guard_key *key = &check->key;
    struct hasher hasher;
    hasher_start(&hasher, "katydid-seen-delivery");
    hasher_add(&hasher, &check->job_hash, sizeof check->job_hash);
    hasher_add(&hasher, &check->event->signer, sizeof check->event->signer);
    const struct hash sender = hasher_finish(&hasher);
    key->pool = bytes_load(sender.b, sizeof key->pool) | 1;
    key->source = (uint64_t)(check->start->attempt - 1U) << 16 | (MAX_OF(check->start->task.number, 1) - 1U);
    const uint64_t parts[] = {key->pool, key->source, position->series, position->offset};
    const struct hash series = hash_tagged("katydid-seen-series", bytes_of(parts, 3 * sizeof *parts)),
                      own = hash_tagged("katydid-seen-position", bytes_of(parts, sizeof parts));
    key->series = bytes_load(series.b, sizeof key->series) | 1;
    memcpy(key->occurrence, own.b, sizeof key->occurrence);
    key->due_ms = (int64_t)position->offset;
    key->is_rated_by_pool = true;
}

void check_complete_key(struct check *check)
{
    struct replay_guard_key *key = &check->key;
    key->expires_ms = MAX_OF(check->context->wall_ms, key->due_ms) + REPLAY_GUARD_LIFETIME_MS;
    if (check_is_manual(check)) {
        key->pool = pool_of(check, "request", 0);
        key->due_ms = check->request->request.not_before_ms;
    } else if (check_is_backfill(check)) {
        complete_backfill_key(check);
    } else {
        complete_trigger_key(check, trigger_by_number(&check->definition, check->start->trigger));
    }
    if (check->event && check->event->event.position.series)
        complete_delivery_key(check);
    if (key->dating == REPLAY_GUARD_BY_CAUSE)
        key->reserved_count = MAX_OF(key->reserved_count, (uint16_t)RESERVED_CAUSE_COUNT);
    if (transient_is_job(check->definition.name))
        key->expires_ms = transient_expires_ms(check->definition.name);
}

bool check_has_other_cause(const struct check *check)
{
    enum frame_cause cause = check->start->cause;
    return cause == FRAME_MANUAL || cause == FRAME_EVENT || cause == FRAME_UPSTREAM || cause == FRAME_BOOT ||
           cause == FRAME_MEMBER || cause == FRAME_FILE || !hash_is_zero(&check->start->cause_record);
}
