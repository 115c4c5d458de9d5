#include "node/core/ledger/rollout.h"

#include "node/core/ledger/retry.h"
#include "proto/definition.h"

static bool is_open(const struct definition *definition, const struct known_due *part)
{
    struct retry retry;
    return part->status == LEDGER_OPEN || retry_find(definition, part, &retry);
}

static bool has_failed(const struct known_due *part)
{
    return ledger_status_is(part->status, LEDGER_IS_FAILURE) || part->status == LEDGER_DENIED;
}

static int64_t last_claimed_ms(const struct known_due *part)
{
    int64_t claimed_ms = 0;
    for (size_t i = 0; i < part->attempt_count; i++)
        claimed_ms = MAX_OF(claimed_ms, part->attempts[i].claimed_ms);
    return claimed_ms;
}

// Times of claims and of stops are those of owners; an executor's clock does not enter.
static bool is_before_stop(const struct known_due *whole, const struct known_due *part)
{
    const struct known_attempt *stop = known_last_ended(whole);
    return stop && last_claimed_ms(part) <= stop->ended_ms;
}

bool rollout_is_to_repeat(const struct definition *definition, const struct known_due *whole,
                          const struct known_due *part)
{
    return has_failed(part) && part->verdict == LEDGER_OPEN && is_before_stop(whole, part) &&
           !is_open(definition, part) && known_last_attempt(part) < LIMIT_ATTEMPT_MAX;
}

static void count_end(struct rollout *rollout, const struct known_due *whole, const struct known_due *part)
{
    bool is_fresh = !is_before_stop(whole, part);
    if (part->status != LEDGER_OK && !has_failed(part)) {
        rollout->unrun_count++;
        rollout->unrun = MAX_OF(rollout->unrun, part->status);
        return;
    }
    rollout->ok_count += part->status == LEDGER_OK;
    rollout->failed_count += has_failed(part);
    rollout->fresh_count += has_failed(part) && is_fresh;
    if (is_fresh)
        rollout->ended_ms = MAX_OF(rollout->ended_ms, part->settled_ms);
}

struct rollout rollout_of(const struct known *known, const struct definition *definition,
                          const struct known_due *whole)
{
    struct rollout rollout = {0};
    for (const struct known_due *part = NULL; (part = known_next_part(known, &whole->key, part));) {
        int64_t claimed_ms = last_claimed_ms(part);
        if (claimed_ms && (!rollout.begun_ms || claimed_ms < rollout.begun_ms))
            rollout.begun_ms = claimed_ms;
        rollout.claimed_ms = MAX_OF(rollout.claimed_ms, claimed_ms);
        if (is_open(definition, part))
            rollout.open_count++;
        else
            count_end(&rollout, whole, part);
    }
    return rollout;
}

bool rollout_is_stopped(const struct known_due *whole, int64_t resumed_ms)
{
    const struct known_attempt *stop = known_last_ended(whole);
    return stop && resumed_ms <= stop->ended_ms;
}

bool rollout_must_stop(const struct rollout *rollout, const struct parts *parts, uint32_t count)
{
    uint32_t allowed_count =
        rollout->ok_count < parts->canary_count ? 0 : count * parts->failed_percent / 100;
    return rollout->fresh_count > allowed_count;
}

uint32_t rollout_batch_count(const struct rollout *rollout, const struct parts *parts, uint32_t count)
{
    if (rollout->ok_count < parts->canary_count)
        return parts->canary_count - rollout->ok_count;
    return MAX_OF(parts->batch_count ? parts->batch_count : count * parts->batch_percent / 100, 1U);
}
