// history_rounds.c - counts the rounds that `katydid retry` has started for the run that they repeat.
#include "node/ledger/history_rows.h"

#include "node/ledger/chain_key.h"
#include "proto/base/base.h"
#include "proto/base/text.h"
#include "proto/reason/reason.h"
#include "proto/record/spread_settings.h"

#include <stdlib.h>
#include <string.h>

enum { NEVER_STARTED, UNSUCCESSFUL, IN_PROGRESS, SUCCEEDED };

// Ranks the rounds of one task. As among attempts, the outcome only rises: a round that never started hides
// no failure.
static int rank_of(const struct history_item *row)
{
    const enum ledger_status status = history_status(row);
    if (status == LEDGER_OK)
        return SUCCEEDED;
    if (status == LEDGER_OPEN && row->root.round.number)
        return IN_PROGRESS;
    return ledger_status_is(status, LEDGER_IS_FAILURE) ? UNSUCCESSFUL : NEVER_STARTED;
}

static bool decides_over(const struct history_item *a, const struct history_item *b)
{
    int order = ORDER_OF(rank_of(a), rank_of(b));
    if (!order)
        order = ORDER_OF(a->root.round.number, b->root.round.number);
    return (order ? order : memcmp(&a->retry, &b->retry, sizeof a->retry)) > 0;
}

// Keeps the outcome of a later round that does not decide, so that a retry never ends unseen.
static void note_later(struct history_item *winner, const struct history_item *loser)
{
    const struct history_run *run = history_deciding_run(loser);
    const uint16_t number = MAX_OF(loser->root.round.number, loser->later_round);
    const char *cause = run && run->reason ? run->reason : loser->reason;
    if (number <= MAX_OF(winner->root.round.number, winner->later_round) || rank_of(winner) == SUCCEEDED)
        return;
    free(winner->later_reason);
    winner->later_round = number;
    winner->later_reason = base_copy_text(
        loser->later_reason ? loser->later_reason
                            : reason_make(REASON_ROUND_NOT_RUN, number,
                                          ledger_status_text(history_status(loser)), cause ? cause : "")
                                  .packed);
}

static const struct history_run *attempt_at(const struct history_item *row, size_t index)
{
    return index < row->run_count ? &row->runs[index] : &row->others[index - row->run_count];
}

// Moves the attempts of `loser` to `winner`, and marks its row for removal.
static void move_attempts(struct history_item *winner, struct history_item *loser)
{
    for (size_t i = 0; i < loser->run_count + loser->other_count; i++)
        *APPEND(winner->others, winner->other_count, winner->other_capacity) = *attempt_at(loser, i);
    loser->run_count = loser->other_count = loser->count = 0;
}

static void absorb(struct history_item *winner, struct history_item *loser)
{
    note_later(winner, loser);
    ledger_pass_merge(&winner->root.pass, loser->root.pass);
    winner->order_ms = MAX_OF(winner->order_ms, loser->order_ms);
    move_attempts(winner, loser);
}

static bool is_kept(const void *last_round, const struct history_item *row)
{
    return row->count && row->root.round.number <= *(const uint16_t *)last_round;
}

// Removes the tasks of earlier rounds if the run's deciding round has divided the work differently, as after
// an edit of --shards. The run keeps their attempts.
static void drop_replaced_tasks(struct history_item *run)
{
    const uint16_t number = run->root.round.number;
    const struct history_run *attempt = history_deciding_run(run);
    const bool is_undivided = attempt && (attempt->exit_code >= 0 || attempt->signal > 0);
    const struct history_item *current = NULL;
    for (const struct history_item *task = run + 1; task <= run + run->task_count; task++)
        if (task->root.round.number == number)
            current = task;
    for (struct history_item *task = run + 1; task <= run + run->task_count; task++) {
        const bool differs =
            current ? spread_task_of(&task->key.target).count != spread_task_of(&current->key.target).count
                    : is_undivided;
        if (differs && task->root.round.number < number)
            move_attempts(run, task);
    }
}

static bool is_unreached(const struct history_item *row)
{
    return chain_key_is_unreached(&(struct ledger_skip){
        .occurrence.cause = row->key.cause, .root = row->root, .status = row->skip, .reason = row->reason});
}

