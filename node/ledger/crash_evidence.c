#include "node/ledger/crash_evidence.h"

#include "node/ledger/attempt_table.h"
#include "node/ledger/run_outcome.h"

struct tally {
    const struct attempt_table *table;
    struct crash_evidence *evidence;
    // The first attempt that counted, and its occurrence
    const struct attempt *first;
    const struct attempts_row *first_due;
    uint64_t generations[CRASH_REPEAT_COUNT]; // of its executor's agents that died
    size_t generation_count;
};

// Returns true if this is the most recent assignment of its attempt number to a node. Earlier assignments
// were abandoned without starting.
static bool is_last_claim(const struct attempts_row *due, const struct attempt *attempt)
{
    for (size_t i = 0; i < due->attempt_count; i++)
        if (due->attempts[i].number == attempt->number && attempts_is_superseded(attempt, &due->attempts[i]))
            return false;
    return true;
}

// Returns true if the agent that held the attempt reported an orderly stop with the result of another run.
static bool was_stopped(const struct attempt_table *table, const struct attempt *attempt)
{
    for (const struct attempts_row *due = table->items; due < table->items + table->count; due++)
        for (size_t i = 0; i < due->attempt_count; i++)
            if (due->attempts[i].loss == ATTEMPTS_LOSS_STOPPED &&
                due->attempts[i].generation == attempt->generation &&
                node_id_equal(&due->attempts[i].executor, &attempt->executor))
                return true;
    return false;
}

static bool is_death(const struct tally *tally, const struct attempts_row *due, const struct attempt *attempt,
                     const struct attempt *lost)
{
    const struct crash_evidence *evidence = tally->evidence;
    bool is_silent = attempt->status == LEDGER_OPEN &&
                     (attempt == lost || attempt->number < attempts_last_attempt(due)) &&
                     is_last_claim(due, attempt);
    bool is_reported = attempt->status == LEDGER_LOST && attempt->loss == ATTEMPTS_LOSS_DIED;
    return (is_silent || is_reported) &&
           !(evidence->is_refuted && evidence->is_refuted(evidence->context, attempt)) &&
           (is_reported || !was_stopped(tally->table, attempt));
}

// Returns true if a single partition explains both this silent attempt and the first one: one owner assigned
// them side by side, as it does with the tasks of a fan-out run.
static bool is_same_cut(const struct tally *tally, const struct attempts_row *due,
                        const struct attempt *attempt)
{
    const struct attempt *first = tally->first;
    return attempt->status == LEDGER_OPEN && first->status == LEDGER_OPEN && due != tally->first_due &&
           ledger_epoch_compare(&attempt->epoch, &first->epoch) == 0;
}

// Counts a death of the first node. Runs that went down together count once. Returns true at
// CRASH_REPEAT_COUNT.
static bool add_repeat(struct tally *tally, const struct attempt *attempt)
{
    bool is_new = attempt->loss == ATTEMPTS_LOSS_DIED;
    for (size_t i = 0; i < tally->generation_count; i++)
        is_new &= tally->generations[i] != attempt->generation;
    if (is_new)
        tally->generations[tally->generation_count++] = attempt->generation;
    return tally->generation_count == CRASH_REPEAT_COUNT;
}

// Counts the deaths during one occurrence. Returns true once the job is suspect.
static bool add_deaths(struct tally *tally, const struct attempts_row *due, const struct attempt *lost)
{
    for (size_t i = 0; i < due->attempt_count; i++) {
        const struct attempt *attempt = &due->attempts[i];
        if (!is_death(tally, due, attempt, lost))
            continue;
        if (!tally->first) {
            tally->first = attempt;
            tally->first_due = due;
        }
        tally->evidence->ids[0] = tally->first->executor;
        tally->evidence->ids[1] = attempt->executor;
        if (node_id_equal(&attempt->executor, &tally->first->executor) ? add_repeat(tally, attempt)
                                                                       : !is_same_cut(tally, due, attempt))
            return true;
    }
    return false;
}

bool crash_evidence_of_due(const struct attempt_table *table, const struct attempts_row *due,
                           const struct attempt *lost, struct crash_evidence *evidence)
{
    return add_deaths(&(struct tally){.table = table, .evidence = evidence}, due, lost);
}

bool crash_evidence_of_job(const struct attempt_table *table, int64_t since_ms,
                           struct crash_evidence *evidence)
{
    struct tally tally = {.table = table, .evidence = evidence};
    // Occurrences without a due time are not sorted by time, so compare when they finished.
    for (size_t i = 0; i < table->count && !table->items[i].key.due_ms; i++)
        if (run_status_so_far(&table->items[i]) == LEDGER_OK)
            since_ms = MAX_OF(since_ms, table->items[i].settled_ms + 1);
    for (size_t i = table->count; i-- > 0;) {
        const struct attempts_row *due = &table->items[i];
        const struct attempt *ended =
            attempts_last_ended(due); // a second claim of that attempt is no second death
        const struct attempt *lost =
            due->skip == LEDGER_LOST ? attempts_open_above(due, ended ? ended->number : 0) : NULL;
        if (run_status_so_far(due) == LEDGER_OK && due->key.due_ms)
            return false;
        if (due->settled_ms >= since_ms && add_deaths(&tally, due, lost))
            return true;
    }
    return false;
}
