#include "node/ledger/history_rows.h"

#include "node/core/event.h"
#include "node/ledger/chain_key.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/sorted_array.h"
#include "proto/reason/reason.h"
#include "proto/record/spread_settings.h"

#include <stdlib.h>
#include <string.h>

static void free_run(struct history_run *run)
{
    free(run->reason);
    free(run->values);
}

void history_drop_attempts(struct history_item *row)
{
    while (row->run_count)
        free_run(&row->runs[--row->run_count]);
    while (row->other_count)
        free_run(&row->others[--row->other_count]);
    free(row->runs);
    free(row->others);
    free(row->later_reason);
    row->later_reason = NULL;
    row->runs = row->others = NULL;
    row->run_capacity = row->other_capacity = 0;
}

void history_deinit(struct history *history)
{
    for (size_t i = 0; i < history->record_count; i++)
        free(history->records[i].nodes);
    free(history->records);
    free(history->steps);
    hash_index_deinit(&history->record_index);
    for (size_t i = 0; i < history->count; i++) {
        history_drop_attempts(&history->items[i]);
        free(history->items[i].reason);
    }
    free(history->items);
    hash_index_deinit(&history->index);
    *history = (struct history){0};
}

// Adds the rows that the index lacks. A row whose hash is taken gets the next free one.
static void update_index(struct history *history)
{
    for (size_t i = history->index.count; i < history->count; i++) {
        const struct history_item *due = &history->items[i];
        uint64_t hash = attempts_key_hash(due->job, due->incarnation, &due->key);
        while (hash_index_get(&history->index, hash))
            hash++;
        hash_index_put(&history->index, hash, i + 1);
    }
}

static struct history_item *due_of(struct history *history, const struct ledger_occurrence *occurrence,
                                   int64_t due_ms, uint64_t count)
{
    struct attempts_key key = attempts_key_of(occurrence, due_ms);
    assert(count > 0); // a count of 0 is reserved for marking rows to be removed (history_range.c)
    update_index(history);
    uint64_t hash = attempts_key_hash(occurrence->job, occurrence->incarnation, &key);
    for (size_t at; (at = hash_index_get(&history->index, hash)); hash++) {
        struct history_item *due = &history->items[at - 1];
        if (due->count == count && due->incarnation == occurrence->incarnation &&
            attempts_key_compare(&due->key, &key) == 0 && strcmp(due->job, occurrence->job) == 0)
            return due;
    }
    struct history_item *due = APPEND(history->items, history->count, history->capacity);
    *due = (struct history_item){
        .incarnation = occurrence->incarnation, .key = key, .count = count, .last_due_ms = due_ms};
    memcpy(due->job, occurrence->job, sizeof due->job);
    return due;
}

static struct history_run *run_of(struct history_item *due, const struct row_run *run)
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

// Returns the bit that represents node `source` in the masks of which nodes store a record, or 0 if all bits
// are in use.
static uint64_t bit_of(struct history *history, const struct node_id *source)
{
    size_t at = 0;
    while (at < history->source_count && !node_id_equal(&history->sources[at], source))
        at++;
    if (at == HISTORY_SOURCE_MAX)
        return 0;
    if (at == history->source_count)
        history->sources[history->source_count++] = *source;
    return UINT64_C(1) << at;
}

// Updates a run from a claim, the record that assigns it to a node. Of several claims the latest wins, so the
// outcome does not depend on the order in which peers reply.
static void apply_claim(struct history_run *run, const struct event_row *row, uint64_t holder)
{
    run->claim_holders |= holder;
    run->is_rerun |= row->is.claim.is_rerun;
    run->generation = row->is.claim.executor_generation;
    if (!run->first_claimed_ms || row->is.claim.at_ms < run->first_claimed_ms)
        run->first_claimed_ms = row->is.claim.at_ms;
    if (row->is.claim.at_ms < run->claimed_ms)
        return;
    run->owner = row->signer;
    run->waived_before = row->is.claim.waived_count;
    run->executor = row->is.claim.executor;
    run->claimed_ms = row->is.claim.at_ms;
}

