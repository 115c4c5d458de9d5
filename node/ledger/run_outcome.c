#include "node/ledger/run_outcome.h"

#include "node/ledger/attempts_and_outcomes.h"
#include "node/ledger/history_display_rows.h"
#include "proto/local/control_protocol.h"
#include "proto/record/definition.h"

#include <stdlib.h>

// A retry is claimed as soon as the owner has the failed result, which may have been written on another node.
enum { RETRY_CLAIM_MS = 5000 };

static bool is_retried(const struct definition *definition, const struct node_id *target, uint32_t attempt,
                       enum ledger_status status, int64_t ended_ms)
{
    return definition && retry_applies(definition, target) &&
           retry_is_wanted(definition, attempt, status, ended_ms);
}

bool run_result_is_final(const struct definition *definition, const struct ledger_result *result)
{
    return !is_retried(definition, &result->occurrence.target, MAX_OF(result->attempt, 1U), result->status,
                       result->ended_ms);
}

bool run_task_may_be_open(const struct attempts_row *row)
{
    return row->status != LEDGER_OK && row->skip == LEDGER_OPEN;
}

struct run_task run_task_of_attempts(const struct definition *definition, const struct attempts_row *row)
{
    struct retry retry = {0};
    if (definition && retry_find(definition, row, &retry))
        return (struct run_task){.is_retrying = true, .next = retry};
    return (struct run_task){.status = row->status,
                             .next.open = row->status == LEDGER_OPEN ? attempts_open_attempt(row) : NULL};
}

struct run_task run_task_of_history(const struct definition *definition, const struct history_item *row,
                                    int64_t now_ms)
{
    const enum ledger_status status = history_status(row);
    if (status == LEDGER_OK || row->skip != LEDGER_OPEN || !row->run_count)
        return (struct run_task){.status = status};
    const struct history_run *last = &row->runs[row->run_count - 1];
    if (history_has_open_attempt(row))
        return (struct run_task){.is_retrying = last->attempt > 1};
    bool is_retrying =
        is_retried(definition, &row->key.target, last->attempt, last->status, last->ended_ms) &&
        llabs(now_ms - last->ended_ms) < RETRY_CLAIM_MS;
    return (struct run_task){.status = is_retrying ? LEDGER_OPEN : status, .is_retrying = is_retrying};
}

enum ledger_status run_status_of_reply(const struct control_run *row)
{
    return row->is_retrying ? LEDGER_OPEN : row->status;
}

bool run_reply_is_retrying(const struct control_run *row)
{
    return row->is_retrying && (row->status != LEDGER_OPEN || !row->started_ms);
}

const char *run_text_of_reply(const struct control_run *row)
{
    return run_reply_is_retrying(row) ? "retrying" : ledger_status_text(row->status);
}

// Returns 0 for a task of a sharded or rolling run (it may have to
// wait for other tasks), a backfill (late by design), and a task's pending retry or a failed retry (reported
// as such instead).
int64_t run_reply_late_ms(const struct control_run *row, int64_t now_ms)
{
    const int64_t start_ms = row->started_ms ? row->started_ms : row->status == LEDGER_OPEN ? now_ms : 0;
    const bool is_backfill =
        reason_find(row->reason, REASON_BACKFILL) ||
        (!hash_is_zero(&row->cause) && row->claimed_ms > row->due_ms + RUN_LATE_MS && row->attempt == 1);
    if (!row->has_run || (row->is_task && !row->is_per_node) || row->count > 1 || is_backfill ||
        (row->is_task && run_reply_is_retrying(row)) ||
        (row->attempt > 1 && ledger_status_is(row->status, LEDGER_IS_FAILURE)))
        return 0;
    return MAX_OF(start_ms - row->due_ms - (int64_t)row->jitter_ms, 0);
}

bool run_task_has_failed(enum ledger_status status)
{
    return ledger_status_is(status, LEDGER_IS_FAILURE) || status == LEDGER_DENIED;
}

// A status that needs attention outranks one that does not, so that a skipped task hides no missed one.
static enum ledger_status more_serious(enum ledger_status a, enum ledger_status b)
{
    bool is_a_problem = ledger_status_is(a, LEDGER_IS_PROBLEM);
    if (is_a_problem == ledger_status_is(b, LEDGER_IS_PROBLEM))
        return MAX_OF(a, b);
    return is_a_problem ? a : b;
}

void run_outcome_add(struct run_outcome *run, struct run_task task)
{
    run->count++;
    if (task.status == LEDGER_OK) {
        run->ok_count++;
    } else if (run_task_has_failed(task.status)) {
        run->failed_count++;
    } else if (task.status != LEDGER_OPEN) {
        run->unrun_count++;
        run->unrun = more_serious(run->unrun, task.status);
    } else if (task.is_offline) {
        run->offline_count++;
    } else {
        run->open_count++;
        run->retrying_count += task.is_retrying;
    }
    if (run->open_count)
        run->status = LEDGER_OPEN;
    else if (run->failed_count)
        run->status = run->count == 1 ? task.status : LEDGER_FAILED;
    else if (run->offline_count)
        run->status = LEDGER_MISSED;
    else
        run->status = run->unrun_count ? run->unrun : LEDGER_OK;
}

struct reason run_outcome_explain(const struct run_outcome *run, const char *unit)
{
    if (run->open_count || run->offline_count)
        return reason_make(REASON_TASKS_COUNTED, run->ok_count, run->failed_count, run->unrun_count,
                           run->open_count, run->offline_count);
    if (run->failed_count)
        return reason_make(REASON_TASKS_FAILED, run->failed_count, run->count, unit, run->unrun_count);
    if (run->unrun_count)
        return reason_make(REASON_TASKS_UNFINISHED, run->unrun_count, run->count, unit);
    return reason_make(REASON_TASKS_OK, run->ok_count, run->count, unit);
}
