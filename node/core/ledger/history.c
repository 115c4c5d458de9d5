#include "node/core/ledger/history.h"

#include "node/core/event.h"
#include "node/core/ledger/row.h"
#include "proto/parts.h"
#include "proto/sorted.h"

#include <stdlib.h>
#include <string.h>

void history_deinit(struct history *gather)
{
    for (size_t i = 0; i < gather->count; i++) {
        struct history_due *due = &gather->items[i];
        for (size_t k = 0; k < due->run_count; k++)
            free(due->runs[k].reason);
        free(due->runs);
        free(due->reason);
    }
    free(gather->items);
    *gather = (struct history){0};
}

static struct history_due *due_of(struct history *gather, const struct ledger_occurrence *occurrence,
                                  int64_t due_ms, uint64_t count)
{
    struct known_key key = known_key_of(occurrence, due_ms);
    assert(count > 0); // 0 marks what is to be removed (history_stretch.c)
    for (size_t i = gather->count; i-- > 0;) {
        struct history_due *due = &gather->items[i];
        if (due->count == count && due->life == occurrence->life && known_key_compare(&due->key, &key) == 0 &&
            strcmp(due->job, occurrence->job) == 0)
            return due;
    }
    struct history_due *due = APPEND(gather->items, gather->count, gather->capacity);
    *due = (struct history_due){.life = occurrence->life, .key = key, .count = count, .last_due_ms = due_ms};
    memcpy(due->job, occurrence->job, sizeof due->job);
    return due;
}

static struct history_run *run_of(struct history_due *due, const struct row_run *run)
{
    for (size_t i = 0; i < due->run_count; i++)
        if (run_id_equal(&due->runs[i].run, &run->id))
            return &due->runs[i];
    size_t at = due->run_count;
    while (at > 0 && row_run_is_before(run, due->runs[at - 1].attempt, &due->runs[at - 1].run))
        at--;
    struct history_run *added = SORTED_INSERT(due->runs, due->run_count, due->run_capacity, at);
    *added = (struct history_run){.run = run->id, .attempt = run->attempt, .exit_code = -1};
    return added;
}

// The bit of a source; 0 when there are too many to count.
static uint64_t bit_of(struct history *gather, const struct node_id *source)
{
    size_t at = 0;
    while (at < gather->source_count && !node_id_equal(&gather->sources[at], source))
        at++;
    if (at == HISTORY_SOURCE_MAX)
        return 0;
    if (at == gather->source_count)
        gather->sources[gather->source_count++] = *source;
    return UINT64_C(1) << at;
}

// Of two records of one rank the later tells, whichever disk answered first.
static void note_claim(struct history_run *run, const struct event_row *row, uint64_t holder)
{
    run->claim_holders |= holder;
    if (row->is.claim.at_ms < run->claimed_ms)
        return;
    run->owner = row->signer;
    run->executor = row->is.claim.executor;
    run->claimed_ms = row->is.claim.at_ms;
}

static void note_result(struct history_run *run, const struct event_row *row, uint32_t index, uint64_t holder)
{
    const struct ledger_result *result = &row->is.result;
    if (result->status < run->status)
        return;
    run->result_holders = result->status > run->status ? holder : run->result_holders | holder;
    if (result->status == run->status && ledger_result_ended_ms(result, index) < run->ended_ms)
        return;
    run->executor = row->signer;
    run->started_ms = ledger_result_started_ms(result, index);
    run->ended_ms = ledger_result_ended_ms(result, index);
    run->status = result->status;
    run->exit_code = result->exit_code;
    run->signal = result->signal;
    run->output_bytes = result->output_bytes;
    run->usage = index ? (struct ledger_usage){0} : result->usage;
    free(run->reason);
    run->reason = base_copy_text(result->reason);
}

static void note_verdict(struct history *gather, const struct event_row *row, uint64_t holder)
{
    const struct ledger_verdict *verdict = &row->is.verdict;
    struct history_due *due =
        due_of(gather, &verdict->occurrence, verdict->occurrence.due_ms, verdict->count);
    if (verdict->status < due->verdict)
        return;
    due->verdict_holders = verdict->status > due->verdict ? holder : due->verdict_holders | holder;
    if (verdict->status == due->verdict && verdict->at_ms < due->at_ms)
        return;
    due->verdict = verdict->status;
    due->judge = row->signer;
    due->last_due_ms = verdict->last_due_ms;
    due->at_ms = verdict->at_ms;
    free(due->reason);
    due->reason = base_copy_text(verdict->reason);
}

void history_row(struct history *gather, const struct event_row *row, const struct node_id *source)
{
    uint64_t holder = bit_of(gather, source);
    struct row_run named;
    for (uint32_t i = 0; row_run(row, i, &named); i++) {
        struct history_run *run = run_of(due_of(gather, row_occurrence(row), named.due_ms, 1), &named);
        if (row->kind == EVENT_ROW_CLAIM)
            note_claim(run, row, holder);
        else
            note_result(run, row, i, holder);
    }
    if (row->kind == EVENT_ROW_VERDICT)
        note_verdict(gather, row, holder);
}

static int64_t own_time_ms(const struct history_due *due)
{
    if (due->key.due_ms || !due->run_count)
        return due->key.due_ms ? due->key.due_ms : due->at_ms;
    return due->runs[0].claimed_ms ? due->runs[0].claimed_ms : due->runs[0].started_ms;
}

int64_t history_time_ms(const struct history_due *due)
{
    return due->is_part ? due->whole_ms : own_time_ms(due);
}

