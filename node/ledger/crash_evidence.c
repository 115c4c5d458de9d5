#include "node/ledger/crash_evidence.h"

#include "node/ledger/attempt_table.h"
#include "node/ledger/run_outcome.h"

struct death {
    const struct attempts_row *row;
    const struct attempt *attempt;
    int64_t at_ms;
};

struct tally {
    struct crash_evidence *evidence;
    struct death deaths[CRASH_REPEAT_COUNT];
    size_t count, down_count;
};

static bool is_same_outage(const struct crash_evidence *evidence, const struct death *a,
                           const struct death *b)
{
    enum { SLACK_MS = 2000 }; // the time of a silent death is an estimate
    if (node_id_equal(&a->attempt->executor, &b->attempt->executor))
        return a->attempt->generation == b->attempt->generation;
    return a->row != b->row && !evidence->is_serial && a->attempt->started_ms <= b->at_ms + SLACK_MS &&
           b->attempt->started_ms <= a->at_ms + SLACK_MS;
}

// Counts the attempt if it shows a further death. Returns true once the job is suspect.
static bool add_attempt(struct tally *tally, const struct attempts_row *row, const struct attempt *attempt)
{
    struct crash_evidence *evidence = tally->evidence;
    const bool is_silent = attempt->status == LEDGER_OPEN;
    if (is_silent ? !attempt->started_ms
                  : attempt->status != LEDGER_LOST || attempt->loss != ATTEMPTS_LOSS_DIED)
        return false;
    const struct death death = {row, attempt, evidence->died_ms(evidence->context, attempt)};
    if (death.at_ms <= evidence->since_ms)
        return false;
    for (size_t i = 0; i < tally->count; i++)
        if (is_same_outage(evidence, &tally->deaths[i], &death))
            return false;
    if (!tally->count)
        evidence->ids[0] = evidence->ids[1] = attempt->executor;
    else if (!node_id_equal(&attempt->executor, &evidence->ids[0]))
        evidence->ids[1] = attempt->executor;
    tally->deaths[tally->count++] = death;
    evidence->last_ms = MAX_OF(evidence->last_ms, death.at_ms);
    tally->down_count += is_silent;
    return tally->count == CRASH_REPEAT_COUNT || tally->down_count == 2;
}

bool crash_evidence_find(const struct attempts_row *rows, size_t count, struct crash_evidence *evidence)
{
    struct tally tally = {.evidence = evidence};
    for (size_t i = 0; i < count; i++)
        if (run_status_so_far(&rows[i]) == LEDGER_OK)
            evidence->since_ms = MAX_OF(evidence->since_ms, rows[i].settled_ms);
    for (size_t i = count; i-- > 0;) {
        // A node dates its death by its return, which may be after the successes that followed.
        const bool is_ok = run_status_so_far(&rows[i]) == LEDGER_OK;
        if (is_ok && rows[i].key.due_ms)
            return false;
        for (size_t k = 0; !is_ok && k < rows[i].attempt_count; k++)
            if (add_attempt(&tally, &rows[i], &rows[i].attempts[k]))
                return true;
    }
    return false;
}
