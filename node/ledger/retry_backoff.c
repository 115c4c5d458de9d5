#include "node/ledger/retry_backoff.h"

#include "crdt/hlc_stamp.h"
#include "node/ledger/attempts_and_outcomes.h"
#include "node/ledger/occurrence_id.h"
#include "proto/base/time_units.h"
#include "proto/record/definition.h"

#include <string.h>

enum { RETRY_RERUN_COUNT_MAX = 2 }; // reruns of lost attempts, in addition to the configured retries

uint32_t retry_attempts_max(const struct definition *definition)
{
    return 1 + definition->retry_times + RETRY_RERUN_COUNT_MAX;
}

bool retry_applies(const struct definition *definition, const struct node_id *target)
{
    return !node_id_is_zero(target) ||
           !(definition->fanout.kind || definition->spread == DEFINITION_SPREAD_ALL);
}

bool retry_is_wanted(const struct definition *definition, uint32_t attempt, enum ledger_status status,
                     int64_t ended_ms)
{
    if (definition->retry_since && ended_ms < stamp_wall_ms(definition->retry_since))
        return false;
    if (definition_is_service(definition)) // its next start is a new run
        return false;
    if (status == LEDGER_LOST)
        return definition->on_lost == DEFINITION_ON_LOST_RERUN &&
               definition->guarantee != DEFINITION_AT_MOST_ONCE && attempt < retry_attempts_max(definition);
    // Retry a run of an alert job that one node's runner refused to start, because another node's runner may
    // allow it.
    bool is_denied_alert = status == LEDGER_DENIED && definition->retry_on == DEFINITION_RETRY_ON_OTHER &&
                           strcmp(definition->namespace_name, DEFINITION_CHANNELS) == 0;
    return (ledger_status_is(status, LEDGER_IS_COMMAND_FAILURE) || is_denied_alert) &&
           attempt < 1 + definition->retry_times;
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

// Finds a retry that is already assigned to a node but whose preceding attempt is no longer in memory. The
// time of the assignment stands in for the end time of that attempt. Its outcome cannot have been `lost`,
// because lost attempts stay in memory.
static bool find_orphan_retry(const struct definition *definition, const struct attempts_row *due,
                              struct retry *ret)
{
    const struct attempt *open = attempts_open_above(due, 1);
    int64_t claimed_ms = INT64_MAX;
    if (!open)
        return false;
    for (size_t i = 0; i < due->attempt_count; i++) {
        if (due->attempts[i].number < open->number)
            return false;
        if (due->attempts[i].number == open->number)
            claimed_ms = MIN_OF(claimed_ms, due->attempts[i].claimed_ms);
    }
    *ret = (struct retry){.attempt = open->number,
                          .open = open,
                          .since_ms = claimed_ms,
                          .start_ms = claimed_ms +
                                      retry_wait_ms(definition, &due->key, open->number - 1, LEDGER_FAILED)};
    return true;
}

bool retry_find(const struct definition *definition, const struct attempts_row *due, struct retry *ret)
{
    const struct attempt *ended = attempts_last_ended(due);
    if (due->skip != LEDGER_OPEN || due->status == LEDGER_OK)
        return false;
    if (!ended)
        return find_orphan_retry(definition, due, ret);
    const struct attempt *open = attempts_open_above(due, ended->number);
    // A retry that is already assigned to a node goes ahead, even if the failure is older than
    // definition->retry_since or an edit has since spread the job over all nodes.
    bool applies = retry_applies(definition, &due->key.target) || (open && !definition->fanout.kind);
    int64_t ended_ms = open ? INT64_MAX : ended->ended_ms;
    bool is_wanted = applies && retry_is_wanted(definition, ended->number, ended->status, ended_ms);
    if (!is_wanted && !(open && definition->fanout.kind == SPREAD_ROLLING))
        return false;
    int64_t wait_ms = is_wanted ? retry_wait_ms(definition, &due->key, ended->number, ended->status) : 0;
    *ret = (struct retry){.attempt = open ? open->number : ended->number + 1,
                          .open = open,
                          .since_ms = ended->ended_ms,
                          .start_ms = ended->ended_ms + wait_ms};
    assert(ret->attempt > ended->number); // a finished attempt number is never reused
    return true;
}
