#include "node/ledger/circuit_breaker.h"

#include "node/ledger/run_outcome.h"
#include "proto/base/sorted_array.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"

#include <stdlib.h>

void breaker_free(struct breaker *breaker)
{
    if (breaker)
        free(breaker->failures);
    free(breaker);
}

static void add_failure(struct breaker *breaker, const struct attempts_key *key, int64_t at_ms)
{
    for (size_t i = breaker->count; i-- > 0;) {
        if (attempts_key_compare(&breaker->failures[i].key, key) != 0)
            continue;
        at_ms = MAX_OF(at_ms, breaker->failures[i].at_ms);
        SORTED_REMOVE(breaker->failures, breaker->count, i);
    }
    size_t at = breaker->count;
    while (at > 0 && breaker->failures[at - 1].at_ms > at_ms)
        at--;
    struct breaker_failure *added = SORTED_INSERT(breaker->failures, breaker->count, breaker->capacity, at);
    *added = (struct breaker_failure){*key, at_ms};
    if (breaker->count > BREAKER_COUNT_MAX)
        SORTED_REMOVE(breaker->failures, breaker->count, 0);
}

void breaker_result(struct breaker *breaker, const struct ledger_result *result)
{
    const struct attempts_key key = attempts_key_of(&result->occurrence, result->occurrence.due_ms);
    int64_t at_ms = ledger_result_started_ms(result, MAX_OF(result->count, 1u) - 1);
    if (result->status == LEDGER_OK)
        breaker->cleared_ms = MAX_OF(breaker->cleared_ms, at_ms);
    else if (ledger_status_is(result->status, LEDGER_IS_COMMAND_FAILURE))
        add_failure(breaker, &key, at_ms ? at_ms : result->ended_ms);
}

void breaker_skip(struct breaker *breaker, const struct ledger_skip *skip)
{
    if (skip->status != LEDGER_SKIPPED || reason_code(skip->reason) != REASON_SELF_PAUSED)
        return;
    int64_t run_ms = reason_number(skip->reason, "run");
    if (run_ms <= LIMIT_WALL_MS_MAX)
        breaker->recorded_ms = MAX_OF(breaker->recorded_ms, run_ms);
}

void breaker_correct(struct breaker *breaker, int64_t until_ms)
{
    while (breaker->count && breaker->failures[breaker->count - 1].at_ms > until_ms)
        breaker->count--;
    if (breaker->recorded_ms > until_ms)
        breaker->recorded_ms = 0;
    // The last success is dated in the future. Forget it, and also the failures, which it may have cleared.
    if (breaker->cleared_ms > until_ms) {
        breaker->cleared_ms = 0;
        breaker->count = 0;
    }
}

// Returns true if the occurrence's failure is final. An evicted occurrence (`due` is NULL) counts as final.
static bool has_failed(const struct definition *definition, const struct attempts_row *due)
{
    return !due ||
           (run_status_so_far(due) != LEDGER_OK && !run_task_of_attempts(definition, due).is_retrying);
}

int64_t breaker_paused_ms(const struct breaker *breaker, const struct definition *definition,
                          const struct attempt_table *table)
{
    int64_t after_ms = MAX_OF(breaker->since_ms, breaker->cleared_ms);
    uint32_t count = 0;
    if (breaker->recorded_ms > breaker->since_ms)
        return breaker->recorded_ms;
    for (size_t i = 0; i < breaker->count; i++) {
        const struct breaker_failure *failure = &breaker->failures[i];
        if (failure->at_ms > after_ms && has_failed(definition, attempts_find(table, &failure->key)) &&
            ++count == definition->pause_after)
            return failure->at_ms;
    }
    return 0;
}