static void apply_result(struct history_run *run, const struct event_row *row, uint32_t index,
                         uint64_t holder)
{
    const struct ledger_result *result = &row->is.result;
    run->has_started |= result->started_ms != 0;
    if (result->status < run->status)
        return;
    run->result_holders = result->status > run->status ? holder : run->result_holders | holder;
    if (result->status == run->status && ledger_result_ended_ms(result, index) < run->ended_ms)
        return;
    // A range has the usage of its first run only. A provisional copy of the same result has that of any run.
    if (!index)
        run->usage = result->usage;
    else if (result->status != run->status || ledger_result_ended_ms(result, index) != run->ended_ms)
        run->usage = (struct ledger_usage){0};
    run->executor = row->signer;
    run->started_ms = ledger_result_started_ms(result, index);
    run->ended_ms = ledger_result_ended_ms(result, index);
    run->status = result->status;
    run->waived_count = result->waived_count;
    run->exit_code = result->exit_code;
    run->signal = result->signal;
    run->output_bytes = result->output_bytes;
    run->files = result->files;
    run->list_tag = result->list_tag;
    free(run->values);
    run->values = row_copy_item_values(result);
    run->log = result->log;
    free(run->reason);
    run->reason = base_copy_text(result->reason);
}

// Removes the row's skip record if it is provisional, because another record replaces it.
static void drop_provisional(struct history_item *due)
{
    if (!attempts_is_provisional(due->reason))
        return;
    free(due->reason);
    due->reason = NULL;
    due->skip = LEDGER_OPEN;
    due->skipped_by = (struct node_id){{0}};
    due->skip_holders = 0;
    due->at_ms = 0;
}

static int64_t earlier_ms(int64_t at_ms, int64_t other_ms) // 0 stands for no time
{
    return at_ms && other_ms ? MIN_OF(at_ms, other_ms) : MAX_OF(at_ms, other_ms);
}

static void merge_root(struct history_item *due, const struct ledger_root *root)
{
    struct ledger_pass pass = due->root.pass;
    ledger_pass_merge(&pass, root->pass);
    if (ledger_root_is_zero(&due->root))
        due->root = *root;
    due->root.pass = pass;
}

static void merge_steps(struct history *history, const struct ledger_claim *claim)
{
    const uint64_t first = (uint64_t)chain_key_step(claim->occurrence.job) << 32;
    for (struct reader reader = reader_of(claim->steps);
         reader.rest.size >= 4 && history->step_count < 4 * LEDGER_STEP_COUNT_MAX;) {
        const uint64_t step = first | reader_u32(&reader);
        size_t at;
        if (!sorted_find(SORTED(history->steps, history->step_count, sorted_by_uint64), &step, &at))
            *SORTED_INSERT(history->steps, history->step_count, history->step_capacity, at) = step;
    }
}

static void apply_skip(struct history *history, const struct event_row *row, uint64_t holder)
{
    const struct ledger_skip *skip = &row->is.skip;
    struct history_item *due = due_of(history, &skip->occurrence, skip->occurrence.due_ms, skip->count);
    merge_root(due, &skip->root);
    due->triggered_ms = earlier_ms(due->triggered_ms, skip->triggered_ms);
    due->order_ms = MAX_OF(due->order_ms, row_skip_order_ms(skip));
    if (!attempts_is_provisional(skip->reason))
        drop_provisional(due);
    else if (due->run_count || (due->skip != LEDGER_OPEN && !attempts_is_provisional(due->reason)))
        return;
    if (skip->status < due->skip)
        return;
    due->skip_holders = skip->status > due->skip ? holder : due->skip_holders | holder;
    if (skip->status == due->skip && skip->at_ms < due->at_ms)
        return;
    due->skip = skip->status;
    due->skipped_by = row->signer;
    due->last_due_ms = skip->last_due_ms;
    due->at_ms = skip->at_ms;
    free(due->reason);
    due->reason = base_copy_text(skip->reason);
}

// Returns what stands for the due time in the index of a record for several.
static int64_t span_key_ms(int64_t due_ms)
{
    return -1 - due_ms / LEDGER_SPAN_MS;
}