// Equal: they differ in their targets alone.
static int compare_kin(const struct history_due *left, const struct history_due *right)
{
    struct known_key key = right->key;
    int order = strcmp(left->job, right->job);
    key.target = left->key.target;
    if (!order)
        order = (left->life > right->life) - (left->life < right->life);
    return order ? order : known_key_compare(&left->key, &key);
}

// The whole has no target, and comes first.
static int by_kin(const void *a, const void *b)
{
    const struct history_due *left = a, *right = b;
    int order = compare_kin(left, right);
    return order ? order : memcmp(&left->key.target, &right->key.target, sizeof left->key.target);
}

static void find_parts(struct history *gather)
{
    struct history_due *whole = NULL;
    qsort(gather->items, gather->count, sizeof *gather->items, by_kin);
    for (struct history_due *due = gather->items; due < gather->items + gather->count; due++) {
        bool has_target = !node_id_is_zero(&due->key.target);
        due->part_count = 0;
        due->is_part = has_target && whole && due->count == 1 && compare_kin(whole, due) == 0;
        if (due->is_part) {
            due->whole_ms = own_time_ms(whole);
            whole->part_count++;
        } else if (!has_target && due->run_count) {
            whole = due;
        }
    }
}

// Numbered parts go by their numbers, which their targets do too; those of a rollout as they had their turn.
static int64_t turn_ms(const struct history_due *due)
{
    if (!due->is_part || parts_place_of(&due->key.target).number)
        return due->part_count ? -1 : 0;
    return due->run_count ? due->runs[0].claimed_ms : due->at_ms;
}

static int newest_first(const void *a, const void *b)
{
    const struct history_due *left = a, *right = b;
    int64_t left_ms = history_time_ms(left), right_ms = history_time_ms(right);
    if (left_ms != right_ms)
        return left_ms > right_ms ? -1 : 1;
    int order = compare_kin(left, right);
    if (!order)
        order = (left->is_part || left->part_count) - (right->is_part || right->part_count);
    if (!order)
        order = (turn_ms(left) > turn_ms(right)) - (turn_ms(left) < turn_ms(right));
    return order ? order : by_kin(a, b);
}

void history_sort(struct history *gather)
{
    if (!gather->count)
        return;
    find_parts(gather);
    qsort(gather->items, gather->count, sizeof *gather->items, newest_first);
}

// True if the owner claimed the attempt for itself and then dispatched it to another node, so it never ran.
static bool is_superseded(const struct history_due *due, const struct history_run *run)
{
    if (run->status != LEDGER_OPEN || run->is_live || !node_id_equal(&run->owner, &run->executor))
        return false;
    for (const struct history_run *other = due->runs; other < due->runs + due->run_count; other++)
        if (other->attempt == run->attempt && node_id_equal(&other->owner, &run->owner) &&
            !node_id_equal(&other->executor, &run->executor))
            return true;
    return false;
}

bool history_has_open_attempt(const struct history_due *due)
{
    for (size_t i = due->run_count; i-- > 0 && due->runs[i].attempt == due->runs[due->run_count - 1].attempt;)
        if (due->runs[i].status != LEDGER_OPEN)
            return false;
    return due->run_count > 0;
}

// What was tried again is what it came to in the end, but never less. A part is its latest attempt: that is
// what its whole waits for.
static bool decides_over(const struct history_due *due, const struct history_run *run,
                         const struct history_run *earlier)
{
    bool is_last_word = run->status == LEDGER_OPEN ? due->is_part && due->verdict == LEDGER_OPEN
                                                   : due->is_part || run->status >= earlier->status;
    if (is_last_word && earlier->status != LEDGER_OK && run->attempt > earlier->attempt)
        return true;
    return run->status > earlier->status || (run->status == earlier->status && run->status == LEDGER_OPEN);
}

const struct history_run *history_deciding_run(const struct history_due *due)
{
    const struct history_run *deciding = NULL;
    for (size_t i = 0; i < due->run_count; i++) {
        const struct history_run *run = &due->runs[i];
        if (!is_superseded(due, run) && (!deciding || decides_over(due, run, deciding)))
            deciding = run;
    }
    return deciding;
}

enum ledger_status history_status(const struct history_due *due)
{
    const struct history_run *run = history_deciding_run(due);
    return MAX_OF(run ? run->status : LEDGER_OPEN, due->verdict);
}

uint64_t history_holders(const struct history_due *due)
{
    const struct history_run *run = history_deciding_run(due);
    if (!run || run->status < due->verdict)
        return due->verdict_holders;
    return run->status == LEDGER_OPEN ? run->claim_holders : run->result_holders;
}

uint32_t history_copy_count(const struct history_due *due)
{
    uint32_t count = 0;
    for (uint64_t holders = history_holders(due); holders; holders &= holders - 1)
        count++;
    return count;
}

size_t history_duplicate_count(const struct history_due *due)
{
    size_t ran = 0;
    for (size_t i = 0; i < due->run_count; i++)
        ran += due->runs[i].status >= LEDGER_TIMEOUT || due->runs[i].is_live;
    // Attempts that follow a failure are no duplicates.
    size_t retries = 0;
    for (size_t i = 1; i < due->run_count; i++)
        retries += due->runs[i].attempt > due->runs[i - 1].attempt && due->runs[i - 1].status < LEDGER_OK &&
                   due->runs[i - 1].status >= LEDGER_TIMEOUT;
    return ran > 1 + retries ? ran - 1 - retries : 0;
}
