#include "node/ledger/retry_backoff.h"

#include "node/ledger/attempt_table.h"
#include "node/ledger/occurrence_id.h"
#include "proto/base/time_units.h"
#include "proto/record/definition.h"

enum { RETRY_RERUN_COUNT_MAX = 2 }; // reruns of lost attempts, in addition to the configured retries

uint32_t retry_attempts_max(const struct definition *definition)
{
    return 1 + definition->retry_times + RETRY_RERUN_COUNT_MAX;
}

uint32_t retry_attempts_allowed(const struct definition *definition)
{
    return definition->fanout.kind == SPREAD_ROLLING ? LIMIT_ATTEMPT_MAX : retry_attempts_max(definition);
}

uint32_t retry_counted(uint32_t attempt, uint32_t waived_count)
{
    return attempt - MIN_OF(waived_count, attempt);
}

int64_t retry_delay_ms(const struct definition *definition, uint32_t attempt, enum ledger_status status)
{
    double delay = (double)definition->retry_delay_ms;
    if (status == LEDGER_LOST)
        return 0;
    if (definition->retry_is_linear)
        delay *= attempt;
    for (uint32_t i = 1; i < attempt; i++)
        delay = delay * (definition->retry_growth_milli ? definition->retry_growth_milli : 1000) / 1000;
    return (int64_t)MIN_OF(delay, (double)DAY_MS);
}

static uint64_t jitter_ms(const struct definition *definition, const struct attempts_key *key,
                          uint32_t attempt)
{
    char job[NAME_JOB_SIZE];
    struct hasher hasher;
    uint64_t number = 0;
    name_join_job(definition->namespace_name, definition->name, job);
    const struct ledger_occurrence occurrence = attempts_occurrence(job, definition->incarnation, key);
    const struct occurrence_id id = occurrence_id_of(&occurrence);
    hasher_start(&hasher, "katydid-retry-1");
    hasher_add(&hasher, &id.hash, sizeof id.hash);
    hasher_add_u64(&hasher, attempt);
    const struct hash hash = hasher_finish(&hasher);
    for (size_t i = 0; i < sizeof number; i++)
        number = number << 8 | hash.b[i];
    return number % (definition->retry_jitter_ms + 1);
}

int64_t retry_wait_ms(const struct definition *definition, const struct attempts_key *key, uint32_t attempt,
                      enum ledger_status status)
{
    int64_t wait_ms = retry_delay_ms(definition, attempt, status);
    if (definition->retry_jitter_ms && status != LEDGER_LOST)
        wait_ms += (int64_t)jitter_ms(definition, key, attempt);
    return MIN_OF(wait_ms, DAY_MS);
}