struct history_record history_find_record(const struct history *history, const struct history_item *run)
{
    const int64_t due_ms = run->key.due_ms, keys_ms[] = {due_ms, span_key_ms(due_ms)};
    struct attempts_key key = run->key;
    for (size_t i = 0; i < COUNT_OF(keys_ms); i++) {
        key.due_ms = keys_ms[i];
        const size_t found =
            hash_index_get(&history->record_index, attempts_key_hash(run->job, run->incarnation, &key));
        if (!found || due_ms < history->records[found - 1].first_ms ||
            due_ms > history->records[found - 1].last_ms)
            continue;
        struct history_record record = history->records[found - 1];
        record.deadline_ms += due_ms - record.first_ms;
        return record;
    }
    return (struct history_record){0};
}

static void merge_record(struct history *history, const struct ledger_result *page)
{
    const int64_t due_ms = page->occurrence.due_ms;
    struct attempts_key key =
        attempts_key_of(&page->occurrence, page->span_ms ? span_key_ms(due_ms) : due_ms);
    key.target = (struct node_id){{0}};
    const uint64_t hash = attempts_key_hash(page->occurrence.job, page->occurrence.incarnation, &key);
    if (!hash_index_get(&history->record_index, hash)) {
        *APPEND(history->records, history->record_count, history->record_capacity) =
            (struct history_record){.is_paced = true, .is_excused = true};
        hash_index_put(&history->record_index, hash, history->record_count);
    }
    struct history_record *record = &history->records[hash_index_get(&history->record_index, hash) - 1];
    record->first_ms = earlier_ms(record->first_ms, due_ms);
    record->last_ms = MAX_OF(record->last_ms, due_ms + page->span_ms);
    record->is_paced &= page->is_paced;
    record->is_excused &= page->status == LEDGER_SKIPPED;
    record->deadline_ms = MAX_OF(record->deadline_ms, page->deadline_ms);
    for (size_t i = 0, at; i < page->absent_count && record->count < LIMIT_MEMBER_COUNT_MAX; i++)
        if (!sorted_find(SORTED(record->nodes, record->count, sorted_by_node), &page->absent[i], &at))
            *SORTED_INSERT(record->nodes, record->count, record->capacity, at) = page->absent[i];
}

void history_row(struct history *history, const struct event_row *row, const struct node_id *source)
{
    uint64_t holder = bit_of(history, source);
    struct row_run named;
    if (row_is_run_record(row))
        merge_record(history, &row->is.result);
    if (history->wants_steps && row->kind == EVENT_ROW_CLAIM)
        merge_steps(history, &row->is.claim);
    if (row_is_summary(row)) // the history shows the tasks themselves, which may be more recent
        return;
    for (uint32_t i = 0; row_run(row, i, &named); i++) {
        struct history_item *due = due_of(history, row_occurrence(row), named.due_ms, 1);
        struct history_run *run = run_of(due, &named);
        drop_provisional(due);
        merge_root(due, row->kind == EVENT_ROW_CLAIM ? &row->is.claim.root : &row->is.result.root);
        if (row->kind == EVENT_ROW_CLAIM) {
            due->triggered_ms = earlier_ms(due->triggered_ms, row->is.claim.triggered_ms);
            apply_claim(run, row, holder);
        } else {
            due->order_ms = MAX_OF(due->order_ms, row_result_order_ms(&row->is.result));
            apply_result(run, row, i, holder);
        }
    }
    if (row->kind == EVENT_ROW_SKIP)
        apply_skip(history, row, holder);
}

void history_add_holder(struct history *history, const struct node_id *source, const struct node_id *like)
{
    const uint64_t known = bit_of(history, like), added = bit_of(history, source);
    for (size_t i = 0; i < history->count; i++) {
        struct history_item *due = &history->items[i];
        due->skip_holders |= due->skip_holders & known ? added : 0;
        for (size_t k = 0; k < due->run_count; k++) {
            due->runs[k].claim_holders |= due->runs[k].claim_holders & known ? added : 0;
            due->runs[k].result_holders |= due->runs[k].result_holders & known ? added : 0;
        }
    }
}

