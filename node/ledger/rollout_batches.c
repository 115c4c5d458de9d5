#include "node/ledger/rollout_batches.h"

#include "node/ledger/run_outcome.h"
#include "proto/base/sorted_array.h"
#include "proto/record/definition.h"

static int64_t last_claimed_ms(const struct attempts_row *task)
{
    int64_t claimed_ms = 0;
    for (size_t i = 0; i < task->attempt_count; i++)
        claimed_ms = MAX_OF(claimed_ms, task->attempts[i].claimed_ms);
    return claimed_ms;
}

// Returns the rollout's last result that counts, or NULL.
static const struct attempt *last_result(const struct attempts_row *parent, int64_t resumed_ms,
                                         bool only_stops)
{
    for (size_t i = parent->attempt_count; i-- > 0;) {
        const struct attempt *attempt = &parent->attempts[i];
        if (attempt->status == LEDGER_OPEN || (only_stops && attempt->awaited_total))
            continue;
        if (!attempt->awaits_silent || attempt->ended_ms < resumed_ms)
            return attempt;
    }
    return NULL;
}

const struct attempt *rollout_last_stop(const struct attempts_row *parent)
{
    return last_result(parent, INT64_MAX, true);
}

// Returns true if the task was last assigned to a node before the rollout was last stopped. Both times were
// recorded by whichever node owned the job at that moment.
static bool is_before_stop(const struct attempts_row *parent, const struct attempts_row *task,
                           int64_t resumed_ms)
{
    const struct attempt *stop = last_result(parent, resumed_ms, true);
    return stop && last_claimed_ms(task) <= stop->ended_ms;
}

bool rollout_must_repeat(const struct definition *definition, const struct attempts_row *parent,
                         const struct attempts_row *task, int64_t resumed_ms)
{
    return run_task_has_failed(run_task_of_attempts(definition, task).status) && task->skip == LEDGER_OPEN &&
           is_before_stop(parent, task, resumed_ms) && attempts_last_attempt(task) < LIMIT_ATTEMPT_MAX;
}

static bool has_reported_loss(const struct attempts_row *task)
{
    const struct attempt *ended = attempts_last_ended(task);
    return ended && ended->status == LEDGER_LOST && ended->loss != ATTEMPTS_LOSS_NONE;
}

struct rollout rollout_of(const struct attempt_table *table, const struct definition *definition,
                          const struct attempts_row *parent, int64_t resumed_ms)
{
    struct rollout rollout = {0};
    for (const struct attempts_row *task = NULL; (task = attempts_next_task(table, &parent->key, task));) {
        int64_t claimed_ms = last_claimed_ms(task);
        if (claimed_ms && (!rollout.started_ms || claimed_ms < rollout.started_ms))
            rollout.started_ms = claimed_ms;
        rollout.claimed_ms = MAX_OF(rollout.claimed_ms, claimed_ms);
        const struct run_task state = run_task_of_attempts(definition, task);
        bool has_failed = run_task_has_failed(state.status);
        run_outcome_add(&rollout.tasks, state);
        if (is_before_stop(parent, task, resumed_ms) || (state.status != LEDGER_OK && !has_failed))
            continue;
        if (state.status == LEDGER_LOST && !has_reported_loss(task)) {
            rollout.lost_count++;
            rollout.lost = task->key.target;
        } else {
            rollout.fresh_count += has_failed;
        }
        rollout.ended_ms = MAX_OF(rollout.ended_ms, task->settled_ms);
    }
    return rollout;
}

bool rollout_may_change(const struct rollout *rollout)
{
    return !rollout->tasks.ok_count && !rollout->tasks.open_count;
}

uint32_t rollout_node_count(const struct attempts_row *parent, const struct rollout *rollout)
{
    const uint32_t awaited_count =
        rollout_awaits_nodes(parent) ? attempts_last_ended(parent)->awaited_total : 0;
    for (size_t i = rollout->tasks.ok_count ? parent->attempt_count : 0; i-- > 0;)
        if (parent->attempts[i].node_count)
            return MAX_OF(awaited_count, (uint32_t)parent->attempts[i].node_count);
    return awaited_count;
}

bool rollout_is_stopped(const struct attempts_row *parent, int64_t resumed_ms)
{
    const struct attempt *stop = attempts_last_ended(parent);
    return stop && !stop->awaited_total && resumed_ms <= stop->ended_ms;
}

bool rollout_awaits_nodes(const struct attempts_row *parent)
{
    const struct attempt *ended = attempts_last_ended(parent);
    return ended && ended->awaited_total;
}

bool rollout_is_idle(const struct attempts_row *parent, int64_t resumed_ms)
{
    return rollout_is_stopped(parent, resumed_ms) || rollout_awaits_nodes(parent);
}

bool rollout_is_watched(const struct attempts_row *parent, const struct attempts_row *task,
                        int64_t resumed_ms)
{
    const struct attempt *ended = last_result(parent, resumed_ms, false);
    return run_status_so_far(task) == LEDGER_OK && (!ended || last_claimed_ms(task) > ended->ended_ms);
}

int64_t rollout_canaries_ms(const struct attempt_table *table, const struct attempts_row *parent,
                            uint32_t canary_count)
{
    AUTO_FREE int64_t *first_ms = NULL;
    size_t count = 0, capacity = 0, at;
    if (!canary_count)
        return INT64_MIN;
    for (const struct attempts_row *task = NULL; (task = attempts_next_task(table, &parent->key, task));) {
        const int64_t claimed_ms = last_claimed_ms(task);
        if (run_status_so_far(task) != LEDGER_OK)
            continue;
        (void)sorted_find(SORTED(first_ms, count, sorted_by_int64), &claimed_ms, &at);
        *SORTED_INSERT(first_ms, count, capacity, at) = claimed_ms;
        count = MIN_OF(count, (size_t)canary_count);
    }
    return count ? first_ms[count - 1] : INT64_MAX;
}

bool rollout_is_canary(const struct attempts_row *task, int64_t canaries_ms)
{
    return last_claimed_ms(task) <= canaries_ms;
}

bool rollout_awaits_others(const struct attempt_table *table, const struct definition *definition,
                           const struct attempts_key *key)
{
    const struct attempts_key parent = attempts_parent_of(key);
    const struct attempts_row *own = run_target_of(&key->target) == RUN_ONE_NODE ? attempts_find(table, key)
                                                                                 : NULL,
                              *task = own;
    if (!own)
        return false;
    do { // once round the tasks; NULL leads to the first
        if (task && run_task_of_attempts(definition, task).status == LEDGER_OPEN)
            return task != own;
    } while ((task = attempts_next_task(table, &parent, task)) != own);
    return false;
}

size_t rollout_count_tasks(const struct attempt_table *table)
{
    size_t count = 0;
    for (size_t i = 0; i < table->count; i++)
        if (attempts_find_fanout(&table->items[i]))
            for (const struct attempts_row *task = NULL;
                 (task = attempts_next_task(table, &table->items[i].key, task));)
                count++;
    return count;
}
