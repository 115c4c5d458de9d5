// check_accepted.c - what follows from a start that has passed all rules; declared in start_check.h.
#include "node/runner/authorize/start_check.h"

enum {
    // Neither a reboot nor a failover is this fast, so the next due time supersedes a forgotten start.
    FREQUENT_PERIOD_MS = 2000,
};

void check_charge(const struct check *check, struct rate_limit *limit)
{
    const struct frame_start *start = check->start;
    if (check_is_manual(check))
        return;
    const struct definition_trigger *trigger = trigger_by_number(&check->definition, start->trigger);
    struct rate_limit_interval started = {.job = check->job_hash,
                                          .trigger = check_bucket(check),
                                          .last = check->key,
                                          .period_ns = check_period_ns(trigger),
                                          .started_ns = check->context->boottime_ns};
    if (trigger->kind != DEFINITION_EVERY || (!trigger->from_end && !check->costs_period))
        return;
    const struct rate_limit_interval *last = rate_limit_find_interval(limit, &started.job, started.trigger);
    started.paid_ns = last ? last->paid_ns : 0;
    if (check->costs_period)
        started.paid_ns = check_period_ns(trigger) / check_task_count(check) + check_paid_ns(check, trigger);
    rate_limit_record_interval(limit, &started);
}

bool check_may_skip_sync(const struct check *check)
{
    const struct definition *definition = &check->definition;
    if (!hash_is_zero(&check->start->cause_record) || check->start->attempt > 1 || definition->finally ||
        definition->guarantee == DEFINITION_AT_MOST_ONCE ||
        definition->on_lost == DEFINITION_ON_LOST_REPORT || definition->catch_up == DEFINITION_CATCH_UP_ALL ||
        definition->busy == DEFINITION_BUSY_ALLOW ||
        trigger_by_number(definition, check->start->trigger)->kind == DEFINITION_NONE)
        return false;
    const struct definition_trigger *trigger = trigger_by_number(definition, check->start->trigger);
    if (trigger->kind != DEFINITION_EVERY || trigger->period_ms > FREQUENT_PERIOD_MS)
        return false;
    struct ledger_occurrence previous = check->occurrence;
    previous.due_ms -= (int64_t)trigger->period_ms;
    const struct replay_guard_key key = replay_guard_key_of(&previous);
    return replay_guard_count_own(check->context->replay_guard, &key);
}