// Returns the time under which the row is listed. For a run without a due time, this is when its first
// attempt was first assigned to a node. The store indexes the run by that time, so it must not change when
// the attempt is assigned again after a restart, takeover or dispatch.
static int64_t own_time_ms(const struct history_item *due)
{
    if (!hash_is_zero(&due->retry))
        return due->root.round.time_ms;
    if (due->key.due_ms || !due->run_count)
        return due->key.due_ms ? due->key.due_ms : due->at_ms;
    int64_t first_ms = INT64_MAX;
    for (size_t i = 0; i < due->run_count && due->runs[i].attempt == due->runs[0].attempt; i++)
        if (due->runs[i].first_claimed_ms)
            first_ms = MIN_OF(first_ms, due->runs[i].first_claimed_ms);
    return first_ms < INT64_MAX ? first_ms : due->runs[0].started_ms;
}

int64_t history_time_ms(const struct history_item *due)
{
    return due->is_task ? due->parent_ms : own_time_ms(due);
}

int64_t history_latest_ms(const struct history_item *due)
{
    int64_t at_ms = MAX_OF(history_time_ms(due), due->last_due_ms);
    for (size_t i = 0; !due->key.due_ms && i < due->run_count; i++)
        at_ms = MAX_OF(at_ms, MAX_OF(due->runs[i].claimed_ms, due->runs[i].ended_ms));
    return at_ms;
}

int64_t history_triggered_ms(const struct history_item *due)
{
    int64_t at_ms = history_time_ms(due);
    for (size_t i = 0; !due->key.due_ms && i <= due->task_count; i++)
        at_ms = earlier_ms(at_ms, due[i].triggered_ms);
    return at_ms;
}

struct attempts_key history_run_key(const struct history_item *row)
{
    struct attempts_key key = row->key;
    key.target = (struct node_id){{0}};
    return key;
}

// Compares two rows, ignoring their targets, so that a fan-out run and its tasks compare equal.
static int compare_parent(const struct history_item *left, const struct history_item *right)
{
    int order = strcmp(left->job, right->job);
    if (!order)
        order = ORDER_OF(left->incarnation, right->incarnation);
    if (!order)
        order = sorted_by_int64(&left->key.due_ms, &right->key.due_ms);
    if (order)
        return order;
    if (left->key.schedule_version == right->key.schedule_version && left->key.trigger == right->key.trigger)
        return memcmp(&left->key.cause, &right->key.cause, HASH_SIZE); // the usual case, without the copies
    const struct attempts_key left_key = history_run_key(left), right_key = history_run_key(right);
    return attempts_key_compare(&left_key, &right_key);
}

// Groups tasks after their fan-out run, which sorts first because its target is zero.
static int by_parent(const void *a, const void *b)
{
    const struct history_item *left = a, *right = b;
    int order = compare_parent(left, right);
    return order ? order : memcmp(&left->key.target, &right->key.target, sizeof left->key.target);
}

bool history_is_same_run(const struct history_item *a, const struct history_item *b)
{
    return compare_parent(a, b) == 0;
}

// Returns true if the row can have tasks. A run that was recorded as started by no node gets them if its
// nodes return, or from a retry.
static bool may_have_tasks(const struct history_item *row)
{
    const enum reason_code code = reason_code(row->reason);
    return row->run_count || row->other_count || row->is_derived || code == REASON_EXPIRED_WHILE_OFFLINE ||
           code == REASON_VERSION_UNUSABLE || code == REASON_NO_ELIGIBLE_NODE ||
           code == REASON_NODES_REPLACED;
}

void history_sort_by_run(struct history *history)
{
    struct history_item *parent = NULL;
    if (!history->count)
        return;
    hash_index_deinit(&history->index);
    size_t sorted_count = 1;
    while (sorted_count < history->count &&
           by_parent(&history->items[sorted_count - 1], &history->items[sorted_count]) <= 0)
        sorted_count++;
    if (sorted_count < history->count)
        qsort(history->items, history->count, sizeof *history->items, by_parent);
    for (struct history_item *due = history->items; due < history->items + history->count; due++) {
        bool has_target = run_target_of(&due->key.target) != RUN_ANY_NODE;
        due->task_count = 0;
        due->is_task = has_target && parent && due->count == 1 && compare_parent(parent, due) == 0;
        if (due->is_task) {
            due->parent_ms = own_time_ms(parent);
            parent->task_count++;
        } else if (!has_target && may_have_tasks(due)) {
            parent = due;
        }
    }
}