static uint64_t hash_step(const struct history_item *row)
{
    return attempts_key_hash(row->job, row->incarnation,
                             &(struct attempts_key){.due_ms = row->root.time_ms, .cause = row->root.cause});
}

// Removes the rows of steps that were not reached, and have another row in a later pass of their chain run.
static void drop_earlier_passes(struct history *history)
{
    CLEANUP(hash_index_deinit) struct hash_index steps = {0};
    AUTO_FREE int64_t *passes_ms = NULL; // the latest of each step, at its value in `steps` - 1
    size_t count = 0, capacity = 0;
    struct history_item *rows = history->items;
    for (size_t i = 0; i < history->count; i++) {
        if (!rows[i].root.pass.at_ms)
            continue;
        hash_index_put(&steps, hash_step(&rows[i]), count + 1);
        *APPEND(passes_ms, count, capacity) = 0;
        int64_t *latest_ms = &passes_ms[hash_index_get(&steps, hash_step(&rows[i])) - 1];
        *latest_ms = MAX_OF(*latest_ms, rows[i].root.pass.at_ms);
    }
    if (!count)
        return;
    for (size_t i = 0; i < history->count; i++) {
        const size_t found = is_unreached(&rows[i]) ? hash_index_get(&steps, hash_step(&rows[i])) : 0;
        if (found && passes_ms[found - 1] > rows[i].root.pass.at_ms)
            rows[i].count = 0;
    }
    history_keep(history, is_kept, &(uint16_t){UINT16_MAX});
}

void history_merge_rounds(struct history *history, uint16_t last_round)
{
    if (last_round == UINT16_MAX)
        drop_earlier_passes(history);
    bool has_rounds = false;
    for (size_t i = 0; i < history->count; i++) {
        struct history_item *row = &history->items[i];
        if (!row->root.round.number || !hash_is_zero(&row->retry))
            continue;
        const struct ledger_occurrence own = attempts_occurrence(row->job, row->incarnation, &row->key),
                                       run = ledger_round_run(&row->root.round, &own);
        row->retry = row->key.cause;
        row->key = attempts_key_of(&run, run.due_ms);
        row->last_due_ms = run.due_ms;
        has_rounds = true;
    }
    if (!has_rounds)
        return;
    history_keep(history, is_kept, &last_round);
    history_sort_by_run(history);
    for (struct history_item *row = history->items, *best = NULL; row < history->items + history->count;
         row++) {
        if (row->count > 1) // history_split() cuts the round out of a range
            continue;
        if (!best || !history_is_same_run(best, row) || !node_id_equal(&best->key.target, &row->key.target)) {
            best = row;
        } else if (decides_over(row, best)) {
            absorb(row, best);
            best = row;
        } else {
            absorb(best, row);
        }
    }
    history_keep(history, is_kept, &last_round);
    history_sort_by_run(history);
    for (size_t i = 0; i < history->count; i++)
        drop_replaced_tasks(&history->items[i]);
    history_keep(history, is_kept, &last_round);
}

// Returns true if the id of an attempt of the run or its tasks, in any round, begins with `prefix`.
static bool has_attempt(const struct history_item *run, const char *prefix)
{
    char hex[2 * RUN_ID_SIZE + 1];
    for (const struct history_item *row = run; row <= run + run->task_count; row++)
        for (size_t i = 0; i < row->run_count + row->other_count; i++) {
            hex_encode(attempt_at(row, i)->run.b, RUN_ID_SIZE, hex);
            if (text_starts_with(hex, prefix))
                return true;
        }
    return false;
}

void history_keep_named(struct history *history, const char *prefix)
{
    bool is_found = false;
    for (size_t i = 0; i < history->count; i++)
        is_found |= has_attempt(&history->items[i], prefix);
    if (!is_found)
        return;
    bool is_named = false;
    for (struct history_item *row = history->items; row < history->items + history->count; row++) {
        if (!row->is_task)
            is_named = has_attempt(row, prefix);
        if (!is_named)
            row->count = 0;
    }
    history_keep(history, is_kept, &(uint16_t){UINT16_MAX});
}

uint16_t history_round(const struct history_item *row)
{
    uint16_t number = 1;
    for (size_t i = 0; i <= row->task_count; i++)
        number = MAX_OF(number, MAX_OF(row[i].root.round.number, row[i].later_round));
    return number;
}
