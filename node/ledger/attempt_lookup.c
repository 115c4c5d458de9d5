// attempt_lookup.c - finds the open, running and ended attempts of one occurrence in the attempt table.
#include "node/ledger/attempt_table.h"

struct attempt *attempts_find_fanout(const struct attempts_row *due)
{
    for (size_t i = due->attempt_count; i-- > 0;) {
        struct attempt *attempt = &due->attempts[i];
        if (attempt->status == LEDGER_OPEN && attempt->running.number &&
            node_id_equal(&attempt->executor, &attempt->running.node))
            return attempt;
    }
    return NULL;
}

bool attempts_was_running(const struct attempts_row *due, const struct run_id *run,
                          const struct ledger_epoch *epoch)
{
    const struct attempt *attempt = due ? attempts_find_attempt(due, run) : NULL;
    return attempt && ledger_epoch_compare(&attempt->running, epoch) == 0;
}

bool attempts_is_unqueried(const struct attempt_table *table, const struct attempts_row *due,
                           const struct ledger_epoch *epoch)
{
    for (size_t i = 0; i < due->attempt_count; i++)
        if (due->attempts[i].takeover == table->takeover &&
            ledger_epoch_compare(&due->attempts[i].epoch, epoch) < 0)
            return true;
    return false;
}

const struct attempt *attempts_open_above(const struct attempts_row *due, uint32_t number)
{
    const struct attempt *open = NULL;
    for (size_t i = 0; i < due->attempt_count; i++) {
        const struct attempt *attempt = &due->attempts[i];
        if (attempt->status == LEDGER_OPEN && attempt->number > number &&
            (!open || !attempts_is_superseded(attempt, open)))
            open = attempt;
    }
    return open;
}

const struct attempt *attempts_open_attempt(const struct attempts_row *due)
{
    return attempts_open_above(due, 0);
}

int64_t attempts_first_claimed_ms(const struct attempts_row *due)
{
    int64_t first_ms = 0;
    for (size_t i = 0; i < due->attempt_count; i++)
        if (due->attempts[i].claimed_ms && (!first_ms || due->attempts[i].claimed_ms < first_ms))
            first_ms = due->attempts[i].claimed_ms;
    return first_ms;
}

uint32_t attempts_last_attempt(const struct attempts_row *due)
{
    return due->attempt_count ? due->attempts[due->attempt_count - 1].number : 0;
}

static uint32_t rank_of(const struct attempt *attempt)
{
    return 4 * attempt->number + 2U * (attempt->status != LEDGER_OPEN) + (attempt->started_ms != 0);
}

const struct attempt *attempts_find_latest(const struct attempts_row *due, uint32_t number)
{
    const struct attempt *latest = NULL;
    for (size_t i = 0; due && i < due->attempt_count && due->attempts[i].number <= number; i++) {
        const struct attempt *attempt = &due->attempts[i];
        const int order = latest ? ORDER_OF(rank_of(attempt), rank_of(latest)) : 1;
        if (order ? order > 0 : attempts_is_superseded(latest, attempt))
            latest = attempt;
    }
    return latest;
}

bool attempts_is_rerun(const struct attempt_table *table, const struct attempts_key *key, uint32_t number)
{
    const struct attempts_row *due = number > 1 ? attempts_find(table, key) : NULL;
    bool has_previous = false;
    for (size_t i = 0; due && i < due->attempt_count; i++) {
        if (due->attempts[i].number != number - 1)
            continue;
        if (due->attempts[i].status > LEDGER_LOST)
            return false;
        has_previous = true;
    }
    return has_previous;
}

const struct attempt *attempts_last_ended(const struct attempts_row *due)
{
    const struct attempt *last = NULL;
    for (size_t i = due->attempt_count; i-- > 0 && (!last || due->attempts[i].number == last->number);)
        if (due->attempts[i].status != LEDGER_OPEN &&
            (!last || (last->status == LEDGER_DENIED && due->attempts[i].has_started)))
            last = &due->attempts[i];
    return last;
}