// Returns the key for sorting the tasks of one fan-out run. The tasks of a rollout sort by claim time. Shards
// all get the same key, so they sort by target.
static int64_t task_rank(const struct history_item *due)
{
    if (!due->is_task || run_target_of(&due->key.target) == RUN_NUMBERED)
        return due->task_count ? -1 : 0;
    return due->run_count ? due->runs[0].claimed_ms : due->at_ms;
}

static int newest_first(const void *a, const void *b)
{
    const struct history_item *left = a, *right = b;
    int64_t left_ms = history_time_ms(left), right_ms = history_time_ms(right);
    if (left_ms != right_ms)
        return left_ms > right_ms ? -1 : 1;
    int order = compare_parent(left, right);
    if (!order)
        order = (left->is_task || left->task_count) - (right->is_task || right->task_count);
    const int64_t left_rank = task_rank(left), right_rank = task_rank(right);
    if (!order)
        order = ORDER_OF(left_rank, right_rank);
    return order ? order : by_parent(a, b);
}

void history_sort(struct history *history)
{
    if (!history->count)
        return;
    history_sort_by_run(history);
    qsort(history->items, history->count, sizeof *history->items, newest_first);
}

// Returns true if a node has claimed the rerun of an attempt that it had finished itself. A copy of its disk
// does that before it stands aside, and no node carries that claim out.
static bool is_needless_rerun(const struct history_item *due, const struct history_run *run)
{
    if (!run->is_rerun || run->status != LEDGER_OPEN || run->is_live)
        return false;
    for (const struct history_run *other = due->runs; other < run; other++)
        if (other->attempt + 1 == run->attempt && other->status > LEDGER_LOST &&
            node_id_equal(&other->executor, &run->owner))
            return true;
    return false;
}

// Returns true if the job's owner first assigned the attempt to itself but then sent it to another node, so
// that this run never started.
static bool is_superseded(const struct history_item *due, const struct history_run *run)
{
    if (run->status != LEDGER_OPEN || run->is_live || !node_id_equal(&run->owner, &run->executor))
        return false;
    for (const struct history_run *other = due->runs; other < due->runs + due->run_count; other++)
        if (other->attempt == run->attempt && node_id_equal(&other->owner, &run->owner) &&
            !node_id_equal(&other->executor, &run->executor))
            return true;
    return false;
}

bool history_has_open_attempt(const struct history_item *due)
{
    bool is_claimed = false;
    for (size_t i = due->run_count;
         i-- > 0 && due->runs[i].attempt == due->runs[due->run_count - 1].attempt;) {
        if (due->runs[i].status != LEDGER_OPEN)
            return false;
        is_claimed |= !is_needless_rerun(due, &due->runs[i]);
    }
    return is_claimed;
}

const struct history_run *history_last_run(const struct history_item *due)
{
    const struct history_run *last = NULL;
    for (size_t i = 0; i < due->run_count; i++) {
        const struct history_run *run = &due->runs[i];
        if (!is_superseded(due, run) &&
            (!last || run->attempt > last->attempt || run->status >= last->status))
            last = run;
    }
    return last;
}

// Returns true if `run`, rather than `earlier`, determines the outcome of the due time. A retry replaces an
// earlier attempt unless its status is lower. For a task the latest attempt always counts, because that is
// the one that its fan-out run waits for.
static bool decides_over(const struct history_item *due, const struct history_run *run,
                         const struct history_run *earlier)
{
    // A command that is running disproves other nodes' claims, and what they presumed about it.
    if (run->is_live != earlier->is_live && MAX_OF(run->status, earlier->status) <= LEDGER_LOST)
        return run->is_live;
    bool is_final = run->status == LEDGER_OPEN ? due->is_task && due->skip == LEDGER_OPEN
                                               : due->is_task || run->status >= earlier->status;
    if (is_final && earlier->status != LEDGER_OK && run->attempt > earlier->attempt)
        return true;
    if (run->status == LEDGER_OPEN && earlier->status == LEDGER_OPEN) // the latest claim counts
        return run->attempt > earlier->attempt || run->claimed_ms >= earlier->claimed_ms;
    if (run->status == LEDGER_OK && earlier->status == LEDGER_OK) // its files may have been used already
        return run->ended_ms < earlier->ended_ms;
    return run->status > earlier->status;
}

