#include "node/ledger/rollout_plan.h"

#include "proto/record/spread_settings.h"

#include <stdlib.h>
#include <string.h>

enum plan_standing plan_standing_of(enum rollout_phase phase, bool is_offline)
{
    if (phase >= ROLLOUT_FAILED)
        return phase == ROLLOUT_FAILED ? PLAN_FAILED : PLAN_PASSED;
    if (phase >= ROLLOUT_ADMITTED)
        return is_offline ? PLAN_SILENT : PLAN_ON_TRIAL;
    static const enum plan_standing BEFORE_TURN[] = {[ROLLOUT_UNKNOWN] = PLAN_EXPECTED,
                                                     [ROLLOUT_HOLDING] = PLAN_HOLDING,
                                                     [ROLLOUT_BLOCKED] = PLAN_BLOCKED,
                                                     [ROLLOUT_PREPARING] = PLAN_EXPECTED,
                                                     [ROLLOUT_READY] = PLAN_READY};
    return is_offline ? PLAN_ABSENT : BEFORE_TURN[phase];
}

void plan_add(struct plan *plan, enum plan_standing standing, const struct node_id *node)
{
    plan->node_count++;
    plan->counts[standing]++;
    if (node)
        plan->examples[standing] = *node;
}

static uint32_t count_passed(const struct plan *plan)
{
    return plan->counts[PLAN_PASSED] + plan->doubted_count;
}

// Returns true if the rollout would go on after `more_count` further failures. No canary may fail.
static bool can_spare(const struct plan *plan, uint32_t more_count)
{
    const uint32_t limit = count_passed(plan) < plan->stages->canary_count
                               ? 0
                               : plan->node_count * plan->stages->failed_percent / 100;
    return plan->counts[PLAN_FAILED] + more_count <= limit;
}

// Until a node has passed, silence opens no stage, or else a partition could widen the first one.
static bool can_spare_silent(const struct plan *plan)
{
    if (plan->has_silent_canary || (plan->counts[PLAN_SILENT] && !count_passed(plan)))
        return false;
    return can_spare(plan, plan->counts[PLAN_SILENT] + plan->counts[PLAN_LOST]);
}

static enum plan_step find_step(const struct plan *plan)
{
    const uint32_t *counts = plan->counts;
    if (!can_spare(plan, 0))
        return PLAN_STOP;
    if (!can_spare_silent(plan))
        return counts[PLAN_SILENT] ? PLAN_AWAIT_SILENT : PLAN_STOP_FOR_LOST;
    if (counts[PLAN_ON_TRIAL])
        return PLAN_AWAIT_TRIALS;
    if (counts[PLAN_READY])
        return PLAN_NEXT_STAGE;
    if (counts[PLAN_EXPECTED])
        return PLAN_AWAIT_READY;
    // After a success, the next edit would take the version that blocked nodes still need from them.
    if (!can_spare(plan, counts[PLAN_SILENT] + counts[PLAN_LOST] + counts[PLAN_BLOCKED]))
        return PLAN_AWAIT_OPERATOR;
    return count_passed(plan) ? PLAN_DONE : PLAN_NONE_PASSED;
}

uint32_t plan_stage_size(const struct spread *stages, uint32_t node_count)
{
    return MAX_OF(stages->batch_count ? stages->batch_count : node_count * stages->batch_percent / 100, 1U);
}

struct plan_decision plan_decide(const struct plan *plan)
{
    const struct spread *stages = plan->stages;
    const uint32_t *counts = plan->counts, silent_count = counts[PLAN_SILENT] + counts[PLAN_LOST];
    struct plan_decision decision = {.step = find_step(plan),
                                     .ended_count = counts[PLAN_PASSED] + counts[PLAN_FAILED]};
    decision.begun_count = decision.ended_count + silent_count + counts[PLAN_ON_TRIAL];
    if (can_spare_silent(plan))
        decision.ended_count += silent_count;
    if (counts[PLAN_PASSED] < stages->canary_count) {
        decision.stage_size = stages->canary_count - counts[PLAN_PASSED];
        decision.stage_end = stages->canary_count;
        return decision;
    }
    decision.stage_size = plan_stage_size(stages, plan->node_count);
    decision.stage_end = decision.ended_count + decision.stage_size -
                         (decision.ended_count - stages->canary_count) % decision.stage_size;
    return decision;
}

static int by_turn(const void *left, const void *right)
{
    const struct plan_turn *a = left, *b = right;
    if (a->is_offline != b->is_offline)
        return a->is_offline - b->is_offline;
    if ((a->attempt > 1) != (b->attempt > 1))
        return (b->attempt > 1) - (a->attempt > 1);
    if (a->may_sleep != b->may_sleep)
        return a->may_sleep - b->may_sleep;
    const int order = strcmp(a->name, b->name);
    return order ? order : memcmp(&a->target, &b->target, sizeof a->target);
}

void plan_sort(struct plan_turn *turns, size_t count)
{
    if (count)
        qsort(turns, count, sizeof *turns, by_turn);
}
