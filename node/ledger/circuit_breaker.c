#include "node/ledger/circuit_breaker.h"

#include "node/ledger/retry.h"
#include "proto/record/definition.h"
#include "proto/reason/reason.h"
#include "proto/base/sorted.h"

#include <stdlib.h>
#include <string.h>

void streak_free(struct streak *streak)
{
    if (streak)
        free(streak->failures);
    free(streak);
}

static void add_failure(struct streak *streak, const struct known_key *key, int64_t at_ms)
{
    for (size_t i = streak->count; i-- > 0;) {
        if (known_key_compare(&streak->failures[i].key, key) != 0)
            continue;
        at_ms = MAX_OF(at_ms, streak->failures[i].at_ms);
        SORTED_REMOVE(streak->failures, streak->count, i);
    }
    size_t at = streak->count;
    while (at > 0 && streak->failures[at - 1].at_ms > at_ms)
        at--;
    struct streak_failure *added = SORTED_INSERT(streak->failures, streak->count, streak->capacity, at);
    *added = (struct streak_failure){*key, at_ms};
    if (streak->count > STREAK_COUNT_MAX)
        SORTED_REMOVE(streak->failures, streak->count, 0);
}

void streak_result(struct streak *streak, const struct ledger_result *result)
{
    const struct known_key key = known_key_of(&result->occurrence, result->occurrence.due_ms);
    int64_t at_ms = ledger_result_started_ms(result, MAX_OF(result->count, 1u) - 1);
    if (result->status == LEDGER_OK)
        streak->cleared_ms = MAX_OF(streak->cleared_ms, at_ms);
    else if (ledger_status_is(result->status, LEDGER_IS_COMMAND_FAILURE))
        add_failure(streak, &key, at_ms ? at_ms : result->ended_ms);
}

void streak_verdict(struct streak *streak, const struct ledger_verdict *verdict)
{
    if (verdict->status != LEDGER_SKIPPED || reason_code(verdict->reason) != REASON_SELF_PAUSED)
        return;
    int64_t run_ms = reason_number(verdict->reason, "run");
    if (run_ms <= LIMIT_WALL_MS_MAX)
        streak->recorded_ms = MAX_OF(streak->recorded_ms, run_ms);
}

void streak_correct(struct streak *streak, int64_t until_ms)
{
    while (streak->count && streak->failures[streak->count - 1].at_ms > until_ms)
        streak->count--;
    if (streak->recorded_ms > until_ms)
        streak->recorded_ms = 0;
    if (streak->cleared_ms > until_ms) { // the failures that this success cleared must not count again
        streak->cleared_ms = 0;
        streak->count = 0;
    }
}

// Returns true if the occurrence's failure is final. An evicted occurrence (`due` is NULL) counts as final.
static bool has_failed(const struct definition *definition, const struct known_due *due)
{
    struct retry retry;
    return !due || (due->status != LEDGER_OK && !retry_find(definition, due, &retry));
}

int64_t streak_paused_ms(const struct streak *streak, const struct definition *definition,
                         const struct known *known)
{
    int64_t after_ms = MAX_OF(streak->since_ms, streak->cleared_ms);
    uint32_t count = 0;
    if (streak->recorded_ms > streak->since_ms)
        return streak->recorded_ms;
    for (size_t i = 0; i < streak->count; i++) {
        const struct streak_failure *failure = &streak->failures[i];
        if (failure->at_ms > after_ms && has_failed(definition, known_find(known, &failure->key)) &&
            ++count == definition->pause_after)
            return failure->at_ms;
    }
    return 0;
}