const struct history_run *history_deciding_run(const struct history_item *due)
{
    const struct history_run *deciding = NULL;
    for (size_t i = 0; i < due->run_count; i++) {
        const struct history_run *run = &due->runs[i];
        if (!is_superseded(due, run) && !is_needless_rerun(due, run) &&
            (!deciding || decides_over(due, run, deciding)))
            deciding = run;
    }
    return deciding;
}

enum ledger_status history_status(const struct history_item *due)
{
    const struct history_run *run = history_deciding_run(due);
    return MAX_OF(run ? run->status : LEDGER_OPEN, due->skip);
}

uint64_t history_holders(const struct history_item *due)
{
    const struct history_run *run = history_deciding_run(due);
    if (!run || run->status < due->skip)
        return due->skip_holders;
    return run->status == LEDGER_OPEN ? run->claim_holders : run->result_holders;
}

uint32_t history_copy_count(const struct history_item *due)
{
    return (uint32_t)__builtin_popcountll(history_holders(due));
}

// Returns true if the due time came when the first executor had already fallen silent, judging by when its
// successor claimed `rerun`. If that node was only partitioned, its own result will list the duplicate.
static bool was_due_after_death(const struct history_item *due, const struct history_run *rerun)
{
    enum { SILENCE_MIN_MS = 2000 }; // no node is declared dead after a shorter silence
    return run_kind_of_key(&due->key) == RUN_CALENDAR &&
           rerun->first_claimed_ms < due->key.due_ms + SILENCE_MIN_MS;
}

bool history_may_have_executed(const struct history_item *due, const struct history_run *run)
{
    if (run->has_started || run->is_live || run->status >= LEDGER_TIMEOUT)
        return true;
    bool is_run_again = false;
    if (!run->is_cut_off || is_superseded(due, run))
        return false;
    for (const struct history_run *other = due->runs; other < due->runs + due->run_count; other++) {
        if (other->attempt == run->attempt && other->claimed_ms > run->claimed_ms)
            return false; // the attempt was claimed again, so this claim was abandoned
        is_run_again |=
            other->attempt == run->attempt + 1 && other->is_rerun && !was_due_after_death(due, other);
    }
    return is_run_again;
}

bool history_is_execution(const struct history_item *due, const struct history_run *run)
{
    bool is_waived = false;
    for (const struct history_run *next = run; next < due->runs + due->run_count; next++)
        is_waived |= next->attempt == run->attempt + 1 && next->waived_before > run->waived_before;
    return run->is_cut_off && is_waived ? run->is_live : history_may_have_executed(due, run);
}

// Returns true if the execution `run` is a retry: the execution before it had failed, and its owner knew
// that.
static bool is_retry(const struct history_item *due, const struct history_run *run)
{
    uint32_t previous = 0;
    bool has_failed = false;
    for (const struct history_run *other = due->runs; other->attempt < run->attempt; other++) {
        if (!history_is_execution(due, other))
            continue;
        has_failed &= other->attempt == previous;
        has_failed |= other->status > LEDGER_LOST && other->status < LEDGER_OK;
        previous = other->attempt;
    }
    // If the attempts in between never started, a rerun of them is still the retry.
    return has_failed && (!run->is_rerun || run->attempt > previous + 1);
}

size_t history_duplicate_count(const struct history_item *due)
{
    size_t count = 0;
    if (due->run_count < 2)
        return 0;
    uint32_t retried = 0; // of several executions of one attempt, only one is the retry
    for (const struct history_run *run = due->runs; run < due->runs + due->run_count; run++) {
        if (!history_is_execution(due, run))
            continue;
        if (run->attempt > retried && is_retry(due, run))
            retried = run->attempt;
        else
            count++;
    }
    return count ? count - 1 : 0;
}
